"""A hint acts on the cluster and namespace of the command that printed it."""

import json

import pytest

from sloth.errors import UsageError
from sloth.model.common_command_options import Options
from sloth.operations.micro.deployment.target_cluster import TargetOptions, open_target

CONFIG = {
    "clusters": [{"name": "trial", "cluster": {"server": "https://127.0.0.1:1"}}],
    "users": [{"name": "trial", "user": {"token": "unused"}}],
    "contexts": [{"name": "trial", "context": {"cluster": "trial", "user": "trial"}}],
}


@pytest.mark.parametrize(
    ("hint", "added"),
    [
        ("sloth micro deploy", " --namespace staging --context trial"),
        ("sloth micro secret database staging.env --namespace staging", " --context trial"),
        ("sloth micro events list --deployed --namespace staging", " --context trial"),
        ("sloth kube describe secret key -n gateway", " --context trial"),
        ("sloth micro install", ""),
        ("sloth explain micro/taken", ""),
    ],
)
def test_a_hint_keeps_context_and_namespace(tmp_path, monkeypatch, hint, added):
    (tmp_path / "config").write_text(json.dumps(CONFIG))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    monkeypatch.chdir(tmp_path)
    where = TargetOptions(namespace="staging", context="trial")
    with pytest.raises(UsageError) as raised, open_target(Options(state_dir=tmp_path), where):
        raise UsageError("micro/taken", "refused", hint=hint)
    assert raised.value.hint == hint + added


def test_a_hint_for_sloth_kube_names_the_cluster_of_the_spec():
    assert TargetOptions().complete_hint("sloth kube get pods", "trial") == "sloth kube get pods --cluster trial"

"""Newer rules do not lock anybody out of a cluster, and a newer kubelet may have further fields."""

import json

import pytest

from sloth.config.load import load, load_recorded_spec
from sloth.errors import ConfigError
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.runtime.load_spec_and_state import load_files, state_of
from tests.version_data import MINOR, NEXT

COVERS = ("sloth/config/downgrade_errors_to_warnings.py",)

OIDC = {"oidc-client-id": "shop"}


def document(provider=None, pool=None, **kubernetes):
    pools = [{"name": role, "role": role, "provider": "hcloud", "count": 1} for role in ("control-plane", "worker")]
    pools[1] |= pool or {}
    providers = {"hcloud": {"size": "cx33", "location": "fsn1", **(provider or {})}}
    return {"metadata": {"name": "shop"}, "spec": {"kubernetes": kubernetes, "providers": providers, "pools": pools}}


def load_beside(folder, wanted, applied, *, has_machines=True):
    options = Options(state_dir=folder / "data")
    recorded = load_recorded_spec(applied)
    leases = plan_node_changes(recorded.spec, Record(cluster="shop")).leases if has_machines else ()
    state = state_of(options, "shop")
    state.lock("up")
    state.save(Record(cluster="shop", document=dict(recorded.raw), leases=leases))
    state.unlock()
    (folder / "sloth.yaml").write_text(json.dumps(wanted))
    return load_files(options, [folder / "sloth.yaml"])


@pytest.mark.parametrize(
    "fields",
    [
        {"provider": {"image": "debian-11"}},
        {"pool": {"image": "rocky-9"}},
        {"apiServer": {"args": {"anonymous-auth": "false"}}},
        {"etcd": {"args": {"listen-metrics-urls": "http://127.0.0.1:9999"}}},
        {"distribution": "k3s", "apiServer": {"args": OIDC}},
    ],
)
def test_only_what_machines_have_already_is_a_warning(tmp_path, fields):
    wanted = document(**fields)
    wanted["spec"]["pools"].reverse()
    loaded = load_beside(tmp_path / "same", wanted, document(**fields))
    assert ["the cluster has it" in text for text in loaded.warnings] == [True]
    assert load(loaded.files, kept=loaded).raw == loaded.raw
    with pytest.raises(ConfigError):
        load_beside(tmp_path / "added", wanted, document())
    with pytest.raises(ConfigError):
        load_beside(tmp_path / "deleted", wanted, wanted, has_machines=False)


def test_a_flag_that_becomes_harmful_is_refused(tmp_path):
    applied = document(distribution="k3s", apiServer={"args": {**OIDC, "anonymous-auth": "true"}})
    with pytest.raises(ConfigError, match="oidc-client-id"):
        load_beside(tmp_path, document(distribution="k3s", apiServer={"args": OIDC}), applied)


def test_only_a_newer_kubelet_gets_unknown_fields(tmp_path):
    def read(version, **config):
        (tmp_path / "sloth.yaml").write_text(json.dumps(document(version=version, kubelet={"config": config})))
        return load([tmp_path / "sloth.yaml"])

    loaded = read(f"{NEXT}.1", novelty=1)
    assert loaded.spec.kubernetes.kubelet == {"novelty": 1}
    assert "`novelty`" in loaded.warnings[0]
    with pytest.raises(ConfigError, match="novelty"):
        read(MINOR, novelty=1)
    with pytest.raises(ConfigError, match="maxPods"):
        read(f"{NEXT}.1", maxPods="many")

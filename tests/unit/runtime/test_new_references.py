"""A commit alone hands no secret of this machine to a host that it names."""

import json
from types import SimpleNamespace

import pytest

from sloth.config.load import load
from sloth.errors import ConfigError
from sloth.runtime.read_commit_files import refuse_new_references

COVERS = ("sloth/runtime/read_commit_files.py",)


def read(host=None, pool=None, spec=None):
    hosts = [{"name": "a", "address": "192.0.2.1", **(host or {})}]
    pools = [{"name": "cp", "role": "control-plane", "provider": "ssh", "hosts": hosts, **(pool or {})}]
    document = {"metadata": {"name": "demo"}, "spec": {"pools": pools, **(spec or {})}}
    return load(["sloth.yaml"], texts={"sloth.yaml": json.dumps(document).encode()})


def commit(loaded, folder):
    return SimpleNamespace(source=SimpleNamespace(known=read(), label="main", home=folder), loaded=loaded, root=folder)


def with_variable(name):
    return {"host": {"commands": [{"name": "greet", "run": "true", "env": {"WORD": {"env": name}}}]}}


@pytest.mark.parametrize(
    "change",
    [
        {"host": {"sudoPassword": {"env": "HCLOUD_TOKEN"}}},
        {"host": {"sudoPassword": {"vault": "secret/bank#password"}}},
        {"spec": {"providers": {"ssh": {"sudoPassword": {"env": "HCLOUD_TOKEN"}}}}},
        {"spec": with_variable("SLOTH_PASSPHRASE")},
        {"pool": with_variable("SLOTH_SUDO_PASSWORD")},
    ],
)
def test_it_waits_until_the_operator_has_it_too(change, tmp_path):
    new = read(**change)
    with pytest.raises(ConfigError) as caught:
        refuse_new_references(commit(new, tmp_path), read().raw)
    assert caught.value.code == "git/new-reference"
    refuse_new_references(commit(new, tmp_path), new.raw)


@pytest.mark.parametrize("change", [{"pool": {"labels": {"env": "prod"}}}, {"spec": with_variable("GREETING")}])
def test_labels_and_other_variables_pass(change, tmp_path):
    refuse_new_references(commit(read(**change), tmp_path), read().raw)

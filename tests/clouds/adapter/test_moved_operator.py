"""Whole commands after the operator's address has changed, at a fake cloud whose firewall decides whether the API answers."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from sloth.clouds import detect_own_public_ip
from sloth.cluster import delete_cluster
from sloth.cluster.controller_resources import CloudResources
from sloth.errors import ConfigError, ConnectError
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from sloth.runtime.load_spec_and_state import state_of
from sloth.ssh import step_batch_session
from tests.clouds.adapter.test_drift_commands import fake, sloth  # noqa: F401

OLD, NEW = "198.51.100.7/32", "203.0.113.9/32"
POOLS = [
    {"name": "control", "role": "control-plane", "provider": "hcloud", "count": 1},
    {"name": "work", "role": "worker", "provider": "hcloud", "count": 1, "volumes": [{"name": "data", "size": "10Gi"}]},
]


def write(**more):
    spec = {"providers": {"hcloud": {"size": "cx23", "location": "fsn1"}}, "pools": POOLS, **more}
    document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec}
    Path("sloth.yaml").write_text(json.dumps(document))


def sources(cloud):
    return {rule["port"]: rule["sourceIps"] for rule in cloud.all("Firewall")[0]["rules"] if rule["protocol"] == "tcp"}


def changes(cloud):
    made = [(call.method, call.name) for call in cloud.calls if call.method in ("Create", "Update", "Delete")]
    cloud.calls.clear()
    return made


@pytest.fixture
def laptop(fake, tmp_path, monkeypatch):  # noqa: F811
    """The operator of a cluster whose nodes count as joined. Without an `address`, its lookup fails."""
    laptop = SimpleNamespace(address=OLD, cloud=fake)

    def ask(_services):
        if not laptop.address:
            raise ConfigError("access/auto", "no service responded", hint="sloth up")
        return laptop.address

    def connect(login):
        raise ConnectError("connect/unreachable", f"{login.node} does not respond", where=login.node, hint="sloth status")

    def find_resources(_tools, _drivers, report):
        if laptop.address not in sources(fake)["6443"]:
            raise ConnectError("kube/unreachable", "the API does not respond", hint="sloth status")
        report(CloudResources())
        return []

    monkeypatch.setattr(detect_own_public_ip, "ask", ask)
    monkeypatch.setattr(step_batch_session, "SshTransport", lambda: SimpleNamespace(open=connect))
    monkeypatch.setattr(delete_cluster, "list_resource_search_phases", find_resources)
    write()
    sloth("up --yes")
    state = state_of(Options(state_dir=tmp_path / "data"), "shop")
    record = state.load().with_nodes({"control-1": {"joined": True}, "work-1": {"joined": True}})
    state.save(replace(record, kubeconfig=Secret("apiVersion: v1")))
    fake.calls.clear()
    yield laptop
    detect_own_public_ip.forget()


def test_only_commands_that_change_the_cluster_admit_a_new_address_and_only_that(laptop):
    cloud, command = laptop.cloud, "nodes exec -- true"
    sloth(command, 13)
    assert changes(cloud) == []
    laptop.address = ""
    assert "was not allowed" in sloth(command, 13)
    laptop.address = OLD
    sloth(command, 13)
    laptop.address = NEW
    assert f"is now {NEW}" in " ".join(sloth("status", 15).split())
    assert changes(cloud) == []
    write(access={"ssh": ["auto", "0.0.0.0/0"], "ports": [80]})
    next(server for server in cloud.all("Server") if server.name == "work-1").outputs["status"] = "off"
    assert "was not allowed" not in sloth(command, 13)
    assert (changes(cloud), sources(cloud)) == ([("Update", "firewall")], {"22": [NEW], "6443": [NEW]})


def test_down_deletes_the_data_volumes(laptop):
    laptop.address = NEW
    sloth("down --yes")
    assert laptop.cloud.items == {}

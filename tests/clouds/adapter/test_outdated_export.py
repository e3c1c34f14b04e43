"""An outdated export of a cluster at a fake cloud: whole commands with the real engine, and toy hosts behind the servers."""

import json
import re
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.cluster import delete_cluster
from sloth.cluster.controller_resources import CloudResources
from sloth.files.data_and_cache_directories import cache_dir
from sloth.phases.machines import outdated_ssh_key_guard
from sloth.pulumi.manage_cloud_machines import CloudMachines
from tests.cli.test_takeover import GIVEN, cheap_keys, export_as_earlier_release, move, refusal, run, works  # noqa: F401  fixtures
from tests.clouds.adapter.test_life import lose
from tests.unit.commands.toy_state import forget_copies
from tests.unit.commands.world import World


def put_hosts_behind_servers(folder, monkeypatch):
    provider, cache, survey = registry.provider, cache_dir(), CloudMachines._list
    world = World(folder).install(monkeypatch)
    connect, servers = world.open, {}

    def list_resources(machines):
        found = survey(machines)
        servers.clear()
        servers.update({item.node: item.machine for item in found if item.machine})
        return found

    def open_with_boot_key(login):
        if login.node in servers:
            servers[login.node] = replace(servers[login.node], host_key=login.host_keys[-1])
        return connect(login)

    world.open = open_with_boot_key
    world.machines = SimpleNamespace(survey=lambda: list(servers.values()))
    monkeypatch.setattr(CloudMachines, "_list", list_resources)
    monkeypatch.setattr(registry, "provider", provider)
    monkeypatch.setattr(
        delete_cluster, "list_resource_search_phases", lambda _tools, _drivers, report: report(CloudResources()) or []
    )
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(cache))
    monkeypatch.chdir(folder)
    return world


@pytest.mark.parametrize(
    ("name", "size", "flags"), [("hcloud", "cx33", []), ("hcloud", "cx23", ["--add-first"]), ("aws", "", [])]
)
def test_replaced_server_and_its_volume_are_adopted(name, size, flags, elsewhere, move, tmp_path, monkeypatch):  # noqa: F811
    cloud = elsewhere(name)
    world = put_hosts_behind_servers(tmp_path, monkeypatch)
    pools = [
        {"name": "cp", "role": "control-plane", "provider": name, "count": 1},
        {"name": "work", "role": "worker", "provider": name, "count": 1, "volumes": [{"name": "data", "size": "10Gi"}]},
    ]
    access = {"ssh": ["198.51.100.7/32"], "api": ["198.51.100.7/32"]}
    spec = {"access": access, "providers": cloud.spec.providers, "pools": pools}
    world.spec.write_text(
        json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "demo"}, "spec": spec})
    )
    export_as_earlier_release(world)
    world.spec.write_text(world.spec.read_text().replace("cx23", size))
    works("nodes", "replace", "work-1", "--yes", "--allow-data-loss", *flags)
    forget_copies(world)
    cloud.calls()

    move()
    works("state", "import", tmp_path / "old.sloth", env=GIVEN)
    assert refusal("up", "--trust-import", "--yes")["hint"] == "sloth state refresh"
    assert "accepted its machine" in works("state", "refresh")
    assert cloud.calls() == []
    assert re.search("0 to create, 0 to replace, 0 to delete|nothing to change", works("plan", "--verbose"))
    Path("sloth.yaml").write_text(world.spec.read_text())  # the plan has named another size
    works("up", "--trust-import")
    # Hetzner's attachment to a network is never imported: to repeat it changes nothing.
    assert [part for _, part in cloud.calls() if not part.endswith("-network")] == []
    works("plan", "--exit-code")
    works("down", "--yes", "--allow-data-loss")
    assert not [item.name for item in cloud.fake.items.values() if item.name.startswith(("work-", "cp-"))]


def test_a_fresh_ssh_key_replaces_no_server(elsewhere, tmp_path, monkeypatch):
    cloud = elsewhere("hcloud")
    world = put_hosts_behind_servers(tmp_path, monkeypatch)
    pools = [
        {"name": "cp", "role": "control-plane", "provider": "hcloud", "count": 1},
        {"name": "work", "role": "worker", "provider": "hcloud", "count": 1},
    ]
    spec = {"access": {"ssh": ["198.51.100.7/32"], "api": ["198.51.100.7/32"]}, "providers": cloud.spec.providers, "pools": pools}
    world.spec.write_text(
        json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "demo"}, "spec": spec})
    )
    works("up")
    doubtful = world.state.load().ssh_public_key
    lose(cloud, "work-1")
    cloud.calls()

    monkeypatch.setattr(outdated_ssh_key_guard, "_is_key_confirmed", lambda *_: False)
    ensure = outdated_ssh_key_guard.ensure_current_ssh_key
    monkeypatch.setattr("sloth.phases.machines.create.ensure_current_ssh_key", lambda *given, **_: ensure(*given, restores=True))
    world.host("cp-1").handlers.insert(0, (re.compile(".*(authorized_keys|RevokedKeys).*", re.DOTALL), lambda *_: ""))
    assert "0 to replace, 0 to delete" in works("plan", "--verbose")
    works("up", "--yes")
    assert {part for _, part in cloud.calls() if not part.startswith("work-1")} == {"key"}
    assert {item.name for item in cloud.fake.items.values() if doubtful in str(item.inputs)} <= {"cp-1"}
    works("plan", "--exit-code")

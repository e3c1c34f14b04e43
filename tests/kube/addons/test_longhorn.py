"""sloth's rules about Longhorn, on the fake API server. Longhorn's programs do not run."""

import time
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.addon_manager.longhorn.node_removal import remove_longhorn_node
from sloth.addon_manager.longhorn.read_replica_status import find_best_replica_nodes, read_replicas
from sloth.addon_manager.longhorn.wait_for_replica_rebuild import wait_for_replicas
from sloth.addon_manager.removal import remove
from sloth.errors import KubernetesError
from sloth.kube import threads
from sloth.operations.backup import check_longhorn_restore_risks as restore
from sloth.phases.drain import build_drain_rules, drain_nodes
from tests.longhorn import API, FUTURE, PAST, SPACE, Longhorn, ready

COVERS = ("sloth/operations/backup/check_longhorn_restore_risks.py", "sloth/phases/drain.py")

NODES = ONE, TWO, THREE = ("store-1", "store-2", "store-3")


@pytest.fixture
def client(fake_client):
    return fake_client


@pytest.fixture
def longhorn(client, monkeypatch):
    for name in NODES:
        client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {}})
    monkeypatch.setattr(threads, "time", SimpleNamespace(sleep=lambda _seconds: None))
    made = Longhorn.on_fake(client, NODES)
    made.patches = monkeypatch
    return made


def test_a_copy_counts_only_on_the_disk_that_it_was_written_to(longhorn, client):
    def list_holders():
        return find_best_replica_nodes(read_replicas(client)["db"], NODES)

    longhorn.add_volume("db", NODES, state="detached")
    assert list_holders() == NODES
    longhorn.set_disk(ONE, "DiskFilesystemChanged")
    longhorn.set_status("Node", TWO, ready("KubernetesNodeGone"))  # its disk stays Ready
    assert list_holders() == (THREE,)
    longhorn.set_disk(THREE, "NodeNotReady")
    assert list_holders() == (TWO, THREE)


def test_a_drain_waits_from_the_return_of_a_node_until_its_copy_is_complete(longhorn, client):
    longhorn.add_volume("db", NODES)
    longhorn.change_replica(f"db-{ONE}", failedAt=PAST)
    steps, said = [{"failedAt": "", "healthyAt": ""}, {"healthyAt": PAST}], []
    longhorn.patches.setattr(threads.time, "sleep", lambda _seconds: longhorn.change_replica(f"db-{ONE}", **steps.pop(0)))
    wait_for_replicas([TWO], 60, client, said.append)
    assert (steps, said) == ([], ["waiting for Longhorn to rebuild: PVC default/db has 2 of 3 replicas"])


def test_an_unfinished_rebuild_stops_a_drain_before_the_cordon(longhorn, client):
    longhorn.add_volume("db", [ONE], wanted=2)
    longhorn.add_replica("db", TWO, healthyAt="")
    with pytest.raises(KubernetesError) as caught:
        drain_nodes({ONE: build_drain_rules(10)}, "upgrade", "sloth upgrade apply --resume", client, print)
    assert caught.value.code == "volumes/rebuilding" and caught.value.hint.endswith("then sloth upgrade apply --resume")
    assert not client.get("nodes", ONE)["spec"].get("unschedulable")
    wait_for_replicas([THREE], 10, client, pytest.fail)


def test_what_longhorn_does_not_rebuild_is_named_and_blocks_no_drain(longhorn, client):
    longhorn.add_volume("idle", [ONE, TWO], wanted=3, state="detached")
    longhorn.add_volume("wide", NODES, wanted=4)
    said = []
    wait_for_replicas([ONE], 10, client, said.append)
    assert [text.split()[:3] for text in said] == [["Warning:", "PVC", f"default/{name}"] for name in ("idle", "wide")]
    longhorn.add_volume("without-room", [ONE, TWO], wanted=3)
    wait_for_replicas([ONE], 10, client, said.append)
    assert said[-1].startswith("Warning: PVC default/without-room has 2 of 3")


def test_a_node_that_has_left_goes_with_its_spare_replicas_only(longhorn, client):
    longhorn.guard_nodes(longhorn.patches)
    longhorn.add_volume("db", NODES)
    longhorn.add_volume("last", [TWO, THREE])
    longhorn.change_replica(f"last-{THREE}", failedAt=PAST)
    longhorn.add_replica("never-attached", ONE, healthyAt="")
    said = []
    for name in (ONE, TWO):
        client.delete("nodes", name)
        assert remove_longhorn_node(name, client, said.append)
    assert not remove_longhorn_node(ONE, client, said.append)
    assert longhorn.names("Node") == [TWO, THREE]
    assert longhorn.names("Replica") == [f"db-{THREE}", f"last-{TWO}", f"last-{THREE}"]
    assert len(said) == 1 and f"still lists {TWO}: no other node has a usable replica of last" in said[0]
    assert client.get(f"{API}/Node", TWO, SPACE)["spec"]["allowScheduling"]


def test_a_webhook_that_is_down_does_not_stop_a_removal(longhorn, client):
    longhorn.guard_nodes(longhorn.patches, is_down=True)
    said = []
    remove_longhorn_node(ONE, client, said.append)
    assert "failed calling webhook" in said[0]


def test_a_restore_endangers_volumes_whose_copies_failed_or_moved_since(longhorn, client):
    for name in ("moved", "outdated", "rebuilt", "same", "was-degraded"):
        longhorn.add_volume(name, [ONE, TWO])
    longhorn.change_replica(f"outdated-{TWO}", failedAt=FUTURE, lastFailedAt=FUTURE)
    longhorn.change_replica(f"rebuilt-{TWO}", lastFailedAt=FUTURE)
    longhorn.change_replica(f"was-degraded-{TWO}", failedAt=PAST, lastFailedAt=PAST)
    replicas = read_replicas(client)
    replicas["moved"] = [replace(replica, created=FUTURE) for replica in replicas["moved"]]  # only the server sets that time
    longhorn.patches.setattr(restore, "read_replicas", lambda _client: replicas)
    assert restore.list_replica_risks(int(time.time()) + 60, client) == [
        f"PVC default/moved: the backup knows none of its replicas, which stay unused on {ONE}, {TWO}",
        f"PVC default/outdated: its outdated replica on {TWO} would count as complete again",
    ]
    assert restore.list_replica_risks(0, client) == []


@pytest.mark.parametrize("has_successor", [False, True])
def test_a_restore_endangers_a_volume_whose_copy_was_deleted_since(longhorn, client, has_successor):
    longhorn.add_volume("db", [ONE, TWO], wanted=3)
    replicas = read_replicas(client)
    if has_successor:
        replicas["db"].append(replace(replicas["db"][0], node=THREE, created=FUTURE))
    longhorn.patches.setattr(restore, "read_replicas", lambda _client: replicas)
    [danger] = restore.list_replica_risks(int(time.time()) + 60, client)
    assert "a replica that was deleted since" in danger


def test_the_addon_goes_only_without_users_and_takes_its_budgets_along(fake_client):
    def create(api, kind, name, spec):
        fake_client.create({"apiVersion": api, "kind": kind, "metadata": {"name": name}, "spec": spec}, SPACE)

    def list_budgets():
        return [budget["metadata"]["name"] for budget in fake_client.list("pdb", SPACE)]

    Longhorn.on_fake(fake_client, ())
    for name in ("instance-manager", "users-own"):
        create("policy/v1", "PodDisruptionBudget", name, {"selector": {"matchLabels": {"longhorn.io/component": name}}})
    csi = {"driver": "driver.longhorn.io", "volumeHandle": "db"}
    create("v1", "PersistentVolume", "db", {"csi": csi, "claimRef": {"namespace": SPACE, "name": "db-data"}})
    for source in ({"persistentVolumeClaim": {"claimName": "db-data"}}, {"ephemeral": {}}):
        create("v1", "Pod", "db", {"nodeName": ONE, "volumes": [{"name": "data", **source}]})
        with pytest.raises(KubernetesError) as caught:
            remove("longhorn", (), fake_client, print)
        assert (caught.value.code, caught.value.detail) == ("addons/volumes-in-use", f"{SPACE}/db")
        fake_client.delete("pods", "db", SPACE)
    create("apps/v1", "DaemonSet", "longhorn-manager", {})  # not installed by sloth
    remove("longhorn", (), fake_client, print)
    assert list_budgets() == ["instance-manager", "users-own"]
    fake_client.delete("daemonsets", "longhorn-manager", SPACE)
    remove("longhorn", (), fake_client, print)
    assert list_budgets() == ["users-own"]

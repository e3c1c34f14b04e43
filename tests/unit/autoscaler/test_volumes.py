"""The autoscaler never loses a volume."""

import pytest

from sloth.errors import ConnectError
from sloth.kube import Client
from sloth.model.local_volume_types import Volume
from sloth.operations.autoscaler.phase_keep_protected_node import undo_autoscaler_cordon
from sloth.phases.nodes import list_drain_losses
from sloth.phases.nodes.leave_check import mark_leaving
from sloth.phases.volumes import guard
from sloth.testing.kube import FakeKube

COVERS = (
    "sloth/phases/volumes/guard.py",
    "sloth/phases/nodes/leave_check.py",
    "sloth/cluster/change/pre_change_safety_review.py",
)


@pytest.fixture
def stored(scaled, monkeypatch):
    """batch-1 has a volume, batch-2 has none."""
    scaled.scale({"batch": 2})
    volume = Volume(name="pv-1", claim="shop/orders", bound=True, nodes=("batch-1",))
    monkeypatch.setattr(guard, "list_volumes", lambda *_, **__: [volume])
    return scaled


def test_node_with_a_volume_stays_while_others_go(stored, capsys):
    assert stored.scale(remove=["batch-1", "batch-2"]) == ["batch-1", "work-1"]
    assert "PVC shop/orders" in capsys.readouterr().err.partition("batch-1 is not removed: ")[2]
    assert stored.caller.loop().targets == {"work": 1, "batch": 1}
    assert stored.up() == []


def test_node_with_files_that_no_volume_keeps_stays_in_service(scaled, monkeypatch, capsys):
    scaled.scale({"batch": 2})
    pod = list_drain_losses.LostPod("batch-1", "shop/web", "it has written to /data", refused=True)
    monkeypatch.setattr(list_drain_losses, "_find_lost_pods", lambda names, *_: [pod] if "batch-1" in names else [])
    assert scaled.scale(remove=["batch-1", "batch-2"]) == ["batch-1", "work-1"]
    assert "/data" in capsys.readouterr().err.partition("batch-1 is not removed: ")[2]
    assert not scaled.world.state.load().node("batch-1").leaving


def test_removal_that_somebody_began_is_not_finished_either(stored):
    stored.world.state.save(mark_leaving(stored.world.state.load(), ["batch-1"]))
    stored.restart()
    assert "batch-1" in stored.scale()
    assert "volumes/would-be-lost" in stored.said[-1] and stored.said[-1].endswith("next: sloth up")


def test_nodes_wait_while_their_volumes_are_unknown(stored, monkeypatch):
    def fail(*_, **__):
        raise ConnectError("kube/route-lost", "the API does not respond", hint="sloth health")

    with monkeypatch.context() as patch:
        patch.setattr(guard, "list_volumes", fail)
        assert stored.scale(remove=["batch-1", "batch-2"]) == ["batch-1", "batch-2", "work-1"]
    assert stored.scale() == ["batch-1", "work-1"]


def test_kept_node_takes_pods_again():
    own = {"key": "gpu", "effect": "NoSchedule"}
    spec = {"unschedulable": True, "taints": [own, {"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}]}
    with FakeKube() as fake, Client(fake.connection) as client:
        client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "batch-1"}, "spec": spec})
        assert (undo_autoscaler_cordon("batch-1", client), undo_autoscaler_cordon("batch-1", client)) == (True, False)
        assert client.get("nodes", "batch-1")["spec"] == {"taints": [own]}


def test_volume_that_comes_just_before_the_drain_keeps_its_node(scaled, monkeypatch):
    def provision_and_drain(*_):
        volume = Volume(name="pv-1", claim="shop/orders", bound=True, nodes=("batch-1",))
        monkeypatch.setattr(guard, "list_volumes", lambda *_, **__: [volume])
        yield from ()
        return True

    scaled.scale({"batch": 1})
    monkeypatch.setattr("sloth.operations.autoscaler.phase_remove.drain_if_alive", provision_and_drain)
    scaled.scale(remove=["batch-1"])
    assert "batch-1" in scaled.world.state.load().nodes

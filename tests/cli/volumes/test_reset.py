"""`health` finds lost volumes, and `sloth volumes reset` clears them."""

import pytest

from sloth.errors import Interrupted
from sloth.kube import Client
from tests.cli.volumes.conftest import affinity

COVERS = (
    "sloth/operations/volumes",
    "sloth/phases/restart_pods_using_pvc.py",
    "sloth/phases/volumes/views.py",
    "sloth/runtime/volume_inventory.py",
    "sloth/health/lost_local_volume_checks.py",
    "sloth/model/volume_data_location.py",
)


def findings(envelope):
    rows = envelope("health")[1]["data"]["findings"]
    return [(row["severity"], row["summary"], row["hint"]) for row in rows if row["area"] == "volumes"]


def test_only_nodes_with_volumes_get_a_second_round_trip(world, storage, envelope):
    storage.local("orders", "work-1")
    before = {name: host.round_trips for name, host in world.living().items()}
    assert findings(envelope) == [("healthy", "1 local volume, none is lost", "")]
    assert {name: x.round_trips - before[name] for name, x in world.living().items()} == {"cp-1": 1, "work-1": 2, "work-2": 1}


def test_path_of_a_volume_stays_text(storage, envelope):
    folder = storage.folder / "it's $(false) here"
    folder.mkdir()
    storage.volume("orders", {"local": {"path": str(folder)}, **affinity("work-1")})
    assert findings(envelope)[0][0] == "healthy"


@pytest.mark.parametrize(("node", "evidence"), [("work-1", "orders on work-1 is gone"), ("work-9", "its node work-9 is gone")])
def test_lost_claim_is_critical_and_its_hint_clears_it(storage, sloth, envelope, node, evidence):
    storage.local("orders", node)
    storage.pod("shop", "orders", node)
    storage.pod("other", "other", node)
    (storage.folder / "orders").rmdir()
    ((severity, summary, hint),) = findings(envelope)
    assert (severity, hint) == ("critical", "sloth volumes reset default/orders") and summary.endswith(evidence)
    assert sloth("status").exit_code == 15
    assert sloth(*hint.split()[1:]).exit_code == 0
    claim = storage.client.get("pvc", "orders")
    assert claim["spec"] == {"storageClassName": "local-path"}
    assert (claim["metadata"]["annotations"], claim["metadata"]["labels"]) == ({"team": "shop"}, {"app": "shop"})
    assert (storage.names("pv"), storage.names("pods"), findings(envelope)) == ([], ["other"], [])


@pytest.mark.parametrize(("node", "evidence"), [("work-1", "orders on work-1 is gone"), ("work-9", "its node work-9 is gone")])
def test_list_marks_lost_volumes(storage, sloth, envelope, node, evidence):
    storage.local("intact", "work-2")
    storage.local("orders", node)
    (storage.folder / "orders").rmdir()
    rows = envelope("volumes", "list")[1]["data"]["volumes"]
    assert {row["claim"]: row["lost"] for row in rows} == {"default/intact": False, "default/orders": True}
    lines = sloth("volumes", "list").stdout.splitlines()
    (lost,) = [line for line in lines if line.startswith("LOST: ")]
    assert "default/orders" in lost and lost.endswith(evidence)
    assert lines[-1] == "next: sloth volumes reset default/orders"


def test_retained_volume_is_a_warning(storage, sloth, envelope):
    storage.local("old", "work-9", phase="Released", policy="Retain")
    ((severity, _, hint),) = findings(envelope)
    assert (severity, hint) == ("warning", "sloth volumes reset pv-old")
    assert sloth(*hint.split()[1:]).exit_code == 0
    assert (storage.names("pv"), storage.names("pvc")) == ([], [])


def test_silent_or_stopped_node_has_lost_nothing(world, storage, envelope):
    storage.local("orders", "work-1")
    storage.local("logs", "work-2")
    world.refused.add("work-1")
    world.machines.stop("work-2")
    assert [row[0] for row in findings(envelope)] == ["unknown", "unknown"]
    assert envelope("volumes", "reset", "default/orders")[1]["errors"][0]["code"] == "volumes/would-be-lost"


def test_reset_of_an_intact_volume_needs_the_flag(storage, sloth):
    storage.local("orders", "work-1")
    assert sloth("volumes", "reset", "default/orders").exit_code == 15
    assert "PVC default/orders on work-1" in sloth("volumes", "list").stdout
    assert sloth("volumes", "reset", "default/orders", "--lose-volumes").exit_code == 0
    assert sloth("volumes", "list").stdout == "demo: no local volumes\n"


def test_reset_keeps_a_pod_without_a_controller(storage, envelope):
    storage.local("orders", "work-9")
    storage.pod("debug", "orders", "work-9", managed=False)
    (error,) = envelope("volumes", "reset", "default/orders")[1]["errors"]
    assert error["code"] == "volumes/unmanaged-pod"
    assert error["hint"] == "sloth kube --cluster demo get pod debug --namespace default --output yaml"
    assert storage.client.get("pvc", "orders")["spec"]["volumeName"] == "pv-orders"


def test_interrupted_reset_still_creates_the_claim(storage, sloth, monkeypatch):
    def interrupt(*_):
        raise Interrupted("run/interrupted", "stopped", hint="sloth health")

    storage.local("orders", "work-9")
    with monkeypatch.context() as patch:
        patch.setattr(Client, "create", interrupt)
        assert sloth("volumes", "reset", "default/orders").exit_code == 130
    assert storage.names("pvc") == []
    storage.client.patch("pv", "pv-orders", {"status": {"phase": "Released"}}, subresource="status")
    assert sloth("volumes", "reset", "default/orders").exit_code == 0
    assert (storage.names("pv"), storage.names("pvc")) == ([], ["orders"])

"""Ports of this machine for the cluster's ingress."""

from __future__ import annotations

import pytest

from sloth.errors import MachinesError
from sloth.model.node_binary_and_image_types import Delivery
from tests.unit.providers.local.conftest import Cluster, Engine

INGRESS = "sloth-demo-ingress"
CONFIG = "etc/haproxy/sloth.cfg"


@pytest.fixture
def cluster(baked: Engine, delivery: Delivery) -> Cluster:
    cluster = Cluster(delivery)
    cluster.up("control-1", "work-1")
    return cluster


def test_two_ports_lead_to_80_and_443_of_all_nodes(baked: Engine, cluster: Cluster) -> None:
    assert cluster.machines.exposed() == {}
    cluster.machines.expose(["control-1", "work-1"])
    addresses = cluster.machines.exposed()
    made = baked.container(INGRESS)
    assert made["options"]["--publish"] == [f"{addresses['http']}:8080", f"{addresses['https']}:8443"]
    assert (made["options"]["--user"], made["options"]["--cap-drop"]) == (["haproxy"], ["ALL"])
    text = made["files"][CONFIG][0]
    for machine in cluster.machines.survey():
        assert f"server {machine.name} {machine.private_address}:80\n" in text
        assert f"server {machine.name} {machine.private_address}:443\n" in text


def test_a_second_call_changes_nothing_and_a_new_node_is_a_reload(baked: Engine, cluster: Cluster) -> None:
    cluster.machines.expose(["control-1"])
    addresses = cluster.machines.exposed()
    baked.set(calls=[])
    cluster.machines.expose(["control-1"])
    assert baked.verbs() == ["ps", "cp"]
    cluster.machines.expose(["control-1", "work-1"])
    assert baked.container(INGRESS)["signals"] == ["USR2"] and cluster.machines.exposed() == addresses


def test_it_keeps_its_ports_when_everything_was_stopped(baked: Engine, cluster: Cluster) -> None:
    cluster.machines.expose(["work-1"])
    addresses = cluster.machines.exposed()
    baked.put_state(INGRESS, "exited")
    assert cluster.machines.exposed() == {}
    cluster.machines.expose(["work-1"])
    assert cluster.machines.exposed() == addresses


def test_it_is_no_node_and_no_balancer_of_the_api(baked: Engine, cluster: Cluster) -> None:
    cluster.machines.expose(["work-1"])
    assert [machine.name for machine in cluster.machines.survey()] == ["control-1", "work-1"]
    api = baked.container("sloth-demo-control-1")["labels"]["sloth.api"]
    assert cluster.machines.balance(["control-1"]) == f"127.0.0.1:{api}"
    assert f"container {INGRESS}" in cluster.machines.leftovers()


def test_without_an_ingress_it_goes(baked: Engine, cluster: Cluster) -> None:
    cluster.machines.expose([])
    cluster.machines.expose(["work-1"])
    cluster.machines.expose([])
    assert len(baked.state["containers"]) == 2


def test_taken_ports_mean_others(baked: Engine, cluster: Cluster) -> None:
    cluster.machines.expose(["work-1"])
    first = cluster.machines.exposed()
    cluster.machines.expose([])
    baked.set(busy_ports=[int(first["https"].rpartition(":")[2])])
    cluster.machines.expose(["work-1"])
    assert cluster.machines.exposed()["https"] != first["https"]
    cluster.machines.expose([])
    baked.set(busy_ports=list(range(20000, 32000)))
    with pytest.raises(MachinesError):
        cluster.machines.expose(["work-1"])
    assert len(baked.state["containers"]) == 2


def test_a_requested_port_outlives_up_follows_the_nodes_and_closes(baked: Engine, cluster: Cluster) -> None:
    address = cluster.machines.open_port(30080, {"control-1": "10.8.0.1"})
    cluster.machines.forward({"control-1": "10.8.0.1", "work-1": "10.8.0.2"})
    made = baked.container("sloth-demo-ports")
    assert made["options"]["--publish"] == [f"{address}:30080"]
    assert "10.8.0.2:30080" in made["files"][CONFIG][0]
    assert cluster.machines.open_port(30081, {"control-1": "10.8.0.1"}) == address
    assert cluster.machines.open_port(None, {"control-1": "10.8.0.1"}) == ""
    assert "container sloth-demo-ports" not in cluster.machines.leftovers()

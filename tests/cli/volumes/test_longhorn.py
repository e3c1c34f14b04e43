"""Longhorn and OpenEBS in specs, batches and the removal of nodes."""

import json
from dataclasses import replace

import pytest

from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.model.node_inspection_facts import Facts
from sloth.model.spec import AddonSpec, ClusterSpec, HostSpec, PoolSpec
from sloth.node_setup.wait_for_data_disks import list_volume_root_dirs
from sloth.phases.nodes.rolling.preflight_checks import map_pool_limits
from sloth.phases.nodes.rolling.read_cluster_status import parse_overview
from sloth.phases.nodes.rolling.split_into_batches import split_into_batches
from sloth.phases.volumes.remove_node_from_longhorn import remove_node_from_longhorn
from tests.longhorn import Longhorn
from tests.unit.distributions.kubeadm.clusters import cluster

COVERS = (
    "sloth/phases/volumes/remove_node_from_longhorn.py",
    "sloth/addon_manager/longhorn",
    "sloth/phases/nodes/rolling/split_into_batches.py",
    "sloth/phases/nodes/rolling/preflight_checks.py",
)

WORKERS = ("work-1", "work-2")


@pytest.fixture
def longhorn(storage):
    made = Longhorn.on_fake(storage.client, WORKERS)
    made.add_volume("db", WORKERS, state="detached")
    storage.volume("db", {"csi": {"driver": "driver.longhorn.io", "volumeHandle": "db"}})
    return made


@pytest.mark.parametrize("is_ours", [True, False])
def test_replacing_one_node_after_the_other_stops_at_the_last_copy(world, longhorn, envelope, is_ours):
    if is_ours:
        world.state.save(replace(world.state.load(), addons={"longhorn": "v1.12.1"}))
    code, document = envelope("nodes", "replace", "work-1", "--yes")
    assert code == 0, document
    if is_ours:
        assert (longhorn.names("Node"), longhorn.names("Replica")) == (["work-2"], ["db-work-2"])
    else:
        assert longhorn.names("Replica") == ["db-work-1", "db-work-2"]
        longhorn.set_disk("work-1", "DiskFilesystemChanged")
    _, document = envelope("nodes", "replace", "work-2", "--yes")
    assert [error["code"] for error in document["errors"]] == ["volumes/would-be-lost"]


@pytest.mark.parametrize(("component", "sizes"), [("instance-manager", [1, 1]), ("other", [2])])
def test_workers_are_drained_one_at_a_time(world, storage, component, sizes):
    selector = json.dumps({"matchLabels": {"longhorn.io/component": component}})
    sections = {"nodes": [], "servers": [], "workloads": [], "budgets": [f"storage/budget\t0\t1\t1\t1\t\t{selector}"]}
    spec = ClusterSpec(name="demo", pools=(PoolSpec(name="work", role="worker", provider="ssh", count=2),))
    limits = map_pool_limits(replace(cluster(1, 2), spec=spec, record=world.state.load()), parse_overview(sections, "upgrade"))
    assert [len(batch) for batch in split_into_batches(WORKERS, 2, "100%", canary=False, pools=limits)] == sizes


@pytest.mark.parametrize(
    ("control", "work", "values", "expected"),
    [
        ({"count": 1}, {"count": 2}, {}, "set its value `replicas: 2`"),
        ({"count": 1}, {"count": 2}, {"replicas": 2}, ""),
        ({"count": 1, "schedulable": True}, {"count": 2}, {}, ""),
        ({"count": 3}, {"count": 0}, {}, ""),
        ({"count": 1}, {"count": 3, "taints": ("gpu:NoSchedule",)}, {}, "the spec has 0"),
        ({"count": 1}, {"count": 3}, {"replicas": 1}, "blocks drains and upgrades"),
    ],
)
def test_a_spec_with_too_few_nodes_or_copies_gets_a_warning(control, work, values, expected):
    spec = ClusterSpec(
        name="demo",
        pools=(
            PoolSpec(name="cp", role="control-plane", provider="ssh", **control),
            PoolSpec(name="work", role="worker", provider="ssh", **work),
        ),
        addons=(AddonSpec(name="longhorn", values=values),),
    )
    warnings = [text for text in list_addon_warnings(spec, "1.36") if " replica" in text]
    assert [expected in text for text in warnings] == ([True] if expected else [])


def test_a_folder_of_its_own_for_openebs_is_searched_and_waited_for():
    spec = ClusterSpec(name="demo", addons=(AddonSpec(name="openebs", values={"path": "/mnt/data"}),))
    assert "/mnt/data" in list_volume_root_dirs(spec)


@pytest.mark.parametrize(
    ("address", "state", "stays"), [("192.0.2.1", "Ready", True), ("192.0.2.2", "Ready", False), ("192.0.2.1", "NotReady", False)]
)
def test_only_a_working_host_that_joins_again_stays_in_longhorn(world, storage, address, state, stays):
    made = cluster(1, 1)
    server = made.control_plane[0]
    pool = PoolSpec(name="work", role="worker", provider="ssh", count=1, hosts=(HostSpec(name="1", address=address),))
    record = replace(world.state.load(), addons={"longhorn": "v1.12.1"}).with_node("work-1", host={"address": "192.0.2.1"})
    facts = {server.name: Facts(values={"kube.nodes": f"work-1:{state}"})}
    made = replace(made, spec=ClusterSpec(name="demo", pools=(pool,)), record=record, facts=facts)
    titles = [order.title for order in remove_node_from_longhorn(None, server, "work-1", made)]
    assert titles == ([] if stays else ["remove work-1 from Longhorn"])

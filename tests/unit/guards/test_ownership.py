"""A cluster is changed only if the record knows it."""

from dataclasses import replace

import pytest

from sloth.managed.cluster_phases import FindCluster, require_recorded_cluster
from sloth.managed.saved_pool_layout import Layout
from sloth.model.cluster_id import get_cluster_id
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.managed_cluster_types import Seen, SeenCluster
from sloth.model.phase_and_request_types import AtService
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec, KubernetesSpec, PoolSpec
from tests.unit.guards.refusal import refused
from tests.unit.phases.orders import Player

COVERS = (
    "sloth/managed/cluster_phases.py",
    "sloth/managed/saved_pool_layout.py",
    "sloth/model/cluster_id.py",
    "sloth/model/managed_cluster_types.py",
)

RUNNING = Seen(cluster=SeenCluster(version="1.36"), account="111")
LAYOUT = Layout(version="1.36", addons_version="1.36", account="111")


@pytest.fixture
def new():
    pool = PoolSpec(name="work", role="worker", provider="aws", count=1, options={"location": "eu-central-1a"})
    spec = ClusterSpec(name="shop", kubernetes=KubernetesSpec(distribution="eks"), pools=(pool,))
    return Cluster(spec=spec, record=Record(cluster="shop"), plan=Plan(leases=()))


def recorded(cluster, layout=LAYOUT):
    return replace(cluster, record=replace(layout.into(cluster.record), kubeconfig=Secret("k")))


def test_namesake_is_not_adopted(new):
    require_recorded_cluster(new)
    with refused("managed/exists"):
        require_recorded_cluster(replace(new, seen=RUNNING))


def test_vanished_cluster_is_not_created_again(new):
    require_recorded_cluster(replace(recorded(new), seen=RUNNING))
    with refused("managed/gone"):
        require_recorded_cluster(recorded(new))


def test_namesake_in_another_account_is_refused(new):
    assert Player({AtService: RUNNING}).play(FindCluster(), recorded(new)).seen == RUNNING
    with refused("cloud/other-account"):
        Player({AtService: replace(RUNNING, account="222")}).play(FindCluster(), recorded(new))


def test_namesake_in_another_region_is_refused(new):
    with refused("plan/field-fixed"):
        Player({AtService: RUNNING}).play(FindCluster(), recorded(new, replace(LAYOUT, region="elsewhere")))


def test_recorded_id_does_not_change_with_the_key():
    assert get_cluster_id(Record(cluster="shop", cluster_id="a", engine_key=Secret("new"))) == "a"
    assert get_cluster_id(Record(cluster="shop")) == ""

"""What Kubernetes made at clouds: asked of a member, deleted before the machines, and no failure keeps the machines alive."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.cluster import delete_cluster
from sloth.cluster.controller_resources import CloudResources, Disk, FindCloudResources, Release
from sloth.cluster.down_phases import list_down_phases
from sloth.errors import ConnectError, KubernetesError
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.model.phase_and_request_types import Api
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import AddonSpec
from sloth.phases.addons.apply import Addons
from sloth.phases.injected_tools import Tools
from tests.unit.clouds.toy import TOY
from tests.unit.phases.orders import Player, cluster

COVERS = ("sloth/cluster/delete_cluster.py", "sloth/cluster/controller_resources.py", "sloth/cluster/down_phases.py")

DATA = Disk(name="pvc-1", handle="7", driver="csi.toy", claim=("shop", "data"), size="10Gi", stays=False)
KEPT = replace(DATA, name="pvc-2", handle="8", claim=("shop", "kept"), stays=True)
MADE = CloudResources(services=(("shop", "web"),), disks=(DATA, KEPT), ids=("a1", "7", "8"))


def test_only_members_are_asked():
    found, player = [], Player({Api: MADE})
    player.play(FindCloudResources(("csi.toy",), found.append), cluster("cp-1", "cp-2", "work-1", joined=("cp-2", "work-1")))
    [order] = player.of(Api)
    assert [server.name for server in order.servers] == ["cp-2"] and not order.changes
    assert found == [MADE]


@pytest.mark.parametrize("phase", [FindCloudResources(("csi.toy",), print), Addons(None, fetcher=ExternalAddons(None))])
def test_without_a_control_plane_node_nothing_succeeds_in_silence(phase):
    without = cluster("cp-1", "work-1")
    without = replace(without, spec=replace(without.spec, addons=(AddonSpec(name="metrics-server"),)), version="v1.36.3")
    with pytest.raises(KubernetesError, match="no control-plane node"):
        Player({}).play(phase, without)


def test_an_api_that_dies_meanwhile_leaves_all_of_it_named():
    found = []
    player = Player({Api: ConnectError("connect/refused", "cp-1: no answer", hint="sloth status")})
    player.play(Release(MADE, found.append), cluster("cp-1", joined=("cp-1",)))
    assert found[0].going == MADE.going and "no answer" in found[0].trouble


@pytest.mark.parametrize("made", [None, CloudResources(), CloudResources(disks=(KEPT,))])
def test_nothing_to_delete_needs_no_login(made):
    tools = Tools.__new__(Tools)
    assert [type(phase).__name__ for phase in list_down_phases(tools, existing=False, made=made)] == [
        "DeleteDns",
        "Destroy",
        "DeleteDns",
    ]


def test_down_goes_on_without_an_answer_and_says_so():
    def attempt(*_):
        raise ConnectError("connect/refused", "cp-1: no answer", hint="sloth status")

    tools = SimpleNamespace(login_for=None, reach=())
    record = replace(Record(cluster="c"), kubeconfig=Secret("k", known=False))
    context = SimpleNamespace(record=record, attempt=attempt, tools=tools, cluster=lambda **_: None)
    made = delete_cluster._find_kubernetes_resources(context, [TOY])
    assert made.going == [] and "its API did not respond (cp-1: no answer)" in delete_cluster._describe_undeleted(made)[0]
    assert delete_cluster._find_kubernetes_resources(context, []) == CloudResources(), "without clouds nobody is asked"


def test_what_is_left_is_listed():
    assert delete_cluster._describe_undeleted(MADE) == [
        "load balancer of service shop/web",
        "volume 7 (csi.toy, 10Gi, PVC shop/data)",
        "volume 8 (csi.toy, 10Gi, PVC shop/kept): its reclaim policy keeps it",
    ]

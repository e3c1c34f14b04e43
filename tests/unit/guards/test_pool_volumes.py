"""The volumes of pools are named before their nodes go, and count as losses where pods write to them."""

import re
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

import sloth
from sloth.cluster.predict_volume_loss import require_known_loss
from sloth.engine.build_and_serialize_plan import _read_volume
from sloth.model.local_volume_types import Volume, create_stray_volume
from sloth.model.phase_and_request_types import SurveyDisks
from tests.unit.guards.refusal import refused
from tests.unit.guards.test_volumes import CLUSTER, World

COVERS = (
    "sloth/phases/volumes/list_pool_disk_data.py",
    "sloth/cluster/predict_volume_loss.py",
    "sloth/model/local_volume_types.py",
)

VOLUMES = [{"name": "data", "size": "50Gi", "mount": "/srv/data"}, {"name": "pods", "size": "10Gi", "mount": "/var/lib/kubelet"}]
RECORD = CLUSTER.record.with_placements("toy", {"work-1": {"volumes": VOLUMES}, "work-2": {"volumes": VOLUMES}})


def with_pod(path, owner="StatefulSet", read_only=False, node="work-1"):
    """Return a world in which the node runs a pod with that `hostPath`."""
    mounts = [{"name": "files", "mountPath": "/files", "readOnly": read_only}]
    spec = {"containers": [{"volumeMounts": mounts}], "volumes": [{"name": "files", "hostPath": {"path": path}}]}
    pod = {"metadata": {"ownerReferences": [{"kind": owner}]}, "spec": spec}
    client = Mock(each=lambda *_, fields="": [pod] if fields == f"spec.nodeName={node}" else [])
    world = World(lambda order: order.work(client, None))
    world.answers[SurveyDisks] = []
    return world


@pytest.mark.parametrize("pod", [("/srv/data",), ("/srv/data/orders/",), ("/srv",), ("/srv/data/x", "DaemonSet")])
def test_a_volume_that_a_pod_writes_to_goes_only_with_the_flag(pod):
    assert with_pod(*pod).remove("work-2", record=RECORD) == ()
    with refused("volumes/would-be-lost"):
        with_pod(*pod).remove("work-1", record=RECORD)
    [lost] = with_pod(*pod).remove("work-1", record=RECORD, lose_volumes=True)
    assert str(lost) == "the pods' hostPath data in /srv/data on work-1"


@pytest.mark.parametrize(
    "pod", [("/srv/database",), ("/",), ("/srv", "DaemonSet"), ("/var/lib/kubelet/plugins",), ("/srv/data", "Job", True)]
)
def test_agents_and_readers_hold_no_node(pod):
    assert with_pod(*pod).remove("work-1", record=RECORD) == ()


def list_lost_with_server(*pod, servers=("cp-1",), successors=(), volumes=()):
    """Return the losses if cp-1 leaves while it runs this pod."""
    leases = [replace(RECORD.leases[0], name=name, role="control-plane") for name in servers]
    record = replace(RECORD, leases=tuple(leases)).with_node("cp-1", successors=successors)
    record = record.with_placements("toy", {"cp-1": {"volumes": volumes}})
    return [str(volume) for volume in with_pod(*pod, node="cp-1").remove("cp-1", record=record, lose_volumes=True)]


@pytest.mark.parametrize("pod", [("/srv/shop",), ("/etc/pihole",), ("/var/lib",), ("/srv/shop", "DaemonSet")])
def test_only_a_moving_server_loses_host_paths_on_its_root_disk(pod):
    lost = [f"the pods' hostPath data in {pod[0]} on cp-1"]
    assert list_lost_with_server(*pod) == lost
    assert list_lost_with_server(*pod, servers=("cp-1", "new-1"), successors=("new-1",)) == lost
    assert list_lost_with_server(*pod, servers=("cp-1", "cp-2", "new-1"), successors=("new-1",)) == []


@pytest.mark.parametrize(
    "pod",
    [
        ("/",),
        ("/run/xtables.lock",),
        ("/etc/localtime",),
        ("/var/lib/etcd", "Node"),
        ("/etc/kubernetes/pki/etcd", "Node"),
        ("/etc/cni/net.d", "DaemonSet"),
        ("/srv/shop", "Job", True),
    ],
)
def test_system_paths_and_readers_do_not_stop_a_move(pod):
    assert list_lost_with_server(*pod) == []


def test_host_path_on_a_pool_volume_of_a_moving_server_is_listed_once():
    assert list_lost_with_server("/srv/data/orders", volumes=VOLUMES) == ["the pods' hostPath data in /srv/data on cp-1"]


def test_saved_plan_tells_host_path_data_from_a_stray_directory():
    for volume in (
        Volume(name="cp-1:/srv", nodes=("cp-1",), path="/srv", is_host_path=True),
        create_stray_volume("cp-1", "/srv"),
    ):
        assert str(_read_volume(volume.as_dict())) == str(volume)


def test_the_question_names_every_volume_of_the_leaving_nodes_without_asking_the_api():
    context = Mock(record=replace(RECORD, kubeconfig=None), run=lambda *_: Mock(stopped=()))
    lines = require_known_loss(context, ["work-1"], allowed=False).text.splitlines()
    assert lines[1:] == ["  work-1-data (50Gi, /srv/data)", "  work-1-pods (10Gi, /var/lib/kubelet)"]


def test_whoever_advises_a_replacement_says_what_it_deletes():
    root = Path(sloth.__file__).parent
    sources = {str(path.relative_to(root)): path.read_text() for path in root.rglob("*.py")}
    advice = re.compile(r"""(?<!")"[^"\n]*sloth (nodes replace|up (\{' '.join\(f')?--replace)""")
    silent = {name for name, text in sources.items() if advice.search(text) and "REPLACING_DELETES" not in text}
    assert silent == {
        "cluster/change/confirm.py",  # in the question that lists the losses
        "cluster/change/control_plane_move.py",  # advises a dry run, which lists the losses
        "cluster/replace_guard.py",  # advises a dry run, which lists the losses
        "operations/recover/diagnosis.py",  # its actions say it
        "phases/unfinished_operations.py",  # continues a replacement that keeps the data
    }

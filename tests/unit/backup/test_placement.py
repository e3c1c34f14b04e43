"""A claim's data goes only where its pods can start. The rules are the scheduler's (kubernetes.io, "Assigning Pods to Nodes")."""

from dataclasses import replace

import pytest

from sloth.errors import KubernetesError
from sloth.model.local_volume_types import HOSTNAME
from sloth.model.lost_node_hints import advise_abandoning_node, advise_replacement
from sloth.phases.volumes.migration.choose_node_for_pvc import DiskSpace, Placement
from sloth.phases.volumes.migration.find_pods_using_pvcs import list_claim_consumers
from tests.cli.volumes.conftest import affinity
from tests.unit.phases import orders

COVERS = (
    "sloth/phases/volumes/migration/choose_node_for_pvc.py",
    "sloth/phases/volumes/migration/find_pods_using_pvcs.py",
    "sloth/model/lost_node_hints.py",
)

CLAIM = "shop/data-db-0"
ROOMS = {"a": DiskSpace(free=900, total=1000), "b": DiskSpace(free=500, total=1000)}
TAINT = {"spec": {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}}
TERM = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": HOSTNAME}
APART = {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [TERM]}}}
BUSY_B = {"x/1": "b", "x/2": "b"}  # so that nothing but the rule speaks for b


SMALL = {"status": {"allocatable": {"cpu": "2", "memory": "4Gi", "pods": "110"}}}


def asking(which="requests", **amounts):
    return {"containers": [{"name": "main", "resources": {which: amounts}}]}


def running(node, spec, claim="", **meta):
    volumes = [{"persistentVolumeClaim": {"claimName": claim}}] if claim else []
    metadata = {"namespace": "shop" if claim else "other", "name": "pod", **meta}
    return {"metadata": metadata, "spec": {**spec, "nodeName": node, "volumes": volumes}}


def place(pod=None, node_a=None, homes=None, others=None, rooms=ROOMS, pods=(), **how):
    template = {"metadata": {"labels": {"app": "db"}}, "spec": pod or {}}
    spec = {"replicas": 2, "template": template, "volumeClaimTemplates": [{"metadata": {"name": x}} for x in ("data", "log")]}
    database = {"kind": "StatefulSet", "metadata": {"namespace": "shop", "name": "db"}, "spec": spec}
    nodes = {"a": {"metadata": {}, **(node_a or {})}, "b": {"metadata": {"labels": {"disk": "ssd"}}}}
    users = list_claim_consumers(pods, [database, {"kind": "Secret"}], [CLAIM])
    return Placement(nodes, users, homes or {}, others or {}).choose(CLAIM, rooms, 100, **how)


@pytest.mark.parametrize(
    "case",
    [
        {"pod": {"nodeSelector": {"disk": "ssd"}}},
        {"pod": {"nodeName": "b"}},
        {"node_a": TAINT},
        {"node_a": {"spec": {"unschedulable": True}}},
        {"node_a": {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}},
        {"homes": {"shop/log-db-0": "b"}},
        {"others": {"shop/log-db-0": affinity("ssd", key="disk")}},
        {"pod": APART, "homes": {"shop/data-db-1": "a", **BUSY_B}},
        {"rooms": {**ROOMS, "a": DiskSpace(free=99, total=100)}, "homes": BUSY_B},
        {"rooms": {**ROOMS, "a": DiskSpace(free=900, total=10_000, reserve=1000)}, "homes": BUSY_B},
        {"rooms": {"b": ROOMS["b"]}},
        {"pod": asking(memory="5Gi"), "node_a": SMALL},
        {"pod": asking("limits", cpu="3"), "node_a": SMALL},
        {"pod": asking(cpu="1"), "node_a": SMALL, "pods": [running("a", asking(cpu="1001m"))]},
        {"pod": {**asking(cpu="1"), "priority": 9}, "node_a": SMALL, "pods": [running("a", asking(cpu="2"))]},
        {"pod": asking(memory="3Gi"), "node_a": SMALL, "homes": {"shop/data-db-1": "a", **BUSY_B}},
        {"rooms": {**ROOMS, "b": DiskSpace(free=500, total=1000, has_folder=True)}},
    ],
)
def test_each_obstacle_turns_the_choice_from_the_roomiest_node(case):
    assert place() == ("a", [])
    assert place(**case) == ("b", [])


def test_tolerated_taint_is_no_obstacle():
    assert place({"tolerations": [{"key": "gpu", "operator": "Exists"}]}, TAINT) == ("a", [])


def test_requests_count_once_and_pods_of_a_lower_priority_give_way():
    only_a = {"node_a": SMALL, "rooms": {"a": ROOMS["a"]}}
    big = asking(memory="3Gi")
    exchanged = [running("gone", big, "data-db-0", deletionTimestamp="now"), running("", big, "data-db-0")]
    assert place(pods=exchanged, **only_a) == ("a", [])
    assert place(big, pods=[running("a", big, deletionTimestamp="now")], **only_a) == ("a", [])
    assert place({**big, "priorityClassName": "high"}, pods=[running("a", big)], **only_a) == ("a", [])
    with pytest.raises(KubernetesError) as refusal:
        place(big, pods=[running("a", big)], **only_a)
    assert "a: it cannot meet the requests of statefulset db: too little memory" in refusal.value.detail


def test_refusal_gives_the_reason_of_each_node():
    with pytest.raises(KubernetesError) as refusal:
        place(APART, TAINT, {"shop/data-db-1": "b"})
    assert refusal.value.code == "volumes/no-folder"
    assert "a: statefulset db does not tolerate its taint gpu\nb: an anti-affinity" in refusal.value.detail


def test_any_node_overrules_the_pod_but_not_the_disk():
    pod = {"nodeSelector": {"disk": "tape"}}
    assert place(pod, any_node=True) == ("a", [f"no pod of PVC {CLAIM} can start on a: statefulset db selects other nodes"])
    with pytest.raises(KubernetesError) as refusal:
        place(pod, rooms={"a": DiskSpace(free=1, total=9)}, any_node=True)
    assert refusal.value.code == "volumes/no-room"


def test_existing_host_is_never_advised_to_be_recreated():
    machine = orders.cluster("cp-1").record.leases[0]
    host = replace(machine, ordinal=0)
    assert advise_replacement(machine, has_volumes=True) == "sloth up --replace cp-1 --allow-data-loss"
    assert advise_abandoning_node(host) == "put another host in its place in the spec, then `sloth up`"

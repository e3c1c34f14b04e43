"""What fits where, what a failure does, what it costs, and which sizes are enough."""

import random
from collections import Counter

import pytest

from sloth.analytics.apply_limit_ranges_to_pods import LimitRanges
from sloth.analytics.capacity import count_fitting_pods, simulate_node_failure, simulate_node_removal
from sloth.analytics.node_and_pod_model import read_pod
from sloth.analytics.parse_usage_history import ContainerDay
from sloth.analytics.pool_downsizing import MachineOffer, find_cheaper_machine_type, find_surplus_nodes
from sloth.analytics.rightsizing import MIB, group_usage_by_workload, recommend_autoscaler, recommend_requests
from sloth.analytics.split_node_cost_among_pods import divide_cost
from sloth.kube.workloads.find_pod_workload import Key
from sloth.model.money import Money
from tests.assistant.clusters import CONTROL, HOST, ZONE, container, node, pod, snapshot

COVERS = ("sloth/model/money.py",)

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
WEB = {"matchLabels": {"app": "web"}}
GIB = 1 << 30


def near(kind, key, selector=WEB):
    return {"affinity": {kind: {REQUIRED: [{"topologyKey": key, "labelSelector": selector}]}}}


def spread(key):
    return {
        "topologySpreadConstraints": [
            {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": WEB}
        ]
    }


def on_nodes(*expressions):
    return {
        "nodeSelectorTerms": [{"matchExpressions": [{"key": key, "operator": op, "values": x} for key, op, x in expressions]}]
    }


@pytest.mark.parametrize(
    ("spec", "counts"),
    [
        ({}, [0, 3, 2, 8, 0]),
        ({"tolerations": [{"key": CONTROL, "operator": "Exists"}]}, [4, 3, 2, 8, 0]),
        ({"tolerations": [{"key": CONTROL, "effect": "NoExecute"}]}, [0, 3, 2, 8, 0]),
        ({"nodeSelector": {ZONE: "b"}}, [0, 0, 0, 8, 0]),
        ({"affinity": {"nodeAffinity": {REQUIRED: on_nodes((ZONE, "NotIn", ["b"]))}}}, [0, 3, 2, 0, 0]),
        ({"affinity": {"nodeAffinity": {REQUIRED: on_nodes(("generation", "Gt", ["2"]))}}}, [0, 0, 0, 8, 0]),
        ({"initContainers": [container("3")]}, [0, 1, 1, 2, 0]),
        ({"initContainers": [container("1", restartPolicy="Always")]}, [0, 1, 2, 4, 0]),
        ({"resources": {"requests": {"cpu": "4"}}}, [0, 0, 1, 2, 0]),
        ({"containers": [{"resources": {"requests": {"example.com/gpu": "1"}}}]}, [0, 0, 0, 0, 0]),
        ({"containers": [container(ports=[{"containerPort": 80, "hostPort": 80}])]}, [0, 1, 1, 1, 0]),
        (near("podAntiAffinity", ZONE), [0, 1, 0, 1, 0]),
        (near("podAffinity", HOST, {"matchLabels": {"app": "db"}}), [0, 3, 0, 0, 0]),
        (spread(ZONE), [0, 3, 2, 6, 0]),
    ],
)
def test_copies_obey_the_filters_of_the_scheduler(spec, counts):
    nodes = node("cp-1"), node("work-1"), node("work-2", pods="2"), node("work-3", "8", zone="b", labels={"generation": "3"})
    ended = {**pod("shop/job-1", "work-1"), "status": {"phase": "Succeeded"}}
    cluster = snapshot(*nodes, node("work-4", unschedulable=True), pod("shop/db-1", "work-1"), ended)
    fit = count_fitting_pods(cluster, read_pod(pod("shop/web-1", **spec), {}))
    assert ([each.count for each in fit.nodes], fit.count) == (counts, sum(counts))


@pytest.mark.parametrize(
    ("spec", "count"),
    [
        ({"hard": {"requests.cpu": "2500m"}}, 2),
        ({"hard": {"pods": "1"}}, 1),
        ({"hard": {"limits.memory": "1Ti"}}, 0),
        ({"hard": {"pods": "1"}, "scopes": ["BestEffort"]}, 4),
        ({"hard": {"services": "0"}}, 4),
    ],
)
def test_a_quota_limits_the_copies(spec, count):
    quota = {"metadata": {"name": "team", "namespace": "shop"}, "spec": spec, "status": {"used": {"requests.cpu": "500m"}}}
    fit = count_fitting_pods(snapshot(node("work-1")), read_pod(pod("shop/web-1"), {}), [quota])
    assert (fit.count, fit.quota.startswith("shop/team")) == (count, count < 4)


def test_a_failure_names_pods_workloads_budgets_and_volumes():
    volume = {"claimRef": {"namespace": "shop", "name": "data"}, "nodeAffinity": {"required": on_nodes((HOST, "In", ["work-1"]))}}
    budget = {"metadata": {"namespace": "shop", "name": "web"}, "spec": {"selector": WEB}}
    cluster = snapshot(
        *(node("cp-1"), node("work-1", "8"), node("work-2")),
        *(
            pod("shop/web-1", "work-1"),
            pod("shop/web-2", "work-2"),
            pod("shop/cart-1", "work-1"),
            pod("shop/big-1", "work-1", "4"),
        ),
        pod("shop/db-0", "work-1", owner="StatefulSet", volumes=[{"persistentVolumeClaim": {"claimName": "data"}}]),
        *(pod("shop/bare-1", "work-1", owner=""), pod("shop/agent-1", "work-1", owner="DaemonSet")),
        {"kind": "PersistentVolume", "spec": volume},
        {"kind": "PodDisruptionBudget", **budget, "status": {"currentHealthy": 2, "desiredHealthy": 2}},
    )
    failure = simulate_node_failure(cluster, ["work-1"])
    assert {each.pod: each.why for each in failure.stranded} == {
        "shop/big-1": f"taint {CONTROL} (1); too little cpu (1)",
        "shop/db-0": "no other node reaches its volume data",
        "shop/bare-1": "no controller recreates it",
    }
    assert {each.name: each.returns for each in failure.outages} == {"big": False, "cart": True, "db": False, "bare-1": False}
    assert (failure.moved, failure.volumes, failure.budgets) == (2, ["shop/data"], ["shop/web: 1 healthy, 2 needed"])


def test_a_strict_spread_still_counts_the_zone_that_failed():
    nodes = node("work-1"), node("work-2", zone="b")
    failure = simulate_node_failure(
        snapshot(*nodes, *(pod(f"shop/web-{n}", f"work-{n}", **spread(ZONE)) for n in (1, 2))), ["work-1"]
    )
    assert [each.why for each in failure.stranded] == ["topology spread (1)"]


@pytest.mark.parametrize(("failed", "quorum", "moved"), [(["cp-1", "work-1"], True, 1), (["cp-1", "cp-2", "work-1"], False, 0)])
def test_without_quorum_no_pod_moves(failed, quorum, moved):
    cluster = snapshot(*map(node, ("cp-1", "cp-2", "cp-3", "work-1", "work-2")), pod("shop/web-1", "work-1"))
    failure = simulate_node_failure(cluster, failed)
    assert (failure.quorum, failure.moved, failure.outages[0].returns) == (quorum, moved, quorum)


def test_cost_follows_the_larger_share_and_idle_is_a_line():
    pods = pod("shop/web-1", "work-1", "1", "1Gi"), pod("data/db-1", "work-1", "0", "4Gi"), pod("shop/waiting-1")
    cost = divide_cost(snapshot(node("work-1", price="48 EUR"), *pods), "namespace")
    assert [(each.name, each.monthly["EUR"]) for each in cost.lines] == [("data", 20), ("shop", 10), ("(idle)", 18)]
    assert divide_cost(snapshot(node("work-1", price="48 EUR"), *pods), "workload", "shop").monthly == {"EUR": 10}


@pytest.mark.parametrize("by", ["namespace", "workload", "pool"])
def test_lines_add_up_to_the_cent_in_each_currency(by):
    rng = random.Random(by)
    nodes = [node(f"p{n % 2}-{n}", price=price) for n, price in enumerate(("7.99 EUR", "0.01 EUR", "33.33 USD", "", "cheap"))]
    places = (rng.choice(nodes)["metadata"]["name"] for _ in range(60))
    pods = [
        pod(f"n{n % 7}/w{n % 5}-{n}", on, f"{rng.randint(0, 700)}m", f"{rng.randint(0, 999)}Mi") for n, on in enumerate(places)
    ]
    cost, cents = divide_cost(snapshot(*nodes, *pods), by), Counter()
    for line in cost.lines:
        cents.update({currency: round(100 * amount) for currency, amount in line.monthly.items()})
    assert (cents, cost.monthly, cost.unpriced) == ({"EUR": 800, "USD": 3333}, {"EUR": 8, "USD": 33.33}, ["p0-4", "p1-3"])
    assert any(each.partial for each in cost.lines)


def history(peak, working_set=None, cpu=(0.5, 0.4), days=9, name="web-1"):
    return [ContainerDay(day, "shop", name, "main", peak * MIB, (working_set or peak) * MIB, *cpu) for day in range(days)]


def size(days, *, limit="", killed=False):
    spec = container("500m", "1Gi")
    spec["resources"]["limits"] = {"memory": limit} if limit else {}
    statuses = [{"name": "main", "lastState": {"terminated": {"reason": "OOMKilled" if killed else "Error"}}}]
    running = read_pod({**pod("shop/web-1", containers=[spec]), "status": {"containerStatuses": statuses}}, {})
    found = recommend_requests(spec, days, [running], LimitRanges())
    return {x.resource: x.after if x.resource == "cpu" else (x.after // MIB, x.limit and x.limit // MIB) for x in found}


def test_requests_follow_the_true_peak():
    assert size(history(400, 100)) == {"memory": (480, None)}
    assert size(history(2000, cpu=(0.111, 0.1))) == {"memory": (2400, None), "cpu": 120}
    assert size(history(800)) == {}, "near enough"
    assert size(history(100, days=7)) == {}, "too little history"
    assert size(history(9000, 300)) == {}, "page cache is no reason to raise it, and its peak is none to lower it"
    assert size(history(1000), limit="1Gi") == {"memory": (1200, 1200)}


def test_a_request_is_never_below_one_that_was_killed():
    assert size(history(100), limit="2Gi", killed=True) == {"memory": (2464, 2464)}
    assert size(history(100), killed=True) == {}


def test_pods_that_are_gone_count_for_their_workload():
    web, db = Key("deployments.apps", "shop", "web"), Key("statefulsets.apps", "shop", "web-db")
    days = [history(1, days=1, name=name)[0] for name in ("web-5d8f7c9b6-x2x4z", "web-db-0", "web-api-5d8f7c9b6-x2x4z")]
    assert group_usage_by_workload(days, {web, db}, [], 3) == {web: days[:1], db: days[1:2]}


def test_an_autoscaler_is_for_several_pods_with_a_rush():
    template = {"containers": [container("500m")]}
    found = recommend_autoscaler(template, 6, history(1, cpu=(0.7, 0.15)))
    assert (found.least, found.most) == (3, 15)
    for replicas, cpu in ((1, (0.7, 0.15)), (6, (0.7, 0.6)), (6, (0.1, 0.01))):
        assert recommend_autoscaler(template, replicas, history(1, cpu=cpu)) is None


POOL = [f"work-{n}" for n in range(1, 6)]


def test_fewer_machines_still_survive_the_loss_of_one():
    cluster = snapshot(*map(node, POOL), *(pod(f"shop/web-{n}", POOL[n % 5]) for n in range(7)))
    assert find_surplus_nodes(cluster, POOL, {"cpu": 1000, "memory": GIB}) == ["work-4", "work-5"]
    assert find_surplus_nodes(cluster, POOL, {"cpu": 1000, "memory": 18 * GIB}) == ["work-5"], "pods use more than they request"
    assert find_surplus_nodes(snapshot(*map(node, POOL), pod("shop/bare-1", "work-5", owner="")), POOL, {}) == []


def test_a_cheaper_type_still_survives_the_loss_of_one():
    cluster = snapshot(*map(node, POOL), *(pod(f"shop/web-{n}", POOL[n]) for n in range(5)))
    offers = [MachineOffer(f"s{cpu}", {"cpu": 1000 * cpu, "memory": 8 * GIB}, Money(100 * cpu, "EUR")) for cpu in (4, 3, 2, 1)]
    present = dict.fromkeys(POOL, offers[0])
    assert find_cheaper_machine_type(cluster, present, {}, offers).name == "s2"
    assert find_cheaper_machine_type(cluster, present, {}, [MachineOffer("other", offers[1].size, Money(1, "USD"))]) is None


@pytest.mark.parametrize(("kind", "may_go"), [("Directory", False), ("Socket", True)])
def test_node_with_data_in_a_host_folder_is_not_spare(kind, may_go):
    volumes = [{"name": "data", "hostPath": {"path": "/srv/db", "type": kind}}]
    cluster = snapshot(node("a"), node("b"), pod("shop/db-1", "a", volumes=volumes))
    assert bool(simulate_node_removal(cluster, "a")) == may_go


def test_pod_with_a_host_path_volume_does_not_start_elsewhere():
    volume = {"kind": "PersistentVolume", "spec": {"claimRef": {"namespace": "shop", "name": "data"}, "hostPath": {"path": "/d"}}}
    server = pod("shop/db-0", "work-1", volumes=[{"persistentVolumeClaim": {"claimName": "data"}}])
    failure = simulate_node_failure(snapshot(node("work-1"), node("work-2"), server, volume), ["work-1"])
    assert (failure.moved, failure.volumes, failure.outages[0].returns) == (0, ["shop/data"], False)

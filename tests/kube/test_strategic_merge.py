"""Strategic merge patches give what the real `kubectl patch --local` gives, and fail where it fails."""

import json
import random
import subprocess

import pytest

from sloth.kube.strategic_merge import PatchError, strategic_merge
from tests.tools import conda


def named(names, **fields):
    return [{"name": name, **fields} for name in names]


def make(api_version, kind, **fields):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": "x", "finalizers": ["a", "b", "c"]}, **fields}


def pod(**fields):
    return {"spec": {"template": {"spec": fields}}}


def app(**fields):
    return pod(containers=named(["app"], **fields))


DEPLOYMENT = make(
    "apps/v1",
    "Deployment",
    spec={
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1}},
        "template": {
            "spec": {
                "containers": [
                    {"name": "app", "args": ["1", "2"], "env": named("ABC", value="1"), "ports": [{"containerPort": 80}]},
                    {"name": "side", "volumeMounts": [{"name": "data", "mountPath": "/data"}]},
                ],
                "nodeSelector": {"a": "1"},
                "tolerations": [{"key": "a"}],
                "volumes": [{"name": "data", "emptyDir": {}}],
            }
        },
    },
)
PORTS = [{"port": 53, "protocol": "UDP"}, {"port": 80}, {"port": 53, "protocol": "TCP"}]
SERVICE = make("v1", "Service", spec={"ports": PORTS})
WEBHOOKS = make("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", webhooks=named("ab", sideEffects="None"))
BUDGET = make("policy/v1", "PodDisruptionBudget", spec={"selector": {"matchLabels": {"a": "1"}}})
POLICY = make("networking.k8s.io/v1", "NetworkPolicy", spec={"ingress": [{"ports": [{"port": 80}]}]})
ENDPOINTS = make("discovery.k8s.io/v1", "EndpointSlice", ports=[{"port": 80}])
ACCOUNT = make("v1", "ServiceAccount", secrets=named("a"), imagePullSecrets=named("a"))
CRON = make("batch/v1", "CronJob", spec={"jobTemplate": app(image="a")})
DELETE, REPLACE = {"$patch": "delete"}, {"$patch": "replace"}

CASES = {
    "new item": (DEPLOYMENT, app(env=named("D"))),
    "new item after an old one": (DEPLOYMENT, app(env=named("CD"))),
    "items in another order": (DEPLOYMENT, app(env=named("CA"))),
    "new item twice": (DEPLOYMENT, app(env=[{"name": "D"}, {"name": "D", "value": "2"}])),
    "empty merged list": (DEPLOYMENT, app(env=[])),
    "deleted item": (DEPLOYMENT, app(env=named("B", **DELETE))),
    "deleted last item": (DEPLOYMENT, pod(volumes=named(["data"], **DELETE))),
    "deleted missing item": (DEPLOYMENT, app(env=named("Z", **DELETE))),
    "deleted item of a missing list": (DEPLOYMENT, pod(hostAliases=[{"ip": "a", **DELETE}, {"ip": "b"}])),
    "replaced list": (DEPLOYMENT, app(env=[REPLACE, {"name": "D"}])),
    "replaced map": (DEPLOYMENT, pod(nodeSelector={"b": "2", **REPLACE})),
    "replaced missing map": (DEPLOYMENT, pod(securityContext={"runAsUser": 1, **REPLACE})),
    "deleted map": (DEPLOYMENT, pod(nodeSelector=DELETE)),
    "null": (DEPLOYMENT, pod(nodeSelector={"a": None}, tolerations=None, affinity=None)),
    "null in a new map": (DEPLOYMENT, pod(securityContext={"runAsUser": None, "runAsGroup": 1})),
    "null in a new item": (DEPLOYMENT, app(env=named("D", value=None))),
    "list without a key": (DEPLOYMENT, pod(tolerations=[{"key": "b"}], containers=named(["app"], args=["3"]))),
    "directive in a list without a key": (DEPLOYMENT, pod(tolerations=[{"key": "a", **DELETE}])),
    "mount by its path": (DEPLOYMENT, pod(containers=named(["side"], volumeMounts=[{"mountPath": "/data", "readOnly": True}]))),
    "retained keys": (DEPLOYMENT, {"spec": {"strategy": {"$retainKeys": ["type"], "type": "Recreate"}}}),
    "retained keys of an item": (DEPLOYMENT, pod(volumes=[{"name": "data", "$retainKeys": ["name", "nfs"], "nfs": {}}])),
    "set of values": (DEPLOYMENT, {"metadata": {"finalizers": ["d", "b"]}}),
    "deleted value": (DEPLOYMENT, {"metadata": {"$deleteFromPrimitiveList/finalizers": ["b", "z"]}}),
    "deleted argument": (DEPLOYMENT, app(**{"$deleteFromPrimitiveList/args": ["1"]})),
    "order of values": (DEPLOYMENT, {"metadata": {"$setElementOrder/finalizers": ["c", "d", "a"], "finalizers": ["d"]}}),
    "order alone": (DEPLOYMENT, app(**{"$setElementOrder/env": named("CBA")})),
    "order of a missing list": (DEPLOYMENT, pod(**{"$setElementOrder/initContainers": named("a")})),
    "port with two protocols": (SERVICE, {"spec": {"ports": [{"port": 53, "name": "dns"}]}}),
    "other port than that with two protocols": (SERVICE, {"spec": {"ports": [{"port": 443}]}}),
    "deleted port with two protocols": (SERVICE, {"spec": {"ports": [{"port": 53, **DELETE}]}}),
    "webhook": (WEBHOOKS, {"webhooks": named("b", failurePolicy="Ignore")}),
    "selector of a disruption budget": (BUDGET, {"spec": {"selector": {"matchLabels": {"b": "2"}}}}),
    "ports of a policy": (POLICY, {"spec": {"ingress": [{"ports": [{"port": 443}]}]}}),
    "ports of endpoints": (ENDPOINTS, {"ports": [{"port": 443}]}),
    "secrets of an account": (ACCOUNT, {"secrets": named("b"), "imagePullSecrets": named("b")}),
    "container of a cron job": (CRON, {"spec": {"jobTemplate": app(args=["1"])}}),
}
REFUSED = {
    "item without its key": app(env=[{"value": "1"}]),
    "port without its number": app(ports=[{"name": "http"}]),
    "deletion without a key": app(env=[DELETE]),
    "unknown directive in a list": app(env=named("A", **{"$patch": "remove"})),
    "merge directive": app(env=[{"$patch": "merge"}]),
    "unknown directive in a map": pod(nodeSelector={"$patch": "remove"}),
    "text among maps": app(env=["A=1"]),
    "key that is not retained": {"spec": {"strategy": {"$retainKeys": ["rollingUpdate"], "type": "Recreate"}}},
    "retained keys as a text": {"spec": {"strategy": {"$retainKeys": "type"}}},
    "order that contradicts the patch": app(env=named("AB"), **{"$setElementOrder/env": named("BA")}),
    "order without a field": app(**{"$setElementOrder": []}),
    "order of a list without a key": pod(**{"$setElementOrder/tolerations": [{"key": "a"}]}),
    "list as a patch": [],
}


@pytest.fixture(scope="module")
def kubectl():
    """A function that returns the object as kubectl patches it, or None if kubectl refuses."""
    program = conda("kubernetes-client", "1.34.3") / "kubectl"

    def run(item, patch):
        command = [program, "patch", "--local", "--kubeconfig=/dev/null", "-f", "-", "-o", "json", "-p", json.dumps(patch)]
        done = subprocess.run(command, input=json.dumps(item), capture_output=True, text=True, check=False)
        return None if done.returncode else json.loads(done.stdout)

    return run


@pytest.mark.parametrize("case", CASES)
def test_result_equals_kubectl(kubectl, case):
    item, patch = CASES[case]
    before = json.dumps([item, patch])
    assert strategic_merge(item, patch) == kubectl(item, patch)
    assert json.dumps([item, patch]) == before


@pytest.mark.parametrize("case", REFUSED)
def test_refusal_equals_kubectl(kubectl, case):
    assert kubectl(DEPLOYMENT, REFUSED[case]) is None
    with pytest.raises(PatchError):
        strategic_merge(DEPLOYMENT, REFUSED[case])


def random_lists(dice):
    """The variables of a container, and a patch that adds, changes, deletes and orders some."""
    old = named(dice.choices("ABCDEFG", k=dice.randint(1, 6)), value="old")
    order = dice.sample("ABCDEFGHI", dice.randint(0, 6))
    patch = {"env": named([name for name in order if dice.random() < 0.6], value="new")}
    for item in named(dice.sample("ABCDEFG", dice.choice([0, 0, 1, 2])), **DELETE):
        patch["env"].insert(dice.randint(0, len(patch["env"])), item)
    if dice.random() < 0.1:
        patch["env"].insert(0, REPLACE)
    if dice.random() < 0.4:
        patch["$setElementOrder/env"] = named(order)
    return {"env": old}, patch


def test_random_lists_equal_kubectl(kubectl):
    dice = random.Random(1)
    pairs = [random_lists(dice) for _ in range(600)]  # each in a container of its own, so one run of kubectl judges all
    old, new = ([{"name": f"c{index}", **fields} for index, fields in enumerate(side)] for side in zip(*pairs, strict=True))
    item, patch = make("v1", "Pod", spec={"containers": old}), {"spec": {"containers": new}}
    ours, theirs = (each["spec"]["containers"] for each in (strategic_merge(item, patch), kubectl(item, patch)))
    assert [(pair, a, b) for pair, a, b in zip(pairs, ours, theirs, strict=True) if a != b] == []

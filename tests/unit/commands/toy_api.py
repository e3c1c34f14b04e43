"""The API of toy clusters, as `Api` orders reach it: nodes, pods, budgets, evictions. The first endpoint that opens counts.

What there is, is in the facts of the toy host that is asked: `nodes` (who is cordoned, and for what), `pods`
(`[namespace, name, node, app, owner]`), `budgets` (`[namespace, name, app]`, which let no pod go). Pauses take no time.
"""

from __future__ import annotations

import json
import re

from sloth.errors import ConnectError
from sloth.kube import Client
from sloth.kube.connection import Connection
from sloth.kube.wire import Answer

HELD = "sloth.dev/cordoned"
NONE = Answer(404, b'{"kind": "Status", "reason": "NotFound", "code": 404}')
DONE = Answer(201, b'{"kind": "Status", "status": "Success"}')


class ToyApi:
    """Where sessions come from; `world` has the hosts."""

    def __init__(self, world):
        self._world = world

    def open(self, kubeconfig, endpoints, *, dry_run=False, check=lambda: None):
        """A session with whom answers first."""
        assert kubeconfig.reveal()
        return ToySession(self._world, [endpoint.login.node for endpoint in endpoints], dry_run, check)


class ToySession:
    """A client of one toy cluster, whose transport is this session."""

    def __init__(self, world, names, dry_run, check):
        self._world, self._names, self._check = world, names, check
        self.client = Client(Connection("http://toy"), dry_run=dry_run)
        self.client.transport = self
        self.client.with_timeout = lambda _seconds: self.client  # which would make a real transport

    def close(self):
        """Nothing is open."""

    def answer(self, request, plan=""):
        """What the first host says that lets us in; what changed something is a tick of the world."""
        self._check()
        name = next((name for name in self._names if name not in self._world.refused), None)
        if name is None:
            raise ConnectError("kube/unreachable", "no API server responds", hint="sloth status")
        host = self._world.host(name)
        with self._world.lock:
            answer = answered(host, request, self._world)
            if request.method != "GET":
                self._world.tick(f"{host.name}: {request.describe()}")
        return answer


def answered(host, request, world):
    """What the API server on that host says."""
    for method, path, handler in ROUTES:
        match = re.fullmatch(path, request.path)
        if request.method == method and match:
            return handler(host, request, match, world)
    if (request.method, request.path) == ("GET", "/api/v1/services"):  # unless a test brings some
        return _list("Service", [])
    if (request.method, request.path) == ("GET", "/apis/networking.k8s.io/v1/ingresses"):
        return _list("Ingress", [])
    if (request.method, request.path) == ("GET", "/api/v1/namespaces/sloth-credentials/serviceaccounts"):
        return _list("ServiceAccount", [])
    if (request.method, request.path) == ("GET", "/api/v1/persistentvolumeclaims"):
        return _list("PersistentVolumeClaim", [])
    raise AssertionError(f"unexpected: {request.method} {request.target}")


def _found(kind, item):
    return Answer(200, json.dumps({"apiVersion": "v1", "kind": kind, **item}).encode())


def _list(kind, items):
    return _found(f"{kind}List", {"metadata": {"resourceVersion": "1"}, "items": items})


def _node(host, request, match, world):
    name = match["name"]
    if name not in host.members():
        return NONE
    cordoned, held = world.cordoned(host, name)
    if request.method == "PATCH":
        change = json.loads(request.body)
        cordoned = bool(change.get("spec", {}).get("unschedulable", cordoned))
        held = (change.get("metadata") or {}).get("annotations", {}).get(HELD, held) or ""
        world.cordon(host, name, cordoned, held)
    notes = {HELD: held} if held else {}
    return _found("Node", {"metadata": {"name": name, "annotations": notes}, "spec": {"unschedulable": cordoned}})


def _nodes(host, _request, _match, world):
    status = {"conditions": [{"type": "Ready", "status": "True"}], "allocatable": {"pods": "110"}}
    items = []
    for name in host.members():
        cordoned, held = world.cordoned(host, name)
        about = {"name": name, "annotations": {HELD: held} if held else {}, "labels": {"sloth.dev/pool": name.rpartition("-")[0]}}
        items.append({"metadata": about, "spec": {"unschedulable": cordoned}, "status": status})
    return _list("Node", items)


def _pod(row):
    space, name, node, app, owner = row
    kind, _, of = owner.partition("/")
    about = {"name": name, "namespace": space, "uid": f"{space}-{name}", "labels": {"app": app}}
    if owner:
        about["ownerReferences"] = [{"kind": kind, "name": of, "uid": of, "controller": True, "apiVersion": "apps/v1"}]
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    return {"metadata": about, "spec": {"nodeName": node}, "status": status}


def _pods(host, request, _match, world):
    chosen = dict(request.query).get("fieldSelector")
    if chosen is None:
        return _list("Pod", [_pod(row) for row in host.facts.get("pods", [])])
    if "status.phase=Pending" in chosen:  # toy pods have no successors
        return _list("Pod", [])
    node = chosen.removeprefix("spec.nodeName=")
    rows = [row for row in host.facts.get("pods", []) if row[2] == node]
    if not rows:
        world.emptied(host, node)
    return _list("Pod", [_pod(row) for row in rows])


def _budgets(host, _request, match, _world):
    rows = [row for row in host.facts.get("budgets", []) if match["space"] in (None, row[0])]
    status = {"disruptionsAllowed": 0, "currentHealthy": 1, "desiredHealthy": 1}
    return _list(
        "PodDisruptionBudget",
        [
            {
                "metadata": {"namespace": space, "name": name},
                "spec": {"selector": {"matchLabels": {"app": app}}},
                "status": status,
            }
            for space, name, app in rows
        ],
    )


def _evict(host, request, match, world):
    row = next((row for row in host.facts.get("pods", []) if row[:2] == [match["space"], match["name"]]), None)
    if row and [row[0], row[3]] in [[space, app] for space, _, app in host.facts.get("budgets", [])]:
        # As pkg/registry/core/pod/storage/eviction.go words it.
        budget = next(name for space, name, app in host.facts["budgets"] if [space, app] == [row[0], row[3]])
        why = f"The disruption budget {budget} needs 1 healthy pods and has 1 currently"
        cause = {"reason": "DisruptionBudget", "message": why}
        message = "Cannot evict pod as it would violate the pod's disruption budget."
        status = {"kind": "Status", "message": message, "details": {"causes": [cause]}}
        return Answer(429, json.dumps(status).encode())
    return _delete(host, request, match, world)


def _delete(host, _request, match, _world):
    host.facts["pods"] = [row for row in host.facts.get("pods", []) if row[:2] != [match["space"], match["name"]]]
    return DONE


_SPACE, _NAME = r"namespaces/(?P<space>[^/]+)", r"(?P<name>[^/]+)"
ROUTES = [
    ("GET", r"/apis/longhorn\.io/.*", lambda *_: NONE),
    ("GET", "/api/v1/secrets", lambda *_: _found("SecretList", {"metadata": {}, "items": []})),
    ("GET", r"/apis/admissionregistration\.k8s\.io/v1/validatingadmissionpolicies/.+", lambda *_: NONE),
    ("GET", "/readyz", lambda *_: Answer(200, b"ok")),
    ("GET", "/api/v1/nodes", _nodes),
    ("GET", rf"/api/v1/nodes/{_NAME}", _node),
    ("PATCH", rf"/api/v1/nodes/{_NAME}", _node),
    ("GET", r"/apis/coordination\.k8s\.io/v1/namespaces/kube-system/leases/.*", lambda *_: NONE),
    ("GET", "/api/v1/namespaces", lambda *_: _list("Namespace", [])),
    ("GET", "/api/v1/persistentvolumes", lambda *_: _list("PersistentVolume", [])),
    ("GET", r"/apis/apiextensions\.k8s\.io/v1/customresourcedefinitions/.+", lambda *_: NONE),
    ("GET", rf"/api/v1/{_SPACE}/(?:persistentvolumeclaims|secrets|configmaps)", lambda *_: _list("PartialObjectMetadata", [])),
    (
        "GET",
        rf"/apis/apps/v1/(?:{_SPACE}/)?(?:deployments|statefulsets|daemonsets)",
        lambda *_: _list("PartialObjectMetadata", []),
    ),
    ("GET", r"/api/v1/pods", _pods),
    ("GET", rf"/apis/policy/v1/(?:{_SPACE}/)?poddisruptionbudgets", _budgets),
    ("GET", rf"/apis/apps/v1/{_SPACE}/(?:daemonsets|replicasets|statefulsets)/.*", lambda *_: NONE),
    ("POST", rf"/api/v1/{_SPACE}/pods/{_NAME}/eviction", _evict),
    ("DELETE", rf"/api/v1/{_SPACE}/pods/{_NAME}", _delete),
]

"""Nothing that a caller sends causes a 500: generated requests (schemathesis), awkward ones, and a cluster that is down."""

import json
import secrets
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from urllib.parse import quote_from_bytes, urlsplit

import hypothesis
import pytest
import requests
import schemathesis
from hypothesis import strategies
from schemathesis import GenerationMode

from sloth.kube import Client
from tests.web.reference import list_operations, name_model
from tests.web.site import manage, serve

# With a body or query that is valid, these would reach beyond the test, or end its session.
LEFT_OUT = {"get_spec_prices", "plan_new_cluster", "log_out"}
SHARE = 12  # each operation gets a twelfth of hypothesis' examples: 8, or 83 with `make explore`
KINDS = ("deployments.apps", "pods", "cm", "secrets", "nodes", "tokenreviews", "componentstatuses")
AWKWARD = (b"..", b"a/b", b"\0", b"%", b"\n", b"\xed\xa0\x80", "ü,=(".encode(), b"*", b"9" * 30, b"nan", b"x" * 5000)
BODIES = (b"[" * 20_000, b'{"a":' * 300 + b"1" + b"}" * 300, b"\xff\xfe\0", b"null", b"&a [*a]", b'{"kind": 1, "metadata": []}')


class Target:
    """A site with the clusters `test` and `down`, its schema, and values that lead to real objects."""

    def __init__(self, site, namespace):
        self.site, self.api = site, site.http.get("/openapi.json").json()
        self.operations = [each for each in list_operations(self.api) if each[2]["operationId"] not in LEFT_OUT]
        self.real = {"cluster": "test", "kind": KINDS[0], "name": "web", "namespace": namespace}
        self.failures = {}

    def note(self, name, status, request):
        if status in (401, 500) and (name, status) != ("log_in", 401):  # a 401 would mean that the route was not reached
            self.failures.setdefault(name, f"{status}: {request[:300]}")

    def send(self, method, path, operation, changes=(), body=b"{}"):
        """`changes` are bytes by the name of a parameter."""
        given = {name: value.encode() for name, value in self.real.items()} | {"seconds": b"0.01"} | dict(changes)
        query = []
        for parameter in operation.get("parameters", ()):
            name, value = parameter["name"], quote_from_bytes(given.get(parameter["name"], b"1"), "").replace("..", "%2E%2E")
            path = path.replace(f"{{{name}}}", value)
            query += [f"{name}={value}"] if parameter["in"] == "query" and (name in given or parameter["required"]) else []
        for media_type in operation.get("requestBody", {}).get("content", [None]):
            content = {"content": body, "headers": {"content-type": media_type}} if media_type else {}
            with self.site.http.stream(method, f"{self.site.url}{path}?{'&'.join(query)}", **content) as response:
                self.note(operation["operationId"], response.status_code, f"{method} {response.url} {content}")


@pytest.fixture(scope="module")
def namespace(kube):
    name, labels = f"t-{secrets.token_hex(4)}", {"app": "web"}
    pod = {"containers": [{"name": "app", "image": "app:1"}]}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    with Client(kube.connection) as client:
        client.create({"metadata": {"name": name}}, kind="namespaces")
        for kind, fields in {"deploy": {"spec": spec}, "pods": {"spec": pod}, "cm": {}, "secrets": {}}.items():
            # With a finalizer, deleting it leaves something for the next request.
            client.create({"metadata": {"name": "web", "finalizers": ["example.com/keep"]}, **fields}, name, kind=kind)
    return name


@pytest.fixture
def target(kube, namespace, tmp_path, monkeypatch):
    """It cannot start a process or connect to anything but its own servers, and fails the test if it tries."""
    escapes, connect, resolve = [], socket.socket.connect, socket.getaddrinfo

    def refuse(*what, **more):
        escapes.append(what)
        raise PermissionError("beyond the test")

    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        down = replace(kube.connection, server=f"https://127.0.0.1:{closed.getsockname()[1]}")
        with serve(manage(tmp_path, test=kube.connection, down=down), request_rate="10000/second") as site:
            own = {("127.0.0.1", urlsplit(url).port) for url in (site.url, kube.connection.server, down.server)}
            with monkeypatch.context() as patch:
                patch.setattr(socket.socket, "connect", lambda line, to: (connect if to in own else refuse)(line, to))
                patch.setattr(socket, "getaddrinfo", lambda to, *a, **k: (resolve if to == "127.0.0.1" else refuse)(to, *a, **k))
                patch.setattr(subprocess.Popen, "_execute_child", refuse)
                made = Target(site, namespace)
                yield made
    assert escapes == []


def fuzz(target, session, operation, name):
    modes = (operation.as_strategy(generation_mode=mode) for mode in GenerationMode)
    examples = hypothesis.settings().max_examples // SHARE

    @hypothesis.settings(max_examples=examples, phases=["generate"], suppress_health_check=list(hypothesis.HealthCheck))
    @hypothesis.given(strategies.one_of(*modes), strategies.sampled_from(KINDS), strategies.sampled_from([None, *target.real]))
    def send(case, kind, generated):
        real = {key: value for key, value in (target.real | {"kind": kind}).items() if key != generated}
        case.path_parameters = {key: real.get(key, value) for key, value in case.path_parameters.items()}
        case.query = {"namespace": target.real["namespace"]} | {key: real.get(key, value) for key, value in case.query.items()}
        if name == "watch_objects":
            case.query["seconds"] = 0.01
        if name == "add_cluster" and isinstance(case.body, dict):
            case.body = {**case.body, "check": False}  # which would connect to the address in it
        hypothesis.assume(len(ascii((case.path_parameters, case.query))) < 20_000)  # uvicorn hangs up on a head of 64 kB
        response = case.call(target.site.url, session, allow_redirects=False, timeout=120)
        target.note(name, response.status_code, f"{response.request.method} {response.request.url} {response.request.body!r}")

    send()


# The server runs in this process, so its threads may use `random` while Hypothesis draws an example.
@pytest.mark.filterwarnings("ignore:Do not use the `random` module inside strategies")
def test_generated_requests_cause_no_500(target):
    schema = schemathesis.openapi.from_dict({key: value for key, value in target.api.items() if key != "security"})
    with requests.Session() as session:
        session.trust_env = False
        session.cookies.update(dict(target.site.http.cookies))
        for method, path, operation in target.operations:
            fuzz(target, session, schema[path][method], operation["operationId"])
    assert target.failures == {}


def make_bodies(api, operation):
    """Yield bodies with texts that schemathesis does not generate: in a manifest, and in each field of the route's model."""
    schema = operation["requestBody"]["content"].get("application/json", {}).get("schema", {})
    model = api["components"]["schemas"][name_model(schema)] if "$ref" in schema else {}
    usual = {name: 1 if model["properties"][name].get("type") == "integer" else "web" for name in model.get("required", ())}
    for text in ("\ud800", "\0", "../a"):
        yield json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": text}, "data": {text: text}}).encode()
        yield from (json.dumps(usual | {name: text}).encode() for name in model.get("properties", ()))


def test_awkward_parameters_and_bodies_cause_no_500(target):
    for method, path, operation in target.operations:
        for name in (each["name"] for each in operation.get("parameters", ()) if each["name"] not in ("cluster", "limit")):
            for value in (*AWKWARD, *map(str.encode, KINDS if name == "kind" else ())):
                target.send(method, path, operation, {name: value})
        for body in (*BODIES, *make_bodies(target.api, operation)) if "requestBody" in operation else ():
            target.send(method, path, operation, body=body)
    assert target.failures == {}


def test_cluster_that_is_down_causes_no_500(target):
    with ThreadPoolExecutor(16) as threads:
        list(threads.map(lambda each: target.send(*each, {"cluster": b"down"}), target.operations))
    assert target.failures == {}

"""The pilot with the real Envoy: as a process against the fake API, and with its least rights against a real one."""

import asyncio
import json
import os
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from dataclasses import replace

import msgspec
import pytest

from sloth.kube import AsyncClient, Client, Impersonation
from sloth.micro.gateway import pilot, pod_arguments_and_mounts, service_discovery
from sloth.micro.gateway.openapi_fetcher import MAX_BYTES, fetch_document
from sloth.micro.route_types_and_checks import OPENAPI_ANNOTATION, ROUTES_ANNOTATION
from sloth.testing.kube import FakeKube
from tests.kube.real import RealKube
from tests.kube.world import kubeconfig
from tests.micro.envoy import JWT, Echo, Gateway, bearer, load, route, running_envoy, send, short_folder, until
from tests.mirrored import find_newest
from tests.ports import free_port
from tests.tools import missing

GUEST = {"openapi": "3.1.0", "paths": {"/team/pets": {"get": {"x-sloth": {"roles": ["vet"]}}}, "/login": {"get": {}}}}


def service(name, *routes, namespace="default", annotations=None):
    notes = annotations or {ROUTES_ANNOTATION: msgspec.json.encode(routes).decode()}
    metadata = {"name": name, "namespace": namespace, "annotations": notes}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"ports": [{"name": "http", "port": 80}]}}


def endpoint_slice(name, port, namespace="default", host="127.0.0.1"):
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": name, "namespace": namespace, "labels": {"kubernetes.io/service-name": name}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": [host], "conditions": {"ready": True}}],
        "ports": [{"name": "http", "port": port}],
    }


def guest_server():
    return Echo(reply=lambda seen: (200, {}, json.dumps(GUEST).encode()) if seen["path"] == "/spec" else None)


@contextmanager
def running(command, env):
    process = subprocess.Popen(command, env=env)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def test_a_pod_from_its_start_to_its_drain(tmp_path):
    port, status, settings = free_port(), free_port(), tmp_path / "settings.json"
    settings.write_text(json.dumps({"jwt": JWT}))
    with short_folder() as folder, Echo("a") as first, Echo("b") as second, guest_server() as guest, ExitStack() as api:
        kube = api.enter_context(FakeKube())
        client = api.enter_context(Client(kube.connection))
        (tmp_path / "kubeconfig").write_text(json.dumps(kubeconfig(kube)))
        env = os.environ | {"KUBECONFIG": str(tmp_path / "kubeconfig")}
        command = [sys.executable, "-m", pilot.__name__, "--settings", settings, "--folder", folder, "--namespace", "default"]
        command += ["--host", "127.0.0.1", "--port", str(port), "--status-port", str(status), "--drain", "600"]
        client.create(service("users", route("GET /users", cache="1ms"), route("POST /users")))
        client.create(endpoint_slice("users", first.port))
        client.create(service("pets", annotations={OPENAPI_ANNOTATION: "/spec"}))
        client.create(endpoint_slice("pets", guest.port))
        subprocess.run([*command, "--init"], env=env, check=True)
        with running_envoy(folder):
            until(lambda: send(status, "GET /live").status == 200)
            assert send(status, "GET /ready").status == 503
            with running(command, env):
                until(lambda: send(status, "GET /ready").status == 200)
                assert [send(port, line).status for line in ("GET /users", "GET /team/pets")] == [200, 401]
                settings.write_text(json.dumps({"jwt": JWT, "blocked_methods": ["POST"]}))
                until(lambda: send(port, "POST /users").status == 405)
            guest.reply = lambda _: (404, {}, b"")  # the next pilot cannot fetch the document
            with load(port, "GET /users") as results, running(command, env) as process:  # meanwhile, no pilot and no cache
                client.replace(endpoint_slice("users", second.port))
                until(lambda: send(port, "GET /users").json["name"] == "b")
                assert send(port, "GET /team/pets").status == 401
                api.close()
                process.send_signal(signal.SIGTERM)
                until(lambda: send(status, "GET /ready").status == 503)
                answer = send(port, "GET /users")
                assert (answer.status, answer.headers["connection"], process.poll()) == (200, "close", None)
            assert set(results) == {200}


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        ((302, {"location": "/other"}, b""), "responded with 302"),
        ((200, {}, b" " * (MAX_BYTES + 1)), "larger than"),
        ((200, {}, b"<html>"), "not a JSON object"),
        ((200, {}, b'{"a":' * 500 + b"1" + b"}" * 500), "nested more than"),
    ],
    ids=["redirect", "large", "html", "deep"],
)
def test_a_document_out_of_bounds_is_refused(answer, reason):
    with Echo(reply=lambda _: answer) as server, pytest.raises(ValueError, match=reason):
        asyncio.run(fetch_document("127.0.0.1", server.port, "/spec"))


@pytest.fixture
def kube(tmp_path):
    if not (find_newest("kube-apiserver") and find_newest("etcd")):
        missing("the mirror has no kube-apiserver and etcd: sloth mirror create")
    server = RealKube(tmp_path)
    yield server
    server.stop()


def least_rights(client, connection):
    """A connection of a service account that has the pod's rules and no others."""
    rbac, named = "rbac.authorization.k8s.io", {"metadata": {"name": "pilot"}}
    client.create(
        {"apiVersion": f"{rbac}/v1", "kind": "ClusterRole", **named, "rules": list(pod_arguments_and_mounts.CLUSTER_RULES)}
    )
    binding = {
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "pilot"},
        "subjects": [{"kind": "User", "name": "pilot"}],
    }
    client.create({"apiVersion": f"{rbac}/v1", "kind": "ClusterRoleBinding", **named, **binding})
    return replace(connection, acting_as=Impersonation(user="pilot"))


def test_claims_events_and_endpoints_on_a_real_api_server(kube, tmp_path, monkeypatch):
    # The API refuses endpoints on the loopback, so the slices name an address for documentation, to which nothing is sent.
    monkeypatch.setattr(
        pilot, "find_endpoints", lambda *of: [("127.0.0.1", port) for _, port in service_discovery.find_endpoints(*of)]
    )
    settings, host = tmp_path / "settings.json", "203.0.113.1"
    settings.write_text(json.dumps({"jwt": JWT}))
    with (
        Client(kube.connection) as client,
        Gateway() as gateway,
        Echo("a") as first,
        Echo("b") as second,
        guest_server() as guest,
    ):
        connection = least_rights(client, kube.connection)

        async def steer():
            async with AsyncClient(connection) as own:
                await pilot.Pilot(own, gateway.publisher, settings=settings, folder=gateway.folder, namespace="default").run()

        async def start():
            return asyncio.create_task(steer())

        async def stop():
            task.cancel()
            await asyncio.wait([task])

        def events(namespace):
            return {each["involvedObject"]["name"]: each["message"] for each in client.list("events", namespace)}

        task = gateway.wait(start())
        try:
            client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team"}})
            client.create(service("accounts", route("GET /users/{id}")))
            client.create(endpoint_slice("accounts", first.port, host=host))
            client.create(service("broken", annotations={ROUTES_ANNOTATION: "[{"}))
            client.create(service("late", route("GET /users/me")))
            client.create(service("pets", namespace="team", annotations={OPENAPI_ANNOTATION: "/spec"}))
            client.create(endpoint_slice("pets", guest.port, "team", host))
            until(lambda: gateway("GET /team/pets", bearer("vet")).status == 200)
            assert [gateway(f"GET {path}").status for path in ("/team/pets", "/login", "/users/me")] == [401, 404, 200]
            until(
                lambda: "may claim only /team" in events("team").get("pets", "") and {"late", "broken"} <= set(events("default"))
            )
            assert "an older claim of default/accounts" in events("default")["late"]
            client.replace(endpoint_slice("accounts", second.port, host=host))
            until(lambda: gateway("GET /users/1").json["name"] == "b")
            client.delete("services", "accounts", "default")
            until(lambda: gateway("GET /users/me").status == 503)  # the loser has it now, and no endpoint
        finally:
            gateway.wait(stop())

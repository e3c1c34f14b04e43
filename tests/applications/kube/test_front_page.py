"""The front page of an application without `health` decides its deploy. The API server is real, and pods are local servers."""

import socket
import socketserver
import subprocess
import threading
from contextlib import contextmanager
from dataclasses import replace
from itertools import takewhile
from types import SimpleNamespace

import pytest

from sloth.applications import front_page_check
from sloth.applications.application import Application
from sloth.applications.deploy_lock_and_history_store import update_journal
from sloth.errors import ConnectError, SlothError
from sloth.kube import ApiError, Client
from sloth.kube.streams.port_forward_protocol import Port
from sloth.operations.addons.app_deploy_and_rollback import deploy_app
from tests import tools
from tests.applications.kube.rollouts import read_image

pytestmark = pytest.mark.kube
COVERS = ("sloth/applications/front_page_check.py",)


def respond(tag, head):
    """Return what the image with this tag sends for a request."""
    if "X-Forwarded-Proto: https" not in head or ".example.com\r\n" not in head:
        return "HTTP/1.1 400 Bad Request\r\n\r\n"
    if tag == "login" and head.startswith("GET / "):
        return "HTTP/1.1 302 Found\r\nlocation: /login?next=/\r\n\r\n"
    texts = {"redis": "-ERR unknown command\r\n", "away": "HTTP/1.1 302 Found\r\nLocation: https://other.test/\r\n\r\n"}
    status = {"login": "500", "1": "200"}.get(tag, tag[:3])
    return texts.get(tag.partition("-")[0], f"HTTP/1.1 {status} Status\r\n\r\n")


@pytest.fixture(params=["port-forward", "job", "pod-address"])
def site(app, monkeypatch, tmp_path, request):
    """The application without `health`. The Job's script runs here.

    With `job`, the caller may not forward ports. With `pod-address`, the server does not listen on the pod's localhost.
    """
    app.deploy(health=None)
    busybox = next(tools.debian("busybox-static").rglob("bin/busybox"))

    class Pod(socketserver.StreamRequestHandler):
        def handle(self):
            head = b"".join(takewhile(bytes.strip, self.rfile)).decode()
            self.wfile.write(respond(read_tag(app), head).encode())

    def list_pods(*_, **__):
        meta = {"name": f"pod-{read_tag(app)}", "creationTimestamp": "2026-01-01T00:00:00Z"}
        spec = {"containers": [{"name": "app", "ports": [{"name": "http", "containerPort": server.server_address[1]}]}]}
        status = {"phase": "Running", "podIP": "127.0.0.1", "conditions": [{"type": "Ready", "status": "True"}]}
        return [{"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec, "status": status}]

    @contextmanager
    def dial(_client, *_):
        with socket.create_connection(server.server_address) as connection:
            yield SimpleNamespace(send=connection.sendall, receive=lambda _: connection.recv(7))

    @contextmanager
    def dial_localhost(*_):
        port = Port("forward")
        port.feed(b"\x82\x46\x01\x50\x00" + b"dial tcp4 127.0.0.1:80: connect: connection refused".ljust(0x43))
        yield SimpleNamespace(send=port.send, receive=lambda _: port.check())

    def forbid(*_):
        raise ApiError("kube/forbidden", "no port-forward", hint="sloth app", status=403)

    def run_job(_image, command, *_):
        message = tmp_path / "message"
        message.write_text("")
        (tmp_path / "sh").unlink(missing_ok=True)
        (tmp_path / "sh").symlink_to(busybox)
        subprocess.run([*command[:-1], message], env={"PATH": f"{tmp_path}:{busybox.parent}"}, check=True)
        return message.read_text()

    monkeypatch.setattr(Client, "dial", {"port-forward": dial, "job": forbid, "pod-address": dial_localhost}[request.param])
    for name, value in {
        "list_live_pods": list_pods,
        "run_in_busybox": run_job,
        "ERROR_SECONDS": 0,
        "STARTING_SECONDS": 0,
    }.items():
        monkeypatch.setattr(front_page_check, name, value)
    with socketserver.TCPServer(("127.0.0.1", 0), Pod) as server:
        threading.Thread(target=server.serve_forever).start()
        yield app
        server.shutdown()


def read_tag(app):
    return read_image(app.client.get("deployments", app.name, app.name)).partition(":")[2]


def deploy(app, tag):
    deploy_app(app.world.options, app.name, f"shop:{tag}", yes=True, lose_volumes=False)


def test_front_page_that_begins_to_fail_brings_the_old_version_back(site):
    with pytest.raises(SlothError, match="responds with 500 at its front page") as failed:
        site.deploy(health=None, image="shop:500")
    assert "runs as before" in failed.value.detail and read_tag(site) == "1"
    site.write(health=None)
    for tag, text in (("login", "responds with 500"), ("redis", "no longer responds")):
        with pytest.raises(SlothError, match=text):
            deploy(site, tag)
        assert read_tag(site) == "1"
    for tag in ("away", "404"):
        deploy(site, tag)
        assert read_tag(site) == tag


@pytest.mark.parametrize("site", ["port-forward"], indirect=True)
def test_version_is_deployed_if_the_old_one_failed_too_or_is_not_http(site):
    site.deploy(image="shop:500")  # `health` decides alone
    for tag in ("500-again", "redis", "redis-2"):
        site.deploy(health=None, image=f"shop:{tag}")
        assert read_tag(site) == tag


@pytest.mark.parametrize("site", ["port-forward"], indirect=True)
def test_failing_pods_of_a_killed_deploy_do_not_excuse_the_same_version(site):
    patch = [{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "shop:500"}]
    site.client.patch("deployments", site.name, patch, site.name)
    app = Application(name=site.name, namespace=site.name)
    update_journal(app, site.client, lambda journal: replace(journal, unfinished="shop:500"))
    with pytest.raises(SlothError, match="responds with 500"):
        site.deploy(health=None, image="shop:500")
    assert read_tag(site) == "1"


@pytest.mark.parametrize("site", ["port-forward"], indirect=True)
def test_cluster_that_cannot_reach_any_pod_still_deploys(site, monkeypatch):
    def fail(*_):
        raise ConnectError("kube/unreachable", "no route to the kubelet", hint="sloth health")

    monkeypatch.setattr(Client, "dial", fail)
    deploy(site, "200")
    assert read_tag(site) == "200"

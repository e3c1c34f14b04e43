"""Shell, attach and port-forward. The fake cluster runs this machine's programs, and forwards to its loopback."""

import json
import socket
import socketserver
import threading

import pytest
from wsproto.events import Ping

from sloth.kube.audit.reading import entries
from sloth.kube.streams import session_async, websocket_channels
from sloth.testing.kube import FakeKube, Fault
from sloth.web.streams import port_forwards
from tests.web.site import code_of
from tests.web.tab import Closed, Refused, Tab

COVERS = ("sloth/kube/streams/session_async.py",)

POD = "/clusters/test/pods/web"
FORWARDS = "/clusters/test/forwards"


@pytest.fixture
def kube(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))  # of the shells
    with FakeKube(execute=True) as server:
        yield server


@pytest.fixture(autouse=True)
def pod(client):
    spec = {"containers": [{"name": "app", "image": "app", "stdin": True}]}
    client.create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec})


@pytest.fixture
def echo():
    class Echo(socketserver.BaseRequestHandler):
        def handle(self):
            while data := self.request.recv(1 << 16):
                self.request.sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Echo) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield server.server_address[1]
        server.shutdown()


def read_to_end(tab):
    output = b""
    while isinstance(message := tab.receive(), bytes) or "end" not in message:
        output += message if isinstance(message, bytes) else b""
    return output.decode(), message


def audited(site):
    return [(each["name"], each["subresource"]) for each in entries(site.server.clusters.options.state_dir / "audit")]


def test_shell_has_window_size_and_exit_code_and_is_audited(site):
    with Tab(site.http, f"{POD}/exec") as tab:
        assert tab.receive() == {"open": {"stdin": True, "tty": True}}
        tab.send({"resize": [101, 33]})
        # Sizes and input travel apart.
        tab.send(b'while [ "$(stty size)" = "0 0" ]; do sleep 0.1; done; ')
        tab.send("stty size; echo $TERM-é${BASH:+bash}; exit 3\n".encode())
        output, end = read_to_end(tab)
    assert "33 101" in output and "xterm-256color-ébash" in output
    assert end == {"end": None, "exit": 3}
    assert audited(site) == [("web", "exec")]


def test_attach_follows_the_containers_spec(site):
    with Tab(site.http, f"{POD}/attach") as tab:
        assert tab.receive() == {"open": {"stdin": True, "tty": False}}
        tab.send(b"hello")
        tab.send({"eof": True})
        assert read_to_end(tab) == ("hello", {"end": None, "exit": 0})


def test_idle_shell_pings_the_cluster(site, monkeypatch):
    pings, handle = threading.Semaphore(0), websocket_channels.Channels._event

    def count(self, event):
        if isinstance(event, Ping):
            pings.release()
        return handle(self, event)

    monkeypatch.setattr(session_async, "PING", 0.01)
    monkeypatch.setattr(websocket_channels.Channels, "_event", count)
    with Tab(site.http, f"{POD}/exec?command=cat&tty=false") as tab:
        tab.receive()
        assert all(pings.acquire(timeout=30) for _ in range(3))
        tab.send(b"still here")
        assert tab.receive() == b"still here"


def test_image_without_a_shell_is_named(site, monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    with Tab(site.http, f"{POD}/exec?container=app") as tab:
        error = read_to_end(tab)[1]["end"]
    assert (error["code"], error["hint"]) == ("web/no-shell", "kubectl debug -it -n default web --image=busybox --target=app")


def test_endless_output_waits_for_the_tab(site):
    with Tab(site.http, f"{POD}/exec?command=yes&tty=false&window=1") as tab:
        tab.receive()
        first = tab.receive()
        for _ in range(20):  # input still gets through, and no output comes in between
            tab.send(b"x")
            assert tab.receive() == {"taken": 1}
        tab.send({"drawn": len(first)})
        assert isinstance(tab.receive(), bytes)


def test_invalid_message_ends_the_terminal(site):
    with Tab(site.http, f"{POD}/exec?command=cat") as tab:
        tab.send({"resize": [0, 1 << 40]})
        assert read_to_end(tab)[1]["end"]["code"] == "web/invalid-request"


def test_missing_right_is_told_at_once(site, kube, echo):
    status = json.dumps({"kind": "Status", "reason": "Forbidden", "code": 403}).encode()
    kube.faults.extend([Fault(lambda method, target: "/pods/web/" in target, 403, body=status)] * 3)
    with Tab(site.http, f"{POD}/exec") as tab:
        assert tab.receive()["end"]["code"] == "kube/forbidden"
    with pytest.raises(Refused, match="403"):
        Tab(site.http, f"{POD}/forward?port={echo}")
    assert code_of(site.http.post(FORWARDS, json={"name": "web", "namespace": "default", "port": echo})) == (
        403,
        "kube/forbidden",
    )
    assert site.http.get(FORWARDS).json()["items"] == []


def test_socket_carries_one_connection(site, echo):
    with Tab(site.http, f"{POD}/forward?port={echo}") as tab:
        tab.send(b"\x00\xff")
        assert tab.receive() == b"\x00\xff"
    assert audited(site) == [("web", "portforward")]


def test_socket_says_that_nobody_listens(site):
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        with Tab(site.http, f"{POD}/forward?port={unused.getsockname()[1]}") as tab, pytest.raises(Closed, match="port-refused"):
            tab.receive()


def test_listener_is_apart_from_the_cookies_host_until_it_is_closed(site, echo):
    opened = site.http.post(FORWARDS, json={"name": "web", "namespace": "default", "port": echo}).json()
    host, _, port = opened["address"].rpartition(":")
    assert host in ("127.0.0.2", "[::1]")
    assert site.http.get(FORWARDS).json()["items"] == [opened]
    with socket.create_connection((host.strip("[]"), port), 60) as connection:
        connection.sendall(b"ping")
        assert connection.recv(4) == b"ping"
        assert site.http.delete(f"{FORWARDS}/{opened['id']}").status_code == 204
        assert connection.recv(4) == b""
    assert code_of(site.http.delete(f"{FORWARDS}/{opened['id']}")) == (404, "web/no-forward")


def test_no_listener_without_another_loopback_address(site, echo, monkeypatch):
    monkeypatch.setattr(port_forwards, "_can_listen", lambda address: False)
    assert code_of(site.http.post(FORWARDS, json={"name": "web", "namespace": "default", "port": echo})) == (
        403,
        "web/no-listener",
    )

"""The real HAProxy adds the proxy's login for RKE2. Everything is on loopback."""

import socket
import subprocess
import threading
from base64 import b64encode
from contextlib import closing, contextmanager
from dataclasses import replace
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import quote

import dns.message
import dns.rrset
import pytest

from sloth.config.load import load_recorded_spec
from sloth.k3s_family.containerd_http_proxy import FORWARDER_ADDRESS, FORWARDER_CONFIG
from tests.e2e.cluster import eventually
from tests.kube.trust.loopback import authority, server_context
from tests.tools import debian_command, debian_root
from tests.unit.k3s_family.clusters import RKE2, cluster

USER, PASSWORD = "corp\\jo", 'p@ss:"$wörd%[src]#'
HEADER = "Basic " + b64encode(f"{USER}:{PASSWORD}".encode()).decode()


class Proxy(BaseHTTPRequestHandler):
    """Notes each request, also those inside a tunnel, and forwards none."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.server.requests.append((self.path, self.headers["Proxy-Authorization"]))
        self.close_connection = False
        length = b"" if self.command == "CONNECT" else b"Content-Length: 0\r\n"
        self.wfile.write(b"HTTP/1.1 200 OK\r\n" + length + b"\r\n")

    do_CONNECT = do_GET


@pytest.fixture
def proxy():
    with ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as server:
        server.requests = []
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def render_config(monkeypatch, scheme, address):
    monkeypatch.setenv("TEST_PROXY", f"{scheme}://{quote(USER)}:{quote(PASSWORD)}@{address}")
    fields = {"pools": [{"name": "a", "role": "control-plane"}], "network": {"proxy": {"url": {"env": "TEST_PROXY"}}}}
    network = load_recorded_spec({"metadata": {"name": "shop"}, "spec": fields}).spec.network
    of = cluster(RKE2)
    of = replace(of, spec=replace(of.spec, network=network))
    return next(step.content.reveal() for step in RKE2.prepare(of.nodes[0], of) if getattr(step, "path", "") == FORWARDER_CONFIG)


@contextmanager
def run_forwarder(config, folder):
    """Yield a connection to it, and the socket that gets its DNS queries."""
    (folder / "trusted.pem").write_bytes(authority())
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.socket(type=socket.SOCK_DGRAM) as name_server:
        name_server.bind(("127.0.0.1", 0))
        name_server.settimeout(30)
        local = {
            FORWARDER_ADDRESS: f"fd@{listener.fileno()}",
            "/etc/ssl/certs/ca-certificates.crt": f"{folder}/trusted.pem",
            "parse-resolv-conf": f"nameserver test 127.0.0.1:{name_server.getsockname()[1]}",
            "  user haproxy\n  group haproxy\n": "",
        }
        for on_node, here in local.items():
            config = config.replace(on_node, here)
        (folder / "haproxy.cfg").write_text(config)
        command = [*debian_command(debian_root("haproxy"), "usr/sbin/haproxy"), "-db", "-f", folder / "haproxy.cfg"]
        with subprocess.Popen(command, pass_fds=[listener.fileno()]) as process:
            try:
                with closing(HTTPConnection(*listener.getsockname(), timeout=30)) as connection:
                    yield connection, name_server
            finally:
                process.kill()


def get(connection, target):
    connection.request("GET", target)
    with connection.getresponse() as answer:
        return answer.status


@pytest.mark.parametrize(("scheme", "host"), [("http", "127.0.0.1"), ("http", "localhost"), ("https", "localhost")])
def test_the_proxy_gets_the_login_and_the_registry_does_not(proxy, scheme, host, monkeypatch, tmp_path):
    if scheme == "https":
        proxy.socket = server_context(tmp_path, host).wrap_socket(proxy.socket, server_side=True)
    with run_forwarder(render_config(monkeypatch, scheme, f"{host}:{proxy.server_port}"), tmp_path) as (connection, _):
        assert get(connection, "http://registry.test/a") == get(connection, "http://registry.test/b") == 200
        connection.close()
        connection.set_tunnel("registry.test", 443)
        assert get(connection, "/v2/") == 200
    to_proxy = [(target, HEADER) for target in ("http://registry.test/a", "http://registry.test/b", "registry.test:443")]
    assert proxy.requests == [*to_proxy, ("/v2/", None)]


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1"])
def test_a_proxy_with_the_certificate_of_another_name_gets_no_login(proxy, host, monkeypatch, tmp_path):
    proxy.socket = server_context(tmp_path, "other.test").wrap_socket(proxy.socket, server_side=True)
    with run_forwarder(render_config(monkeypatch, "https", f"{host}:{proxy.server_port}"), tmp_path) as (connection, _):
        assert get(connection, "http://registry.test/") == 503
    assert proxy.requests == []


def test_a_proxy_that_has_moved_is_found_by_dns(proxy, monkeypatch, tmp_path):
    config = render_config(monkeypatch, "http", f"proxy.test:{proxy.server_port}")
    with run_forwarder(config.replace("init-addr libc", "init-addr 127.0.0.9"), tmp_path) as (connection, name_server):
        query, sender = name_server.recvfrom(512)
        answer = dns.message.make_response(dns.message.from_wire(query))
        answer.answer.append(dns.rrset.from_text("proxy.test.", 60, "IN", "A", "127.0.0.1"))
        name_server.sendto(answer.to_wire(), sender)

        def answers():
            connection.close()
            assert get(connection, "http://registry.test/") == 200

        eventually(answers, timeout=20)

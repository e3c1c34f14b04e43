"""A rotation of authorities goes on only when the supervisor's port is trusted without the old ones. Real curl judges."""

import ssl
import subprocess
import threading
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from sloth.k3s_family import ca_rotation
from sloth.operations.certificates.generate_keys import create_ca, create_cross_signed_ca
from tests.unit.distributions.kubeadm.run import run

from .clusters import K3S, cluster, commands, variant_of
from .test_authorities import NODES, applied, both, rotation

COVERS = ("sloth/operations/certificates/generate_keys.py",)


class Ping(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path == "/ping" else 404)
        self.end_headers()


def signed_server(chain, key, folder):
    """Return a server that shows its certificate with the whole chain, as rancher/dynamiclistener does."""
    (folder / "ca.crt").write_text(chain)
    (folder / "ca.key").write_text(key.reveal())
    sign = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout key -subj /CN=k3s"
    sign += " -CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1"
    leaf = subprocess.run(sign.split(), cwd=folder, capture_output=True, text=True, check=True).stdout
    (folder / "crt").write_text(leaf + chain)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "crt", folder / "key")
    server = HTTPServer(("127.0.0.1", 0), Ping)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.timeout = 30
    return server


@pytest.mark.parametrize("is_renewed", [True, False])
def test_a_server_with_a_certificate_of_the_old_authority_is_not_done(is_renewed, tmp_path):
    old = create_ca("old")
    pair = create_cross_signed_ca("new", *old)
    chain, key = (pair.chain, pair.key) if is_renewed else old
    (tmp_path / "server-ca.crt").write_text(pair.chain)
    with signed_server(chain, key, tmp_path) as server:
        variant = replace(variant_of(K3S), supervisor_port=server.server_port)
        trust = replace(rotation("trust"), authorities={"server": pair})
        ask = run(ca_rotation.has_ca_bundle(cluster(K3S).nodes[0], trust, variant)).steps[0]
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        done = subprocess.run(["sh", "-c", ask.run.replace(f"{variant.data}/agent", str(tmp_path))], check=False)
        thread.join()
    assert done.returncode == (0 if is_renewed else 60)  # curl's code for an untrusted certificate


@both
@pytest.mark.parametrize("name", NODES)
def test_every_server_renews_it_with_its_restart(plugin, name):
    before_restart = commands(applied(plugin, "trust", name).steps[:-2])
    assert ("server/tls/dynamic-cert-regenerate" in before_restart) == name.startswith("control")

"""An OpenID Connect provider on a control-plane node."""

import json

from sloth.web.login.server_tls_certificate import ensure_self_signed
from tests.e2e.cluster import docker

# On the node's own loopback. All that an API server asks of a provider are two documents (OpenID Connect Discovery 1.0).
ISSUER = "https://127.0.0.1:9443"
SERVE = """
import http.server, ssl
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("tls.crt", "tls.key")
server = http.server.ThreadingHTTPServer(("127.0.0.1", 9443), http.server.SimpleHTTPRequestHandler)
server.socket = tls.wrap_socket(server.socket, server_side=True)
server.serve_forever()
"""


def start_issuer(bed, key):
    """Return its certificate."""
    folder, node = bed.folder / "issuer", bed.container("control-1")
    (folder / ".well-known").mkdir(parents=True)
    certificate, _ = ensure_self_signed(folder, ["127.0.0.1"])
    (folder / ".well-known/openid-configuration").write_text(json.dumps({"issuer": ISSUER, "jwks_uri": f"{ISSUER}/keys"}))
    (folder / "keys").write_text(json.dumps({"keys": [key.as_dict(private=False)]}))
    docker("cp", str(folder), f"{node}:/opt/issuer")
    docker("exec", "--detach", "--workdir", "/opt/issuer", node, "python3", "-c", SERVE)
    return certificate.read_text()

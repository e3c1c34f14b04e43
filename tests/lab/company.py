"""A company's network for local nodes: a proxy that wants a login, and one TLS server that plays registries and apt's archive.

The registry follows the OCI distribution specification ("Pull") with Basic authentication. The proxy connects every name to that
server and to nothing else.
"""

import base64
import hashlib
import json
import select
import socket
import tarfile
import threading
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.kube.trust.loopback import server_context

NAMES = ("registry.corp.test", "mirror.corp.test", "apt.corp.test", "registry-1.docker.io")
PROXY_LOGIN = ("corp\\jo", 'pr0xy/p@ss "$word%')
LOGIN = ("nodes", "r3gistry 'p\"a\\ss $(wörd)")


def _basic(login):
    return "Basic " + base64.b64encode(":".join(login).encode()).decode()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def reply(self, status, body=b"", **headers):
        self.send_response(status)
        for name, value in {"Content_Length": len(body), **headers}.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def log_message(self, *words):
        pass


class _Origin(_Handler):
    def do_GET(self):
        company, path = self.server.company, self.path.partition("?")[0]
        if not path.startswith("/v2/"):
            return self.reply(200, b"Package: of-the-company\nVersion: 1\n") if path.endswith("/Packages") else self.reply(404)
        if self.headers.get("Authorization") != _basic(LOGIN):
            return self.reply(401, WWW_Authenticate='Basic realm="company"')
        company.pulled.add(self.headers["Host"])
        body = company.blobs.get(path.rpartition(":")[2], company.manifest)
        kind = "application/vnd.oci.image.manifest.v1+json" if "/manifests/" in path else "application/octet-stream"
        return self.reply(200, body, Content_Type=kind, Docker_Content_Digest=f"sha256:{hashlib.sha256(body).hexdigest()}")

    do_HEAD = do_GET


class _Proxy(_Handler):
    def do_CONNECT(self):
        self.server.company.proxied.add(self.path.partition(":")[0])
        self.close_connection = True
        if self.headers.get("Proxy-Authorization") != _basic(PROXY_LOGIN):
            self.reply(407, Proxy_Authenticate='Basic realm="company"')
            return
        with socket.create_connection(self.server.company.origin) as far, suppress(OSError):
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            ends = {self.connection: far, far: self.connection}
            while data := (near := select.select(list(ends), [], [])[0][0]).recv(65536):
                ends[near].sendall(data)

    def do_GET(self):
        self.server.company.proxied.add(self.path)
        self.reply(502)


class Company:
    """`proxied`: hosts that the proxy was asked for. `pulled`: registries that got the right login."""

    def __init__(self, image):
        self.proxied, self.pulled = set(), set()
        self.origin = self.proxy = None
        with tarfile.open(image) as archive:
            files = {each.name.rpartition("/")[2]: archive.extractfile(each).read() for each in archive if each.isfile()}
        self.blobs = files
        self.manifest = files[json.loads(files["index.json"])["manifests"][0]["digest"].partition(":")[2]]


@contextmanager
def company_network(address, image, folder):
    """Serve at this machine's address in the nodes' network. Every name and tag is that image archive."""
    company = Company(image)
    with ThreadingHTTPServer((address, 0), _Origin) as origin, ThreadingHTTPServer((address, 0), _Proxy) as proxy:
        context = server_context(folder, *NAMES, address)
        origin.socket = context.wrap_socket(origin.socket, server_side=True, do_handshake_on_connect=False)
        company.origin, company.proxy = origin.server_address, proxy.server_address
        for server in (origin, proxy):
            server.company, server.block_on_close, server.handle_error = company, False, lambda *_: None
            threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield company
        finally:
            origin.shutdown()
            proxy.shutdown()

"""A Vault on the loopback, as far as reading secrets goes.

Paths, answers and errors as in HashiCorp's API documentation: "KV secrets engine" version 1 and version 2 (API), "HTTP API", and
"/sys/internal/ui/mounts". The message for a path without rights is that of Vault's own program's preflight check.
"""

import json
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import ThreadingUnixStreamServer
from threading import Thread

TOKEN = "hvs.a-token-of-the-test"
MOUNTS = {"secret/": {"version": "2"}, "team/kv/": {"version": "2"}, "old/": None}
SECRETS = {
    "secret/cloud": {"token": "s3cret-of-vault", "port": 8200},
    "team/kv/cloud": {"token": "s3cret-of-a-team"},
    "old/cloud": {"token": "s3cret-of-version-1"},
}


def answer(path, token):
    """Status and document."""
    if token != TOKEN:
        return 403, {"errors": ["permission denied"]}
    look = path.removeprefix("/v1/sys/internal/ui/mounts/")
    place = look if look != path else path.removeprefix("/v1/")
    mount = next((each for each in MOUNTS if place.startswith(each)), None)
    if look != path:
        if mount is None:
            why = f'preflight capability check returned 403, please ensure client\'s policies grant access to path "{place}/"'
            return 403, {"errors": [why]}
        return 200, {"data": {"path": mount, "type": "kv", "options": MOUNTS[mount]}}
    if not MOUNTS.get(mount):
        return (200, {"data": SECRETS[place]}) if place in SECRETS else (404, {"errors": []})
    place = mount + place.removeprefix(f"{mount}data/")
    if place not in SECRETS:
        return 404, {"errors": []}
    return 200, {"data": {"data": SECRETS[place], "metadata": {"version": 1, "destroyed": False, "deletion_time": ""}}}


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.asked.append((self.path, self.headers.get("X-Vault-Namespace", "")))
        if self.path.startswith("/v1/sys/") and self.server.leads_to:
            self.send_response(307)
            self.send_header("Location", self.server.leads_to + self.path)
            self.end_headers()
            return
        status, document = answer(self.path, self.headers.get("X-Vault-Token", self.server.own_token))
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *words):
        pass


@contextmanager
def vault(context=None, *, agent_socket=None):
    """The server; `address`, `asked`, and `leads_to` for a redirect. On a socket it is an agent with auto-auth."""
    kind, place = (ThreadingUnixStreamServer, agent_socket) if agent_socket else (ThreadingHTTPServer, ("127.0.0.1", 0))
    with kind(place, _Handler) as server:
        server.own_token = TOKEN if agent_socket else None
        if context:
            server.socket = context.wrap_socket(server.socket, server_side=True)
        server.asked, server.leads_to = [], ""
        server.address = f"unix://{place}" if agent_socket else f"http{'s' if context else ''}://127.0.0.1:{server.server_port}"
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()

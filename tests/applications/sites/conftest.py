"""The real Traefik, and an application behind it whose pages a test can set."""

import secrets
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.applications.sites.stage import open_stage


class Pages(BaseHTTPRequestHandler):
    def do_GET(self):
        keys = self.headers["Cookie"], self.headers["Host"], self.path.partition("?")[0]
        status, headers = next((self.server.pages[key] for key in keys if key in self.server.pages), (404, {}))
        if status is None:
            self.rfile.read(1)  # until the client gives up
            return
        body = b"404 page not found\n" if status == 404 else b""  # as Go's net/http
        self.send_response(status)
        if "Content-Length" in headers:
            body = b"x" * 9000  # more than Traefik buffers
        for name, value in {"Content-Length": len(body), **headers}.items():
            if value is not None:
                self.send_header(name, str(value).format(host=self.headers["Host"], path=self.path))
        self.end_headers()
        self.wfile.write(body)
        if headers.get("Content-Type") == "text/event-stream":
            self.rfile.read(1)


@pytest.fixture(scope="module")
def stage():
    with open_stage() as made:
        yield made


@pytest.fixture
def app(stage):
    with ThreadingHTTPServer(("127.0.0.1", 0), Pages) as server:
        server.name, server.pages = f"my--app-{secrets.token_hex(3)}", {"/": (200, {}), "/pay": (500, {}), "/me": (401, {})}
        stage.publish(server.name, server.server_port, jobs={"sum": {"schedule": "@daily", "command": "sum"}})
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()
    stage.put_traefik()

"""The base of stand-ins for JSON APIs. Providers have host names built in, so it is their proxy and answers for those itself."""

import json
import ssl
import subprocess
import threading
import traceback
from abc import abstractmethod
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, unquote, urlsplit

from tests.providers.stand_in import StandIn


class Rest(StandIn):
    hosts: tuple[str, ...] = ("localhost",)  # names in its certificate

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.lock = threading.Lock()
        certificate = folder / "stand-in.pem"
        self._server = _Server(self, _create_tls(certificate, self.hosts))
        self.url = f"http://127.0.0.1:{self._server.server_port}"
        self.env |= {
            "HTTPS_PROXY": self.url,
            "NO_PROXY": "127.0.0.1",
            "SSL_CERT_FILE": str(certificate),
            "REQUESTS_CA_BUNDLE": str(certificate),
        }
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    @abstractmethod
    def answer(self, method: str, path: str, query: dict, body: dict) -> tuple[int, object]:
        """Return the status and the JSON (None: no body) for a request. The path has no slash at either end."""

    def respond(self, method: str, target: str, data: bytes) -> tuple[int, bytes]:
        url = urlsplit(target)
        path = unquote(url.path).strip("/")
        query = {key: ",".join(values) for key, values in parse_qs(url.query).items()}
        body = json.loads(data) if data.startswith(b"{") else {}
        with self.lock:
            try:
                status, answer = self.answer(method, path, query, body)
            except Exception:
                self.crashes.append(f"{method} {target}\n{traceback.format_exc()}")
                return 400, b"{}"  # providers retry a 500 for minutes
            self.calls.append(f"{method} {path} {status}")
            return status, b"" if answer is None else json.dumps(answer).encode()

    def close(self) -> None:
        self._server.shutdown()
        self._server.server_close()


class _Server(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, api: Rest, tls: ssl.SSLContext) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.api = api
        self.tls = tls


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        data = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, body = self.server.api.respond(self.command, self.path, data)
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET

    def do_CONNECT(self) -> None:
        self.send_response(200)
        self.end_headers()
        # Clients drop connections that they opened in advance.
        with suppress(OSError), self.server.tls.wrap_socket(self.request, server_side=True) as tunnel:
            _Handler(tunnel, self.client_address, self.server)

    def log_message(self, *args) -> None:
        pass


def _create_tls(certificate: Path, hosts: tuple[str, ...]) -> ssl.SSLContext:
    key = certificate.with_suffix(".key")
    names = ",".join(f"DNS:{host}" for host in hosts)
    request = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=stand-in"]
    request += ["-addext", f"subjectAltName={names}", "-keyout", key, "-out", certificate]
    subprocess.run(request, check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    return tls

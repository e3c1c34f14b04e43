"""An HTTP proxy that answers every request itself, so that a cloud's program runs with its real addresses."""

import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

from tests.e2e.long.addons.servers import self_signed

TOKEN = {"access_token": "token", "token_type": "Bearer", "expires_in": 3600}  # RFC 6749, 5.1


class _Handler(BaseHTTPRequestHandler):
    def do_CONNECT(self):
        self.send_response(200)
        self.end_headers()
        with self.server.tls.wrap_socket(self.connection, server_side=True) as inner:
            _Handler(inner, self.client_address, self.server)

    def _any(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        with self.server.alone:
            status, answer = self.server.answer(self.command, urlsplit(self.path), json.loads(body) if body[:1] == b"{" else body)
            text = answer if isinstance(answer, str) else json.dumps(answer)
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = _any


def serve(answer, hosts, folder, stack):
    """`answer(method, url, body)` returns status and body. Returns the environment that leads Go programs here."""
    certificate, key = self_signed(folder, ",".join(f"DNS:{host}" for host in hosts))
    server = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), _Handler))
    server.answer, server.alone, server.tls = answer, threading.Lock(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.tls.load_cert_chain(certificate, key)
    threading.Thread(target=server.serve_forever).start()
    stack.callback(server.shutdown)
    address = f"127.0.0.1:{server.server_port}"
    return {"HTTPS_PROXY": address, "HTTP_PROXY": address, "SSL_CERT_FILE": str(certificate)}

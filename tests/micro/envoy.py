"""The real Envoy for tests, and a service that tells what reached it."""

import asyncio
import http.client
import json
import shutil
import subprocess
import tempfile
import threading
import time
from contextlib import AsyncExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import msgspec

from sloth.micro.gateway.config_publisher import open_publisher
from sloth.micro.gateway.envoy.common import GatewayLayout
from sloth.micro.gateway.envoy_installer import VERSION, install_envoy
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks, sign_token
from sloth.micro.gateway.pod_arguments_and_mounts import envoy_arguments
from sloth.micro.gateway.resolve_route_conflicts import Claimant, decide_claims
from sloth.micro.gateway.settings import read_settings
from sloth.micro.route_types_and_checks import Route, Rules
from tests import tools
from tests.ports import free_port

KEY = create_key()
JWT = {"issuer": "https://login.example", "audience": "shop", "jwks": public_jwks(KEY)}


def envoy_program():
    """The path of the program. Put its folder on PATH, and `sloth micro run` uses it."""
    return tools.cache(f"envoy-{VERSION}", install_envoy) / "envoy"


def bearer(*roles, key=KEY, **claims):
    claims = {"issuer": JWT["issuer"], "audience": JWT["audience"], "subject": "ann", "seconds": 600} | claims
    return {"authorization": f"Bearer {sign_token(key, roles=roles, **claims)}"}


def route(line, service="shop", websocket=False, **rules):
    method, path = line.split(" ", 1)
    return Route(service=service, method=method, path=path, websocket=websocket, rules=msgspec.convert(rules, Rules))


def until(condition, seconds=60):
    """Wait for a true result. A refused connection counts as false."""
    deadline = time.monotonic() + seconds
    while True:
        with suppress(ConnectionError):
            if result := condition():
                return result
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.01)


@dataclass
class Answer:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self):
        return json.loads(self.body)


def send(port, line, headers=None, body=None, context=None):
    """The path goes out as it is written."""
    secure = context and http.client.HTTPSConnection("localhost", port, timeout=60, context=context)
    with closing(secure or http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request(*line.split(" ", 1), body, headers or {})
        response = connection.getresponse()
        return Answer(response.status, response.headers, response.read())


@contextmanager
def load(port, line, clients=2):
    """Requests on kept connections for as long as the block runs. Yields their statuses, or errors."""
    results, done = [], threading.Event()

    def work():
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            while not done.wait(0.002):
                try:
                    connection.request(*line.split())
                    response = connection.getresponse()
                    response.read()
                    results.append(response.status)
                except (OSError, http.client.HTTPException) as error:
                    results.append(repr(error))
                    connection.close()

    threads = [threading.Thread(target=work) for _ in range(clients)]
    for thread in threads:
        thread.start()
    try:
        until(lambda: results)
        yield results
    finally:
        done.set()
        for thread in threads:
            thread.join()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def answer(self):
        echo = self.server
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        while "transfer-encoding" in self.headers and (chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]):
            body += chunk
        seen = {"method": self.command, "path": self.path, "headers": {k.lower(): v for k, v in self.headers.items()}}
        echo.seen.append(seen | {"body": body})
        told = json.dumps(seen | {"name": echo.name, "count": len(echo.seen), "size": len(body)}).encode()
        status, headers, content = echo.reply(seen) or (200, {}, told)
        self.send_response(status)
        for name, value in ({"content-type": "application/json", "content-length": len(content)} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_OPTIONS = answer

    def log_message(self, *_):
        pass


class Echo(ThreadingHTTPServer):
    """Answers with the request that it saw, unless `reply(request)` returns status, headers and body."""

    def __init__(self, name="a", reply=lambda _: None, context=None):
        super().__init__(("127.0.0.1", free_port()), _Handler)
        self.name, self.reply, self.seen, self.port = name, reply, [], self.server_address[1]
        if context:
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *_):
        pass  # Envoy hung up

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


@contextmanager
def short_folder():
    """The path of a Unix socket has at most 103 bytes, which pytest's folders may pass."""
    folder = Path(tempfile.mkdtemp(prefix="gateway-", dir="/tmp"))
    try:
        yield folder
    finally:
        shutil.rmtree(folder)


@contextmanager
def running_envoy(folder):
    """Its access log is `access.log` in the folder."""
    with (folder / "access.log").open("wb") as log:
        process = subprocess.Popen([envoy_program(), *envoy_arguments(folder)], stdout=log)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


class Gateway:
    """Envoy and its publisher, without Kubernetes."""

    def __init__(self):
        self.loop, self._stack = asyncio.new_event_loop(), AsyncExitStack()
        self._thread = threading.Thread(target=self.loop.run_forever, daemon=True)

    def __enter__(self):
        self._thread.start()
        self.folder, self.port, self.status_port = self._stack.enter_context(short_folder()), free_port(), free_port()
        place = GatewayLayout(self.folder, "127.0.0.1", self.port, self.status_port)
        self.publisher = self.wait(self._stack.enter_async_context(open_publisher(place)))
        self.envoy = self._stack.enter_context(running_envoy(self.folder))
        until(lambda: send(self.status_port, "GET /live").status == 200)
        return self

    def __exit__(self, *_):
        self.wait(self._stack.aclose())
        self.wait(self.loop.shutdown_default_executor())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self._thread.join()
        self.loop.close()

    def wait(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result()

    def serve(self, routes, backends, documents=None, **table):
        """`backends`: one for all services, or lists by service. Returns once requests meet these routes."""
        settings = read_settings({"jwt": JWT} | table)
        names = dict.fromkeys(each.service for each in routes)
        claimants = [
            Claimant(name=name, routes=tuple(r for r in routes if r.service == name), openapi=(documents or {}).get(name, {}))
            for name in names
        ]
        by_service = backends if isinstance(backends, dict) else {name: [backends] for name in names}
        endpoints = {name: [("127.0.0.1", each.port) for each in servers] for name, servers in by_service.items()}
        return self.publish(decide_claims(claimants, settings), settings, endpoints)

    def publish(self, verdict, settings, endpoints):
        self.wait(self.publisher.publish(verdict, settings, endpoints))
        return verdict

    def __call__(self, line, headers=None, body=None, context=None):
        return send(self.port, line, headers, body, context)

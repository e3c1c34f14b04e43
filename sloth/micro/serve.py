"""`python -m sloth.micro.serve module:Name` serves a Service class or any ASGI app on granian, until SIGTERM."""

from __future__ import annotations

import argparse
import asyncio
import logging
import os
import re
import signal
import socket
import ssl
import sys
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Any

from granian.asgi import LifespanProtocol
from granian.constants import Interfaces, SSLProtocols
from granian.http import HTTP1Settings, HTTP2Settings
from granian.log import LogLevels
from granian.server.embed import Server

from sloth.errors import ConfigError, SlothError
from sloth.micro.app import App
from sloth.micro.app_loader import Target
from sloth.micro.asgi_types_and_helpers import AsgiApp
from sloth.micro.blocked_loop import watch_for_blocked_loop
from sloth.micro.json_log_formatter import start_logging
from sloth.micro.preload import preload_libraries
from sloth.micro.probes_and_metrics_wrapper import Host
from sloth.micro.registries import register_replica
from sloth.micro.startup_state import mark_as_starting
from sloth.micro.tracing import start_tracing
from sloth.model.durations import parse_duration

_MAX_CONNECTIONS = 16_384  # granian's "backpressure" counts connections, also idle ones
_MAX_HEAD_BYTES = 128 * 1024
# granian closes a connection that is idle for so long. Longer than proxies keep one (Envoy: an hour), so that they close first:
# a request that meets a closing connection is lost.
_IDLE_MILLISECONDS = 65 * 60 * 1000
log = logging.getLogger("sloth.micro")


def _parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m sloth.micro.serve", description=__doc__)
    parser.add_argument("target", help="module:Name")
    parser.add_argument("--host", default="127.0.0.1")
    parser.add_argument("--port", type=int, default=8080)
    parser.add_argument("--probe-port", type=int, help="Also serve probes and metrics on this port, without TLS.")
    parser.add_argument("--drain", type=parse_duration, default=1, help="Time to go on serving after readiness is off.")
    parser.add_argument("--grace", type=parse_duration, default=20, help="Time that requests in flight then have to finish.")
    return parser.parse_args(words)


def _create_serve_error(summary: str, detail: object) -> ConfigError:
    return ConfigError("micro/cannot-serve", summary, detail=str(detail), hint="sloth explain micro/cannot-serve")


def _read_tls_options() -> dict[str, Any]:
    """Return granian's TLS arguments from the environment. The files are tested first, because granian panics on a bad file."""
    cert, key, authority = (os.environ.get(f"SLOTH_TLS_{name}") for name in ("CERT", "KEY", "CA"))
    if not (cert or key):
        return {}
    if not (cert and key):
        raise _create_serve_error("TLS is half set up", "SLOTH_TLS_CERT and SLOTH_TLS_KEY belong together")
    try:
        trial = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        trial.load_cert_chain(cert, key, password="")
        if authority:
            trial.load_verify_locations(authority)
    except OSError as error:
        raise _create_serve_error("the files in SLOTH_TLS_CERT, SLOTH_TLS_KEY or SLOTH_TLS_CA cannot be used", error) from None
    verify = {"ssl_ca": Path(authority), "ssl_client_verify": True} if authority else {}
    return {"ssl_cert": Path(cert), "ssl_key": Path(key), "ssl_protocol_min": SSLProtocols.tls12, **verify}


def _resolve_free_address(host: str, port: int) -> str:
    """Return the address to bind, after checking that the port is free.

    granian sets SO_REUSEPORT, so it would silently share a port with another service.
    """
    try:
        family, *_, address = min(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM), key=lambda found: found[0])
        if not 0 < port < 65536:
            raise OSError("a port is a number from 1 to 65535")
        socket.create_server(address, family=family).close()
    except (OSError, OverflowError) as error:
        raise _create_serve_error(f"cannot listen on {host}:{port}", error) from None
    return str(address[0])


async def _start_listening(stack: AsyncExitStack, app: AsgiApp, address: str, port: int, grace: float, **tls: Any) -> None:
    """Start a server on the port. When `stack` unwinds, the port is closed and responses in progress are completed."""
    server = Server(
        app,
        address,
        port,
        interface=Interfaces.ASGINL,
        backlog=2048,
        backpressure=_MAX_CONNECTIONS,
        http1_settings=HTTP1Settings(header_read_timeout=_IDLE_MILLISECONDS, max_buffer_size=_MAX_HEAD_BYTES),
        http2_settings=HTTP2Settings(max_headers_size=_MAX_HEAD_BYTES),
        log_level=LogLevels.error,
        log_dictconfig={"handlers": {}, "loggers": {}},
        **tls,
    )
    serving = asyncio.create_task(server.serve())

    async def stop() -> None:
        server.stop()  # type: ignore[no-untyped-call]
        try:
            async with asyncio.timeout(grace):
                await asyncio.wait([serving])
                while isinstance(app, Host) and app.in_flight:
                    await asyncio.sleep(0.01)  # a handler goes on when its caller has hung up
        except TimeoutError:
            log.warning("requests were still in flight after %g s, and are cut off", grace)

    stack.push_async_callback(stop)
    while not serving.done():  # granian does not say when it listens
        with suppress(OSError):
            socket.create_connection(({"0.0.0.0": "127.0.0.1", "::": "::1"}.get(address, address), port), 1).close()  # noqa: S104
            return
        await asyncio.sleep(0.005)
    raise _create_serve_error(f"cannot listen on {address}:{port}", serving.exception())


async def serve(target: Target, options: argparse.Namespace, until: Callable[[Host], Awaitable[object]] | None = None) -> None:
    """Serve `target` until it is stopped.

    Hooks and subscriptions, port, registry and readiness start in this order, and stop in reverse. Raises SlothError.
    """
    stopping = asyncio.Event()
    loop = asyncio.get_running_loop()
    tls, address = _read_tls_options(), _resolve_free_address(options.host, options.port)
    app: AsgiApp = App(target.create_service()) if target.service else target.value
    host = Host(target.name, app, target.find_openapi, verified="ssl_client_verify" in tls)
    async with AsyncExitStack() as stack:
        lifespan = LifespanProtocol(app)  # type: ignore[no-untyped-call]
        with mark_as_starting(target.name):
            await lifespan.startup()  # type: ignore[no-untyped-call]
        if lifespan.interrupt:
            raise _create_serve_error(f"{target.name} failed to start", "the log above says why")
        stack.push_async_callback(lifespan.shutdown)
        host.state = lifespan.state
        preload_libraries()
        for number in () if until else (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: loop.call_soon_threadsafe(stopping.set))
        if options.probe_port:
            await _start_listening(
                stack, host.serve_probe, _resolve_free_address(options.host, options.probe_port), options.probe_port, 1
            )
        await _start_listening(stack, host, address, options.port, options.grace, **tls)
        stack.push_async_callback(_close_streams, host, options.grace)
        async with register_replica(target.name, _find_advertised_address(address, options.port)):
            host.ready = True
            watch_for_blocked_loop()
            log.info("serving on %s:%d", options.host, options.port)
            await (until(host) if until else stopping.wait())
            host.ready = False
        log.info("stopping")
        await asyncio.sleep(options.drain)  # until gateways and clients have heard of it


def _find_advertised_address(address: str, port: int) -> str:
    """Return the address at which others reach this replica: SLOTH_ADVERTISE, else the bound address, else the host's own."""
    given = os.environ.get("SLOTH_ADVERTISE", "").strip()
    if "://" in given or re.fullmatch(r"([^:]+|\[.+\]):\d+", given):
        return given
    host = given.strip("[]") or (_find_own_address() if address in ("0.0.0.0", "::") else address)  # noqa: S104
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _find_own_address() -> str:
    """Return this host's IP address, because a pod's name resolves only inside the pod.

    Falls back to the host name if the address is the loopback, as on some laptops, which others cannot use.
    """
    name = socket.gethostname()
    with suppress(OSError):
        if not (address := socket.gethostbyname(name)).startswith("127."):
            return address
    return name


async def _close_streams(host: Host, grace: float) -> None:
    with suppress(TimeoutError):
        await asyncio.wait_for(host.close_streams(), min(grace, 3))


def main(words: list[str]) -> int:
    """Serve the target named on the command line, and return the exit code."""
    options = _parse_arguments(words)
    try:
        target = Target(options.target)
        start_logging(target.name)
        start_tracing(target.name)
        if sys.platform == "win32":
            asyncio.run(serve(target, options))
        else:
            import uvloop

            uvloop.run(serve(target, options))
    except SlothError as error:
        sys.stderr.write(f"{error.summary} ({error.code})\n{error.detail}\n")
        return error.exit
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

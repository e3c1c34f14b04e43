"""Implements the proxy process that Pulumi starts instead of a cloud's plugin. The proxy then starts that plugin.

The proxy handles the calls about a `DirectResource` itself, and forwards all other calls unchanged. Pulumi connects to plugins
only through ports, so the proxy checks which user made each call.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import IO, Any

import grpc

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.direct_cloud_api_protocol import DirectResource
from sloth.pulumi.cloud_api_client import PluginApi
from sloth.pulumi.loopback_auth import is_caller_current_user
from sloth.pulumi.prepare_plugin_proxy import ATTACHED, BEHIND, CLOUD, PLUGIN
from sloth.pulumi.translate_grpc_resource_calls import CALLS

_THREADS = 128  # more than the engine's parallel operations, so that a cancellation gets through
_POLL_SECONDS = 0.2  # seconds between checks whether the engine and the plugin still run
_REFUSAL = "sloth responds only to its own user; /proc/net/tcp (macOS: lsof) does not list this connection as theirs"
_OPTIONS = (
    ("grpc.max_receive_message_length", 400 << 20),  # the engine's own limit
    ("grpc.max_metadata_size", 16 << 20),  # the error about a half-created resource carries its properties
    ("grpc.enable_http_proxy", 0),
    ("grpc.so_reuseport", 0),
)


class Router:
    """A `grpc.GenericRpcHandler` that handles Pulumi's calls for direct resources, and forwards the others to the plugin."""

    def __init__(self, plugin: grpc.Channel, direct: Mapping[str, DirectResource], port: int) -> None:
        self._port = port
        self._plugin = plugin
        self._direct = direct

    def service(self, details: Any) -> Any:
        """Return the handler for a gRPC method, or None if Pulumi plugins have no such method."""
        if not details.method.startswith("/pulumirpc."):
            return None
        return grpc.unary_unary_rpc_method_handler(partial(self._handle_call, details.method))

    def _handle_call(self, method: str, request: bytes, context: Any) -> bytes:
        if not is_caller_current_user(context.peer(), self._port):
            context.abort(grpc.StatusCode.PERMISSION_DENIED, _REFUSAL)
        try:
            own = self._find_direct_handler(method, request)
            answer: bytes = own().SerializeToString() if own else self._plugin.unary_unary(method)(request)
        except LookupError as error:
            context.abort(grpc.StatusCode.UNKNOWN, str(error))
        except grpc.RpcError as error:
            context.set_trailing_metadata(error.trailing_metadata() or ())
            context.abort(error.code(), error.details())
        return answer

    def _find_direct_handler(self, method: str, request: bytes) -> Callable[[], Any] | None:
        call = CALLS.get(method.removeprefix("/pulumirpc.ResourceProvider/"))
        if call is None:
            return None
        message, act = call
        parsed = message.FromString(request)
        token = parsed.urn.split("::")[2].rpartition("$")[2]
        return partial(act, self._direct[token], parsed) if token in self._direct else None


def main() -> None:
    """Serve until Pulumi or the plugin exits."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # so the engine ends its plugins
    engine = os.getppid()
    cloud = registry.provider(os.environ[CLOUD])
    assert isinstance(cloud, Cloud)  # noqa: S101  prepare_plugin_proxy has named it
    direct = cloud.direct_resources(PluginApi())
    port, plugin = _start_plugin()
    try:
        server = grpc.server(ThreadPoolExecutor(_THREADS), options=_OPTIONS)
        own_port = server.add_insecure_port("127.0.0.1:0")
        server.add_generic_rpc_handlers([Router(grpc.insecure_channel(f"127.0.0.1:{port}", _OPTIONS), direct, own_port)])
        server.start()
        os.write(1, b"%d\n" % own_port)
        while os.getppid() == engine != 1 and (plugin is None or plugin.poll() is None):
            time.sleep(_POLL_SECONDS)
    finally:
        if plugin:
            plugin.kill()
            plugin.wait()
    os._exit(1)  # at once: without the engine, nobody would record a server that a thread creates


def _start_plugin() -> tuple[int, subprocess.Popen[bytes] | None]:
    """Start the plugin with Pulumi's arguments, unless a plugin is already attached. Return its port and process."""
    for entry in os.environ.get(ATTACHED, "").split(","):
        if entry.startswith(f"{BEHIND}:"):
            return int(entry.partition(":")[2]), None
    try:
        plugin = subprocess.Popen([os.environ[PLUGIN], *sys.argv[1:]], stdout=subprocess.PIPE)
    except OSError as error:
        raise SystemExit(f"could not load plugin: {error}") from None
    assert plugin.stdout is not None  # noqa: S101  it was asked for
    port = plugin.stdout.readline().strip()
    if not port.isdigit():
        plugin.kill()
        raise SystemExit(f"could not load plugin: {os.environ[PLUGIN]} did not print its port")
    threading.Thread(target=_forward_plugin_output, args=(plugin.stdout,), daemon=True).start()
    return int(port), plugin


def _forward_plugin_output(output: IO[bytes]) -> None:
    """Copy the plugin's further output to stderr, because Pulumi reads the first line of stdout as the proxy's port."""
    for line in output:
        os.write(2, line)


if __name__ == "__main__":
    main()

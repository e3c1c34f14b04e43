"""Runs the autoscaler's gRPC server, which accepts only the client certificate of the cluster-autoscaler addon."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import lru_cache
from typing import Any

import grpc

from sloth.addon_manager.autoscaler_connection_settings import get_ca_name, get_server_address
from sloth.certificates.derived_mtls import derive_tls_identity
from sloth.errors import SlothError, UsageError
from sloth.model.autoscaler_server_placement import find_autoscaler_spec
from sloth.operations.autoscaler.background_scaling_loop import Worker
from sloth.operations.autoscaler.grpc_handlers import Handler, build_handlers
from sloth.operations.autoscaler.grpc_messages import METHODS, SERVICE, get_message_class
from sloth.phases.addons.apply import get_digest_key


@contextmanager
def serve_grpc(worker: Worker, listen: str, on_loop: Callable[[], None]) -> Iterator[int]:
    """Serve gRPC calls within the block, and yield the port. `on_loop` runs at the start of each loop of cluster-autoscaler.

    Raises UsageError.
    """
    ledger = worker.ledger

    def certificates() -> Any:
        """Return the TLS configuration. gRPC calls this for each connection, so a rotation needs no restart."""
        addon_spec = find_autoscaler_spec(ledger.spec)
        return _build_tls_config(
            get_digest_key(ledger.record), get_ca_name(addon_spec), get_server_address(addon_spec).rpartition(":")[0]
        )

    handlers = {
        name: _build_rpc_handler(worker, name, answer, on_loop)
        for name, answer in build_handlers(ledger, worker.catalogues).items()
    }
    credentials = grpc.dynamic_ssl_server_credentials(certificates(), certificates, require_client_authentication=True)
    with ThreadPoolExecutor(4, "autoscaler") as threads:
        # By default, a second server would share the port and get half of the calls.
        server = grpc.server(
            threads, [grpc.method_handlers_generic_handler(SERVICE, handlers)], options=[("grpc.so_reuseport", 0)]
        )
        try:
            port = server.add_secure_port(listen, credentials)
        except RuntimeError:
            detail = "the port is in use, or the address is not one of this machine"
            raise UsageError("autoscaler/listen", f"cannot listen on {listen}", detail=detail, hint="ss -ltnp") from None
        server.start()
        try:
            yield port
        finally:
            server.stop(1).wait()


@lru_cache(1)
def _build_tls_config(seed: str, name: str, host: str) -> Any:
    own = derive_tls_identity(seed, name, host)
    return grpc.ssl_server_certificate_configuration(
        [(own.key.reveal().encode(), own.certificate.encode())], own.authority.encode()
    )


def _build_rpc_handler(worker: Worker, method: str, answer: Handler, on_loop: Callable[[], None]) -> Any:
    asked, given = map(get_message_class, METHODS[method])

    def handle(request: Any, context: Any) -> Any:
        try:
            if method == "Refresh":
                on_loop()
            with worker.ledger.lock:
                return given(**answer(request) or {})
        except NotImplementedError as error:
            context.abort(grpc.StatusCode.UNIMPLEMENTED, str(error))
        except SlothError as error:
            context.abort(grpc.StatusCode.FAILED_PRECONDITION, f"{error.code}: {error.summary}")

    return grpc.unary_unary_rpc_method_handler(handle, asked.FromString, given.SerializeToString)

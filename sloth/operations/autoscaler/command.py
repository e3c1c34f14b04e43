"""`sloth autoscaler serve` and `status`."""

from __future__ import annotations

import os
import re
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.install_hints import suggest_extra_install
from sloth.model import hide_secret_env_variables
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Listen = Annotated[str, typer.Option("--listen", metavar="HOST:PORT", help="Listen here, with mutual TLS.")]
EnvFile = Annotated[
    Path | None,
    typer.Option("--env-file", help="Read variables such as SLOTH_STATE and tokens from this file.", show_default=False),
]


def register(group: typer.Typer) -> None:

    @subcommand(group, "serve")
    def serve(options: Options, *, listen: Listen = "127.0.0.1:8086", env_file: EnvFile = None) -> Outcome:
        """Create and delete the nodes that cluster-autoscaler asks for, until Ctrl-C."""
        return run_server(options, listen, env_file)

    @subcommand(group, "status")
    def status(options: Options) -> Outcome:
        """Show the limits and nodes of autoscaled pools, as recorded."""
        from sloth.operations.autoscaler.actions import show_status

        return show_status(options)


def run_server(options: Options, listen: str, env_file: Path | None) -> Outcome:
    """Run `sloth autoscaler serve` until it is stopped. Raises SlothError."""
    if find_spec("grpc") is None:
        raise UsageError("autoscaler/no-grpc", "grpcio is not installed", hint=suggest_extra_install("autoscaler"))
    given = re.fullmatch(r"([\w.-]+|\[[0-9a-fA-F:]+\]):([0-9]{1,5})", listen)
    if not given or int(given[2]) > 65535:
        raise UsageError(
            "autoscaler/listen", f"`{listen}` is not HOST:PORT", hint="sloth autoscaler serve --listen 127.0.0.1:8086"
        )
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # it would log every probe of the port
    from sloth.engine.event_bus import EventBus
    from sloth.engine.graceful_stop_on_ctrl_c import Stop
    from sloth.model.maintenance_settings import get_local_node_name
    from sloth.model.progress_event_types import Event
    from sloth.operations.autoscaler.background_scaling_loop import VERB, Worker
    from sloth.operations.autoscaler.control_plane_daemon import NodeService, wait_for_store
    from sloth.operations.autoscaler.grpc_server import serve_grpc
    from sloth.operations.autoscaler.read_cluster_state import Store
    from sloth.operations.autoscaler.read_env_file import read_variables
    from sloth.runtime.load_spec_and_state import cluster_name

    def emit(event: Event) -> None:
        with EventBus(options.user.make_listeners()) as bus:
            bus.emit(event)

    if env_file:
        os.environ.update(read_variables(env_file))
        hide_secret_env_variables.hide_secret_variables()
        options = replace(options, state=options.state or os.environ.get("SLOTH_STATE", ""))
    name = cluster_name(options)
    stop = Stop(VERB)
    with stop.handle_signals(lambda: None):
        worker = Worker(wait_for_store(options, name, emit, stop) if get_local_node_name() else Store(options, name), emit, stop)
        duty = NodeService(worker) if get_local_node_name() else worker
        with serve_grpc(worker, listen, duty.refresh) as port:
            pools = ", ".join(worker.ledger.pools) or "none yet"
            emit(Event(kind="note", title=f"{name}: listening on {given[1]}:{port}; autoscaled pools: {pools}"))
            while not stop.requested:
                duty.step()
                stop.wait(1.0)
    return Outcome("AutoscalerStopped", data={"cluster": name}, text=f"{name}: the autoscaler has stopped")

"""`sloth status` and `sloth health`: check a cluster once, or repeatedly with `--watch`."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from dataclasses import replace
from typing import Annotated

import typer

from sloth.errors import Interrupted, UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption
from sloth.runtime.execute_and_print_outcome import show_outcome

Watch = Annotated[bool, typer.Option("--watch", "-w", help="Repeat until Ctrl-C.")]
Every = Annotated[float, DurationOption("--every", min="1s", help="Time between repetitions with --watch.")]
Drift = Annotated[bool, typer.Option("--drift", help="Compare the cluster with the spec; changes nothing.")]


def register(app: typer.Typer) -> None:
    """Register the subcommands."""

    @subcommand(app, "status")
    def status(options: Options, *, watch: Watch = False, every: Every = 5.0, drift: Drift = False) -> Outcome:
        """Probe every node once and show the state of the cluster. Unreadable values are `unknown`."""
        from sloth.operations.health.actions import show_status

        if drift and watch:
            raise UsageError("usage/not-together", "--drift cannot be combined with --watch", hint="sloth status --drift")
        if drift:
            from sloth.operations.health.drift_action import show_drift

            return show_drift(options)
        if watch:
            return watch_checks(options, lambda: show_status(options, quiet=True), every)
        return show_status(options)

    @subcommand(app, "health")
    def health(options: Options, *, watch: Watch = False, every: Every = 5.0) -> Outcome:
        """Check nodes, etcd, pods, mesh, certificates, disks, clocks and versions, with severity and next command."""
        from sloth.operations.health.actions import show_health

        if watch:
            return watch_checks(options, lambda: show_health(options, quiet=True), every)
        return show_health(options)


def watch_checks(
    options: Options, once: Callable[[], Outcome], every: float, pause: Callable[[float], None] = time.sleep
) -> Outcome:
    """Repeat the check until Ctrl-C; return the last exit code."""
    last = Outcome("")
    try:
        while True:
            last = once()
            if options.output == "text" and sys.stdout.isatty():
                sys.stdout.write("\x1b[H\x1b[2J")
            show_outcome(options, last)
            sys.stdout.flush()
            pause(every)
    except (KeyboardInterrupt, Interrupted):
        return replace(last, kind="", show=None)

"""The entry point of the console script `sloth`. `sloth kube` parses its own command line, and Typer parses all others.

Typer takes longer to load than `sloth kube get pods` takes in all.
"""

from __future__ import annotations

import atexit
import gc
import os
import sys

from sloth.model import hide_secret_env_variables
from sloth.runtime.execute_and_print_outcome import configure_streams


def run() -> None:
    """Run the command line, and exit."""
    hide_secret_env_variables.hide_secret_variables()
    if sys.argv[1:2] == ["kube"] and "_SLOTH_COMPLETE" not in os.environ:
        from sloth.cli.kube.command import run as run_kube

        configure_streams()
        sys.exit(run_kube(sys.argv[2:]))
    # Most objects belong to modules and live until exit. Scanning them for garbage during imports and at exit takes 0.2 s.
    gc.set_threshold(20_000)
    atexit.register(gc.freeze)
    # Paramiko imports this optional package only for its own reader of ssh_config, which sloth does not use.
    sys.modules.setdefault("invoke", None)  # type: ignore[arg-type]
    from sloth.cli.main import run as run_typer

    run_typer()

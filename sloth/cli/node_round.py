"""The entry point for the timer on a control-plane node: runs `sloth maintain` with the node's state replica."""

from __future__ import annotations

import gc
import sys
from pathlib import Path


def run() -> None:
    """Perform one maintenance run, and exit."""
    gc.set_threshold(20_000)  # as in `sloth.cli.entry`, and before most imports
    from sloth.cli import entry
    from sloth.errors import SlothError
    from sloth.model.maintenance_settings import RUN_FOLDER
    from sloth.node_setup.maintenance.install_and_remove_steps import HOME, SECRETS
    from sloth.node_setup.state_copy import FOLDER
    from sloth.operations.maintenance.notify_failed_start import record_successful_start, report_failed_start
    from sloth.runtime.maintenance.node_workspace import enter_node_workspace

    try:
        entered = enter_node_workspace(Path(FOLDER), Path(SECRETS), Path(RUN_FOLDER))
    except SlothError as error:  # the turn passes to the next node
        report_failed_start(Path(HOME), Path(SECRETS), error)
        sys.exit(f"{error.code}: {error.summary}; next, on the operator's computer: sloth up")
    if entered is None or not entered[1].spec.has_rounds:
        return
    options, loaded = entered
    record_successful_start(Path(HOME), loaded)
    if "workers" in loaded.spec.self_heal:
        from sloth.operations.autoscaler.prepare_state_and_pulumi import ensure_pulumi_installed

        try:
            ensure_pulumi_installed(loaded)
        except SlothError as error:  # all other work needs no cloud
            sys.stderr.write(f"{error.code}: {error.summary}\n")
    sys.argv = ["sloth", "maintain", "--cluster", options.cluster, "--state", options.state]
    entry.run()


if __name__ == "__main__":
    run()

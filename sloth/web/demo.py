"""Starts `sloth ui --demo`: a simulated cluster in a separate process, and a data directory that is deleted afterwards."""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from sloth.errors import SlothError
from sloth.files.atomic_write import create_file
from sloth.fleet import ClusterManager
from sloth.kube import Connection
from sloth.model.common_command_options import Options


@contextmanager
def start_demo() -> Iterator[ClusterManager]:
    """Start the demo cluster's process, and yield a manager that knows the cluster.

    The process ends when its input is closed, and thus also when sloth is killed. Raises SlothError.
    """
    command = [sys.executable, "-P", "-m", "sloth.demo"]
    with (
        tempfile.TemporaryDirectory(prefix="sloth-demo-") as folder,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as process,
    ):
        assert process.stdout  # noqa: S101
        if not (line := process.stdout.readline()):
            summary = f"the demo cluster failed to start: its process ended with code {process.wait()}"
            raise SlothError("web/demo-failed", summary, hint=f"{shlex.join(command)} </dev/null")
        create_file(Path(folder) / "demo.json", line)  # for the processes of simulated runs
        clusters = ClusterManager(Options(state_dir=Path(folder)), discover=False)
        clusters.register("demo", Connection(**json.loads(line), name="demo"))
        yield clusters

"""What suites need besides the virtual environment: a Docker engine with the mirror, and Pulumi."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from sloth.operations.doctor.engine import answers
from sloth.operations.doctor.look import stop_engine
from sloth.pulumi.install import install_tool
from tests.homes import new_home

SLOTH = Path(sys.executable).with_name("sloth")


@contextmanager
def docker() -> Iterator[None]:
    """An engine that was started here is stopped afterwards."""
    ours = not answers()
    with new_home() as env:
        try:
            for words in (["doctor", "--fix", "--yes"], ["mirror", "create"]):
                subprocess.run([SLOTH, *words], env=env, cwd=env["HOME"], check=True)
            yield
        finally:
            if ours:
                stop_engine(Path(env["XDG_DATA_HOME"]) / "sloth")


@contextmanager
def pulumi() -> Iterator[None]:
    """Downloaded or built once."""
    install_tool(lambda event: print(f"  {event.title} {event.detail}", flush=True) if event.kind == "note" else None)
    yield

"""Runs the programs that render manifests."""

from __future__ import annotations

import logging
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from shlex import join

from sloth.errors import KubernetesError
from sloth.model.redaction import redact
from sloth.model.timeout_factor import stretched
from sloth.model.withhold_program_output import quote_output

log = logging.getLogger(__name__)
TIMEOUT = 300.0  # a chart may have to be fetched first
_MAX_STDERR_CHARS = 2000  # characters of what a program says


def run_program(command: Sequence[str], env: Mapping[str, str] | None = None) -> bytes:
    """Run a program and return its output.

    Raises KubernetesError (`kube/render`) with the program's messages, which name files and lines.
    """
    log.debug("running %s", " ".join(command[:3]))
    seconds = stretched(TIMEOUT)
    try:
        done = subprocess.run(command, env=env, stdin=subprocess.DEVNULL, capture_output=True, timeout=seconds, check=False)
    except subprocess.TimeoutExpired as error:
        raise _program_error(command, f"timed out after {seconds:g} s") from error
    except OSError as error:
        raise _program_error(command, str(error)) from error
    if done.returncode:
        said = redact(done.stderr.decode(errors="replace").strip())  # before it is cut, perhaps within a secret
        raise _program_error(command, f"exit code {done.returncode}\n{quote_output(said[-_MAX_STDERR_CHARS:])}")
    return done.stdout


def _program_error(command: Sequence[str], why: str) -> KubernetesError:
    words = join([Path(command[0]).name.partition("-v")[0], *command[1 : 4 if command[1] == "template" else 3]])
    return KubernetesError("kube/render", f"`{words}` failed", detail=why, hint=f"run it by hand: {words}")

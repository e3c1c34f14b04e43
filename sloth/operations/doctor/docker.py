"""Starts the Docker daemon if there is no systemd, and stops only a daemon that sloth started."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from sloth.errors import MachinesError
from sloth.files.directory_helpers import private

_START_TIMEOUT, _STOP_TIMEOUT = 60.0, 40.0  # seconds
_children: dict[int, subprocess.Popen[bytes]] = {}  # by pid, until they are collected


def is_docker_running() -> bool:
    """Return whether a Docker daemon responds to this user."""
    try:
        done = subprocess.run(
            ["docker", "version", "--format", "{{.Server.Version}}"], capture_output=True, check=False, timeout=15
        )
    except (OSError, subprocess.TimeoutExpired):
        return False
    return done.returncode == 0


def start_docker(
    data_dir: Path,
    *,
    command: Sequence[str] = ("dockerd",),
    timeout: float = _START_TIMEOUT,
    ready: Callable[[], bool] = is_docker_running,
) -> bool:
    """Start `dockerd` in the background, and wait until it responds. Return False if it already runs. Raises MachinesError.

    Its pid and log are in the data directory.
    """
    if ready():
        return False
    folder = private(data_dir / "engine")  # the data directory itself may be made here, before anything is kept in it
    log = folder / "dockerd.log"
    try:
        pid = _spawn_detached(command, log)
    except OSError as error:
        raise MachinesError(
            "doctor/engine-missing", "cannot run `dockerd`", detail=str(error), hint="apt-get install docker.io"
        ) from None
    _get_pid_file(folder).write_text(json.dumps({"pid": pid, "born": _read_start_time(pid)}), encoding="utf-8")
    _wait_until_ready(pid, log, timeout, ready)
    return True


def stop_engine(data_dir: Path, *, timeout: float = _STOP_TIMEOUT) -> bool:
    """Stop the Docker daemon that sloth started. Return False if it is not running. Raises MachinesError if it does not stop.

    The pid and start time identify the process, so that a later process with the same pid is safe.
    """
    note = _get_pid_file(data_dir / "engine")
    try:
        known = json.loads(note.read_text(encoding="utf-8"))
        pid, born = int(known["pid"]), str(known["born"])
    except (OSError, ValueError, KeyError):
        return False
    ours = bool(born) and _read_start_time(pid) == born
    if ours:
        os.kill(pid, signal.SIGTERM)
        deadline = time.monotonic() + timeout
        while _read_start_time(pid) == born:
            if time.monotonic() > deadline:
                raise MachinesError(
                    "doctor/engine-stays",
                    f"the Docker engine (process {pid}) did not stop within {timeout:.0f} s",
                    hint=f"tail {data_dir / 'engine' / 'dockerd.log'}",
                )
            time.sleep(0.1)
    _reap_process(pid)
    note.unlink(missing_ok=True)
    return ours


def _spawn_detached(command: Sequence[str], log: Path) -> int:
    """Start a process in its own session with its output in `log`; return its pid. Raises OSError."""
    # Not posix_spawn: a Python that was built for an old C library, such as conda's, lacks its `setsid`.
    with open(log, "ab", opener=lambda path, flags: os.open(path, flags, 0o600)) as output:
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
    _children[child.pid] = child
    return child.pid


def _wait_until_ready(pid: int, log: Path, timeout: float, ready: Callable[[], bool]) -> None:
    deadline = time.monotonic() + timeout
    while not ready():
        ended = not _read_start_time(pid)
        if ended or time.monotonic() > deadline:
            status = _reap_process(pid)
            what = f"exited with status {status}" if ended else f"did not respond within {timeout:.0f} s"
            raise MachinesError(
                "doctor/engine-start", f"the Docker engine {what}", detail=_read_log_tail(log), hint=f"less {log}"
            )
        time.sleep(0.2)


def _get_pid_file(folder: Path) -> Path:
    return folder / "dockerd.json"


def _read_start_time(pid: int) -> str:
    """The process's start time (proc(5), field 22); "" if it has ended."""
    try:
        text = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""
    fields = text.rpartition(")")[2].split()  # the name before it may hold spaces and parentheses
    return "" if fields[0] in "ZX" else fields[19]


def _reap_process(pid: int) -> int:
    """Reap a child process that has exited, and return its exit status, or 0 if the status is unknown."""
    if pid not in _children or _children[pid].poll() is None:
        return 0
    return _children.pop(pid).returncode


def _read_log_tail(log: Path) -> str:
    return "\n".join(log.read_text(encoding="utf-8", errors="replace").splitlines()[-15:])

"""Lets a second `sloth ui` find the first, through a private file that the first keeps locked while it serves."""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from sloth import __version__
from sloth.files.atomic_write import explain_write_errors, replace_file
from sloth.files.directory_helpers import private
from sloth.model.common_command_options import Options
from sloth.web.login.identify_caller import Logins
from sloth.web.login.user_session_database import get_ui_directory


@dataclass(frozen=True)
class Running:
    """A `sloth ui` server that runs in another process."""

    origin: str
    logins: Logins


@contextmanager
def register_running_server(options: Options, port: int, logins: Logins, *, read_only: bool = False) -> Iterator[None]:
    """Announce this server in a locked file while the block runs. Raises StateError."""
    path = get_ui_directory(options) / f"running-{_hash_server_settings(options, read_only)}-{port}.json"
    with explain_write_errors(path.parent):
        private(path.parent)
        replace_file(path, json.dumps({"port": port, "realm": logins.realm}).encode())
    try:
        with path.open("r+b") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield
    finally:
        path.unlink(missing_ok=True)


def find_running_server(options: Options, port: int | None, *, read_only: bool = False) -> Running | None:
    """Find a running server that shows the same clusters, on `port` if a port is given."""
    folder = get_ui_directory(options)
    for path in sorted(folder.glob(f"running-{_hash_server_settings(options, read_only)}-{'*' if port is None else port}.json")):
        if found := _read_if_locked(path):
            return Running(f"http://127.0.0.1:{found['port']}", Logins(folder, realm=found["realm"]))
    return None


def _read_if_locked(path: Path) -> dict[str, str] | None:
    try:
        with path.open("rb") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return dict(json.load(file))
    except (OSError, ValueError):
        pass
    return None  # of a server that was killed


def _hash_server_settings(options: Options, read_only: bool) -> str:
    """Hash the settings that decide which clusters a server shows.

    The host name is included, because a home directory may be on a network disk.
    """
    parts = [__version__, os.uname().nodename, options.state, os.environ.get("KUBECONFIG", ""), options.env]
    parts += [str(file.resolve()) for file in options.files]
    if read_only:
        parts.append("read-only")
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()[:12]

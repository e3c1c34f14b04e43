"""Changes a kubeconfig atomically and under kubectl's lock, and preserves the file's encoding, mode and ownership.

The lock is a file beside the kubeconfig with the suffix `.lock` (client-go: tools/clientcmd/config.go). The lock keeps sloth and
kubectl from overwriting each other's changes.
"""

from __future__ import annotations

import errno
import os
import secrets
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from sloth.files.atomic_write import rewrite_file
from sloth.files.encoding import decode_file, encode_file
from sloth.files.yaml_edit import YamlEditor

_LOCK_TIMEOUT, _POLL_INTERVAL = 10.0, 0.05  # seconds
_STALE = 60.0  # seconds after which a lock was left by a program that died: kubectl holds it for milliseconds
_MIN_OBSERVED = 1.0  # seconds for which it must be seen


@contextmanager
def lock_kubeconfig(
    path: Path, now: Callable[[], float] = time.time, sleep: Callable[[float], None] = time.sleep
) -> Iterator[str]:
    """Hold kubectl's lock on the file. Yields a notice if a stale lock of a dead program was removed, otherwise "".

    Raises OSError: the folder cannot be written, or somebody does not let go.
    """
    lock = path.with_name(f"{path.name}.lock")
    waited, note = 0.0, ""
    seen: tuple[int, int] = (0, 0)
    since = 0.0  # for how long it is that very lock
    while True:
        try:
            os.close(os.open(lock, os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600))
            break
        except FileExistsError:
            with suppress(FileNotFoundError):
                found = lock.stat()
                age = now() - found.st_mtime
                if seen != (found.st_ino, found.st_mtime_ns):
                    seen, since = (found.st_ino, found.st_mtime_ns), waited
                # A file server's clock may be behind: then a new lock looks old, but it does not stay.
                if age > _STALE and waited - since >= _MIN_OBSERVED and _remove_stale_lock(lock, found):
                    note = f"{lock} was {age / 60:.0f} minutes old, left by a program that died: taken away"
                    continue
            if waited >= _LOCK_TIMEOUT:
                raise
            waited += _POLL_INTERVAL
            sleep(_POLL_INTERVAL)
    try:
        yield note
    finally:
        lock.unlink(missing_ok=True)


def _remove_stale_lock(lock: Path, found: os.stat_result) -> bool:
    """Remove the stale lock `found` and return True. If another program has created a new lock, keep it and return False."""
    aside = lock.with_name(f"{lock.name}.{secrets.token_hex(4)}")
    lock.rename(aside)
    try:
        taken = aside.stat()
        if (taken.st_ino, taken.st_mtime_ns) == (found.st_ino, found.st_mtime_ns):
            return True
        with suppress(OSError):
            os.link(aside, lock)
        return False
    finally:
        with suppress(OSError):
            aside.unlink()


def write_kubeconfig(path: Path, text: str, before: bytes) -> None:
    """Replace the content `before` with a text in the same encoding. Raises OSError, also for a read-only file."""
    if path.exists() and not os.access(path, os.W_OK):  # a rename would succeed, but `chmod 400` also stops kubectl
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), str(path.resolve()))
    rewrite_file(path, encode_file(text, like=before))


def _find_provider_config(document: YamlEditor, user: str) -> tuple[int, dict[str, Any]]:
    """Return the user's index in the list of users, and the user's `auth-provider.config`."""
    users = document.get("users") or []
    at = next((at for at, each in enumerate(users) if isinstance(each, dict) and each.get("name") == user), len(users))
    found = document.get("users", at, "user", "auth-provider", "config")
    return at, found if isinstance(found, dict) else {}


def read_provider_config(content: bytes, user: str) -> dict[str, Any]:
    """The `auth-provider.config` of a user as it stands in a file; empty if it has none, or if the file is not valid YAML now."""
    try:
        return _find_provider_config(YamlEditor(decode_file(content)), user)[1]
    except ValueError:
        return {}


def update_provider_config(text: str, user: str, values: Mapping[str, str]) -> str:
    """The text with these values in the `auth-provider.config` of a user. Raises ValueError where that cannot be done safely."""
    document = YamlEditor(text)
    at, _ = _find_provider_config(document, user)
    for key, value in values.items():
        document.put(("users", at, "user", "auth-provider", "config", key), value)
    return document.text

"""Stores cluster connections as encrypted files. Reading the directory reveals only the names of the clusters.

The caller supplies the functions that encrypt and write the files. `sloth.state.connections` supplies the functions that sloth
itself uses.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec

from sloth.errors import StateError, UsageError
from sloth.files.directory_helpers import folder_exists, private
from sloth.files.msgspec_thread_safety import prepare
from sloth.kube.connection import Connection
from sloth.model.secret import Secret

Seal = Callable[[bytes, dict[str, Any]], bytes]
"""Plain bytes, and what is authenticated with them, to a sealed file."""
Unseal = Callable[[bytes], tuple[Mapping[str, Any], bytes]]
"""The other way round. Raises any exception where it is not as it was sealed, or sealed with another key."""
_NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._-]{0,126}[A-Za-z0-9])?")


Write = Callable[[Path, bytes], None]
"""Have a file hold this, complete and on the disk, mode 0600, or be as it was. Raises OSError."""


class Vault:
    """A directory of encrypted connections. `write` creates the files; sloth passes `sloth.files.atomic_write.replace_file`."""

    def __init__(self, folder: Path, seal: Seal, unseal: Unseal, write: Write) -> None:
        self._folder, self._seal, self._unseal, self._write = folder, seal, unseal, write

    def put(self, name: str, connection: Connection) -> None:
        """Store `connection` under `name`, replacing any earlier one. Its route belongs to this process and is not stored.

        Raises UsageError, StateError.
        """
        path = self._path(name)
        plain = msgspec.json.encode(replace(connection, route=None), enc_hook=_encode_hook)
        blob = self._seal(plain, {"connection": name})
        try:
            private(self._folder)
            self._write(path, blob)
        except OSError as error:
            raise StateError(
                "kube/vault-not-written",
                f"cannot store the connection {name}",
                detail=str(error),
                where=str(path),
                hint=f"ls -ld {self._folder}",
            ) from error

    def get(self, name: str) -> Connection:
        """Return the connection `name`.

        Raises UsageError if it is unknown, or StateError if it was altered or has another key.
        """
        path = self._path(name)
        try:
            blob = path.read_bytes()
        except FileNotFoundError:
            raise UsageError(
                "kube/vault-unknown",
                f"there is no stored connection {name}",
                detail=f"stored: {', '.join(self.names()) or 'none'}",
                hint="sloth kube clusters list",
            ) from None
        except OSError as error:
            raise StateError(
                "kube/vault-sealed",
                f"cannot read the stored connection {name}",
                detail=str(error),
                where=str(path),
                hint=f"ls -l {path}",
            ) from error
        try:
            about, plain = self._unseal(blob)
            if about.get("connection") != name:
                raise ValueError("it is that of another name")
            return msgspec.json.decode(plain, type=prepare(Connection), dec_hook=_decode_hook)
        except Exception as error:
            raise StateError(
                "kube/vault-sealed",
                f"cannot decrypt the stored connection {name}",
                detail=f"{type(error).__name__}: {error}"
                if not isinstance(error, msgspec.MsgspecError)
                else "its format is unknown",
                where=str(path),
                hint="set SLOTH_PASSPHRASE to the passphrase of that time, or add the cluster again with `--replace`",
            ) from None

    def names(self) -> list[str]:
        """Return the sorted names of the stored connections. Raises StateError if the directory cannot be read."""
        try:
            found = self._folder.iterdir() if folder_exists(self._folder) else ()
            return sorted(path.stem for path in found if path.suffix == ".sealed" and not path.name.startswith("."))
        except OSError as error:
            raise StateError(
                "kube/vault-sealed",
                "cannot read the stored connections",
                detail=str(error),
                where=str(self._folder),
                hint=f"ls -ld {error.filename or self._folder}",
            ) from error

    def remove(self, name: str) -> None:
        """Delete the connection `name`, if it exists. Raises UsageError or StateError."""
        try:
            self._path(name).unlink(missing_ok=True)
        except OSError as error:
            raise StateError(
                "kube/vault-not-written",
                f"cannot delete the stored connection {name}",
                detail=str(error),
                where=str(self._folder),
                hint=f"ls -ld {self._folder}",
            ) from error

    def _path(self, name: str) -> Path:
        if not _NAME.fullmatch(name):
            raise UsageError(
                "kube/vault-name",
                f"{name!r} cannot be the name of a connection",
                hint="use letters, digits, dots, hyphens and underscores",
            )
        return self._folder / f"{name}.sealed"


def _encode_hook(value: object) -> object:
    if isinstance(value, Secret):
        return value.reveal()
    if isinstance(value, Path):
        return str(value)
    raise NotImplementedError(type(value).__name__)


def _decode_hook(kind: type, value: object) -> object:
    if kind is object:
        return value
    if kind in (Secret, Path) and isinstance(value, str):
        return kind(value)
    raise NotImplementedError(kind.__name__)

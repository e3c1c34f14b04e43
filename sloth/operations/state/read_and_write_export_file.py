"""Writes the file of an export, and reads it back."""

from __future__ import annotations

import os
from pathlib import Path
from shlex import quote

from sloth.errors import StateError, UsageError
from sloth.files.atomic_write import create_file, explain_write_errors
from sloth.install_hints import suggest_sloth_upgrade
from sloth.model.common_command_options import Options
from sloth.operations.state.choose_export_encryption_key import EXPORT_PHRASE_VARIABLE, find_decryption_keys
from sloth.state.aes_gcm_file_format import Sealed, WrongPassphrase, parse_sealed, unseal
from sloth.state.encryption import UNREADABLE, is_sealed
from sloth.state.export_file import Export, parse_export
from sloth.state.record_json import NewerRecord, require_known_schema


def refuse_existing_file(path: Path) -> None:
    """Raise UsageError if the file exists."""
    if os.path.lexists(path):
        raise _build_file_exists_error(path)


def write_export(path: Path, data: bytes) -> None:
    """Create a file with mode 0600. Raises UsageError if it exists, StateError if it cannot be written."""
    with explain_write_errors(path.parent):
        try:
            create_file(path, data)
        except FileExistsError as error:
            raise _build_file_exists_error(path) from error


def _build_file_exists_error(path: Path) -> UsageError:
    return UsageError("usage/file-exists", f"{path} exists and was not overwritten", where=str(path), hint="choose another name")


def read_export(options: Options, path: Path, cluster: str, passphrase_file: Path | None) -> Export:
    """Read an encrypted or plain export. If `cluster` is given, the export must belong to that cluster. Raises SlothError."""
    try:
        blob = path.read_bytes()
    except OSError as error:
        raise UsageError(
            "usage/no-file", f"cannot read {path}", detail=str(error), where=str(path), hint=f"ls -l {path}"
        ) from error
    try:
        export = parse_export(
            _decrypt_export(options, parse_sealed(blob), path, cluster, passphrase_file) if is_sealed(blob) else blob
        )
    except NewerRecord as error:
        raise StateError(
            "state/newer", f"{path} was written by a newer sloth ({error})", where=str(path), hint=suggest_sloth_upgrade()
        ) from error
    except (*UNREADABLE, RecursionError) as error:
        if is_sealed(blob):
            summary = f"the export {path} is damaged ({error})"
            raise StateError("state/damaged", summary, where=str(path), hint="use another copy, made in binary mode") from error
        raise StateError(
            "state/no-export",
            f"{path} was not written by `sloth state export`",
            detail=f"{type(error).__name__}: {error}",
            where=str(path),
            hint="fill in `sloth state export FILE`",
        ) from error
    _refuse_other_cluster(path, export.record.cluster, cluster)
    return export


def _decrypt_export(options: Options, sealed: Sealed, path: Path, cluster: str, passphrase_file: Path | None) -> bytes:
    require_known_schema(int(sealed.header.get("schema", 0)))
    name = str(sealed.header["cluster"])
    _refuse_other_cluster(path, name, cluster)
    for keys in find_decryption_keys(options, sealed, path, passphrase_file):
        try:
            return unseal(sealed, keys)
        except WrongPassphrase:
            continue
    again = f"sloth state import {quote(str(path))} --passphrase-file"
    needed, hint = (
        "the passphrase that was chosen for it",
        f"type it on a terminal, set {EXPORT_PHRASE_VARIABLE}, or fill in `{again} FILE`",
    )
    if sealed.service:
        needed, hint = "a key management service", f"export SLOTH_SECRETS_PROVIDER={sealed.service}, if that key is yours"
    if sealed.generated:
        needed, hint = "the file `key` from the data directory of the machine that wrote it", f"fill in `{again} KEY`"
    raise StateError("state/wrong-passphrase", f"the export of {name} opens only with {needed}", where=str(path), hint=hint)


def _refuse_other_cluster(path: Path, found: str, wanted: str) -> None:
    if wanted not in ("", found):
        raise StateError(
            "state/other-cluster",
            f"{path} contains the state of {found}, not of {wanted}",
            where=str(path),
            hint=f"sloth state import {quote(str(path))} --cluster {quote(found)}",
        )

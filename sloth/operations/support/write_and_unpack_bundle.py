"""Writes and unpacks a support file, which is a zip archive that is encrypted like a cluster's state."""

from __future__ import annotations

import io
from collections.abc import Mapping
from pathlib import Path
from shlex import quote
from zipfile import ZIP_DEFLATED, BadZipFile, ZipFile

from sloth.errors import UsageError
from sloth.files.atomic_write import create_file
from sloth.files.directory_helpers import private
from sloth.model.secret import Secret
from sloth.state.aes_gcm_file_format import Unsealable, parse_sealed, seal, unseal


def write_bundle(path: Path, texts: Mapping[str, str], passphrase: Secret, cluster: str) -> None:
    """Write `texts` to an encrypted support file. Raises UsageError if the file exists."""
    packed = io.BytesIO()
    with ZipFile(packed, "w", ZIP_DEFLATED) as archive:
        for name, text in texts.items():
            archive.writestr(name, text)
    try:
        create_file(path, seal(packed.getvalue(), passphrase, {"kind": "support", "cluster": cluster}))
    except FileExistsError as error:
        raise UsageError("usage/file-exists", f"{path} exists already", hint=f"ls -l {path}") from error


def unpack_bundle(path: Path, passphrase: Secret, to: Path) -> list[Path]:
    """Unpack into a folder of the file's name, which only this user can read. Returns the files. Raises UsageError."""
    try:
        data = unseal(parse_sealed(path.read_bytes()), passphrase)
        with ZipFile(io.BytesIO(data)) as archive:
            folder = private(to / path.stem)
            return [Path(archive.extract(name, folder)) for name in archive.namelist()]  # never outside of it
    except OSError as error:
        raise UsageError("usage/no-file", f"cannot unpack {path}", detail=str(error), hint=f"ls -l {path}") from error
    except (Unsealable, BadZipFile) as error:
        again = f"sloth support open {quote(str(path))}"
        raise UsageError("usage/support-file", f"cannot open {path}", detail=str(error), hint=again) from error

"""Pins the files of external addons in `sloth.lock`: a version that is published again with other content is refused."""

from __future__ import annotations

import hashlib
import re
import threading
from dataclasses import dataclass
from pathlib import Path

_RELEASE = re.compile(r"v?\d+\.\d+\.\d+([-+]\S+)?")  # branches, ranges and tags such as `v3` are meant to move
_LOGIN = re.compile(r"(?<=://)[^/\s]*@|\?\S*")  # parts of a URL that can hold a token
_WRITING = threading.Lock()  # addons are rendered side by side


@dataclass(frozen=True)
class SourcePins:
    """Checks downloaded sources against the lock file. New pins are added only if `write` is set; plans only compare."""

    path: Path | None = None
    write: bool = False

    def check(self, address: str, version: str, folder: Path) -> None:
        """Compare the download of this version in `folder` with its pin. Raises StateError."""
        from sloth.artifacts.lock_file import read_lock

        if self.path is None or not _RELEASE.fullmatch(version):
            return
        source, digest = f"{strip_url_credentials(address)} {version}", _hash_directory(folder)
        with _WRITING:
            lock = read_lock(self.path)
            lock.check_source(source, digest)
            if self.write:
                lock.pin_source(source, digest)


def strip_url_credentials(text: str) -> str:
    """The text without the parts of its URLs that can hold a token."""
    return _LOGIN.sub("", text)


def _hash_directory(folder: Path) -> str:
    """Hash the names and content of the files in a directory, except Git's own files."""
    whole = hashlib.sha256()
    for path in sorted(folder.rglob("*")):
        name, link = path.relative_to(folder), path.is_symlink()
        if name.parts[0] != ".git" and (link or path.is_file()):
            content = bytes(path.readlink()) if link else path.read_bytes()
            whole.update(b"%s\0%d%s" % (bytes(name), link, hashlib.sha256(content).digest()))
    return whole.hexdigest()

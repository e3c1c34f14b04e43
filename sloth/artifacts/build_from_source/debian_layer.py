"""Builds an image layer with a few Debian packages and their dependencies, without root and without a container.

apt resolves and verifies (its own signatures, in private folders, against an empty package database); dpkg-deb unpacks. So it
needs `apt-get` and `dpkg-deb`, and the machine's own package sources. Maintainer scripts do not run.
"""

from __future__ import annotations

import logging
import re
import subprocess
import tarfile
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path, PurePosixPath

from sloth.artifacts.disk_full import build_disk_full_error, reports_full_disk
from sloth.errors import MachinesError
from sloth.files.run_download_until_stalled import run_while_writing

log = logging.getLogger(__name__)
# Documentation, translations and character set tables: nothing that a program needs to run as `C`.
_LEFT_OUT = re.compile(r"usr/share/(doc|man|locale|lintian|bug|info|bash-completion)(/|$)|.*/gconv(/|$)|usr/lib/systemd(/|$)")
_MERGED = re.compile(r"^(bin|sbin|lib|lib64)(?=/|$)")  # Debian's packages still name the folders that are links into /usr
_TOP = {name: f"usr/{name}" for name in ("bin", "sbin", "lib", "lib64")}
# What update-alternatives makes when Debian's iptables is installed; and the shell of an image that has only busybox.
_ALTERNATIVES = {
    **{f"usr/sbin/{family}tables{verb}": "xtables-nft-multi" for family in ("ip", "ip6") for verb in ("", "-save", "-restore")},
    "usr/bin/sh": "busybox",
}
_TIMEOUT = 300.0  # seconds without progress


def write_layer(target: Path, packages: Sequence[str], *, arch: str = "amd64") -> None:
    """Write an uncompressed layer with these packages and their dependencies. Raises MachinesError."""
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".debian-") as folder:
        archives = _download(Path(folder), packages, arch)
        found = [_unpack(archive, Path(folder)) for archive in archives]
        _merge_archives(target, found)


def _download(folder: Path, packages: Sequence[str], arch: str) -> list[Path]:
    for each in ("state/lists/partial", "cache/archives/partial"):
        (folder / each).mkdir(parents=True)
    (folder / "state/status").touch()
    settings = {
        "Dir::State": str(folder / "state"),
        "Dir::State::status": str(folder / "state/status"),
        "Dir::Cache": str(folder / "cache"),
        "APT::Architecture": arch,
        "APT::Architectures": arch,
        "APT::Install-Recommends": "false",
        "APT::Sandbox::User": "",
        "Acquire::Languages": "none",
        "Debug::NoLocking": "true",
    }
    options = [word for key, value in settings.items() for word in ("-o", f"{key}={value}")]
    _run(["apt-get", *options, "update"], folder)
    _run(["apt-get", *options, "--yes", "--download-only", "install", *packages], folder)
    return sorted((folder / "cache/archives").glob("*.deb"))


def _unpack(archive: Path, folder: Path) -> Path:
    target = folder / f"{archive.stem}.tar"
    with target.open("wb") as stream:
        _run(["dpkg-deb", "--fsys-tarfile", str(archive)], folder, stdout=stream.fileno())
    return target


def _run(command: Sequence[str], folder: Path, stdout: int = subprocess.DEVNULL) -> None:
    log.debug("run %s", " ".join(command))
    try:
        run_while_writing(command, folder, _TIMEOUT, stdout=stdout).check_returncode()
    except FileNotFoundError:
        raise MachinesError(
            "artifacts/apt-missing",
            f"building an image from Debian's packages needs {command[0]}, which is not installed",
            hint="set spec.artifacts.mirror to a mirror that was created on Debian or Ubuntu",
        ) from None
    except subprocess.TimeoutExpired:
        raise MachinesError(
            "artifacts/packages-failed",
            f"{command[0]} timed out after {_TIMEOUT:.0f} s",
            hint="check this machine's package sources with apt-get update",
        ) from None
    except subprocess.CalledProcessError as error:
        said = error.stderr.decode(errors="replace")[-2000:]
        if reports_full_disk(said):
            raise build_disk_full_error(said) from None
        raise MachinesError(
            "artifacts/packages-failed",
            f"{command[0]} failed with exit code {error.returncode}",
            detail=said,
            hint="check this machine's package sources with apt-get update",
        ) from None


def _merge_archives(target: Path, sources: Sequence[Path]) -> None:
    """Merge the archives in order of names, so that the same packages give the same bytes."""
    entries: dict[str, tuple[tarfile.TarInfo, tarfile.TarFile | None]] = {}
    with ExitStack() as stack:
        for source in sources:
            tar = stack.enter_context(tarfile.open(source))
            named = ((_get_layer_path(entry.name), entry) for entry in tar)
            entries |= {name: (entry, tar) for name, entry in named if name not in {"", "."} and not _LEFT_OUT.match(name)}
        entries |= {name: (_make_symlink_entry(destination), None) for name, destination in _TOP.items()}
        missing = {name: to for name, to in _ALTERNATIVES.items() if name not in entries}
        usable = {name: to for name, to in missing.items() if str(PurePosixPath(name).parent / to) in entries}
        entries |= {name: (_make_symlink_entry(to), None) for name, to in usable.items()}
        out = stack.enter_context(tarfile.open(target, "w", format=tarfile.PAX_FORMAT))
        for name, (entry, found_in) in sorted(entries.items()):
            _copy_tar_entry(out, name, entry, found_in)


def _get_layer_path(name: str) -> str:
    """Return the path of a package's entry in the layer: relative, with /bin, /lib and similar directories moved below /usr."""
    return _MERGED.sub(r"usr/\1", name.removeprefix("./").strip("/"))


def _make_symlink_entry(destination: str) -> tarfile.TarInfo:
    entry = tarfile.TarInfo()
    entry.type, entry.linkname, entry.mode = tarfile.SYMTYPE, destination, 0o777
    return entry


def _copy_tar_entry(out: tarfile.TarFile, name: str, entry: tarfile.TarInfo, source: tarfile.TarFile | None) -> None:
    content = source.extractfile(entry) if source and entry.isfile() else None
    fresh = tarfile.TarInfo(name)
    fresh.type, fresh.mode, fresh.size = entry.type, entry.mode, entry.size if content else 0
    fresh.linkname = _get_layer_path(entry.linkname) if entry.islnk() else entry.linkname
    out.addfile(fresh, content)

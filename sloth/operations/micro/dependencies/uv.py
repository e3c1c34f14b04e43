"""Runs uv with the package indexes that the user has configured for pip."""

from __future__ import annotations

import configparser
import os
import re
import subprocess
import sys
import tomllib
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from uv import find_uv_bin

from sloth.errors import MachinesError
from sloth.files.run_download_until_stalled import run_while_writing
from sloth.model.redaction import redact
from sloth.model.timeout_factor import stretched

_STALL_TIMEOUT = 900  # without progress
# These would make uv skip the project's sources or the check of its lock, or work in another place.
_DROPPED = (
    "UV_FROZEN",
    "UV_NO_CONFIG",
    "UV_NO_SOURCES",
    "UV_NO_SOURCES_PACKAGE",
    "UV_NO_VERIFY_HASHES",
    "UV_PROJECT",
    "UV_PROJECT_ENVIRONMENT",
    "UV_SYSTEM_PYTHON",
    "UV_WORKING_DIR",
    "VIRTUAL_ENV",
)
PYPI_URL = re.compile(r"https?://(www\.)?pypi(\.python)?\.org/")
_SOURCES = {"index-url": "UV_INDEX_URL", "extra-index-url": "UV_EXTRA_INDEX_URL", "find-links": "UV_FIND_LINKS"}
_CONNECTION = {
    "cert": "SSL_CERT_FILE",
    "client-cert": "SSL_CLIENT_CERT",
    "trusted-host": "UV_INSECURE_HOST",
    "proxy": "ALL_PROXY",
}


@dataclass(frozen=True)
class Uv:
    """Runs uv in one directory. Index URLs are passed in the environment `variables`, because they may hold a password."""

    folder: Path
    variables: Mapping[str, str]
    options: tuple[str, ...] = ()

    def run(self, *words: str | Path, failure: str, hint: str = "sloth explain micro/dependencies") -> str:
        """Run uv and return its standard output. Raises MachinesError with `failure` as the summary."""
        env = {"UV_PYTHON_DOWNLOADS": "never", **self.variables}
        env |= {name: value for name, value in os.environ.items() if name not in _DROPPED}
        env["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", os.defpath)])
        command = [find_uv_bin(), "--color", "never", *words, *self.options]
        limit = stretched(_STALL_TIMEOUT)
        cache = Path(env.get("UV_CACHE_DIR") or Path(env.get("XDG_CACHE_HOME") or "~/.cache", "uv")).expanduser()
        try:
            done = run_while_writing(command, self.folder / cache, limit, cwd=self.folder, env=env)
        except subprocess.TimeoutExpired:
            raise MachinesError("micro/dependencies", failure, detail=f"timed out after {limit:.0f} s", hint=hint) from None
        said = done.stderr.decode(errors="replace").strip()
        # Settings that uv cannot read are only a warning to it: it goes on without their indexes.
        if done.returncode or "during settings discovery" in said:
            raise MachinesError("micro/dependencies", failure, detail=redact(said)[-2000:], hint=hint)
        return os.fsdecode(done.stdout)

    def is_lock_current(self) -> bool:
        """Whether uv would leave the lock as it is. No index is asked."""
        try:
            self.run("lock", "--check", "--offline", failure="the lock is outdated")
        except MachinesError:
            return False
        return True

    def list_indexes(self) -> set[str]:
        """Return the indexes that environment variables or settings files name, in the form that a lock file uses."""
        env = {**self.variables, **os.environ}
        words = " ".join(env.get(name, "") for name in (*_SOURCES.values(), "UV_INDEX", "UV_DEFAULT_INDEX"))
        found = {_normalize_index_url(re.sub(r"^[\w.-]+=", "", each), self.folder) for each in words.replace(",", " ").split()}
        for file in (self.folder / "pyproject.toml", *list_setting_files(self.folder)):
            with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):  # uv says what is wrong with a file
                table = _read_uv_settings(file)
                places = [table.get("index-url"), *table.get("extra-index-url", ()), *table.get("find-links", ())]
                places += [each["url"] for each in table.get("index", ())]
                found |= {_normalize_index_url(each, file.parent) for each in places if each}
        return found


def find_lock(folder: Path) -> Path | None:
    """Return the uv.lock of the project or of its workspace. Raises MachinesError."""
    if not (folder / "uv.lock").is_file() and any((each / "uv.lock").is_file() for each in folder.parents):
        folder = Path(Uv(folder, {}).run("workspace", "dir", failure=f"cannot find the workspace of {folder}").rstrip("\n"))
    return folder / "uv.lock" if (folder / "uv.lock").is_file() else None


def configure_uv(folder: Path, lock: Path | None = None) -> Uv:
    """Return a uv runner that uses pip's settings.

    uv does not read pip's settings, and so would ask the public index for a private package. If the lock file is current, pip's
    sources are used only if the lock file names them. Raises MachinesError.
    """
    complete = _apply_pip_settings(folder, None)
    if not lock or (narrowed := _apply_pip_settings(folder, lock)) == complete:
        return complete
    # A new library may be on an index that the lock has not needed yet.
    return narrowed if narrowed.is_lock_current() else complete


def _apply_pip_settings(folder: Path, lock: Path | None) -> Uv:
    pip = _read_pip_settings(folder)
    variables = {name: pip[key] for key, name in _CONNECTION.items() if pip.get(key)}
    if _has_default_index(folder):
        return Uv(folder, variables)
    # uv takes a package from the first index that has it, and asks the extra ones first.
    extras = pip.get("extra-index-url", "").split()
    if public := [each for each in extras if PYPI_URL.match(each)]:
        private = [each for each in (*pip.get("index-url", "").split(), *extras) if not PYPI_URL.match(each)]
        pip |= {"index-url": public[0], "extra-index-url": " ".join(private)}
    locked = {each for places in list_locked_indexes(lock).values() for each in places} if lock else None
    for key, name in _SOURCES.items():
        places = [each for each in pip.get(key, "").split() if locked is None or _normalize_index_url(each, Path()) in locked]
        # pip skips a folder that is missing; uv would stop.
        places = [
            each if "://" in each else _normalize_index_url(each, Path())
            for each in places
            if "://" in each or Path(each).exists()
        ]
        if places:
            variables[name] = ("," if key == "find-links" else " ").join(places)
    no_index = pip.get("no-index", "").lower() in ("1", "true", "yes", "on")
    return Uv(folder, variables, ("--no-index",) if no_index else ())


def _has_default_index(folder: Path) -> bool:
    """Whether the project or its workspace replaces the public index itself."""
    for file in [each / name for each in (folder, *folder.parents) for name in ("uv.toml", "pyproject.toml")]:
        with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):  # uv says what is wrong with a file
            table = _read_uv_settings(file)
            counts = file.parent == folder or file.name == "uv.toml" or "workspace" in table
            if counts and ("index-url" in table or any(each.get("default") for each in table.get("index", ()))):
                return True
    return False


def _normalize_index_url(index: str, base: Path) -> str:
    index = index.removeprefix("file://")
    return re.sub(r"//[^/]*@", "//", index).rstrip("/") if "://" in index else str((base / index).resolve())


def read_locked_packages(lock: Path) -> list[dict[str, Any]]:
    """Return the packages of a uv.lock."""
    with suppress(OSError, ValueError, LookupError, TypeError):  # uv says what is wrong with the file
        packages = tomllib.loads(lock.read_text("utf-8-sig"))["package"]
        return [each for each in packages if each["name"] and isinstance(each["source"], dict)]
    return []


def list_locked_indexes(lock: Path) -> dict[str, set[str]]:
    """Return the indexes of each library that the lock takes from an index."""
    found: dict[str, set[str]] = {}
    for each in read_locked_packages(lock):
        if index := each["source"].get("registry"):
            found.setdefault(each["name"], set()).add(_normalize_index_url(str(index), lock.parent))
    return found


def list_setting_files(folder: Path) -> list[Path]:
    """Return the files in which uv may find settings, besides the project's own pyproject.toml."""
    files = [each / "pyproject.toml" for each in folder.parents]  # of a workspace
    files += [each / "uv.toml" for each in (folder, *folder.parents)]
    homes = [os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config", "/etc"]
    files += [Path(each, "uv/uv.toml") for each in (*homes, *os.environ.get("XDG_CONFIG_DIRS", "/etc/xdg").split(os.pathsep))]
    return files + ([Path(named)] if (named := os.environ.get("UV_CONFIG_FILE")) else [])


def _read_uv_settings(file: Path) -> Any:
    document = tomllib.loads(file.read_text("utf-8-sig"))
    return document["tool"]["uv"] if file.name == "pyproject.toml" else document


def _read_pip_settings(folder: Path) -> dict[str, str]:
    """Read pip's settings in pip's order (https://pip.pypa.io/en/stable/topics/configuration).

    pip itself may not be installed.
    """
    home = Path.home()
    places = [Path(each, "pip") for each in os.environ.get("XDG_CONFIG_DIRS", "/etc/xdg").split(os.pathsep)]
    places += [Path("/etc"), Path("/Library/Application Support/pip"), home / ".pip", home / "Library/Application Support/pip"]
    places += [Path(os.environ.get("XDG_CONFIG_HOME") or home / ".config", "pip"), Path(sys.prefix), folder / ".venv"]
    named = os.environ.get("PIP_CONFIG_FILE", "")
    parser = configparser.RawConfigParser()
    for file in [] if named == os.devnull else [*(each / "pip.conf" for each in places), Path(named)]:
        try:
            parser.read(file, encoding="utf-8")
        except (configparser.Error, UnicodeDecodeError):  # their text quotes the line, which may hold a password
            raise MachinesError("micro/dependencies", f"cannot read pip's settings in {file}", hint="pip config debug") from None
    pairs = [pair for section in ("global", "install") if parser.has_section(section) for pair in parser.items(section)]
    pairs += [(name.removeprefix("PIP_"), value) for name, value in os.environ.items() if name.startswith("PIP_") and value]
    return {name.lower().replace("_", "-"): value for name, value in pairs}

"""Finds the Go toolchain of this machine and runs it without user settings that would weaken checks."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from sloth.artifacts.build_progress import count_cpu_cores
from sloth.errors import MachinesError

_VERSION = re.compile(r"(\d+)\.(\d+)(?:\.(\d+))?")
_DIRECTIVE = re.compile(r"^go (\S+)$", re.MULTILINE)
# Settings that switch off module verification or change what is built. go.sum and the checksum database stay in force.
_DROPPED = frozenset(
    {"GOFLAGS", "GONOSUMDB", "GONOSUMCHECK", "GOINSECURE", "GO111MODULE", "GODEBUG", "GOEXPERIMENT", "GOTOOLCHAIN"}
)
_NO_OTHER = "GOTOOLCHAIN=local"  # never fetch another toolchain by itself
_FIXED = (
    _NO_OTHER,
    "CGO_ENABLED=0",
    "GOFLAGS=-mod=readonly -buildvcs=false",
    "GOSUMDB=sum.golang.org",
    "GOWORK=off",
    "GOOS=linux",
    "GOAMD64=v1",
    "GOARM64=v8.0",
)
_MIN_COMPILER_MEMORY = 2 << 30  # bytes for each compiler: the largest package of Kubernetes takes 1.5 GiB without collecting
_MAX_COMPILER_MEMORY = 4 << 30
_LIMITS = ("/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes")
_INSTALL = "install Go from https://go.dev/dl, or set spec.artifacts.mirror"


@dataclass(frozen=True, kw_only=True)
class Toolchain:
    """A usable `go` command."""

    command: str
    version: str  # `go1.26.8`

    def environment(self, arch: str) -> dict[str, str]:
        """Return the environment for `go`: static binaries, modules verified by go.sum, and no toolchain downloads."""
        kept = {key: value for key, value in os.environ.items() if key not in _DROPPED}
        return {**_choose_gc_settings(), **kept, **_parse_env_settings(_FIXED), "GOARCH": arch}


def find_toolchain(sources: Sequence[Path]) -> Toolchain:
    """Find a Go that is new enough for these module folders. Raises MachinesError."""
    wanted = max((_read_required_version(source) for source in sources), default=(0, 0, 0))
    command = shutil.which("go")
    if command is None:
        raise MachinesError(
            "artifacts/go-missing",
            f"building from source needs Go {_format_version(wanted)} or newer, which is not installed",
            hint=_INSTALL,
        )
    version = _read_go_version(command)
    if _parse_version(version) < wanted:
        raise MachinesError(
            "artifacts/go-too-old",
            f"building from source needs Go {_format_version(wanted)} or newer; {command} is {version}",
            hint=_INSTALL,
        )
    return Toolchain(command=command, version=version)


def _choose_gc_settings() -> dict[str, str]:
    """With enough memory, turn off the compiler's garbage collector, which takes a quarter of the time. User settings win."""
    each = available_memory() // (count_cpu_cores() + 1)  # it compiles as many packages at once as there are processors
    return (
        {"GOGC": "off", "GOMEMLIMIT": str(min(each, _MAX_COMPILER_MEMORY))}
        if each >= _MIN_COMPILER_MEMORY and "GOGC" not in os.environ
        else {}
    )


def available_memory() -> int:
    """Bytes of memory available to processes, also in a container with a limit; 0 if unknown."""
    found = re.search(r"^MemAvailable: +(\d+) kB$", _read_text_or_empty(Path("/proc/meminfo")), re.MULTILINE)
    limits = [int(text) for path in _LIMITS if (text := _read_text_or_empty(Path(path)).strip()).isdigit()]
    return min([int(found[1]) * 1024, *limits]) if found else 0


def _read_text_or_empty(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8")
    except OSError:
        return ""


def _parse_env_settings(settings: Iterable[str]) -> dict[str, str]:
    return {key: value for key, _, value in (setting.partition("=") for setting in settings)}


def _read_go_version(command: str) -> str:
    env = {**os.environ, **_parse_env_settings([_NO_OTHER])}
    try:
        done = subprocess.run([command, "env", "GOVERSION"], check=True, capture_output=True, text=True, timeout=30, env=env)
    except (OSError, subprocess.SubprocessError) as error:
        detail = getattr(error, "stderr", "") or str(error)
        raise MachinesError("artifacts/go-broken", f"{command} does not work", detail=detail, hint=_INSTALL) from None
    return done.stdout.strip()


def _read_required_version(source: Path) -> tuple[int, int, int]:
    found = _DIRECTIVE.search((source / "go.mod").read_text(encoding="utf-8"))
    return _parse_version(found[1]) if found else (0, 0, 0)


def _parse_version(version: str) -> tuple[int, int, int]:
    found = _VERSION.search(version)
    return (int(found[1]), int(found[2]), int(found[3] or 0)) if found else (0, 0, 0)


def _format_version(number: tuple[int, int, int]) -> str:
    return ".".join(map(str, number))

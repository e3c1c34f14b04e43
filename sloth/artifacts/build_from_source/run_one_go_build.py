"""Runs one `go build`: estimates its work, reports its progress, and quotes its output after a failure."""

from __future__ import annotations

import logging
import os
import signal
import subprocess
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from sloth.artifacts.build_from_source.find_go_toolchain import Toolchain
from sloth.artifacts.build_from_source.list_go_mod_files import DEFAULT
from sloth.artifacts.build_progress import BuildProgress
from sloth.artifacts.disk_full import build_disk_full_error, reports_full_disk
from sloth.errors import MachinesError

log = logging.getLogger(__name__)
_KEPT_LINES = 40  # last lines of a failed build
_SECONDS_PER_BYTE = 5.7e-6  # CPU seconds that compiling a byte of source takes (docs/benchmarks.md says on what)
_LINK_SECONDS = 3.0  # CPU seconds that linking a program takes, of which Go prints nothing
# Nobody debugs these programs: the linker throws away what the compiler would take a sixth of its time to write.
_PLAIN = "-gcflags=all=-dwarf=false"
_FILES = '{{.ImportPath}}\t{{.Stale}}\t{{.Dir}}\t{{join .GoFiles "\t"}}'


@dataclass(frozen=True, kw_only=True)
class Build:
    """One `go build` of main packages from one module directory."""

    title: str
    source: Path
    packages: tuple[str, ...]
    tags: str
    ldflags: str
    arch: str
    system: str = "linux"
    module_file: str = DEFAULT

    @property
    def cost_name(self) -> str:
        """The build's key in costs.json, such as `containerd` or `containerd/kubernetes-1.37.mod`."""
        return self.source.name if self.module_file == DEFAULT else f"{self.source.name}/{self.module_file}"

    def command(self, go: str, verb: str, *words: str) -> list[str]:
        """Return `go VERB` for the packages, with the flags that affect compilation."""
        flags = [*words, "-trimpath", _PLAIN, *([f"-tags={self.tags}"] if self.tags else [])]
        if self.module_file != DEFAULT:
            flags.append(f"-modfile={self.module_file}")
        if not is_test_binary(self.packages[0]):
            return [go, verb, *flags, *self.packages]
        start = ("test", "-c", "-vet=off") if verb == "build" else (verb, "-test")
        return [go, *start, *flags, *(package.removesuffix(".test") for package in self.packages)]


def is_test_binary(package: str) -> bool:
    """Return whether `package` has the form `PACKAGE.test`, Go's name for the program with a package's tests."""
    return package.endswith(".test")


@dataclass(frozen=True, kw_only=True)
class WorkEstimate:
    """Estimated CPU seconds: each package that is not in Go's cache, and linking."""

    packages: Mapping[str, float]
    linking: float

    @property
    def total(self) -> float:
        return sum(self.packages.values()) + self.linking


def estimate_work(build: Build, toolchain: Toolchain, folders: set[str]) -> WorkEstimate:
    """Estimate the remaining work of a build, and download missing modules. Raises MachinesError.

    `folders` holds the packages that earlier builds of this run compile. The packages of this build are added to `folders`.
    """
    out, problem = _run_go_list(build, toolchain, {})
    if problem:
        raise problem
    return _estimate_from_file_sizes(build, out, folders)


def estimate_work_offline(build: Build, toolchain: Toolchain, folders: set[str]) -> WorkEstimate | None:
    """Return the remaining work without network access; None if modules are missing."""
    out, problem = _run_go_list(build, toolchain, {"GOPROXY": "off"})
    return None if problem else _estimate_from_file_sizes(build, out, folders)


def _run_go_list(build: Build, toolchain: Toolchain, settings: Mapping[str, str]) -> tuple[str, MachinesError | None]:
    command = build.command(toolchain.command, "list", "-deps", "-f", _FILES)
    with _start_go_process(command, build, toolchain, stdout=subprocess.PIPE, settings=settings) as process:
        out, err = process.communicate()
    return out, _explain_build_failure(build, process.returncode, err) if process.returncode else None


def _estimate_from_file_sizes(build: Build, listed: str, folders: set[str]) -> WorkEstimate:
    """Estimate the compile time from the size of the source files."""
    packages = {}
    for line in listed.splitlines():
        name, stale, folder, *files = line.split("\t")
        if stale == "true" and folder not in folders:
            folders.add(folder)
            packages[name] = _SECONDS_PER_BYTE * sum((Path(folder) / file).stat().st_size for file in files if file)
    return WorkEstimate(packages=packages, linking=_LINK_SECONDS * len(build.packages))


def run_build(build: Build, toolchain: Toolchain, target: Path, bar: BuildProgress, work: WorkEstimate) -> None:
    """Build into the folder `target`. Raises MachinesError."""
    command = build.command(toolchain.command, "build", "-v", f"-ldflags={build.ldflags}", "-o", f"{target}/")
    last: deque[str] = deque(maxlen=_KEPT_LINES)
    with _start_go_process(command, build, toolchain) as process:
        for line in map(str.strip, process.stderr or ()):
            if " " in line:
                last.append(line)
            else:  # the name of a package, as its compilation begins
                bar.add(work.packages.get(line, 0), f"{build.title}: {line}")
        code = process.wait()
    if code:
        raise _explain_build_failure(build, code, "\n".join(last))
    bar.add(work.linking, build.title)


@contextmanager
def _start_go_process(
    command: Sequence[str],
    build: Build,
    toolchain: Toolchain,
    stdout: int = subprocess.DEVNULL,
    settings: Mapping[str, str] | None = None,
) -> Iterator[subprocess.Popen[str]]:
    """Start a process in its own process group, which ends with the `with` block."""
    log.debug("run %s in %s", command, build.source)
    env = {**toolchain.environment(build.arch), "GOOS": build.system, **(settings or {})}
    process = subprocess.Popen(
        command,
        cwd=build.source,
        env=env,
        text=True,
        errors="replace",
        start_new_session=True,
        stdin=subprocess.DEVNULL,
        stdout=stdout,
        stderr=subprocess.PIPE,
    )
    try:
        with process:
            try:
                yield process
            except BaseException:
                os.killpg(process.pid, signal.SIGTERM)
                raise
    except ProcessLookupError:
        log.debug("%s had ended", command[0])


_NO_PROXY = ("cannot reach a Go module proxy", "set GOPROXY to a Go module proxy that this machine can reach")
_CAUSES = {  # what is in Go's words: what that means, and what to do
    "signal: killed": ("out of memory", "compile one package at a time, then run the command again: export GOMAXPROCS=1"),
    "x509: ": ("Go does not trust the module proxy's certificate", "add your network's CA to this machine's trust store"),
    "dial tcp": _NO_PROXY,
    "no such host": _NO_PROXY,
    "i/o timeout": _NO_PROXY,
    "connection refused": _NO_PROXY,
}


def _explain_build_failure(build: Build, code: int, text: str) -> MachinesError:
    if reports_full_disk(text):
        return build_disk_full_error(text[-4000:])
    known = (cause for words, cause in _CAUSES.items() if words in text)
    why, hint = next(known, (f"Go failed with exit code {code}", "run it again with --debug for the full output"))
    return MachinesError(
        "artifacts/build-failed",
        f"cannot build {build.title}: {why}",
        detail=text[-4000:],
        where=str(build.source),
        hint=hint,
    )

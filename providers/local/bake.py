"""Builds node images: copies binaries into the image, and unpacks container images into containerd's store.

The build runs in one container that lives as long as its stdin is open. When this process exits or is killed, the container stops
and Docker removes the container and its volume.
"""

from __future__ import annotations

import os
import subprocess
import tarfile
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from importlib.resources import files
from importlib.resources.abc import Traversable
from pathlib import Path
from typing import IO

from sloth.api import Artifact, MachinesError, mark_delivered, stretched

from .docker import Docker, failure
from .labels import IMAGE, MODE
from .packages import Reporter, text
from .profile import CAPABILITIES, PRIVILEGED, run_options

ENTRYPOINT = "/usr/local/sbin/sloth-node"
_LABEL = "sloth.bake"
_BUILD_TIMEOUT = 900.0  # seconds for one import or commit on a slow disk


@dataclass(frozen=True)
class BuildContainer:
    """A running build container."""

    docker: Docker
    name: str

    def put(self, entries: Iterable[tuple[str, Path | Traversable, int]]) -> None:
        """Copy files (target path, source, mode) into the container as one stream."""
        command = ("cp", "-", f"{self.name}:/")
        with self.docker.open(*command) as process:
            _write_tar(process.stdin, entries)
            _, error = process.communicate(timeout=stretched(_BUILD_TIMEOUT))
        if process.returncode != 0:
            raise failure(command, error.decode(errors="replace"))

    def run(self, program: str) -> None:
        """Run a shell program of templates/node in the container. Its text is passed over stdin."""
        self.docker.call("exec", "-i", self.name, "sh", "-s", stdin=text(program).encode(), timeout=_BUILD_TIMEOUT)

    def load(self, image: Artifact, archive: Path) -> None:
        """Import one image archive; its layers are deleted after unpacking."""
        with archive.open("rb") as stream:
            self.docker.call(
                "exec",
                "-i",
                self.name,
                "ctr",
                "-n",
                "k8s.io",
                "images",
                "import",
                "--local",
                "--discard-unpacked-layers",
                "-",
                stdin=stream,
                timeout=_BUILD_TIMEOUT,
            )
        self.docker.call("exec", self.name, "sh", "-c", mark_delivered(image))
        known = self.docker.call("exec", self.name, "ctr", "-n", "k8s.io", "images", "ls", "-q").split()
        if image.ref not in known:
            raise MachinesError(
                "local/image-name",
                f"the archive of image `{image.name}` does not contain `{image.ref}`",
                detail=f"{archive}\nheld: {' '.join(known)}",
                hint=f"recreate the archive: rm {archive}",
            )


def bake(docker: Docker, base: str, ref: str, goods: Sequence[tuple[Artifact, Path]], *, key: str, report: Reporter) -> None:
    """Build the image `ref` from `base` with the artifacts in `goods`. The tag is set last. Raises MachinesError."""
    sweep(docker)
    mode = probe_mode(docker, base)
    total = float(sum(artifact.size for artifact, _ in goods)) + 1
    with _start_build_container(docker, base, mode) as oven:
        report("node image: set up", 0, total)
        oven.put([(path, source, 0o644) for path, source in tree(files("sloth.templates") / "node" / "files")])
        oven.run("setup.sh")
        _install_artifacts(oven, goods, report, total)
        report("node image: save", total - 1, total)
        docker.call(
            "commit",
            "--change",
            f'ENTRYPOINT ["{ENTRYPOINT}"]',
            "--change",
            "CMD []",
            "--change",
            "ENV container=docker",
            "--change",
            f"LABEL {IMAGE}={key} {MODE}={mode} {_LABEL}=",
            oven.name,
            ref,
            timeout=_BUILD_TIMEOUT,
        )
    report("node image: ready", total, total)


def _install_artifacts(oven: BuildContainer, goods: Sequence[tuple[Artifact, Path]], report: Reporter, total: float) -> None:
    binaries = [(artifact, path) for artifact, path in goods if artifact.kind == "binary"]
    images = [(artifact, path) for artifact, path in goods if artifact.kind == "image"]
    report(f"node image: {len(binaries)} binaries", 0, total)
    oven.put([(artifact.path, path, 0o755) for artifact, path in binaries])
    done = float(sum(artifact.size for artifact, _ in binaries))
    # K3s and RKE2 bring their own containerd, so their nodes import the images of addons themselves.
    can_import = any(artifact.name == "ctr" for artifact, _ in binaries)
    if not images or not can_import:
        return
    oven.run("containerd.sh")
    for artifact, path in images:
        report(f"node image: {artifact.ref}", done, total)
        oven.load(artifact, path)
        done += artifact.size
    oven.run("pack.sh")


def probe_mode(docker: Docker, image: str) -> str:
    """Return `privileged` if Docker can run privileged containers, else `capabilities`."""
    done = docker.attempt("run", "--rm", *run_options(PRIVILEGED), "--entrypoint", "true", image)
    return PRIVILEGED if done.returncode == 0 else CAPABILITIES


def sweep(docker: Docker) -> None:
    """Remove the build containers of dead processes. Such a container remains only if Docker itself was stopped meanwhile."""
    for row in docker.rows("ps", "--all", "--filter", f"label={_LABEL}", id=".ID", owner=f'(.Label "{_LABEL}")'):
        if row["owner"] and not _is_owner_alive(row["owner"]):
            docker.attempt("rm", "--force", "--volumes", row["id"])


def tree(root: Traversable, prefix: str = "") -> Iterator[tuple[str, Traversable]]:
    """All files below `root` with their relative paths."""
    for entry in root.iterdir():
        path = f"{prefix}/{entry.name}"
        if entry.is_dir():
            yield from tree(entry, path)
        else:
            yield path, entry


@contextmanager
def _start_build_container(docker: Docker, base: str, mode: str) -> Iterator[BuildContainer]:
    name = f"sloth-bake-{os.getpid()}-{time.monotonic_ns() % 10**9}"
    command = (
        "run", "--rm", "--interactive", "--name", name, "--label", f"{_LABEL}={_get_process_label()}", *run_options(mode),
        "--network", "none", "--tmpfs", "/run", "--mount", "type=volume,dst=/bake", "--entrypoint", "cat", base,
    )  # fmt: skip
    with docker.open(*command) as process:
        _wait_running(docker, name, process, command)
        yield BuildContainer(docker, name)


def _wait_running(docker: Docker, name: str, process: subprocess.Popen[bytes], command: tuple[str, ...]) -> None:
    deadline = time.monotonic() + stretched(60)
    while docker.attempt("exec", name, "true").returncode != 0:
        if process.poll() is not None or time.monotonic() > deadline:
            error = process.stderr.read() if process.poll() is not None and process.stderr else b"no start within 60 s"
            raise failure(command, error.decode(errors="replace"), "the container that builds the node image does not start")
        time.sleep(0.1)


def _write_tar(stream: IO[bytes] | None, entries: Iterable[tuple[str, Path | Traversable, int]]) -> None:
    try:
        with tarfile.open(fileobj=stream, mode="w|", bufsize=1 << 20) as tar:
            for target, source, mode in entries:
                with source.open("rb") as content:
                    info = tarfile.TarInfo(target.lstrip("/"))
                    info.size, info.mode = content.seek(0, os.SEEK_END), mode
                    content.seek(0)
                    tar.addfile(info, content)
    except BrokenPipeError:
        return  # the command ended early; its own words are the better error


def _get_process_label() -> str:
    return f"{os.uname().nodename}:{os.getpid()}"


def _is_owner_alive(owner: str) -> bool:
    host, _, pid = owner.rpartition(":")
    if host != os.uname().nodename or not pid.isdigit():
        return True  # made on another machine: not ours to judge
    try:
        os.kill(int(pid), 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return True

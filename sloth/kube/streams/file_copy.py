"""Implements the parts of a file copy to or from a container's `tar` that the sync and the async client share."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from sloth.errors import ConnectError, KubernetesError, SlothError, UsageError
from sloth.kube.streams.exec_protocol import STDOUT
from sloth.kube.streams.safe_extract import Extraction
from sloth.kube.streams.tar_reader import TarReader
from sloth.kube.streams.tar_writer import Pack
from sloth.kube.streams.websocket_channels import Piece
from sloth.model.text_formatting import make_printable

Progress: TypeAlias = Callable[[int], None]
"""Called with the bytes that have been copied so far, often."""

_MAX_STDERR_BYTES = 4096  # bytes of what tar says that are kept
_REMOTE = re.compile(r"(?:(?P<namespace>[a-z0-9][-a-z0-9]*)/)?(?P<pod>[a-z0-9][-a-z0-9.]*):(?P<path>.*)", re.S)
_NO_PRESERVE = ("--no-same-permissions", "--no-same-owner")
_CHANGED = re.compile(rb"changed as we read it|removed before we read it")


@dataclass(frozen=True, slots=True)
class Copied:
    """The result of a copy. `left_out` lists the names that were not copied, each with the reason."""

    files: int
    bytes: int
    left_out: tuple[tuple[str, str], ...] = ()


def split_container_path(path: str) -> tuple[str, str]:
    """Split a container path into its directory and its last component. Raises UsageError if the path is empty or invalid."""
    if not path or "\0" in path:
        raise UsageError("kube/copy-path", "the path in the pod is missing", hint="fill in `sloth kube cp POD:/PATH LOCAL`")
    folder, name = posixpath.split(posixpath.normpath(path))
    if name == "..":
        raise UsageError("kube/copy-path", f"{path} leads out of its directory", hint="name the directory itself")
    if path.endswith("/."):  # the contents of the folder, as for `cp -r`
        return posixpath.normpath(path), "."
    return folder or ".", name or "."


def parse_copy_paths(source: str | Path, target: str | Path) -> tuple[str, str, str | None, Path]:
    """Return the pod, the path in the pod, the namespace (if given) and the local path of a copy. Raises UsageError."""
    away, here = (target, source) if isinstance(source, Path) else (source, target)
    found = None if isinstance(away, Path) else _REMOTE.fullmatch(away)
    if found is None or not isinstance(here, Path):
        raise UsageError(
            "kube/copy-path",
            "one of the two paths is in a pod, the other is on this machine",
            hint='cp(Path("page.html"), "web-0:/srv/"), or the other way round',
        )
    return found["pod"], found["path"], found["namespace"], here


class Fetch:
    """A copy from a container: run `command`, pass its output to `take`, and pass its exit code to `finish`."""

    def __init__(self, source: str, target: Path, *, follow: bool, progress: Progress | None) -> None:
        folder, name = split_container_path(source)
        # `./` before the name: one that begins with a dash is no option then.
        self.command = ["tar", "-c", *(["-h"] if follow else []), "-f", "-", "-C", folder, f"./{name}"]
        self.source, self.progress = source, progress
        if target.is_dir():
            target = target / (name if name != "." else "")
        self._untar, self._stderr = TarReader(), bytearray()
        whole = target.absolute()
        if not whole.parent.is_dir():
            raise UsageError("kube/copy-path", f"the directory {whole.parent} does not exist", hint=f"mkdir -p {whole.parent}")
        self.extraction = Extraction(whole.parent, whole.name, name)

    def take(self, piece: Piece) -> None:
        """Process one piece of tar's output. Raises KubernetesError."""
        if piece.channel != STDOUT:
            self._stderr += piece.data[: max(0, _MAX_STDERR_BYTES - len(self._stderr))]
            return
        for received in self._untar.feed(piece.data):
            self.extraction.take(received)
        if self.progress:
            self.progress(self.extraction.bytes)

    def finish(self, code: int) -> Copied:
        """Check tar's exit code, complete the extraction, and return what was copied. Raises KubernetesError."""
        moving = code == 1 and _CHANGED.search(self._stderr)
        if code and not moving:
            raise build_tar_error(self.source, code, bytes(self._stderr))
        self._untar.finish()
        self.extraction.finish()
        notes = [(self.source, line) for line in sanitize_output(bytes(self._stderr)).splitlines()] if moving else []
        return Copied(self.extraction.files, self.extraction.bytes, (*self.extraction.left_out, *notes))


class CopyToContainer:
    """A copy to a container: run `command` with `blocks` as input. The command `ask` tests whether the target is a directory."""

    def __init__(self, source: str | Path, target: str, *, follow: bool, preserve: bool = True) -> None:
        contents, source = isinstance(source, str) and posixpath.basename(source) == ".", Path(source)
        if not source.exists() and not source.is_symlink():
            raise UsageError("kube/copy-path", f"{source} does not exist", hint=f"ls -ld {source.parent}")
        self.source, self.target = source, target
        self._name = "." if contents else source.resolve().name if source.name in ("", "..") else source.name
        self._above, self._last = split_container_path(target)
        self.command = ["tar", "-x", *([] if preserve else _NO_PRESERVE), "-f", "-", "-C", self._above]
        # A target of `/` or `.` is a folder, and so is what is written like one.
        self.ask = [] if target.endswith("/") or self._last == "." else ["test", "-d", target]
        self._pack = Pack(source, "", follow=follow)
        self._stderr = bytearray()

    def blocks(self, progress: Progress | None, *, folder: bool) -> Iterator[bytes]:
        """Yield the tar stream. With `folder`, the target is a directory and the copy goes into it. Raises UsageError."""
        self._pack.name = f"./{self._last}/{self._name}" if folder else f"./{self._last}"
        for block in self._pack:
            yield block
            if progress:
                progress(self._pack.bytes)

    def take(self, piece: Piece) -> None:
        """Store one piece of tar's output, for error messages."""
        self._stderr += piece.data[: max(0, _MAX_STDERR_BYTES - len(self._stderr))]

    def idle(self) -> None:
        """Handle a stalled or lost connection. Raises KubernetesError if tar has printed an error before.

        The kubelet and containerd may never report the end of a command that did not read all of its input (seen with kubelet
        1.36.3 and containerd 2.4.2; kubectl waits forever).
        """
        if self._stderr:
            raise build_tar_error(self.target, 0, bytes(self._stderr))

    def finish(self, code: int) -> Copied:
        """Check tar's exit code, and return what was copied. Raises KubernetesError."""
        if code:
            raise build_tar_error(self.target, code, bytes(self._stderr))
        return Copied(self._pack.files, self._pack.bytes, tuple(self._pack.left_out))


def sanitize_output(text: bytes) -> str:
    """Decode the output of a container's program, and make the text safe to print in a terminal."""
    return "\n".join(make_printable(line) for line in text.decode("utf-8", "replace").splitlines())


def build_tar_error(path: str, code: int, text: bytes) -> KubernetesError:
    """Build the error for a failure of `tar` in the container."""
    return KubernetesError(
        "kube/copy-failed",
        f"`tar` in the container failed with exit code {code}" if code else "`tar` in the container stopped responding",
        detail=sanitize_output(text) or path,
        hint=f"fill in `sloth kube exec POD -- ls -ld {path}`",
    )


def explain_copy_error(error: SlothError, pod: str, sending: CopyToContainer | None = None) -> SlothError:
    """Return a more specific error for a failed copy: usually `tar` is missing. Tar's own message beats a connection error."""
    if sending and isinstance(error, ConnectError):
        try:
            sending.idle()
        except KubernetesError as reason:
            return reason
    if error.code == "kube/no-program":
        return KubernetesError(
            "kube/no-tar",
            f"the container of {pod} has no `tar`, which copies are made with",
            detail=error.detail,
            hint=f"fill in `sloth kube exec {pod} -- cat /PATH > FILE`",
        )
    if isinstance(error, ConnectError) and error.code == "kube/stream-cut":
        return ConnectError(error.code, f"the copy was cut off: {error.summary}", detail=error.detail, hint="copy it again")
    return error

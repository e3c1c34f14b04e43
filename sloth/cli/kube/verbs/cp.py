"""`sloth kube cp`: files to and from a container."""

from __future__ import annotations

import re
import sys
import time
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.errors import ConnectError
from sloth.model.common_command_options import Outcome
from sloth.model.text_formatting import pluralize

if TYPE_CHECKING:
    from sloth.kube.streams.file_copy import Copied, Progress

_REMOTE = re.compile(r"(?:(?P<namespace>[a-z0-9][-a-z0-9]*)/)?(?P<pod>[a-z0-9][-a-z0-9.]*):(?P<path>.*)", re.S)
_EVERY = 0.2  # seconds between two updates of the progress


@verb("cp", "sloth kube cp web-0:/var/log/app.log app.log", "sloth kube cp site shop/web-0:/srv")
def cp(
    target: KubeTarget,
    source: Annotated[str, Argument("SOURCE", "PATH on this machine, or [NAMESPACE/]POD:PATH.")],
    destination: Annotated[str, Argument("DESTINATION", "The same. One of the two paths is in a pod.")],
    *,
    container: Annotated[str, Option("--container", "-c", help="Container.")] = "",
    follow: Annotated[bool, Option("--dereference", "-L", help="Copy the files that links point to, not the links.")] = False,
    no_preserve: Annotated[bool, Option("--no-preserve", help="In the container, modes and owner are its defaults.")] = False,
    retries: Annotated[int, Option("--retries", help="Copy again so many times if the connection breaks; -1 for ever.")] = 0,
) -> Outcome:
    """Copy a file or folder to or from a container. The container needs `tar`."""
    attempt = partial(copy_files, target, source, destination, container=container, follow=follow, preserve=not no_preserve)
    while retries:
        try:
            return attempt()
        except ConnectError as error:
            target.say(f"{error.summary}; copying again")
            retries -= 1
            time.sleep(1)
    return attempt()


def copy_files(
    target: KubeTarget, source: str, destination: str, *, container: str, follow: bool, preserve: bool = True
) -> Outcome:
    """Copy a file or directory to or from a container, for `sloth kube cp`. Raises SlothError."""
    from sloth.errors import UsageError

    away, back = _REMOTE.fullmatch(destination), _REMOTE.fullmatch(source)
    found = away or back
    if not (source and destination):
        raise UsageError("kube/copy-path", "a path is empty", hint="fill in `sloth kube cp FILE POD:/PATH`")
    if found is None or (away and back):
        raise UsageError(
            "kube/copy-path", "exactly one of the two paths must be in a pod", hint="fill in `sloth kube cp FILE POD:/PATH`"
        )
    progress = _Progress()
    with target.client() as client:
        pod, path, space = found["pod"], found["path"], found["namespace"]
        if away:
            done = client.copy_to(
                pod, source, path, space, container=container, follow=follow, preserve=preserve, progress=progress.shown
            )
        else:
            if not preserve:
                target.say("--no-preserve has no effect on a copy from a container")
            done = client.copy_from(
                pod, path, Path(destination), space, container=container, follow=follow, progress=progress.shown
            )
    progress.end()
    return _report_copy(done)


def _report_copy(done: Copied) -> Outcome:
    """The result of a copy; the exit code is 15 if files were left out."""
    from sloth.model.text_formatting import make_printable

    for name, why in done.left_out:
        sys.stderr.write(f"left out: {make_printable(name)}: {make_printable(why)}\n")
    text = f"{pluralize(done.files, 'file')}, {format_byte_size(done.bytes)}"
    return Outcome("KubeCopy", text=text, exit=15 if done.left_out else 0)


def format_byte_size(count: int) -> str:
    """Format a number of bytes for people, such as `1.5 MB`."""
    if count < 1000:
        return f"{count} B"
    number, units = count / 1000, ["kB", "MB", "GB", "TB"]
    while number >= 1000 and len(units) > 1:
        number /= 1000
        units.pop(0)
    return f"{number:.1f} {units[0]}"


class _Progress:
    """Shows the progress of a copy on one line of the terminal."""

    def __init__(self) -> None:
        self.shown: Progress | None = self._print_progress if sys.stderr.isatty() else None
        self._begin = self._last = time.monotonic()

    def _print_progress(self, count: int) -> None:
        now = time.monotonic()
        if now - self._last >= _EVERY:
            self._last = now
            sys.stderr.write(f"\r{format_byte_size(count)}, {format_byte_size(int(count / (now - self._begin)))}/s\x1b[K")
            sys.stderr.flush()

    def end(self) -> None:
        """Clear the line."""
        if self.shown:
            sys.stderr.write("\r\x1b[K")

"""Wraps every script that sloth runs on a node in markers, which separate the script's output from the login shell's.

sshd starts commands through the user's login shell, which may be of any family, print what it likes, and change the exit code.
So that shell gets only the word `sh`, the script follows on stdin, and the node answers on stdout between random marks:

    (noise) MARK begin  OUTPUT  MARK end  STDERR  MARK exit CODE  [SHA-256 of OUTPUT]  MARK over (noise)
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Callable
from dataclasses import dataclass

_TAIL = 1 << 16  # bytes kept of the noise, and of the script's stderr
# A login script that asks a question takes an empty line, not a part of the script.
_PADDING = b"\n" * 16
# The braces make `sh` read all of it first: a script that arrives in part does not start.
# Descriptor 3 is the channel's input, 4 its output.
_OPENING = """{
_script() {
sh -s -- "$@" 4>&- 5>&- <<'@MARK@'
{
"""
_CLOSING = """
} <&3 3<&-
@MARK@
printf '\\n%s exit %s\\n' @MARK@ $? >&2
}
exec 3<&0 4>&1
printf '%s begin\\n' @MARK@
_trailer=$(@RUN@)
printf '%s end\\n%s\\n%s over\\n' @MARK@ "$_trailer" @MARK@
exit
}
"""
_RUN = '_script "$@" 2>&1 >&4'
# tee opens our own pipe, because the channel may be a socket. If it fails, the digest cannot match.
_RUN_WITH_DIGEST = '{ { _script "$@" | tee /dev/fd/5 >&4 || echo failed; } 5>&1 | sha256sum; } 2>&1'


@dataclass(frozen=True, kw_only=True)
class Outcome:
    """How a script ended. `sha256` is the digest of its output as the node computed it, if one was asked for."""

    exit: int
    err: bytes
    sha256: str


class Frame:
    """Wraps one script, and passes its output, and nothing else, to `sink`."""

    def __init__(self, script: bytes, sink: Callable[[bytes], None], *, digest: bool = False) -> None:
        mark = secrets.token_hex(16)
        closing = _CLOSING.replace("@RUN@", _RUN_WITH_DIGEST if digest else _RUN).replace("@MARK@", mark)
        self.program = _PADDING + _OPENING.replace("@MARK@", mark).encode() + script + closing.encode()
        self.begun = False
        self.outcome: Outcome | None = None
        self.noise = b""  # the end of what the login printed
        self.noise_size = 0
        self._mark = mark.encode()
        self._trailer = b""
        self._pending = b""
        # The parts that are still to come: the mark that ends each, and who takes its bytes.
        self._parts: list[tuple[bytes, Callable[[bytes], None]]] = [
            (self._mark + b" begin\n", self.add_noise),
            (self._mark + b" end\n", sink),
            (self._mark + b" over\n", self._add_trailer),
        ]

    def feed(self, data: bytes) -> None:
        """Process the next bytes of the channel's stdout."""
        data = self._pending + data
        while self._parts:
            boundary, take = self._parts[0]
            content, found, rest = data.partition(boundary)
            if not found:
                certain = len(data) - _count_partial_boundary(data, boundary)
                self._pending = data[certain:]
                take(data[:certain])
                return
            take(content)
            self._parts.pop(0)
            self.begun = True
            data = rest
        self._pending = b""
        self.add_noise(data)
        self.outcome = self._parse_trailer()

    def add_noise(self, data: bytes) -> None:
        """Store output that does not come from the script, such as messages of the login shell."""
        self.noise = (self.noise + data)[-_TAIL:]
        self.noise_size += len(data)

    def _add_trailer(self, data: bytes) -> None:
        self._trailer = (self._trailer + data)[-_TAIL:]

    def _parse_trailer(self) -> Outcome | None:
        status = re.search(rb"\n" + self._mark + rb" exit (\d+)\n", self._trailer)
        if status is None:
            return None
        digest = re.search(rb"[0-9a-f]{64}", self._trailer[status.end() :])
        return Outcome(exit=int(status[1]), err=self._trailer[: status.start()], sha256=digest[0].decode() if digest else "")


def _count_partial_boundary(data: bytes, boundary: bytes) -> int:
    """Count the last bytes of `data` that may be the beginning of `boundary`."""
    return next((size for size in range(len(boundary) - 1, 0, -1) if data.endswith(boundary[:size])), 0)

"""Implements the hash chain of the audit log without file access: each line holds its own hash and the previous line's.

A line is a JSON object whose last two fields are `prev` and `hash`. `hash` is the SHA-256 of the line's bytes before that field,
so any change is detected, even in white space.

Three events describe the log itself. `torn` has the digest of the preceding text that a crash left half written. `gap` says that
the log was found truncated or changed. `opened` begins a file.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

ZERO_HASH = "0" * 64
"""What stands in place of a hash before the first line."""

_LINE = re.compile(rb'(\{"seq":(\d+),.*,"prev":"([0-9a-f]{64})"),"hash":"([0-9a-f]{64})"\}', re.DOTALL)


@dataclass(frozen=True, slots=True)
class ChainPosition:
    """A position in the log: the number and the hash of a line. `seq` 0 is the position before the first line."""

    seq: int = 0
    hash: str = ZERO_HASH


START = ChainPosition()


@dataclass(frozen=True, slots=True)
class Finding:
    """The first altered line of the log, given by file and 1-based line number."""

    file: str
    line: int
    why: str


def sealed(entry: Mapping[str, Any], before: ChainPosition) -> tuple[bytes, ChainPosition]:
    """Encode the entry as the line that follows `before`. Return the line, including its newline, and its position."""
    body = json.dumps({"seq": before.seq + 1, **entry, "prev": before.hash}, separators=(",", ":"), ensure_ascii=True)
    open_end = body[:-1].encode()
    digest = hashlib.sha256(open_end).hexdigest()
    return open_end + f',"hash":"{digest}"}}\n'.encode(), ChainPosition(before.seq + 1, digest)


def verify_line_hash(line: bytes) -> ChainPosition | None:
    """Return the position of a line (given without its newline) if the line matches its own hash, otherwise None."""
    found = _LINE.fullmatch(line)
    if not found or hashlib.sha256(found[1]).hexdigest().encode() != found[4]:
        return None
    return ChainPosition(int(found[2]), found[4].decode())


def read_previous_hash(line: bytes) -> str:
    """Return the previous line's hash as stored in `line`, or "" if the line is malformed."""
    found = _LINE.fullmatch(line)
    return found[3].decode() if found else ""


def build_torn_line_entry(fragment: bytes) -> dict[str, Any]:
    """Build the entry that acknowledges a half-written line before it."""
    return {"event": "torn", "bytes": len(fragment), "sha256": hashlib.sha256(fragment).hexdigest()}


class Verifier:
    """Verifies the lines of all files in order. `finding` is the first altered line, `at` the last valid position."""

    def __init__(self, begin: ChainPosition, head: ChainPosition) -> None:
        self.at, self._head = begin, head
        self._met = head == begin
        self._waiting: tuple[str, int, bytes] | None = None
        self.finding: Finding | None = None
        self.lines = self._number = 0

    def take(self, file: str, lines: Iterable[bytes]) -> None:
        """Verify the lines of one file, given without their newlines."""
        for number, line in enumerate(lines, 1):
            if self.finding:
                return
            self.lines, self._number = self.lines + 1, number
            self._verify_line(file, number, line)

    def _verify_line(self, file: str, number: int, line: bytes) -> None:
        mark = verify_line_hash(line)
        if self._waiting:
            first, at, fragment = self._waiting
            if not (mark and self._is_next_line(line, mark) and _acknowledges_fragment(line, fragment)):
                self.finding = Finding(first, at, "it is not as it was written")
                return
            self._waiting = None
        if mark is None:
            self._waiting = (file, number, line)  # a crash may have cut it short; the next line tells
        elif not self._is_next_line(line, mark):
            self.finding = Finding(file, number, f"it does not follow line {self.at.seq} of the log: lines are missing or moved")
        elif b'"event":"gap"' in line[:200]:
            self.finding = Finding(file, number, "sloth found here that lines before had been taken away or changed")
        else:
            self.at = mark
            self._met = self._met or mark == self._head

    def _is_next_line(self, line: bytes, mark: ChainPosition) -> bool:
        return mark.seq == self.at.seq + 1 and read_previous_hash(line) == self.at.hash

    def end(self, file: str) -> Finding | None:
        """Finish the verification after the last line, and return the first finding, if any. `file` is the last file."""
        if self._waiting and not self.finding:
            self.finding = Finding(self._waiting[0], self._waiting[1], "it is not as it was written")
        if not self.finding and not self._met:
            lost = self._head.seq - self.at.seq
            why = f"the last {lost} lines are missing" if lost > 0 else "the log is not the one that its head file tells of"
            self.finding = Finding(file, self._number + 1, why)
        return self.finding


def _acknowledges_fragment(line: bytes, fragment: bytes) -> bool:
    parsed = json.loads(line)
    return {key: parsed.get(key) for key in ("event", "bytes", "sha256")} == build_torn_line_entry(fragment)

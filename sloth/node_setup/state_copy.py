"""Steps that read, lock and write the state replica on a control-plane node.

The file `state` has two lines: the `Head`, and the packed record with the engine's state.
`files.DIGEST` has the packed files of the spec, which change less often.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection
from dataclasses import dataclass
from functools import cache
from importlib.resources import files
from shlex import quote
from typing import Literal

from sloth.model.node_step_types import Ask, Feed, Result
from sloth.model.text_formatting import make_printable
from sloth.model.timeout_factor import stretched
from sloth.node_setup.node_markers import mark_path
from sloth.node_setup.track_and_undo_host_changes import FOLDER as INVENTORY

FOLDER = "/var/lib/sloth/state-copy"
STATE_FILE = "state"
LOCK_FILE = "/run/sloth-state.lock"  # not on the disk, which may be full
TITLE = "sync the state"
_API_TIMEOUT_SECONDS = 10.0  # seconds, after which the API counts as down
_HEAD = re.compile(r"([0-9a-f]+) ([0-9]{1,9}) ([0-9a-f]+)( .*)?")
Action = Literal["look", "lock", "take_lease", "store_files", "store", "free_lease", "unlock", "reserve", "unreserve"]


@dataclass(frozen=True)
class Head:
    """Identifies the version of a node's state replica. `run` is empty if the node has no replica."""

    run: str = ""
    saves: int = 0
    digest: str = ""  # of the record

    def __str__(self) -> str:
        return f"{self.run} {self.saves} {self.digest}"


@dataclass(frozen=True, kw_only=True)
class Report:
    """A node's report on its state replica and its lock."""

    head: Head
    files: frozenset[str]  # digests
    holder: str  # describes another computer that has the lock
    has_lease: bool
    write_error: str
    is_reserved: bool  # another run has lent the lock to the autoscaler


@dataclass(frozen=True, kw_only=True)
class Caller:
    """Builds the steps with which one run reads, locks and writes state replicas."""

    computer: str
    description: str
    expiry: float  # seconds
    kubectl: str = ""
    evicts: bool = False  # whoever the Lease names counts as gone
    borrows: bool = False  # a reservation does not stop this run

    def look(self) -> Ask:
        """Return the read-only step that inspects the node's state replica. It can be part of any batch."""
        return Ask(title=TITLE, run=self._render(actions="look"), check=False)

    def call(self, *actions: Action, data: bytes = b"", known: Collection[str] = (), name: str = "") -> Feed:
        """Return a step that runs `actions` on the replica. It runs outside batches, which wait for each other on a node."""
        possible = " ".join(action for action in actions if self.kubectl or not action.endswith("_lease"))
        text = self._render(actions=possible, sum=hashlib.sha256(data).hexdigest(), known=" ".join(known), name=name)
        return Feed(title=TITLE, run=text, data=data, check=False)

    def _render(self, **values: str) -> str:
        values |= {
            "owner": f"{self.computer} " + re.sub(r"[^\w @.,()`-]", "?", self.description, flags=re.ASCII),
            "expiry": f"{self.expiry:.0f}",
            "patience": f"{stretched(_API_TIMEOUT_SECONDS):g}",
            "kubectl": self.kubectl,
            "evicts": "yes" if self.evicts else "",
            "borrows": "yes" if self.borrows else "",
            "folder": FOLDER,
            "stamps": mark_path(""),
            "inventory": f"{INVENTORY}/list",
            "lock_file": LOCK_FILE,
        }
        return " ".join(f"{name}={quote(value)}" for name, value in values.items()) + f"\n(\n{_read_script()})"


def format_spec_archive_name(digest: str) -> str:
    """Return the name under which nodes keep the spec's files."""
    return f"files.{digest}"


def read_replica_file_step(name: str) -> Feed:
    """Return the step that prints the packed content of one of the state replica's files."""
    return Feed(title=TITLE, run=f"tail -n 1 {quote(f'{FOLDER}/{name}')}", secret=True, check=False)


def parse_report(result: Result) -> Report | None:
    """Parse a node's report on its state replica. Return None if the host is not a node, or if the script has failed."""
    values = dict(line.partition("=")[::2] for line in result.out.splitlines())
    if "head" not in values:
        return None
    head = _HEAD.fullmatch(values["head"])
    if values["head"] and not head:
        return None
    return Report(
        head=Head(head[1], int(head[2]), head[3]) if head else Head(),
        files=frozenset(key.removeprefix("files.") for key in values if key.startswith("files.")),
        holder=make_printable(values.get("holder", "")),
        has_lease="lease" in values,
        is_reserved="reserved" in values,
        write_error=make_printable(result.err.rpartition("\n")[2] or "it arrived damaged") if "unstored" in values else "",
    )


@cache
def _read_script() -> str:
    lines = files(__package__).joinpath("files/state-copy.sh").read_text(encoding="utf-8").splitlines(keepends=True)
    return "".join(line for line in lines if line.strip() and not line.startswith("#"))

"""Describes the planned outcome of one change in a fix."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass

import msgspec

from sloth.errors import UsageError
from sloth.fleet.changes.draft import Outcome, Step
from sloth.kube import AsyncClient


class Command(msgspec.Struct, frozen=True, kw_only=True):
    """A sloth command (`words`) and the command that resumes it after an interruption (`again`), both without `sloth`."""

    words: Sequence[str]
    again: Sequence[str] = ()
    files: Sequence[str] = ()  # of the spec; none: the record's
    folder: str = ""
    confirmed: Sequence[str] = ()  # digests of the questions that the plan has shown
    shown_losses: Sequence[str] | None = None  # digests of the only losses that it may cause
    basis: str = ""  # of spec and record before it began
    machines: Mapping[str, Sequence[str]] = {}  # the keys of nodes that it replaces
    spec_after: str = ""  # a digest of the spec that `again` may apply


@dataclass(frozen=True, kw_only=True)
class Part:
    """The planned outcome of one change.

    `marks` are fingerprints that change whenever the outcome changes; they may depend on Secrets. `carry_out` runs before
    `command`, and appends each changed object to its list argument, even if `carry_out` fails.
    """

    lines: Sequence[str]
    marks: Sequence[str]
    risks: Sequence[str] = ()
    price: str = ""
    steps: Sequence[Step] = ()
    carry_out: Callable[[AsyncClient, list[Outcome]], Awaitable[None]] | None = None
    find_pending: Callable[[], Awaitable[Sequence[str]]] | None = None  # after `carry_out`: pods that it has left without a node
    command: Command | None = None
    loses_data: bool = False  # by its command; steps have their own losses
    typed_name: str = ""  # what a person must type to approve it, in place of the cluster's name


def refuse_change(summary: str, detail: str = "") -> UsageError:
    return UsageError("assistant/bad-change", summary, detail=detail, hint="sloth ask help")

"""Defines the state's history of applied spec edits and secrets, which stops an outdated spec from reverting them."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace


@dataclass(frozen=True, kw_only=True)
class EditOrigin:
    """The version of the files from which an edit was applied. Commits are abbreviated."""

    written_at: float  # Unix seconds: the time of `commit`, or else of the files
    commit: str = ""  # contains the edit; "" if the edit was not committed
    earlier: tuple[str, ...] = ()  # the last commits before the edit, newest first


@dataclass(frozen=True, kw_only=True)
class SpecEdit:
    """The spec changes that one run has applied.

    If `former` is empty, the run changed nothing, but the run's commit may revert a commit that no run applied.
    """

    former: Mapping[str, str]  # path -> keyed digest of the value that it had; "" = none
    by: str  # user@host
    at: int  # Unix seconds
    folder: str  # of the spec; "" = it came from Git, the record or standard input
    is_foreign: bool = False  # this store has learnt of it from the cluster
    origin: EditOrigin | None = None  # unknown in a state of schema 1

    @property
    def id(self) -> str:
        return hashlib.sha256(repr((self.at, sorted(self.former.items()))).encode()).hexdigest()[:12]


@dataclass(frozen=True, kw_only=True)
class SecretHistory:
    """The values that one secret reference has had in the cluster."""

    digests: tuple[str, ...]  # keyed; the last one is that of the present value
    replaced_at: float = 0  # Unix seconds at which the run began that has replaced the value last


def mark_foreign_edits(edits: Sequence[SpecEdit], own: Sequence[SpecEdit] = ()) -> tuple[SpecEdit, ...]:
    """Mark the edits that were made with another state store. `own` lists the edits of this store."""
    return tuple(replace(edit, is_foreign=replace(edit, is_foreign=False) not in own) for edit in edits)

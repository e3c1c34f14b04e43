"""Tracks the sizes and locations that a cloud has refused for lack of capacity.

The refusals stay in the state until the machines exist or no choice is left, so that the next run or plan continues with the
remaining choices.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import NamedTuple

from sloth.clouds.match_pool_to_catalogue import Placement
from sloth.errors import MachinesError, SlothError
from sloth.model.saved_cluster_state import Record

_KEY = "refused"  # in what the record remembers of a provider


class Choice(NamedTuple):
    """A size in a location for one pool.

    Choices are per pool, because spot machines and placement groups have their own capacity.
    """

    pool: str
    size: str
    location: str

    @classmethod
    def of(cls, placement: Placement) -> Choice:
        """Read the choice of a placement."""
        return cls(placement["pool"], placement["size"], placement["location"])


class NoCapacity(MachinesError):
    """A cloud had no capacity for the nodes in `refused`. `waiting` lists those nodes and all others without a server."""

    def __init__(self, error: SlothError, *, provider: str, refused: Collection[str], waiting: Collection[str]) -> None:
        super().__init__(error.code, error.summary, hint=error.hint, detail=error.detail, where=error.where)
        self.provider = provider
        self.refused = refused
        self.waiting = waiting


def refused_choices(record: Record | None, provider: str) -> frozenset[Choice]:
    """Return the sizes and locations that the provider has refused, as stored in the record."""
    if record is None:
        return frozenset()
    return frozenset(Choice(*row) for row in record.providers.get(provider, {}).get(_KEY, ()))


def with_refused_choices(record: Record, provider: str, choices: Collection[Choice]) -> Record:
    """Return the record with the provider's refused sizes and locations replaced by `choices`."""
    memory = {key: value for key, value in record.providers.get(provider, {}).items() if key != _KEY}
    if choices:
        memory[_KEY] = [list(choice) for choice in sorted(choices)]
    return replace(record, providers={**record.providers, provider: memory})

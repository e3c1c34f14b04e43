"""Selects the store of records by address: an object store, a directory, or sloth's data directory."""

from __future__ import annotations

import os
from pathlib import Path

from sloth.contracts.state import StoredState
from sloth.errors import UsageError
from sloth.object_store.url import parse_url
from sloth.state.secrets_provider import keys_for


def _here(url: str) -> bool:
    """Whether no address is set. Raises UsageError for an empty variable.

    It usually comes from a missing CI secret: `up` would find no cluster in the local state and create a second one.
    """
    if not url and os.environ.get("SLOTH_STATE") == "":
        raise UsageError(
            "usage/state-url",
            "$SLOTH_STATE is set but empty",
            detail="sloth cannot tell where the state is",
            where="$SLOTH_STATE",
            hint="unset SLOTH_STATE",
        )
    return not url


def state_at(url: str, data: Path, cluster: str) -> StoredState:
    """State of one cluster at an address, or in `data` without one. Raises UsageError, StateError."""
    from sloth.state.in_files import StateFile

    if _here(url):
        return StateFile(data, cluster, lambda: keys_for(data, cluster, shared=False))
    place = parse_url(url)
    if place.scheme == "file":
        return StateFile(place.folder, cluster, lambda: keys_for(data, cluster, shared=False), data)
    from sloth.object_store.store import connect
    from sloth.state.in_bucket import StateObject

    return StateObject(connect(place), cluster, lambda: keys_for(data, cluster, shared=True), data)


def clusters_at(url: str, data: Path) -> list[str]:
    """Names of all clusters there, sorted. Raises UsageError, StateError."""
    from sloth.state.in_files import list_clusters

    if _here(url):
        return list_clusters(data)
    place = parse_url(url)
    if place.scheme == "file":
        return list_clusters(place.folder)
    from sloth.object_store.store import connect
    from sloth.state.in_bucket import clusters_in

    return clusters_in(connect(place))

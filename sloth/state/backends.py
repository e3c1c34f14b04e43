"""Selects the state store by its address: an object store, a directory, or sloth's data directory."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.errors import StateError, UsageError
from sloth.object_store.parse_state_url import parse_url
from sloth.state.select_encryption_key import select_state_key

if TYPE_CHECKING:
    from sloth.state.store_base_class import RecordStore


def _is_local_state(url: str) -> bool:
    """Return whether no state address is set. Raises UsageError if $SLOTH_STATE is set but empty.

    An empty value usually comes from a missing CI secret. `up` would then find no cluster in the local state and create a second
    cluster.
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


def open_state_store(url: str, data: Path, cluster: str) -> RecordStore:
    """Open one cluster's state at `url`, or in the data directory `data` if `url` is empty. Raises UsageError or StateError."""
    from sloth.state.file_store import StateFile

    if _is_local_state(url):
        return StateFile(data, cluster, lambda: select_state_key(data, cluster, shared=False))
    location = parse_url(url)
    if location.scheme == "file":
        return StateFile(location.folder, cluster, lambda: select_state_key(data, cluster, shared=False), data)
    from sloth.object_store.compare_and_swap_store import connect
    from sloth.state.bucket_store import StateObject

    return StateObject(connect(location), cluster, lambda: select_state_key(data, cluster, shared=True), data)


def list_clusters_at(url: str, data: Path) -> list[str]:
    """Return the sorted names of all clusters at `url`, or in `data` if `url` is empty. Raises UsageError or StateError."""
    from sloth.state.file_store import list_clusters

    if _is_local_state(url):
        return list_clusters(data)
    location = parse_url(url)
    if location.scheme == "file":
        return list_clusters(location.folder)
    from sloth.object_store.compare_and_swap_store import connect
    from sloth.state.bucket_store import list_bucket_clusters

    return list_bucket_clusters(connect(location))


def find_local_address(data: Path, cluster: str) -> str | None:
    """Return the address in this computer's pointer; "" if the record itself is here, None if neither. Raises UsageError."""
    local = open_state_store("", data, cluster)
    try:
        return local.moved_to if local.exists else None
    except StateError:  # whoever loads the record reports it
        return ""


def follow_pointers(url: str, data: Path, cluster: str) -> str:
    """Follow the pointers of a moved shared state from `url`, and return the final address. Raises UsageError or StateError."""
    seen = set()
    while url and url not in seen:  # in a circle, loading names the pointer
        seen.add(url)
        url = open_state_store(url, data, cluster).moved_to or url
    return url


def is_same_store(one: str, other: str, data: Path) -> bool:
    """Tell whether two addresses differ only in spelling or login. Raises UsageError."""

    def identify(url: str) -> tuple[str, ...]:
        location = parse_url(url) if url else None
        if location is None or location.scheme == "file":
            return (os.path.realpath(location.folder if location else data),)
        return location.at(""), location.endpoint.rstrip("/"), location.params.get("storage_account", "")

    return identify(one) == identify(other)


def open_move_source(url: str, data: Path, cluster: str) -> RecordStore:
    """Open a state that is about to move.

    Use the generated key if the key decrypts the state, because the configured passphrase already belongs to the new location.
    """
    from sloth.state.aes_gcm_file_format import Unsealable, parse_sealed
    from sloth.state.file_store import StateFile
    from sloth.state.passphrase import read_generated_key

    state, key = open_state_store(url, data, cluster), read_generated_key(data)
    with suppress(StateError, Unsealable):
        if key and isinstance(state, StateFile) and parse_sealed(state.sealed()).generated:
            with_key = StateFile(state.folder.parents[1], cluster, lambda: key, data)
            with_key.load()
            return with_key
    return state


def forget_pointer(url: str, data: Path, cluster: str) -> None:
    """Delete this computer's files of a cluster that was deleted at `url`. The pointer stays while backup keys are there."""
    with suppress(StateError, UsageError):  # the cluster is deleted all the same
        known = find_local_address(data, cluster)
        if known and is_same_store(follow_pointers(known, data, cluster), url, data):
            has_keys = open_state_store(url, data, cluster).exists
            open_state_store("", data, cluster).delete()
            if has_keys:
                open_state_store("", data, cluster).point_to(url)

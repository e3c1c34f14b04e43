"""Derives the id that distinguishes a cluster from other clusters with the same name."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from dataclasses import replace

from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret

_DIGITS = 16  # fits the shortest tags, those of Linode


def get_cluster_id(record: Record | None) -> str:
    """Return the cluster's ID, or "" before the first `up`.

    The ID is a digest of a random key in the state. A state that predates cluster IDs therefore yields the same ID in a plan, in
    the following run, and in every state replica.
    """
    if record is None:
        return ""
    if record.cluster_id or record.engine_key is None:
        return record.cluster_id
    return hashlib.sha256(f"cluster id {record.engine_key.reveal()}".encode()).hexdigest()[:_DIGITS]


def predates_cluster_id(record: Record) -> bool:
    """Whether the cluster may have resources that were created without its id."""
    return record.predates_id or not record.cluster_id


def ensure_cluster_identity(record: Record, make_seed: Callable[[], Secret]) -> Record:
    """Return the record with the Pulumi key and the cluster's id added where they are missing."""
    if record.engine_key is None:
        record = replace(record, engine_key=make_seed())
    elif not record.cluster_id:
        record = replace(record, predates_id=True)
    return replace(record, cluster_id=get_cluster_id(record))

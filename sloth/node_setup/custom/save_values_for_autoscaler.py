"""Saves in the state the values that the host set-up of autoscaled pools refers to.

The autoscaler cannot read the user's files and environment variables.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from sloth.contracts.resolve_secret_references import resolve, resolve_verbatim
from sloth.errors import CredentialsError
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Reference, Secret
from sloth.model.spec import ClusterSpec
from sloth.node_setup.custom.undo_log import hash_text


def collect_host_values(spec: ClusterSpec, record: Record) -> dict[str, Secret]:
    """Read the referenced values for `Record.host_values`. A value that cannot be read here keeps its recorded value."""
    setups = [spec.host_setup(pool.name) for pool in spec.pools if pool.autoscale]
    values = {}
    for reference in (reference for setup in setups for reference in setup.list_references()):
        key = _hash_reference(reference)
        try:
            values[key] = reference.value
        except CredentialsError:
            if key in record.host_values:
                values[key] = record.host_values[key]
    return values


def read_recorded_value(record: Record, reference: Reference) -> Secret:
    """Return the recorded value of `reference`, or else read the value from its source. Raises CredentialsError."""
    return record.host_values.get(_hash_reference(reference)) or reference.value


def list_value_keys(source: Mapping[str, Any]) -> list[str]:
    """List the keys under which the record may have the value of that reference."""
    return [_hash_reference(Reference(source, read)) for read in (resolve, resolve_verbatim)]


def _hash_reference(reference: Reference) -> str:
    # The reader counts: a file keeps its last line break, a variable from the same source does not.
    return hash_text(json.dumps([reference.read is resolve_verbatim, reference.source], sort_keys=True))[:16]

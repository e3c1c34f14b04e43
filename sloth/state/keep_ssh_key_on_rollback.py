"""Keeps the cluster's newest SSH key when a rollback or import replaces the record, because the machines keep the new key."""

from __future__ import annotations

from dataclasses import replace

from sloth.model.missed_changes import SSH_KEY, add_missed_change
from sloth.model.saved_cluster_state import NodeRecord, Record


def with_newer_ssh_keys(record: Record, present: Record) -> Record:
    """Add to `record` the later key rotations from `present`. The keys show which is later, as an import renumbers revisions."""
    has_same_key = record.ssh_public_key == present.ssh_public_key
    if not record.ssh_public_key:
        return record
    if has_same_key and _rank_rotation_stage(record) == _rank_rotation_stage(present):
        further = [
            name for name, node in present.nodes.items() if _count_missed_steps(node) < _count_missed_steps(record.node(name))
        ]
        return _with_node_keys(record, present, further)
    is_replaced = record.ssh_public_key in (*present.ssh_retired_public, present.ssh_old_public)
    is_behind = has_same_key and _rank_rotation_stage(record) < _rank_rotation_stage(present)
    if not (is_replaced or is_behind):  # it is the later one, or another cluster's
        return record
    behind = [
        name for name, node in present.nodes.items() if _count_missed_steps(node)
    ]  # `record` lacks those that were added later
    merged = _with_node_keys(record, present, [*record.nodes, *behind])
    return replace(
        _with_keys_of_other_machines(merged, record, present) if is_replaced else merged,
        ssh_key=present.ssh_key,
        ssh_public_key=present.ssh_public_key,
        ssh_next=present.ssh_next,
        ssh_next_public=present.ssh_next_public,
        ssh_old_public=present.ssh_old_public,
        ssh_retired_public=present.ssh_retired_public,
        round_key=present.round_key,
        round_public_key=present.round_public_key,
    )


def _with_keys_of_other_machines(merged: Record, record: Record, present: Record) -> Record:
    """Keep the old key for machines that `present` does not know.

    A restore onto other machines creates a key that the original machines never receive.
    """
    made = {name: node for name, node in record.nodes.items() if node.host_keys and not node.host}
    unknown = [name for name, node in made.items() if set(node.host_keys).isdisjoint(present.node(name).host_keys)]
    keys = {name: {"ssh_key": record.ssh_key_for(name)} for name in unknown if not _count_missed_steps(merged.node(name))}
    return add_missed_change(merged.with_nodes(keys), keys, SSH_KEY, record.ssh_public_key)


def _rank_rotation_stage(record: Record) -> tuple[bool, bool]:
    """Rank records with the same key by rotation stage: the old key is being removed, no rotation, a new key is being added."""
    return not record.ssh_old_public, bool(record.ssh_next_public)


def _count_missed_steps(node: NodeRecord) -> int:
    """Count what a node that has missed a rotation still needs: the new key, then the removal of the old one."""
    return (node.ssh_key is not None) + (SSH_KEY in node.missed)


def _with_node_keys(record: Record, present: Record, names: list[str]) -> Record:
    changes = {}
    for name in names:
        missed = {what: value for what, value in record.node(name).missed.items() if what != SSH_KEY}
        if SSH_KEY in present.node(name).missed:
            missed[SSH_KEY] = present.node(name).missed[SSH_KEY]
        changes[name] = {"ssh_key": present.node(name).ssh_key, "missed": missed}
    return record.with_nodes(changes)

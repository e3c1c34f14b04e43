"""Stores in sloth.lock the data with which a computer can find and verify the control plane and the backups.

A computer needs this data if it lacks the newest state.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from sloth import registry
from sloth.artifacts.lock_file import read_lock
from sloth.backup.read_key_certificate import compute_fingerprint, list_replaced_fingerprints
from sloth.backup.state_entries import get_current_keys
from sloth.errors import StateError
from sloth.model.cluster_id import get_cluster_id
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.node import Login, Machine
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.serialize_machine import parse_machine
from sloth.model.strip_ssh_key_comment import strip_key_comment
from sloth.runtime.find_version_lock_file import LOCK, lock_path, peek_lock
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.spec_location import find_spec_location
from sloth.runtime.state_sync.outdated_state_guard import GuardedRun
from sloth.runtime.state_sync.remember_ssh_key_access import has_authorized_keys

Pin = Mapping[str, Any]  # `id`, `sshKey` and `controlPlane`; empty if the lock names no such cluster


def read_cluster_pin(context: GuardedRun) -> Pin:
    return peek_lock(_find_spec_file(context)).cluster(context.record.cluster)


def write_cluster_pin(context: GuardedRun) -> None:
    """Pin the recorded control plane in sloth.lock.

    A local cluster, or a cluster on existing hosts, is pinned only for a team.
    """
    record = context.record
    if context.is_managed or not record.founded or get_local_node_name():
        return
    pin_backup_key(context)
    servers = describe_control_plane(record)
    is_remote = any(not registry.provider(lease.provider).runs_here for lease in record.leases if lease.name in servers)
    if is_remote or has_authorized_keys(context.loaded.spec) or read_cluster_pin(context):
        _save_pin(
            context,
            {
                "id": get_cluster_id(record),
                "sshKey": strip_key_comment(record.ssh_public_key) if servers else "",
                "controlPlane": servers,
            },
        )


def pin_backup_key(context: GuardedRun) -> None:
    """Pin the backup key in place of the keys that it has replaced. Other pins stay, because backups outlive their cluster."""
    record, file = context.guard.state.record, _find_spec_file(context)
    keys = get_current_keys(record)
    if keys is None or not context.loaded.spec.backup.to or not os.path.isfile(file):
        return
    try:
        lock = read_lock(file.resolve().with_name(LOCK))
        pinned, replaced = lock.backup_keys(record.cluster), list_replaced_fingerprints(keys.certificate)
        wanted = [key for key in dict.fromkeys([*pinned, compute_fingerprint(keys.certificate)]) if key not in replaced]
        if wanted != pinned:
            lock.pin_backup_keys(record.cluster, wanted)
            context.options.user.notify(f"{LOCK} has changed: commit it, because a restore verifies the backup key by it")
    except (OSError, StateError) as error:
        context.options.user.warn(f"{LOCK} does not name the present backup key: {error}")


def update_cluster_pin(context: GuardedRun) -> None:
    """Update the pin after a run that applies no spec, such as a rotation or repair.

    The pin of another cluster with the same name stays.
    """
    if read_cluster_pin(context).get("id") == get_cluster_id(context.record):
        write_cluster_pin(context)


def remove_cluster_pin(context: GuardedRun, *, force: bool) -> None:
    """Remove the pin of a deleted cluster. Without the cluster's record this needs `force`, as deleting its machines does."""
    if read_cluster_pin(context).get("id") == get_cluster_id(context.record) or (force and not context.record.founded):
        _save_pin(context, {})


def describe_control_plane(record: Record) -> dict[str, dict[str, Any]]:
    """Return the SSH connection details of the joined control-plane nodes whose machines sloth has created."""
    nodes = {lease.name: record.node(lease.name) for lease in record.leases if lease.role == "control-plane"}
    return {
        name: _describe_connection(parse_machine(node.machine), record)
        for name, node in nodes.items()
        if node.joined and node.machine
    }


def build_pinned_login(name: str, connection: Mapping[str, Any], key: Secret | None) -> Login:
    """Build the login to a pinned node. It offers `key` first."""
    return Login(
        node=name,
        address=connection["address"],
        port=connection["port"],
        user=connection["user"],
        sudo=connection["user"] != "root",
        host_keys=tuple(connection["hostKeys"]),
        first_key=key,
        bastion=build_pinned_login(f"the jump host of {name}", connection["jump"], key) if "jump" in connection else None,
    )


def _describe_connection(machine: Machine, record: Record) -> dict[str, Any]:
    keys = list(record.node(machine.name).host_keys)
    way = {"address": machine.address, "port": machine.port, "user": machine.user, "hostKeys": keys}
    return {**way, "jump": _describe_connection(machine.jump, record)} if machine.jump else way


def _find_spec_file(context: GuardedRun) -> Path:
    location = None if lock_path(context.loaded) else find_spec_location(data_root(context.options), context.record.cluster)
    return Path((location or context.loaded).files[0])


def _save_pin(context: GuardedRun, pin: Pin) -> None:
    file = _find_spec_file(context)
    if pin == read_cluster_pin(context) or not os.path.isfile(file):
        return
    try:
        read_lock(file.resolve().with_name(LOCK)).pin_cluster(context.record.cluster, pin)
    except (OSError, StateError) as error:  # a read-only checkout must not fail a run whose work is done
        context.warn(f"{LOCK} does not name the present control plane: {error}")
        return
    if has_authorized_keys(context.loaded.spec):
        context.options.user.notify(f"{LOCK} has changed: commit it, because colleagues find the cluster by it")

"""Stores in sloth.lock what a computer without the newest record needs to find and verify the control plane and backups."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from sloth import registry
from sloth.artifacts.lock import read_lock
from sloth.backup.certificate import fingerprint, list_replaced
from sloth.backup.record import keys_of
from sloth.errors import StateError
from sloth.model.identity import id_of
from sloth.model.maintenance import own_node
from sloth.model.node import Login, Machine
from sloth.model.public_key import bare
from sloth.model.record import Record
from sloth.model.recorded_machine import parse_machine
from sloth.model.secret import Secret
from sloth.runtime.lock_file import LOCK, lock_path, peek_lock
from sloth.runtime.spec import data_root
from sloth.runtime.spec_place import find_place
from sloth.runtime.sync.guard import GuardedRun
from sloth.runtime.sync.own_key import admits_keys

Pin = Mapping[str, Any]  # `id`, `sshKey` and `controlPlane`; empty if the lock names no such cluster


def read_pin(context: GuardedRun) -> Pin:
    return peek_lock(_find_spec_file(context)).cluster(context.record.cluster)


def write_pin(context: GuardedRun) -> None:
    """Pin the recorded control plane in sloth.lock.

    A local cluster, or a cluster on existing hosts, is pinned only for a team.
    """
    record = context.record
    if context.is_managed or not record.founded or own_node():
        return
    pin_backup_key(context)
    servers = describe_servers(record)
    is_remote = any(not registry.provider(lease.provider).runs_here for lease in record.leases if lease.name in servers)
    if is_remote or admits_keys(context.loaded.spec) or read_pin(context):
        _write(context, {"id": id_of(record), "sshKey": bare(record.ssh_public_key) if servers else "", "controlPlane": servers})


def pin_backup_key(context: GuardedRun) -> None:
    """Pin the backup key in place of the keys that it has replaced. Other pins stay, because backups outlive their cluster."""
    record, file = context.guard.state.record, _find_spec_file(context)
    keys = keys_of(record)
    if keys is None or not context.loaded.spec.backup.to or not os.path.isfile(file):
        return
    try:
        lock = read_lock(file.resolve().with_name(LOCK))
        pinned, replaced = lock.backup_keys(record.cluster), list_replaced(keys.certificate)
        wanted = [key for key in dict.fromkeys([*pinned, fingerprint(keys.certificate)]) if key not in replaced]
        if wanted != pinned:
            lock.pin_backup_keys(record.cluster, wanted)
            context.options.user.notify(f"{LOCK} has changed: commit it, because a restore verifies the backup key by it")
    except (OSError, StateError) as error:
        context.options.user.warn(f"{LOCK} does not name the present backup key: {error}")


def update_pin(context: GuardedRun) -> None:
    """Update the pin after a run that applies no spec, such as a rotation or repair.

    The pin of another cluster with the same name stays.
    """
    if read_pin(context).get("id") == id_of(context.record):
        write_pin(context)


def remove_pin(context: GuardedRun, *, force: bool) -> None:
    """Remove the pin of a deleted cluster. Without the cluster's record this needs `force`, as deleting its machines does."""
    if read_pin(context).get("id") == id_of(context.record) or (force and not context.record.founded):
        _write(context, {})


def describe_servers(record: Record) -> dict[str, dict[str, Any]]:
    """Return the SSH connection details of the joined control-plane nodes whose machines sloth has created."""
    nodes = {lease.name: record.node(lease.name) for lease in record.leases if lease.role == "control-plane"}
    return {name: _describe(parse_machine(node.machine), record) for name, node in nodes.items() if node.joined and node.machine}


def build_login(name: str, connection: Mapping[str, Any], key: Secret | None) -> Login:
    """Build the login to a pinned node. It offers `key` first."""
    return Login(
        node=name,
        address=connection["address"],
        port=connection["port"],
        user=connection["user"],
        sudo=connection["user"] != "root",
        host_keys=tuple(connection["hostKeys"]),
        first_key=key,
        bastion=build_login(f"the jump host of {name}", connection["jump"], key) if "jump" in connection else None,
    )


def _describe(machine: Machine, record: Record) -> dict[str, Any]:
    keys = list(record.node(machine.name).host_keys)
    way = {"address": machine.address, "port": machine.port, "user": machine.user, "hostKeys": keys}
    return {**way, "jump": _describe(machine.jump, record)} if machine.jump else way


def _find_spec_file(context: GuardedRun) -> Path:
    location = None if lock_path(context.loaded) else find_place(data_root(context.options), context.record.cluster)
    return Path((location or context.loaded).files[0])


def _write(context: GuardedRun, pin: Pin) -> None:
    file = _find_spec_file(context)
    if pin == read_pin(context) or not os.path.isfile(file):
        return
    try:
        read_lock(file.resolve().with_name(LOCK)).pin_cluster(context.record.cluster, pin)
    except (OSError, StateError) as error:  # a read-only checkout must not fail a run whose work is done
        context.warn(f"{LOCK} does not name the present control plane: {error}")
        return
    if admits_keys(context.loaded.spec):
        context.options.user.notify(f"{LOCK} has changed: commit it, because colleagues find the cluster by it")

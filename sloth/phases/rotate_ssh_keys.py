"""Removes a cluster's old SSH keys from nodes, during a key rotation or in the first `up` after a node returns."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from dataclasses import replace
from shlex import quote
from typing import Any

from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.model import missed_changes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Node
from sloth.model.node_step_types import Ask, Do, Step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.strip_ssh_key_comment import strip_key_comment
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.sshd_shell_snippets import RELOAD_SSHD
from sloth.phases.build_ssh_logins import LoginFor
from sloth.phases.log_in_and_rotate_host_keys import Connect

_FILE = "$HOME/.ssh/authorized_keys"  # in the login user's home directory, which $SUDO_USER identifies under sudo
_REVOKED = "/etc/ssh/sloth-revoked-keys"
_HOME = '[ -z "${SUDO_USER:-}" ] || HOME=$(getent passwd "$SUDO_USER" | cut -d: -f6); '


def remove_old_keys(nodes: Sequence[Node], cluster: Cluster, login_for: LoginFor) -> PhaseRun:
    """Remove every replaced SSH key from these nodes.

    The steps are ordered so that the state always has a working key for each node, even if the run is interrupted.
    """
    if not nodes:
        return cluster
    record, names = cluster.record, [node.name for node in nodes]
    lacking = [name for name in names if record.node(name).ssh_key]
    if lacking:
        yield from add_key(lacking, record.ssh_public_key)

    def with_present_key(record: Record) -> Record:
        return record.with_nodes({name: {"ssh_key": None} for name in lacking})

    yield from check_logins(nodes, replace(cluster, record=with_present_key(record)), login_for)
    if lacking:
        yield UpdateRecord(change=with_present_key)
    scripts = {
        node.name: script_from_steps(_build_revoke_steps(node, missed_changes.list_old_ssh_keys(record, node.name)))
        for node in nodes
    }
    yield Each(title="remove the old key", scripts=scripts)
    if behind := [name for name in names if missed_changes.SSH_KEY in record.node(name).missed]:
        record = yield UpdateRecord(
            change=lambda record: missed_changes.clear_missed_changes(record, behind, [missed_changes.SSH_KEY])
        )
    return replace(cluster, record=record, changed=cluster.changed | set(names))


def list_key_holders(cluster: Cluster) -> list[str]:
    """List the machines that accept the cluster's SSH key, including invited hosts that `up` has not adopted yet."""
    record = cluster.record
    existing = {node.name: node.machine.existing for node in cluster.nodes}
    made = [lease.name for lease in record.leases if not existing.get(lease.name, bool(record.node(lease.name).host))]
    return list(dict.fromkeys([*made, *(name for name, known in record.nodes.items() if known.invited_key)]))


def check_logins(nodes: Sequence[Node], cluster: Cluster, login_for: LoginFor) -> Generator[PhaseRequest, Any, None]:
    """Test the login to these nodes with the keys in `cluster.record`, which does not have to be saved yet."""
    # Reconnect to all nodes, because their relays may be machines whose key is changing.
    yield from Connect(login_for, rotate=False).run(cluster)
    yield Each(title="log in with the new key", scripts={node.name: script_from_steps(_check_login()) for node in nodes})


def add_key(names: Sequence[str], line: str) -> Generator[PhaseRequest, Any, None]:
    """Authorize a public key on these nodes."""
    yield Each(title="add the new key", scripts={name: script_from_steps(_build_add_key_step(line)) for name in names})


def list_clouds_without_rotation(leases: Sequence[Lease]) -> list[str]:
    """List the clouds of these nodes whose plugin does not declare how its SSH key can be rotated."""
    plugins = map(find_cloud, sorted({lease.provider for lease in leases}))
    return [cloud.name for cloud in plugins if cloud and cloud.ssh_keys is None]


def with_next_key(record: Record, away: list[str]) -> Record:
    """Promote the next SSH key to the cluster's key, and remember the old key so that it can be removed.

    The state keeps the current key for each absent node, because only that key can log in to the node.
    """
    record = record.with_nodes({name: {"ssh_key": record.ssh_key_for(name)} for name in away})
    promoted = replace(
        record,
        ssh_old_public=record.ssh_public_key,
        ssh_retired_public=(*record.ssh_retired_public, record.ssh_public_key),
        ssh_key=record.ssh_next,
        ssh_public_key=record.ssh_next_public,
        ssh_next=None,
        ssh_next_public="",
    )
    return _with_missed_key_removal(promoted, away)


def with_rotation_ended(record: Record, away: list[str]) -> Record:
    """Mark the SSH key rotation as finished, and record that the nodes in `away` may still accept the old key.

    A node may have become unreachable after an interruption, while it still had both keys.
    """
    return replace(_with_missed_key_removal(record, away), ssh_old_public="")


def _with_missed_key_removal(record: Record, away: list[str]) -> Record:
    for name in away:
        record = missed_changes.add_missed_change(
            record, [name], missed_changes.SSH_KEY, "\n".join(missed_changes.list_old_ssh_keys(record, name))
        )
    return record


def _build_add_key_step(line: str) -> Do:
    return Do(
        title="add the new key",
        unless=f"{_HOME}grep -qF {quote(strip_key_comment(line))} {_FILE}",
        run=f'{_HOME}[ -z "$(tail -c 1 {_FILE})" ] || echo >>{_FILE}; echo {quote(line)} >>{_FILE} && sync {_FILE}',
    )


def _build_revoke_steps(node: Node, lines: Sequence[str]) -> list[Step]:
    keys = [strip_key_comment(line) for line in lines]
    removals: list[Step] = [Do(title="remove the old key", run=HOSTING.text("remove-ssh-key.sh", KEY=quote(key))) for key in keys]
    if node.machine.existing:  # the host's owner manages its sshd, and no user data contains the key
        return removals
    revoke = HOSTING.text("revoke-ssh-keys.sh", LIST=_REVOKED, KEYS=quote("\n".join(keys)), RELOAD=RELOAD_SSHD)
    return [Do(title="revoke the old key", run=revoke, hint="journalctl -u ssh -n 20"), *removals]


def _check_login() -> Ask:
    return Ask(title="log in with the new key", run="true")

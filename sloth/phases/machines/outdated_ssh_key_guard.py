"""Prevents new machines from receiving an SSH key that has been replaced.

Nothing in a state file shows that the file is an outdated copy, so its SSH key is tested against the existing machines.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Sequence
from dataclasses import replace
from typing import Any

from sloth.errors import ConnectError, StepError, raise_all
from sloth.model import missed_changes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.text_formatting import format_short_list
from sloth.phases.assign_node_names_and_addresses import MakeKey
from sloth.phases.build_ssh_logins import LoginFor
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.rotate_ssh_keys import list_clouds_without_rotation, list_key_holders, with_next_key, with_rotation_ended

_TITLE = "check the SSH key"
_FRESH_KEY = "the existing machines cannot confirm that the state's SSH key is current, so the cluster gets a new one"


def ensure_current_ssh_key(
    cluster: Cluster, new: Collection[str], make_key: MakeKey, login_for: LoginFor, *, restores: bool = False
) -> Generator[PhaseRequest, Any, Record]:
    """Return a state whose SSH key is safe to give to the `new` machines. Raises ConnectError.

    `cluster.nodes` must contain the machines that already exist.
    """
    record = cluster.record
    holders = list_key_holders(cluster)
    if _is_key_unused(record, holders):
        return record
    witnesses = [node for node in cluster.nodes if node.name in holders and record.node(node.name).was_reached]
    opened = yield from find_nodes_accepting_key(cluster, witnesses, login_for)
    if _is_key_confirmed([node for node in witnesses if not record.node(node.name).ssh_key], opened):
        return record
    if not restores and any(node.is_control_plane for node in witnesses):
        # No node can join until these servers accept the key. A new key would lock every exported state out of them.
        return record
    if list_clouds_without_rotation([lease for lease in record.leases if record.node(lease.name).was_reached]):
        return record  # the key cannot have been replaced, because one of the cluster's clouds does not support rotation
    yield Say(text=_FRESH_KEY, warning=True)
    private, public = make_key(f"sloth-{cluster.spec.name}")
    away = [name for name in holders if name not in new]
    saved: Record = yield UpdateRecord(change=lambda record: _with_fresh_key(record, private, public, away))
    return saved


def refuse_replaced_key(cluster: Cluster, login_for: LoginFor) -> Generator[PhaseRequest, Any, None]:
    """Raise ConnectError if a control-plane machine rejects the SSH key. This is for runs that must not create a new key.

    Invited hosts are not checked, because two hosts that have lost the key would block each other's invitations.
    """
    made = [node for node in cluster.control_plane if not node.machine.existing]
    yield from find_nodes_accepting_key(cluster, [node for node in made if cluster.record.node(node.name).was_reached], login_for)


def _is_key_unused(record: Record, holders: Sequence[str]) -> bool:
    """Return whether the first machines with this key are still being set up. A different key could not log in to them."""
    nodes = [node for node in map(record.node, holders) if not node.ssh_key]
    is_invited = any(each.login_key == record.ssh_public_key.strip() for each in record.invitations)
    is_ordered = any(node.boot_key for node in nodes)
    return (is_invited or is_ordered) and not any(node.mesh_public_key for node in nodes)


def find_nodes_accepting_key(
    cluster: Cluster, nodes: Sequence[Node], login_for: LoginFor, *, is_reopened: bool = False
) -> Generator[PhaseRequest, Any, set[str]]:
    """Return the nodes that accept the state's SSH key. Raises ConnectError if a node that the plan keeps rejects the key."""
    asked = [node.name for node in nodes if node.machine.running and cluster.answers(node.name)]
    scripts = {name: script_from_steps(Ask(title=_TITLE, run="true")) for name in asked}
    if not scripts:
        return set()
    ways = tuple(node for node in cluster.nodes if node.machine.running and cluster.record.node(node.name).was_reached)
    yield from Connect(login_for, rotate=False, is_reopened=is_reopened).run(replace(cluster, nodes=ways))
    answers = yield Each(title=_TITLE, scripts=scripts, gather=True, may_fail=True)
    failures = {name: answer for name, answer in answers.items() if isinstance(answer, (ConnectError, StepError))}
    raise_all(_TITLE, [answer for name, answer in answers.items() if isinstance(answer, Exception) and name not in failures])
    staying = {lease.name for lease in cluster.plan.leases}
    if refusing := sorted(name for name, error in failures.items() if error.code == "connect/auth-refused" and name in staying):
        raise ConnectError(
            "connect/auth-refused",
            f"the state's SSH key does not open {format_short_list(refusing)}: no machine was created",
            detail=f"{failures[refusing[0]].summary}\nThe key may have been replaced after this state was copied or exported.",
            where=refusing[0],
            hint="sloth explain connect/auth-refused",
        )
    return set(answers) - set(failures)


def _is_key_confirmed(witnesses: Sequence[Node], opened: Collection[str]) -> bool:
    """Return whether the successful logins prove that the key is current.

    Any single node may have missed a rotation, but half of the control plane cannot have, because a rotation needs a quorum.
    """
    servers = [node.name for node in witnesses if node.is_control_plane]
    if servers:
        return 2 * sum(name in opened for name in servers) >= len(servers)
    return any(node.name in opened for node in witnesses)


def _with_fresh_key(record: Record, private: Secret, public: str, away: list[str]) -> Record:
    """Return the state with a new SSH key, recorded as a key rotation that all existing machines have missed.

    The keys of an unfinished rotation are as untrustworthy as the old key, so those keys are retired too.
    """
    for name in away:
        doubtful = [*missed_changes.list_old_ssh_keys(record, name), record.ssh_next_public]
        record = missed_changes.add_missed_change(record, [name], missed_changes.SSH_KEY, "\n".join(doubtful))
    return with_rotation_ended(with_next_key(replace(record, ssh_next=private, ssh_next_public=public), away), away)

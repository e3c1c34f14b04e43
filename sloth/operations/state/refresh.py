"""Implements `sloth state refresh`. It writes the state, Pulumi's state and imported files, and changes no node."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from sloth.backup.state_entries import is_unchecked_import
from sloth.cluster.refresh.compare_state_with_cluster import Adopts, Comparison, compare_state_with_cluster
from sloth.cluster.refresh.verify_and_adopt_node import NOT_ACCEPTED, accept_node
from sloth.cluster.takeover.fetch_backup_keys import fetch_missing_keys
from sloth.cluster.takeover.fetch_newest_state import find_newer_state
from sloth.config.schema_formats import extract_host_key
from sloth.errors import CaughtUp, Interrupted, SlothError, StateError, UsageError, raise_all
from sloth.health.rule_input_types import UNREACHABLE_REASON
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import RECOVERING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.created_resources import read_created_resources
from sloth.model.lost_node_hints import EXPLAIN_IMPORT, REFRESH, TRUST_IMPORT
from sloth.model.missed_changes import UPGRADE, add_missed_change
from sloth.model.phase_and_request_types import Phase, PhaseRun, UpdateRecord
from sloth.model.text_formatting import format_short_list
from sloth.phases.find_machines import list_provider_names
from sloth.phases.hosts.uninstall import record_host_logins
from sloth.phases.kubernetes.save_admin_kubeconfig import ReadKubeconfig
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.choose_cloud_placements import choose_placements, with_placements
from sloth.phases.machines.create import build_machine_request
from sloth.runtime.choose_component_versions import choose_components
from sloth.runtime.confirmation import ask_yes_no
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.rerun_after_state_update import restart_after_catch_up
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.state_sync.remember_ssh_key_access import has_authorized_keys

_REFRESH = Command("state-refresh", replace(RECOVERING, needs_control_plane=False), merges_state=True)


def refresh_record(options: Options, host_keys: Sequence[str] = (), backup: str = "") -> Outcome:
    """Update the state with the facts that the running cluster proves. Raises SlothError; facts proven until then are saved."""
    stated = _parse_host_keys(host_keys)
    taken: list[str] = []

    def attempt() -> Outcome:
        try:
            taken.extend(_adopt_newest_state(options, backup))
            return _refresh_from_cluster(options, stated, taken)
        except CaughtUp:
            taken.append("recorded the control plane's state replica")
            raise

    return restart_after_catch_up(attempt)


def _refresh_from_cluster(options: Options, stated: Mapping[str, str], taken: Sequence[str]) -> Outcome:
    with run_context(options, load_selected_spec(options), _REFRESH) as context:
        if context.is_managed:
            return _describe_managed_refresh(context)
        changes = list(taken)
        accepted: set[str] = set()
        while True:  # an accepted node may be the witness or the jump host of another
            found = compare_state_with_cluster(context)
            news = _save_control_plane_changes(context, found)
            refusals: list[StateError] = []
            if not news:
                news, refusals = _accept_nodes(context, found, stated, accepted)
            if not news:  # last: a node that was just accepted may have the older version
                news = _save_missed_upgrade(context, found)
            if not news:
                break
            changes += news
            context.run([AdoptMachines(context)], context.cluster(as_recorded=True))
        for text in changes if refusals else ():
            options.user.notify(text)
        raise_all("nodes were not accepted", refusals)
        for name in sorted(stated.keys() - accepted):
            context.warn(f"--host-key was not used for {name}: no such node waits for a key")
        if found.witnesses:
            phases: list[Phase] = [AdoptMachines(context), Connect(context.tools.login_for, rotate=False)]
            context.run([*phases, ReadKubeconfig(context.tools.distribution)], replace(found.cluster, record=context.record))
    return _describe_refresh(found, changes)


def _adopt_newest_state(options: Options, backup: str) -> list[str]:
    """Adopt a backup's state if no node provides a state replica, and offer to update the files that belong to the state."""
    loaded = load_selected_spec(options)
    try:
        if not has_authorized_keys(loaded.spec):  # the machines of a cloud then admit only the SSH key in the lost state
            fetch_missing_keys(options, loaded, backup, allowed=False)
        takeover = find_newer_state(options, loaded, backup)
    except Interrupted:
        raise
    except SlothError as error:  # the comparison with the cluster needs no backup
        if backup:
            raise
        if error.code != "backup/none":
            advice = "; choose one with --backup NAME" if error.code == "backup/which" else ""
            options.user.warn(f"no state was taken from a backup: {error.summary}{advice}")
        return []
    if takeover is None:
        return []
    if takeover.folder and takeover.folder.lines:
        if options.takes_cluster_state:
            options.user.notify(takeover.describe())
        elif not (options.user.can_answer and ask_yes_no(options.user, f"{takeover.describe()}\nContinue?")):
            options.user.warn(f"the imported files are older than the cluster's; to update them: {REFRESH} --yes")
            takeover = replace(takeover, folder=None)
        else:  # the question has listed its effects
            options = replace(options, takes_cluster_state=True)
    takeover.apply(options, "state-refresh")
    return [f"recorded the state in {takeover.source}"] if takeover.copy else []


def _parse_host_keys(texts: Sequence[str]) -> dict[str, str]:
    stated = {}
    for text in texts:
        name, _, key = text.partition("=")
        if not name or not extract_host_key(key):
            summary = "--host-key needs a node's name and its fingerprint, as in work-1=SHA256:…"
            raise UsageError("usage/host-key", summary, hint=f"{REFRESH} --help")
        stated[name] = extract_host_key(key)
    return stated


def _save_control_plane_changes(context: RunContext, found: Comparison) -> list[str]:
    """Save the cluster's changes that need no login to a new machine, and return their descriptions."""
    moved = {lease.name: lease for lease in found.list_readdressed_leases()}
    record = replace(context.record, leases=tuple(moved.get(lease.name, lease) for lease in context.record.leases))
    news = [f"{name}: recorded its mesh address {lease.mesh_address}" for name, lease in moved.items()]
    removed = found.list_removed_nodes()
    for lease in (lease for lease in found.view.leases if lease.name in removed):
        machines = context.machines(lease.provider)
        if isinstance(machines, Adopts):
            machines.release([lease.name])
        record = record.without_node(lease.name)
        news.append(f"{lease.name}: it has left the cluster, and is now removed from the state")
    if found.secret_keys:
        record = replace(record, encryption=found.secret_keys.dump())
        news.append("recorded the newer key of Secrets")
    if news:
        context.record = context.adapters.state.save(record)
    return news


def _save_missed_upgrade(context: RunContext, found: Comparison) -> list[str]:
    """Record a finished or unfinished upgrade that the state lacks, so that `up` keeps each node's version and components."""
    missed = found.find_missed_upgrade()
    if missed is None:
        return []
    oldest, newest = missed
    upgrade = {} if oldest == newest else {"from": oldest, "to": newest}
    record = replace(context.record, kubernetes_version=oldest, upgrade=upgrade)
    unreachable = found.list_unreachable_members()
    if not upgrade:
        record = add_missed_change(record, [lease.name for lease in unreachable if lease.role == "worker"], UPGRADE)
    if any(lease.role == "control-plane" for lease in unreachable):  # after a rollback, nothing else would compare it again
        record = replace(record, imported_at=int(time.time()))
    for version in missed:
        record = record.with_components(version, choose_components(context.loaded, version, context.record))
    context.record = context.adapters.state.save(record)
    return [f"recorded the unfinished upgrade from {oldest} to {newest}" if upgrade else f"recorded Kubernetes {newest}"]


def _accept_nodes(
    context: RunContext, found: Comparison, stated: Mapping[str, str], accepted: set[str]
) -> tuple[list[str], list[StateError]]:
    """Save each node whose identity is proven, and add it to `accepted`. Return the changes, and the other nodes' refusals."""
    news, refusals = [], []
    for name, reason in found.find_unknown_machines().items():
        if name in accepted:
            summary = f"{name} was accepted, but {reason}"
            refusals.append(StateError(NOT_ACCEPTED, summary, where=name, hint=f"sloth explain {NOT_ACCEPTED}"))
            continue
        try:
            record = accept_node(context, found, name, stated.get(name, ""))
        except StateError as refusal:
            refusals.append(refusal)
            continue
        context.record = context.adapters.state.save(record)
        accepted.add(name)
        is_stated = name in stated or not found.has_created_machine(name)
        proof = "you have stated its host key" if is_stated else "the control plane has confirmed its host key"
        news.append(f"{name}: accepted its machine; {proof}")
    return news, refusals


@dataclass(frozen=True)
class AdoptMachines:
    """Phase: complete the state and Pulumi's state for accepted machines, including those of an interrupted run."""

    context: RunContext
    title: str = "Adopt machines"

    def run(self, cluster: Cluster) -> PhaseRun:
        pools = {pool.name for pool in cluster.spec.pools}
        for provider in list_provider_names(cluster):
            machines = self.context.machines(provider)
            leases = [lease for lease in cluster.record.leases if lease.provider == provider and lease.pool in pools]
            complete = read_created_resources(cluster.record, provider).nodes
            names = [lease.name for lease in leases if lease.name not in complete and cluster.record.node(lease.name).host_keys]
            if not names or not isinstance(machines, Adopts):
                continue
            if unplaced := tuple(name for name in names if name not in cluster.record.placements(provider)):
                chosen = yield from choose_placements(cluster, {provider: unplaced})
                cluster = replace(cluster, record=(yield UpdateRecord(change=partial(with_placements, chosen=chosen))))
            placed = cluster.record.placements(provider)
            machines.adopt([build_machine_request(lease, cluster) for lease in leases if lease.name in placed], names)
        return (yield from record_host_logins(cluster))


def _describe_managed_refresh(context: RunContext) -> Outcome:
    """Describe the refresh of a managed cluster.

    The run's state guard performs the refresh itself, because a managed cluster stores only the ID of its last run.
    """
    changes = ["the cluster now accepts only this state"] if context.guard.state.has_run else []
    text = f"{context.record.cluster}: {changes[0] if changes else 'the state was not changed'}\nnext: sloth plan"
    return Outcome("StateRefresh", data={"cluster": context.record.cluster, "changes": changes, "unread": []}, text=text)


def _describe_refresh(found: Comparison, changes: list[str]) -> Outcome:
    record, view = found.cluster.record, found.view
    unread = [name for name in view.names if not view.answered(name)]
    warnings = [
        f"{name} was not read: {view.fact(name).get(UNREACHABLE_REASON) or f'its machine is {view.machine(name)}'}"
        for name in unread
    ]
    if unrecorded := found.list_unrecorded_nodes():
        warnings.append(
            f"Kubernetes also has {format_short_list(unrecorded)}, which a refresh cannot record and sloth will not manage"
        )
    lines = [*changes, *warnings, f"{record.cluster}: the state was {'updated' if changes else 'not changed'}"]
    if found.witnesses and is_unchecked_import(record):
        lines.append(f"The spec may be outdated too. {TRUST_IMPORT}")
    data = {"cluster": record.cluster, "changes": changes, "unread": unread}
    return Outcome(
        "StateRefresh", data=data, text="\n".join([*lines, f"next: {_suggest_next_command(found)}"]), warnings=tuple(warnings)
    )


def _suggest_next_command(found: Comparison) -> str:
    """Return the next command. Unreachable nodes do not justify a restore: only providers can tell that no machine is left."""
    if found.witnesses or not found.cluster.record.founded:
        return "sloth plan"
    return EXPLAIN_IMPORT if found.machines else "sloth backup restore"

"""Prepares the restore of a lost cluster: takes the backup's state, and makes sure that the cluster is really lost."""

from __future__ import annotations

from dataclasses import replace

from sloth.backup.state_entries import get_unfinished_restore
from sloth.cluster.refresh.compare_state_with_cluster import Comparison, compare_state_with_cluster, run_on_witnesses
from sloth.cluster.refresh.queries import read_peers
from sloth.cluster.takeover.fetch_backup_keys import fetch_missing_keys
from sloth.cluster.takeover.fetch_newest_state import find_newer_state
from sloth.config.load import Loaded
from sloth.errors import CaughtUp, Interrupted, ManyErrors, SlothError, StateError, UsageError
from sloth.health.rule_input_types import UNREACHABLE_CODE
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.node_step_types import Ask, run_step
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.text_formatting import format_short_list
from sloth.model.user_interaction import AcceptingUser
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.refuse_wrong_spec import enforce_protection
from sloth.runtime.run_context import RunContext, run_context


def load_spec_from_newest_state(options: Options, loaded: Loaded, backup: str, *, yes: bool, allow_data_loss: bool) -> Loaded:
    """Fetch missing keys, a newer state and its files to this computer, then return the spec. Raises SlothError."""
    fetch_missing_keys(options, loaded, backup, allowed=allow_data_loss)
    takeover = find_newer_state(options, loaded, backup, allowed=allow_data_loss)
    if takeover is None:
        return loaded
    changes_files = bool(takeover.folder and takeover.folder.lines)
    if takeover.copy or changes_files:
        end_dry_run(options, takeover.describe(), "The restore goes on with that state, so the nodes were not checked.")
    # A node has written that state, which could therefore run any command on this computer.
    if takeover.effects and (yes or isinstance(options.user, AcceptingUser)):
        summary = f"the state in {takeover.source} acts on this computer in ways that your spec does not"
        raise StateError("state/unapproved", summary, detail=takeover.describe(), hint="sloth state refresh")
    if (changes_files or takeover.effects) and not yes:
        confirm(options.user, f"{takeover.describe()}\nContinue?")
    if options.dry_run is None:
        takeover.apply(replace(options, takes_cluster_state=True), "restore")
    return load(options)


def check_protection(options: Options, loaded: Loaded, source: str) -> None:
    """Raise UsageError if the cluster is protected, unless the cluster has no data left or this restore has begun."""
    try:
        enforce_protection(options, loaded, "its data cannot be replaced")
    except UsageError as refusal:
        if refusal.code != "usage/protected":
            raise
        with run_context(options, loaded, LOOKUP, lock=False) as context:
            begun = get_unfinished_restore(context.record)
            if begun and (source == begun.name or not (source or begun.survivor)):
                return
            found = _inspect_remaining_nodes(context)
        if not (found and _is_data_gone(found)):
            raise


def _inspect_remaining_nodes(context: RunContext) -> Comparison | None:
    """Ask providers and nodes what is left of the cluster; None if that fails."""
    try:
        return compare_state_with_cluster(context)
    except (CaughtUp, Interrupted):
        raise
    except (SlothError, ManyErrors):
        return None


def _is_data_gone(found: Comparison) -> bool:
    """Return whether each control-plane machine is proven to be gone or empty."""
    record = found.cluster.record
    leases = (*record.leases, *plan_node_changes(found.cluster.spec, record).leases)
    servers = {lease.name for lease in leases if lease.role == "control-plane" and lease.name in found.machines}
    return not _list_unknown_machines(found) and all(found.view.fact(name).get("kube.state") == "none" for name in servers)


def verify_remaining_hosts(context: RunContext) -> Comparison | None:
    """Find what is left of the cluster. Raises the error of any host of the spec with another host key, as a restore would."""
    found = _inspect_remaining_nodes(context)
    if found:
        wanted = {lease.name for lease in plan_node_changes(found.cluster.spec, found.cluster.record).leases}
        hosts = [node.name for node in found.cluster.nodes if node.machine.existing and node.name in wanted]
        wrong = [name for name in hosts if found.view.fact(name).get(UNREACHABLE_CODE) == "connect/host-key-mismatch"]
        run_on_witnesses(context, found.cluster, wrong, lambda: run_step(Ask(title="log in", run="true")))
    return found


def has_only_empty_machines(found: Comparison | None) -> bool:
    """Return whether each machine of a cluster that had members is proven to be gone or empty."""
    if found is None or not any(node.joined for node in found.cluster.record.nodes.values()):
        return False
    return all(found.view.fact(name).get("kube.state") == "none" for name in found.machines)


def check_second_cluster(context: RunContext, found: Comparison | None, *, allowed: bool) -> list[str]:
    """Raise StateError if the control plane seems to have moved to nodes that the state lacks. If `allowed`, return a warning."""
    if found is None:
        return _describe_moved_hosts(context)
    if found.witnesses:
        return []
    unknown = _list_unknown_machines(found)
    if not unknown and found.cluster.spec.mesh.kind != "tailscale":
        workers = [name for name in found.view.names if found.view.fact(name).get("kube.state") == "joined"]
        answers = run_on_witnesses(context, found.cluster, workers[:3], lambda: read_peers(layout_of(context.record)))
        pools = tuple(f"{pool.name}-" for pool in found.cluster.spec.pools if pool.role == "control-plane")
        unknown = sorted({name for peers in answers for name in peers if name.startswith(pools)}.difference(found.view.names))
    if not unknown:
        return _describe_moved_hosts(context)
    summary = (
        f"{context.record.cluster} may still run on {format_short_list(unknown)}, and a restore would build a second cluster"
    )
    if allowed:
        return [summary]
    detail = "The control plane seems to have moved after this backup. A later backup has the way in: sloth state refresh"
    raise StateError("state/unchecked", summary, detail=detail, hint=f"if it is lost too, add {ALLOW_DATA_LOSS}")


def _describe_moved_hosts(context: RunContext) -> list[str]:
    """Return a warning that names the former addresses of control-plane hosts, because a restore stops nothing there."""
    pools = [pool for pool in context.loaded.spec.pools if pool.role == "control-plane"]
    pairs = [(context.record.node(f"{pool.name}-{host.name}").host.get("address"), host) for pool in pools for host in pool.hosts]
    former = [address for address, host in pairs if address and host.address and address != host.address]
    return (
        [f"the control plane was at {format_short_list(former)}: if it still runs there, this builds a second cluster"]
        if former
        else []
    )


def _list_unknown_machines(found: Comparison) -> list[str]:
    """List the cluster's machines that the state lacks and that belong to no worker pool."""
    workers = {pool.name for pool in found.cluster.spec.pools if pool.role == "worker"}
    unknown = [name for name in found.machines if found.has_created_machine(name) and name not in found.view.names]
    return sorted(name for name in unknown if name.rpartition("-")[0] not in workers)

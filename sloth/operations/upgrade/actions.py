"""Implements `sloth upgrade`."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from sloth import registry
from sloth.backup.state_entries import build_status_summary
from sloth.config.diff_against_applied_spec import format_extra_edits_warning, list_edited_settings
from sloth.config.load import Loaded
from sloth.errors import UsageError
from sloth.managed.unsupported_commands import NO_BATCH, refuse_managed
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command, Gate, UnfinishedWork
from sloth.model.common_command_options import Options, Outcome
from sloth.model.kubernetes_version_rules import Components, format_minor_version, list_upgrade_targets, matches_requested_version
from sloth.model.saved_cluster_state import Record
from sloth.model.severity import Severity
from sloth.node_setup.kubelet_defaults import advise_memory_reserve
from sloth.operations.upgrade.etcd_plan import plan_etcd
from sloth.operations.upgrade.flow import apply_phases, plan_phases, runtime_patch_phases
from sloth.operations.upgrade.format_node_order import describe_upgrade_order
from sloth.operations.upgrade.inspect import Inspection
from sloth.operations.upgrade.managed_actions import plan_managed_upgrade, upgrade_managed_cluster
from sloth.operations.upgrade.phase_check_snapshot_and_begin import check_cluster_for_upgrade, refuse_blocked_upgrade
from sloth.operations.upgrade.phase_inspect import is_running_target_version, read_inspection, require_kubectl, require_upgrades
from sloth.operations.upgrade.phase_predict_outage import PredictUpgradeOutages, plan_worker_batches
from sloth.operations.upgrade.target_version import choose_target_version, propose_target_version
from sloth.phases.nodes.rolling.build_preflight_findings import finding_to_json
from sloth.phases.nodes.rolling.preflight_checks import map_server_addresses
from sloth.phases.nodes.rolling.split_into_batches import RolloutSettings, resolve_rollout_settings
from sloth.runtime.applied_spec import load_for_runtime_patch, select_upgrade_settings, with_applied_runtimes
from sloth.runtime.confirmation import confirm, require_interactive_user
from sloth.runtime.detect_cpu_architectures import expected_architectures
from sloth.runtime.fetch_node_artifacts import prepare_delivery
from sloth.runtime.find_containerd_runc_patches import describe_patches, find_runtime_patches, with_runtime_patches
from sloth.runtime.find_newest_kubernetes_patch import available_versions
from sloth.runtime.kubernetes_version import untested_warnings, with_current_minor
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.skipped_nodes import with_unreachable_nodes
from sloth.runtime.state_sync.refuse_outdated_spec import (
    is_in_spec,
    refuse_outdated_spec,
    warn_about_outdated_spec,
    with_applied_edits,
)
from sloth.versions.removed_apis import list_removed_apis

BLOCKED = 15  # exit code of `plan` when something stands in the way
CHANGES = 3  # exit code of `plan --exit-code` when there is an upgrade to be made and nothing stands in the way
UPGRADE = Command(
    "upgrade",
    Gate(UnfinishedWork.NODES_MISSING | UnfinishedWork.AUTHORITIES | UnfinishedWork.TOKENS),
    artifacts="on demand",
    secrets=("nodes", "control plane"),
    applies_nodes=True,
)


def show_plan(options: Options, *, to: str = "", exit_code: bool = False, canary: bool | None = None, batch: str = "") -> Outcome:
    """Find the versions, blockers and order of an upgrade. Raises SlothError."""
    loaded = load_selected_spec(options)
    with run_context(options, loaded, Command("upgrade-plan", READING, applies_nodes=True), lock=False) as context:
        if context.is_managed:
            data = plan_managed_upgrade(context, to)
        else:
            towards = _build_cluster_at_version(context, _resolve_target_version(context, to) or _propose_version(context))
            if towards.version != context.record.kubernetes_version:
                warn_about_outdated_spec(context, is_in_spec, _warn_about_spec_edits(context))
            prediction = PredictUpgradeOutages(resolve_rollout_settings(loaded.spec, canary=canary, batch=batch))
            cluster = context.run([*plan_phases(context.tools), prediction], towards)
            _advise_memory_reserve(context, cluster)
            data = _build_plan_data(cluster, prediction.pace)
            data["runtime"] = find_runtime_patches(context.loaded, cluster.version, context.record)
            data["outage"] = prediction.outages.as_dict()
            data["reachable"] = list_upgrade_targets(context.record.kubernetes_version, _list_known_versions(context, to))
    blocked = any(each["level"] == "blocks" for each in data["findings"])
    code = BLOCKED if blocked else CHANGES if exit_code and (data["order"] or data.get("runtime")) else 0
    return Outcome("UpgradePlan", data=data, show=lambda chosen: _print_plan(data, chosen), exit=code)


def apply_upgrade(options: Options, *, to: str, resume: bool, canary: bool | None, batch: str, yes: bool) -> Outcome:
    """Upgrade all nodes. Raises SlothError, also if the upgrade stops."""
    loaded = load_selected_spec(options)
    how = resolve_rollout_settings(loaded.spec, canary=canary, batch=batch)
    if batch or canary is not None:
        refuse_managed(loaded.spec, NO_BATCH)
    with run_context(options, loaded, UPGRADE) as context:
        if context.is_managed:
            return upgrade_managed_cluster(context, to, resume=resume, yes=yes)
        wanted = _resolve_target_version(context, to, resume=resume)
        if wanted not in ("", context.record.kubernetes_version):
            return _upgrade_nodes(context, loaded, wanted, how, yes=yes)
        written, record = context.loaded, context.record
        applied = load_for_runtime_patch(written, record)  # no node is drained, so other edits wait for `up`
        if not (patches := find_runtime_patches(applied, record.kubernetes_version, record)):
            return _describe_up_to_date(context)
    with run_context(options, applied, UPGRADE) as context:
        return _patch_runtime(context, written, patches, yes=yes)


def _upgrade_nodes(context: RunContext, loaded: Loaded, wanted: str, how: RolloutSettings, *, yes: bool) -> Outcome:
    running = context.record.kubernetes_version
    patches = find_runtime_patches(context.loaded, wanted, context.record)
    context.loaded = with_runtime_patches(context.loaded, patches)
    if patches:
        context.options.user.notify(f"the nodes also get {describe_patches(patches)}")
    refuse_outdated_spec(context, is_in_spec, _warn_about_spec_edits(context))
    question = f"Upgrade {loaded.spec.name} from {running} to {wanted}?"
    prediction = PredictUpgradeOutages(how, warns=yes)
    if not yes:
        _confirm_upgrade(context, wanted, prediction, question)
    fetch_version_artifacts(context, wanted)
    cluster = context.run(
        apply_phases(context.tools, how, prediction if yes else None), _build_cluster_at_version(context, wanted)
    )
    context.remember_document(select_upgrade_settings(with_current_minor(context.loaded, context.record).raw, context.record))
    data = {
        "cluster": loaded.spec.name,
        "from": running,
        "to": wanted,
        "runtime": patches,
        "changed": sorted(cluster.changed),
        "nodes": [node.name for node in cluster.nodes],
        "outage": prediction.outages.as_dict(),
        "round_trips": context.transport.round_trips,
        "seconds": round(context.elapsed, 1),
    }
    some = f" {len(cluster.answering)} of {len(cluster.record.leases)} nodes" if cluster.silent_staying else ""
    text = f"{loaded.spec.name}: upgraded{some} to {wanted}"
    return with_unreachable_nodes(
        Outcome("Upgrade", data=data, text="\n".join([text, *_advise_spec_version_edit(loaded, wanted)])), cluster
    )


def _patch_runtime(context: RunContext, written: Loaded, patches: Components, *, yes: bool) -> Outcome:
    context.loaded = with_runtime_patches(context.loaded, patches)
    name, running, words = context.loaded.spec.name, context.record.kubernetes_version, describe_patches(patches)
    question = f"Install {words} on the nodes of {name}, one at a time? Pods keep running."
    document = with_applied_runtimes(context.record, context.loaded).document
    refuse_outdated_spec(context, is_in_spec, document)
    if not yes:
        confirm(context.options.user, question)
    fetch_version_artifacts(context, running)
    cluster = context.run(runtime_patch_phases(context.tools), _build_cluster_at_version(context, running))
    record = with_applied_runtimes(context.record, context.loaded)
    if document == dict(written.raw):  # else the nodes would hand out a file with unapplied edits
        context.save_applied(record, is_in_spec)
    else:
        context.save(with_applied_edits(context, record, is_in_spec))
    data = {"cluster": name, "from": running, "to": running, "runtime": dict(patches), "changed": sorted(cluster.changed)}
    return with_unreachable_nodes(Outcome("Upgrade", data=data, text=f"{name} runs {running} with {words}"), cluster)


def _advise_memory_reserve(context: RunContext, cluster: Cluster) -> None:
    """Tell an older cluster how to reserve memory.

    Only the plan for the next minor version does so, because the change stops no pod on drained nodes.
    """
    is_next_minor = (
        format_minor_version(cluster.version) != format_minor_version(cluster.record.kubernetes_version)
        and not cluster.record.upgrade
    )
    has_own_memory = any(not node.machine.profile.shared_kernel for node in cluster.nodes)
    if is_next_minor and has_own_memory and (advice := advise_memory_reserve(cluster.spec, cluster.record)):
        context.warn(advice)


def _warn_about_spec_edits(context: RunContext) -> Mapping[str, Any]:
    """Warn about the spec edits that reach the nodes with the new version, and return the spec that the nodes then have."""
    document = select_upgrade_settings(context.loaded.raw, context.record)
    edits = list_edited_settings(context.record.document, document)
    if edits := [path for path in edits if not path.startswith(("spec.kubernetes.version", "spec.upgrade"))]:
        context.warn(format_extra_edits_warning(edits))
    return document


def _list_known_versions(context: RunContext, *asked: str) -> list[str]:
    """List the listed or announced versions, plus the `asked` versions that the distribution can install."""
    return available_versions(context.loaded, context.record, *asked)


def _resolve_target_version(context: RunContext, to: str, *, resume: bool = False) -> str:
    """The target version. Raises UsageError, also if the cluster does not exist or the distribution has no upgrades."""
    record, spec = context.record, context.loaded.spec
    require_upgrades(context.tools.distribution)
    require_kubectl(context.tools.distribution)
    if not record.founded:
        raise UsageError("upgrade/no-cluster", f"{spec.name} is not created yet", hint="sloth up")
    under_way = str(record.upgrade.get("to", ""))
    running, asked = record.kubernetes_version, spec.kubernetes.version
    known = _list_known_versions(context, to or under_way or asked, *filter(None, [under_way]))
    found = choose_target_version(running=running, spec=asked, to=to, under_way=under_way, known=known, resume=resume)
    for text in untested_warnings(spec, found):
        context.warn(text)
    return found


def _describe_up_to_date(context: RunContext) -> Outcome:
    name, running = context.loaded.spec.name, context.record.kubernetes_version
    further = list_upgrade_targets(running, _list_known_versions(context))
    more = f"; available with --to: {', '.join(further)}" if further else ""
    data = {"cluster": name, "from": running, "to": running, "changed": [], "reachable": further}
    return Outcome("Upgrade", data=data, text=f"{name} already runs {running}{more}")


def _propose_version(context: RunContext) -> str:
    return propose_target_version(context.record.kubernetes_version, _list_known_versions(context))


def _build_cluster_at_version(context: RunContext, wanted: str) -> Cluster:
    """The recorded cluster with the target as its version."""
    return replace(context.cluster(as_recorded=True), version=wanted)


def fetch_version_artifacts(context: RunContext, wanted: str) -> None:
    """Get and pin the artifacts of the target. Raises SlothError."""
    both = (context.record.kubernetes_version, wanted)
    kinds = expected_architectures(context.loaded.spec, context.record)
    context.supplied(
        {
            wanted: prepare_delivery(
                context.loaded,
                wanted,
                context.adapters.emit,
                fetching=True,
                beside=both,
                architectures=kinds,
                record=context.record,
            )
        }
    )


def _confirm_upgrade(context: RunContext, wanted: str, prediction: PredictUpgradeOutages, question: str) -> None:
    """Run the checks, show the plan, and ask for confirmation. Raises UsageError if declined, KubernetesError for a blocker."""
    require_interactive_user(context.options.user, question)
    cluster = context.run([*plan_phases(context.tools), prediction], _build_cluster_at_version(context, wanted))
    refuse_blocked_upgrade(
        [
            each
            for each in check_cluster_for_upgrade(context.tools.distribution, cluster, time.time())
            if each.severity == Severity.CRITICAL
        ],
        wanted,
    )
    order = _build_plan_data(cluster, prediction.pace)["order"]
    context.options.user.notify("\n".join(describe_upgrade_order(order)))
    etcd = plan_etcd(context.tools.distribution, cluster)
    if etcd.text:
        context.options.user.notify(etcd.text)
    confirm(context.options.user, f"{prediction.outages.text}{question}")


def _build_plan_data(cluster: Cluster, how: RolloutSettings) -> dict[str, Any]:
    """Build the output data of `sloth upgrade plan`. `cluster.version` is the target version."""
    view, record = read_inspection(cluster), cluster.record
    running = record.kubernetes_version
    distribution = registry.distribution(cluster.spec.kubernetes.distribution)
    same = cluster.version == running
    return {
        "cluster": cluster.spec.name,
        "from": running,
        "to": cluster.version,
        "under_way": str(record.upgrade.get("to", "")),
        "findings": []
        if same
        else [finding_to_json(each) for each in check_cluster_for_upgrade(distribution, cluster, time.time())],
        "removed": [] if same else [f"{each.api} {each.resource}" for each in list_removed_apis(running, cluster.version)],
        "etcd": None if same else plan_etcd(distribution, cluster).as_dict(),
        "nodes": [_build_node_row(view, name, address) for name, address in map_server_addresses(cluster).items()],
        "workloads": {"failing": view.failing, "total": len(view.workloads)},
        "backup": _summarize_last_backup(record),
        "snapshot": {"seconds": round(time.time() - view.snapshot)} if view.snapshot else None,
        "order": []
        if same
        else [
            [
                lease.name
                for lease in record.leases
                if lease.role == "control-plane" and not is_running_target_version(lease, cluster)
            ],
            *map(list, plan_worker_batches(cluster, how)),
        ],
    }


def _summarize_last_backup(record: Record) -> dict[str, Any] | None:
    known = build_status_summary(record, time.time())
    return {"name": known["name"], "seconds": known["age"]} if known and known["age"] is not None else None


def _build_node_row(view: Inspection, name: str, address: str) -> dict[str, Any]:
    node = view.nodes.get(name)
    return {
        "name": name,
        "role": "control-plane" if address else "worker",
        "kubelet": node.version if node else "unknown",
        "server": (view.servers.get(address) or "unknown") if address else "",
        "ready": ("Ready" if node.ready else "NotReady") if node else "unknown",
        "cordoned": bool(node and node.cordoned),
    }


def _advise_spec_version_edit(loaded: Loaded, wanted: str) -> list[str]:
    """Tell the user to update the version in the spec, if necessary. sloth does not write versions into spec files."""
    if loaded.omits_version or matches_requested_version(loaded.spec.kubernetes.version, wanted):
        return []
    return [
        (
            f'next: set spec.kubernetes.version to "{format_minor_version(wanted)}" in {loaded.files[0]}; '
            "until then sloth up is refused"
        )
    ]


def _print_plan(data: dict[str, Any], options: Options) -> None:
    from sloth.operations.upgrade.print_upgrade_plan import print_upgrade_plan

    print_upgrade_plan(data, options)

"""Implements `sloth upgrade`."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from sloth import registry
from sloth.backup.record import summary
from sloth.config.differences import describe_edits, list_edited_settings
from sloth.config.load import Loaded
from sloth.errors import UsageError
from sloth.managed.refusals import NO_BATCH, refuse_managed
from sloth.model.cluster import Cluster
from sloth.model.command_needs import READING, Command, Gate, Kind
from sloth.model.options import Options, Outcome
from sloth.model.record import Record
from sloth.model.severity import Severity
from sloth.model.versions import Components, allows, minor_text, reachable
from sloth.node_setup.reserve import advise_reserve
from sloth.operations.upgrade.etcd_plan import plan_etcd
from sloth.operations.upgrade.flow import apply, patch_runtime, plan_phases
from sloth.operations.upgrade.look import Inspection
from sloth.operations.upgrade.managed_actions import plan_managed, upgrade_managed
from sloth.operations.upgrade.order import describe_order
from sloth.operations.upgrade.phase_begin import check, refuse
from sloth.operations.upgrade.phase_look import kubectl, read_inspection, require_upgrades, runs_target
from sloth.operations.upgrade.phase_outage import PredictUpgrade, group_workers
from sloth.operations.upgrade.target import proposed, target
from sloth.phases.rolling.batches import Pace, choose_pace
from sloth.phases.rolling.checks import names
from sloth.phases.rolling.finding import as_row
from sloth.runtime.applied_spec import load_for_runtime_patch, select_upgraded, with_applied_runtimes
from sloth.runtime.architectures import expected_architectures
from sloth.runtime.artifacts import deliver
from sloth.runtime.confirmation import confirm, require_answers
from sloth.runtime.context import RunContext, run_context
from sloth.runtime.kept_version import untested_warnings, with_kept_minor
from sloth.runtime.runtime_patches import describe_patches, find_runtime_patches, with_runtimes
from sloth.runtime.silent_ending import name_silent
from sloth.runtime.spec import known_spec
from sloth.runtime.sync.older_spec import is_in_spec, refuse_outdated, warn_of_outdated, with_edits
from sloth.runtime.versions import available_versions
from sloth.versions.removed_apis import between

BLOCKED = 15  # exit code of `plan` when something stands in the way
CHANGES = 3  # exit code of `plan --exit-code` when there is an upgrade to be made and nothing stands in the way
UPGRADE = Command(
    "upgrade",
    Gate(Kind.NODES_MISSING | Kind.AUTHORITIES | Kind.TOKENS),
    artifacts="on demand",
    secrets=("nodes", "control plane"),
    applies_nodes=True,
)


def show_plan(options: Options, *, to: str = "", exit_code: bool = False, canary: bool | None = None, batch: str = "") -> Outcome:
    """Find the versions, blockers and order of an upgrade. Raises SlothError."""
    loaded = known_spec(options)
    with run_context(options, loaded, Command("upgrade-plan", READING, applies_nodes=True), lock=False) as context:
        if context.is_managed:
            data = plan_managed(context, to)
        else:
            towards = _towards(context, _target(context, to) or _proposed(context))
            if towards.version != context.record.kubernetes_version:
                warn_of_outdated(context, is_in_spec, _announce_edits(context))
            prediction = PredictUpgrade(choose_pace(loaded.spec, canary=canary, batch=batch))
            cluster = context.run([*plan_phases(context.tools), prediction], towards)
            _mention_reserve(context, cluster)
            data = _plan(cluster, prediction.pace)
            data["runtime"] = find_runtime_patches(context.loaded, cluster.version, context.record)
            data["outage"] = prediction.outages.as_dict()
            data["reachable"] = reachable(context.record.kubernetes_version, _known(context, to))
    blocked = any(each["level"] == "blocks" for each in data["findings"])
    code = BLOCKED if blocked else CHANGES if exit_code and (data["order"] or data.get("runtime")) else 0
    return Outcome("UpgradePlan", data=data, show=lambda chosen: _show(data, chosen), exit=code)


def apply_upgrade(options: Options, *, to: str, resume: bool, canary: bool | None, batch: str, yes: bool) -> Outcome:
    """Upgrade all nodes. Raises SlothError, also if the upgrade stops."""
    loaded = known_spec(options)
    how = choose_pace(loaded.spec, canary=canary, batch=batch)
    if batch or canary is not None:
        refuse_managed(loaded.spec, NO_BATCH)
    with run_context(options, loaded, UPGRADE) as context:
        if context.is_managed:
            return upgrade_managed(context, to, resume=resume, yes=yes)
        wanted = _target(context, to, resume=resume)
        if wanted not in ("", context.record.kubernetes_version):
            return _upgrade_nodes(context, loaded, wanted, how, yes=yes)
        written, record = context.loaded, context.record
        applied = load_for_runtime_patch(written, record)  # no node is drained, so other edits wait for `up`
        if not (patches := find_runtime_patches(applied, record.kubernetes_version, record)):
            return _nothing_to_do(context)
    with run_context(options, applied, UPGRADE) as context:
        return _patch_runtime(context, written, patches, yes=yes)


def _upgrade_nodes(context: RunContext, loaded: Loaded, wanted: str, how: Pace, *, yes: bool) -> Outcome:
    running = context.record.kubernetes_version
    patches = find_runtime_patches(context.loaded, wanted, context.record)
    context.loaded = with_runtimes(context.loaded, patches)
    if patches:
        context.options.user.notify(f"the nodes also get {describe_patches(patches)}")
    refuse_outdated(context, is_in_spec, _announce_edits(context))
    question = f"Upgrade {loaded.spec.name} from {running} to {wanted}?"
    prediction = PredictUpgrade(how, warns=yes)
    if not yes:
        _agree(context, wanted, prediction, question)
    supply_version(context, wanted)
    cluster = context.run(apply(context.tools, how, prediction if yes else None), _towards(context, wanted))
    context.remember_document(select_upgraded(with_kept_minor(context.loaded, context.record).raw, context.record))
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
    return name_silent(Outcome("Upgrade", data=data, text="\n".join([text, *_advice(loaded, wanted)])), cluster)


def _patch_runtime(context: RunContext, written: Loaded, patches: Components, *, yes: bool) -> Outcome:
    context.loaded = with_runtimes(context.loaded, patches)
    name, running, words = context.loaded.spec.name, context.record.kubernetes_version, describe_patches(patches)
    question = f"Install {words} on the nodes of {name}, one at a time? Pods keep running."
    document = with_applied_runtimes(context.record, context.loaded).document
    refuse_outdated(context, is_in_spec, document)
    if not yes:
        confirm(context.options.user, question)
    supply_version(context, running)
    cluster = context.run(patch_runtime(context.tools), _towards(context, running))
    record = with_applied_runtimes(context.record, context.loaded)
    if document == dict(written.raw):  # else the nodes would hand out a file with unapplied edits
        context.save_applied(record, is_in_spec)
    else:
        context.save(with_edits(context, record, is_in_spec))
    data = {"cluster": name, "from": running, "to": running, "runtime": dict(patches), "changed": sorted(cluster.changed)}
    return name_silent(Outcome("Upgrade", data=data, text=f"{name} runs {running} with {words}"), cluster)


def _mention_reserve(context: RunContext, cluster: Cluster) -> None:
    """Tell an older cluster how to reserve memory.

    Only the plan for the next minor version does so, because the change stops no pod on drained nodes.
    """
    is_next_minor = minor_text(cluster.version) != minor_text(cluster.record.kubernetes_version) and not cluster.record.upgrade
    has_own_memory = any(not node.machine.profile.shared_kernel for node in cluster.nodes)
    if is_next_minor and has_own_memory and (advice := advise_reserve(cluster.spec, cluster.record)):
        context.warn(advice)


def _announce_edits(context: RunContext) -> Mapping[str, Any]:
    """Warn about the spec edits that reach the nodes with the new version, and return the spec that the nodes then have."""
    document = select_upgraded(context.loaded.raw, context.record)
    edits = list_edited_settings(context.record.document, document)
    if edits := [path for path in edits if not path.startswith(("spec.kubernetes.version", "spec.upgrade"))]:
        context.warn(describe_edits(edits))
    return document


def _known(context: RunContext, *asked: str) -> list[str]:
    """List the listed or announced versions, plus the `asked` versions that the distribution can install."""
    return available_versions(context.loaded, context.record, *asked)


def _target(context: RunContext, to: str, *, resume: bool = False) -> str:
    """The target version. Raises UsageError, also if the cluster does not exist or the distribution has no upgrades."""
    record, spec = context.record, context.loaded.spec
    require_upgrades(context.tools.distribution)
    kubectl(context.tools.distribution)
    if not record.founded:
        raise UsageError("upgrade/no-cluster", f"{spec.name} is not created yet", hint="sloth up")
    under_way = str(record.upgrade.get("to", ""))
    running, asked = record.kubernetes_version, spec.kubernetes.version
    known = _known(context, to or under_way or asked, *filter(None, [under_way]))
    found = target(running=running, spec=asked, to=to, under_way=under_way, known=known, resume=resume)
    for text in untested_warnings(spec, found):
        context.warn(text)
    return found


def _nothing_to_do(context: RunContext) -> Outcome:
    name, running = context.loaded.spec.name, context.record.kubernetes_version
    further = reachable(running, _known(context))
    more = f"; available with --to: {', '.join(further)}" if further else ""
    data = {"cluster": name, "from": running, "to": running, "changed": [], "reachable": further}
    return Outcome("Upgrade", data=data, text=f"{name} already runs {running}{more}")


def _proposed(context: RunContext) -> str:
    return proposed(context.record.kubernetes_version, _known(context))


def _towards(context: RunContext, wanted: str) -> Cluster:
    """The recorded cluster with the target as its version."""
    return replace(context.cluster(as_recorded=True), version=wanted)


def supply_version(context: RunContext, wanted: str) -> None:
    """Get and pin the artifacts of the target. Raises SlothError."""
    both = (context.record.kubernetes_version, wanted)
    kinds = expected_architectures(context.loaded.spec, context.record)
    context.supplied(
        {
            wanted: deliver(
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


def _agree(context: RunContext, wanted: str, prediction: PredictUpgrade, question: str) -> None:
    """Run the checks, show the plan, and ask for confirmation. Raises UsageError if declined, KubernetesError for a blocker."""
    require_answers(context.options.user, question)
    cluster = context.run([*plan_phases(context.tools), prediction], _towards(context, wanted))
    refuse(
        [each for each in check(context.tools.distribution, cluster, time.time()) if each.severity == Severity.CRITICAL], wanted
    )
    order = _plan(cluster, prediction.pace)["order"]
    context.options.user.notify("\n".join(describe_order(order)))
    etcd = plan_etcd(context.tools.distribution, cluster)
    if etcd.text:
        context.options.user.notify(etcd.text)
    confirm(context.options.user, f"{prediction.outages.text}{question}")


def _plan(cluster: Cluster, how: Pace) -> dict[str, Any]:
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
        "findings": [] if same else [as_row(each) for each in check(distribution, cluster, time.time())],
        "removed": [] if same else [f"{each.api} {each.resource}" for each in between(running, cluster.version)],
        "etcd": None if same else plan_etcd(distribution, cluster).as_dict(),
        "nodes": [_row(view, name, address) for name, address in names(cluster).items()],
        "workloads": {"failing": view.failing, "total": len(view.workloads)},
        "backup": _backup(record),
        "snapshot": {"seconds": round(time.time() - view.snapshot)} if view.snapshot else None,
        "order": []
        if same
        else [
            [lease.name for lease in record.leases if lease.role == "control-plane" and not runs_target(lease, cluster)],
            *map(list, group_workers(cluster, how)),
        ],
    }


def _backup(record: Record) -> dict[str, Any] | None:
    known = summary(record, time.time())
    return {"name": known["name"], "seconds": known["age"]} if known and known["age"] is not None else None


def _row(view: Inspection, name: str, address: str) -> dict[str, Any]:
    node = view.nodes.get(name)
    return {
        "name": name,
        "role": "control-plane" if address else "worker",
        "kubelet": node.version if node else "unknown",
        "server": (view.servers.get(address) or "unknown") if address else "",
        "ready": ("Ready" if node.ready else "NotReady") if node else "unknown",
        "cordoned": bool(node and node.cordoned),
    }


def _advice(loaded: Loaded, wanted: str) -> list[str]:
    """Tell the user to update the version in the spec, if necessary. sloth does not write versions into spec files."""
    if loaded.omits_version or allows(loaded.spec.kubernetes.version, wanted):
        return []
    return [(f'next: set spec.kubernetes.version to "{minor_text(wanted)}" in {loaded.files[0]}; until then sloth up is refused')]


def _show(data: dict[str, Any], options: Options) -> None:
    from sloth.operations.upgrade.table import upgrade_plan

    upgrade_plan(data, options)

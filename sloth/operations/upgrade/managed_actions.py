"""Implements `sloth upgrade` for a managed cluster."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from sloth.config.load import load_recorded_spec
from sloth.errors import UsageError
from sloth.managed.api_connection import ReachApi
from sloth.managed.cluster_phases import FindCluster, current_layout
from sloth.managed.predict_outages import list_upgrade_steps
from sloth.managed.reconcile_pools import ListMembers
from sloth.managed.saved_pool_layout import find_newest_minor, minor_to_full_version, parse_minor_version
from sloth.managed.support_period_and_fee import find_support
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Outcome
from sloth.model.kubernetes_version_rules import list_upgrade_targets
from sloth.model.predicted_outage_types import Outages
from sloth.model.severity import Severity
from sloth.operations.upgrade.managed_cluster_steps import Look, UpgradeManagedCluster, list_outdated_pools, plan_upgrade_steps
from sloth.operations.upgrade.phase_check_snapshot_and_begin import refuse_blocked_upgrade
from sloth.operations.upgrade.target_version import choose_target_version, propose_target_version
from sloth.phases.nodes.predict_workload_outages import PredictOutages
from sloth.phases.nodes.rolling.build_preflight_findings import finding_to_json
from sloth.runtime.confirmation import confirm
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.runtime.predict_workload_outages import announce_outages
from sloth.runtime.run_context import RunContext
from sloth.versions.removed_apis import list_removed_apis


def plan_managed_upgrade(context: RunContext, to: str) -> dict[str, Any]:
    """Return the output data of `sloth upgrade plan` for a managed cluster. Raises SlothError."""
    cluster, inspection, wanted = _inspect_and_choose_target(context, to)
    wanted = wanted or propose_target_version(cluster.version, inspection.offered)
    layout = current_layout(cluster)
    order = [title for title, _ in plan_upgrade_steps(layout, parse_minor_version(wanted))]
    return {
        "cluster": cluster.spec.name,
        "from": layout.version,
        "to": parse_minor_version(wanted),
        "reachable": [parse_minor_version(each) for each in list_upgrade_targets(cluster.version, inspection.offered)],
        "under_way": parse_minor_version(str(cluster.record.upgrade.get("to", ""))),
        "findings": [finding_to_json(each) for each in inspection.findings(cluster, wanted)] if order else [],
        "removed": [f"{each.api} {each.resource}" for each in list_removed_apis(cluster.version, wanted)],
        "nodes": [
            {
                "name": x.name,
                "role": "worker",
                "kubelet": x.version,
                "server": "",
                "ready": "Ready" if x.ready else "NotReady",
                "cordoned": x.cordoned,
            }
            for x in cluster.members
        ],
        "outage": _predict_outages(context, cluster, parse_minor_version(wanted)).as_dict(),
        "backup": None,
        "snapshot": None,
        "order": [[title] for title in order],
        "managed": find_support(cluster.spec, parse_minor_version(wanted)).as_dict(),
    }


def upgrade_managed_cluster(context: RunContext, to: str, *, resume: bool, yes: bool) -> Outcome:
    """Check, confirm and run the upgrade of a managed cluster. Raises SlothError, also if the upgrade stops."""
    asked = "" if context.loaded.omits_version else parse_minor_version(context.loaded.spec.kubernetes.version)
    cluster, inspection, wanted = _inspect_and_choose_target(context, to, resume=resume)
    wanted, name = wanted or cluster.version, cluster.spec.name
    running, minor = parse_minor_version(cluster.version), parse_minor_version(wanted)
    data: dict[str, Any] = {"cluster": name, "from": running, "to": minor, "changed": []}
    order = [title for title, _ in plan_upgrade_steps(current_layout(cluster), minor)]
    if not order and not cluster.record.upgrade:
        return Outcome("Upgrade", data=data, text=f"{name} already runs {running}")
    refuse_blocked_upgrade([each for each in inspection.findings(cluster, wanted) if each.severity == Severity.CRITICAL], minor)
    outages = _predict_outages(context, cluster, minor)
    data["outage"] = outages.as_dict()
    preface = announce_outages(context, outages, asks=not yes)
    if not yes:
        question = f"Upgrade {name}: {', then '.join(order) or 'finish'}? This cannot be undone."
        confirm(context.options.user, f"{preface}{question}")
    cluster = context.run([UpgradeManagedCluster(wanted)], cluster)
    data |= {"changed": sorted(cluster.changed), "nodes": [x.name for x in cluster.members], "seconds": round(context.elapsed, 1)}
    advice = [] if asked in ("", minor) else [f'next: set spec.kubernetes.version to "{minor}" in the spec']
    return Outcome("Upgrade", data=data, text="\n".join([f"{name} runs {minor} ({data['seconds']} s)", *advice]))


def _predict_outages(context: RunContext, cluster: Cluster, minor: str) -> Outages:
    prediction = PredictOutages(list_upgrade_steps(cluster.members, list_outdated_pools(current_layout(cluster), minor)))
    context.attempt([prediction], cluster)
    return prediction.outages


def inspect_managed_cluster(context: RunContext) -> tuple[Cluster, Look]:
    """Read the cluster with its recorded spec, so that no other edit is applied with an upgrade. Raises SlothError."""
    record = context.record
    if record.kubeconfig is None:
        raise UsageError("upgrade/no-cluster", f"{record.cluster} is not created yet", hint="sloth up")
    context.loaded = replace(load_recorded_spec(record.document, spec_folder(context.loaded)), files=context.loaded.files)
    inspection = Look()
    return context.run([FindCluster(), ReachApi(), ListMembers(), inspection], context.cluster()), inspection


def _inspect_and_choose_target(context: RunContext, to: str, *, resume: bool = False) -> tuple[Cluster, Look, str]:
    """Inspect the managed cluster. Return the cluster, the inspection, and the exact target version or ""."""
    record, asked = context.record, context.loaded.spec.kubernetes.version
    cluster, inspection = inspect_managed_cluster(context)
    spec = find_newest_minor(asked, cluster.version)  # the cloud may have moved on by itself
    under_way = str(record.upgrade.get("to", ""))
    known = [*inspection.offered, minor_to_full_version(parse_minor_version(cluster.version))]
    return (
        cluster,
        inspection,
        choose_target_version(running=cluster.version, spec=spec, to=to, under_way=under_way, known=known, resume=resume),
    )

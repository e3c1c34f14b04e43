"""Implements `sloth upgrade` for a managed cluster."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from sloth.config.load import from_document
from sloth.errors import UsageError
from sloth.managed.cloud import FindCluster, current
from sloth.managed.layout import exact, minor_of, newer
from sloth.managed.outages import list_upgrade_steps
from sloth.managed.pools import ListMembers
from sloth.managed.reach import Reach
from sloth.managed.support import support_of
from sloth.model.cluster import Cluster
from sloth.model.options import Outcome
from sloth.model.outage import Outages
from sloth.model.severity import Severity
from sloth.model.versions import reachable
from sloth.operations.upgrade.managed import Look, UpgradeAtService, list_outdated_pools, steps
from sloth.operations.upgrade.phase_begin import refuse
from sloth.operations.upgrade.target import proposed, target
from sloth.phases.outages import PredictOutages
from sloth.phases.rolling.finding import as_row
from sloth.runtime.confirmation import confirm
from sloth.runtime.context import RunContext
from sloth.runtime.lock_file import spec_folder
from sloth.runtime.outages import announce_outages
from sloth.versions.removed_apis import between


def plan_managed(context: RunContext, to: str) -> dict[str, Any]:
    """Return the output data of `sloth upgrade plan` for a managed cluster. Raises SlothError."""
    cluster, inspection, wanted = _inspect_cluster(context, to)
    wanted = wanted or proposed(cluster.version, inspection.offered)
    layout = current(cluster)
    order = [title for title, _ in steps(layout, minor_of(wanted))]
    return {
        "cluster": cluster.spec.name,
        "from": layout.version,
        "to": minor_of(wanted),
        "reachable": [minor_of(each) for each in reachable(cluster.version, inspection.offered)],
        "under_way": minor_of(str(cluster.record.upgrade.get("to", ""))),
        "findings": [as_row(each) for each in inspection.findings(cluster, wanted)] if order else [],
        "removed": [f"{each.api} {each.resource}" for each in between(cluster.version, wanted)],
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
        "outage": _predict(context, cluster, minor_of(wanted)).as_dict(),
        "backup": None,
        "snapshot": None,
        "order": [[title] for title in order],
        "managed": support_of(cluster.spec, minor_of(wanted)).as_dict(),
    }


def upgrade_managed(context: RunContext, to: str, *, resume: bool, yes: bool) -> Outcome:
    """Check, confirm and run the upgrade of a managed cluster. Raises SlothError, also if the upgrade stops."""
    asked = "" if context.loaded.omits_version else minor_of(context.loaded.spec.kubernetes.version)
    cluster, inspection, wanted = _inspect_cluster(context, to, resume=resume)
    wanted, name = wanted or cluster.version, cluster.spec.name
    running, minor = minor_of(cluster.version), minor_of(wanted)
    data: dict[str, Any] = {"cluster": name, "from": running, "to": minor, "changed": []}
    order = [title for title, _ in steps(current(cluster), minor)]
    if not order and not cluster.record.upgrade:
        return Outcome("Upgrade", data=data, text=f"{name} already runs {running}")
    refuse([each for each in inspection.findings(cluster, wanted) if each.severity == Severity.CRITICAL], minor)
    outages = _predict(context, cluster, minor)
    data["outage"] = outages.as_dict()
    preface = announce_outages(context, outages, asks=not yes)
    if not yes:
        question = f"Upgrade {name}: {', then '.join(order) or 'finish'}? This cannot be undone."
        confirm(context.options.user, f"{preface}{question}")
    cluster = context.run([UpgradeAtService(wanted)], cluster)
    data |= {"changed": sorted(cluster.changed), "nodes": [x.name for x in cluster.members], "seconds": round(context.elapsed, 1)}
    advice = [] if asked in ("", minor) else [f'next: set spec.kubernetes.version to "{minor}" in the spec']
    return Outcome("Upgrade", data=data, text="\n".join([f"{name} runs {minor} ({data['seconds']} s)", *advice]))


def _predict(context: RunContext, cluster: Cluster, minor: str) -> Outages:
    prediction = PredictOutages(list_upgrade_steps(cluster.members, list_outdated_pools(current(cluster), minor)))
    context.attempt([prediction], cluster)
    return prediction.outages


def inspect_managed(context: RunContext) -> tuple[Cluster, Look]:
    """Read the cluster with its recorded spec, so that no other edit is applied with an upgrade. Raises SlothError."""
    record = context.record
    if record.kubeconfig is None:
        raise UsageError("upgrade/no-cluster", f"{record.cluster} is not created yet", hint="sloth up")
    context.loaded = replace(from_document(record.document, spec_folder(context.loaded)), files=context.loaded.files)
    inspection = Look()
    return context.run([FindCluster(), Reach(), ListMembers(), inspection], context.cluster()), inspection


def _inspect_cluster(context: RunContext, to: str, *, resume: bool = False) -> tuple[Cluster, Look, str]:
    """Inspect the managed cluster. Return the cluster, the inspection, and the exact target version or ""."""
    record, asked = context.record, context.loaded.spec.kubernetes.version
    cluster, inspection = inspect_managed(context)
    spec = newer(asked, cluster.version)  # the cloud may have moved on by itself
    under_way = str(record.upgrade.get("to", ""))
    known = [*inspection.offered, exact(minor_of(cluster.version))]
    return cluster, inspection, target(running=cluster.version, spec=spec, to=to, under_way=under_way, known=known, resume=resume)

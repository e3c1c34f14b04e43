"""Traces a fault from one object, or from the whole cluster, to the root causes.

A rule examines one object. If the fault may lie elsewhere, the rule's cause names leads, which are the objects to examine next. A
cause that is found at a lead replaces the first cause.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from contextlib import aclosing
from dataclasses import replace

from sloth.assistant.diagnosis import (
    autoscaler_and_pdb_checks,
    check_gateway_references,
    node_control_plane_dns_checks,
    workloads,
)
from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader, gather_lists
from sloth.assistant.diagnosis.common_evidence import Facts, gather_facts
from sloth.assistant.diagnosis.deletion_and_condition_rules import align_with_health_status, examine_conditions, examine_deletion
from sloth.assistant.diagnosis.explain_rejected_pods import examine_webhooks
from sloth.assistant.diagnosis.explain_unbound_pvc import examine_claim
from sloth.assistant.diagnosis.find_faults_in_running_pods import inspect_running_pods
from sloth.assistant.diagnosis.find_ready_but_failing_pods import survey_log_failures
from sloth.assistant.diagnosis.find_traffic_dropping_settings import examine_network_policy
from sloth.assistant.diagnosis.ingresses import examine_ingress
from sloth.assistant.diagnosis.pod_context_and_fix_builders import (
    CONTROL_PLANE,
    DNS,
    DNS_LOGS,
    KUBELET,
    MACHINES,
    NETWORK,
    to_target,
)
from sloth.assistant.diagnosis.pods import examine_pods
from sloth.assistant.diagnosis.rbac import examine_account, examine_binding
from sloth.assistant.diagnosis.report import Report, build_report
from sloth.assistant.diagnosis.services import examine_service
from sloth.assistant.diagnosis.starting_points import Start, start_at_target, start_survey
from sloth.assistant.object_lookup import Target
from sloth.assistant.step_progress_and_timeouts import label_progress_step
from sloth.errors import SlothError
from sloth.fleet.external_cluster_hints import choose_hint
from sloth.fleet.request_scope import Scope
from sloth.kube.wire import Object

_RULES: dict[str, Callable[[Reader, Object], Awaitable[list[Cause]]]] = {
    "clusterrolebindings.rbac.authorization.k8s.io": examine_binding,
    "cronjobs.batch": workloads.examine_cron_job,
    "daemonsets.apps": workloads.examine_workload,
    "deployments.apps": workloads.examine_workload,
    "horizontalpodautoscalers.autoscaling": autoscaler_and_pdb_checks.examine_autoscaler,
    "ingresses.networking.k8s.io": examine_ingress,
    "jobs.batch": workloads.examine_job,
    "mutatingwebhookconfigurations.admissionregistration.k8s.io": examine_webhooks,
    "networkpolicies.networking.k8s.io": examine_network_policy,
    "nodes": node_control_plane_dns_checks.examine_node,
    "persistentvolumeclaims": examine_claim,
    "poddisruptionbudgets.policy": autoscaler_and_pdb_checks.examine_disruption_budget,
    "pods": lambda reader, pod: examine_pods(reader, [pod]),
    "replicasets.apps": workloads.examine_workload,
    "replicationcontrollers": workloads.examine_workload,
    "rolebindings.rbac.authorization.k8s.io": examine_binding,
    "serviceaccounts": examine_account,
    "services": examine_service,
    "statefulsets.apps": workloads.examine_workload,
    "validatingwebhookconfigurations.admissionregistration.k8s.io": examine_webhooks,
}
_WEIGHTS = ("fault", "choice", "suspicion", "passing")
_MAX_DEPTH, _MOST_EFFECTS = 7, 3
# Worth knowing, and no reason why a pod or a node fails today.
_NOT_YET_HARMFUL_CODES = ("certificate-expiring", "etcd-full", "etcd-learner", "volume-lost")


async def diagnose(scope: Scope, target: Target | None) -> list[Cause]:
    """Return the root causes for `target`, or for the whole cluster if `target` is None. Raises SlothError."""
    return (await investigate(scope, lambda reader: start_at_target(reader, target) if target else start_survey(reader))).causes


async def investigate(scope: Scope, start: Callable[[Reader], Awaitable[Start]], complaint: str = "") -> Report:
    """Run a diagnosis and return the report.

    `start` selects the first objects to examine, and `complaint` is the user's question. Raises SlothError.
    """
    with label_progress_step("Reading objects, events and logs"):
        return await investigate_with_reader(Reader(scope, complaint), start)


async def investigate_with_reader(reader: Reader, start: Callable[[Reader], Awaitable[Start]]) -> Report:
    """Run a diagnosis with `reader`, then close the reader's open requests. Raises SlothError."""
    async with aclosing(reader):
        if outage := await reader.check_api():
            return await _report_api_outage(reader, outage)
        first = await start(reader)
        found = await gather_lists([
            *(_trace_root_causes(reader, item, ()) for item in first.objects),
            *(_trace_root_causes(reader, lead, ()) for lead in first.leads),
            *(_follow_leads(reader, cause, ()) for cause in first.causes),
        ])  # fmt: skip
        facts = await gather_facts(reader)
        if reader.surveyed:
            found += await survey_log_failures(reader)
        # A routine look reads most logs only now. They fail before Kubernetes misses a node.
        found += await gather_lists(
            _trace_root_causes(reader, replace(KUBELET, name=node), ()) for node in sorted(reader.silent_kubelets)
        )
        return await build_report(reader, _merge_duplicate_causes(found), facts)


async def _report_api_outage(reader: Reader, outage: SlothError) -> Report:
    causes = await reader.read_machines(api=False)
    if all(_is_harmless(each) or each.weight != "fault" for each in causes):
        evidence, advice = (
            create_evidence("status", outage.summary, outage.detail),
            f"Next: {choose_hint(outage, reader.scope.cluster)}",
        )
        causes.insert(
            0,
            Cause(code="api-down", subject="API server", summary="it cannot be used from here", evidence=evidence, advice=advice),
        )
    reader.gaps.append(f"everything in Kubernetes ({outage.summary})")
    return replace(await build_report(reader, causes, Facts()), api_is_down=True)


def _is_harmless(cause: Cause) -> bool:
    """Return whether the cause breaks no pod or node. Only `sloth health` findings that are not about machines have an area."""
    return cause.code in _NOT_YET_HARMFUL_CODES or cause.area not in ("", "pods", "addons")


async def _trace_root_causes(reader: Reader, start: Object | Target, trail: tuple[Target, ...]) -> list[Cause]:
    target = start if isinstance(start, Target) else to_target(start)
    if target in trail or len(trail) > _MAX_DEPTH:
        return []
    causes = await reader.once(target, lambda: examine_target(reader, target, None if isinstance(start, Target) else start))
    return [found for cause in causes for found in await _follow_leads(reader, cause, (*trail, target))]


async def examine_target(reader: Reader, target: Target, item: Object | None) -> list[Cause]:
    """Apply the rule for one object or lead, without following further leads."""
    if target.kind == MACHINES.kind:
        return await reader.read_machines(target.name)
    if target.kind == NETWORK.kind:
        return await node_control_plane_dns_checks.examine_network(reader, target.name)
    if target.kind == KUBELET.kind:
        return await node_control_plane_dns_checks.examine_kubelet(reader, target.name)
    if target == DNS_LOGS:
        return await node_control_plane_dns_checks.examine_dns_logs(reader)
    if target in (DNS, CONTROL_PLANE):
        return await (
            node_control_plane_dns_checks.examine_dns if target == DNS else node_control_plane_dns_checks.examine_control_plane
        )(reader)
    item = item or await reader.get(target.kind, target.namespace, target.name)
    if item is None:
        return []
    reader.examined[to_target(item)] = item
    return [*await _apply_rules(reader, item), *await _find_hidden_faults(reader, item)]


async def _find_hidden_faults(reader: Reader, item: Object) -> list[Cause]:
    """Find faults that the object's status does not show."""
    target = to_target(item)
    if not reader.is_thorough or not reader.concerns(target):
        return []
    if target.kind.endswith(check_gateway_references.GROUP):
        return await check_gateway_references.check_references(reader, item)
    return await inspect_running_pods(reader, item) if target.kind in workloads.KINDS_WITH_PODS else []


async def _apply_rules(reader: Reader, item: Object) -> list[Cause]:
    kind = to_target(item).kind
    if item["metadata"].get("deletionTimestamp") and kind != "pods":
        return align_with_health_status(reader, item, await examine_deletion(reader, item))
    return align_with_health_status(reader, item, await _RULES.get(kind, examine_conditions)(reader, item))


async def _follow_leads(reader: Reader, cause: Cause, trail: tuple[Target, ...]) -> list[Cause]:
    if not cause.leads:
        return [cause]
    behind = await gather_lists(_trace_root_causes(reader, lead, trail) for lead in cause.leads)
    # A cordon explains only a pod that is not scheduled, and that rule names it itself.
    roots = [x for x in behind if x.weight in ("fault", "choice") and x.code != "node-cordoned" and not _is_harmless(x)]
    suspicions = [replace(x, affects=(*x.affects, cause.subject)) for x in behind if x.weight == "suspicion"]
    if not roots:
        return [replace(cause, leads=()), *suspicions, *(each for each in behind if each.weight == "passing" == cause.weight)]
    effect = create_evidence("effect", f"{cause.subject}: {cause.summary}") if cause.code not in ("ready", "dns", "way") else ()
    if cause.code == "depends":  # the fault there is real, but only a setting ties it to the question
        roots = [replace(each, doubt=each.doubt or cause.doubt, weight="suspicion") for each in roots]
    return suspicions + [
        replace(
            each,
            evidence=(*each.evidence, *effect, *cause.evidence),
            affects=(*each.affects, cause.subject, *cause.affects),
            weight="fault" if cause.weight in ("fault", "suspicion") else each.weight,
        )
        for each in roots
    ]


def _merge_duplicate_causes(causes: Iterable[Cause]) -> list[Cause]:
    """Merge duplicates into one finding per cause, however many objects are affected."""
    merged: dict[tuple[str, str, str], Cause] = {}
    for cause in sorted(causes, key=lambda each: (_WEIGHTS.index(each.weight), bool(each.doubt))):
        # A controller's lease and the check of the machines tell of the same outage in different words.
        key = cause.code, cause.subject, "" if cause.code == "control-plane-down" else cause.summary
        first = merged.setdefault(key, cause)
        few = sum(each.source == "effect" for each in first.evidence) < _MOST_EFFECTS
        effects = [each for each in cause.evidence if each.source == "effect" and few]
        affects = tuple(each for each in dict.fromkeys((*first.affects, *cause.affects)) if each != cause.subject)
        merged[key] = replace(
            first,
            evidence=tuple(dict.fromkeys((*first.evidence, *effects))),
            affects=affects,
            fix=first.fix or (None if cause.doubt else cause.fix),
        )
    # These say less than a fault of the same object that was found on another way.
    faulty = {each.subject for each in merged.values() if each.code.startswith(("dns-", "policy-")) and each.weight == "fault"}
    kept = [x for x in merged.values() if x.subject not in faulty or (x.weight == "fault" and x.code != "scaled-to-zero")]
    return sorted(kept, key=lambda each: (_is_harmless(each), each.weight != "fault", -len(each.affects), each.subject))

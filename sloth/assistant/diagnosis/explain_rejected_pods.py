"""Diagnoses why the API server refuses a workload's pods.

The matched messages are from plugin/pkg/admission and apiserver/pkg/admission in Kubernetes.
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import replace
from decimal import Decimal
from typing import Any

from sloth.assistant.diagnosis.cause import Cause, Evidence, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader, gather_lists
from sloth.assistant.diagnosis.explain_container_crashes import NOBODY
from sloth.assistant.diagnosis.missing_references import explain_broken_reference
from sloth.assistant.diagnosis.pod_context_and_fix_builders import (
    Case,
    Fix,
    apply_merge_patch,
    build_cause,
    build_patch_fix,
    to_target,
)
from sloth.assistant.diagnosis.symptoms import list_containers
from sloth.assistant.object_lookup import Target
from sloth.kube.wire import Object
from sloth.kube.workloads.quantity import format_millicores, parse_quantity
from sloth.kube.workloads.typed_view_base import part, parts

WEBHOOKS = ("validatingwebhookconfigurations", "mutatingwebhookconfigurations")
_RANGE = re.compile(r"(maximum|minimum) (\S+) usage per Container is ([\w.]*\w)")
_RESTRICTED = {"allowPrivilegeEscalation != false", "unrestricted capabilities", "runAsNonRoot != true", "seccompProfile"}


async def explain_refusal(case: Case, message: str, missing: int) -> Cause:
    """Return the cause for a message with which the API server refused a pod. `missing` is the number of missing pods."""
    evidence = create_evidence("event", message)
    if found := re.search(r"exceeded quota: ([^,]+), requested: (\S+),", message):
        return await _explain_quota(case, found[1], dict(x.split("=") for x in found[2].split(",")), missing, evidence)
    if found := re.search(r"failed quota: ([^:]+): must specify", message):
        summary = f"the ResourceQuota {found[1]} takes only pods with requests or limits, which it lacks"
        return case.conclude("quota-needs-resources", summary, evidence, advice="Set them, or add defaults in a LimitRange.")
    if re.search(r"usage per (Container|Pod)|limit to request ratio|must be less than or equal to \S+ limit", message):
        return _explain_limit_range(case, message, evidence)
    if found := re.search(r'violates PodSecurity "([a-z]+):[^"]*": (.*)', message):
        return _explain_pod_security(case, found[1], found[2], evidence)
    if found := re.search(r'failed calling webhook "([^"]+)"', message):
        configurations = await gather_lists(map(case.reader.list, WEBHOOKS))
        leads = tuple(to_target(x) for x in configurations if any(hook["name"] == found[1] for hook in parts(x, "webhooks")))
        summary = f"its pods cannot be created, because the webhook {found[1]} does not respond"
        over = not leads and case.reader.unread.isdisjoint(WEBHOOKS)
        return case.conclude("webhook-failing", summary, evidence, leads=leads, weight="passing" if over else "fault")
    if found := re.search(r"""(admission webhook|ValidatingAdmissionPolicy) ["']([^"']+)["'].* denied""", message):
        return case.conclude("admission-denied", f"the {found[1]} {found[2]} refuses its pods", evidence)
    known = await explain_broken_reference(case, message, "event")
    return known or case.conclude("pods-refused", "the API server refuses its pods", evidence)


async def _explain_quota(case: Case, name: str, asked: dict[str, str], missing: int, evidence: Sequence[Evidence]) -> Cause:
    quota = await case.reader.get("resourcequotas", case.namespace, name)
    summary = f"the ResourceQuota {name} has no room for its pods: {', '.join(asked)}"
    cause = case.conclude("quota-exceeded", summary, evidence, advice="Raise the quota, or lower requests or replicas.")
    if quota is None:
        return cause
    hard, used = part(quota["spec"], "hard"), part(part(quota, "status"), "used")
    if all(
        key not in hard or parse_quantity(used.get(key)) + parse_quantity(each) <= parse_quantity(hard[key])
        for key, each in asked.items()
    ):
        return case.conclude("quota-exceeded", f"the ResourceQuota {name} was full and has room now", weight="passing")
    raised = {
        key: _format_quantity(key, parse_quantity(used.get(key)) + max(missing, 1) * parse_quantity(each))
        for key, each in asked.items()
    }
    title = f"Raise the quota {case.namespace}/{name} to {', '.join(f'{key}={value}' for key, value in raised.items())}"
    if any(parse_quantity(each) > parse_quantity(hard[key]) for key, each in asked.items() if key in hard):
        return replace(cause, guess=title, advice="One pod asks for more than the whole quota: check its requests and limits.")
    return replace(cause, fix=build_patch_fix(quota, title, {"spec": {"hard": raised}}))


def _format_quantity(resource: str, amount: Decimal) -> str:
    if resource.endswith(("memory", "storage")):
        return f"{math.ceil(amount / 2**20)}Mi"
    return f"{amount:.0f}" if amount == int(amount) else format_millicores(amount)


def _explain_limit_range(case: Case, message: str, evidence: Sequence[Evidence]) -> Cause:
    bounds = _RANGE.findall(message)

    def clamp(spec: dict[str, Any]) -> None:
        for values in (x for each in list_containers(spec) for x in part(each, "resources").values() if isinstance(x, dict)):
            for side, resource, bound in bounds:
                if resource in values:
                    values[resource] = (min if side == "maximum" else max)(values[resource], bound, key=parse_quantity)

    fix = Fix(f"Bring the resources of {case.label} within the LimitRange", clamp) if bounds else None
    return case.conclude("limit-range", "its requests or limits are outside the namespace's LimitRange", evidence, fix)


def _explain_pod_security(case: Case, level: str, violations: str, evidence: Sequence[Evidence]) -> Cause:
    """Explain a violation of the Pod Security level.

    The fix only adds missing settings, because a pod probably needs the privileges that it requests.
    """
    broken = {each.strip(", ") for each in re.split(r"\(.*?\)(?=,|$)", violations)} - {""}

    def restrict(spec: dict[str, Any]) -> None:
        user = part(spec, "securityContext").get("runAsUser") or NOBODY
        apply_merge_patch(
            spec, {"securityContext": {"runAsNonRoot": True, "runAsUser": user, "seccompProfile": {"type": "RuntimeDefault"}}}
        )
        for each in list_containers(spec):
            apply_merge_patch(each, {"securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}})

    is_fixable = broken <= _RESTRICTED and "must not" not in violations
    fix = Fix(f"Run {case.label} without root and privileges", restrict) if is_fixable else None
    advice = "Its image must work as another user than root." if fix else "Drop these privileges, or use another namespace."
    summary = f"its pods break the Pod Security level {level} of the namespace: {', '.join(sorted(broken))}"
    return case.conclude("pod-security", summary, evidence, fix, advice=advice)


async def examine_webhooks(reader: Reader, configuration: Object) -> list[Cause]:
    """Diagnose the configuration's webhooks that fail closed, and whose Service is missing or unhealthy."""
    hooks = parts(configuration, "webhooks")
    services = [part(each["clientConfig"], "service") for each in hooks if each.get("failurePolicy") != "Ignore"]
    targets = {Target("services", each["namespace"], each["name"]) for each in services if each}
    causes = []
    for target in sorted(targets, key=str):
        names = await reader.list_names("services", target.namespace)
        if names is None or target.name in names:
            summary = f"its webhook calls {target}; while that does not respond, the requests that it checks are refused"
            causes.append(build_cause(configuration, "webhook-failing", summary, leads=(target,), weight="passing"))
            continue
        own = to_target(configuration)
        orphaned = len(targets) == 1 and len(services) == len(hooks) and all(services)
        guess = f"Delete {own}, whose Service is gone" if orphaned else ""
        summary = f"its webhook calls {target}, which is not found, so the requests that it checks are refused"
        advice = "Install its software again, or delete it if that was removed on purpose. Nothing is checked then."
        causes.append(build_cause(configuration, "webhook-failing", summary, guess=guess, advice=advice))
    return causes

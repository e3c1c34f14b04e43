"""Diagnoses why a working program may be slow, from its resource limits and its log."""

from __future__ import annotations

import re
from collections.abc import Sequence

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.find_causes_in_logs import quote_error_groups
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case, build_suspicion
from sloth.assistant.diagnosis.symptoms import find_by_name
from sloth.assistant.object_lookup import Target
from sloth.health.logs.error_lines import group_errors
from sloth.kube.workloads.quantity import format_mebibytes, format_millicores, parse_quantity
from sloth.kube.workloads.typed_view_base import part, parts, text

_SMALL_CPU = "200m"
_SLOW = re.compile(
    r"\bslow|throttl|\blag\b|backlog|full gc|(?:seq|sequential|table) scan"
    r"|\b(?:took|duration|latency|elapsed|waited|in)\W{1,3}(?:\d{4,}(?:\.\d+)? ?ms|(?:[2-9]|\d\d+)(?:\.\d+)? ?s(?:ec|\b))",
    re.IGNORECASE,
)


async def check_slowness(case: Case, log: Sequence[str]) -> list[Cause]:
    causes = await _check_limits(case)
    node = Target("nodes", "", text(case.spec, "nodeName"))
    causes.append(
        case.conclude("depends", f"it runs on {node}", leads=(node,), weight="passing", doubt="it may not slow this pod")
    )
    if slow := group_errors(log, lambda line: _SLOW.search(line[:2000])):
        summary = f"{case.who} logs slow work"
        causes.append(
            build_suspicion(case.owner, "slow-work", summary, "what is usual for it is not known", quote_error_groups(slow))
        )
    return causes


async def _check_limits(case: Case) -> list[Cause]:
    name, limits = case.pod["metadata"]["name"], part(part(case.container, "resources"), "limits")
    metrics = await case.reader.attempt(
        "the use of CPU and memory",
        lambda: case.reader.client.with_timeout(5).get("metrics.k8s.io/v1beta1/PodMetrics", name, case.namespace),
        key=(case.namespace, name),
    )
    usage = part(find_by_name(parts(metrics or {}, "containers"), case.name), "usage")
    causes = []
    for resource, show, effect in (
        ("cpu", format_millicores, "is throttled"),
        ("memory", format_mebibytes, "has no room for caches"),
    ):
        limit, used = text(limits, resource), parse_quantity(usage.get(resource))
        summary, guess = f"{case.who} {effect} at its {resource} limit of {limit}", f"Raise the {resource} limit of {case.label}"
        if limit and 10 * used >= 9 * parse_quantity(limit):
            evidence = create_evidence("status", f"it uses {show(used)}")
            causes.append(build_suspicion(case.owner, f"{resource}-limit", summary, "this is one sample", evidence, guess=guess))
        elif limit and not usage and resource == "cpu" and parse_quantity(limit) <= parse_quantity(_SMALL_CPU):
            causes.append(
                build_suspicion(case.owner, "cpu-limit", summary, "the limit is low, but its use is not known", guess=guess)
            )
    return causes

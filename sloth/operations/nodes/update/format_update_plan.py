"""The plan of an update as text and as JSON."""

from __future__ import annotations

from typing import Any

from sloth.model.os_updates import Updates
from sloth.model.text_formatting import pluralize
from sloth.operations.nodes.update.plan import UpdatePlan
from sloth.phases.nodes.rolling.build_preflight_findings import finding_to_json, get_severity_label


def plan_as_data(plan: UpdatePlan) -> dict[str, Any]:
    """Return the plan's part of `--output json`."""
    nodes = [
        {
            "name": name,
            "packages": list(updates.packages),
            "security": list(updates.security),
            "kept": list(updates.kept),
            "reboot": updates.reboot,
            "unfinished": updates.unfinished,
            "error": updates.error,
        }
        for name, updates in plan.updates.items()
    ]
    findings = [finding_to_json(finding) for finding in plan.findings]
    return {"nodes": nodes, "order": [list(group) for group in plan.order], "findings": findings}


def describe_plan(plan: UpdatePlan) -> str:
    """Return a line for each node, then the packages, the order and the findings."""
    lines = [f"{name}: {_describe_node(updates)}" for name, updates in plan.updates.items()]
    packages = sorted({package for updates in plan.updates.values() for package in updates.packages})
    if packages:
        lines.append(f"packages: {', '.join(packages)}")
    if plan.order:
        lines.append(f"order: {'; then '.join(', '.join(group) for group in plan.order)}")
    if plan.outage:
        lines.append(f"the API is down during a reboot of {' or '.join(plan.outage)} (--accept-outage)")
    lines += [f"{get_severity_label(finding)}: {finding.summary}\n  → {finding.hint}" for finding in plan.findings]
    return "\n".join(lines)


def _describe_node(updates: Updates) -> str:
    if updates.error:
        parts = ["unknown"]
    elif updates.unfinished:
        parts = ["an installation is not finished"]
    elif updates.packages:
        security = set(updates.security) & set(updates.packages)
        parts = [f"{pluralize(len(updates.packages), 'package')}, {len(security)} for security"]
    else:
        parts = ["nothing to install"]
    if updates.kept:
        parts.append(f"kept back: {', '.join(updates.kept)}")
    if updates.reboot:
        parts.append(f"needs a reboot: {updates.reboot}")
    return "; ".join(parts)

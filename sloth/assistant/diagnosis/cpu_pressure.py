"""Detects nodes that are starved of CPU. Such nodes respond late, which looks like a network fault."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause
from sloth.model.severity import Severity

FACT, CODE = "pressure.cpu", "cpu-starved"
# The kernel's psi.rst: the percentage of the last minute in which some task waited for a CPU.
PROBE = rf"""
sed -n 's/^some .*avg60=\([0-9]*\).*/{FACT}=\1/p' /proc/pressure/cpu 2>/dev/null || true
"""
_STARVED = 60  # percent
_BY_TIMEOUT = ("mesh-path-narrow", "mesh-pair-silent")


def add_cpu_pressure_causes(causes: list[Cause], pressures: Mapping[str, str]) -> list[Cause]:
    """Add a cause for each CPU-starved node, and mark the causes that rely on a ping of such a node as uncertain.

    `pressures` holds the measured CPU pressure of each node.
    """
    starved = {f"Node {name}": value for name, value in pressures.items() if value.isdigit() and int(value) >= _STARVED}
    found = []
    for cause in causes:
        node = next((each for each in (cause.subject, *cause.affects) if each in starved), "")
        doubt = f"{node} is starved of CPU, so its responses may only be late"
        found.append(replace(cause, doubt=doubt) if node and cause.code in _BY_TIMEOUT else cause)
    for node, value in starved.items():
        summary = f"it is starved of CPU: tasks waited for {value} % of the last minute"
        doubt = "the load may be brief"
        found.append(Cause(code=CODE, subject=node, summary=summary, severity=Severity.WARNING, weight="passing", doubt=doubt))
    return found

"""Defines scan findings, unchecked areas, and the report that holds both."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Literal

Severity = Literal["critical", "high", "medium", "low"]
SEVERITIES: tuple[Severity, ...] = ("critical", "high", "medium", "low")
Status = Literal["fail", "not-checked", "manual", "pass", "not-applicable"]
STATUSES: tuple[Status, ...] = ("fail", "not-checked", "manual", "pass", "not-applicable")  # the first on any node counts


@dataclass(frozen=True, kw_only=True)
class ScanFinding:
    """A security finding. Exceptions refer to `check` and `subject`, which are stable between scans."""

    check: str  # `cis/1.2.5`, `rbac/cluster-admin`
    severity: Severity
    title: str  # the same for all findings of a check
    subject: str  # a node, a namespace, an object, an image
    detail: str  # what was seen
    mend: str
    reason: str = ""  # of the exception that accepts it
    until: str = ""  # that exception's last day


@dataclass(frozen=True)
class NotChecked:
    """An area that the scan did not check. `failed` is true if the check failed, and false if there was nothing to query."""

    area: str  # the first part of the checks concerned
    why: str
    failed: bool = True


@dataclass(frozen=True, kw_only=True)
class ControlResult:
    """The result of one CIS control on all nodes to which the control applies."""

    number: str
    title: str
    automated: bool
    status: Status
    nodes: dict[str, Status]


@dataclass(kw_only=True)
class ScanReport:
    """The result of a scan, or of one of its parts."""

    cluster: str = ""
    findings: list[ScanFinding] = field(default_factory=list)
    accepted: list[ScanFinding] = field(default_factory=list)
    not_checked: list[NotChecked] = field(default_factory=list)
    controls: list[ControlResult] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    def add(self, items: Iterable[ScanFinding | NotChecked]) -> None:
        for item in items:
            if isinstance(item, NotChecked):
                self.not_checked.append(item)
            else:
                self.findings.append(item)


@dataclass(frozen=True)
class NodeScan:
    """The part of a scan that was read on nodes, and their versions of runc."""

    report: ScanReport
    runc: list[str] = field(default_factory=list)


def severity_rank(severity: Severity) -> int:
    """Return the sort position of a severity. The worst severity is 0."""
    return SEVERITIES.index(severity)


def abbreviate_names(names: Iterable[str], most: int = 5) -> str:
    """Join up to `most` distinct names, as in `a, b and 3 more`."""
    every = list(dict.fromkeys(names))
    return ", ".join(every[:most]) + (f" and {len(every) - most} more" if len(every) > most else "")

"""Serves the findings of `sloth scan`. The API is read as the caller, and data from the nodes requires `get health`."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace

from fastapi import APIRouter

from sloth.assistant.run_security_scan import fetch_node_scan, run_security_scan
from sloth.errors import SlothError
from sloth.kube import AsyncClient
from sloth.security.finding_types import NodeScan, ScanFinding, ScanReport, abbreviate_names
from sloth.security.findings_of_new_clusters import SYSTEM_PODS, is_default_finding, list_added_privileged_pods
from sloth.web.accepted_warnings import AcceptableWarning, Acceptance, identify_warning
from sloth.web.overview.cache import CachedResult
from sloth.web.overview.data_sources import URGENT_PROBE_AGE, SourcesDep
from sloth.web.route_dependencies import ScopeDep

router = APIRouter(prefix="/clusters/{cluster}", tags=["security"])


@dataclass(frozen=True, kw_only=True)
class MarkedFinding(ScanFinding):
    """A scan finding in the web UI. Use `id` to accept the finding. `default` means that every new cluster has the finding."""

    id: str = ""
    acceptance: Acceptance | None = None
    default: bool = False


@dataclass(kw_only=True)
class MarkedReport(ScanReport):
    """The report of `sloth scan`. `accepted` contains only the exceptions in the spec."""

    findings: list[MarkedFinding]  # type: ignore[assignment]


def identify_finding(finding: ScanFinding) -> AcceptableWarning | None:
    """Return the identity under which a user can accept the finding in the web UI, or None if it cannot be accepted."""
    if finding.severity == "critical":
        return None
    return identify_warning(finding.check, finding.severity, [finding.subject], finding.detail, measured=False)


async def _annotate_finding(client: AsyncClient, finding: ScanFinding, acceptances: dict[str, Acceptance]) -> MarkedFinding:
    marked = MarkedFinding(**vars(finding), default=is_default_finding(finding))
    if (finding.check, finding.subject) == SYSTEM_PODS:
        with suppress(SlothError):  # pods that cannot be read are no default
            added = list_added_privileged_pods(finding, await client.list("pods", finding.subject))
            note = f"; not part of a new cluster: {abbreviate_names(added)}" if added else ""
            marked = replace(marked, default=not added, detail=finding.detail + note)
    warning = identify_finding(marked)
    return replace(marked, id=warning.id, acceptance=warning.find_acceptance(acceptances)) if warning else marked


@router.get("/scan")
async def get_scan(scope: ScopeDep, sources: SourcesDep) -> MarkedReport:
    """Scan CIS controls, Pod Security, roles, ports, versions and vulnerabilities, skipping what you may not read."""

    async def read_cached() -> NodeScan:
        cached: CachedResult[NodeScan] = sources.caches.answers[scope.cluster.name, "scan"]  # read with the server's keys
        return (await cached.get(lambda: fetch_node_scan(scope), age=URGENT_PROBE_AGE, patience=None, urgent=True)).unwrap()

    report = await run_security_scan(scope, nodes=read_cached() if await sources.may_probe() else None)
    acceptances = await sources.read_acceptances()
    findings = [await _annotate_finding(scope.client, finding, acceptances) for finding in report.findings]
    return MarkedReport(**{**vars(report), "findings": findings})

"""Implements `sloth scan`. The scan changes nothing: its only write requests are dry runs."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, date, datetime

from sloth.errors import SlothError
from sloth.kube import EVERYWHERE, AsyncClient
from sloth.kube.faults import UnknownKindError
from sloth.kube.wire import Object, fault
from sloth.model.spec import ScanSpec
from sloth.operations.scan import network_isolation_checks
from sloth.operations.scan.look_up_go_vulnerabilities import check_osv
from sloth.security import check_network_exposure, pod_security, vulnerabilities
from sloth.security.accepted_findings import apply_exceptions
from sloth.security.end_of_life import check_end_of_life
from sloth.security.find_excessive_rbac import check_rbac
from sloth.security.find_ignored_source_ranges import GROUPS_SINCE, find_ignored_ranges
from sloth.security.finding_types import NodeScan, NotChecked, ScanReport, Severity, abbreviate_names, severity_rank
from sloth.security.list_software_versions import identify_runc, list_components
from sloth.security.vulnerabilities import ImageVulnerability, normalize_image

_FINDINGS, _INCOMPLETE = 4, 5  # as of `sloth health`
_RBAC = "rbac.authorization.k8s.io"
_REPORTS = ("vulnerabilityreports.aquasecurity.github.io", "clustervulnerabilityreports.aquasecurity.github.io")
_PARALLEL_NAMESPACES = 8  # namespaces


@dataclass(frozen=True)
class Settings:
    """The settings of a scan. `trivy` holds the image and the vulnerabilities of each Trivy report read from a file."""

    spec: ScanSpec = field(default_factory=ScanSpec)
    trivy: Sequence[tuple[str, list[ImageVulnerability]]] = ()
    enforces_policies: bool | None = None  # None if that is unknown


async def scan_cluster(
    name: str, client: AsyncClient, nodes: Awaitable[NodeScan], settings: Settings, today: date | None = None
) -> ScanReport:
    """Scan the API and the nodes, and return the report. Raises SlothError if neither the API server nor a node responds."""
    today = today or datetime.now(UTC).date()
    on_nodes = asyncio.ensure_future(nodes)
    scan = _Scan(client.with_warnings(lambda _: None), ScanReport(cluster=name))
    report = scan.report
    try:
        server = str((await client.version()).get("gitVersion", ""))
    except SlothError as error:
        if not any(each.status in ("pass", "fail") for each in (await on_nodes).report.controls):
            raise
        report.add([NotChecked("api", f"Pod Security, roles, Services, versions and vulnerabilities: {error.summary}")])
    else:
        await asyncio.gather(
            scan.check_roles(), scan.check_pod_security(), scan.check_software(server, on_nodes, settings, today)
        )
    below = (await on_nodes).report
    report.add([*below.findings, *below.not_checked])
    report.controls = below.controls
    report.findings = sorted(
        set(report.findings), key=lambda x: (severity_rank(x.severity), _natural_sort_key(x.check), x.subject, x.detail)
    )
    report.not_checked = sorted(set(report.not_checked), key=lambda each: (not each.failed, each.area, each.why))
    apply_exceptions(report, settings.spec.exceptions, today)
    return report


def _natural_sort_key(check: str) -> list[str]:
    return [part.zfill(3) for part in check.split(".")]


def choose_exit_code(report: ScanReport, threshold: Severity | None) -> int:
    """Return the exit code for a scan report. Without a `threshold`, findings do not affect the exit code."""
    if threshold and any(severity_rank(each.severity) <= severity_rank(threshold) for each in report.findings):
        return _FINDINGS
    return _INCOMPLETE if any(each.failed for each in report.not_checked) else 0


@dataclass(frozen=True)
class _Scan:
    """The checks that use the Kubernetes API. A refused or failed check is reported as not checked; the others continue."""

    client: AsyncClient
    report: ScanReport

    async def _list(self, kind: str, *areas: str) -> list[Object]:
        try:
            resource = await self.client.resource(kind)
            return await self.client.list(resource, EVERYWHERE if resource.namespaced else None)
        except SlothError as error:
            if not (isinstance(error, UnknownKindError) and kind in _REPORTS):
                self.report.add(NotChecked(area, error.summary) for area in areas)
            return []

    async def check_roles(self) -> None:
        kinds = ("clusterroles", "roles", "clusterrolebindings", "rolebindings")
        found = await asyncio.gather(*(self._list(f"{kind}.{_RBAC}", "rbac") for kind in kinds))
        self.report.add(check_rbac(found[0] + found[1], found[2] + found[3]))

    async def check_pod_security(self) -> None:
        listed = await self._list("namespaces", "pod-security")
        namespaces = [each for each in listed if not each["metadata"].get("deletionTimestamp")]
        try:
            if namespaces and await self._has_pod_security(namespaces[0]["metadata"]["name"]):
                for start in range(0, len(namespaces), _PARALLEL_NAMESPACES):
                    await asyncio.gather(*map(self._check_namespace, namespaces[start : start + _PARALLEL_NAMESPACES]))
        except SlothError as error:
            self.report.add([NotChecked("pod-security", error.summary)])

    async def _has_pod_security(self, namespace: str) -> bool:
        """Return whether the API server has Pod Security admission turned on. Raises SlothError."""
        request = pod_security.build_invalid_level_request(namespace)
        answer = await self.client.send(request)
        if answer.status < 400:
            self.report.add([NotChecked("pod-security", "the API server has Pod Security admission turned off")])
        elif answer.status == 403 and b"cannot patch" in answer.body:
            raise fault(answer, request)
        return answer.status >= 400

    async def _check_namespace(self, namespace: Object) -> None:
        answers = await self.client.send_all(pod_security.build_dry_run_requests(namespace["metadata"]["name"]))
        self.report.add(pod_security.check_namespace(namespace, answers))

    async def check_software(self, server: str, on_nodes: Awaitable[NodeScan], settings: Settings, today: date) -> None:
        """Check exposed ports, versions and vulnerabilities. These checks all need the list of pods."""
        area = "vulnerability"
        services, nodes, pods, *reports = await asyncio.gather(
            self._list("services", "exposure"),
            self._list("nodes", "support", area),
            self._list("pods", "exposure", area),
            *(self._list(kind, area) for kind in _REPORTS),
        )
        pods = [each for each in pods if (each.get("status") or {}).get("phase") not in ("Succeeded", "Failed")]
        self.report.add([*check_network_exposure.check_services(services), *check_network_exposure.check_host_ports(pods)])
        self.report.add(check_network_exposure.check_bypassed_ranges(services, pods))
        await self._check_isolation(pods, settings)
        # The controllers of clouds run in namespaces that are named after their addons.
        await self._check_source_ranges(services, {each["metadata"]["namespace"] for each in pods})
        containers = [each for pod in pods for key in ("initContainers", "containers") for each in pod["spec"].get(key) or ()]
        images = sorted({each["image"] for each in containers})
        components = list_components(server, nodes, images)
        for version in (await on_nodes).runc:
            components += (own := identify_runc(version))
            if not own and settings.spec.osv:
                self.report.add([NotChecked(area, f"runc {version} gets its fixes from the nodes' Linux", failed=False)])
        self.report.add(check_end_of_life(components, today))
        self.report.add(await asyncio.to_thread(check_osv, settings.spec.osv, components, today))
        self._check_images(images, [*settings.trivy, *(vulnerabilities.read_operator_report(x) for one in reports for x in one)])

    async def _check_isolation(self, pods: Sequence[Object], settings: Settings) -> None:
        if not (names := network_isolation_checks.list_isolatable_applications(pods)):
            return
        try:
            policies = await self.client.list("networkpolicies.networking.k8s.io", EVERYWHERE)
        except SlothError as error:
            self.report.add([NotChecked("exposure", error.summary)])
        else:
            self.report.add(network_isolation_checks.check_isolation(names, policies, settings.enforces_policies))

    async def _check_source_ranges(self, services: Sequence[Object], addons: set[str]) -> None:
        namespace, name = GROUPS_SINCE
        try:
            maps = await self.client.list("configmaps", namespace) if namespace in addons else []
        except SlothError as error:
            self.report.add([NotChecked("exposure", error.summary)])
            return
        since = next((each["metadata"]["creationTimestamp"] for each in maps if each["metadata"]["name"] == name), "")
        self.report.add(map(check_network_exposure.report_ignored_ranges, find_ignored_ranges(services, addons, since)))

    def _check_images(self, running: Sequence[str], reports: Sequence[tuple[str, list[ImageVulnerability]]]) -> None:
        flaws: dict[str, list[ImageVulnerability]] = {}
        for image, found in reports:
            flaws.setdefault(normalize_image(image), []).extend(found)
        for image, found in flaws.items():
            self.report.add(vulnerabilities.check_image(image, found))
        if left := [each for each in map(normalize_image, running) if each not in flaws]:
            self.report.add([NotChecked("vulnerability", f"Trivy has no report on {abbreviate_names(left, 3)}", failed=False)])

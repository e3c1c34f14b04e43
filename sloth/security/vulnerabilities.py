"""Builds scan findings from OSV's advisories (ossf.github.io/osv-schema) and from Trivy's reports."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

import msgspec

from sloth.files.msgspec_thread_safety import prepare
from sloth.security.finding_types import ScanFinding, Severity, abbreviate_names, severity_rank
from sloth.security.list_software_versions import Component, release_version, to_module_version

_RATINGS: dict[str, Severity] = {"CRITICAL": "critical", "HIGH": "high", "MODERATE": "medium", "MEDIUM": "medium", "LOW": "low"}


class _Package(msgspec.Struct):
    name: str = ""
    ecosystem: str = ""


class _Range(msgspec.Struct):
    type: str = ""
    events: list[dict[str, str]] = []


class _GoSpecific(msgspec.Struct):
    custom_ranges: list[_Range] | None = None


class _Affected(msgspec.Struct):
    package: _Package = msgspec.field(default_factory=_Package)
    ranges: list[_Range] | None = None
    versions: list[str] | None = None
    ecosystem_specific: _GoSpecific | None = None


class Advisory(msgspec.Struct):
    """The part of an OSV record that is read."""

    id: str
    summary: str = ""
    withdrawn: str | None = None
    aliases: list[str] | None = None
    affected: list[_Affected] | None = None
    database_specific: dict[str, Any] | None = None


def check_component(component: Component, advisories: Iterable[Advisory]) -> Iterator[ScanFinding]:
    """Yield one finding for each vulnerability of a component, even if several databases describe the vulnerability."""
    groups: dict[str, list[tuple[Advisory, str]]] = {}
    for advisory in advisories:
        if not advisory.withdrawn and (fixed := find_fixed_version(advisory, component)) is not None:
            names = sorted([advisory.id, *(advisory.aliases or ())])
            name = next((each for each in names if each.startswith(("CVE-", "GHSA-"))), advisory.id)
            groups.setdefault(name, []).append((advisory, fixed))
    for name, group in groups.items():
        rated = [_RATINGS.get(str((each.database_specific or {}).get("severity"))) for each, _ in group]
        fixed = max((release_version(component, version) for _, version in group if version), key=_semver_sort_key, default="")
        yield ScanFinding(
            check=f"vulnerability/{name}",
            severity=min(filter(None, rated), key=severity_rank, default="medium"),
            title=next((each.summary for each, _ in group if each.summary), name),
            subject=f"{component.name} {component.version}",
            detail=f"OSV: {abbreviate_names(sorted(each.id for each, _ in group))}{'' if any(rated) else '; not rated'}",
            mend=f"Upgrade to {fixed} or later: {component.how}." if fixed else "No fix is known: see its advisory at osv.dev.",
        )


def find_fixed_version(advisory: Advisory, component: Component) -> str | None:
    """Return the first version with the fix, "" if there is no fix, or None if the component is not affected."""
    version, found = to_module_version(component), None
    for affected in advisory.affected or ():
        if affected.package.ecosystem != "Go" or affected.package.name not in component.modules:
            continue
        if version in (each.removeprefix("v") for each in affected.versions or ()):
            found = found or ""
        for each, own in _choose_ranges(affected, component):
            if each.type != "GIT" and (fixed := _find_fix_in_range(each.events, own)) is not None:
                found = found or fixed
    return found


def _choose_ranges(affected: _Affected, component: Component) -> list[tuple[_Range, str]]:
    """Return the advisory's relevant ranges, each with the version to look for.

    Releases that are not Go module versions, such as those of K3s, are in `custom_ranges`. `ranges` then says "all versions" or
    names a commit (golang/vulndb, internal/osv/osv.go).
    """
    standard = affected.ranges or []
    custom = (affected.ecosystem_specific or _GoSpecific()).custom_ranges or []
    if custom and all(each.events == [{"introduced": "0"}] for each in standard):
        standard = []
    else:  # the end of an open one is in `ranges`
        custom = [each for each in custom if each.events and "introduced" not in each.events[-1]]
    return [*((each, to_module_version(component)) for each in standard), *((each, component.version) for each in custom)]


def _find_fix_in_range(events: list[dict[str, str]], version: str) -> str | None:
    inside, own = False, _semver_sort_key(version)
    pairs = [pair for event in events for pair in event.items() if pair[0] != "limit"]
    # At one version: the fix of a range, the start of the next, its last version.
    for kind, at in sorted(pairs, key=lambda pair: (_semver_sort_key(pair[1]), pair[0])):
        if _semver_sort_key(at) > own or (kind == "last_affected" and _semver_sort_key(at) == own):
            return (at if kind == "fixed" else "") if inside else None
        inside = kind == "introduced"
    return "" if inside else None


def _semver_sort_key(version: str) -> tuple[Any, ...]:
    """Return a sort key that follows the precedence of semver.org. `0` sorts before all versions."""
    release, _, early = version.removeprefix("v").partition("+")[0].partition("-")
    numbers = [int(each) for each in re.findall(r"[0-9]{1,18}", release)]
    parts = [(0, int(each), "") if re.fullmatch(r"[0-9]{1,18}", each) else (1, 0, each) for each in early.split(".")]
    return ([] if version == "0" else [*numbers, 0, 0][:3]), not early, parts


class ImageVulnerability(NamedTuple):
    """A vulnerable package in an image."""

    id: str
    package: str
    installed: str
    fixed: str
    severity: str
    title: str


def read_operator_report(item: Mapping[str, Any]) -> tuple[str, list[ImageVulnerability]]:
    """Return the image and vulnerabilities in a VulnerabilityReport.

    The format is in aquasecurity/trivy-operator, v1alpha1/vulnerability_types.go.
    """
    report = item.get("report") or {}
    artifact = report.get("artifact") or {}
    name = "/".join(filter(None, ((report.get("registry") or {}).get("server"), artifact.get("repository"))))
    keys = ("vulnerabilityID", "resource", "installedVersion", "fixedVersion", "severity", "title")
    flaws = [ImageVulnerability(*(str(each.get(key) or "") for key in keys)) for each in report.get("vulnerabilities") or ()]
    return f"{name}:{artifact['tag']}" if artifact.get("tag") else f"{name}@{artifact.get('digest', '')}", flaws


class _TrivyFlaw(msgspec.Struct):
    VulnerabilityID: str
    PkgName: str = ""
    InstalledVersion: str = ""
    FixedVersion: str = ""
    Severity: str = ""
    Title: str = ""


class _TrivyResult(msgspec.Struct):
    Vulnerabilities: list[_TrivyFlaw] | None = None


class _TrivyReport(msgspec.Struct):
    SchemaVersion: int
    ArtifactName: str
    Results: list[_TrivyResult] | None = None


def read_trivy_report(content: bytes) -> tuple[str, list[ImageVulnerability]]:
    """Return the image and vulnerabilities from `trivy image --format json`. Raises ValueError.

    The format is in aquasecurity/trivy, pkg/types/report.go.
    """
    report = msgspec.json.decode(content, type=prepare(_TrivyReport))
    if report.SchemaVersion != 2:
        raise ValueError(f"its SchemaVersion is {report.SchemaVersion}, not 2")
    flaws = [
        ImageVulnerability(*msgspec.structs.astuple(each))
        for result in report.Results or ()
        for each in result.Vulnerabilities or ()
    ]
    return report.ArtifactName, flaws


def check_image(image: str, flaws: Iterable[ImageVulnerability]) -> Iterator[ScanFinding]:
    """Yield one finding for each vulnerability in an image, even if several packages have the vulnerability."""
    groups: dict[str, list[ImageVulnerability]] = {}
    for flaw in flaws:
        groups.setdefault(flaw.id, []).append(flaw)
    for name, group in groups.items():
        fixes = abbreviate_names(f"{each.package} {each.fixed}" for each in group if each.fixed)
        yield ScanFinding(
            check=f"vulnerability/{name}",
            severity=min((_RATINGS.get(each.severity, "medium") for each in group), key=severity_rank),
            title=group[0].title or name,
            subject=image,
            detail=f"Trivy: {abbreviate_names(f'{each.package} {each.installed}' for each in group)}",
            mend=f"Use an image with {fixes}." if fixes else "No fix is known: use an image without the package.",
        )


def normalize_image(image: str) -> str:
    """Normalize an image name, which pods, Trivy and its operator write differently, to a form such as `nginx:latest`."""
    name, _, digest = re.sub(r"^((index\.)?docker\.io/)?(library/)?", "", image).partition("@")
    return name if ":" in name.rpartition("/")[2] else f"{name}@{digest}" if digest else f"{name}:latest"

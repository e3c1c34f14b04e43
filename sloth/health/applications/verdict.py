"""Builds the overall health of an application, which `status`, `sloth app`, the web UI and the assistant all show."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from sloth.addon_manager.definition import parse_image_version
from sloth.applications.application import get_database_name
from sloth.applications.render_site_ingress import list_domains
from sloth.health.app_observation_types import Observation, Process
from sloth.health.applications.site_and_deploy_checks import describe_health
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding, Part
from sloth.model.saved_cluster_state import Deploy
from sloth.model.severity import Severity, find_worst_severity

_PLAIN_WORDS = {Severity.HEALTHY: "Runs", Severity.UNKNOWN: "Could not be checked"}


@dataclass(frozen=True, kw_only=True)
class Fault:
    """A cause and its effects. The command in `hint` and the page of the object in `about` show the cause."""

    code: str
    severity: str
    summary: str
    effects: list[str] = field(default_factory=list)
    hint: str = ""
    about: Part | None = None
    affects: list[Part] = field(default_factory=list)  # the objects of the effects


@dataclass(frozen=True, kw_only=True)
class Verdict:
    """The health of an application's site, workers, jobs and database. `words` is a summary such as `Responds with 200`."""

    name: str
    namespace: str
    severity: str  # `healthy`, `warning`, `unknown` or `critical`
    words: str
    faults: list[Fault] = field(default_factory=list)  # the worst first
    urls: list[str] = field(default_factory=list)  # with the port of a cluster that runs on this computer
    parts: list[Part] = field(default_factory=list)  # the workloads that were judged
    at: float = 0  # Unix seconds of the reading
    version: str = ""  # that the site serves; the last deployed version if the site has no ready pod
    unfinished_version: str = ""  # of a deploy that is running or was killed
    domains: list[str] = field(default_factory=list)
    certificate_expires: float = 0  # Unix seconds; 0 if the site has served no certificate
    processes: list[Process] = field(default_factory=list)  # the site, workers, jobs and database that exist
    deploys: list[Deploy] = field(default_factory=list)  # the last complete deploys, the newest first
    backups: dict[str, int] = field(default_factory=dict)  # NAMESPACE/NAME of a PVC -> Unix seconds of its last backup, or 0


def build_verdict(view: View, name: str, findings: Sequence[Finding], backups: Mapping[str, int]) -> Verdict:
    """Sum up the findings about all addons into the verdict on the application `name`. `backups` has all PVCs."""
    seen = view.applications.get(name, Observation())
    entry = next(entry for entry in view.spec.addons if entry.name == name)
    # A shared database is another entry of the spec, so its findings have another subject.
    shared = [
        finding for finding in findings if finding.subject == get_database_name(entry) and finding.severity != Severity.HEALTHY
    ]
    own = [finding for finding in findings if finding.subject == name or finding.about in seen.parts or finding in shared]
    causes = [finding for finding in own if finding.severity != Severity.HEALTHY and not finding.follows]
    causes.sort(key=lambda finding: -finding.severity)
    first = next(iter(causes or own), None)
    severity = find_worst_severity(finding.severity for finding in own)
    words = first.brief if first and first.brief else _PLAIN_WORDS.get(severity, "Needs attention")
    is_superseded = seen.is_deploying and first is not None and first.code == "deploy-failed"
    served = seen.site.visit.certificate if seen.site and seen.site.visit else None
    return Verdict(
        name=name,
        namespace=entry.namespace,
        severity=severity.word,
        words=describe_health(seen) if is_superseded else words,
        faults=[_describe_fault(cause, own) for cause in causes],
        urls=seen.site.list_urls(view.local_https_port) if seen.site else [],
        parts=list(seen.parts),
        at=view.now,
        version=get_running_version(seen.image, seen.processes) or view.addons.get(name, ""),
        unfinished_version=get_running_version(seen.unfinished_image, ()),
        domains=list(seen.site.domains if seen.site else list_domains(entry.values)),
        certificate_expires=served.expires if served else 0,
        processes=list(seen.processes),
        deploys=list(reversed(seen.deploys)),
        backups={claim: time for claim, time in backups.items() if claim in seen.claims},
    )


def get_running_version(serving: str, processes: Sequence[Process]) -> str:
    """Return the version of the image that the site serves, else that of a worker or job, else ""."""
    images = [serving, *(process.image for process in processes if process.role in ("worker", "job"))]
    return next((parse_image_version(image) for image in images if image), "")


def _describe_fault(cause: Finding, findings: Sequence[Finding]) -> Fault:
    effects = [finding for finding in findings if finding.follows == cause.code and finding.hint == cause.hint]
    return Fault(
        code=cause.code,
        severity=cause.severity.word,
        summary=cause.summary,
        effects=[fact.text for fact in cause.evidence if fact.source == "effect"],
        hint=cause.hint,
        about=cause.about,
        affects=list(dict.fromkeys(effect.about for effect in effects if effect.about and effect.about != cause.about)),
    )

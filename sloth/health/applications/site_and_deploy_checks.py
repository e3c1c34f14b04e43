"""The rules for an application's site, certificate, jobs and deploys."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction

from sloth.addon_manager.definition import parse_image_version
from sloth.health.app_observation_types import Observation, Site
from sloth.health.certificate_expiry import CRITICAL_DAYS, DAY
from sloth.health.finding_constructors import build_finding, critical, unknown, warning
from sloth.health.request_failure_rate import Tally
from sloth.model.finding import Finding, Part
from sloth.model.saved_cluster_state import Record
from sloth.model.severity import Severity
from sloth.model.text_formatting import format_age, format_timestamp, pluralize

AREA = "addons"
OUTAGE_CODES = ("site-down", "site-failing")
CERTIFICATE_CODES = ("site-certificate-missing", "site-certificate-expiring")
SITE_CODES = (*OUTAGE_CODES, *CERTIFICATE_CODES)
JOB_FAILED = "job-failed"
SECOND_INGRESS = "site-second-ingress"
ROLLOUT_FAILING = "rollout-failing"
SERVICE_ASTRAY = "service-without-pods"
JOB_CODES = (JOB_FAILED, "job-still-running")
# Of several findings about one workload, the first in this order is the cause.
PART_CODES = ("addon-scaled-down", ROLLOUT_FAILING, "pods-restarting", "pods-not-ready", "log-errors", "requests-failing")
WARNING_DAYS = 14  # cert-manager renews a certificate of 45 days when 15 are left
_RECENT = 7200  # seconds; failures in a longer time may be long over


def build_workload_finding(severity: Severity, name: str, about: Part, summary: str, words: str, *, code: str) -> Finding:
    """Make a finding about a workload of the entry `name`. `words` continue a sentence that begins with the workload."""
    role = {"StatefulSet": "Database", "CronJob": "Job"}.get(about.kind, "Worker")
    if role != "Database":
        role = "" if about.name == name else f"{role} {about.name.removeprefix(f'{name}-')}"
    finding = build_finding(severity, AREA, name, summary, suggest_diagnosis(about), code=code)
    return replace(finding, about=about, brief=f"{role} {words}" if role else _capitalize(words))


def build_missing_finding(name: str, summary: str) -> Finding:
    """Make the finding that an object of the entry `name` was deleted."""
    return replace(critical(AREA, name, summary, "sloth addons apply", code="addon-missing"), brief="A part is missing")


def suggest_diagnosis(about: Part) -> str:
    """Return the `sloth ask` command for a workload. Unlike `describe`, it quotes the event or log line that shows the cause."""
    return f"sloth ask check {about.kind.lower()} {about.namespace}/{about.name}"


def _capitalize(words: str) -> str:
    return words[:1].upper() + words[1:]


def check_site(name: str, seen: Observation, now: float) -> Iterator[Finding]:
    """Yield what is wrong with the site and its certificate, or why the application could not be read."""
    if seen.error:
        yield unknown(AREA, name, f"it could not be checked: {seen.error}", "sloth health")
    if seen.site:
        yield from _check_requests(name, seen.namespace, seen.site)
        yield from _check_certificate(name, seen.namespace, seen.site, now)
    yield from seen.second_ingresses


def check_app_workloads(name: str, seen: Observation) -> Iterator[Finding]:
    """Yield the findings about an application's workloads, other than their counts of ready pods."""
    yield from seen.faults
    for cron_job, failed in seen.jobs.items():
        if failed:
            about, summary = Part("CronJob", seen.namespace, cron_job), f"the last run of {cron_job} failed"
            finding = build_workload_finding(Severity.WARNING, name, about, summary, "has failed", code=JOB_FAILED)
            yield replace(finding, hint=f"sloth kube logs job/{failed} --namespace {seen.namespace}")


def check_last_deploy(name: str, record: Record, now: float, seen: Observation | None = None) -> Iterator[Finding]:
    """Report an unfinished deploy, and a failed deploy for a day or for as long as the failed entry is still to be applied."""
    seen = seen or Observation()
    if seen.unfinished_image and not seen.is_deploying:
        summary = (
            f"the deploy of version {parse_image_version(seen.unfinished_image)} has not finished: it is running, or was killed"
        )
        unfinished = warning(AREA, name, summary, f"sloth app rollback {name} --dry-run", code="deploy-unfinished")
        yield replace(unfinished, brief="Deploy has not finished")
    # All these times are the API server's. A good deploy clears the journal's failure, but a pipeline cannot clear the state's.
    stored = record.failed_deploys.get(name)
    failures = (stored if stored and stored.at >= seen.deployed_at else None, seen.failure)
    failed = max(filter(None, failures), key=lambda each: each.at, default=None)
    is_pending = record.goal or name in record.rolled_back_deploys
    if not failed or ((seen.at or now) - failed.at > DAY and not is_pending):
        return
    outage = f"it was down for {format_age(failed.down_seconds)}" if failed.down_seconds else "it stopped no pod"
    if failed.is_still_down:
        outage = f"it was still down after {format_age(failed.down_seconds)}"
    summary = f"the deploy of version {failed.version} failed at {format_timestamp(failed.at)} ({failed.summary}); {outage}"
    yield replace(warning(AREA, name, summary, f"sloth addons plan {name}", code="deploy-failed"), brief="Last deploy failed")


def describe_site(site: Site) -> str:
    """Describe the status of a site that has no outage."""
    if not site.visit:
        return f"{site.url} was not requested: its ingress controller is not found in kube-system"
    if site.visit.is_excused:
        return f"{site.url} serves its clients, although it rejects a request for the front page"
    return f"{site.url} responds with {site.visit.status}"


def describe_health(seen: Observation) -> str:
    """Return the short status of an application without a fault, such as `Responds with 200`."""
    if seen.is_deploying:
        return f"Deploying version {parse_image_version(seen.unfinished_image)}"
    if not (seen.site and seen.site.visit):
        return "Runs"
    return "Serves its clients" if seen.site.visit.is_excused else f"Responds with {seen.site.visit.status}"


def _check_requests(name: str, namespace: str, site: Site) -> Iterator[Finding]:
    about = Part("Deployment", namespace, name)
    tally = site.tally if site.tally and site.tally.failing_since else None
    share = _describe_failure_rate(tally) if tally else ""
    if site.visit and site.visit.failure:
        # With one bad replica, the words must not depend on which replica sloth's own request has met.
        summary = f"{site.url} {site.visit.failure}"
        yield build_workload_finding(Severity.CRITICAL, name, about, summary, share or site.visit.failure, code="site-down")
    elif tally:
        is_current = tally.failing_since - tally.since < _RECENT or tally.failed_at > tally.failing_since
        count = f"failed {tally.failed} of {tally.requests} requests"
        summary = f"{site.url} {count} in the last {format_age(max(0, tally.at - tally.since))}"
        severity = Severity.CRITICAL if is_current else Severity.WARNING
        yield build_workload_finding(severity, name, about, summary, share or count, code="site-failing")


def _describe_failure_rate(tally: Tally) -> str:
    """Return words such as `fails 2 of 3 requests`, or "" if nearly all or nearly no requests have failed."""
    share = Fraction(tally.failed, max(1, tally.requests)).limit_denominator(10)
    return f"fails {share.numerator} of {share.denominator} requests" if 0 < share < 1 else ""


def _check_certificate(name: str, namespace: str, site: Site, now: float) -> Iterator[Finding]:
    certificate = site.visit.certificate if site.visit else None
    issuance = site.issuance
    why = f": {issuance.explanation}" if issuance else ""
    source = f"secret {site.own_secret}" if site.own_secret else "certificates,challenges"
    hint = "sloth up" if issuance and issuance.has_failed else f"sloth kube describe {source} --namespace {namespace}"
    about = Part("Ingress", namespace, name)
    if certificate:
        uncovered = [domain for domain in site.domains if not certificate.covers(domain)]
    else:
        uncovered = list(site.domains) if issuance and not (issuance.is_renewal or issuance.is_unknown) else []
    if uncovered:
        summary = f"there is no certificate for {', '.join(uncovered)}{why}"
        yield replace(
            warning(AREA, name, summary, hint, code="site-certificate-missing"), about=about, brief="Has no certificate"
        )
    if certificate is None:
        return
    days = (certificate.expires - now) / DAY
    if days < WARNING_DAYS and not site.is_renewal_planned:
        end = "has expired" if days < 0 else f"expires in {pluralize(max(1, round(days)), 'day')}"
        summary = f"the certificate of {site.domains[0]} {end}{why}"
        ending = (critical if days < CRITICAL_DAYS else warning)(AREA, name, summary, hint, code="site-certificate-expiring")
        yield replace(ending, about=about, brief=f"Certificate {end}")

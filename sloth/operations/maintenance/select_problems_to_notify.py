"""Groups findings by their cause, and decides which problems need a notification."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from sloth.add_options_to_hints import add_cluster_option
from sloth.errors import ManyErrors, SlothError, flat
from sloth.health import maintenance
from sloth.health.applications.site_and_deploy_checks import (
    CERTIFICATE_CODES,
    JOB_CODES,
    JOB_FAILED,
    OUTAGE_CODES,
    SECOND_INGRESS,
    SITE_CODES,
)
from sloth.health.find_root_causes import find_causes
from sloth.health.rule_input_types import View
from sloth.health.run_rules_and_report import assess_health
from sloth.model.finding import Finding
from sloth.model.maintenance_state import MaintenanceState, find_unfinished_job
from sloth.model.severity import Severity

SETTLING_SECONDS = 120  # seconds that a problem must last if restarts and rollouts cause it too
# Areas that suffer with any node, and need a while after its return.
_DEPENDENT = (
    "addons", "autoscaler", "clients", "cluster", "etcd", "links", "mesh", "nodes", "pods", "pools", "virtual-ip", "volumes",
)  # fmt: skip
_MOVING = ("addons", "pods")  # Kubernetes needs minutes to move the pods of a lost node, which is worth no second message
_OF_OPERATIONS = ("operations", "versions")
_CERTAIN = ("node-silent", "machine-down", "service-stopped", "etcd-no-quorum", "etcd-alarm", "etcd-full")
# A person's choice, or true only of the computer that looks: rounds on two computers would take turns to tell and revoke it.
_NEVER_NOTIFIED = ("node-cordoned", "backup-export-outdated", "backup-key-only-here", "backup-unreadable", "link-cluster-missing")


@dataclass(frozen=True)
class Problem:
    """One cause of findings. The notification is sent once the problem has lasted `patience` seconds."""

    text: str
    hint: str
    is_critical: bool = True
    patience: int = 0

    @property
    def line(self) -> str:
        return f"{self.text}. Next: {self.hint or 'sloth health'}"


@dataclass
class Problems:
    """The problems of one probe. A key is `AREA/SUBJECT/CODE`, where the last two may be empty."""

    found: dict[str, Problem] = field(default_factory=dict)
    down: list[str] = field(default_factory=list)  # nodes that do not work
    hidden_areas: set[str] = field(default_factory=set)  # a known cause hides them: they are neither news nor well again
    unread: set[str] = field(default_factory=set)  # beginnings of the keys that this probe cannot judge

    def is_hidden(self, key: str) -> bool:
        """Return whether the problem with this key may be merely a consequence of another problem."""
        area, subject, *_ = key.split("/")
        return area in self.hidden_areas or (area != "node" and subject in self.down)


def make_node_problem_key(name: str) -> str:
    return f"node/{name}/"


def error_to_problem(error: SlothError | ManyErrors, what: str) -> Problem:
    """Convert the error from one part of the maintenance run to a problem."""
    first = flat([error])[0]
    return Problem(f"{what}: {first.summary}", first.hint)


def group_findings(view: View, *, is_recreating: bool = False) -> Problems:
    """Return one problem for each node that is down, and one for each finding that those nodes do not cause."""
    problems = Problems(hidden_areas=set(_OF_OPERATIONS if is_recreating else ()))
    findings = [
        each for each in assess_health(view).problems if each.code not in _NEVER_NOTIFIED and each.area != maintenance.AREA
    ]
    if view.spec.maintenance and find_unfinished_job(view.record):
        findings = [each for each in findings if not _is_caused_by_own_job(each, view)]
    unknown = [each for each in findings if each.severity == Severity.UNKNOWN]
    problems.unread = {each.area for each in unknown} | {
        make_node_problem_key(each.subject) for each in unknown if each.area == "nodes"
    }
    problems.unread |= _list_unchecked_prefixes(view, findings)
    causes = find_causes(view, findings)
    problems.down = list(causes.down)
    problems.found = {make_node_problem_key(name): _finding_to_problem(finding, view) for name, finding in causes.down.items()}
    if problems.down:
        problems.hidden_areas |= {*_MOVING, "unread"}
        problems.unread |= set(_DEPENDENT)
    # An outage is told in place of its cause, which its summary names. So a cause that changes sends no second message.
    outages = [each for each in causes.effects if each.code in OUTAGE_CODES]
    explained = {(each.follows, each.hint) for each in outages}
    others = [each for each in causes.others if (each.code, each.hint) not in explained]
    problems.unread |= {_make_problem_key(each) for each in causes.others if each not in others}
    for finding in (*others, *outages, *(each for each in causes.effects if each.code == "etcd-no-quorum")):
        if finding.subject != "this machine" and not problems.is_hidden(key := _make_problem_key(finding)):
            problems.found.setdefault(key, _finding_to_problem(finding, view))
    return problems


def _is_caused_by_own_job(finding: Finding, view: View) -> bool:
    """Return whether a finding only says that the maintenance window's own update or patch is unfinished."""
    own = [error.summary for error in view.unfinished if error.code in ("update/unfinished", "upgrade/unfinished")]
    return finding.summary in own or (finding.area == "versions" and bool(view.record.upgrade))


def _list_unchecked_prefixes(view: View, findings: Collection[Finding]) -> set[str]:
    """Return the key prefixes of application problems that may still exist, although this probe did not find them."""
    keys = {f"addons/{each.subject}/" for each in findings if each.code in OUTAGE_CODES or each.follows}
    # A site that keeps crashing is not well again between two crashes.
    keys |= {f"site/{each.subject}/" for each in findings if each.code == "pods-restarting" and each.about}
    for name in view.addons:
        seen = view.applications.get(name)
        if not seen or seen.error or (seen.site and not seen.site.visit):
            keys.add(f"site/{name}/")
        elif seen.site and seen.site.visit and not seen.site.visit.certificate:
            keys.add(f"site/{name}/certificate")
    return keys


def _make_problem_key(finding: Finding) -> str:
    if finding.severity == Severity.UNKNOWN:
        return f"unread//{finding.area}"
    if finding.code in _CERTAIN:
        return f"{finding.code}//"
    # With keys of their own, a site's outage is news beside a failed job, worker or node.
    if finding.code in SITE_CODES:
        return f"site/{finding.subject}/{'certificate' if finding.code in CERTIFICATE_CODES else ''}"
    if finding.code in (*JOB_CODES, SECOND_INGRESS):
        return f"{finding.area}/{finding.subject}/{JOB_FAILED if finding.code in JOB_CODES else finding.code}"
    subject = "" if finding.area in ("pods", "mesh") else finding.subject  # pods change their names, and pairs are a sample
    return f"{finding.area}/{subject}/{finding.code if finding.area in ('autoscaler', 'backup') else ''}"


def _finding_to_problem(finding: Finding, view: View) -> Problem:
    is_named = finding.area in ("machines", "nodes") or finding.code in (*SITE_CODES, *JOB_CODES)
    what = finding.subject if is_named else f"{finding.area} {finding.subject}".strip()
    summary = "it is unreachable" if finding.summary.startswith("it is unreachable") else finding.summary
    may_pass = finding.area in (*_DEPENDENT, *_OF_OPERATIONS, "certificates", "clock") or finding.severity == Severity.UNKNOWN
    return Problem(
        f"{what}: {summary}" if what else summary,
        add_cluster_option(finding.hint, view.spec.name),
        is_critical=finding.severity == Severity.CRITICAL,
        patience=SETTLING_SECONDS if may_pass and finding.code not in _CERTAIN else 0,
    )


def queue_new_problems(state: MaintenanceState, found: Mapping[str, Problem], now: int) -> None:
    """Add to the outbox the problems that are new or have become critical."""
    state.seen = {key: state.seen.get(key, now) for key in found}
    for key, problem in found.items():
        is_news = key not in (state.told_critical if problem.is_critical else state.told)
        if is_news and max(0, now - state.seen[key]) >= problem.patience:
            state.told[key] = problem.text
            state.told_critical += [key] if problem.is_critical else []
            state.outbox.append(problem.line)


def queue_resolved_problems(state: MaintenanceState, problems: Problems) -> None:
    """Add a message to the outbox for each notified problem that is known to be resolved."""
    gone = [key for key in state.told if key not in problems.found and not problems.is_hidden(key)]
    gone = [key for key in gone if not key.startswith(tuple(problems.unread))]
    state.outbox += [f"Well again. It was: {state.told[key]}." for key in gone]
    forget_notified_problems(state, gone)


def forget_notified_problems(state: MaintenanceState, keys: Collection[str]) -> None:
    state.told = {key: text for key, text in state.told.items() if key not in keys}
    state.told_critical = [key for key in state.told_critical if key not in keys]

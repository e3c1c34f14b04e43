"""Runs the diagnosis of `ask "what is wrong"`, and converts the problems to concerns for the overview."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.cluster_reader import Ages, LogCounts, Reader
from sloth.assistant.diagnosis.merge_application_verdicts import apply_verdicts
from sloth.assistant.diagnosis.root_causes import investigate_with_reader
from sloth.assistant.diagnosis.starting_points import Start, start_survey
from sloth.assistant.diagnosis.web_page_cluster_readers import SurveyReader
from sloth.fleet.list_permitted_objects import choose_namespace
from sloth.fleet.request_scope import Scope
from sloth.health.applications.verdict import Verdict
from sloth.kube.workloads.find_pod_workload import WORKLOADS, Key
from sloth.model.finding import Finding, create_evidence
from sloth.model.severity import Severity
from sloth.web.convert_causes_to_findings import convert_cause
from sloth.web.overview.problem_and_risk_types import Concern, convert_to_concern

_RULES = {
    **dict.fromkeys(WORKLOADS.values(), "workload"),
    **dict.fromkeys(("jobs.batch", "cronjobs.batch"), "job"),
    "nodes": "node",
    "pods": "pod",
}


@dataclass(frozen=True)
class Survey:
    """The problems that a survey found. `unread` lists the kinds that RBAC hides; a kind that fails otherwise is a problem."""

    problems: list[Concern]
    unread: list[str]
    basis: str = ""  # this and the next as in the assistant's `Report`
    reservation: str = ""
    causes: Sequence[Cause] = ()  # of the first `problems`
    ages: Ages = field(default_factory=Ages)

    def list_problems(self, verdicts: Sequence[Verdict]) -> list[Concern]:
        """Return new copies of the problems, with one problem for each fault of these applications."""
        if not verdicts:
            return [problem.model_copy() for problem in self.problems]
        owners = {str(part): verdict.name for verdict in verdicts for part in verdict.parts}
        problems = []
        for cause in apply_verdicts(self.causes, verdicts, is_routine=True):
            problem = _convert_cause_to_concern(cause, self.ages)
            problem.application = owners.get(cause.subject, "")
            problems.append(problem)
        return [*problems, *(problem.model_copy() for problem in self.problems[len(self.causes) :])]


async def take_survey(scope: Scope, namespace: str, counts: LogCounts | None = None) -> Survey:
    """Diagnose a namespace or the cluster, without probes and plans. Raises SlothError."""
    chosen_namespace = await choose_namespace(scope.client, namespace)
    unread: set[str] = set()

    async def start(reader: Reader) -> Start:
        first = await start_survey(reader, chosen_namespace)
        # Bindings give only suspicions, which a survey drops. What rules miss later hides a cause, but no problem.
        unread.update(reader.unread - {"rolebindings"})
        return replace(first, objects=[item for item in first.objects if item["kind"] != "RoleBinding"])

    reader = SurveyReader(scope, counts)
    report = await investigate_with_reader(reader, start)
    problems = [_convert_cause_to_concern(cause, report.ages) for cause in report.causes]
    problems += [build_unread_concern(kind, why) for kind, why in sorted(reader.failed.items())]
    return Survey(problems, sorted(unread - reader.failed.keys()), report.basis, report.reservation, report.causes, report.ages)


def _convert_cause_to_concern(cause: Cause, ages: Ages) -> Concern:
    finding = convert_cause(cause, ages)
    cleaned = replace(cause, summary=finding.summary)
    if about := finding.about:
        kind = finding.subject.split()[0].partition(".")[0]
        concern = convert_to_concern(
            _RULES.get(about.kind, "object"), cleaned, Key(about.kind, about.namespace, about.name), kind
        )
    else:
        concern = convert_to_concern("control-plane", cleaned)
    concern.finding = finding
    return concern


def build_unread_concern(what: str, why: str) -> Concern:
    """Return a concern which says that `what` could not be read."""
    summary = "they could not be checked"
    finding = Finding(
        code="not-read", severity=Severity.UNKNOWN, subject=what, summary=summary, evidence=create_evidence("status", why)
    )
    return convert_to_concern("unread", finding)

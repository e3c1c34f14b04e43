"""Merges the reports of the machines and of the API about the same fault, so that the fault counts as one problem."""

from __future__ import annotations

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.fleet.change_timeline import Reference
from sloth.health.applications.site_and_deploy_checks import suggest_diagnosis
from sloth.model.finding import Part
from sloth.web.convert_causes_to_findings import convert_cause
from sloth.web.overview.problem_and_risk_types import Concern

_NODE_CAUSES = ("machine-down", "node-silent", "service-stopped")


def merge_symptoms(problems: list[Concern]) -> list[Concern]:
    """Return the problems, without any problem that only repeats another problem or follows from another problem."""
    diagnosed = {command for problem in problems for command in _list_diagnosis_commands(problem)}
    # The check of an addon names its workload only in its command.
    kept = [problem for problem in problems if not (problem.rule == "addons" and problem.command in diagnosed)]
    kept = [single for problem in kept for single in _split_by_node(problem)]
    for code in _NODE_CAUSES:
        for cause in [problem for problem in kept if problem.code == code and problem.about]:
            symptoms = [problem for problem in kept if _is_symptom_of(problem, cause)]
            if symptoms:
                joined = _add_symptoms(cause, symptoms)
                kept = [joined if problem is cause else problem for problem in kept if problem not in symptoms]
    return kept


def _list_diagnosis_commands(problem: Concern) -> list[str]:
    mentions = [problem.finding, *problem.finding.affects] if problem.finding else []
    return [
        suggest_diagnosis(Part(mention.subject.split()[0], mention.about.namespace, mention.about.name))
        for mention in mentions
        if mention.about
    ]


def _split_by_node(problem: Concern) -> list[Concern]:
    """Give each stopped or unreachable node its own problem, as `ask` does."""
    if not problem.others or problem.code not in ("machine-down", "node-silent"):
        return [problem]
    return [
        problem.model_copy(update={"subject": name, "about": Reference("nodes", "", name), "others": []})
        for name in (problem.subject, *problem.others)
    ]


def _is_symptom_of(problem: Concern, cause: Concern) -> bool:
    if problem.about != cause.about or problem.others:
        return False
    return problem.code == "node-not-ready" or (cause.code != "service-stopped" and problem.rule == "etcd")


def _add_symptoms(cause: Concern, symptoms: list[Concern]) -> Concern:
    subject = f"Node {cause.subject}"
    effects = create_evidence("effect", *(f"{subject}: {symptom.summary}" for symptom in symptoms))
    affected = [mention.subject for symptom in symptoms if symptom.finding for mention in symptom.finding.affects]
    evidence = (*cause.evidence, *effects, *(fact for symptom in symptoms for fact in symptom.evidence))
    found = Cause(code=cause.code, subject=subject, summary=cause.summary, evidence=evidence, affects=tuple(affected))
    return cause.model_copy(update={"finding": convert_cause(found)})

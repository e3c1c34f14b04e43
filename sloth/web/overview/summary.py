"""Builds the overview's summary: whether the cluster is healthy, and which problems to expect."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Literal

from pydantic import BaseModel, Field

from sloth.assistant.diagnosis.explain_no_cause_found import UNREADY_PODS
from sloth.errors import ManyErrors, SlothError
from sloth.health.applications.site_and_deploy_checks import AREA
from sloth.health.applications.verdict import Verdict
from sloth.health.machine_readable_result import Probe
from sloth.kube import EVERYWHERE
from sloth.kube.workloads.object_health import Tone, is_node_ready
from sloth.model.text_formatting import pluralize
from sloth.terminal.format_time import age
from sloth.web.failures import Problem, serialize_error
from sloth.web.overview import find_problems_in_kube_data
from sloth.web.overview.cache import Answer
from sloth.web.overview.data_sources import Sources, is_outage
from sloth.web.overview.diagnose_cluster_problems import Survey, build_unread_concern
from sloth.web.overview.find_problems_in_node_facts import is_cluster_stopped, split_problems_and_risks
from sloth.web.overview.group_workloads_into_apps import Applications, rank_applications
from sloth.web.overview.list_visible_objects import Inventory
from sloth.web.overview.merge_duplicate_problems import merge_symptoms
from sloth.web.overview.problem_and_risk_types import Concern, identify_concern
from sloth.web.runs.demo_launcher import SIMULATED_VERBS

MOST_CONCERNS = 100
State = Literal["read", "pending", "failed", "none"]


class Overview(BaseModel):
    """The overview of a cluster or namespace, limited by your permissions.

    Repeat the request while `api` or `machines` is `pending`.
    """

    tone: Tone
    sentence: str
    facts: list[str]
    caveats: list[str] = Field(default=[], description="The entries of `facts` that qualify the verdict.")
    applications: Applications | None = Field(default=None, description="Null until the applications have been read.")
    namespace: str = Field(description="The namespace that was read, or `*` for all.")
    problems: list[Concern] = Field(description=f"At most {MOST_CONCERNS} current problems, worst first.")
    risks: list[Concern] = Field(description="Expected future problems.")
    unread: list[str] = Field(description="Kinds that you may not list.")
    api: State
    api_error: Problem | None
    outage: bool = Field(description="Whether the API server is down for a reason other than `sloth stop`.")
    machines: State = Field(description="The status of the SSH probe. `none` without the state or the permission.")
    service: str = Field(default="", description="The service that runs a managed cluster, once it was probed.")
    probed_at: float | None = Field(description="Unix seconds.")


async def build_overview(sources: Sources, namespace: str) -> Overview:
    """Build the overview of a cluster or namespace. Returns within seconds, even if parts of the cluster are down."""
    await sources.peek_probe()  # so that it runs meanwhile
    api = await sources.read_inventory(namespace)
    found, outage = api.value, bool(api.error and is_outage(api.error))
    below = None if found and namespace not in ("", EVERYWHERE) else await sources.peek_probe(urgent=outage)
    survey: Answer[Survey] = await sources.read_survey(namespace, found) if found else Answer()
    applications = (await sources.read_applications(found.namespace)).value if found else None
    probed = below or await _peek_application_probe(sources, applications, found.namespace if found else namespace)
    problems, risks = _gather_concerns(found, survey, probed, outage=outage)
    acceptances = await sources.read_acceptances() if found else {}
    for concern in (*problems, *risks):
        concern.others = concern.others[:MOST_CONCERNS]
        if warning := identify_concern(concern):
            concern.id = warning.id
            concern.acceptance = warning.find_acceptance(acceptances)
    problems.sort(key=lambda concern: concern.acceptance is not None)
    unread = _list_unread_kinds(found, survey.value)
    surveying = found is not None and _get_load_state(survey) == "pending"
    tone, sentence = _summarize_health(
        sources.cluster.name, api, survey.value, problems, unread, pending=surveying or _get_load_state(probed) == "pending"
    )
    if outage and below and below.value and is_cluster_stopped(below.value):
        outage, sentence = False, f"{sources.cluster.name} is stopped."
    verdicts = [each for each in _list_verdicts(probed) if found and found.namespace in (EVERYWHERE, each.namespace)]
    applications = rank_applications(applications, problems, verdicts) if applications else None
    problems, risks = problems[:MOST_CONCERNS], risks[:MOST_CONCERNS]
    for each in (*problems, *risks):
        _adapt_fix_to_server(each, sources)
    facts = [*(_describe_inventory(found) if found else ()), *(_describe_probe(below.value) if below and below.value else ())]
    caveats_from = len(facts)
    if tone == "good" and found and found.ready_pods:
        facts.append("ports and logged errors of ready pods are checked only on their pages")
    if survey.value and survey.value.basis:
        facts.append(survey.value.basis)
    return Overview(
        tone=tone,
        sentence=sentence,
        facts=facts,
        caveats=facts[caveats_from:],
        applications=applications,
        namespace=found.namespace if found else namespace or EVERYWHERE,
        problems=problems,
        risks=risks,
        unread=unread,
        api="pending" if surveying else _get_load_state(api),
        api_error=_describe_error(api.error) if api.error else None,
        outage=outage,
        machines=_get_load_state(probed),
        service=below.value.service if below and below.value else "",
        probed_at=below.value.at if below and below.value else None,
    )


async def _peek_application_probe(sources: Sources, applications: Applications | None, namespace: str) -> Answer[Probe] | None:
    """Return the last probe, reduced to the findings about this namespace's applications.

    Returns None if the namespace has no such applications.
    """
    answer = await sources.peek_probe()
    verdicts = [each for each in answer.value.applications if each.namespace == namespace] if answer and answer.value else []
    names = {each.name for each in verdicts} | {
        item.name for item in (applications.items if applications else ()) if item.is_in_spec
    }
    if not (answer and answer.value and names):
        return answer if names else None
    findings = [check for check in answer.value.findings if check.area == AREA and check.subject in names]
    return Answer(replace(answer.value, findings=findings, risks=[], applications=verdicts))


def _list_verdicts(probed: Answer[Probe] | None) -> list[Verdict]:
    return probed.value.applications if probed and probed.value and not is_cluster_stopped(probed.value) else []


def _list_unread_kinds(found: Inventory | None, survey: Survey | None) -> list[str]:
    """Name each hidden kind once. The survey names built-in kinds without their group."""
    unread = found.unread if found else []
    named = {*unread, *(kind.partition(".")[0] for kind in unread)}
    return [*unread, *(kind for kind in (survey.unread if survey else ()) if kind not in named)]


def _adapt_fix_to_server(concern: Concern, sources: Sources) -> None:
    """Keep only the run and the command that work for this cluster and server."""
    server = sources.server
    is_simulated = server.demo and concern.run and concern.run.verb in SIMULATED_VERBS
    if server.read_only or not (sources.cluster.source == "record" or is_simulated):
        concern.run = None
    concern.command = "" if server.demo else sources.complete_hint(concern.command)  # no terminal reaches the demo


def _gather_concerns(
    found: Inventory | None, survey: Answer[Survey], below: Answer[Probe] | None, *, outage: bool
) -> tuple[list[Concern], list[Concern]]:
    problems: list[Concern] = []
    risks: list[Concern] = []
    if below and below.value:
        whole = bool(found and found.namespace == EVERYWHERE and not {"pods", "nodes"} & set(found.unread))
        problems, risks = split_problems_and_risks(below.value, api_is_read=whole, outage=outage)
    elif below and below.error:
        error = _describe_error(below.error)
        problems = [
            Concern(
                rule="probe",
                code="not-read",
                severity="unknown",
                summary="the machines could not be checked",
                detail=error.summary,
                command="sloth health",
            )
        ]
    surveyed = (survey.value or Survey([], [])).list_problems(_list_verdicts(below))
    if found:
        explained = {concern.about for concern in surveyed}
        problems += [
            concern for concern in find_problems_in_kube_data.find_node_problems(found) if concern.about not in explained
        ]
        risks += [
            risk
            for risk in find_problems_in_kube_data.find_risks(found)
            if not (risk.code == "out-of-memory" and risk.about in explained)
        ]
    problems += surveyed
    if survey.error:
        problems.append(build_unread_concern("Workloads and other objects", _describe_error(survey.error).summary))
    return sorted(merge_symptoms(problems), key=lambda each: each.tone != "bad"), risks


def _describe_error(error: SlothError | ManyErrors) -> Problem:
    return Problem.model_validate(serialize_error(error))


def _get_load_state(answer: Answer[Probe] | Answer[Inventory] | Answer[Survey] | None) -> State:
    return "none" if answer is None else "read" if answer.value else "failed" if answer.error else "pending"


def _summarize_health(
    name: str, api: Answer[Inventory], survey: Survey | None, problems: list[Concern], unread: list[str], *, pending: bool
) -> tuple[Tone, str]:
    if api.error:
        return "bad", f"The API server of {name} is down." if is_outage(api.error) else f"{name} cannot be read."
    if not api.value:
        return "neutral", f"Waiting for the API server of {name}…"
    what = name if api.value.namespace == EVERYWHERE else f"Namespace {api.value.namespace}"
    if problems:
        return _summarize_problems(what, problems)
    scope_name = name if what == name else f"namespace {api.value.namespace}"
    if "pods" in unread or pending:
        return "neutral", f"You may not list the pods of {scope_name}." if "pods" in unread else f"Checking {scope_name}…"
    is_partial = any(kind != "nodes" or what == name for kind in unread)  # nodes are no part of a namespace
    reservation = survey.reservation if survey else ""
    if api.value.ready_pods < api.value.pods:  # the survey may be older than the count that the page shows
        reservation = UNREADY_PODS
    if reservation:
        return "neutral", f"{what}: {reservation}."
    return ("neutral", f"No problem in what you may see of {scope_name}.") if is_partial else ("good", f"{what} is healthy.")


def _summarize_problems(what: str, problems: list[Concern]) -> tuple[Tone, str]:
    count = sum(concern.acceptance is None for concern in problems)
    if count:
        return problems[0].tone, f"{what} has {pluralize(count, 'problem')}."
    return "neutral", f"{what} has {pluralize(len(problems), 'accepted problem')}."


def _describe_inventory(found: Inventory) -> Iterator[str]:
    if nodes := found.objects["nodes"]:
        yield f"{sum(is_node_ready(each) for each in nodes):,} of {len(nodes):,} nodes ready"
    if "pods" not in found.unread:
        yield f"{found.ready_pods:,} of {found.pods:,} pods ready" if found.pods else "no pods"


def _describe_probe(probe: Probe) -> Iterator[str]:
    if probe.service:
        yield probe.service
        yield from (each.summary for each in probe.findings if each.area == "versions" and each.severity == "healthy")
    elif (answering := sum(each.answers for each in probe.nodes)) < len(probe.nodes):
        yield f"{answering} of {len(probe.nodes)} machines respond"
    if probe.etcd and probe.etcd.spare < 0:
        yield "etcd has no quorum"
    elif probe.etcd:
        yield f"etcd has its quorum, with {pluralize(probe.etcd.spare, 'member') if probe.etcd.spare else 'no member'} to spare"
    flaw = f" was {probe.backup_state}" if probe.backup_state in ("partial", "damaged") else ""
    if probe.backup_schedule:
        yield "backups are scheduled"
    if probe.backup_age is not None and (flaw or not probe.backup_schedule):
        yield f"last backup {age(probe.backup_age)} ago{flaw}"
    if probe.maintenance:
        yield probe.maintenance.summary

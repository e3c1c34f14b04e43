"""The assistant's diagnosis of one object, for its page."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial

from pydantic import BaseModel, Field

from sloth.assistant.diagnosis import cause as assistant
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.merge_application_verdicts import examine_applications
from sloth.assistant.diagnosis.pod_context_and_fix_builders import WORKLOADS, to_target
from sloth.assistant.diagnosis.report_format import describe_facts, format_frequent_line
from sloth.assistant.diagnosis.root_causes import investigate_with_reader
from sloth.assistant.diagnosis.starting_points import Start, start_at_pod, start_at_target
from sloth.assistant.diagnosis.symptoms import find_by_name, group_similar_sick_pods
from sloth.assistant.diagnosis.workloads import list_pods_of
from sloth.errors import SlothError, flat
from sloth.fleet.request_scope import Scope
from sloth.health.applications.verdict import Verdict
from sloth.health.logs.error_lines import group_errors, is_error
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import Tone, is_sick, list_container_statuses, summarize_state
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import part
from sloth.model.severity import Severity
from sloth.web.convert_causes_to_findings import ShownFinding, convert_cause
from sloth.web.objects.cache_pod_listening_ports import KeptSockets, PageReader
from sloth.web.objects.find_owned_pods import has_pods
from sloth.web.objects.logs import strip_terminal_codes
from sloth.web.overview.cache import CachedResult
from sloth.web.overview.data_sources import Sources

_MOST_CAUSES, _SHOWN_LINES, _SHOWN_ERRORS = 8, 12, 3
_AGE, _AGE_WHILE_SICK, _PATIENCE = 15.0, 4.0, 1.0  # seconds
_WITH_RELATIVES = (*WORKLOADS, "services")


class Cause(BaseModel):
    """One reason why an object is not healthy."""

    title: str
    detail: str = Field(default="", description="The message from Kubernetes.")
    pods: list[str] = Field(default=[], description="The pods that have this problem.")
    container: str = ""
    previous: bool = Field(default=False, description="Whether `log` is of the container's previous run.")
    log: list[str] = Field(default=[], description="The last lines before the container ended.")
    finding: ShownFinding | None = Field(
        default=None, description="The diagnosis of `ask`. Null if the cause is in progress or unread."
    )


@dataclass(frozen=True)
class Diagnosis:
    """The diagnosis of one object.

    `tone` reflects the worst fault of the object or its application, or is `neutral` while that is unknown.
    """

    causes: list[Cause] = field(default_factory=list)
    tone: Tone | None = None
    is_pending: bool = False
    not_checked: list[str] = field(default_factory=list)
    is_inconclusive: bool = False  # `ask` cannot tell if it is healthy
    basis: str = ""
    verdict: Verdict | None = None  # on the application to which the object belongs


class LiveDiagnosis:
    """The cached diagnosis for one open page. Diagnosing reads logs, so it is repeated less often than the object is read."""

    def __init__(self, scope: Scope, sources: Sources) -> None:
        self._sources = sources
        self._scope = scope
        self._cached: CachedResult[Diagnosis] = CachedResult()
        self._version: object = None

    async def read(self, item: Object) -> Diagnosis:
        """Return the latest diagnosis. An unreachable kubelet does not delay the page."""
        verdict = summarize_state(item)
        version = item["metadata"].get("uid"), item["metadata"].get("generation"), verdict[0]
        if version != self._version:  # the last findings are about something else
            self.cancel()
            self._cached = CachedResult()
            self._version = version
        self._cached.expire_on_change(item["metadata"].get("resourceVersion"))
        age = _AGE_WHILE_SICK if is_sick(verdict[0]) else _AGE
        load = partial(diagnose, self._scope, item, self._sources.caches.sockets, self._sources)
        answer = await self._cached.get(load, age=age, patience=_PATIENCE)
        if answer.error:
            return _build_failed_diagnosis(flat([answer.error])[0].summary)
        return answer.value or Diagnosis(tone="neutral", is_pending=True)

    def cancel(self) -> None:
        if self._cached.task:
            self._cached.task.cancel()


async def diagnose(scope: Scope, item: Object, sockets: KeptSockets, sources: Sources | None = None) -> Diagnosis:
    """Diagnose an object without plans. A failure becomes a cause, so that the rest of the page is still shown."""
    try:
        return await _investigate_object(PageReader(scope, sockets, sources), item)
    except SlothError as error:
        return _build_failed_diagnosis(error.summary)


def _build_failed_diagnosis(why: str) -> Diagnosis:
    """Return a diagnosis which says that the check failed, so that the object counts as neither healthy nor unhealthy."""
    return Diagnosis([Cause(title="It could not be checked", detail=why)], "neutral")


async def _investigate_object(reader: Reader, item: Object) -> Diagnosis:
    target = to_target(item)
    has_relatives = target.kind in _WITH_RELATIVES

    async def start(reader: Reader) -> Start:
        # A question about a Namespace or a ConfigMap means many workloads. Its page means only the object.
        reader.asked = target
        reader.subject = item
        if target.kind == "pods":
            return await start_at_pod(reader, item)
        return (
            await start_at_target(reader, target) if has_relatives else Start([item], await examine_applications(reader, [item]))
        )

    report = await investigate_with_reader(reader, start)
    # A controller's choice is not the user's to undo: an old ReplicaSet is meant to have no pods.
    found = [cause for cause in report.causes if not (cause.code == "scaled-to-zero" and controller(item))]
    pods = await list_pods_of(reader, item)
    causes = [await _describe_cause(reader, cause, pods) for cause in found[:_MOST_CAUSES]]
    if "pods" in reader.unread and is_sick(summarize_state(item)[0]):
        causes.append(Cause(title="Its pods cannot be read, so the cause may be missing"))
    facts = describe_facts(report, ())
    if (
        not causes and is_sick(summarize_state(item)[0]) and not has_pods(item)
    ):  # under way, such as a claim that waits for its pod
        causes = [Cause(title=note) for note in facts["notes"][:_MOST_CAUSES]]
    verdict = next(iter(report.applications), None)
    own = [cause for cause in found if verdict or not has_relatives or str(target) in (cause.subject, *cause.affects)]
    is_inconclusive = bool(reader.gaps or report.reservation) and not found
    basis = f"Its health is not known: {facts['reservation']}." if report.reservation else facts["basis"]
    basis = f"{basis} {format_frequent_line(facts, str(target))}".strip()
    return Diagnosis(
        causes,
        _choose_tone(own),
        not_checked=facts["failed_checks"],
        is_inconclusive=is_inconclusive,
        basis=basis,
        verdict=verdict,
    )


def _choose_tone(causes: list[assistant.Cause]) -> Tone | None:
    severities = {cause.severity for cause in causes if cause.weight == "fault"}
    if not severities:
        return "neutral" if any(cause.doubt for cause in causes) else None
    return "bad" if Severity.CRITICAL in severities else "warning"


async def _describe_cause(reader: Reader, found: assistant.Cause, pods: list[Object]) -> Cause:
    finding = convert_cause(found, reader.ages)
    detail = next((fact.text for fact in finding.evidence if fact.source in ("status", "event")), "")
    cause = Cause(title=finding.summary[:1].upper() + finding.summary[1:], detail=detail, finding=finding)
    pod = next((pod for pod in pods if to_target(pod) == found.pod), None)
    if pod is None:
        return cause
    others = [other for group in group_similar_sick_pods(pods) if pod in group for other in group if other is not pod]
    cause.pods = [each["metadata"]["name"] for each in (pod, *others)]
    cause.container = found.container
    status = find_by_name(list_container_statuses(pod), found.container)
    has_ended = "terminated" in part(status, "state")
    if is_sick(summarize_state(pod, reader.now)[0]) and (has_ended or part(status, "lastState")):
        cause.previous = not has_ended
        log = await reader.read_log(pod, found.container, previous=cause.previous)
        cause.log = [strip_terminal_codes(line)[:2000] for line in select_log_excerpt(log)]
    return cause


def select_log_excerpt(log: list[str]) -> list[str]:
    """Return the last log lines, preceded by any errors that a long stack trace has pushed out of those lines."""
    last = log[-_SHOWN_LINES:]
    errors = [] if any(map(is_error, last)) else [group.line for group in group_errors(log)[:_SHOWN_ERRORS]]
    return [*errors, "…", *last] if errors else last

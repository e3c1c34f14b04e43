"""Separates the errors and warnings that matter from those that have ended, or that healthy programs also produce."""

from __future__ import annotations

import asyncio
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise

from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.find_causes_in_logs import get_question_topic, is_irrelevant_telemetry
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case
from sloth.assistant.diagnosis.select_relevant_events import count_event
from sloth.health.logs.access_log import Request, is_crawler_path
from sloth.health.logs.error_lines import is_error, is_progress_line, is_warning, normalize_line
from sloth.health.logs.error_rates import FAILED_REQUEST_TTL, LogAnalysis
from sloth.health.logs.known_errors import is_connection_failure
from sloth.health.logs.parse_timestamped_log import DatedLine
from sloth.kube.object_readiness import index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.filter_and_format_events import get_last_seen_time
from sloth.kube.workloads.health_result_type import STARTING
from sloth.kube.workloads.typed_view_base import Map, part, parts

# Seconds without a repetition until it is over: for an error of the start, for a later one, and for any.
_QUIET_AFTER_START, _QUIET, _LONGEST_QUIET = 20, 180, 3600
# After 25 events about an object, a source sends one in five minutes (client-go, tools/record). Two probes may share the 25.
_THROTTLED, _THROTTLED_QUIET = 12, 420
_LONGEST = 2000  # characters of a line that are searched
_PAUSES = 3  # what repeats is over only after so many of its own pauses
_MISSING_FILE = re.compile(r'\(2: No such file or directory\), client: .*request: "\w+ (/[^\s?]*)')  # nginx, beside its 404
_ASKED_BY_PROBES = re.compile(r"health|ready|live|ping|status|metrics")
_CLIENT_ERRORS = ("400", "401", "403", "404", "405")
_LIMITS = (413, 429)  # refusals by a setting of the server
_SCANNED_PATHS = 3
_STATUS_FIELD = re.compile(r'\bstatus(?:_?code)?"?[=:] ?"?([1-5]\d\d)\b', re.IGNORECASE)
_NAMES_CLIENT = re.compile(r"\b(?:user|remote_?(?:addr|ip)|client_?ip)\b", re.IGNORECASE)
_OWN_CALL = re.compile(r"://|upstream|backend|call|fetch|returned|request to|connect", re.IGNORECASE)
_SERVED_PER_REFUSAL = 5
_CLOSING_LINES = 3  # that a script may print after a failed step
# An idle worker waits too, but for work.
_BLOCKED = re.compile(
    r"retrying|trying again|waiting (?:for|on|until) "
    r"(?!(?:\w+ ){0,2}(?:\d|(?:new|next|more|data|work|input)\b|connections|request|job|message|task|event|change|item|client))",
    re.IGNORECASE,
)


@dataclass(frozen=True)
class ClassifiedLog:
    """A log with classified lines. `current` is the log without the errors and warnings that are `past` or `harmless`."""

    current: Sequence[DatedLine]
    past: Sequence[DatedLine] = ()
    harmless: Sequence[DatedLine] = ()
    errors: frozenset[str] = frozenset()  # texts of all three; some are errors only by the stack trace beside them
    rare: Sequence[DatedLine] = ()  # those of `harmless` that only good work outweighs


async def read_latest_log(reader: Reader, pod: Map, status: Map) -> list[DatedLine]:
    waits = "waiting" in part(status, "state")
    return await reader.read_dated_log(pod, status["name"], previous=waits) or await reader.read_dated_log(pod, status["name"])


def make_tally(case: Case, log: Sequence[DatedLine]) -> LogAnalysis:
    return LogAnalysis(log, case.container, case.status, topic=get_question_topic(case), takes_words=not case.reader.surveyed)


async def tally_log(case: Case) -> LogAnalysis:
    """Read a container's log, and count its requests and errors."""

    async def tally() -> LogAnalysis:
        return await asyncio.to_thread(make_tally, case, await read_latest_log(case.reader, case.pod, case.status))

    return await case.reader.once(("tally", case.namespace, case.pod["metadata"]["name"], case.name), tally)


async def classify_log(case: Case) -> ClassifiedLog:
    """Read a container's log, and classify its lines as current, past or harmless."""

    async def sift() -> ClassifiedLog:
        tally = await tally_log(case)
        log, errors = tally.log, tally.errors
        requests = {log[at]: request for at, request in tally.requests.items()}
        odd = {line for line in log if line.text in errors or is_warning(line.text)}
        harmless = {line for line in log if is_irrelevant_telemetry(case, line.text)}
        if case.status.get("ready") and not case.reader.complaint.is_about_refusals:
            harmless |= _find_client_mistakes(log, requests) | _find_rare_refusals(log)
        rest = [line for line in log if line not in harmless]
        past = _find_past_errors(case, rest, odd, requests)
        is_well = case.status.get("ready") or part(case.pod, "status").get("phase") == "Succeeded"
        # Who has seen a symptom may be looking for just that rare error.
        rare = tally.find_rare_errors(odd - harmless - past) if is_well and not case.reader.complaint.names_symptom else set()
        return ClassifiedLog(
            current=[line for line in rest if line not in past and line not in rare],
            past=[line for line in rest if line in past],
            harmless=[line for line in log if line in harmless or line in rare],
            rare=[line for line in log if line in rare],
            errors=errors,
        )

    return await case.reader.once(("sifted", case.namespace, case.pod["metadata"]["name"], case.name), sift)


def is_waiting_message(line: str) -> bool:
    """Return whether a log line says that the program waits for something that it needs."""
    return bool(_BLOCKED.search(line[:_LONGEST]))


def is_recurring_event(reader: Reader, event: Object) -> bool:
    """Return whether an event has occurred several times, and may still be recurring at the same rate."""
    count, age = count_event(event), reader.measure_age(get_last_seen_time(event))
    first = reader.measure_age(event.get("firstTimestamp") or event.get("eventTime") or get_last_seen_time(event))
    quiet = _THROTTLED_QUIET if count >= _THROTTLED else _QUIET
    return count > 1 and not _has_stopped(age, (first - age) / (count - 1), quiet)


def _has_stopped(age: float, pause: float, least: float) -> bool:
    return age > min(max(least, _PAUSES * pause), _LONGEST_QUIET)


def _find_client_mistakes(log: Sequence[DatedLine], requests: Mapping[DatedLine, Request]) -> set[DatedLine]:
    """Find the refused requests that are the client's mistake.

    Refusals by a server that refuses everything, and refusals of the front page, do not count.
    """
    refused = {line: request.path for line, request in requests.items() if request.is_refused and request.status not in _LIMITS}
    refused |= {line: missing[1] for line in log if (missing := _MISSING_FILE.search(line.text[:_LONGEST]))}
    served = {request.path for request in requests.values() if request.is_served and not request.is_probe}
    is_scanned = sum(map(is_crawler_path, set(refused.values()))) >= _SCANNED_PATHS
    return {
        line
        for line, path in refused.items()
        if is_crawler_path(path) or ((served or is_scanned) and path not in ("/", "/index.html"))
    }


def _find_rare_refusals(log: Sequence[DatedLine]) -> set[DatedLine]:
    """Find refused client requests in a structured log that each follow many served requests.

    The program's own outgoing calls do not count.
    """
    rare = set()
    served = 0
    for line in log:
        words = line.text[:_LONGEST]
        status = _STATUS_FIELD.search(words)
        if not status or _ASKED_BY_PROBES.search(words.replace(status[0], "")):
            continue
        if status[1] < "400":
            served = min(served + 1, 3 * _SERVED_PER_REFUSAL)  # earlier successes excuse no long row of refusals
        elif status[1] in _CLIENT_ERRORS and _NAMES_CLIENT.search(words) and not _OWN_CALL.search(words):
            if served >= _SERVED_PER_REFUSAL:
                rare.add(line)
            served = max(served - _SERVED_PER_REFUSAL, 0)
    return rare


def _find_past_errors(
    case: Case, log: Sequence[DatedLine], odd: set[DatedLine], requests: Mapping[DatedLine, Request]
) -> set[DatedLine]:
    """Find the errors and warnings that have stopped, and after which the program continued.

    Silence alone is not enough, because the program may hang.
    """
    state = part(case.status, "state")
    has_succeeded = part(state, "terminated").get("exitCode") == 0
    if has_succeeded and case.status in parts(case.pod["status"], "initContainerStatuses"):
        return odd
    if not case.status.get("ready") and part(case.pod, "status").get("phase") != "Succeeded":
        return set()
    timeline = _Timeline(case, log, odd, requests)
    alike = defaultdict(list)
    for at, line in enumerate(log):
        if line in odd:
            alike[normalize_line(line.text)].append(at)
    return {log[at] for positions in alike.values() if timeline.is_over(positions) for at in positions}


class _Timeline:
    """Tracks where in its log a ready or succeeded container last did normal work."""

    def __init__(self, case: Case, log: Sequence[DatedLine], odd: set[DatedLine], requests: Mapping[DatedLine, Request]) -> None:
        self._case, self._log = case, log
        self._requests = requests
        self._progress = next(
            (at for at in reversed(range(len(log))) if log[at] not in odd and is_progress_line(log[at].text)), -1
        )
        self._newest_error = next((line for line in reversed(log) if line in odd and is_error(line.text)), None)
        self._served = {requests[line].path: at for at, line in enumerate(log) if line in requests and requests[line].is_served}

    def is_over(self, positions: Sequence[int]) -> bool:
        """Return whether the error at these positions of the log has ended. The lines at these positions are similar."""
        ages = [age for at in positions if (age := self._log[at].age) is not None]
        if len(ages) < len(positions) or not self._has_continued_after(positions, ages[-1]):
            return False
        started = part(part(self._case.status, "state"), "running").get("startedAt")
        if not started:  # a script that ignores a failure says `done` at once; another try takes time
            rest = [line.text for line in self._log[positions[-1] :] if not line.text[:1].isspace()]
            has_retried = len(positions) > 1 or is_warning(rest[0]) or any(map(is_waiting_message, rest))
            has_worked = has_retried or len(rest) > 1 + _CLOSING_LINES
            return has_worked and ages[-1] - (self._log[self._progress].age or 0) >= 0.5
        is_of_start = self._case.reader.measure_age(started) - ages[-1] < STARTING
        pause = max((earlier - later for earlier, later in pairwise(ages)), default=0)
        return _has_stopped(ages[-1], pause, _QUIET_AFTER_START if is_of_start else _QUIET)

    def _has_continued_after(self, positions: Sequence[int], age: float) -> bool:
        case, line = self._case, self._log[positions[-1]].text[:_LONGEST]
        request = self._requests.get(self._log[positions[-1]])
        missing = _MISSING_FILE.search(line)
        if path := request.path if request else missing and missing[1]:  # it may only not have been made again
            return self._served.get(path, -1) > positions[-1] or (age > FAILED_REQUEST_TTL and self._progress > positions[-1])
        ready = case.reader.measure_age(index_conditions(case.pod).get("Ready", {}).get("lastTransitionTime"))
        tried_until_ready = len(positions) > 1 and "readinessProbe" in case.container and ready < age
        return self._progress > positions[-1] or tried_until_ready or self._is_superseded(line, age)

    def _is_superseded(self, line: str, age: float) -> bool:
        """Return whether a failed connection was followed by another error, which then describes the program's state."""
        newest = self._newest_error
        if newest is None or newest.age is None or not self._case.status.get("ready"):
            return False
        return is_connection_failure(line) and age - newest.age > _QUIET_AFTER_START

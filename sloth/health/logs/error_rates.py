"""Counts the successes and errors in a container's log, to decide whether the program is failing or its errors are rare."""

from __future__ import annotations

import re
from bisect import bisect
from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import cached_property

from sloth.health.logs.access_log import Request, is_crawler_path, read_requests
from sloth.health.logs.error_lines import (
    find_exceptions,
    group_errors,
    has_error_level,
    is_error,
    is_progress_line,
    is_stack_frame,
    is_warning,
    normalize_line,
)
from sloth.health.logs.known_errors import identify_known_error, is_connection_failure, is_refused_login, is_telemetry
from sloth.health.logs.parse_timestamped_log import DatedLine
from sloth.kube.workloads.typed_view_base import Map, part, text

PROBES = ("readinessProbe", "livenessProbe", "startupProbe")
_WINDOW = 200  # requests that are judged
_SHORT_WINDOW = 20  # shows an outage that has just begun
_FEW = 3
_ENOUGH = 5  # failures that are no accident
_OFTEN = 10
_FAILING_SHARE = 0.1
_RARE_SHARE = 0.05
_ROUTE_SHARE = 0.02  # of all requests, for a route that always fails
_MINUTE = 60
FAILED_REQUEST_TTL = 15 * _MINUTE  # after which a failed request that nobody repeats is over
_FLOOD_LINES = 500
_FLOOD_QUIET = 10  # seconds after which a flood of errors has stopped
# PostgreSQL logs no good answers, and after a failed one the statement.
_STATEMENT = re.compile(r"\bSTATEMENT:  ")
_STATEMENT_DETAIL = re.compile(r"\b(?:DETAIL|HINT|CONTEXT|STATEMENT):  ")


@dataclass(frozen=True)
class Failure:
    """A failure that a log shows. `words` describe it without quoting the log, and can be followed by `in container app`."""

    code: str
    words: str
    lines: Sequence[DatedLine]


class LogAnalysis:
    """The requests, errors and ordinary lines of one container's log. Lines are named by their positions."""

    def __init__(
        self, log: Sequence[DatedLine], container: Map, status: Map, *, topic: str = "", takes_words: bool = False
    ) -> None:
        """Classify the lines of `log`. Telemetry errors count only if `topic` is about telemetry.

        `takes_words` also counts lines without a level.
        """
        self.log = log
        self._container = container
        self._status = status
        self._counts_telemetry = is_telemetry(topic)
        self._takes_words = takes_words
        texts = [line.text for line in log]
        paths = [text(part(part(container, probe), "httpGet"), "path").partition("?")[0] for probe in PROBES]
        self.requests = {request.position: request for request in read_requests(texts, set(filter(None, paths)))}
        self._of_users = [request for request in self.requests.values() if not request.is_probe]
        # A scanner's refused requests are neither failures nor good answers.
        self._answers = [request for request in self._of_users if not request.is_refused]
        self.window = [request for request in self._answers[-_WINDOW:] if self._get_line_age(request.position) < 60 * _MINUTE]
        self._exceptions = find_exceptions(texts)
        failed = {texts[at] for at, request in self.requests.items() if request.is_failed}
        self.errors = frozenset(filter(is_error, set(texts))) | self._exceptions | failed

    def find_failure(self, minutes: int = 5) -> Failure | None:
        """Return how a container fails although it is ready or has succeeded. A repeated error counts within `minutes`."""
        if "terminated" in part(self._status, "state"):
            return self._find_failed_run()
        return self._find_failed_requests() or self._find_refused_requests() or self._find_repeated_error(minutes)

    def measure_error_share(self) -> float:
        """Return the share of bad requests and errors, or 0 if more of this log would hardly show a failure."""
        served = [request.position for request in self._answers if request.is_served]
        last = max(served, default=-1)
        refused = [request for request in self._of_users if request.is_refused]
        bad = max(
            len(self._answers) - len(served),
            sum(request.position > last and not is_crawler_path(request.path) for request in refused),
            len(self._own_errors) - len(refused),  # nginx logs an error beside each 404
            int(any(is_stack_frame(line.text) for line in self.log[:_FEW])),  # its error was cut off
        )
        share = bad / (bad + len(served)) if bad else 0
        return share if share >= _ROUTE_SHARE else 0

    def find_rare_errors(self, odd: Collection[DatedLine]) -> set[DatedLine]:
        """Return the errors and warnings in `odd` that are rare compared with the successful work."""
        positions = [at for at, line in enumerate(self.log) if line in odd]
        refusals = [
            at for at in self._client_errors if self._get_line_age(at) < 5 * _MINUTE and not self._is_statement_detail(at)
        ]
        rare = self._client_errors.intersection(positions) if len(refusals) <= 2 * _OFTEN else set()
        positions = [at for at in positions if at not in rare]
        if positions and self._is_outweighed_by_successes(positions):
            # A full disk or a wrong password does not go away, however much else works.
            known = [at for at in positions if self.log[at].text in self.errors and identify_known_error(self.log[at].text)]
            known = [at for at in known if at not in self.requests]
            rare |= set(positions) - set(known if len(known) >= _FEW else ())
        return {self.log[at] for at in rare}

    def _is_outweighed_by_successes(self, positions: Sequence[int]) -> bool:
        if self._answers:
            window = self._answers[-_WINDOW:]
            since = _list_since_failure(window)
            window = since if len(since) >= _SHORT_WINDOW and _has_recovered(window) else window
            work = [request.position for request in window if request.is_served]
            if len(window) - len(work) > _RARE_SHARE * len(window) or self._find_failing_route(_FEW, FAILED_REQUEST_TTL):
                return False
            allowed = _FAILING_SHARE * len(work)
        else:  # ordinary lines prove less than good answers
            work = self._list_progress_lines()
            allowed = _RARE_SHARE * len(work)
        if allowed < 1 or (positions[-1] > work[-1] and self._get_line_age(work[-1]) > _MINUTE):  # it may hang since its error
            return False
        errors = [at for at in positions if self.log[at].text in self.errors or at in self.requests]
        counted = [at for at in errors if at > work[0] or not self._answers]
        incidents = {bisect(work, at) for at in counted}  # one incident may have many lines
        is_rising = len(self._find_most_repeated([at for at in positions if at > work[-_ENOUGH]])) >= _FEW
        return len(self._find_most_repeated(counted)) <= allowed and len(incidents) <= 2 * allowed and not is_rising

    def _list_progress_lines(self) -> list[int]:
        """List one ordinary line for each piece of work, so that a banner or a dump counts once."""
        by_second = {round(self._get_line_age(at)): at for at in self._ordinary_lines}
        return max(self._find_most_repeated(self._ordinary_lines), sorted(by_second.values()), key=len)

    def _find_failed_requests(self) -> Failure | None:
        for window in (self.window, self.window[-_SHORT_WINDOW:]):
            failed = [request for request in window if request.is_failed]
            least = _FEW if len(failed) == len(self._answers) else max(_ENOUGH, _FAILING_SHARE * len(window))
            if len(failed) >= least and not _has_recovered(window):
                return self._build_request_failure(f"{len(failed)} of the last {len(window)} requests failed", failed)
        dead = self._find_failing_route(_ENOUGH, 3 * _MINUTE)
        if dead and len(dead) >= _ROUTE_SHARE * len(self.window):
            return self._build_request_failure(f"the last {len(dead)} requests for one path failed", dead)
        return None

    def _find_failing_route(self, least: int, seconds: float) -> list[Request]:
        """Return the failures of a route that has failed `least` times in a row, the last within `seconds`."""
        rows: dict[tuple[str, ...], list[Request]] = defaultdict(list)
        for request in self.window:
            if request.is_served:
                rows.pop(request.route, None)
            elif request.path:
                rows[request.route].append(request)
        current = [row for row in rows.values() if len(row) >= least and self._get_line_age(row[-1].position) < seconds]
        return max(current, key=len, default=[])

    def _find_refused_requests(self) -> Failure | None:
        """Detect a server that refuses all users. Users repeat the same paths, whereas scanners try many different paths."""
        served = [request for request in self._answers if request.is_served]
        last = served[-1].position if served else -1
        row = [request for request in self._of_users[-_WINDOW:] if request.position > last and request.is_refused]
        if len(row) < _SHORT_WINDOW or self._get_line_age(row[-_SHORT_WINDOW].position) > 10 * _MINUTE:
            return None
        routes = {request.route for request in row}
        is_scan = sum(is_crawler_path(request.path) for request in row) > _FAILING_SHARE * len(row)
        if is_scan or len(routes) * _ENOUGH > len(row) or (served and routes.isdisjoint(request.route for request in served)):
            return None
        if served and self._get_line_age(last) < _MINUTE:  # one client's burst
            return None
        [(status, _)] = Counter(request.status for request in row).most_common(1)
        return self._build_request_failure(f"the last {len(row)} requests were refused (status {status})", row)

    def _find_repeated_error(self, minutes: int) -> Failure | None:
        """Find a program that has no successful responses, and whose log is mostly one error."""
        # Words of failure alone are too weak for an alarm that nobody asked for. A TCP probe provokes them.
        is_probed = any("tcpSocket" in part(self._container, probe) for probe in PROBES)
        takes_words = self._takes_words and not is_probed
        recent = [at for at in self._own_errors if self._get_line_age(at) < minutes * _MINUTE]
        errors = [at for at in recent if takes_words or self._is_explicit_error(at) or is_connection_failure(self.log[at].text)]
        alike = self._find_most_repeated(errors)
        if len(alike) < _OFTEN or not self._is_error_ongoing(alike):
            return None
        first = alike[-_OFTEN]
        good = sum(request.is_served and request.position > first for request in self._answers)
        work = [at for at in self._list_progress_lines() if at > first]
        if good or len(work) > 1.5 * _OFTEN:
            return None
        return Failure(
            "log-errors", f"one error came {len(alike)} times within {minutes} minutes", self._choose_example_errors(first)
        )

    def _is_error_ongoing(self, alike: Sequence[int]) -> bool:
        """Return whether an error still occurs, and is more than one burst."""
        ages = [self._get_line_age(at) for at in alike]
        # All that is read of a busy program's log may be of its last few seconds.
        if alike[-1] - alike[0] >= _FLOOD_LINES and ages[-1] < _FLOOD_QUIET:
            return True
        pause = (ages[-_OFTEN] - ages[-1]) / (_OFTEN - 1)
        is_due_again = ages[-1] <= max(_MINUTE, 1.5 * pause)
        return len({round(age) for age in ages}) >= _OFTEN and ages[0] - ages[-1] >= _MINUTE / 3 and is_due_again

    def _find_failed_run(self) -> Failure | None:
        """Detect a script that reported success although its last step failed."""
        for at in self._own_errors[-1:]:
            line = self.log[at].text
            later = [other for other in self._ordinary_lines if other > at]
            is_grave = line in self._exceptions or is_connection_failure(line) or identify_known_error(line)
            ends_at_once = len(later) < _FEW and self._get_line_age(at) - self._get_line_age(-1) < 0.5
            if (is_grave and ends_at_once and is_progress_line(line)) or (not later and self._is_explicit_error(at)):
                return Failure("log-errors", "its last run reported success, but ended with an error", [self.log[at]])
        return None

    def _build_request_failure(self, words: str, bad: Sequence[Request]) -> Failure:
        return Failure("requests-failing", words, [*self._choose_example_errors(bad[0].position), self.log[bad[-1].position]])

    def _choose_example_errors(self, start: int) -> list[DatedLine]:
        """Choose the most informative error lines: the frequent errors, with exceptions first."""
        lines = {self.log[at].text: self.log[at] for at in self._own_errors}
        groups = group_errors([self.log[at].text for at in self._own_errors if at >= start], bool)
        frequent = [group.line for group in groups if 2 * group.count >= groups[0].count]
        return [lines[line] for line in sorted(frequent, key=lambda line: line not in self._exceptions)[:2]]

    @cached_property
    def _own_errors(self) -> list[int]:
        """The positions of the error lines that are not a request, a warning or a client's mistake."""
        return [
            at
            for at, (line, _) in enumerate(self.log)
            if line in self.errors and at not in self.requests and at not in self._client_errors
            if not is_warning(line) and (self._counts_telemetry or not is_telemetry(line))
        ]

    @cached_property
    def _ordinary_lines(self) -> list[int]:
        return [
            at
            for at, (line, _) in enumerate(self.log)
            if at not in self.requests and line not in self.errors and is_progress_line(line)
            if not is_warning(line) and not self._is_statement_detail(at)
        ]

    @cached_property
    def _client_errors(self) -> set[int]:
        """The positions of a database's refusals of logins and statements, which correspond to HTTP status 4xx."""
        found: set[int] = set()
        head = 0
        for at, (line, _) in enumerate(self.log):
            if not self._is_statement_detail(at):
                head = at
            message = self.log[head].text.partition("ERROR:  ")[2].replace(" error ", " ")
            is_bad_statement = _STATEMENT.search(line) and message and not is_error(message)
            if is_bad_statement or is_refused_login(self.log[head].text):
                found.update(range(head, at + 1))
        return found

    def _is_statement_detail(self, at: int) -> bool:
        return bool(_STATEMENT_DETAIL.search(self.log[at].text))

    def _is_explicit_error(self, at: int) -> bool:
        """Tell whether the program itself marks a line as an error, by its level or a stack trace."""
        return self.log[at].text in self._exceptions or has_error_level(self.log[at].text)

    def _find_most_repeated(self, positions: Sequence[int]) -> list[int]:
        alike = defaultdict(list)
        for at in positions:
            alike[normalize_line(self.log[at].text)].append(at)
        return max(alike.values(), key=len, default=[])

    def _get_line_age(self, at: int) -> float:
        return self.log[at].age or 0


def _list_since_failure(window: Sequence[Request]) -> list[Request]:
    last = max((index for index, request in enumerate(window) if request.is_failed), default=-1)
    return list(window[last + 1 :])


def _has_recovered(window: Sequence[Request]) -> bool:
    """Return whether the failures have stopped: at their last rate, several more would have occurred by now."""
    failed = [index for index, request in enumerate(window) if request.is_failed][-_OFTEN:]
    pace = (failed[-1] - failed[0]) / (len(failed) - 1) if len(failed) > 1 else 1
    return len(_list_since_failure(window)) >= _ENOUGH * pace

"""Turns Traefik's cumulative counters into the share of a site's recent requests that failed."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

Counters = Mapping[str, tuple[int, int]]  # run of a Traefik container -> its requests, and the failed ones

_CLIENT_CLOSED_STATUS = 499  # Traefik's status for a client that has left
# For a gRPC call, Traefik counts the gRPC status in place of the HTTP status.
_GRPC_FAILURES = (13, 14, 15)  # INTERNAL, UNAVAILABLE and DATA_LOSS
# A WebSocket has 0 or 101. A gRPC call has 0, or 2 (UNKNOWN) if its status comes in a trailer, as that of a successful call does.
_SUCCESSES = (0, 2, *range(100, 300))
_FEWEST_FAILURES = 5
_FAILING_SHARE = 0.1
_RECOVERED_SHARE = 0.05  # lower, so that a site near the limit does not flap
_RECOVERY_REQUESTS = 20  # good requests that end a failure
_FEWEST_CLIENTS = 3  # successes that excuse a front page which has never worked
_FULL_WINDOW = 50  # requests
# Seconds
_LONGEST_WINDOW = 3600
_BURST = 180  # less than the time between two maintenance runs, so that one burst sends no message
_LONGEST_SILENCE = 86400
_REJECTION_RECHECK_SECONDS = (
    1200  # between requests for a rejected front page; other computers count these as failures, but too few for an alarm
)


@dataclass(frozen=True, kw_only=True)
class FrontPageState:
    """The history that distinguishes a site that refuses everybody from an API that only rejects requests for its front page."""

    usual_status: int = 0  # when the site last worked; 0 if unknown
    refusal: Counters | None = None  # as read when the refusal began; here, its status is the failure
    rejection: Counters | None = None  # the successes as read when sloth's request began to fail; None while it succeeds
    excused_at: int = 0  # when that request last failed although the clients were served

    def is_excused(self, now: int) -> bool:
        return 0 <= now - self.excused_at < _REJECTION_RECHECK_SECONDS


@dataclass(frozen=True, kw_only=True)
class Tally:
    """A site's requests from `since` to `at`. Times are Unix seconds."""

    at: int
    since: int
    revision: str  # of the site's Deployment; empty while the site is stopped
    counters: Counters = field(default_factory=dict)  # as read at `at`
    requests: int = 0
    failed: int = 0
    failing_since: int = 0  # 0 while the share is tolerable
    failed_at: int = 0
    served: int = 0  # requests after `failed_at`
    front_page: FrontPageState = field(default_factory=FrontPageState)


def is_server_failure(status: int) -> bool:
    """Return whether an HTTP or gRPC status is the server's fault."""
    return status in _GRPC_FAILURES or (status >= 500 and status not in (501, 505))  # any client can cause these two


def count_requests(count: Mapping[int, int]) -> tuple[int, int]:
    """Return the numbers of all requests and of failed requests. Requests that the client gave up on (499) are not counted."""
    return sum(count[each] for each in count if each != _CLIENT_CLOSED_STATUS), sum(
        count[each] for each in count if is_server_failure(each)
    )


def update_refusal_state(
    last: FrontPageState,
    status: int,
    counts: Mapping[str, Mapping[int, int]],
    *,
    mixed: Collection[str] = (),
    has_health: bool = False,
) -> FrontPageState:
    """Update whether the site refuses all requests.

    `counts` has the requests by Traefik run and status; `mixed` lists the runs that predate the running version.
    """
    # Django refuses a host that it does not allow with 400, and Rails with 403, which is also what a private site responds.
    # The probe of `health` has the same host, but its path may be exempt.
    suspect = (400, 403) if last.usual_status else () if has_health else (400,)
    if status not in suspect or status == last.usual_status:
        return FrontPageState(usual_status=status)
    # Traefik itself counts 5xx for a pod that is gone.
    counters = {
        run: (sum(count[x] for x in count if x < _CLIENT_CLOSED_STATUS), count.get(status, 0)) for run, count in counts.items()
    }
    start = last.refusal or counters
    if last.usual_status:  # the former version has served the earlier requests, and may serve a few more
        requests, refused = _subtract_counters(counters, start)
        is_serving = requests - refused >= max(_RECOVERY_REQUESTS, refused)
    else:
        requests, refused = _subtract_counters(counters, {run: start[run] for run in mixed if run in start})
        is_serving = requests > refused
    return FrontPageState(usual_status=status) if is_serving else FrontPageState(usual_status=last.usual_status, refusal=start)


def update_rejection_state(
    last: FrontPageState, status: int, counts: Mapping[str, Mapping[int, int]], tally: Tally, *, is_unanswered: bool = False
) -> FrontPageState:
    """Record that sloth's own request failed, and tolerate the failure if other clients were served during the same time."""
    # Redirects and refusals do not count, because a broken site also sends those.
    successes = {run: (sum(count[x] for x in count if x in _SUCCESSES), 0) for run, count in counts.items()}
    start = successes if last.rejection is None else last.rejection
    served, _ = _subtract_counters(successes, start)
    is_proved = (
        served >= (_RECOVERY_REQUESTS if last.usual_status else _FEWEST_CLIENTS) and tally.failed <= _RECOVERED_SHARE * served
    )
    if is_unanswered:
        # A server for WebSockets may ignore other requests. So does a frozen server, which is why each excuse needs new proof.
        serves_pages = any(count[x] for count in counts.values() for x in count if 200 <= x < 400)
        is_excused = is_proved and not serves_pages and not tally.failing_since
        start = successes if is_excused else start
    else:
        is_excused = is_server_failure(status) and not tally.failing_since and (is_proved or bool(last.excused_at))
    return replace(last, rejection=start, excused_at=tally.at if is_excused else 0)


def update_request_tally(
    last: Tally, counters: Counters, *, revision: str, now: int, own_requests: int = 0, own_failures: int = 0
) -> Tally:
    """Add the requests since the last reading, without sloth's own."""
    empty = Tally(at=now, since=now, revision=revision, counters=counters)
    if not revision or revision != last.revision:  # these failures belong to a stop or to a former version
        return empty
    requests, failed = _subtract_counters(counters, last.counters)
    failed = max(0, failed - own_failures)
    requests = max(failed, requests - own_requests)
    total = replace(last, at=now, counters=counters, requests=last.requests + requests, failed=last.failed + failed)
    if last.failing_since and now - last.failed_at < _LONGEST_SILENCE:
        if failed and failed >= _RECOVERED_SHARE * requests:
            return replace(total, failed_at=now, served=0)
        # A night without visitors does not repair a site that has kept failing.
        was_burst = last.failed_at - last.failing_since < _BURST <= now - last.failed_at
        served = last.served + requests
        return empty if was_burst or served >= _RECOVERY_REQUESTS else replace(total, served=served)
    if last.requests >= _FULL_WINDOW or now - last.since > _LONGEST_WINDOW:
        total = replace(empty, since=last.at, requests=requests, failed=failed)
    if total.failed >= max(_FEWEST_FAILURES, _FAILING_SHARE * total.requests):
        return replace(total, failing_since=now, failed_at=now)
    return total


def _subtract_counters(counters: Counters, earlier: Counters) -> tuple[int, int]:
    all_requests = all_failed = 0
    for run, (requests, failed) in counters.items():
        old_requests, old_failed = earlier.get(run, (0, 0))
        if requests < old_requests or failed < old_failed:  # Traefik drops the counters of a deleted Service
            old_requests = old_failed = 0
        all_requests += requests - old_requests
        all_failed += failed - old_failed
    return all_requests, all_failed

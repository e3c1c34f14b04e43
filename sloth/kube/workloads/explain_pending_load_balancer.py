"""Explains why a Service of type LoadBalancer has no address. Used by `up`, `status` and the assistant."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from sloth.kube.object_readiness import health
from sloth.kube.wire import Object
from sloth.kube.workloads.filter_and_format_events import drop_resolved_failures, get_last_seen_time, sort_by_last_seen
from sloth.kube.workloads.health_result_type import RECONCILING
from sloth.kube.workloads.times import measure_age
from sloth.kube.workloads.typed_view_base import part, text

FAILED, UNSERVED = "load-balancer-failed", "no-load-balancer"
_FIRST_EVENT_TIMEOUT = 20  # seconds in which a running controller sends its first event
# The controllers of DigitalOcean and Vultr report a balancer that is being built as a failure.
_BUILDING = ("is currently being created", "is not yet active")


@dataclass(frozen=True, kw_only=True)
class MissingAddress:
    """The state of a Service without an address."""

    code: str
    summary: str
    is_problem: bool = True  # False: the address is not overdue yet
    reason: str = ""  # the controller's last warning; not yet redacted
    reason_age: float = 0  # seconds
    is_retrying: bool = False  # the controller has begun another attempt since


def explain_missing_address(
    service: Object, events: Iterable[Object], now: datetime, *, has_controller: bool = False
) -> MissingAddress | None:
    """Explain from its events why a Service has no address; None if no address is missing.

    `has_controller` means that a load balancer controller is installed and may still be starting.
    """
    if health(service).word == "Current" or service["metadata"].get("deletionTimestamp"):
        return None
    meta = service["metadata"]
    own = drop_resolved_failures(
        sort_by_last_seen(event for event in events if part(event, "involvedObject").get("uid") == meta.get("uid"))[::-1]
    )
    warning = next((event for event in own if event.get("type") == "Warning"), None)
    reason = text(warning or {}, "message")
    if warning and not any(words in reason for words in _BUILDING):
        return MissingAddress(
            code=FAILED,
            summary="its load balancer gets no address",
            reason=reason,
            reason_age=measure_age(get_last_seen_time(warning), now),
            is_retrying=own[0].get("reason") == "EnsuringLoadBalancer"
            and get_last_seen_time(own[0]) != get_last_seen_time(warning),
        )
    is_late = measure_age(meta.get("creationTimestamp"), now) > (RECONCILING if own or has_controller else _FIRST_EVENT_TIMEOUT)
    summary = "it is of type LoadBalancer, and no controller gives it an address"
    return MissingAddress(
        code=UNSERVED, summary="its load balancer is still being built" if reason else summary, is_problem=is_late, reason=reason
    )

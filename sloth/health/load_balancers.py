"""Rules for load balancers: each has an address, and none ignores the source ranges of its Service."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence
from datetime import UTC, datetime

from sloth.addon_manager.definition import is_in_catalogue, load_addon
from sloth.addon_manager.locate_ingress_controller import list_ingress_with_balancer
from sloth.health.finding_constructors import healthy, unknown, warning
from sloth.health.rule_input_types import BALANCER_EVENTS, BALANCERS, View
from sloth.kube.wire import Object
from sloth.kube.workloads.explain_pending_load_balancer import explain_missing_address
from sloth.model.finding import Finding
from sloth.model.mask_guessable_secrets import note_object_names
from sloth.model.redaction import redact
from sloth.model.spec import ClusterSpec
from sloth.model.withhold_program_output import quote_output
from sloth.security.find_ignored_source_ranges import GROUPS_SINCE, RULES, find_ignored_ranges

_AREA = "balancers"
SERVICE_FIELDS, EVENT_FIELDS = "spec.type=LoadBalancer", "involvedObject.kind=Service"


def expects_balancers(spec: ClusterSpec, installed: Collection[str]) -> bool:
    """Whether an addon creates load balancers, or needs one. Elsewhere, as on a laptop, a pending Service is normal."""
    has_controller = any("load-balancer" in load_addon(name).provides for name in installed if is_in_catalogue(name))
    return has_controller or bool(list_ingress_with_balancer(spec))


def build_balancers_query(kubectl: str) -> str:
    """Return the command that prints `since=TIME` of aws-ccm's security groups, then the Services with a load balancer."""
    namespace, name = GROUPS_SINCE
    since = f"{kubectl} get configmap {name} -n {namespace} --ignore-not-found -o jsonpath='{{.metadata.creationTimestamp}}'"
    services = f"{kubectl} get services -A --field-selector {SERVICE_FIELDS} -o json"
    return f"{{ printf since= && {since} && echo && {services} || echo failed; }}"


def build_service_events_query(kubectl: str) -> str:
    """Return the command that prints the events of all Services."""
    return f"{kubectl} get events -A --field-selector {EVENT_FIELDS} -o json"


def check_addresses(view: View) -> Iterator[Finding]:
    """Report each Service whose address is refused or overdue, and a list of Services that could not be read."""
    services = view.managed.balancers if view.managed else _parse_kubectl_list(view, BALANCERS)[1]
    events = view.managed.balancer_events if view.managed else _parse_kubectl_list(view, BALANCER_EVENTS)[1]
    if services is None and view.spoken(BALANCERS):
        yield unknown(_AREA, "", "no control-plane node could list Services", "sloth health", code="api-not-read")
    for service in services or ():
        missing = explain_missing_address(service, events or (), datetime.fromtimestamp(view.cluster_now, UTC))
        if missing and missing.is_problem:
            namespace, name = service["metadata"]["namespace"], service["metadata"]["name"]
            reason = quote_output(" ".join(redact(missing.reason).split()))
            summary = ": ".join(filter(None, (missing.summary, reason)))
            hint = f"sloth kube describe service {name} --namespace {namespace}"
            yield warning(_AREA, f"{namespace}/{name}", summary, hint, code=missing.code)


def check_source_ranges(view: View) -> Iterator[Finding]:
    """Report each Service that allows clients outside its source ranges."""
    head, services = _parse_kubectl_list(view, BALANCERS)
    if services is None or not any(name in RULES for name in view.addons):
        return
    ignored = list(find_ignored_ranges(services, view.addons, head.removeprefix("since=")))
    for service in ignored:
        subject = f"{service.namespace}/{service.name}"
        summary = f"Service {subject} allows clients outside its source ranges: {service.why}"
        yield warning(_AREA, subject, summary, service.mend, code="source-ranges-ignored")
    if not ignored:
        yield healthy(_AREA, "", "no load balancer ignores its source ranges")


def _parse_kubectl_list(view: View, key: str) -> tuple[str, Sequence[Object] | None]:
    """Return the text before the first complete list that a node has printed, and the list's items."""
    for _, answer in view.spoken(key):
        head = answer.partition("{")[0]
        listing = answer.removeprefix(head)
        try:
            items = json.loads(listing)["items"]
        except ValueError:
            continue
        note_object_names(listing.encode())
        return head.strip(), items
    return "", None

"""The rule for load balancers that ignore the source ranges of their Services."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator

from sloth.health.finding import healthy, unknown, warning
from sloth.health.view import BALANCERS, View
from sloth.model.finding import Finding
from sloth.model.secret_guesses import note_object_names
from sloth.security.source_ranges import GROUPS_SINCE, RULES, find_ignored

_AREA = "balancers"


def may_ignore_ranges(addons: Collection[str]) -> bool:
    """Whether one of these addons creates load balancers that can ignore their ranges."""
    return any(addon in RULES for addon in addons)


def ask_for_balancers(kubectl: str) -> str:
    """Return the command that prints `since=TIME` of aws-ccm's security groups, then the Services with a load balancer."""
    namespace, name = GROUPS_SINCE
    since = f"{kubectl} get configmap {name} -n {namespace} --ignore-not-found -o jsonpath='{{.metadata.creationTimestamp}}'"
    services = f"{kubectl} get services -A --field-selector spec.type=LoadBalancer -o json"
    return f"{{ printf since= && {since} && echo && {services} || echo failed; }}"


def check_source_ranges(view: View) -> Iterator[Finding]:
    """Name each Service that admits more clients than its ranges say."""
    answers = [text for _, text in view.spoken(BALANCERS)]
    for answer in answers:
        since, _, listing = answer.removeprefix("since=").partition("\n")
        try:
            services = json.loads(listing)["items"]
        except ValueError:
            continue
        note_object_names(listing.encode())
        ignored = list(find_ignored(services, view.addons, since))
        for service in ignored:
            subject = f"{service.namespace}/{service.name}"
            summary = f"Service {subject} admits clients outside its source ranges: {service.why}"
            yield warning(_AREA, subject, summary, service.mend, code="source-ranges-ignored")
        if not ignored:
            yield healthy(_AREA, "", "no load balancer ignores its source ranges")
        return
    if answers:
        yield unknown(_AREA, "", "no control-plane node could list Services", "sloth health", code="api-not-read")

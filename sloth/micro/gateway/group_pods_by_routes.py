"""Groups the pods of a service into versions, by the routes that each pod declares.

The Service has a copy of the route declaration, for older gateways and for times when no pod is ready.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple, TypeAlias

import msgspec

from sloth.micro import route_types_and_checks

Object: TypeAlias = Mapping[str, Any]
Declaration: TypeAlias = dict[str, str]
"""The annotations that say what is served, and under which rules."""

_SETTABLE = (
    route_types_and_checks.PREFIX_ANNOTATION,
    route_types_and_checks.JWT_ANNOTATION,
)  # also by hand, on a Service that sloth has deployed
_DECLARING = (
    route_types_and_checks.ROUTES_ANNOTATION,
    route_types_and_checks.OWNS_ANNOTATION,
    route_types_and_checks.MAX_BODY_ANNOTATION,
    *_SETTABLE,
)


class Version(NamedTuple):
    """A declaration, and the names of the pods that have it."""

    declaration: Declaration
    pods: set[str]


def build_pod_annotations(declaration: Declaration) -> dict[str, str]:
    """Return the annotations of a pod template."""
    # Empty ones too: what `rollout undo` brings back has another field manager, so an apply would not remove it.
    return dict.fromkeys(_DECLARING, "") | declaration


def build_service_annotations(declaration: Declaration) -> dict[str, str]:
    """Return the annotations of the pods' Service."""
    copied = ",".join(name for name in _SETTABLE if name in declaration)
    return declaration | ({route_types_and_checks.COPIED_ANNOTATION: copied} if copied else {})


def read_declaration(item: Object) -> Declaration:
    """Return the annotations that declare the routes of a Service, pod or pod template."""
    notes = item["metadata"].get("annotations") or {}
    return {name: notes[name] for name in _DECLARING if notes.get(name)}


def has_per_pod_routes(service: Object) -> bool:
    """Return whether sloth created this Service for its pods. Any other Service that selects the pods keeps its own routes."""
    selector = (service.get("spec") or {}).get("selector") or {}
    is_deployed = (
        route_types_and_checks.PROJECT_LABEL in selector and selector.get("app.kubernetes.io/name") == service["metadata"]["name"]
    )
    return is_deployed and route_types_and_checks.ROUTES_ANNOTATION in read_declaration(service)


def group_pods_by_version(service: Object, pods: Iterable[Object]) -> dict[str, Version]:
    """Group the pods into versions, by version name. The version that started last comes first."""
    found: dict[str, Version] = {}
    for pod in sorted(pods, key=lambda each: (each["metadata"].get("creationTimestamp") or "", each["metadata"]["name"])):
        declaration = _choose_declaration(service, pod)
        name = hashlib.sha256(msgspec.json.encode(declaration, order="sorted")).hexdigest()[:16]
        found.setdefault(name, Version(declaration, set())).pods.add(pod["metadata"]["name"])
    return dict(reversed(found.items()))


def _choose_declaration(service: Object, pod: Object) -> Declaration:
    notes, own = service["metadata"]["annotations"], read_declaration(pod)
    if route_types_and_checks.ROUTES_ANNOTATION in own:
        copied = notes.get(route_types_and_checks.COPIED_ANNOTATION, "").split(",")
        return {name: notes[name] for name in _SETTABLE if name in notes and name not in copied} | own
    if route_types_and_checks.EARLIER_ANNOTATION not in notes:
        return read_declaration(service)
    try:
        earlier = msgspec.json.decode(notes[route_types_and_checks.EARLIER_ANNOTATION], type=Declaration)
    except msgspec.MsgspecError:
        earlier = {}
    return {route_types_and_checks.ROUTES_ANNOTATION: ""} | earlier  # an empty text is refused, with an Event

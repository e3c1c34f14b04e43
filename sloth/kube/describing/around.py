"""What `describe` reads beside the object itself: pods, endpoints, revisions, events."""

from __future__ import annotations

from dataclasses import dataclass, field

from sloth.kube import ApiError, Client, Resource
from sloth.kube._sync.events import events
from sloth.kube._sync.rollout import history
from sloth.kube.api import selector_text
from sloth.kube.wire import Object
from sloth.kube.workloads.events import About
from sloth.kube.workloads.revisions import ROLLING, Revision


@dataclass(slots=True)
class Around:
    """Pods of a node or workload, EndpointSlices of a service, revisions, events.

    `no_events`: why there are none; empty if they were not asked for.
    """

    pods: list[Object] = field(default_factory=list)
    slices: list[Object] = field(default_factory=list)
    revisions: list[Revision] = field(default_factory=list)
    events: list[Object] = field(default_factory=list)
    no_events: str = "none"


def around(client: Client, resource: Resource, item: Object, *, with_events: bool = True) -> Around:
    """Read it. Raises ApiError; events that may not be read are left out, and `no_events` says so."""
    meta, spec, group = item["metadata"], item.get("spec") or {}, resource.group
    found = Around()
    if (group, item["kind"]) == ("", "Node"):
        fields = f"spec.nodeName={meta['name']},status.phase!=Succeeded,status.phase!=Failed"
        found.pods = client.list("pods", "*", fields=fields)
    elif (group, item["kind"]) == ("", "Service"):
        labels = f"kubernetes.io/service-name={meta['name']}"
        found.slices = client.list("endpointslices", meta["namespace"], labels=labels)
    elif group in ("apps", "batch") and "template" in spec:
        found.revisions = history(client, item) if item["kind"] in ROLLING else []
        if spec.get("selector"):
            found.pods = client.list("pods", meta["namespace"], labels=selector_text(spec["selector"]))
    if not with_events:
        found.no_events = ""
        return found
    # A node's events carry its name as their uid: only the name counts there.
    about = About(resource, meta["name"], "" if resource.kind == "Node" else str(meta["uid"]))
    try:
        found.events = events(client, meta.get("namespace"), about=about)
    except ApiError as error:
        found.no_events = error.summary
    return found

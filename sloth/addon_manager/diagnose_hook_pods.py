"""Describes the problems of a hook's pods. Logs are not quoted, because they may contain secrets unknown to sloth."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import name_of
from sloth.errors import SlothError

if TYPE_CHECKING:
    from sloth.kube import Client

_STARTING = ("ContainerCreating", "PodInitializing")


def find_problems(live: Object, client: Client) -> list[str]:
    """Return the problems of a Pod, or of a Job's latest pod.

    Return nothing if the API request fails, because the hook's own result decides.
    """
    from sloth.kube.streams.pod_requests import selector

    namespace = live["metadata"]["namespace"]
    try:
        pods = [live] if live["kind"] == "Pod" else client.list("pods", namespace, labels=selector(live))
        latest = max(pods, key=lambda each: each["metadata"]["creationTimestamp"], default=live)
        if pods and (found := list(_describe_pod_problems(latest))):
            return found
        if pods and latest["status"].get("phase") != "Pending":
            return []
        # Only events tell of a pod that admission refuses, or of a volume that cannot be mounted.
        uid = latest["metadata"]["uid"]
        events = client.events(namespace, kind="pods" if pods else "jobs", name=name_of(latest), uid=uid, types=["Warning"])
    except SlothError:
        return []
    return [_format_reason(each) for each in events[-1:]]


def _describe_pod_problems(pod: Object) -> Iterator[str]:
    status = pod["status"]
    for each in status.get("conditions") or ():
        if (each["type"], each["status"]) == ("PodScheduled", "False"):
            yield f"pod {name_of(pod)}: {_format_reason(each)}"
    for each in (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())):
        subject, state = f"container {each['name']} of pod {name_of(pod)}", each.get("state") or {}
        ended = state.get("terminated") or (each.get("lastState") or {}).get("terminated") or {}
        if ended.get("exitCode"):  # its message can be the end of the log
            yield f"{subject} ended with exit code {ended['exitCode']} ({ended.get('reason') or 'Error'})"
        elif state.get("waiting", {}).get("reason") not in (None, *_STARTING):
            yield f"{subject}: {_format_reason(state['waiting'])}"


def _format_reason(item: Object) -> str:
    return ": ".join(str(item[key]) for key in ("reason", "message") if item.get(key))

"""Stores and serves the pod logs of the fake API server. A test writes the lines, and clients can follow the log.

The responses match those of the real API server and kubelet (kubernetes.io, API reference, PodLogOptions).
"""

from __future__ import annotations

import threading
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime, timedelta
from itertools import takewhile
from typing import Any

from sloth.testing.fake_kube_object_store import State
from sloth.testing.fake_kube_patch import Refused

_KINDS = ("initContainers", "containers", "ephemeralContainers")
Key = tuple[str, str, str, bool]
_FINAL_PHASES = ("Succeeded", "Failed")


def write_log_lines(
    state: State,
    pod: str,
    *texts: str | bytes,
    namespace: str = "default",
    container: str = "app",
    previous: bool = False,
    at: datetime | None = None,
) -> None:
    """Append lines to a container's log, timestamped now or with `at`. With `previous`, write to the previous run's log."""
    with state.lock:
        log = state.logs.setdefault((namespace, pod, container, previous), [])
        log += [(at or datetime.now(UTC), text.encode() if isinstance(text, str) else text) for text in texts]
        state.lock.notify_all()


def read_log(state: State, pod: dict[str, Any], query: Mapping[str, str], stopping: threading.Event) -> bytes | Iterator[bytes]:
    """Return the requested log, or with `follow` an iterator that yields new lines as they arrive. Raises Refused."""
    meta = pod["metadata"]
    container, previous = _resolve_container(pod, query.get("container", "")), query.get("previous") == "true"
    key = (meta["namespace"], meta["name"], container, previous)
    if previous and key not in state.logs:
        raise Refused(400, "BadRequest", f'previous terminated container "{container}" in pod "{meta["name"]}" not found')
    if query.get("follow") != "true":
        whole = b"".join(_select_lines(state.logs.get(key, []), query))
        return whole[: int(query.get("limitBytes") or len(whole))]
    return _follow_log(state, key, meta["uid"], list(state.logs.get(key, [])), query=query, stopping=stopping)


def _resolve_container(pod: Mapping[str, Any], wanted: str) -> str:
    names = [str(each["name"]) for kind in _KINDS for each in pod["spec"].get(kind) or ()]
    if wanted and wanted not in names:
        raise Refused(400, "BadRequest", f"container {wanted} is not valid for pod {pod['metadata']['name']}")
    if not wanted and len(names) > 1:
        listed = " ".join(str(each["name"]) for each in pod["spec"]["containers"])
        text = f"a container name must be specified for pod {pod['metadata']['name']}, choose one of: [{listed}]"
        raise Refused(400, "BadRequest", text)
    return wanted or names[0]


def _select_lines(lines: list[tuple[datetime, bytes]], query: Mapping[str, str]) -> list[bytes]:
    since = datetime.min.replace(tzinfo=UTC)
    if "sinceSeconds" in query:
        since = datetime.now(UTC) - timedelta(seconds=int(query["sinceSeconds"]))
    elif "sinceTime" in query:
        since = datetime.fromisoformat(query["sinceTime"])
    found = [(at, text) for at, text in lines if at >= since]
    tail = int(query.get("tailLines", len(found)))
    return [_format_line(at, text, query) for at, text in found[len(found) - min(tail, len(found)) :]]


def _format_line(at: datetime, text: bytes, query: Mapping[str, str]) -> bytes:
    stamp = at.strftime("%Y-%m-%dT%H:%M:%S.%fZ ").encode() if query.get("timestamps") == "true" else b""
    return stamp + text + b"\n"


def _follow_log(
    state: State, key: Key, uid: str, seen: list[tuple[datetime, bytes]], *, query: Mapping[str, str], stopping: threading.Event
) -> Iterator[bytes]:
    """Yield log lines until the pod has finished or is deleted."""
    pods = state.resource("", "v1", "pods")
    if first := _select_lines(seen, query):
        yield b"".join(first)

    def unseen() -> list[tuple[datetime, bytes]]:
        """Return the lines after the last line seen. Counting would fail, because a log's start may have been cut off."""
        return list(takewhile(lambda line: not seen or line is not seen[-1], reversed(state.logs.get(key, []))))[::-1]

    def over() -> bool:
        pod = state.objects.get((pods.group, pods.plural, *key[:2]))
        return stopping.is_set() or pod is None or pod["metadata"]["uid"] != uid or pod["status"].get("phase") in _FINAL_PHASES

    while True:
        with state.lock:
            state.lock.wait_for(lambda: unseen() or over())
            seen = unseen()
        if not seen:
            return
        yield b"".join(_format_line(at, text, query) for at, text in seen)

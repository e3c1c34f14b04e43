"""`describe`: one object with everything around it that says how it does, its events last."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from typing import Any

from sloth.kube import Client, Resource
from sloth.kube.describing.around import Around, around
from sloth.kube.describing.parts import node, pod, service
from sloth.kube.describing.text import Text, notes
from sloth.kube.describing.workloads import workload
from sloth.kube.kstatus import health
from sloth.kube.wire import Object
from sloth.kube.workloads.events import HEAD, row
from sloth.kube.workloads.listing import controller
from sloth.kube.workloads.times import age

_SHOWN = 20  # events, the latest
_HEAD = ("apiVersion", "kind", "metadata")


def describe(
    client: Client, kind: str | Resource, name: str, namespace: str | None = None, *, now: datetime, events: bool = True
) -> str:
    """An object of the cluster in words. Raises ApiError."""
    resource = client.resource(kind)
    item = client.get(resource, name, namespace)
    return described(item, around(client, resource, item, with_events=events), now)


def described(item: Object, around: Around, now: datetime) -> str:
    """The object in words."""
    out = Text()
    _head(out, item, now)
    group = str(item["apiVersion"]).rpartition("/")[0]
    special = _SPECIAL.get((group, item["kind"]))
    if (group, item["kind"]) == ("", "Secret"):
        _secret(out, item)
    elif special:
        special(item, around, out, now)
    else:
        _anything(out, item)
    _conditions(out, item, now)
    if around.events or around.no_events:
        _events(out, around, now)
    return out.text


_SPECIAL: dict[tuple[str, str], Callable[[Object, Around, Text, datetime], None]] = {
    ("", "Pod"): pod,
    ("", "Node"): node,
    ("", "Service"): service,
    **{("apps", kind): workload for kind in ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")},
    ("batch", "Job"): workload,
}


def _head(out: Text, item: Object, now: datetime) -> None:
    meta, owner, state = item["metadata"], controller(item), health(item)
    out.fields(
        [
            ("Name", meta["name"]),
            ("Namespace", meta.get("namespace")),
            ("Kind", f"{item['kind']} ({item['apiVersion']})"),
            ("Age", f"{age(meta.get('creationTimestamp'), now)} ({meta.get('creationTimestamp')})"),
            ("Labels", meta.get("labels")),
            ("Annotations", notes(item)),
            ("Controlled by", f"{owner['kind']} {owner['name']}" if owner else ""),
            ("Being deleted", meta.get("deletionTimestamp")),
            ("Finalizers", meta.get("finalizers")),
            ("State", f"{state.word}{f': {state.why}' if state.why else ''}"),
        ]
    )


def _secret(out: Text, item: Object) -> None:
    """Never a value: how long each is."""
    out.fields([("Type", item.get("type")), ("Immutable", item.get("immutable"))])
    data = item.get("data") or {}
    out.table("Data", [["KEY", "BYTES"], *([key, _bytes(value)] for key, value in sorted(data.items()))])


def _bytes(text: Any) -> int:
    import base64

    return len(base64.b64decode(str(text or ""), validate=False))


def _anything(out: Text, item: Object) -> None:
    """Every other field; conditions have their own table."""
    for key, value in item.items():
        if key in _HEAD:
            continue
        title = key[:1].upper() + key[1:]
        if key == "status" and isinstance(value, dict):
            out.tree(title, {name: inner for name, inner in value.items() if name != "conditions"})
        elif isinstance(value, dict | list):
            out.tree(title, value)
        else:
            out.fields([(title, value)])


def _conditions(out: Text, item: Object, now: datetime) -> None:
    listed = (item.get("status") or {}).get("conditions") or ()
    rows: list[list[object]] = [["CONDITION", "STATUS", "SINCE", "REASON", "MESSAGE"]]
    for each in listed:
        if isinstance(each, dict):
            since = age(each.get("lastTransitionTime"), now) if each.get("lastTransitionTime") else ""
            rows.append([each.get("type"), each.get("status"), since, each.get("reason", ""), each.get("message", "")])
    out.table("Conditions", rows)


def _events(out: Text, around: Around, now: datetime) -> None:
    head = [word for word in HEAD if word != "OBJECT"]
    rows = [[*cells[:3], cells[4]] for cells in (row(each, now) for each in around.events[-_SHOWN:])]
    out.table("Events", [head, *rows])
    if not around.events:
        out.fields([("Events", around.no_events)])

"""Finds when an object was last changed and by whom, and what the last rollout of a workload changed."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.assistant.diagnosis.check_if_rollout_caused_fault import list_pod_spec_changes
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.pod_context_and_fix_builders import to_target
from sloth.kube.wire import Object
from sloth.kube.workloads import revisions
from sloth.kube.workloads.typed_view_base import Map, part, parts, text


@dataclass(frozen=True)
class LastChange:
    """The last change of an object. `at` is an RFC 3339 time in UTC, so the strings sort chronologically."""

    at: str
    text: str
    subject: str = ""


def find_last_write(item: Map) -> LastChange:
    """Return the object's last write according to `managedFields`. Writes to only the status or the metadata are ignored."""
    created = text(item["metadata"], "creationTimestamp")
    writes = [
        (text(entry, "time"), text(entry, "manager"))
        for entry in parts(item["metadata"], "managedFields")
        if part(entry, "fieldsV1").keys() - {"f:metadata", "f:status"}
    ]
    at, manager = max(writes, default=("", ""))
    return LastChange(max(at, created), ("changed" if at > created else "created") + (f" by {manager}" if manager else ""))


async def describe_last_change(reader: Reader, item: Object) -> LastChange:
    change = replace(find_last_write(item), subject=str(to_target(item)))
    if item["kind"] not in revisions.ROLLING or item["apiVersion"] != "apps/v1":
        return change
    kept = await reader.list(revisions.locate_revisions(item)[0], item["metadata"]["namespace"], item["spec"]["selector"])
    known = revisions.list_revisions(item, kept)
    if len(known) < 2:
        return change
    before, newest = known[-2:]
    fields = "; ".join(list_pod_spec_changes(part(before.template, "spec"), part(newest.template, "spec"))[:5]) or "only metadata"
    at = max(change.at, text(newest.kept_in["metadata"], "creationTimestamp"))
    who = change.text if change.text.startswith("changed") else "changed"
    return replace(change, at=at, text=f"{who}; its last rollout, revision {newest.number}, changed {fields}")

"""Implements `describe`: shows one object with the related objects that explain its state, followed by its events."""

from __future__ import annotations

import base64
from collections.abc import Callable
from datetime import datetime

from sloth.kube import ApiError, Client, Resource
from sloth.kube.applying.extract_and_encrypt_secrets import HIDDEN, mask_secret_values
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.describing import other_kinds, services_ingresses_policies
from sloth.kube.describing.description_blocks import Text, omit_keys
from sloth.kube.describing.nodes import describe_node
from sloth.kube.describing.pods import describe_pod
from sloth.kube.describing.related_objects import RelatedObjects, read_related_objects
from sloth.kube.describing.workloads import describe_cron_job, describe_workload
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import Object
from sloth.kube.workloads.filter_and_format_events import EVENT_COLUMNS, format_event_row
from sloth.kube.workloads.find_pod_workload import is_controlled_by
from sloth.kube.workloads.object_health import RESTARTING, list_crash_looping, read_state
from sloth.kube.workloads.times import format_age
from sloth.kube.workloads.typed_view_base import part, parts
from sloth.model.text_formatting import pluralize

_MAX_SHOWN_EVENTS = 20  # events, the latest
_SHORTEST_SECRET = 8  # characters; a shorter value is in an annotation by chance
_DESCRIBERS_BY_KIND: dict[tuple[str, str], Callable[[Object, RelatedObjects, Text, datetime], None]] = {
    ("", "Namespace"): other_kinds.describe_namespace,
    ("", "Node"): describe_node,
    ("", "PersistentVolumeClaim"): other_kinds.describe_pvc,
    ("", "Pod"): describe_pod,
    ("", "ReplicationController"): describe_workload,
    ("", "ResourceQuota"): other_kinds.describe_quota,
    ("", "Secret"): other_kinds.describe_secret,
    ("", "Service"): services_ingresses_policies.describe_service,
    **{("apps", kind): describe_workload for kind in ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")},
    ("batch", "CronJob"): describe_cron_job,
    ("batch", "Job"): describe_workload,
    ("certificates.k8s.io", "CertificateSigningRequest"): other_kinds.describe_signing_request,
    ("networking.k8s.io", "Ingress"): services_ingresses_policies.describe_ingress,
    ("networking.k8s.io", "NetworkPolicy"): services_ingresses_policies.describe_network_policy,
    **{("rbac.authorization.k8s.io", kind): other_kinds.describe_role for kind in ("Role", "ClusterRole")},
    **{("rbac.authorization.k8s.io", kind): other_kinds.describe_binding for kind in ("RoleBinding", "ClusterRoleBinding")},
}


def describe(
    client: Client, kind: str | Resource, name: str, namespace: str | None = None, *, now: datetime, events: bool = True
) -> str:
    """Read an object from the cluster and return its description as text. Raises ApiError."""
    resource = client.resource(kind)
    item = client.get(resource, name, namespace)
    meta, around = item["metadata"], client.run(read_related_objects(item))
    out = Text()
    verdict = _summarize_state(item, around, now)
    out.fields([("Name", meta["name"]), ("Namespace", meta.get("namespace")), ("State", verdict)])
    add_facts(item, around, out, now)
    if events:
        _add_events(out, client, resource, item, now)
    return out.text


def _summarize_state(item: Object, around: RelatedObjects, now: datetime) -> str:
    """Describe the state. A workload's own status does not show that its ready pods are between two crashes."""
    state = read_state(item, now)
    if state.tone == "good" and item["kind"] != "Node":
        looping = [pod for pod in around.of("pods") if is_controlled_by(pod, item) and list_crash_looping(pod, now)]
        if looping:
            return f"{RESTARTING}: {pluralize(len(looping), 'pod')} restarting after a crash"
    return ": ".join(filter(None, (state.words, state.summary)))


def add_facts(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Describe an object, except for its name, verdict and events."""
    meta = item["metadata"]
    owners = [(f"{each['kind']} {each['name']}", each.get("controller")) for each in parts(meta, "ownerReferences")]
    out.fields(
        [
            ("Kind", f"{item['kind']} ({item['apiVersion']})"),
            ("Age", f"{format_age(meta.get('creationTimestamp'), now)} ({meta.get('creationTimestamp')})"),
            ("Labels", meta.get("labels")),
            ("Annotations", _select_annotations(item)),
            ("Controlled by", [name for name, controls in owners if controls]),
            ("Owned by", [name for name, controls in owners if not controls]),
            ("Being deleted", meta.get("deletionTimestamp")),
            ("Finalizers", meta.get("finalizers")),
            ("Could not list", around.unread),
        ]
    )
    group = str(item["apiVersion"]).rpartition("/")[0]
    _DESCRIBERS_BY_KIND.get((group, item["kind"]), other_kinds.describe_generic_object)(item, around, out, now)
    shown = ("name", "namespace", "creationTimestamp", "labels", "annotations", "deletionTimestamp", "finalizers")
    out.rest("Other metadata", meta, *shown, "ownerReferences", "managedFields")
    _add_conditions(out, item, now)


def _select_annotations(item: Object) -> Object:
    """Return the annotations without kubectl's copy of the object, and mask annotations that repeat a Secret's values."""
    annotations = omit_keys(part(mask_secret_values(item)["metadata"], "annotations"), LAST_APPLIED)
    if not is_secret(item):
        return annotations
    stored = [value for value in part(item, "data").values() if value]
    plain = [base64.b64decode(value).decode(errors="replace") for value in stored]
    values = [value for value in (*stored, *plain) if len(value) >= _SHORTEST_SECRET]
    return {key: HIDDEN if any(value in text for value in values) else text for key, text in annotations.items()}


def _add_conditions(out: Text, item: Object, now: datetime) -> None:
    rows: list[list[object]] = [["CONDITION", "STATUS", "SINCE", "REASON", "MESSAGE"]]
    for each in other_kinds.list_conditions(item):
        since = format_age(each["lastTransitionTime"], now) if each.get("lastTransitionTime") else ""
        rows.append([each["type"], each.get("status"), since, each.get("reason"), each.get("message")])
    out.table("Conditions", rows, "status.conditions")


def _add_events(out: Text, client: Client, resource: Resource, item: Object, now: datetime) -> None:
    meta = item["metadata"]
    uid = "" if resource.kind == "Node" else meta.get("uid", "")  # a node's events carry its name as their uid
    try:
        events = client.events(meta.get("namespace"), kind=resource, name=meta["name"], uid=uid)
    except ApiError as error:
        out.fields([("Events", error.summary)])
        return
    head = [word for word in EVENT_COLUMNS if word != "OBJECT"]
    rows = [[*cells[:3], cells[4]] for cells in (format_event_row(each, now) for each in events[-_MAX_SHOWN_EVENTS:])]
    out.table("Events", [head, *rows])
    if not events:
        out.fields([("Events", "none")])

"""Writes the objects of a restore plan to the cluster.

Each object is created without owners and with a label that marks the object as unfinished. `finish_restore` sets the owners' new
uids, restores the former field managers and removes the label. A second run can therefore find the objects that an interrupted
run left unfinished.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from dataclasses import replace

from sloth.kube import ApiError, Client
from sloth.kube.wire import Object, Request, dumps
from sloth.operations.backup.namespace.build_restore_manifests import (
    UNFINISHED,
    format_owner_name,
    is_default_object,
    kind_of,
    labels_of,
    list_field_managers,
    owners_of,
    read_status,
)
from sloth.operations.backup.namespace.plan_restore import Entry, build_request, locate_entry
from sloth.operations.backup.namespace.restore_custom_resource_status import create_with_status

_ADDRESSES = ("clusterIP", "clusterIPs")


def begin_restore(client: Client, namespace: Entry, backup: str) -> None:
    """Create the Namespace, and annotate the Namespace with the name of the backup being restored. Raises ApiError."""
    meta = namespace.manifest["metadata"]
    manifest = {**namespace.manifest, "metadata": {**meta, "annotations": {**meta.get("annotations", {}), UNFINISHED: backup}}}
    if namespace.action == "keep":
        client.patch("namespaces", meta["name"], {"metadata": {"annotations": {UNFINISHED: backup}}})
    else:
        client.ask(build_request(namespace, manifest))


def write_all(client: Client, entries: Iterable[Entry]) -> None:
    """Write each entry's object, or mark the entry as failed.

    A rejected object is retried after the other objects, because the object may depend on them.
    """
    refused = [entry for entry in entries if _needs_writing(entry) and _try_writing(client, entry)]
    for entry in refused:
        problem = _try_writing(client, entry)
        if problem:
            entry.fail(problem)


def _needs_writing(entry: Entry) -> bool:
    """Return whether an entry must be written. That includes an object whose status an interrupted run has not written."""
    live = entry.live or {}
    lacks_status = entry.has_separate_status and bool(live) and UNFINISHED in labels_of(live) and not live.get("status")
    return entry.action in ("create", "overwrite") or (entry.action == "keep" and lacks_status)


def _try_writing(client: Client, entry: Entry) -> str:
    """Write an entry. Return why the server refuses it, or "" on success."""
    try:
        if entry.action != "keep":
            _write(client, entry)
        if entry.has_separate_status and not entry.definition and entry.action != "overwrite" and _needs_writing(entry):
            _write_status(client, entry)
    except ApiError as error:
        return " ".join((error.detail or error.summary).split())
    return ""


def _write(client: Client, entry: Entry) -> None:
    # Not `client.create`, which refuses values that look like masks: these are what the cluster had.
    try:
        _send_write_request(client, entry)
    except ApiError as error:
        if error.reason in ("AlreadyExists", "Conflict"):
            _resolve_write_conflict(client, entry)
        elif kind_of(entry.saved) == "Service" and _drop_taken_ips_and_ports(entry, error):
            _write(client, entry)
        else:
            raise


def _send_write_request(client: Client, entry: Entry) -> None:
    if entry.definition:
        create_with_status(client, entry)
    else:
        client.ask(build_request(entry, entry.manifest))


def _write_status(client: Client, entry: Entry) -> None:
    """Write the saved status. Without it, the operator would repeat a bootstrap over the restored data."""
    status = read_status(entry.saved)
    resource, namespace, name = locate_entry(entry)
    path = resource.path(namespace, name, "status")
    client.ask(Request("PATCH", path, (), {"Content-Type": "application/merge-patch+json"}, dumps({"status": status})))


def _resolve_write_conflict(client: Client, entry: Entry) -> None:
    """Handle an object that someone else has written since the plan. An object that someone else has created stays."""
    live = client.look_up([locate_entry(entry)])[0]
    if live is None or entry.action == "overwrite" or is_default_object(live):
        _send_write_request(client, replace(entry, live=live))
    elif UNFINISHED not in labels_of(live):  # else it is ours, and only the answer was lost
        entry.action = "keep"
        entry.note = "somebody created it during the restore"


def _drop_taken_ips_and_ports(entry: Entry, error: ApiError) -> bool:
    """Drop a Service's address or port that the API server refuses to allocate. Return whether anything was dropped."""
    before = entry.manifest["spec"]
    spec = deepcopy(before)
    lost = []
    for cause in error.causes:
        if cause.field.startswith("spec.clusterIP") and spec.get("clusterIP", "None") != "None":
            lost.append(f"cluster IP {spec['clusterIP']}")
            spec = {key: value for key, value in spec.items() if key not in _ADDRESSES}
        for index, port in enumerate(spec.get("ports", ())):
            if cause.field == f"spec.ports[{index}].nodePort" and "nodePort" in port:
                lost.append(f"node port {port.pop('nodePort')}")
    if "HealthCheck NodePort" in error.detail and "healthCheckNodePort" in spec:  # an internal error without a field
        lost.append(f"health check port {spec.pop('healthCheckNodePort')}")
    entry.manifest = {**entry.manifest, "spec": spec}
    entry.note = "; ".join(filter(None, (entry.note, *(f"its {what} is taken: it has another" for what in lost))))
    return bool(lost)


def finish_restore(client: Client, entries: Sequence[Entry]) -> None:
    """Finish every labelled object whose owners are back, and then the Namespace, which is the first entry. Raises ApiError."""
    known = [entry for entry in entries if entry.resource]
    found = zip(known, client.look_up(map(locate_entry, known)), strict=True)
    # An owner that is being deleted would take what it is given with it.
    living = {entry.name: live for entry, live in found if live and not live["metadata"].get("deletionTimestamp")}
    awaited = {entry.name for entry in entries if entry.action == "fail"} - living.keys()
    for entry in known:
        live = living.get(entry.name)
        if live is None or UNFINISHED not in labels_of(live) or awaited & set(map(format_owner_name, owners_of(entry.saved))):
            continue
        try:
            _finish_object(client, entry, live, living)
        except ApiError as error:
            if error.reason != "NotFound":  # its controller may have pruned an old revision
                entry.fail(f"it exists, but has no owners yet: {error.summary}")
    client.patch("namespaces", entries[0].saved["metadata"]["name"], {"metadata": {"annotations": {UNFINISHED: None}}})


def _finish_object(client: Client, entry: Entry, live: Object, living: Mapping[str, Object]) -> None:
    meta: Object = {"labels": {UNFINISHED: None}}
    owners = list(owners_of(live))
    for reference in owners_of(entry.saved):
        owner = living.get(format_owner_name(reference)) or _find_owner(client, reference, live)
        is_adopted = reference.get("controller") and any(each.get("controller") for each in owners)
        if owner and not is_adopted and all(each["uid"] != owner["metadata"]["uid"] for each in owners):
            owners.append({**reference, "uid": owner["metadata"]["uid"]})
            meta["ownerReferences"] = owners
    # A creation gives all fields to its writer, with whom the next server-side apply, such as Helm's, would conflict.
    managers = [each for each in list_field_managers(entry.saved) if each.get("subresource") != "status"]
    if managers:
        meta["managedFields"] = managers
    resource, namespace, name = locate_entry(entry)
    client.patch(resource, name, {"metadata": meta}, namespace or None, how="merge")


def _find_owner(client: Client, reference: Object, item: Object) -> Object | None:
    """Look for an owner that the restore has not touched, such as a cluster-scoped one."""
    with suppress(ApiError):
        resource = client.resource(f"{reference['apiVersion']}/{reference['kind']}")
        owner = client.look_up([(resource, item["metadata"].get("namespace", ""), reference["name"])])[0]
        return owner if owner and not owner["metadata"].get("deletionTimestamp") else None
    return None

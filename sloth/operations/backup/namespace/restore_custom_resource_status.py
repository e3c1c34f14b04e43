"""Creates a custom resource and its status in one request, so that no operator sees the resource without its status.

On creation, the API server drops the status only in CRD versions that have the status subresource (kubernetes.io, "Extend the
Kubernetes API with CustomResourceDefinitions"). The CRD therefore gets a temporary version without that subresource while the
resources are written. docs/decisions/0073-one-namespace.md describes the alternatives.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial

from msgspec.structs import replace as replace_fields

from sloth.kube import ApiError, Client
from sloth.kube.resource import Resource
from sloth.kube.wire import Object, Request, dumps
from sloth.model.timeout_factor import stretched
from sloth.operations.backup.namespace.build_restore_manifests import (
    RESTORE_VERSION,
    UNFINISHED,
    list_field_managers,
    read_status,
)
from sloth.operations.backup.namespace.plan_restore import DEFINITIONS, Entry, build_request, locate_entry

_MANAGER = "sloth-restore"
_ANY_FIELDS = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
_NO_MANAGERS: list[Object] = [{}]  # an empty list would change nothing
_PROPAGATION_TIMEOUT = 30.0  # seconds until every API server serves a new version
_TRIES = 10  # of a change to an object that others change too


@contextmanager
def temporary_crd_version(client: Client, entries: Iterable[Entry]) -> Iterator[None]:
    """Add the temporary version to the CRDs of `entries` within the block. Entries whose CRD refuses the version fail."""
    waiting = [entry for entry in entries if entry.definition and entry.action == "create"]
    try:
        for name in dict.fromkeys(entry.definition for entry in waiting):
            own = [entry for entry in waiting if entry.definition == name]
            try:
                _patch_with_retry(
                    client, client.resource(DEFINITIONS), "", name, partial(_add_version_patch, locate_entry(own[0])[0].version)
                )
            except ApiError as error:
                for entry in own:
                    entry.fail(f"it cannot be created with its status: {' '.join((error.detail or error.summary).split())}")
        yield
    finally:
        if waiting:
            remove_temporary_versions(client)


def create_with_status(client: Client, entry: Entry) -> None:
    """Create a custom resource together with its status, through the temporary version. Raises ApiError."""
    usual = build_request(entry, entry.manifest)
    # The added version checks only the status.
    client.ask(replace_fields(usual, query=(*usual.query, ("dryRun", "All"))))
    resource = replace_fields(locate_entry(entry)[0], version=RESTORE_VERSION)
    manifest = {**entry.manifest, "apiVersion": resource.api_version, "status": read_status(entry.saved)}
    deadline = time.monotonic() + stretched(_PROPAGATION_TIMEOUT)
    while True:
        try:
            client.ask(build_request(replace(entry, resource=resource), manifest))
        except ApiError as error:
            if error.status != 404 or time.monotonic() > deadline:
                raise
            time.sleep(0.2)
        else:
            return


def remove_temporary_versions(client: Client) -> None:
    """Remove the temporary version from every CRD, including CRDs that a killed run has changed. Raises ApiError."""
    for definition in client.list(DEFINITIONS, labels=UNFINISHED):
        spec = definition["spec"]
        version = max(spec["versions"], key=lambda each: (each["served"], each["storage"]))["name"]
        resource = Resource(spec["group"], version, spec["names"]["plural"], spec["names"]["kind"])
        for meta in (item["metadata"] for item in client.list(resource, "*", labels=UNFINISHED)):
            _patch_with_retry(client, resource, meta["namespace"], meta["name"], _forget_version)
        for step in (_remove_version, _remove_marks):
            _patch_with_retry(client, client.resource(DEFINITIONS), "", definition["metadata"]["name"], step)


def _add_version_patch(like: str, definition: Object) -> Object:
    versions = definition["spec"]["versions"]
    if any(each["name"] == RESTORE_VERSION for each in versions):  # only the answer was lost
        return {}
    model: Object = next((each["schema"]["openAPIV3Schema"] for each in versions if each["name"] == like), {})
    # Not the whole schema: twice that may be more than etcd takes.
    schema = {**_ANY_FIELDS, "properties": {"status": model.get("properties", {}).get("status", _ANY_FIELDS)}}
    added = {"name": RESTORE_VERSION, "served": True, "storage": False, "schema": {"openAPIV3Schema": schema}}
    managers = json.dumps(definition["metadata"].get("managedFields", []))
    marks = {"labels": {UNFINISHED: "true"}, "annotations": {UNFINISHED: managers}}
    return {"metadata": marks, "spec": {"versions": [*versions, added]}}


def _remove_version(definition: Object) -> Object:
    return {"spec": {"versions": [each for each in definition["spec"]["versions"] if each["name"] != RESTORE_VERSION]}}


def _remove_marks(definition: Object) -> Object:
    """Return the patch that removes sloth's marks from a CRD.

    The patch also gives the list of versions back to its field manager, whose next server-side apply would conflict with sloth.
    """
    meta = definition["metadata"]
    marks: Object = {"labels": {UNFINISHED: None}, "annotations": {UNFINISHED: None}}
    own = [each for each in meta.get("managedFields", ()) if each["manager"] == _MANAGER]
    if any("f:spec" in each["fieldsV1"] for each in own):  # else somebody has applied the definition since
        marks["managedFields"] = json.loads(meta.get("annotations", {}).get(UNFINISHED, "[]")) or _NO_MANAGERS
    return {"metadata": marks}


def _forget_version(item: Object) -> Object:
    """Return the patch that drops the field manager of the temporary version.

    Once that version is gone, the manager would make each server-side apply to the object fail.
    """
    managers = list_field_managers(item)
    if managers == item["metadata"].get("managedFields", []):
        return {}
    return {"metadata": {"managedFields": managers or _NO_MANAGERS}}


def _patch_with_retry(
    client: Client, resource: Resource, namespace: str, name: str, make_patch: Callable[[Object], Object]
) -> None:
    """Read the object and send a merge patch. Retry if the object has changed in between. Raises ApiError."""
    for tries_left in reversed(range(_TRIES)):
        [item] = client.look_up([(resource, namespace, name)])
        patch = make_patch(item) if item else {}
        if not item or not patch:
            return
        patch["metadata"] = {**patch.get("metadata", {}), "resourceVersion": item["metadata"]["resourceVersion"]}
        headers = {"Content-Type": "application/merge-patch+json"}
        try:
            client.ask(Request("PATCH", resource.path(namespace, name), (("fieldManager", _MANAGER),), headers, dumps(patch)))
        except ApiError as error:
            if error.reason != "Conflict" or not tries_left:
                raise
        else:
            return

"""Compares a saved namespace with the cluster, and decides what happens to each object. Changes nothing."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import Literal

from sloth.kube import Client
from sloth.kube.losses import Write
from sloth.kube.losses.concurrent_pvc_writers import find_second_writers
from sloth.kube.losses.find_api_request_losses import find_request_losses
from sloth.kube.resource import Resource
from sloth.kube.wire import JSON, Object, Request
from sloth.operations.backup.namespace.build_restore_manifests import (
    CLAIM,
    HISTORY,
    UNFINISHED,
    build_restore_manifest,
    explain_omission,
    format_kind_and_name,
    format_owner_name,
    is_custom_resource,
    is_default_object,
    is_service_account_token,
    kind_of,
    labels_of,
    owners_of,
    sort_for_creation,
)
from sloth.operations.backup.namespace.read_from_backup import SavedNamespace

Action = Literal["create", "overwrite", "keep", "omit", "fail"]
DEFINITIONS = "customresourcedefinitions.apiextensions.k8s.io"
_NEVER_OVERWRITTEN = (CLAIM, "Job", "Pod", *HISTORY)  # they hold data, are immutable, or are their controller's
_OF_THE_LIVE_OBJECT = ("resourceVersion", "ownerReferences", "finalizers")
_NOTES = ("labels", "annotations")
_GO_ESCAPES = {ord(sign): f"\\u{ord(sign):04x}" for sign in "<>&\u2028\u2029"}
_HELM_RELEASE = "helm.sh/release.v1"
_AS_IT_WAS = "as-it-was"  # the addons' manifests/ranges.yaml admit a Service with this mark


@dataclass(kw_only=True, eq=False)
class Entry:
    """One object from the backup, and the action that the restore takes for the object."""

    saved: Object = field(repr=False)
    action: Action
    resource: Resource | None = None  # None if it is omitted, or the cluster lacks its kind
    manifest: Object = field(default_factory=dict, repr=False)
    live: Object | None = field(default=None, repr=False)
    differs: bool = False
    note: str = ""
    definition: str = ""  # the CustomResourceDefinition through which it can be created with its status
    ignores_ranges: bool = False  # a Service of which the plan says so

    @property
    def name(self) -> str:
        return format_kind_and_name(self.saved)

    @property
    def has_separate_status(self) -> bool:
        """Whether the object is a custom resource whose status is dropped on creation."""
        has_subresource = self.resource is not None and "status" in self.resource.subresources
        return is_custom_resource(self.saved) and has_subresource and isinstance(self.saved.get("status"), dict)

    @property
    def gets_status_late(self) -> bool:
        """Whether an operator could see the object before the object has its status."""
        return self.action == "create" and self.has_separate_status and bool(self.saved["status"]) and not self.definition

    def fail(self, why: str) -> None:
        self.action = "fail"
        self.note = why

    def as_dict(self) -> Object:
        kind, name = self.saved["kind"], self.saved["metadata"]["name"]
        return {"api_version": self.saved["apiVersion"], "kind": kind, "name": name, "action": self.action, "note": self.note}


@dataclass(frozen=True)
class Plan:
    """The entries in the order of their creation, the Namespace first."""

    entries: Sequence[Entry]
    missing: Sequence[Object]  # cluster-scoped objects that the namespace relied on
    losses: Sequence[str]  # of data, by overwriting
    lost_secrets: Sequence[str]  # names of those that cannot be read from the backup, and that the cluster lacks
    earlier: Sequence[str] = ()  # sentences about data that only other commands bring back
    writers: Sequence[str] = ()  # sentences about claims that get a second writer

    @property
    def has_work(self) -> bool:
        """Whether any object must be written, or was left unfinished by an earlier restore."""
        return any(
            entry.action in ("create", "overwrite") or (entry.live and UNFINISHED in labels_of(entry.live))
            for entry in self.entries
        )


def make_plan(client: Client, saved: SavedNamespace, *, overwrite: bool) -> Plan:
    """Compare the saved namespace with the cluster, and choose an action for each object. Raises SlothError."""
    by_name = {format_kind_and_name(item): item for item in saved.objects}
    kinds = list_kinds(client)
    entries = []
    for item in (saved.namespace, *sort_for_creation(saved.objects)):
        resource = kinds.get((item["apiVersion"], item["kind"]))
        omission = explain_omission(item, by_name) if item is not saved.namespace else ""
        if omission:
            entries.append(Entry(saved=item, action="omit", note=omission))
        elif resource is None:
            entries.append(Entry(saved=item, action="fail", note=_explain_missing_kind(item, saved)))
        else:
            entries.append(Entry(saved=item, action="create", resource=resource, manifest=build_restore_manifest(item)))
    _compare_with_live(client, [entry for entry in entries if entry.resource], overwrite=overwrite)
    _omit_stale_history(client, saved.name, entries, overwrite=overwrite)
    for entry in entries:
        if entry.action == "create":
            entry.note = _stop_partial_rollout(entry) or _build_creation_note(entry)
    _find_definitions(client, [entry for entry in entries if entry.action == "create" and entry.has_separate_status])
    missing = _find_missing_dependencies(client, saved.needs, kinds)
    writers = _find_concurrent_writers(client, entries)
    return Plan(entries, missing, _find_overwrite_losses(client, entries), _find_lost_secrets(client, saved), writers=writers)


def list_kinds(client: Client) -> dict[tuple[str, str], Resource]:
    """Return the cluster's kinds by apiVersion and kind."""
    return {(resource.api_version, resource.kind): resource for resource in client.resources()}


def locate_entry(entry: Entry) -> tuple[Resource, str, str]:
    """Return resource, namespace and name of an entry that has a resource."""
    assert entry.resource  # noqa: S101
    meta = entry.saved["metadata"]
    return entry.resource, meta.get("namespace", ""), meta["name"]


def build_request(entry: Entry, manifest: Object) -> Request:
    """Build the request that creates the object, or replaces the live one. The object is marked as unfinished."""
    resource, namespace, name = locate_entry(entry)
    mark = _AS_IT_WAS if entry.ignores_ranges else "true"
    meta = {**manifest["metadata"], "labels": {**labels_of(manifest), UNFINISHED: mark}}
    path, method = resource.path(namespace), "POST"
    if entry.live:
        path, method = resource.path(namespace, name), "PUT"
        meta.pop("finalizers", None)
        meta |= {key: value for key, value in entry.live["metadata"].items() if key in _OF_THE_LIVE_OBJECT}
        manifest = _without_addresses(manifest)
    body = _encode_as_go({**manifest, "metadata": meta})
    return Request(method, path, (("fieldManager", "sloth"),), {"Content-Type": JSON}, body)


def _encode_as_go(manifest: Object) -> bytes:
    """Encode a manifest as JSON exactly as Go's encoding/json does.

    The API server stores a ControllerRevision's immutable `data` byte for byte, and re-encodes the data in every patch. With
    different bytes, the StatefulSet could never adopt the ControllerRevision, and would create no pod.
    """
    return json.dumps(manifest, sort_keys=True, separators=(",", ":"), ensure_ascii=False).translate(_GO_ESCAPES).encode()


def _compare_with_live(client: Client, entries: Sequence[Entry], *, overwrite: bool) -> None:
    for entry, live in zip(entries, client.look_up(map(locate_entry, entries)), strict=True):
        if live is None:
            continue
        entry.live = live
        entry.differs = _normalize_for_comparison(entry.manifest) != _normalize_for_comparison(build_restore_manifest(live))
        kind = kind_of(live)
        if live["metadata"].get("deletionTimestamp"):
            entry.fail("an object of its name is being deleted")
        elif entry.differs and is_default_object(live):
            entry.action = "create"  # nobody has made it what it is
        elif entry.differs and overwrite and kind not in _NEVER_OVERWRITTEN:
            entry.action = "overwrite"
        else:
            entry.action = "keep"
            entry.differs = entry.differs and kind not in _NEVER_OVERWRITTEN


def _find_definitions(client: Client, entries: Sequence[Entry]) -> None:
    """Set each entry's CustomResourceDefinition (CRD), if a temporary version can be added to the CRD.

    A kind of an aggregated API has no CRD, and a conversion webhook knows only its own versions.
    """
    names = sorted({locate_entry(entry)[0].full_name for entry in entries})
    found = client.look_up((client.resource(DEFINITIONS), "", name) for name in names)
    plain = {each["metadata"]["name"] for each in found if each and each["spec"]["conversion"]["strategy"] == "None"}
    for entry in entries:
        if locate_entry(entry)[0].full_name in plain:
            entry.definition = locate_entry(entry)[0].full_name


def _normalize_for_comparison(manifest: Object) -> Object:
    """Return a manifest without the fields that a restore or a controller sets, for comparison."""
    meta = manifest["metadata"]
    passing = (UNFINISHED, "deployment.kubernetes.io/revision")
    notes = {part: {key: value for key, value in meta.get(part, {}).items() if key not in passing} for part in _NOTES}
    return {**_without_addresses(manifest), "metadata": notes, "status": None}


def _without_addresses(manifest: Object) -> Object:
    """Remove the immutable addresses from a Service's manifest. The API server keeps the live Service's addresses."""
    if kind_of(manifest) != "Service" or manifest["spec"].get("clusterIP") == "None":
        return manifest
    allocated = ("clusterIP", "clusterIPs", "healthCheckNodePort")
    return {**manifest, "spec": {key: value for key, value in manifest["spec"].items() if key not in allocated}}


def _omit_stale_history(client: Client, namespace: str, entries: Sequence[Entry], *, overwrite: bool) -> None:
    """Omit the old revisions of a workload or Helm release that has changed since the backup, or was installed again."""
    living = {entry.name for entry in entries if entry.live}
    releases = [entry for entry in entries if kind_of(entry.saved) == "Secret" and entry.saved.get("type") == _HELM_RELEASE]
    moved_on = _find_changed_releases(client, namespace, releases) if releases and not overwrite else set()
    for entry in entries:
        has_owner = kind_of(entry.saved) in HISTORY and living & {format_owner_name(owner) for owner in owners_of(entry.saved)}
        is_stale = entry.saved.get("type") == _HELM_RELEASE and labels_of(entry.saved).get("name") in moved_on
        if entry.action == "create" and (has_owner or is_stale):
            entry.action = "omit"
            entry.note = "an old revision of something that exists"


def _find_changed_releases(client: Client, namespace: str, releases: Sequence[Entry]) -> Collection[str]:
    unchanged = {entry.name for entry in releases if entry.live and not entry.differs}
    found = client.list("secrets", namespace, fields=f"type={_HELM_RELEASE}")
    return {labels_of(item).get("name", "") for item in found if f"Secret {item['metadata']['name']}" not in unchanged}


def _stop_partial_rollout(entry: Entry) -> str:
    """Set the replicas to 0 for a StatefulSet whose partition held a rollout back, and return a note for the user.

    Returns "" for any other object. A new StatefulSet has no current revision, so all pods would start the new version on the old
    version's data. Writing the status does not help, because at 0 replicas the controller completes the rollout immediately.
    """
    if kind_of(entry.saved) != "StatefulSet":
        return ""
    spec, status = entry.manifest["spec"], entry.saved.get("status", {})
    partition = spec.get("updateStrategy", {}).get("rollingUpdate", {}).get("partition")
    if not partition or status.get("currentRevision") == status.get("updateRevision"):
        return ""
    meta = entry.saved["metadata"]
    target = f"statefulset/{meta['name']} --namespace {meta['namespace']}"
    replicas, spec["replicas"] = spec["replicas"], 0
    return (
        f"gets 0 replicas, because its partition held a rollout back, and all pods would start the new version; "
        f"`sloth kube rollout undo {target}` goes back to the old one; to start: sloth kube scale {target} --replicas {replicas}"
    )


def _find_lost_secrets(client: Client, saved: SavedNamespace) -> list[str]:
    names = [key.name for key in saved.unreadable if key.kind == "secrets"]
    found = client.look_up((client.resource("secrets"), saved.name, name) for name in names)
    return [name for name, live in zip(names, found, strict=True) if live is None]


def _build_creation_note(entry: Entry) -> str:
    meta = entry.saved["metadata"]
    if is_service_account_token(entry.saved):
        return "gets a new token: the former one is void"
    if kind_of(entry.saved) == "Job" and not entry.saved["spec"].get("suspend"):
        resume = f'sloth kube patch job {meta["name"]} -n {meta["namespace"]} -p \'{{"spec":{{"suspend":false}}}}\''
        return f"suspended, because it may have finished after the backup; to run it: {resume}"
    return ""


def _explain_missing_kind(item: Object, saved: SavedNamespace) -> str:
    group = item["apiVersion"].partition("/")[0]
    command = f"sloth backup show {saved.manifest.name} --objects --kind crd --name '*.{group}'"
    return f"the cluster lacks its kind in {item['apiVersion']}; install its operator, or see `{command}`"


def _find_missing_dependencies(client: Client, needs: Sequence[Object], kinds: dict[tuple[str, str], Resource]) -> list[Object]:
    served = [item for item in needs if (item["apiVersion"], item["kind"]) in kinds]
    found = client.look_up((kinds[item["apiVersion"], item["kind"]], "", item["metadata"]["name"]) for item in served)
    return [item for item, live in zip(served, found, strict=True) if live is None]


def _find_concurrent_writers(client: Client, entries: Sequence[Entry]) -> list[str]:
    """Return a warning for each PVC that a restored workload would share with running pods or another restored workload."""
    writes = [
        Write("change", entry.live, entry.manifest) if entry.live else Write("create", entry.manifest)
        for entry in entries
        if entry.action in ("create", "overwrite") and not _is_deployment_replica_set(entry.saved)
    ]
    return [loss.text for loss in client.run(find_second_writers(writes))]


def _is_deployment_replica_set(item: Object) -> bool:
    """Return whether an object is a ReplicaSet whose pods count as its Deployment's pods."""
    return (
        any(owner["kind"] == "Deployment" for owner in item["metadata"].get("ownerReferences") or ())
        and item["kind"] == "ReplicaSet"
    )


def _find_overwrite_losses(client: Client, entries: Sequence[Entry]) -> list[str]:
    """Ask what overwriting destroys besides the objects themselves, such as the claims of a StatefulSet that shrinks."""
    requests = [build_request(entry, entry.manifest) for entry in entries if entry.action == "overwrite"]
    losses = [loss for request in requests for loss in client.run(find_request_losses(request))]
    return [loss.text for loss in losses if loss.needs_consent and loss.code not in ("secret", "field")]

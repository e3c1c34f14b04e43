"""The storage of the fake API server: objects, versions, the history that watches replay, and field ownership."""

from __future__ import annotations

import copy
import threading
import uuid
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from sloth.kube.merge_schema import MergeSchema, build_custom_merge_schema, get_builtin_merge_schema, list_builtin_resources
from sloth.kube.resource import Resource
from sloth.testing import fake_kube_managed_fields, fake_kube_patch
from sloth.testing.fake_kube_managed_fields import Manager, Owners
from sloth.testing.fake_kube_patch import Refused

Key = tuple[str, str, str, str]  # group, plural, namespace, name
_PHASES = {"Pod": "Pending", "Namespace": "Active"}


@dataclass(slots=True)
class Change:
    """One entry in the history of object changes."""

    version: int
    type: str
    resource: Resource
    namespace: str
    object: dict[str, Any]
    before: dict[str, Any] | None


@dataclass
class State:
    """All data of the fake API server. `lock` also notifies watches of changes."""

    resources: list[Resource] = field(default_factory=lambda: list(list_builtin_resources()))
    objects: dict[Key, dict[str, Any]] = field(default_factory=dict)
    shapes: dict[tuple[str, str], MergeSchema] = field(default_factory=dict)  # of custom kinds, by apiVersion and kind
    history: list[Change] = field(default_factory=list)
    version: int = 1
    floor: int = 0
    users: dict[str, str] = field(default_factory=dict)  # by token
    # by namespace, pod, container, and whether it is that of the run before: when and what was written
    logs: dict[tuple[str, str, str, bool], list[tuple[datetime, bytes]]] = field(default_factory=dict)
    lock: threading.Condition = field(default_factory=threading.Condition)

    def __post_init__(self) -> None:
        namespaces = self.resource("", "v1", "namespaces")
        for name in ("default", "kube-node-lease", "kube-public", "kube-system"):
            self.create(namespaces, "", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}, "kube-apiserver")

    def resource(self, group: str, version: str, plural: str) -> Resource:
        """Return the resource with this group, version and plural. Raises Refused (404) if the resource is unknown."""
        found = next(
            (each for each in self.resources if (each.group, each.version, each.plural) == (group, version, plural)), None
        )
        if not found:
            raise Refused(404, "NotFound", "the server could not find the requested resource")
        return found

    def shape(self, resource: Resource) -> MergeSchema:
        """Return the shape that defines how objects of this kind are merged."""
        key = (resource.api_version, resource.kind)
        return self.shapes.get(key) or get_builtin_merge_schema(*key)

    def get_columns(self, resource: Resource) -> list[dict[str, Any]]:
        """The `additionalPrinterColumns` of a custom kind."""
        definition = self.objects.get(("apiextensions.k8s.io", "customresourcedefinitions", "", resource.full_name))
        versions = definition["spec"]["versions"] if definition else ()
        return next((each.get("additionalPrinterColumns", []) for each in versions if each["name"] == resource.version), [])

    def get(self, resource: Resource, namespace: str, name: str) -> dict[str, Any]:
        """Return the stored object. Raises Refused (404) if the object is not found."""
        found = self.objects.get(_build_object_key(resource, namespace, name))
        if found is None:
            raise Refused(404, "NotFound", f'{resource.full_name} "{name}" not found')
        return found

    def listed(self, resource: Resource, namespace: str) -> list[dict[str, Any]]:
        """List the objects in one namespace, or in all if `namespace` is empty, sorted by namespace and name."""
        return [
            item
            for key, item in sorted(self.objects.items())
            if key[:2] == (resource.group, resource.plural) and namespace in ("", key[2])
        ]

    def create(
        self, resource: Resource, namespace: str, item: dict[str, Any], manager: str | Owners, *, dry: bool = False
    ) -> dict[str, Any]:
        """Create an object. Raises Refused: 409 if the object exists, 404 if its namespace is missing, 422 without a name."""
        self._check(resource, namespace, item)
        meta = item["metadata"]
        if not meta.get("name") and meta.get("generateName"):
            meta["name"] = meta["generateName"] + uuid.uuid4().hex[:5]
        if not meta.get("name"):
            raise Refused(
                422,
                "Invalid",
                "name or generateName is required",
                [_build_status_cause("metadata.name", "FieldValueRequired", "Required value")],
            )
        key = _build_object_key(resource, namespace, meta["name"])
        if key in self.objects:
            raise Refused(409, "AlreadyExists", f'{resource.full_name} "{meta["name"]}" already exists')
        if resource.namespaced and ("", "namespaces", "", namespace) not in self.objects:
            raise Refused(404, "NotFound", f'namespaces "{namespace}" not found')
        item = {**item, "metadata": {**meta, "uid": str(uuid.uuid4()), "creationTimestamp": _now(), "generation": 1}}
        if resource.namespaced:
            item["metadata"]["namespace"] = namespace
        if item["kind"] in _PHASES:
            item.setdefault("status", {})["phase"] = _PHASES[item["kind"]]
        self._owned(resource, None, item, Manager("Update", manager) if isinstance(manager, str) else manager)
        return self._store(resource, namespace, key, None, item, dry=dry)

    def _owned(self, resource: Resource, before: dict[str, Any] | None, item: dict[str, Any], who: Manager | Owners) -> None:
        """Write the object's `managedFields`. `who` is either the manager that updated the object or the new owners."""
        meta = item["metadata"]
        if isinstance(who, Manager):
            # A client may change the owners themselves; one that knows nothing of them changes nothing (fieldmanager.go there).
            given = meta.get("managedFields") or (before or {}).get("metadata", {}).get("managedFields") or []
            owners = fake_kube_managed_fields.decode_managed_fields([] if given == [{}] else given)
            fake_kube_managed_fields.record_update(owners, before, item, self.shape(resource), who, now=_now())
            who = owners
        meta["managedFields"] = fake_kube_managed_fields.encode_managed_fields(who)

    def update(
        self,
        resource: Resource,
        namespace: str,
        name: str,
        item: dict[str, Any],
        manager: str | Owners,
        *,
        dry: bool = False,
        part: str = "",
    ) -> dict[str, Any]:
        """Replace the stored object with `item`.

        Raises Refused: 404 if the object is not found, 409 if the version differs, 422 if an immutable field changes.
        """
        before = self.get(resource, namespace, name)
        self._check(resource, namespace, item)
        meta, old = item["metadata"], before["metadata"]
        for asked in ("resourceVersion", "uid"):
            if meta.get(asked) and meta[asked] != old[asked]:
                raise Refused(
                    409,
                    "Conflict",
                    f'Operation cannot be fulfilled on {resource.full_name} "{name}": the object has been modified',
                )
        if item.get("kind") == "Secret" and before.get("immutable") and item.get("data") != before.get("data"):
            raise Refused(422, "Invalid", "data: Forbidden: field is immutable when `immutable` is set")
        kept = {
            each: old[each] for each in ("uid", "creationTimestamp", "resourceVersion", "generation", "namespace") if each in old
        }
        item = {**item, "metadata": {**meta, **kept}}
        self._owned(resource, before, item, Manager("Update", manager, part) if isinstance(manager, str) else manager)
        if not fake_kube_patch.has_changed(before, item):
            return before
        return self._store(resource, namespace, _build_object_key(resource, namespace, name), before, item, dry=dry)

    def apply(
        self, resource: Resource, namespace: str, name: str, item: dict[str, Any], manager: str, *, force: bool, dry: bool
    ) -> dict[str, Any]:
        """Perform a server-side apply. Raises Refused (409) with the fields that other managers own."""
        live = self.objects.get(_build_object_key(resource, namespace, name))
        if item.get("metadata", {}).get("managedFields") is not None:
            raise Refused(400, "BadRequest", "metadata.managedFields must be nil")
        if item.get("apiVersion") != resource.api_version:
            raise Refused(400, "BadRequest", f"Incorrect version specified in apply patch: {item.get('apiVersion')}")
        item = copy.deepcopy(item)
        item.setdefault("metadata", {}).setdefault("name", name)
        owners = fake_kube_managed_fields.decode_managed_fields((live or {}).get("metadata", {}).get("managedFields") or [])
        found = fake_kube_managed_fields.server_side_apply(
            live, item, owners, self.shape(resource), Manager("Apply", manager), now=_now(), force=force
        )
        if live:
            return self.update(resource, namespace, name, found, owners, dry=dry)
        return self.create(resource, namespace, found, owners, dry=dry)

    def delete(self, resource: Resource, namespace: str, name: str, options: dict[str, Any]) -> dict[str, Any]:
        """Delete an object. Raises Refused: 404 if the object is not found, 409 if a precondition fails."""
        before = self.get(resource, namespace, name)
        for asked, value in (options.get("preconditions") or {}).items():
            if before["metadata"].get(asked) != value:
                raise Refused(409, "Conflict", f"the {asked} in the precondition ({value}) does not match")
        if options.get("dryRun"):
            return before
        if before["metadata"].get("finalizers"):
            return self.update(
                resource,
                namespace,
                name,
                {**before, "metadata": {**before["metadata"], "deletionTimestamp": _now()}},
                "kube-apiserver",
            )
        key = _build_object_key(resource, namespace, name)
        del self.objects[key]
        if resource.plural == "namespaces":
            for other in [each for each in self.objects if each[2] == name]:
                inner = next(each for each in self.resources if (each.group, each.plural) == other[:2])
                self.delete(inner, name, other[3], {})
        self._note("DELETED", resource, namespace, copy.deepcopy(before), before)
        self._kinds_changed(resource)
        return before

    def compact(self) -> None:
        """Discard the history, so that watches from earlier versions get 410."""
        with self.lock:
            self.floor = self.version
            self.history.clear()
            self.lock.notify_all()

    def _check(self, resource: Resource, namespace: str, item: dict[str, Any]) -> None:
        if not isinstance(item, dict) or (item.get("apiVersion"), item.get("kind")) != (resource.api_version, resource.kind):
            raise Refused(400, "BadRequest", f"the object provided is no {resource.api_version} {resource.kind}")
        inside = item.setdefault("metadata", {}).get("namespace")
        if inside and inside != namespace:
            raise Refused(
                400, "BadRequest", "the namespace of the provided object does not match the namespace sent on the request"
            )

    def _store(
        self, resource: Resource, namespace: str, key: Key, before: dict[str, Any] | None, item: dict[str, Any], *, dry: bool
    ) -> dict[str, Any]:
        if before and before.get("spec") != item.get("spec"):
            item["metadata"]["generation"] = before["metadata"].get("generation", 1) + 1
        if dry:
            return item
        if before and item["metadata"].get("deletionTimestamp") and not item["metadata"].get("finalizers"):
            self.objects[key] = item
            return self.delete(resource, namespace, key[3], {})
        self.objects[key] = item
        self._note("MODIFIED" if before else "ADDED", resource, namespace, item, before)
        self._kinds_changed(resource)
        return item

    def _note(self, kind: str, resource: Resource, namespace: str, item: dict[str, Any], before: dict[str, Any] | None) -> None:
        self.version += 1
        item["metadata"] = {**item["metadata"], "resourceVersion": str(self.version)}
        self.history.append(Change(self.version, kind, resource, namespace, copy.deepcopy(item), before))
        with self.lock:
            self.lock.notify_all()

    def _kinds_changed(self, resource: Resource) -> None:
        """Rebuild the custom kinds from the current CustomResourceDefinitions, if `resource` is the CRD resource."""
        if resource.plural == "customresourcedefinitions":
            crds = [item["spec"] for key, item in self.objects.items() if key[1] == "customresourcedefinitions"]
            self.resources = [*list_builtin_resources(), *(each for spec in crds for each in _list_crd_resources(spec))]
            self.shapes = {
                (f"{spec['group']}/{version['name']}", spec["names"]["kind"]): build_custom_merge_schema(
                    (version.get("schema") or {}).get("openAPIV3Schema") or {}
                )
                for spec in crds
                for version in spec["versions"]
            }


def _list_crd_resources(spec: dict[str, Any]) -> list[Resource]:
    """The resources of a CustomResourceDefinition."""
    names = spec["names"]
    words = (names.get("singular", ""), tuple(names.get("shortNames", ())), tuple(names.get("categories", ())))
    return [
        Resource(spec["group"], version["name"], names["plural"], names["kind"], spec["scope"] == "Namespaced", *words)
        for version in spec["versions"]
        if version["served"]
    ]


def _build_object_key(resource: Resource, namespace: str, name: str) -> Key:
    return resource.group, resource.plural, namespace if resource.namespaced else "", name


def _build_status_cause(name: str, reason: str, message: str) -> dict[str, str]:
    return {"field": name, "reason": reason, "message": message}


def _now() -> str:
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

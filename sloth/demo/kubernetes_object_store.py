"""Stores the demo's Kubernetes objects, with a clock and the helpers that controllers use to read and write objects."""

from __future__ import annotations

import hashlib
import json
import math
import random
import time
import uuid
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from sloth.demo import default_and_validate_objects, fake_metrics_server
from sloth.kube.resource import Resource
from sloth.testing import fake_kube_patch
from sloth.testing.fake_kube_object_store import Key, State

Object = dict[str, Any]
_LETTERS = "bcdfghjklmnpqrstvwxz2456789"  # apimachinery, pkg/util/rand: no vowels, so no words


@dataclass
class Cluster(State):
    """The demo's object store. Hold `lock` to use it. Objects are never changed in place.

    `past` stops the clock, to write history.
    """

    past: float | None = None
    alarm: float = math.inf  # when a controller wants to run again
    timers: dict[str, float] = field(default_factory=dict)  # by the uid of an object
    chance: random.Random = field(default_factory=random.Random)
    _by_kind: dict[str, list[Object]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.resources += fake_metrics_server.RESOURCES
        super().__post_init__()

    @property
    def now(self) -> float:
        """Seconds since 1970."""
        return self.past or time.time()

    @property
    def stamp(self) -> str:
        """The current time in the API's timestamp format."""
        return datetime.fromtimestamp(self.now, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

    def has_passed(self, moment: float) -> bool:
        """Return whether the time `moment` has passed. If not, schedule the controllers to run again at that time."""
        if moment > self.now:
            self.alarm = min(self.alarm, moment)
        return moment <= self.now

    def find(self, kind: str, namespace: str = "") -> list[Object]:
        """All objects of a kind, oldest first."""
        if kind not in self._by_kind:
            self._by_kind[kind] = [item for item in self.objects.values() if item["kind"] == kind]
        found = self._by_kind[kind]
        return [item for item in found if item["metadata"]["namespace"] == namespace] if namespace else found

    def find_one(self, kind: str, namespace: str, name: str) -> Object | None:
        """The object of that name."""
        return next((item for item in self.find(kind, namespace) if item["metadata"]["name"] == name), None)

    def find_children(self, owner: Object, kind: str) -> list[Object]:
        """The objects of a kind that `owner` owns."""
        uid = owner["metadata"]["uid"]
        return [
            item for item in self.find(kind) for ref in item["metadata"].get("ownerReferences") or () if ref.get("uid") == uid
        ]

    def locate(self, item: Object) -> tuple[Resource, Key]:
        """Return an object's resource type, and the key under which the object is stored."""
        resource = next(each for each in self.resources if each.kind == item["kind"] and each.api_version == item["apiVersion"])
        return resource, (resource.group, resource.plural, item["metadata"].get("namespace", ""), item["metadata"]["name"])

    def add(self, item: Object, owner: Object | None = None) -> Object:
        """Create an object, in its owner's namespace. Raises Refused."""
        item = dict(item)
        meta = item["metadata"] = {**item["metadata"], "uid": str(uuid.uuid4()), "generation": 1}
        if owner:
            meta["namespace"] = owner["metadata"]["namespace"]
            meta["ownerReferences"] = [{**make_object_reference(owner), "controller": True, "blockOwnerDeletion": True}]
        resource, key = self.locate(item)
        if key in self.objects:
            raise fake_kube_patch.Refused(409, "AlreadyExists", f'{resource.full_name} "{key[3]}" already exists')
        return self._store(resource, key[2], key, None, item, dry=False)

    def change(self, item: Object, **parts: Any) -> Object:
        """Replace `status`, and merge other parts, in the latest version of an object."""
        resource, key = self.locate(item)
        before = self.objects[key]
        if all(before.get(name) == value for name, value in parts.items()):
            return before
        status = {"status": parts.pop("status")} if "status" in parts else {}
        after = {**fake_kube_patch.merge_patch(before, {"metadata": {}, **parts}), **status}
        return before if after == before else self._store(resource, key[2], key, before, after, dry=False)

    def remove(self, item: Object, **options: Any) -> None:
        """Delete an object, if it still exists."""
        resource, key = self.locate(item)
        if key in self.objects:
            self.delete(resource, key[2], key[3], options)

    def report(self, item: Object, source: str, reason: str, message: str, *, warning: bool = False) -> None:
        """Record an event. Equal ones are counted, as in client-go, tools/record/events_cache.go."""
        meta = item["metadata"]
        namespace, name = meta.get("namespace", "default"), f"{meta['name']}.{digest([meta['uid'], reason, message])}"
        if known := self.objects.get(("", "events", namespace, name)):
            self.change(known, count=known["count"] + 1, lastTimestamp=self.stamp)
            return
        event = {
            "apiVersion": "v1", "kind": "Event", "metadata": {"name": name, "namespace": namespace},
            "involvedObject": {**make_object_reference(item), **({"namespace": namespace} if "namespace" in meta else {})},
            "type": "Warning" if warning else "Normal", "reason": reason, "message": message, "count": 1,
            "source": {"component": source}, "reportingComponent": source,
            "firstTimestamp": self.stamp, "lastTimestamp": self.stamp,
        }  # fmt: skip
        self.add(event)

    def describe_condition(self, item: Object, kind: str, holds: bool, reason: str = "", message: str = "") -> Object:
        """Build a status condition for `item`, keeping the previous transition time if the status has not changed."""
        new = {"type": kind, "status": str(holds), **({"reason": reason, "message": message} if reason else {})}
        old = get_condition(item, kind)
        return {**new, "lastTransitionTime": old["lastTransitionTime"] if old.get("status") == str(holds) else self.stamp}

    def generate_name_suffix(self) -> str:
        """Return a random name suffix, as the API server does for `generateName`."""
        return "".join(self.chance.choices(_LETTERS, k=5))

    def listed(self, resource: Resource, namespace: str) -> list[Object]:
        """Return the objects of a resource. Metrics are computed when they are read."""
        if resource not in fake_metrics_server.RESOURCES:
            return super().listed(resource, namespace)
        if resource.namespaced:
            return fake_metrics_server.measure_pods(self.find("Pod", namespace), self.now)
        return fake_metrics_server.measure_nodes(self.find("Node"), self.find("Pod"), self.now)

    def get(self, resource: Resource, namespace: str, name: str) -> Object:
        """Return one object, or its computed metrics. Raises Refused (404) if it does not exist."""
        measured = self.listed(resource, namespace) if resource in fake_metrics_server.RESOURCES else []
        return next((each for each in measured if each["metadata"]["name"] == name), None) or super().get(
            resource, namespace, name
        )

    def delete(self, resource: Resource, namespace: str, name: str, options: Object) -> Object:
        """Delete an object. Raises Refused.

        A pod on a node is only marked for deletion, and the simulated kubelet then terminates the pod (kubernetes.io, "Pod
        Lifecycle").
        """
        item = super().delete(resource, namespace, name, {**options, "dryRun": ["All"]})
        if options.get("dryRun"):
            return item
        if resource.kind == "Namespace" and name in ("default", "kube-public", "kube-system"):
            raise fake_kube_patch.Refused(
                403, "Forbidden", f'namespaces "{name}" is forbidden: this namespace may not be deleted'
            )
        if options.get("propagationPolicy") == "Orphan":
            for kind in ("ReplicaSet", "ControllerRevision", "Job", "Pod"):
                for child in self.find_children(item, kind):
                    self.change(child, metadata={"ownerReferences": None})
        if resource.kind == "Pod" and item["spec"].get("nodeName") and options.get("gracePeriodSeconds") != 0:
            since = item["metadata"].get("deletionTimestamp", self.stamp)
            return self.change(item, metadata={"deletionTimestamp": since, "deletionGracePeriodSeconds": 30})
        return super().delete(resource, namespace, name, options)

    def _store(self, resource: Resource, namespace: str, key: Key, before: Object | None, item: Object, *, dry: bool) -> Object:
        item = default_and_validate_objects.default_and_validate(item, before)
        if before is None:
            item["metadata"]["creationTimestamp"] = self.stamp
            for entry in item["metadata"].get("managedFields", ()):
                entry["time"] = self.stamp
        elif not fake_kube_patch.has_changed(before, item):
            return before
        if before and resource.kind == "Pod" and item["metadata"].get("deletionTimestamp") and not dry:
            self.objects[key] = item  # terminating: it stays, also without finalizers
            self._note("MODIFIED", resource, namespace, item, before)
            return item
        return super()._store(resource, namespace, key, before, item, dry=dry)

    def _note(self, kind: str, resource: Resource, namespace: str, item: Object, before: Object | None) -> None:
        self._by_kind.pop(resource.kind, None)
        if self.past is None:
            super()._note(kind, resource, namespace, item, before)
            return
        self.floor = self.version = self.version + 1  # nobody watches yet
        item["metadata"] = {**item["metadata"], "resourceVersion": str(self.version)}

    def _kinds_changed(self, resource: Resource) -> None:
        super()._kinds_changed(resource)
        if resource.plural == "customresourcedefinitions":
            self.resources += fake_metrics_server.RESOURCES


def make_object_reference(item: Object) -> Object:
    """The fields that name an object."""
    meta = item["metadata"]
    return {"apiVersion": item["apiVersion"], "kind": item["kind"], "name": meta["name"], "uid": meta["uid"]}


def digest(value: Any) -> str:
    """Ten letters that stand for a value, like a `pod-template-hash`."""
    return "".join(_LETTERS[byte % 27] for byte in hashlib.sha256(json.dumps(value, sort_keys=True).encode()).digest()[:10])


def get_condition(item: Object, kind: str) -> Object:
    """Return the object's status condition of type `kind`, or an empty dict if there is none."""
    return next((each for each in item.get("status", {}).get("conditions", ()) if each["type"] == kind), {})


def parse_timestamp(stamp: str) -> float:
    """Convert an API timestamp to seconds since 1970."""
    return datetime.fromisoformat(stamp).timestamp()

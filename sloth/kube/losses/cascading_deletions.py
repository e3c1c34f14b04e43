"""Finds the objects that Kubernetes deletes together with another one.

Sources: kubernetes.io, "Garbage Collection", "Owners and Dependents" and "Managing Service Accounts".
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field

from sloth.kube.builtin_kinds import BY_NAME
from sloth.kube.generator_calls import Call
from sloth.kube.losses.cached_cluster_reader import Reader
from sloth.kube.losses.crd_changes import read_custom_objects
from sloth.kube.losses.object_properties import get_built_in_kind, is_custom, is_custom_group, namespace_of, owners_of, uid_of
from sloth.kube.losses.stateful_set_pvc_deletion import deletes_claims, get_pod_ordinals, read_claims
from sloth.kube.resource import Resource
from sloth.kube.wire import Object

_NAMESPACED_DATA = ("persistentvolumeclaims", "secrets", "configmaps", "statefulsets")
_CLUSTER_DATA = ("persistentvolumes", "namespaces", "customresourcedefinitions")
_TRANSIENT = {"events", "events.events.k8s.io", "endpoints", "endpointslices.discovery.k8s.io", "leases.coordination.k8s.io"}
_AUTOMATIC = {("ConfigMap", "kube-root-ca.crt"), ("ServiceAccount", "default")}
_MAX_NAMESPACES = 3  # with deletions in more, each kind is listed once for the whole cluster
_TOKEN_OF = "kubernetes.io/service-account.uid"  # noqa: S105  the name of an annotation


@dataclass
class _OwnerGraph:
    """The objects that can hold data, and all their owners, by uid."""

    alive: set[str] = field(default_factory=set)
    dependents: dict[str, list[Object]] = field(default_factory=lambda: defaultdict(list))
    unreadable: set[Resource] = field(default_factory=set)

    def add(self, item: Object) -> None:
        if not item["metadata"].get("deletionTimestamp"):
            self.alive.add(uid_of(item))
        for owner in owners_of(item):
            self.dependents[owner.get("uid", "")].append(item)
        account = (item["metadata"].get("annotations") or {}).get(_TOKEN_OF)
        if account and get_built_in_kind(item) == "Secret":
            self.dependents[account].append(item)


class Cascade:
    """Follows cascading deletions. `deleted` holds all objects deleted in the same run, as an object can have several owners."""

    def __init__(self, reader: Reader, deleted: Sequence[Object]) -> None:
        self._reader = reader
        self._deleted = {uid_of(item) for item in deleted}
        self._graphs: dict[tuple[str, bool], _OwnerGraph] = {}
        namespaces = {namespace_of(item) for item in deleted if get_built_in_kind(item) != "Pod"}
        self._is_widespread = len(namespaces) > _MAX_NAMESPACES

    def follow(self, root: Object, *, orphan: bool = False) -> Call[list[Object]]:
        """List the objects that are deleted together with `root`. Most of the objects have only their metadata."""
        # What a deletion of this run takes is gone for the next one too.
        gone = self._deleted if uid_of(root) in self._deleted else self._deleted | {uid_of(root)}
        found: dict[str, Object] = {}
        waiting = [root]
        while waiting:
            owner = waiting.pop()
            taken = yield from self._list_content(owner)
            if owner is not root or not orphan:
                taken += yield from self._list_dependents(owner, gone)
            for item in taken:
                uid = uid_of(item)
                if uid not in found and uid != uid_of(root):
                    found[uid] = item
                    gone.add(uid)
                    waiting.append(item)
        return sorted(found.values(), key=lambda item: (item["kind"], namespace_of(item), item["metadata"]["name"]))

    def _list_content(self, item: Object) -> Call[list[Object]]:
        """List the objects in a namespace, or the objects of a CRD. They are deleted whatever the cascade mode is."""
        if get_built_in_kind(item) == "CustomResourceDefinition":
            if "spec" not in item:
                item = yield from self._reader.read_full_object(item)
            return (yield from read_custom_objects(self._reader, item))
        if get_built_in_kind(item) != "Namespace":
            return []
        kinds = yield from self._reader.read_kinds()
        lasting = [kind for kind in kinds if kind.namespaced and kind.full_name not in _TRANSIENT]
        content = yield from self._reader.read_all(lasting, item["metadata"]["name"])
        return [
            member
            for member in content
            if (get_built_in_kind(member), member["metadata"]["name"]) not in _AUTOMATIC and not _is_pod_companion(member)
        ]

    def _list_dependents(self, owner: Object, gone: set[str]) -> Call[list[Object]]:
        graph = yield from self._read_graph(namespace_of(owner), with_custom=get_built_in_kind(owner) != "Pod")
        found = []
        for item in graph.dependents.get(uid_of(owner), ()):
            remaining = {reference.get("uid") for reference in owners_of(item)} - gone
            if graph.alive.isdisjoint(remaining):
                found.append(item)
        if get_built_in_kind(owner) == "StatefulSet":
            if "spec" not in owner:
                owner = yield from self._reader.read_full_object(owner)
            if deletes_claims(owner, "whenDeleted"):
                # The controller can make the set their owner at any moment before the deletion.
                claims = yield from read_claims(self._reader, owner, get_pod_ordinals(owner))
                found += [claim for claim in claims if not owners_of(claim)]
        return found

    def _read_graph(self, namespace: str, *, with_custom: bool) -> Call[_OwnerGraph]:
        key = (namespace, with_custom)
        if self._is_widespread and ("", True) not in self._graphs:
            self._graphs["", True] = yield from self._build_graph("", with_custom=True)
        everywhere = self._graphs.get(("", True))
        if everywhere and not everywhere.unreadable:
            return everywhere
        if key not in self._graphs:
            self._graphs[key] = yield from self._build_graph(namespace, with_custom=with_custom)
        graph = self._graphs[key]
        self._reader.unreadable |= graph.unreadable
        return graph

    def _build_graph(self, namespace: str, *, with_custom: bool) -> Call[_OwnerGraph]:
        """Build the owner graph from the kinds that hold data up to their owners, which is cheaper than listing every kind."""
        reader = self._reader
        graph = _OwnerGraph()
        earlier = reader.unreadable
        reader.unreadable = graph.unreadable
        kinds = [BY_NAME[name] for name in _NAMESPACED_DATA]
        if not namespace:
            kinds += [BY_NAME[name] for name in _CLUSTER_DATA]
        if with_custom:
            served = yield from reader.read_kinds()
            kinds += [kind for kind in served if is_custom_group(kind.group) and (kind.namespaced or not namespace)]
        listed = {kind.full_name for kind in kinds}
        while kinds:
            items = yield from reader.read_all(kinds, namespace)
            references: dict[tuple[object, object], Object] = {}
            for item in items:
                if not _is_pod_companion(item):
                    graph.add(item)
                    references |= {(owner.get("apiVersion"), owner.get("kind")): owner for owner in owners_of(item)}
            kinds = []
            for reference in references.values():
                kind = yield from reader.find_kind(reference)
                if kind and kind.full_name not in listed:
                    listed.add(kind.full_name)
                    kinds.append(kind)
        if namespace:  # an object of the whole cluster is never the dependent of one in a namespace
            graph.unreadable = {kind for kind in graph.unreadable if kind.namespaced}
        reader.unreadable = earlier
        return graph


def _is_pod_companion(item: Object) -> bool:
    """Tell whether a custom object comes and goes with a pod, as a CiliumEndpoint does."""
    owners = owners_of(item)
    return is_custom(item) and bool(owners) and all(owner.get("kind") == "Pod" for owner in owners)

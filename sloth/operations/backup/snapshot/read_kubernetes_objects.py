"""Reads the Kubernetes objects in an etcd snapshot.

The objects are listed from etcd's keys and read through the API server, so that no object is missed.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from urllib.parse import urlencode

from sloth.kube.resource import Resource
from sloth.kube.wire import Object
from sloth.model.redaction import redact

DEFINITIONS = "customresourcedefinitions.apiextensions.k8s.io"
# Kinds that are stored under another name (kubernetes/kubernetes: pkg/kubeapiserver, SpecialDefaultResourcePrefixes).
_STORED_AS = {
    "controllers/": "replicationcontrollers/",
    "ingress/": "ingresses/",
    "minions/": "nodes/",
    "services/endpoints/": "endpoints/",
    "services/specs/": "services/",
}
_NO_OBJECTS = ("masterleases", "peerserverleases", "ranges")  # the API server's own bookkeeping
_PAGE = 500


@dataclass(frozen=True, order=True)
class Key:
    """The etcd key of an object. `kind` is the plural name, followed by the API group if the group is not built in."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}" if self.namespace else f"{self.kind} {self.name}"


@dataclass
class Contents:
    """Objects, and why others could not be read."""

    objects: list[Object] = field(default_factory=list, repr=False)
    unreadable: dict[Key, str] = field(default_factory=dict)


class _Refused(Exception):
    """The API server has answered with a failure."""


class Snapshot:
    """An opened backup. Its methods raise KubernetesError if the reader fails."""

    def __init__(self, stored: Iterable[str], *, start: Callable[[], None], get: Callable[[str], bytes]) -> None:
        self.keys = sorted(filter(None, map(parse_key, stored)))
        self._start = start
        self._get = get
        self._is_started = False

    def read(self, keys: Iterable[Key]) -> Contents:
        """Read the objects with these `keys`."""
        by_kind: dict[str, list[Key]] = defaultdict(list)
        for key in keys:
            by_kind[key.kind].append(key)
        contents = Contents()
        for kind, wanted in by_kind.items():
            resource = self.resources.get(kind)
            if resource:
                self._read_kind(resource, wanted, contents)
            else:
                contents.unreadable |= dict.fromkeys(wanted, "the API server does not serve its kind")
        return contents

    @cached_property
    def resources(self) -> dict[str, Resource]:
        """The API resources, by the name that they have in etcd's keys."""
        found: dict[str, Resource] = {}
        for resource in self._discover_resources():
            found.setdefault(resource.plural, resource)
            found[resource.full_name] = resource
        stored = [key for key in self.keys if key.kind == DEFINITIONS]
        definitions = Contents()
        if stored:
            self._read_kind(found[DEFINITIONS], stored, definitions)
        return found | {resource.full_name: resource for resource in map(_build_custom_resource, definitions.objects)}

    def _discover_resources(self) -> Iterator[Resource]:
        """Yield the kinds of the core group, then those of the other built-in groups, preferred versions first."""
        custom = {key.name.partition(".")[2] for key in self.keys if key.kind == DEFINITIONS}
        groups = [group for group in self._ask("/apis")["groups"] if group["name"] not in custom]
        for group, version in [("", "v1"), *((group["name"], group["preferredVersion"]["version"]) for group in groups)]:
            try:
                listed = self._ask(f"/apis/{group}/{version}" if group else "/api/v1")["resources"]
            except _Refused:  # an aggregated API, which stores its objects elsewhere
                continue
            for each in listed:
                if "/" not in each["name"]:
                    short = tuple(each.get("shortNames", ()))
                    yield Resource(group, version, each["name"], each["kind"], each["namespaced"], each["singularName"], short)

    def _read_kind(self, resource: Resource, wanted: Sequence[Key], contents: Contents) -> None:
        listed = self._list(resource, {key.namespace for key in wanted}) if len(wanted) > 1 else {}
        for key in wanted:
            try:
                item = listed.get((key.namespace, key.name)) or self._ask(resource.path(key.namespace, key.name))
            except _Refused as refusal:
                if key.kind != "events":  # they expire while they are read
                    contents.unreadable[key] = str(refusal)
            else:
                contents.objects.append({"apiVersion": resource.api_version, "kind": resource.kind, **item})

    def _list(self, resource: Resource, namespaces: set[str]) -> dict[tuple[str, str], Object]:
        """List a resource's objects until a page fails. A single unreadable object fails its whole page."""
        path = resource.path(next(iter(namespaces)) if len(namespaces) == 1 else "")
        found: dict[tuple[str, str], Object] = {}
        token = ""
        while True:
            try:
                page = self._ask(f"{path}?{urlencode({'limit': _PAGE, 'continue': token})}")
            except _Refused:
                return found
            found |= {(item["metadata"].get("namespace", ""), item["metadata"]["name"]): item for item in page["items"]}
            token = page["metadata"].get("continue", "")
            if not token:
                return found

    def _ask(self, path: str) -> Object:
        if not self._is_started:
            self._start()
            self._is_started = True
        text = self._get(path)
        try:
            answer: Object = json.loads(text)
        except ValueError:
            raise _Refused("the API server does not serve it") from None
        if (answer.get("apiVersion"), answer.get("kind")) == ("v1", "Status"):
            raise _Refused(redact(str(answer.get("message", ""))))
        return answer


def parse_key(stored: str) -> Key | None:
    """Parse the etcd key `/registry/[GROUP/]PLURAL/[NAMESPACE/]NAME`. Return None if the key is not an object's key."""
    path = stored.removeprefix("/registry/")
    for prefix, plural in _STORED_AS.items():
        if path.startswith(prefix):
            path = plural + path.removeprefix(prefix)
    kind, *rest = path.split("/")
    if "." in kind and rest:
        kind = f"{rest.pop(0)}.{kind}"
    if not rest or kind in _NO_OBJECTS:
        return None
    return Key(kind, "/".join(rest[:-1]), rest[-1])


def _build_custom_resource(definition: Object) -> Resource:
    """Return the resource that a CRD defines, preferably in its storage version, which needs no conversion webhook to read."""
    spec = definition["spec"]
    names = spec["names"]
    version = max(spec["versions"], key=lambda each: (each["served"], each["storage"]))["name"]
    is_namespaced = spec["scope"] == "Namespaced"
    short = tuple(names.get("shortNames", ()))
    return Resource(spec["group"], version, names["plural"], names["kind"], is_namespaced, names.get("singular", ""), short)

"""Defines a kind as the API serves it, with its names and the paths of its objects."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from urllib.parse import quote

import msgspec

from sloth.kube.wire import JSON, Object, Request

EVERYWHERE = "*"
"""As a namespace: all of them."""


class Resource(msgspec.Struct, frozen=True):
    """One resource of one version of one API group. `group` is empty for the core group."""

    group: str
    version: str
    plural: str
    kind: str
    namespaced: bool = True
    singular: str = ""
    short: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ()
    subresources: tuple[str, ...] = ()

    @property
    def api_version(self) -> str:
        """The API version as written in manifests: `v1`, `apps/v1`."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def full_name(self) -> str:
        """The name as written in RBAC rules and kubectl: `pods`, `deployments.apps`."""
        return f"{self.plural}.{self.group}" if self.group else self.plural

    def path(self, namespace: str = "", name: str = "", subresource: str = "") -> str:
        """Return the URL path of an object, or of the collection without `name`. A `*` or empty namespace means all."""
        parts = ["/apis", self.group, self.version] if self.group else ["/api", self.version]
        if self.namespaced and namespace and namespace != EVERYWHERE:
            parts += ["namespaces", quote(namespace, safe="")]
        parts.append(self.plural)
        parts += [quote(part, safe="") for part in (name, subresource) if part]
        return "/".join(parts)

    def words(self, verb: str, namespace: str = "", name: str = "") -> str:
        """A request in words, for failures: `get pods default/web`."""
        qualified_name = "/".join(part for part in (namespace if namespace != EVERYWHERE else "", name) if part)
        return f"{verb} {self.full_name} {qualified_name}".rstrip()

    def get_request(self, namespace: str, name: str, subresource: str = "") -> Request:
        """The request that reads one object."""
        return Request("GET", self.path(namespace, name, subresource), headers={"Accept": JSON})


def format_object_key(item: Object) -> str:
    """`namespace/name`, or the name alone, as client-go's caches call it."""
    meta: Mapping[str, str] = item.get("metadata") or {}
    namespace, name = meta.get("namespace", ""), meta.get("name", "")
    return f"{namespace}/{name}" if namespace else name


def format_object_title(item: Object) -> str:
    """Return a title such as `Secret shop/db`, using `generateName` if there is no name yet. Releases store these titles."""
    meta = item["metadata"]
    name = meta.get("name") or meta.get("generateName", "")
    namespace = meta.get("namespace")
    return f"{item['kind']} {namespace}/{name}" if namespace else f"{item['kind']} {name}"


def match(known: Iterable[Resource], name: str) -> Resource | None:
    """The first kind with this name: `pods`, `po`, `Pod`, `deployments.apps`, `deployments.v1.apps`, `apps/v1/Deployment`."""
    if "/" in name:
        api_version, _, word = name.rpartition("/")
        return next((each for each in known if each.api_version == api_version and _has_name(each, word)), None)
    known = tuple(known)
    word, _, rest = name.partition(".")
    if not rest:
        return next((each for each in known if _has_name(each, word)), None)
    exact = (each for each in known if _has_name(each, word) and rest in (each.group, f"{each.version}.{each.group}".rstrip(".")))
    # After a short name the group may be cut, as in `hpa.autoscal` (client-go: restmapper/shortcut.go).
    return next(exact, None) or next((each for each in known if word in each.short and each.group.startswith(rest)), None)


def _has_name(each: Resource, word: str) -> bool:
    low = word.lower()
    return low in (each.plural, each.singular, each.kind.lower()) or low in each.short


def select_preferred_versions(listed: Iterable[Resource]) -> list[Resource]:
    """Return only the first listed (preferred) version of each kind."""
    return list({(each.group, each.plural): each for each in reversed(list(listed))}.values())[::-1]

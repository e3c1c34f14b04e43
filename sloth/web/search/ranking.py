"""Matches names against the words of a search, and ranks the matches."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice

from sloth.kube import Resource

_PREFERRED_KINDS = (
    "deployments.apps",
    "statefulsets.apps",
    "daemonsets.apps",
    "cronjobs.batch",
    "services",
    "namespaces",
    "nodes",
    "pods",
)
# Controllers create these under the name of what people look for.
_DERIVED_KINDS = (
    "replicasets.apps",
    "controllerrevisions.apps",
    "endpoints",
    "endpointslices.discovery.k8s.io",
    "leases.coordination.k8s.io",
    "csinodes.storage.k8s.io",
)


@dataclass(frozen=True)
class Match:
    """An object that matches a search.

    `closeness` is 0 for the whole name, 1 for its beginning, 2 for a part of the name, and 3 for the namespace.
    """

    resource: Resource
    namespace: str
    name: str
    closeness: int

    @property
    def rank(self) -> tuple[bool, int, int, int, str, str]:
        is_derived = self.resource.full_name in _DERIVED_KINDS
        return is_derived, self.closeness, rank_kind(self.resource), len(self.name), self.name, self.namespace


class NameIndex:
    """The names of one kind, each as `namespace/name`."""

    def __init__(self, resource: Resource, keys: Iterable[str]) -> None:
        self._resource = resource
        self._aliases = _list_aliases(resource)
        # Sorted once, so that a search can stop at its first matches.
        self._keys = [(key.lower(), key) for key in sorted(keys, key=_get_sort_key)]

    def __len__(self) -> int:
        return len(self._keys)

    def find(self, words: Sequence[str], limit: int) -> list[Match]:
        """Return the best names that contain every word. One of several words may name the kind instead."""
        wanted = [word for word in words if word not in self._aliases] or words
        found = self._keys
        for word in wanted:
            found = [pair for pair in found if word in pair[0]]
        closeness: dict[str, int] = {}
        for level, keys in _list_by_closeness(found, wanted):
            for key in islice(keys, limit):
                closeness.setdefault(key, level)
        return [Match(self._resource, *key.partition("/")[::2], level) for key, level in closeness.items()]


def _get_sort_key(key: str) -> tuple[int, str, str]:
    namespace, _, name = key.partition("/")
    return len(name), name, namespace


def _list_by_closeness(pairs: Sequence[tuple[str, str]], words: Sequence[str]) -> Iterator[tuple[int, Iterator[str]]]:
    starts = tuple(f"/{word}" for word in words)
    yield 0, (key for lowered, key in pairs if lowered.endswith(starts))
    for start in starts:
        yield 1, (key for lowered, key in pairs if start in lowered)
    for word in words:
        yield 2, (key for lowered, key in pairs if word in lowered.partition("/")[2])
    yield 3, (key for _, key in pairs)


def split_words(text: str) -> list[str]:
    """Split a search text into lower-case words. `shop/web` and `deploy/web` are two words each."""
    return list(dict.fromkeys(text.lower().replace("/", " ").split()))


def rank_kind(resource: Resource) -> int:
    return _PREFERRED_KINDS.index(resource.full_name) if resource.full_name in _PREFERRED_KINDS else len(_PREFERRED_KINDS)


def find_kinds(resources: Iterable[Resource], words: Sequence[str]) -> list[Resource]:
    """Return the kinds that have every word in one of their names, those with exactly that name first."""
    found = [each for each in resources if all(word in each.full_name or word in _list_aliases(each) for word in words)]

    def rank(kind: Resource) -> tuple[bool, bool, int, int]:
        return not is_exact_kind_name(kind, words), not kind.plural.startswith(tuple(words)), rank_kind(kind), len(kind.plural)

    return sorted(found, key=rank)


def is_exact_kind_name(resource: Resource, words: Sequence[str]) -> bool:
    return not _list_aliases(resource).isdisjoint(words)


def _list_aliases(resource: Resource) -> set[str]:
    return {resource.full_name, resource.plural, resource.kind.lower(), *resource.short}

"""Finds the objects and namespaces that a free sentence names. Only exact names count."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from sloth.assistant.english.normalization import list_mentioned_namespaces, normalize_sentence
from sloth.assistant.object_lookup import DEFAULT_KINDS, Target, find_builtin_resource, list_targets, may_namespace_exist
from sloth.errors import UsageError
from sloth.fleet.request_scope import Scope
from sloth.kube import EVERYWHERE

_KINDS = (*DEFAULT_KINDS, "serviceaccounts")
_IN_EVERY_CLUSTER = (("services", "kubernetes"), ("serviceaccounts", "default"))
_NAME = r"[a-z0-9](?:[a-z0-9./-]*[a-z0-9])?"
_QUOTED = re.compile(rf"(?:named |called |(?<!\w)[\"'`])({_NAME})")
_ADDRESS = re.compile(r"([a-z0-9-]+\.[a-z0-9-]+)\.svc\b")
_MOST_NAMESPACES = 4


@dataclass(frozen=True)
class Mentions:
    """The objects and namespaces that a sentence names. `objects` lists every possible match for each name.

    Each match is in `namespaces`, or was named with its own namespace.
    """

    objects: Sequence[Sequence[Target]] = ()
    namespaces: Sequence[str] = ()

    @property
    def targets(self) -> list[Target]:
        """The mentioned objects, or the mentioned namespaces if there are no objects."""
        objects = dict.fromkeys(target for meanings in self.objects for target in meanings)
        return list(objects) or [Target("namespaces", "", name) for name in self.namespaces]


async def find_mentions(scope: Scope, text: str) -> Mentions:
    """Find the objects and namespaces that `text` names. Raises SlothError, or UsageError if a namespace is not found."""
    resources = [resource for resource in map(find_builtin_resource, _KINDS) if resource]
    known = await list_targets(scope, resources)
    visible = {target.name if target.kind == "namespaces" else target.namespace for target in known} - {""}
    bound = await _find_namespaces(scope, text, visible)
    for namespace in bound:
        if not any(target.namespace == namespace for target in known):  # the user may not list across namespaces
            known += await list_targets(scope, resources, namespace)
    words = _list_candidate_names(text.lower())
    by_spelling = _index_by_spelling(known)
    objects = []
    for word in words:
        found = by_spelling.get(word, [])
        if bound:
            found = [target for target in found if target.namespace in ("", *bound) or _is_qualified_name(word, target)]
        else:
            found = [target for target in found if target.namespace in words] or found
        if found:
            objects.append(found)
    return Mentions(objects, bound or [word for word in words if word in visible and not objects])


async def _find_namespaces(scope: Scope, text: str, visible: Collection[str]) -> list[str]:
    named = list_mentioned_namespaces(normalize_sentence(text).lower(), visible)[:_MOST_NAMESPACES]
    for name in named:
        if name not in visible and not await may_namespace_exist(scope, name):
            raise UsageError("assistant/unknown-name", f"namespace {name[:80]} not found", hint="sloth kube get namespaces")
    return named or ([] if scope.namespace in ("", EVERYWHERE) else [scope.namespace])


def _list_candidate_names(text: str) -> list[str]:
    """List the words that may be names, quoted names first. In "my web app 'cart'", `web` may be a name only by chance."""
    words = [*_QUOTED.findall(text), *re.findall(_NAME, text)]
    return list(dict.fromkeys(address[1] if (address := _ADDRESS.search(word)) else word for word in words))


def _index_by_spelling(known: Sequence[Target]) -> dict[str, list[Target]]:
    """Map each way to write a name to the matching objects. Within one namespace, the first kind wins."""
    index: dict[str, dict[str, Target]] = {}
    for target in known:
        resource = find_builtin_resource(target.kind)
        if not resource or target.kind == "namespaces" or (target.kind, target.name) in _IN_EVERY_CLUSTER:
            continue
        leads = (target.namespace, resource.plural, resource.kind.lower(), *resource.short)
        spellings = [target.name, *(f"{lead}/{target.name}" for lead in leads)]
        if target.kind == "services":
            spellings.append(f"{target.name}.{target.namespace}")
        for spelling in spellings:
            index.setdefault(spelling, {}).setdefault(target.namespace, target)
    return {spelling: list(found.values()) for spelling, found in index.items()}


def _is_qualified_name(word: str, target: Target) -> bool:
    return word in (f"{target.namespace}/{target.name}", f"{target.name}.{target.namespace}")

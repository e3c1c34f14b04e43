"""Resolves the words of a question to one object, such as `web`, `shop/web`, `deploy/web`, `the web service in shop` or `wbe`."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from difflib import SequenceMatcher
from functools import lru_cache
from typing import Any

from sloth.errors import UsageError
from sloth.fleet.request_scope import Scope
from sloth.kube import EVERYWHERE, ApiError, Resource
from sloth.kube.merge_schema import list_builtin_resources
from sloth.kube.resource import match
from sloth.kube.wire import METADATA, Object

# Where objects of several kinds share a name, the first is meant.
DEFAULT_KINDS = (
    "deployments.apps", "statefulsets.apps", "daemonsets.apps", "cronjobs.batch", "jobs.batch", "nodes", "pods", "services",
    "ingresses.networking.k8s.io", "persistentvolumeclaims", "horizontalpodautoscalers.autoscaling",
    "poddisruptionbudgets.policy", "namespaces",
)  # fmt: skip
_KIND_WORDS = {
    "autoscaler": "horizontalpodautoscalers", "hpa": "horizontalpodautoscalers", "budget": "pdb", "claim": "pvc",
    "volume": "pvc", "machine": "nodes", "worker": "nodes", "policy": "netpol",
}  # fmt: skip
_GENERIC = ("app", "application", "workload")
_FILLERS = {"the", "my", "our", "a", "an", "this", "that", "of", "for", "called", "named", *_GENERIC}
_NAMESPACE_SUFFIX = re.compile(
    r"\s(?:(?:in|from)\s+(?:the\s+)?(?:namespace\s+|ns\s+)?|-n[\s=]*|--namespace[\s=]+)(\S+)(?:\s+namespace)?$"
)
_URL = re.compile(r"https?://([^\s/:]+)\S*")
_NEAR, _CLEARLY_NEARER, _MOST_LISTED, _LONGEST = 0.75, 0.08, 8, 600


@dataclass(frozen=True)
class Target:
    """A reference to one object, with a `kind` such as `deployments.apps`.

    `note` describes any guess made in finding the object. The caller shows the note to the user.
    """

    kind: str
    namespace: str
    name: str
    note: str = field(default="", compare=False)

    def __str__(self) -> str:
        known = find_builtin_resource(self.kind)
        return f"{known.kind if known else self.kind} {self.namespace}{'/' if self.namespace else ''}{self.name}"


@dataclass(frozen=True)
class _ObjectQuery:
    name: str
    namespace: str = ""
    kind: Resource | None = None


async def find_target(scope: Scope, words: str, kinds: Collection[str] = (), *, guess_namespace: bool = True) -> Target:
    """Find the object that `words` name, among `kinds` or the default kinds. Raises SlothError.

    A kind in `words` overrides `kinds`. A namespace in `words` restricts the search. With `guess_namespace`, a namespace that
    does not exist is treated as a possible typo.
    """
    wanted = await _parse_object_query(scope, words[:_LONGEST])
    usual = [find_builtin_resource(each) or await scope.client.resource(each) for each in kinds or DEFAULT_KINDS]
    # "The pods of web" and "the service web" may mean a Deployment: people use these words loosely.
    loose = wanted.kind is not None and wanted.kind.plural in ("pods", "services", "deployments", "jobs")
    attempts = [usual] if wanted.kind is None else [[wanted.kind], *([usual] if loose else [])]
    for resources in attempts:
        if exact := await list_targets(scope, resources, wanted.namespace, wanted.name):
            target = _choose_target(scope, words, exact)
            return target if resources is attempts[0] else _add_guess_note(target, words)
    known = await list_targets(scope, list(dict.fromkeys(each for some in attempts for each in some)))
    is_bound = bool(wanted.namespace) and (not guess_namespace or await may_namespace_exist(scope, wanted.namespace))
    return _add_guess_note(_choose_target(scope, words, _find_similar_targets(words, wanted, known, is_bound=is_bound)), words)


async def find_ingress(scope: Scope, words: str) -> Target | None:
    """Find the Ingress for the host or URL in `words`. A namespace in `words` limits the search. Raises SlothError."""
    wanted = await _parse_object_query(scope, _URL.sub(r"\1", words[:_LONGEST]))
    kind = "ingresses.networking.k8s.io"
    if "." not in wanted.name or (wanted.kind and wanted.kind.full_name != kind):
        return None
    found = [
        Target(kind, item["metadata"]["namespace"], item["metadata"]["name"])
        for item in await _list_visible_objects(scope, kind, wanted.namespace)
        if any(rule.get("host") == wanted.name for rule in item["spec"].get("rules") or ())
    ]
    return _add_guess_note(_choose_target(scope, words, found), words) if found else None


async def may_namespace_exist(scope: Scope, namespace: str) -> bool:
    """Return False only if the namespace is known not to exist. Raises SlothError."""
    try:
        await scope.client.get("namespaces", namespace)
    except ApiError as error:
        return error.status != 404
    return True


async def matches_named_kind(scope: Scope, words: str, target: Target) -> bool:
    """Return False if `words` name a kind other than the kind of `target`. Raises SlothError."""
    kind = (await _parse_object_query(scope, words[:_LONGEST])).kind
    return kind is None or kind.full_name == target.kind


@lru_cache(maxsize=512)
def find_builtin_resource(kind: str) -> Resource | None:
    """Look up a built-in Kubernetes kind without asking the API server."""
    return match(list_builtin_resources(), kind)


def find_similar_name(name: str, known: Collection[str]) -> str:
    """Return the name in `known` that `name` probably means, or an empty string if no name or several names are close."""
    ranked = sorted(((_score_similarity(name, each), each) for each in set(known) if each != name), reverse=True)
    clear = len(ranked) == 1 or (ranked and ranked[0][0] - ranked[1][0] >= _CLEARLY_NEARER)
    return ranked[0][1] if clear and ranked[0][0] >= _NEAR else ""


def _score_similarity(typed: str, name: str) -> float:
    """Score the similarity of two names from 0 to 1.

    Swapped letters or a whole part of a name score high, even in short names.
    """
    typed, name = typed.lower().replace("_", "-"), name.lower().replace("_", "-")
    if typed == name:
        return 1
    matcher = SequenceMatcher(None, typed, name)
    ratio = matcher.ratio() if matcher.real_quick_ratio() > 0.4 and matcher.quick_ratio() > 0.4 else 0
    if re.findall(r"\d+", typed) != re.findall(r"\d+", name) and re.sub(r"\d+", "", typed) == re.sub(r"\d+", "", name):
        return min(ratio, _NEAR - 0.01) if re.search(r"\d", typed) else ratio  # work-3 is no typo of work-2
    swapped = len(typed) == len(name) and sorted(typed) == sorted(name) and sum(map(str.__ne__, typed, name)) == 2
    is_part = f"-{typed}-" in f"-{name}-" or (len(typed) >= 4 and name.startswith(typed))
    return max(ratio, 0.9 * swapped, 0.8 * is_part)


async def _parse_object_query(scope: Scope, words: str) -> _ObjectQuery:
    text, namespace = re.sub(r"[\"'`“”‘’?!,]", "", words).strip().rstrip(".").lower(), ""  # noqa: RUF001
    if suffix := _NAMESPACE_SUFFIX.search(text):
        text, namespace = text[: suffix.start()], suffix[1]
    tokens = [each for each in text.split() if each not in _FILLERS] or text.split()[-1:]
    if len(tokens) == 1 and text.split()[-1] in _GENERIC and find_builtin_resource(tokens[0]):
        tokens.append(text.split()[-1])  # `deployment app`
    kind = None
    for at in (-1, 0) if tokens[:1] == ["worker"] else (0, -1):  # a usual name, as in `the worker deployment`
        if kind is None and len(tokens) > 1 and (kind := await _find_kind(scope, tokens[at])):
            del tokens[at]
    *before, name = "-".join(tokens).strip("/").split("/")
    for word in reversed(before):
        if kind is None and (kind := await _find_kind(scope, word, maybe_namespace=len(before) == 1 and not namespace)):
            continue
        namespace = word
    if address := re.fullmatch(r"([^.]+)\.([^.]+)\.svc(\..*)?", name):
        name, namespace, kind = address[1], address[2], find_builtin_resource("services")
    if suffix and suffix[1] != namespace:
        summary = f"“{words.strip()[:80]}” names two namespaces"
        raise UsageError("assistant/ambiguous-name", summary, hint="name the object once, as NAMESPACE/NAME")
    if not name:
        raise UsageError("assistant/unknown-name", "the question names no object", hint="sloth kube get deployments -A")
    return _ObjectQuery(name, namespace, kind)


async def _find_kind(scope: Scope, word: str, *, maybe_namespace: bool = False) -> Resource | None:
    """Return the resource that `word` names, or None. A namespace may be named like a kind, as `jobs` and `ingress` often are."""
    name = _KIND_WORDS.get(word, word)
    found = find_builtin_resource(name)
    if found is None:
        with suppress(ApiError):
            found = match(await scope.client.resources(fresh=False), name)
    if found and maybe_namespace:
        with suppress(ApiError):
            await scope.client.get("namespaces", word)
            return None
    return found


async def list_targets(scope: Scope, resources: Sequence[Resource], namespace: str = "", name: str = "") -> list[Target]:
    """List the objects of these kinds that the user may list. Raises SlothError."""
    fields = "metadata.name=" + re.sub(r"([\\,=])", r"\\\1", name) if name else ""
    resources = [each for each in resources if each.namespaced or not namespace] or resources
    listed = await asyncio.gather(
        *(_list_visible_objects(scope, each, namespace, fields=fields, accept=METADATA) for each in resources)
    )
    return [
        Target(resource.full_name, item["metadata"].get("namespace", ""), item["metadata"]["name"])
        for resource, items in zip(resources, listed, strict=True)
        for item in items
    ]


async def _list_visible_objects(scope: Scope, kind: Resource | str, namespace: str, **options: Any) -> list[Object]:
    """List the objects in `namespace`. Without a namespace, list all namespaces, or else the user's own namespace."""
    for candidate in [namespace] if namespace else [EVERYWHERE, scope.namespace or scope.client.namespace]:
        try:
            return [item async for page in scope.client.pages(kind, candidate, limit=0, **options) for item in page.items]
        except ApiError as error:
            if error.status not in (403, 404):
                raise
    return []


def _find_similar_targets(words: str, wanted: _ObjectQuery, known: Sequence[Target], *, is_bound: bool) -> list[Target]:
    """Return the known objects that best match the wanted name. Raises UsageError if none is similar enough."""

    def rate(target: Target) -> float:
        if is_bound and target.namespace != wanted.namespace:
            return 0
        if wanted.namespace:
            score = min(_score_similarity(wanted.name, target.name), _score_similarity(wanted.namespace, target.namespace))
        else:
            joined = wanted.name in (f"{target.namespace}-{target.name}", f"{target.name}.{target.namespace}")
            score = 1 if joined else _score_similarity(wanted.name, target.name)
        return score - 0.04 * (target.kind in ("pods", "jobs.batch"))

    rated = sorted(((rate(each), each) for each in known), key=lambda pair: -pair[0])
    near = [each for score, each in rated if score >= _NEAR and rated[0][0] - score < _CLEARLY_NEARER]
    # Pods and Jobs carry their owner's name.
    owners = tuple(f"{each.namespace}/{each.name}-" for each in near)
    near = [x for x in near if x.kind not in ("pods", "jobs.batch") or not f"{x.namespace}/{x.name}".startswith(owners)]
    if near:
        return near
    similar = [each for each in known if each.name == wanted.name] or [each for score, each in rated if score > 0.5]
    namespace_flag = (
        f"--namespace {wanted.namespace}" if any(x.namespace == wanted.namespace != "" for x in known) else "--all-namespaces"
    )
    raise UsageError(
        "assistant/unknown-name",
        f"“{words.strip()[:80]}” not found among the objects that you may list",
        detail="similar: " + ", ".join(map(str, similar[:_MOST_LISTED])) if similar else "",
        hint=f"sloth kube get {wanted.kind.plural if wanted.kind else 'deployments'} {namespace_flag}",
    )


def _choose_target(scope: Scope, words: str, found: Sequence[Target]) -> Target:
    """Choose one object from `found`, which is ordered by kind. Raises UsageError if the choice is ambiguous."""
    distinct: dict[tuple[str, str], Target] = {}
    for each in found:
        distinct.setdefault((each.namespace, each.name), each)
    targets = [each for each in distinct.values() if each.kind != "namespaces"] or [*distinct.values()]
    if len(targets) == 1:
        return targets[0]
    here = [each for each in targets if each.namespace == (scope.namespace or scope.client.namespace)]
    if len(here) == 1:
        return here[0] if scope.namespace else _add_guess_note(here[0], words)
    first = targets[0]
    raise UsageError(
        "assistant/ambiguous-name",
        f"“{words.strip()[:80]}” may mean {len(targets)} objects",
        detail="\n".join(map(str, targets[:_MOST_LISTED])),
        hint=f"name one in full, such as {first.namespace or first.kind}/{first.name}",
    )


def _add_guess_note(target: Target, words: str) -> Target:
    return replace(target, note=f"“{words.strip()[:80]}” is taken as {target}.")

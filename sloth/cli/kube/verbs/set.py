"""`sloth kube set`: image, environment and resources of the containers of a workload."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Annotated, Any

from sloth.cli.kube.arguments import GROUPS, Argument, Option, verb
from sloth.cli.kube.selection import Selection
from sloth.cli.kube.target import KubeTarget
from sloth.cli.kube.verbs.label import pairs
from sloth.cli.kube.writing import Object, Writing, name_of
from sloth.errors import UsageError
from sloth.model.options import Outcome

Words = Annotated[list[str], Argument("KIND/NAME ... NAME=VALUE", "Objects, then the changes.")]
What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., or KIND/NAME...")]
Containers = Annotated[str, Option("--containers", "-c", metavar="NAME", help="Only these containers; * matches any text.")]
From = Annotated[str, Option("--from", metavar="KIND/NAME", help="Take all keys of this ConfigMap or Secret.")]
Keys = Annotated[str, Option("--keys", metavar="A,B", help="Take only these keys with --from.")]
Prefix = Annotated[str, Option("--prefix", metavar="TEXT", help="Put this before the names that --from takes.")]
Amounts = Annotated[str, Option("--limits", metavar="cpu=1,memory=1Gi", help="New limits.")]
Requests = Annotated[str, Option("--requests", metavar="cpu=100m,memory=128Mi", help="New requests.")]

GROUPS["set"] = "Set image, environment or resources of containers."
_PLACES = {"Pod": ("spec",), "CronJob": ("spec", "jobTemplate", "spec", "template", "spec")}
_USUAL = ("spec", "template", "spec")
Change = Callable[[Object], Object]
"""A container: what a strategic merge patch says of it; nothing if it stays."""


@verb(
    "set image",
    "sloth kube set image deploy/web web=nginx:1.29",
    "sloth kube set image deploy -l app=web '*=nginx:1.29'",
    many=True,
)
def set_image(target: KubeTarget, words: Words, *, selection: Selection, writing: Writing) -> Outcome:
    """Set the image of containers: CONTAINER=IMAGE, or *=IMAGE for all."""
    what, images = pairs(words, "sloth kube set image --help")
    if not images or None in images.values():
        raise UsageError("kube/target", "name the images as CONTAINER=IMAGE", hint="sloth kube set image --help")

    def change(container: Object) -> Object:
        image = images.get(container["name"], images.get("*"))
        return {"image": image} if image else {}

    return _set(target, what, selection, writing, change, "image updated", {each for each in images if each != "*"})


@verb(
    "set env", "sloth kube set env deploy/web LOG_LEVEL=debug OLD-", "sloth kube set env deploy/web --from secret/db", many=True
)
def set_env(
    target: KubeTarget,
    words: Words,
    *,
    containers: Containers = "*",
    source: From = "",
    keys: Keys = "",
    prefix: Prefix = "",
    selection: Selection,
    writing: Writing,
) -> Outcome:
    """Set or remove environment variables of containers: NAME=VALUE, NAME-."""
    what, changes = pairs(words, "sloth kube set env --help")
    if bool(changes) == bool(source):
        raise UsageError("kube/target", "name variables as NAME=VALUE or NAME-, or use --from", hint="sloth kube set env --help")
    variables = _from(target, source, keys, prefix) if source else [_variable(name, value) for name, value in changes.items()]

    def change(container: Object) -> Object:
        if not fnmatchcase(container["name"], containers):
            return {}
        # New ones go to the end, where $(NAME) may refer to those before; a strategic merge patch would put them first.
        order = dict.fromkeys(each["name"] for each in [*(container.get("env") or ()), *variables])
        gone = {each["name"] for each in variables if "$patch" in each}
        return {"env": variables, "$setElementOrder/env": [{"name": name} for name in order if name not in gone]}

    return _set(target, what, selection, writing, change, "env updated", {containers})


@verb("set resources", "sloth kube set resources deploy/web --limits cpu=1,memory=512Mi --requests cpu=100m", many=True)
def set_resources(
    target: KubeTarget,
    what: What = None,
    *,
    containers: Containers = "*",
    limits: Amounts = "",
    requests: Requests = "",
    selection: Selection,
    writing: Writing,
) -> Outcome:
    """Set the resource limits and requests of containers."""
    wanted = {key: _amounts(text) for key, text in (("limits", limits), ("requests", requests)) if text}
    if not wanted:
        raise UsageError("kube/target", "name --limits or --requests", hint="sloth kube set resources --help")
    change = _only(containers, {"resources": wanted})
    return _set(target, what or (), selection, writing, change, "resource requirements updated", {containers})


def _only(containers: str, change: Object) -> Change:
    """The same change for each container of that name."""
    return lambda each: change if fnmatchcase(each["name"], containers) else {}


def _variable(name: str, value: str | None) -> Object:
    # A value in place of a reference: the API refuses a variable that has both.
    return {"name": name, "$patch": "delete"} if value is None else {"name": name, "value": value, "valueFrom": None}


def _from(target: KubeTarget, source: str, keys: str, prefix: str) -> list[Object]:
    """References to all keys of a ConfigMap or Secret, named as variables are. Raises UsageError, ApiError."""
    with target.client() as client:
        kind, _, name = source.partition("/")
        item = client.get(kind, name)
    field = {"ConfigMap": "configMapKeyRef", "Secret": "secretKeyRef"}.get(str(item.get("kind")))
    if field is None:
        raise UsageError("kube/target", f"{source} is neither a ConfigMap nor a Secret", hint="sloth kube set env --help")
    wanted = keys.split(",") if keys else sorted(item.get("data") or {})
    return [
        {"name": prefix + re.sub(r"[^a-zA-Z0-9_]", "_", key).upper(), "valueFrom": {field: {"name": name, "key": key}}}
        for key in wanted
    ]


def _amounts(text: str) -> dict[str, str]:
    found = dict(each.partition("=")[::2] for each in text.split(","))
    if not all(found) or not all(found.values()):
        raise UsageError("kube/target", f"`{text}` is not like cpu=1,memory=1Gi", hint="sloth kube set resources --help")
    return found


def _set(  # noqa: PLR0917
    target: KubeTarget, what: Sequence[str], selection: Selection, writing: Writing, change: Change, word: str, names: set[str]
) -> Outcome:
    """Change the containers whose names match, in all objects. Raises UsageError: one of them has no such container."""
    with writing.client(target) as client:
        items = selection.objects(target, client, what, "sloth kube set --help")
        patches = [_patch(item, change, names) for item in items]
        done = []
        for item, (place, patch) in zip(items, patches, strict=True):
            meta, kind = item["metadata"], f"{item['apiVersion']}/{item['kind']}"
            whole: Any = patch
            for step in reversed(place):
                whole = {step: whole}
            # Without a dry run that the server sees, a strategic merge patch has no result.
            new = client.patch(
                kind, meta["name"], whole, meta.get("namespace"), how="strategic", dry_run=writing.dry_run != "none"
            )
            done.append((new, word))
        return writing.outcome(done)


def _patch(item: Object, change: Change, names: set[str]) -> tuple[tuple[str, ...], Mapping[str, Any]]:
    place = _PLACES.get(item["kind"], _USUAL)
    spec: Any = item
    for step in place:
        spec = (spec or {}).get(step)
    there = {field: (spec or {}).get(field) or [] for field in ("initContainers", "containers")}
    found = [each["name"] for field in there.values() for each in field]
    missing = [name for name in names if not any(fnmatchcase(each, name) for each in found)]
    if missing or not found:
        raise UsageError(
            "kube/target",
            f"{name_of(item)} has no container {' or '.join(sorted(missing))}".rstrip(),
            detail=f"containers: {', '.join(found) or 'none'}",
            hint="sloth kube set --help",
        )
    patch = {
        field: [{"name": each["name"], **change(each)} for each in containers if change(each)]
        for field, containers in there.items()
    }
    return place, {field: changes for field, changes in patch.items() if changes}

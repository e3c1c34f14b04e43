"""Describes requested changes. A change does nothing by itself: it becomes a plan, which a person approves."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal, TypeAlias


@dataclass(frozen=True, kw_only=True)
class PatchObject:
    """A request to patch a Kubernetes object. `kind` is written like `deployments.apps`."""

    kind: str
    name: str
    namespace: str = ""
    patch: Mapping[str, Any]
    how: Literal["merge", "strategic"] = "strategic"


@dataclass(frozen=True, kw_only=True)
class ApplyManifests:
    """A request to apply manifests. `text` is YAML or JSON; `namespace` is the default for objects that name none."""

    text: str
    namespace: str = ""


@dataclass(frozen=True, kw_only=True)
class DeleteObject:
    """A request to delete a Kubernetes object. `kind` is written like `deployments.apps`."""

    kind: str
    name: str
    namespace: str = ""


@dataclass(frozen=True, kw_only=True)
class ObjectName:
    """Identifies a Kubernetes object. With a `uid`, it does not match a later object of the same name."""

    name: str
    namespace: str = ""
    uid: str = ""


@dataclass(frozen=True, kw_only=True)
class ActOnObjects:
    """A request to run an action such as `restart` on objects of one kind. Plans support a fixed list of actions."""

    action: str
    kind: str
    objects: tuple[ObjectName, ...]
    at: datetime  # of a restart
    suffix: str  # of the names of what it creates
    replicas: int = 0
    to: int = 0  # a revision
    image: str = ""
    container: str = ""


@dataclass(frozen=True, kw_only=True)
class EditSpec:
    """A request to edit the spec file and then run `up`.

    A key is a path below `spec`, with list items by name: `pools.work.count`.
    """

    values: Mapping[str, Any]


@dataclass(frozen=True, kw_only=True)
class RunOperation:
    """A request to run one of sloth's own operations, such as `nodes-drain`. Plans support a fixed list of operations."""

    verb: str
    values: Mapping[str, Any] = field(default_factory=dict)


Change: TypeAlias = PatchObject | ApplyManifests | DeleteObject | ActOnObjects | EditSpec | RunOperation


@dataclass(frozen=True, kw_only=True)
class Mend:
    """A fix: changes with one purpose. `title` is an imperative: `Raise the memory limit of shop/web to 256Mi`."""

    title: str
    changes: tuple[Change, ...]

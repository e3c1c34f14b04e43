"""Lets a plugin's Pulumi program declare to what extent sloth owns a resource's properties. See docs/reference/drift.md."""

from __future__ import annotations

from collections.abc import Collection, Mapping, MutableMapping
from contextvars import ContextVar
from typing import Any, TypeVar

from sloth.model.cloud_drift import EntryTest, Marks, Merge

T = TypeVar("T")
_COLLECTED: ContextVar[MutableMapping[str, Marks] | None] = ContextVar("marks", default=None)


def owning(
    resource: T,
    *,
    defaults: Collection[str] = (),
    floors: Collection[str] = (),
    shared: Collection[str] | Mapping[str, EntryTest] = (),
    needed: Collection[str] = (),
    merged: Mapping[str, Merge] | None = None,
    computed: Collection[str] = (),
) -> T:
    """Mark to what extent sloth owns the properties of a declared resource, and return the resource.

    Properties are given as Pulumi paths, such as `vpcConfig.subnetIds`. `Marks` explains the kinds of ownership. Call this
    function once for each resource.
    """
    collected = _COLLECTED.get()
    if collected is not None:
        declared: Any = resource
        tests = shared if isinstance(shared, Mapping) else dict.fromkeys(shared, bool)
        marks = Marks(defaults=defaults, floors=floors, shared=tests, needed=needed, merged=merged or {}, computed=computed)
        collected[declared.pulumi_resource_name] = marks
    return resource


def collect_ownership_marks(by_name: MutableMapping[str, Marks]) -> None:
    """Store in `by_name` the ownership marks that the running Pulumi program sets from now on."""
    _COLLECTED.set(by_name)

"""Makes Pulumi provider functions return empty lists and dicts instead of None.

Providers send null for an empty collection, although the SDK's type annotations promise a collection.
"""

from __future__ import annotations

import inspect
from collections.abc import Mapping, Sequence
from functools import cache, wraps
from importlib import import_module
from types import ModuleType
from typing import Any, get_args, get_origin

_WITH_SDK = ("program", "questions", "dns")


def import_part(name: str, package: str | None) -> ModuleType:
    """Import a module of a cloud or managed service plugin. If the module uses the SDK, apply `fill_null_collections` too."""
    module = import_module(f".{name}", package)
    if name in _WITH_SDK:
        fill_null_collections()
    return module


@cache
def fill_null_collections() -> None:
    """Patch `pulumi.runtime.invoke` so that null collections in its results become empty collections.

    Every SDK calls its provider functions through `invoke`, and Pulumi offers no hook for changing the results.
    """
    import pulumi.runtime

    invoke = pulumi.runtime.invoke

    @wraps(invoke)
    def invoke_and_fill(*args: Any, **kwargs: Any) -> Any:
        result = invoke(*args, **kwargs)
        _replace_nulls(result.value)
        return result

    pulumi.runtime.invoke = invoke_and_fill


def _replace_nulls(value: Any) -> None:
    """Recursively replace the null collections in a result with empty collections."""
    import pulumi

    if isinstance(value, list):
        for item in value:
            _replace_nulls(item)
    elif type(value) is dict:  # the SDK's objects are subclasses of dict
        _replace_nulls(list(value.values()))
    else:
        for name, empty in _map_property_collections(value.__class__).items():
            member = pulumi.get(value, name)
            if member is not None:
                _replace_nulls(member)
            elif empty is not None:
                pulumi.set(value, name, empty())


@cache
def _map_property_collections(cls: type) -> dict[str, type | None]:
    """Map each property of an SDK class to `list` or `dict`, or to None if the property is not a collection."""
    getters = {name: member.fget for name, member in vars(cls).items() if isinstance(member, property) and member.fget}
    return {name: _get_collection_type(inspect.signature(getter).return_annotation) for name, getter in getters.items()}


def _get_collection_type(hint: Any) -> type | None:
    for candidate in (hint, *get_args(hint)):  # check the type arguments too, to handle Optional[…]
        if get_origin(candidate) is Sequence:
            return list
        if get_origin(candidate) is Mapping:
            return dict
    return None

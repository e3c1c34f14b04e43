"""Sorts objects by a field, as `kubectl get --sort-by` does.

Numbers and quantities sort by value, and other text letter by letter (kubectl reference, `kubectl get`, sorting lists of
objects).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.kube.workloads.jsonpath import relaxed
from sloth.kube.workloads.jsonpath_walk import walk
from sloth.kube.workloads.quantity import is_quantity, quantity

T = TypeVar("T")


def ordered(items: Iterable[T], path: str, whole: Callable[[T], Object]) -> list[T]:
    """Sort `items` by the field `path` of the object that `whole` returns for each item. Items without the field come first.

    Raises UsageError if no item has the field.
    """
    parts = relaxed(path)
    found = [(_value(parts, whole(each)), each) for each in items]
    if found and all(value is None for value, _ in found):
        raise UsageError(
            "kube/sort-by",
            f"no object has a field {path}",
            hint="use a field that these objects have, such as --sort-by .metadata.creationTimestamp",
        )
    if any(isinstance(value, dict | list) for value, _ in found):
        raise UsageError("kube/sort-by", f"cannot sort by {path}: it is a map or a list", hint="name a field inside it")
    return [each for _, each in sorted(found, key=lambda pair: _key(pair[0]))]


def _value(parts: Any, item: Object) -> Any:
    return next((value for part in parts if isinstance(part, tuple) for value in walk(part, [item])), None)


def _key(value: Any) -> tuple[int, Any]:
    if value is None:
        return 0, 0
    if isinstance(value, bool | int | float):
        return 1, value
    text = str(value)
    if is_quantity(text):
        return 1, quantity(text)
    return 2, text

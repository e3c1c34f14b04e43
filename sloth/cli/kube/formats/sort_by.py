"""Sorts objects by a field, as `kubectl get --sort-by` does.

Numbers and quantities sort by value, and other text letter by letter (kubectl reference, `kubectl get`, sorting lists of
objects).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.kube.workloads.evaluate_jsonpath import evaluate_path
from sloth.kube.workloads.jsonpath_template_renderer import parse_relaxed_path
from sloth.kube.workloads.quantity import is_quantity, parse_quantity

T = TypeVar("T")


def sort_by_field(items: Iterable[T], path: str, whole: Callable[[T], Object]) -> list[T]:
    """Sort `items` by the field `path` of the object that `whole` returns for each item. Items without the field come first.

    Raises UsageError if no item has the field.
    """
    parts = parse_relaxed_path(path)
    found = [(_get_field_value(parts, whole(each)), each) for each in items]
    if found and all(value is None for value, _ in found):
        raise UsageError(
            "kube/sort-by",
            f"no object has a field {path}",
            hint="use a field that these objects have, such as --sort-by .metadata.creationTimestamp",
        )
    if any(isinstance(value, dict | list) for value, _ in found):
        raise UsageError("kube/sort-by", f"cannot sort by {path}: it is a map or a list", hint="name a field inside it")
    return [each for _, each in sorted(found, key=lambda pair: _build_sort_key(pair[0]))]


def _get_field_value(parts: Any, item: Object) -> Any:
    return next((value for part in parts if isinstance(part, tuple) for value in evaluate_path(part, [item])), None)


def _build_sort_key(value: Any) -> tuple[int, Any]:
    if value is None:
        return 0, 0
    if isinstance(value, bool | int | float):
        return 1, value
    text = str(value)
    if is_quantity(text):
        return 1, parse_quantity(text)
    return 2, text

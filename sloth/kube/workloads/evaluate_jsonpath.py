"""Defines the steps of a JSONPath and evaluates them on decoded JSON, as k8s.io/client-go (util/jsonpath) does."""

from __future__ import annotations

import operator
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

from sloth.errors import UsageError


@dataclass(frozen=True, slots=True)
class Field:
    """The step `.name`, which selects a field of a map."""

    name: str


@dataclass(frozen=True, slots=True)
class All:
    """`.*`: every value of a map or list."""


@dataclass(frozen=True, slots=True)
class Recursive:
    """The step `..`, which selects a value and all its descendants."""


@dataclass(frozen=True, slots=True)
class Value:
    """A literal: a number, a quoted string, true or false."""

    value: Any


@dataclass(frozen=True, slots=True)
class Index:
    """The step `[first:last:step]`, or `[first]` if `single` is set."""

    first: int | None
    last: int | None
    step: int | None = None
    single: bool = False


@dataclass(frozen=True, slots=True)
class Union:
    """The step `[a,b]`, which concatenates the results of several paths."""

    paths: tuple[Path, ...]


@dataclass(frozen=True, slots=True)
class Filter:
    """The step `[?(left compare right)]`. Without `compare`, selects the items for which `left` has a result."""

    left: Path
    compare: str = ""
    right: Path = ()


Step: TypeAlias = "Field | All | Recursive | Value | Index | Union | Filter"
Path: TypeAlias = "tuple[Step, ...]"
_COMPARE: dict[str, Callable[[Any, Any], bool]] = {
    "==": operator.eq, "!=": operator.ne, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge,
}  # fmt: skip


def evaluate_path(path: Path, values: Sequence[Any], *, strict: bool = False) -> list[Any]:
    """Evaluate `path` on `values`. With `strict`, a field that no value has is an error. Raises UsageError."""
    found = list(values)
    for step in path:
        before, found = found, _apply_step(step, found)
        if strict and before:
            _require_fields(step, before, found)
    return found


def _require_fields(step: Step, values: list[Any], found: list[Any]) -> None:
    if isinstance(step, Field) and not found:
        raise _mismatch_error(f"{step.name} is not found")
    if isinstance(step, Union):
        for path in step.paths:
            evaluate_path(path, values, strict=True)
    if isinstance(step, Filter) and step.compare:
        for item in (item for value in values for item in value):
            evaluate_path(step.left, [item], strict=True)


def _apply_step(step: Step, values: list[Any]) -> list[Any]:
    if isinstance(step, Value):
        return [step.value] * (1 if isinstance(step.value, str) else len(values))  # a text is there whatever was found before
    if isinstance(step, Union):
        return [each for path in step.paths for each in evaluate_path(path, values)]
    return [each for value in values for each in _apply_step_to_value(step, value)]


def _apply_step_to_value(step: Field | All | Recursive | Index | Filter, value: Any) -> list[Any]:
    """Return the results of a step for one value."""
    if isinstance(step, Field):
        return [value[step.name]] if isinstance(value, dict) and step.name in value else []
    if isinstance(step, All):
        return _list_children(value)
    if isinstance(step, Recursive):
        return _list_nested_containers(value)
    if isinstance(step, Index):
        return [] if value is None else _apply_index(step, value)
    return _apply_filter(step, value)


def _list_children(value: Any) -> list[Any]:
    if isinstance(value, dict):
        return [value[key] for key in sorted(value)]
    return list(value) if isinstance(value, list) else []


def _list_nested_containers(value: Any) -> list[Any]:
    inner = _list_children(value)
    return [value, *(each for one in inner for each in _list_nested_containers(one))] if inner else []


def _apply_index(step: Index, value: Any) -> list[Any]:
    if not isinstance(value, list):
        raise _mismatch_error(f"{_describe_type(value)} has no index")
    length = len(value)
    first = 0 if step.first is None else step.first + (length if step.first < 0 else 0)
    last = length if step.last is None else step.last
    if last < 0 or (last == 0 and step.single):
        last += length
    if first == last:
        return []
    if not 0 <= first < length or not 0 <= last <= length or first > last:
        raise _mismatch_error(f"[{'' if step.first is None else step.first}] is out of bounds: there are {length}")
    if step.step is not None and step.step <= 0:
        raise _mismatch_error("a step is above 0")
    return value[first : last : step.step or 1]


def _apply_filter(step: Filter, value: Any) -> list[Any]:
    if not isinstance(value, list):
        raise _mismatch_error(f"{_describe_type(value)} cannot be filtered")
    return [each for each in value if _matches_filter(step, each)]


def _matches_filter(step: Filter, each: Any) -> bool:
    left_values = evaluate_path(step.left, [each])
    if not step.compare:
        return bool(left_values)
    rights = evaluate_path(step.right, [each])
    if not left_values or not rights:
        return False
    if len(left_values) > 1 or len(rights) > 1:
        raise _mismatch_error("one thing is compared with one")
    left, right = left_values[0], rights[0]
    unlike = type(left) is not type(right) or isinstance(left, dict | list) or left is None
    if unlike or (isinstance(left, bool) and step.compare not in ("==", "!=")):
        raise _mismatch_error(f"{_describe_type(left)} and {_describe_type(right)} cannot be compared")
    return _COMPARE[step.compare](left, right)


def _describe_type(value: Any) -> str:
    names = {dict: "a map", list: "a list", str: "a text", bool: "a truth value", int: "a whole number", float: "a number"}
    return names.get(type(value), "nothing")


def _mismatch_error(why: str) -> UsageError:
    return UsageError(
        "kube/jsonpath-data", f"the JSONPath does not fit the data: {why}", hint="fill in `sloth kube get KIND NAME -o json`"
    )

"""Parses and checks the conditions of `wait --for=…` in kubectl's syntax: a condition, a JSONPath, creation or deletion.

The syntax is from the kubectl reference, `kubectl wait`. As in kubectl, a condition that was reported for an older generation of
the object is ignored.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

from sloth.errors import KubernetesError, UsageError
from sloth.kube.object_readiness import index_conditions
from sloth.kube.resource import Resource
from sloth.kube.wire import Object
from sloth.model.text_formatting import pluralize

Until: TypeAlias = str | Sequence[str] | Callable[[Object], bool]
"""`""`: ready (kstatus); `Ready`, `Ready=False`: that condition; `delete`: gone; what kubectl's `--for` takes;
a list, of which one is enough; or a function.
"""
READY, DELETE, CREATE = "ready", "delete", "create"
_HINT = "--for=delete, --for=create, --for=condition=Ready, --for=jsonpath='{.status.phase}'=Running"


@dataclass(frozen=True, slots=True)
class WaitCondition:
    """A parsed `--for` value. `word` is ready, delete, create, condition or jsonpath.

    `holds` tests an object, and `text` describes the condition for the user.
    """

    word: str
    text: str
    holds: Callable[[Object], bool] = lambda item: True


def parse_wait_condition(text: str) -> WaitCondition:
    """Parse the value of `--for`. An empty value means ready. Raises UsageError."""
    word, sign, rest = text.partition("=")
    word = word.strip().lower()
    if not text or (word == READY and not sign):
        return WaitCondition(READY, "is ready")
    if word in (DELETE, CREATE) and not sign:
        return WaitCondition(word, "is gone" if word == DELETE else "is there")
    if word == "condition" and rest:
        name, _, value = rest.partition("=")
        return WaitCondition(word, f"has condition {name}={value or 'True'}", lambda item: has_condition(item, rest))
    if word == "jsonpath" and rest:
        return _parse_jsonpath_condition(rest)
    raise UsageError("kube/wait-for", f"`{text}` is not a condition to wait for", hint=_HINT)


def _parse_jsonpath_condition(text: str) -> WaitCondition:
    """Parse `{.status.phase}=Running` or `.status.phase=Running`. Without a value, the field only has to exist."""
    from sloth.kube.workloads.jsonpath_template_renderer import parse_relaxed_path

    text = text.strip("'\"") if text[:1] == text[-1:] and text[:1] in "'\"" else text
    path, sign, value = _split_path_and_value(text)
    parts = parse_relaxed_path(path.strip("'\""))
    value = value.strip("'\"")

    def holds(item: Object) -> bool:
        found = _find_path_values(parts, item)
        if not sign:
            return bool(found)
        if len(found) > 1 or any(isinstance(each, dict | list) for each in found):
            raise UsageError(
                "kube/wait-for", f"{path} does not select a single value", hint="name one field, or leave =VALUE out"
            )
        from sloth.kube.workloads.jsonpath_template_renderer import format_value

        return bool(found) and format_value(found[0]) == value

    return WaitCondition("jsonpath", f"has {path}{sign}{value}", holds)


def _find_path_values(parts: Sequence[Any], item: Object) -> list[Any]:
    from sloth.kube.workloads.evaluate_jsonpath import evaluate_path

    return [value for part in parts if isinstance(part, tuple) for value in evaluate_path(part, [item])]


def _split_path_and_value(text: str) -> tuple[str, str, str]:
    """Split `text` into path, `=` and value at the first `=` outside brackets, since the path's filters may contain `=`."""
    depth = 0
    for at, letter in enumerate(text):
        depth += (letter in "{[(") - (letter in "}])")
        if letter == "=" and not depth:
            return text[:at], "=", text[at + 1 :]
    return text, "", ""


def holds(until: Until) -> Callable[[Object], bool]:
    """Return a function that tests whether an object meets `until`. Raises UsageError."""
    if callable(until):
        return until
    if not isinstance(until, str):
        checks = [holds(each) for each in until]
        return lambda item: any(check(item) for check in checks)
    if until.partition("=")[0].lower() in ("condition", "jsonpath", "create"):
        return parse_wait_condition(until).holds
    return lambda item: has_condition(item, until)


def has_condition(item: Object, wanted: str) -> bool:
    """Return whether the object has a condition such as `Ready` or `Ready=False`, ignoring case.

    A condition that was reported for an older generation does not count.
    """
    name, _, value = wanted.partition("=")
    found = next((each for key, each in index_conditions(item).items() if key.lower() == name.lower()), None)
    if found is None:
        return False
    seen = found.get("observedGeneration") or (item.get("status") or {}).get("observedGeneration")
    if seen is not None and seen < (item["metadata"].get("generation") or 0):
        return False
    return str(found.get("status", "")).lower() == (value or "True").lower()


def is_failed_job(item: Object | None) -> bool:
    """Return whether the object is a failed Job. Failure is final, so the Job cannot meet another condition later."""
    return (
        item is not None and (item.get("apiVersion"), item.get("kind")) == ("batch/v1", "Job") and has_condition(item, "Failed")
    )


def condition_not_met_error(
    left: Sequence[tuple[tuple[Resource, str, str], Object | None]], until: Until, seconds: float
) -> KubernetesError:
    """Return the error for the objects in `left`, which did not meet the condition within `seconds`."""
    lines = []
    for (resource, namespace, name), item in left:
        where = "/".join(part for part in (namespace, name) if part)
        lines.append(f"{resource.kind} {where}: {'not found' if item is None else _format_conditions(item)}")
    first, namespace, name = left[0][0]
    what = f"`{until}`" if not callable(until) else "the condition"
    why = "a Job has failed" if any(is_failed_job(item) for _, item in left) else f"timed out after {seconds:g} s"
    return KubernetesError(
        "kube/not-so",
        f"{why}: {what} is not true for {pluralize(len(left), 'object')}",
        detail="\n".join(lines),
        hint=f"sloth kube describe {first.plural} {name}{f' --namespace {namespace}' if namespace else ''}",
    )


def _format_conditions(item: Object) -> str:
    """Describe the object's conditions in one line."""
    words = [f"{name} is {each.get('status')}{_format_reason(each)}" for name, each in index_conditions(item).items()]
    return ", ".join(words) or "it has no conditions"


def _format_reason(condition: Object | object) -> str:
    reason = condition.get("reason") if isinstance(condition, dict) else ""
    return f" ({reason})" if reason else ""


def not_ready_error(lines: Sequence[str], first: tuple[Resource, str, str], count: int, seconds: float) -> KubernetesError:
    """Return the error for objects that are not ready after `seconds`. 0 means that an object failed before the timeout."""
    resource, namespace, name = first
    namespace_flag = f" --namespace {namespace}" if namespace else ""
    return KubernetesError(
        "kube/not-healthy",
        f"{f'not ready after {seconds:g} s' if seconds else 'failed or not ready'}: {pluralize(count, 'object')}",
        detail="\n".join(lines),
        hint=f"sloth kube describe {resource.singular or resource.plural}/{name}{namespace_flag}",
    )

"""Describes changes to an application's variables and resources.

The operation `app-configure` writes these changes into the application's entry in the spec.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any, Literal

from sloth.applications.application import DATABASE_URL, get_database_name, list_workers
from sloth.applications.variable_resolution import escape_for_pod_spec, has_reference
from sloth.fleet.plans.allowed_operations import Request
from sloth.fleet.plans.identify_app_workloads import AppWorkload
from sloth.fleet.plans.planned_change import refuse_change
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts
from sloth.model.change import RunOperation
from sloth.model.mask_guessable_secrets import note_member_words
from sloth.model.redaction import contains_mask, find_secrets
from sloth.model.secret import MASK
from sloth.model.spec import AddonSpec

Resource = Literal["cpu", "memory", "memoryLimit"]
RESOURCES: dict[Resource, tuple[str, str]] = {
    "cpu": ("requests", "cpu"),
    "memory": ("requests", "memory"),
    "memoryLimit": ("limits", "memory"),
}
_VARIABLE = re.compile(r"[A-Za-z_][-.A-Za-z0-9_]*")
# The characters that a spec refuses, or that the API server would drop, because it reads applied objects as YAML.
_NOT_TEXT = re.compile("[\0-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff\ufeff\ufffe\uffff]")
_KEY = re.compile(r"(?:workers\.(?P<worker>[^.]+)\.)?(?:env\.(?P<variable>.+)|(?P<resource>\w+))")


@dataclass(frozen=True, kw_only=True)
class SettingsChange:
    """New values for a whole application, or for one of its workers. Null removes a value from the entry."""

    worker: str = ""
    variables: dict[str, str | None] = field(default_factory=dict)
    resources: dict[Resource, str | None] = field(default_factory=dict)


def looks_secret(name: str, value: object) -> bool:
    """Return whether the name or the form of a variable suggests a secret."""
    return any(find_secrets({name: value}))


def build_configure_operation(application: str, change: SettingsChange) -> RunOperation:
    """Return the operation for a change. Raises UsageError, which quotes no value."""
    prefix = f"workers.{change.worker}." if change.worker else ""
    texts: dict[str, str | None] = {f"{prefix}{key}": amount for key, amount in change.resources.items()}
    for name, value in change.variables.items():
        _check_variable(name, value)
        escaped = name.replace(".", "\\.")
        # In quotes, `--set` never takes a value for a number, a map or a reference.
        texts[f"{prefix}env.{escaped}"] = None if value is None else json.dumps(escape_for_pod_spec(value), ensure_ascii=False)
    settings = [f"{key}={text}" for key, text in texts.items() if text is not None]
    removals = [key for key, text in texts.items() if text is None]
    return RunOperation(verb="app-configure", values={"name": application, "settings": settings, "removals": removals})


def _check_variable(name: str, value: str | None) -> None:
    if not _VARIABLE.fullmatch(name):
        raise refuse_change("the name of a variable has only letters, digits, `_`, `-` and `.`, and starts with a letter or `_`")
    if value is None:
        return
    if _NOT_TEXT.search(value) or contains_mask(value):
        raise refuse_change(f"the value of {name} has a placeholder for a secret, or a control character")
    if looks_secret(name, value):
        error = refuse_change(f"{name} looks like a secret, and the spec would store it as plain text")
        error.hint = "put the variable into the entry's `envFile` or `secrets`, then run `sloth up`"
        raise error


def unescape_value(value: str) -> str:
    """Return the text that a container gets for a variable: Kubernetes reads `$$` as `$`."""
    return value.replace("$$", "$")


def get_app_container(workload: Map) -> Object:
    """Return the first container of a Deployment or CronJob, or nothing if the object is malformed."""
    spec = part(workload, "spec")
    spec = part(part(spec, "jobTemplate"), "spec") or spec
    containers: list[Any] = list(parts(part(part(spec, "template"), "spec"), "containers"))
    return containers[0] if containers else {}


def find_settings_change(found: AppWorkload, before: Object, after: Object) -> SettingsChange | None:
    """Return the difference between two versions of a workload, if the entry can express all of that difference."""
    (old_rest, old_env, old_amounts), (new_rest, new_env, new_amounts) = _split_settings(before), _split_settings(after)
    changed = {name: new_env.get(name) for name in {**old_env, **new_env} if old_env.get(name) != new_env.get(name)}
    resources = {key: None if new is None else str(new) for key, new in new_amounts.items() if new != old_amounts[key]}
    is_text = all(
        item.keys() <= {"name", "value"} and isinstance(item.get("value", ""), str) for item in changed.values() if item
    )
    if old_rest != new_rest or not is_text or not (changed or resources):
        return None
    variables = {name: item.get("value", "") if item else None for name, item in changed.items()}
    if any(has_reference(str(old_env.get(name, {}).get("value"))) for name in changed):  # it would become literal text
        return None
    return SettingsChange(worker=found.key if found.role == "worker" else "", variables=variables, resources=resources)


def _split_settings(workload: Object) -> tuple[Object, dict[str, Map], dict[Resource, object]]:
    """Separate the variables and resources from a copy of a workload."""
    rest = deepcopy(workload)
    container = get_app_container(rest)
    items = ({key: value for key, value in item.items() if value is not None} for item in parts(container, "env"))
    variables: dict[str, Map] = {str(item.get("name")): item for item in items}
    resources = {bound: dict(part(part(container, "resources"), bound)) for bound in ("requests", "limits")}
    amounts = {key: resources[bound].pop(name, None) for key, (bound, name) in RESOURCES.items()}
    container.update(env=None, resources={**part(container, "resources"), **resources})
    return rest, variables, amounts


def list_new_values(request: Request) -> Iterator[tuple[str, str, str, str | None]]:
    """Yield the worker, the variable or else the resource, and the new value of each setting of the request.

    `build_configure_operation` writes these settings.
    """
    settings = (setting.partition("=")[::2] for setting in request.values.settings)
    for key, text in (*settings, *((key, None) for key in request.values.removals)):
        found = _KEY.fullmatch(key)
        assert found  # noqa: S101  the table of operations has checked it
        variable = (found["variable"] or "").replace("\\.", ".")
        yield found["worker"] or "", variable, found["resource"] or "", json.loads(text) if variable and text else text


def describe_settings(entry: AddonSpec, request: Request, secret_names: Collection[str]) -> list[str]:
    """Return a line for each new value. Refuses a change that would hide a secret or have no effect. Raises UsageError."""
    workers, lines = list_workers(entry.values), []
    for worker, variable, resource, new in list_new_values(request):
        if worker and worker not in workers:
            raise refuse_change(f"{entry.name} has no worker {worker} in the spec", f"workers: {', '.join(workers) or 'none'}")
        own, name = workers[worker] if worker else entry.values, variable or resource
        old, shared = (part(values, "env").get(name) if variable else values.get(name) for values in (own, entry.values))
        is_reference = isinstance(shared if old is None else old, Mapping)
        if variable in secret_names and (new is not None or old is None):
            raise refuse_change(f"{name} is a secret variable of {entry.name}", "change it in the entry's `envFile` or `secrets`")
        if new is not None and (is_reference or (name == DATABASE_URL and old is None and get_database_name(entry))):
            raise refuse_change(f"{name} comes from the database of {entry.name}", "to replace the reference, edit the spec")
        if name == "PORT" and not worker and old is None and entry.values.get("port"):
            raise refuse_change(f"PORT comes from the value `port` of {entry.name}", "to change the port, edit the spec")
        subject = f"the worker {worker}" if worker else entry.name
        if new is None and old is None:
            detail = "the worker inherits it from the application" if shared is not None else "only the running pods have it"
            raise refuse_change(f"the spec does not set {name} for {subject}, so it cannot be removed there", detail)
        lines.append(f"{name} of {subject}: {_format_setting_value(name, old)} → {_format_setting_value(name, new)}")
    return lines


def _format_setting_value(name: str, value: object) -> str:
    if value is None:
        return "(none)"
    if looks_secret(name, value):
        return MASK
    note_member_words([value])  # a mask in a member's own text would confirm a guess at a secret
    return json.dumps(value, ensure_ascii=False)

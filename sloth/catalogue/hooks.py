"""Runs the hooks of a chart as Helm does (helm/helm, pkg/action/hooks.go; helm.sh/docs/topics/charts_hooks)."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from sloth.catalogue.apply_set import delete_object, retry_until_admitted
from sloth.catalogue.namespaces import SharedNamespace, is_namespace
from sloth.catalogue.placement import DEFINITION, look_up, name_of
from sloth.catalogue.source import Object, Say
from sloth.errors import KubernetesError
from sloth.model.limits import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

HOOK = "helm.sh/hook"
SECONDS = 300.0  # for each hook; Helm's default
_EVERY = 0.25  # seconds between two looks
_BEFORE, _SUCCEEDED, _FAILED = "before-hook-creation", "hook-succeeded", "hook-failed"
_RUNNING = ("batch/v1/Job", "v1/Pod")
_WITH_DATA = ("v1/Namespace", "v1/PersistentVolumeClaim")


def events_of(item: Object) -> list[str]:
    """When it runs; nothing for an object that is no hook."""
    return _words(item, HOOK)


def policies_of(item: Object) -> list[str]:
    """When it is deleted."""
    return _words(item, "helm.sh/hook-delete-policy") or [_BEFORE]


def weight_of(item: Object) -> int:
    try:
        return int(_annotation(item, "helm.sh/hook-weight"))
    except ValueError:
        return 0


def _annotation(item: Object, name: str) -> str:
    return str((item["metadata"].get("annotations") or {}).get(name) or "")


def _words(item: Object, name: str) -> list[str]:
    return [word.strip().lower() for word in _annotation(item, name).split(",") if word.strip()]


def hooks_for(event: str, hooks: Iterable[Object]) -> list[Object]:
    """Those of one event, in the order in which they run. Helm has sorted them by kind already."""
    return sorted((each for each in hooks if event in events_of(each)), key=lambda each: (weight_of(each), name_of(each)))


def run_hooks(addon: str, event: str, hooks: Sequence[Object], client: Client, say: Say) -> None:
    """One after the other; Jobs and Pods must succeed. Raises KubernetesError, ApiError."""
    done: list[Object] = []
    for hook in hooks_for(event, hooks):
        say(f"{addon}: {event} hook {hook['kind']} {name_of(hook)}")
        (live,) = look_up([hook], client)
        if live and _resource(hook) in _WITH_DATA and not live["metadata"].get("deletionTimestamp"):
            # Helm would delete it first, with the data of an earlier installation or of others.
            if is_namespace(hook):
                SharedNamespace(hook, live).complete(client)
            continue
        if live and _resource(hook) in _RUNNING and events_of(live) and _why_failed(live):
            _delete(hook, client)  # whatever its policy: it would fail every later run
        _delete_by_policy(hook, _BEFORE, client)
        created = _create(hook, client)
        if why := _wait_for_end(created, client):
            _delete_by_policy(created, _FAILED, client)
            for each in done:
                _delete_by_policy(each, _SUCCEEDED, client)
            raise _hook_failed(addon, event, created, why)
        done.append(created)
    for each in reversed(done):
        _delete_by_policy(each, _SUCCEEDED, client)


def _resource(item: Object) -> str:
    return f"{item['apiVersion']}/{item['kind']}"


def _create(hook: Object, client: Client) -> Object:
    """The hook with the name that it has now."""
    create = client.apply if hook["metadata"].get("name") else client.create
    created = retry_until_admitted(lambda _: create(hook))
    if hook["kind"] == DEFINITION:
        client.wait(_resource(hook), name_of(hook), until="Established", seconds=stretched(SECONDS), every=_EVERY)
    return {**hook, "metadata": {**hook["metadata"], "name": created["metadata"]["name"]}}


def _wait_for_end(hook: Object, client: Client) -> str:
    """Why it failed, or nothing. A Job that is gone has ended: it had a time to live."""
    from sloth.kube.threads import sleep

    if _resource(hook) not in _RUNNING:
        return ""
    target = (client.resource(_resource(hook)), hook["metadata"]["namespace"], name_of(hook))
    seconds = stretched(SECONDS)
    for _ in range(round(seconds / _EVERY) + 1):
        (live,) = client.look_up([target])
        if live is None:
            return "" if "ttlSecondsAfterFinished" in hook["spec"] else "it was deleted"
        status = live.get("status") or {}
        if "Complete" in _conditions(status) or status.get("phase") == "Succeeded":
            return ""
        if why := _why_failed(live):
            return why
        sleep(_EVERY)
    return f"timed out after {seconds:g} s"


def _conditions(status: Object) -> dict[str, Object]:
    return {each["type"]: each for each in status.get("conditions") or () if each["status"] == "True"}


def _why_failed(live: Object) -> str:
    """Nothing for a Job or Pod that has not failed."""
    status = live.get("status") or {}
    condition = _conditions(status).get("Failed", {})
    if condition or status.get("phase") == "Failed":
        return str(condition.get("message") or status.get("message") or "it failed")
    return ""


def _delete_by_policy(hook: Object, policy: str, client: Client) -> None:
    """Definitions are never deleted: all their objects would go too."""
    if hook["metadata"].get("name") and policy in policies_of(hook) and hook["kind"] != DEFINITION:
        _delete(hook, client)


def _delete(hook: Object, client: Client) -> None:
    target = (_resource(hook), name_of(hook), hook["metadata"].get("namespace"))
    delete_object(client, *target)
    client.wait(*target, until="delete", seconds=stretched(SECONDS), every=_EVERY)


def _hook_failed(addon: str, event: str, hook: Object, why: str) -> KubernetesError:
    namespace = hook["metadata"]["namespace"]
    events = f"sloth kube get events --namespace {namespace}"
    logs = f"sloth kube logs {hook['kind'].lower()}/{name_of(hook)} --namespace {namespace}"
    return KubernetesError(
        "addons/hook-failed",
        f"{addon}: the {event} hook {hook['kind']} {name_of(hook)} failed",
        detail=why,
        hint=events if _FAILED in policies_of(hook) else logs,
    )

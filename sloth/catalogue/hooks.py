"""Runs the hooks of a chart as Helm does (helm/helm, pkg/action/hooks.go; helm.sh/docs/topics/charts_hooks)."""

from __future__ import annotations

import re
import time
from collections.abc import Iterable, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING

from sloth.catalogue.apply_set import HELM, delete_object, retry_until_admitted
from sloth.catalogue.consent import Consent
from sloth.catalogue.generated import list_values
from sloth.catalogue.guard import describe_narrowing, is_volume, rate_loss
from sloth.catalogue.helm_storage import find_other_releases
from sloth.catalogue.hook_pods import find_problems
from sloth.catalogue.namespaces import SharedNamespace, is_namespace
from sloth.catalogue.placement import DEFINITION, Identity, identify, look_up, name_of
from sloth.catalogue.refusals import explain_refusal
from sloth.catalogue.release_identity import ReleaseIdentity
from sloth.catalogue.render import LABEL, RELEASE_NAME
from sloth.catalogue.source import Object, Say
from sloth.errors import KubernetesError
from sloth.kube.applying.difference import is_secret
from sloth.kube.losses import Write, find_all_losses
from sloth.kube.losses.objects import is_custom
from sloth.kube.losses.writers import find_writers
from sloth.kube.merge_patch import patched
from sloth.kube.resource import title_of
from sloth.kube.secret_data import as_stored
from sloth.model.addon_plan import AddonLoss
from sloth.model.event import Activity
from sloth.model.limits import stretched
from sloth.model.program_output import quote_output

if TYPE_CHECKING:
    from sloth.kube import Client

HOOK = "helm.sh/hook"
SECONDS = 300.0  # for each hook; Helm's default
_QUIET = 15.0  # seconds before problems of its pods are reported: some pass by themselves
_WATCH = 2.0  # seconds of one request: Ctrl-C ends a run only between two
_EVERY = 0.25  # seconds between two looks
_BEFORE, _SUCCEEDED, _FAILED = "before-hook-creation", "hook-succeeded", "hook-failed"
_RUNNING = ("batch/v1/Job", "v1/Pod")
_ATTEMPT = "sloth.dev/hook-of"  # annotation of a Job or Pod: the event and the inputs for which it runs


@dataclass(frozen=True)
class HookRun:
    """The settings for running a release's hooks. `inputs` is the digest from the revision's state.

    `timeout` is the limit for each hook in seconds, or 0 for the default.
    """

    release: ReleaseIdentity
    inputs: str
    timeout: float = 0.0

    def name_attempt(self, event: str, position: int) -> str:
        return f"{self.release.title} {event} {position} {self.inputs[:16]}"


def events_of(item: Object) -> list[str]:
    """Return the events on which a hook runs, or nothing for an object that is not a hook."""
    return _words(item, HOOK)


def policies_of(item: Object) -> list[str]:
    """Return the policies that say when a hook is deleted."""
    return _words(item, "helm.sh/hook-delete-policy") or [_BEFORE]


def weight_of(item: Object) -> int:
    """Parse a hook's weight as Go parses a number. Any other text gives 0."""
    text = _annotation(item, "helm.sh/hook-weight")
    return int(text) if re.fullmatch(r"[-+]?[0-9]{1,18}", text) else 0


def _annotation(item: Object, name: str) -> str:
    return str((item["metadata"].get("annotations") or {}).get(name) or "")


def _words(item: Object, name: str) -> list[str]:
    return [word.strip().lower() for word in _annotation(item, name).split(",") if word.strip()]


def hooks_for(event: str, hooks: Iterable[Object]) -> list[Object]:
    """Return the hooks of one event, in the order in which they run. Helm has already sorted them by kind."""
    found = [each for each in hooks if event in events_of(each)]
    return sorted(found, key=lambda each: (weight_of(each), each["metadata"].get("name") or ""))


def name_hooks(hooks: Iterable[Object]) -> str:
    """Format the hooks as a list such as `Job migrate, Secret key`."""
    return ", ".join(dict.fromkeys(f"{each['kind']} {name_of(each)}" for each in hooks))


@dataclass(frozen=True)
class Replacements:
    """What happens to existing objects that have the same names as hooks. Helm would delete them all."""

    staying: set[Identity]  # are used as they are
    losses: list[AddonLoss]  # by replacing the others


def judge_replacements(release: ReleaseIdentity, hooks: Sequence[Object], client: Client) -> Replacements:
    """Find what running these hooks would destroy, and which hooks can use the existing object instead."""
    pairs = zip(hooks, look_up(hooks, client), strict=True)
    existing = [(hook, live) for hook, live in pairs if live and not live["metadata"].get("deletionTimestamp")]
    staying = {identify(hook) for hook, _ in existing if is_namespace(hook)}  # others may live there
    existing = [(hook, live) for hook, live in existing if identify(hook) not in staying]
    judged = client.run(
        find_all_losses([_describe_write(hook, live) for hook, live in existing], managers=(client.manager, *HELM))
    )
    owners = _find_other_owners(release, [live for _, live in existing], client)
    found = []
    for (hook, live), losses in zip(existing, judged, strict=True):
        rated = [rate_loss(loss, live, client) for loss in losses]
        if is_secret(live) and not _is_from_chart(release, live):  # field managers do not tell addons and releases apart
            rated = [replace(loss, needs="lose-volumes") for loss in rated]
        owner = owners.get(identify(live))
        if owner:
            rated.append(_describe_takeover(live, owner))
        has_its_values = bool(owner or is_secret(hook)) and _has_content_of(hook, live)
        if is_volume(live, losses) or (has_its_values and any(loss.needs for loss in rated)):
            staying.add(identify(hook))
        else:
            found += [*rated, *describe_narrowing(live, hook)]
    for hook in hooks:  # each by itself, as they run one after the other
        writers = client.run(find_writers([Write("create", hook)]))
        found += [rate_loss(loss, hook, client) for loss in writers]
    return Replacements(staying, list(dict.fromkeys(found)))


def _find_other_owners(release: ReleaseIdentity, objects: Sequence[Object], client: Client) -> dict[Identity, str]:
    """Return the other addon or release that owns each live object. Skip CRDs, which are shared, and finished Jobs."""
    objects = [live for live in objects if live["kind"] != DEFINITION and not _has_ended(live)]
    owners = find_other_releases(release, list(filter(events_of, objects)), client)
    for live in objects:
        addon = (live["metadata"].get("labels") or {}).get(LABEL)
        owner = addon or _annotation(live, RELEASE_NAME)
        if owner and addon != release.addon and not release.owns(live):
            owners[identify(live)] = owner
    return owners


def _has_ended(live: Object) -> bool:
    return _resource(live) in _RUNNING and (_has_succeeded(live) or bool(_why_failed(live)))


def _has_content_of(hook: Object, live: Object) -> bool:
    """Return whether the live object can serve in place of the hook."""
    if is_secret(hook):
        return list_values([hook]).items() <= list_values([live]).items()
    content = {key: value for key, value in hook.items() if key != "metadata"}
    return _resource(hook) not in _RUNNING and bool(patched(live, content) == live)


def _describe_takeover(live: Object, owner: str) -> AddonLoss:
    kind, namespace, name = identify(live)
    holds_data = kind in ("Secret", "ConfigMap") or is_custom(live)
    text = f"{title_of(live)} belongs to {owner}, and a hook of the same name replaces it"
    return AddonLoss(kind=kind, namespace=namespace, name=name, text=text, needs="lose-volumes" if holds_data else "yes")


def _is_from_chart(release: ReleaseIdentity, live: Object) -> bool:
    """Return whether an object was created as a hook, or as a member of this addon."""
    return bool(events_of(live)) or (live["metadata"].get("labels") or {}).get(LABEL) == release.addon or release.owns(live)


def _describe_write(hook: Object, live: Object) -> Write:
    if hook["kind"] == DEFINITION:
        return Write("change", live, patched(live, hook))
    return Write("delete", live) if _SUCCEEDED in policies_of(hook) else Write("force-replace", live, hook)


def find_running_hook(run: HookRun, event: str, hooks: Sequence[Object], client: Client) -> tuple[int, Object] | None:
    """Return position and live object of the hook that an earlier attempt with the same inputs has left running."""
    for position, hook in enumerate(hooks_for(event, hooks)):
        if _resource(hook) not in _RUNNING:
            continue
        meta = hook["metadata"]
        candidates = look_up([hook], client) if meta.get("name") else client.list(_resource(hook), meta["namespace"])
        for live in filter(None, candidates):
            is_same_attempt = _annotation(live, _ATTEMPT) == run.name_attempt(event, position)
            if is_same_attempt and _can_continue(run.release.addon, _named_like(live, hook), live, client):
                return position, live
    return None


def run_hooks(run: HookRun, event: str, hooks: Sequence[Object], client: Client, say: Say, *, consent: Consent) -> None:
    """Run the hooks of `event` in sequence. Jobs and Pods must succeed. Raises KubernetesError, UsageError, ApiError.

    A hook that is still running is awaited, and those before it are not repeated: it may be using their objects.
    """
    addon = run.release.addon
    hooks = hooks_for(event, hooks)
    replacements = judge_replacements(run.release, hooks, client)
    consent.announce(addon, replacements.losses, say)
    start, running = find_running_hook(run, event, hooks, client) or (0, None)
    done = [hook for hook in hooks[:start] if identify(hook) not in replacements.staying]
    for position, hook in enumerate(hooks[start:], start):
        say(Activity(f"{addon}: {event} hook {hook['kind']} {name_of(hook)}"))
        (live,) = look_up([hook], client)
        if running and position == start:
            say(Activity(f"{addon}: waiting for {title_of(running)}, which an earlier run has started"))
            live = running
        elif live and identify(hook) in replacements.staying:
            if is_namespace(hook):
                SharedNamespace(hook, live).complete(client)
            continue
        else:
            if live and _resource(hook) in _RUNNING and events_of(live) and not _can_continue(addon, hook, live, client):
                _delete(hook, client)  # whatever its policy: it cannot run again, nor be changed
            _delete_by_policy(hook, _BEFORE, client)
            live = _create(addon, _with_attempt(hook, run.name_attempt(event, position)), client)
        created = _named_like(live, hook)
        why = _wait_for_end(live, client, partial(_report, say, addon, created), stretched(run.timeout or SECONDS))
        if why:
            _delete_by_policy(created, _FAILED, client)
            for each in done:
                _delete_by_policy(each, _SUCCEEDED, client)
            raise _hook_failed(addon, event, created, why)
        done.append(created)
    for each in reversed(done):
        _delete_by_policy(each, _SUCCEEDED, client)


def _named_like(live: Object, hook: Object) -> Object:
    return {**hook, "metadata": {**hook["metadata"], "name": name_of(live)}}


def _with_attempt(hook: Object, attempt: str) -> Object:
    if _resource(hook) not in _RUNNING:
        return hook
    return {**hook, "metadata": {**hook["metadata"], "annotations": {**hook["metadata"]["annotations"], _ATTEMPT: attempt}}}


def _resource(item: Object) -> str:
    return f"{item['apiVersion']}/{item['kind']}"


def _report(say: Say, addon: str, hook: Object, problem: str) -> None:
    say(Activity(f"{addon}: still waiting for {hook['kind']} {name_of(hook)}: {quote_output(problem)}"))


def _can_continue(addon: str, hook: Object, live: Object, client: Client) -> bool:
    """Return whether the Job or Pod of an earlier run is still running and can be reused for `hook`."""
    from sloth.kube import ApiError
    from sloth.kube.applying.manifests import Manifest, for_apply

    if _has_ended(live) or live["metadata"].get("deletionTimestamp"):
        return False
    try:
        client.apply(for_apply(Manifest(hook, addon)).object, dry_run=True)
    except ApiError as error:
        return error.status != HTTPStatus.UNPROCESSABLE_ENTITY  # other refusals come again, and are explained then
    return True


def _create(addon: str, hook: Object, client: Client) -> Object:
    """Create the hook, and return the server's object."""
    from sloth.kube.applying.manifests import Manifest, for_apply

    create = client.apply if hook["metadata"].get("name") else client.create
    try:
        created = retry_until_admitted(lambda _: create(as_stored(for_apply(Manifest(hook, addon)).object)))
    except KubernetesError as error:
        raise explain_refusal(addon, error, hook, confidential=True) from None
    if hook["kind"] == DEFINITION:
        client.wait(_resource(hook), name_of(hook), until="Established", seconds=stretched(SECONDS), every=_EVERY)
    return created


def _wait_for_end(live: Object, client: Client, report: Say, seconds: float) -> str:
    """Wait until the hook ends, and return why it failed, or "". Meanwhile, pass each problem of its pods to `report` once."""
    if _resource(live) not in _RUNNING:
        return ""
    start, version = time.monotonic(), live["metadata"]["resourceVersion"]
    reported: list[str] = []
    while True:
        latest, version = _watch(live, version, client)
        if latest is None:
            return "it was deleted"
        if _has_succeeded(live := latest):
            return ""
        waited = time.monotonic() - start
        if why := _why_failed(live) or (f"timed out after {seconds:g} s" if waited >= seconds else ""):
            return "\n".join([why, *find_problems(live, client)])
        for each in find_problems(live, client) if waited >= _QUIET else ():
            if each not in reported:
                reported.append(each)
                report(each)


def _watch(live: Object, version: str, client: Client) -> tuple[Object | None, str]:
    """Watch a hook until it ends or a short time has passed. Return the object and the resource version from which to continue.

    The object is None if it was deleted before it ended.

    Only a watch sees how a Job ends that is deleted at once, by `ttlSecondsAfterFinished: 0`.
    """
    from sloth.kube import ApiError

    seconds, fields = stretched(_WATCH), f"metadata.name={name_of(live)}"
    events = client.watch(_resource(live), live["metadata"]["namespace"], fields=fields, seconds=seconds, version=version)
    try:
        with closing(events):
            for event in events:
                live, version = event.object, event.object["metadata"]["resourceVersion"]
                if _has_ended(live):
                    break
                if event.type == "DELETED":
                    return None, ""
    except ApiError as error:
        if error.status != HTTPStatus.GONE or not version:
            raise
        return look_up([live], client)[0], ""  # it has not changed for a long time
    return live, version


def _conditions(status: Object) -> dict[str, Object]:
    return {each["type"]: each for each in status.get("conditions") or () if each["status"] == "True"}


def _has_succeeded(live: Object) -> bool:
    status = live.get("status") or {}
    return "Complete" in _conditions(status) or status.get("phase") == "Succeeded"


def _why_failed(live: Object) -> str:
    """Return why a Job or Pod failed, or "" if it has not failed."""
    status = live.get("status") or {}
    condition = _conditions(status).get("Failed", {})
    if condition or status.get("phase") == "Failed":
        return str(condition.get("message") or status.get("message") or status.get("reason") or "its phase is Failed")
    return ""


def _delete_by_policy(hook: Object, policy: str, client: Client) -> None:
    """Delete the hook if it has the delete policy `policy`. CRDs are never deleted, because all their objects would be too."""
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
        detail=quote_output(why),
        hint=events if _FAILED in policies_of(hook) else logs,
    )

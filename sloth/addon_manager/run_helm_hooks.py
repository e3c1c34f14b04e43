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

from sloth.addon_manager.apply_set import HELM, delete_object, retry_until_admitted
from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.data_loss_guard import classify_loss, describe_removed_crd_fields, is_volume
from sloth.addon_manager.decode_helm_release_secrets import find_other_hook_owners
from sloth.addon_manager.diagnose_hook_pods import find_problems
from sloth.addon_manager.explain_rejected_objects import reword_api_rejection
from sloth.addon_manager.find_chart_generated_secrets import list_secret_values
from sloth.addon_manager.helm_release_ownership import ReleaseIdentity
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.namespaces import SharedNamespace, is_namespace
from sloth.addon_manager.object_lookup import CRD_KIND, Identity, fetch_live_objects, get_object_identity, name_of
from sloth.addon_manager.render_manifest_templates import LABEL, RELEASE_NAME
from sloth.errors import KubernetesError
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.losses import Write, find_all_losses
from sloth.kube.losses.concurrent_pvc_writers import find_second_writers
from sloth.kube.losses.object_properties import is_custom
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.resource import format_object_title
from sloth.model.addon_plan import AddonLoss
from sloth.model.progress_event_types import Activity
from sloth.model.timeout_factor import stretched
from sloth.model.withhold_program_output import quote_output

if TYPE_CHECKING:
    from sloth.kube import Client

HOOK = "helm.sh/hook"
HOOK_TIMEOUT = 300.0  # for each hook; Helm's default
_QUIET = 15.0  # seconds before problems of its pods are reported: some pass by themselves
_WATCH = 2.0  # seconds of one request: Ctrl-C ends a run only between two
_EVERY = 0.25  # seconds between two looks
_BEFORE, _SUCCEEDED, _FAILED = "before-hook-creation", "hook-succeeded", "hook-failed"
_RUNNABLE_KINDS = ("batch/v1/Job", "v1/Pod")
_ATTEMPT = "sloth.dev/hook-of"  # annotation of a Job or Pod: the event and the inputs for which it runs


@dataclass(frozen=True)
class HookRun:
    """The settings for running a release's hooks. `inputs` is the digest from the revision's state.

    `timeout` is the limit for each hook in seconds, or 0 for the default.
    """

    release: ReleaseIdentity
    inputs: str
    timeout: float = 0.0

    def format_attempt_id(self, event: str, position: int) -> str:
        return f"{self.release.title} {event} {position} {self.inputs[:16]}"


def list_hook_events(item: Object) -> list[str]:
    """Return the events on which a hook runs, or nothing for an object that is not a hook."""
    return _split_annotation(item, HOOK)


def list_delete_policies(item: Object) -> list[str]:
    """Return the policies that say when a hook is deleted."""
    return _split_annotation(item, "helm.sh/hook-delete-policy") or [_BEFORE]


def parse_hook_weight(item: Object) -> int:
    """Parse a hook's weight as Go parses a number. Any other text gives 0."""
    text = _get_annotation(item, "helm.sh/hook-weight")
    return int(text) if re.fullmatch(r"[-+]?[0-9]{1,18}", text) else 0


def _get_annotation(item: Object, name: str) -> str:
    return str((item["metadata"].get("annotations") or {}).get(name) or "")


def _split_annotation(item: Object, name: str) -> list[str]:
    return [word.strip().lower() for word in _get_annotation(item, name).split(",") if word.strip()]


def select_hooks(event: str, hooks: Iterable[Object]) -> list[Object]:
    """Return the hooks of one event, in the order in which they run. Helm has already sorted them by kind."""
    found = [each for each in hooks if event in list_hook_events(each)]
    return sorted(found, key=lambda each: (parse_hook_weight(each), each["metadata"].get("name") or ""))


def format_hook_names(hooks: Iterable[Object]) -> str:
    """Format the hooks as a list such as `Job migrate, Secret key`."""
    return ", ".join(dict.fromkeys(f"{each['kind']} {name_of(each)}" for each in hooks))


@dataclass(frozen=True)
class Replacements:
    """The effect of running hooks on existing objects that have the same names. Helm would delete all such objects."""

    staying: set[Identity]  # are used as they are
    losses: list[AddonLoss]  # by replacing the others


def assess_hook_replacements(release: ReleaseIdentity, hooks: Sequence[Object], client: Client) -> Replacements:
    """Find what running these hooks would destroy, and which hooks can use the existing object instead."""
    pairs = zip(hooks, fetch_live_objects(hooks, client), strict=True)
    existing = [(hook, live) for hook, live in pairs if live and not live["metadata"].get("deletionTimestamp")]
    staying = {get_object_identity(hook) for hook, _ in existing if is_namespace(hook)}  # others may live there
    existing = [(hook, live) for hook, live in existing if get_object_identity(hook) not in staying]
    judged = client.run(
        find_all_losses([_plan_hook_write(hook, live) for hook, live in existing], managers=(client.manager, *HELM))
    )
    owners = _find_other_owners(release, [live for _, live in existing], client)
    found = []
    for (hook, live), losses in zip(existing, judged, strict=True):
        rated = [classify_loss(loss, live, client) for loss in losses]
        if is_secret(live) and not _is_from_chart(release, live):  # field managers do not tell addons and releases apart
            rated = [replace(loss, needs="lose-volumes") for loss in rated]
        owner = owners.get(get_object_identity(live))
        if owner:
            rated.append(_describe_takeover(live, owner))
        has_its_values = bool(owner or is_secret(hook)) and _can_substitute_for_hook(hook, live)
        if is_volume(live, losses) or (has_its_values and any(loss.needs for loss in rated)):
            staying.add(get_object_identity(hook))
        else:
            found += [*rated, *describe_removed_crd_fields(live, hook)]
    for hook in hooks:  # each by itself, as they run one after the other
        writers = client.run(find_second_writers([Write("create", hook)]))
        found += [classify_loss(loss, hook, client) for loss in writers]
    return Replacements(staying, list(dict.fromkeys(found)))


def _find_other_owners(release: ReleaseIdentity, objects: Sequence[Object], client: Client) -> dict[Identity, str]:
    """Return the other addon or release that owns each live object. Skip CRDs, which are shared, and finished Jobs."""
    objects = [live for live in objects if live["kind"] != CRD_KIND and not _has_ended(live)]
    owners = find_other_hook_owners(release, list(filter(list_hook_events, objects)), client)
    for live in objects:
        addon = (live["metadata"].get("labels") or {}).get(LABEL)
        owner = addon or _get_annotation(live, RELEASE_NAME)
        if owner and addon != release.addon and not release.owns(live):
            owners[get_object_identity(live)] = owner
    return owners


def _has_ended(live: Object) -> bool:
    return _format_resource_type(live) in _RUNNABLE_KINDS and (_has_succeeded(live) or bool(_get_failure_reason(live)))


def _can_substitute_for_hook(hook: Object, live: Object) -> bool:
    """Return whether the live object can serve in place of the hook."""
    if is_secret(hook):
        return list_secret_values([hook]).items() <= list_secret_values([live]).items()
    content = {key: value for key, value in hook.items() if key != "metadata"}
    return _format_resource_type(hook) not in _RUNNABLE_KINDS and bool(apply_merge_patch(live, content) == live)


def _describe_takeover(live: Object, owner: str) -> AddonLoss:
    kind, namespace, name = get_object_identity(live)
    holds_data = kind in ("Secret", "ConfigMap") or is_custom(live)
    text = f"{format_object_title(live)} belongs to {owner}, and a hook of the same name replaces it"
    return AddonLoss(kind=kind, namespace=namespace, name=name, text=text, needs="lose-volumes" if holds_data else "yes")


def _is_from_chart(release: ReleaseIdentity, live: Object) -> bool:
    """Return whether an object was created as a hook, or as a member of this addon."""
    return (
        bool(list_hook_events(live)) or (live["metadata"].get("labels") or {}).get(LABEL) == release.addon or release.owns(live)
    )


def _plan_hook_write(hook: Object, live: Object) -> Write:
    if hook["kind"] == CRD_KIND:
        return Write("change", live, apply_merge_patch(live, hook))
    return Write("delete", live) if _SUCCEEDED in list_delete_policies(hook) else Write("force-replace", live, hook)


def find_running_hook(run: HookRun, event: str, hooks: Sequence[Object], client: Client) -> tuple[int, Object] | None:
    """Return position and live object of the hook that an earlier attempt with the same inputs has left running."""
    for position, hook in enumerate(select_hooks(event, hooks)):
        if _format_resource_type(hook) not in _RUNNABLE_KINDS:
            continue
        meta = hook["metadata"]
        candidates = (
            fetch_live_objects([hook], client)
            if meta.get("name")
            else client.list(_format_resource_type(hook), meta["namespace"])
        )
        for live in filter(None, candidates):
            is_same_attempt = _get_annotation(live, _ATTEMPT) == run.format_attempt_id(event, position)
            if is_same_attempt and _can_resume_hook(run.release.addon, _with_live_name(live, hook), live, client):
                return position, live
    return None


def run_hooks(run: HookRun, event: str, hooks: Sequence[Object], client: Client, say: Say, *, consent: Consent) -> None:
    """Run the hooks of `event` in sequence. Jobs and Pods must succeed. Raises KubernetesError, UsageError, ApiError.

    If a hook from an earlier run is still running, wait for that hook. The preceding hooks are not repeated, because the running
    hook may be using their objects.
    """
    addon = run.release.addon
    hooks = select_hooks(event, hooks)
    replacements = assess_hook_replacements(run.release, hooks, client)
    consent.announce(addon, replacements.losses, say)
    start, running = find_running_hook(run, event, hooks, client) or (0, None)
    done = [hook for hook in hooks[:start] if get_object_identity(hook) not in replacements.staying]
    for position, hook in enumerate(hooks[start:], start):
        say(Activity(f"{addon}: {event} hook {hook['kind']} {name_of(hook)}"))
        (live,) = fetch_live_objects([hook], client)
        if running and position == start:
            say(Activity(f"{addon}: waiting for {format_object_title(running)}, which an earlier run has started"))
            live = running
        elif live and get_object_identity(hook) in replacements.staying:
            if is_namespace(hook):
                SharedNamespace(hook, live).complete(client)
            continue
        else:
            if (
                live
                and _format_resource_type(hook) in _RUNNABLE_KINDS
                and list_hook_events(live)
                and not _can_resume_hook(addon, hook, live, client)
            ):
                _delete_hook(hook, client)  # whatever its policy: it cannot run again, nor be changed
            _delete_by_policy(hook, _BEFORE, client)
            live = _create_hook(addon, _with_attempt_annotation(hook, run.format_attempt_id(event, position)), client)
        created = _with_live_name(live, hook)
        why = _wait_for_hook(
            live, client, partial(_report_hook_problem, say, addon, created), stretched(run.timeout or HOOK_TIMEOUT)
        )
        if why:
            _delete_by_policy(created, _FAILED, client)
            for each in done:
                _delete_by_policy(each, _SUCCEEDED, client)
            raise _build_hook_failed_error(addon, event, created, why)
        done.append(created)
    for each in reversed(done):
        _delete_by_policy(each, _SUCCEEDED, client)


def _with_live_name(live: Object, hook: Object) -> Object:
    return {**hook, "metadata": {**hook["metadata"], "name": name_of(live)}}


def _with_attempt_annotation(hook: Object, attempt: str) -> Object:
    if _format_resource_type(hook) not in _RUNNABLE_KINDS:
        return hook
    return {**hook, "metadata": {**hook["metadata"], "annotations": {**hook["metadata"]["annotations"], _ATTEMPT: attempt}}}


def _format_resource_type(item: Object) -> str:
    return f"{item['apiVersion']}/{item['kind']}"


def _report_hook_problem(say: Say, addon: str, hook: Object, problem: str) -> None:
    say(Activity(f"{addon}: still waiting for {hook['kind']} {name_of(hook)}: {quote_output(problem)}"))


def _can_resume_hook(addon: str, hook: Object, live: Object, client: Client) -> bool:
    """Return whether the Job or Pod of an earlier run is still running and can be reused for `hook`."""
    from sloth.kube import ApiError
    from sloth.kube.applying.parse_manifests import Manifest, prepare_for_apply

    if _has_ended(live) or live["metadata"].get("deletionTimestamp"):
        return False
    try:
        client.apply(prepare_for_apply(Manifest(hook, addon)).object, dry_run=True)
    except ApiError as error:
        return error.status != HTTPStatus.UNPROCESSABLE_ENTITY  # other refusals come again, and are explained then
    return True


def _create_hook(addon: str, hook: Object, client: Client) -> Object:
    """Create the hook, and return the server's object."""
    from sloth.kube.applying.parse_manifests import Manifest, prepare_for_apply

    create = client.apply if hook["metadata"].get("name") else client.create
    try:
        created = retry_until_admitted(lambda _: create(fold_string_data(prepare_for_apply(Manifest(hook, addon)).object)))
    except KubernetesError as error:
        raise reword_api_rejection(addon, error, hook, confidential=True) from None
    if hook["kind"] == CRD_KIND:
        client.wait(
            _format_resource_type(hook), name_of(hook), until="Established", seconds=stretched(HOOK_TIMEOUT), every=_EVERY
        )
    return created


def _wait_for_hook(live: Object, client: Client, report: Say, seconds: float) -> str:
    """Wait until the hook ends, and return why it failed, or "". Meanwhile, pass each problem of its pods to `report` once."""
    if _format_resource_type(live) not in _RUNNABLE_KINDS:
        return ""
    start, version = time.monotonic(), live["metadata"]["resourceVersion"]
    reported: list[str] = []
    while True:
        latest, version = _watch_hook(live, version, client)
        if latest is None:
            return "it was deleted"
        if _has_succeeded(live := latest):
            return ""
        waited = time.monotonic() - start
        if why := _get_failure_reason(live) or (f"timed out after {seconds:g} s" if waited >= seconds else ""):
            return "\n".join([why, *find_problems(live, client)])
        for each in find_problems(live, client) if waited >= _QUIET else ():
            if each not in reported:
                reported.append(each)
                report(each)


def _watch_hook(live: Object, version: str, client: Client) -> tuple[Object | None, str]:
    """Watch a hook until the hook ends or a short time has passed.

    Return the hook's object and the resource version from which to continue. The object is None if the hook was deleted before it
    ended. A watch is needed to see the result of a Job that `ttlSecondsAfterFinished: 0` deletes immediately.
    """
    from sloth.kube import ApiError

    seconds, fields = stretched(_WATCH), f"metadata.name={name_of(live)}"
    events = client.watch(
        _format_resource_type(live), live["metadata"]["namespace"], fields=fields, seconds=seconds, version=version
    )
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
        return fetch_live_objects([live], client)[0], ""  # it has not changed for a long time
    return live, version


def _get_true_conditions(status: Object) -> dict[str, Object]:
    return {each["type"]: each for each in status.get("conditions") or () if each["status"] == "True"}


def _has_succeeded(live: Object) -> bool:
    status = live.get("status") or {}
    return "Complete" in _get_true_conditions(status) or status.get("phase") == "Succeeded"


def _get_failure_reason(live: Object) -> str:
    """Return why a Job or Pod failed, or "" if it has not failed."""
    status = live.get("status") or {}
    condition = _get_true_conditions(status).get("Failed", {})
    if condition or status.get("phase") == "Failed":
        return str(condition.get("message") or status.get("message") or status.get("reason") or "its phase is Failed")
    return ""


def _delete_by_policy(hook: Object, policy: str, client: Client) -> None:
    """Delete the hook if it has the delete policy `policy`. CRDs are never deleted, because all their objects would be too."""
    if hook["metadata"].get("name") and policy in list_delete_policies(hook) and hook["kind"] != CRD_KIND:
        _delete_hook(hook, client)


def _delete_hook(hook: Object, client: Client) -> None:
    target = (_format_resource_type(hook), name_of(hook), hook["metadata"].get("namespace"))
    delete_object(client, *target)
    client.wait(*target, until="delete", seconds=stretched(HOOK_TIMEOUT), every=_EVERY)


def _build_hook_failed_error(addon: str, event: str, hook: Object, why: str) -> KubernetesError:
    namespace = hook["metadata"]["namespace"]
    events = f"sloth kube get events --namespace {namespace}"
    logs = f"sloth kube logs {hook['kind'].lower()}/{name_of(hook)} --namespace {namespace}"
    return KubernetesError(
        "addons/hook-failed",
        f"{addon}: the {event} hook {hook['kind']} {name_of(hook)} failed",
        detail=quote_output(why),
        hint=events if _FAILED in list_delete_policies(hook) else logs,
    )

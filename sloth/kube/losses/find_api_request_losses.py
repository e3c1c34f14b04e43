"""Finds what a request would destroy, for callers that send requests and make no plan."""

from __future__ import annotations

from http import HTTPStatus

import msgspec

from sloth.kube.dry_run import as_dry_run
from sloth.kube.generator_calls import Call
from sloth.kube.losses.cached_cluster_reader import READ_ERRORS
from sloth.kube.losses.concurrent_pvc_writers import WITH_PODS, find_second_writers
from sloth.kube.losses.find import find_all_losses, find_losses
from sloth.kube.losses.object_properties import is_custom_group, spec_of
from sloth.kube.losses.read_replica_counts import simulate_scaling
from sloth.kube.losses.write_and_loss_types import Loss, Write
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.request import parse_request_subject
from sloth.kube.selectors_patches_and_pages import Propagation, parse_list_page
from sloth.kube.wire import JSON, Answer, Object, Request, loads
from sloth.kube.workloads.typed_view_base import Map, part, text

_AUTOSCALERS = "horizontalpodautoscalers.autoscaling"
_WITH_CREATION_RULES = {_AUTOSCALERS, "statefulsets.apps", "databases.postgresql.cnpg.io"}
_WITH_PODS = {kind.full_name for kind in WITH_PODS}
_CLAIM_FIELD = b"claimName"
# A change of another built-in kind destroys something only through its owners, its finalizers or the claims of its pods.
_WITH_RULES = {
    "secrets",
    "configmaps",
    "persistentvolumes",
    "statefulsets.apps",
    "customresourcedefinitions.apiextensions.k8s.io",
    _AUTOSCALERS,
}


def find_request_losses(request: Request) -> Call[tuple[Loss, ...]]:
    """Read the object of a request, try the request as a dry run, and compare."""
    try:
        return (yield from _judge_request(request))
    except READ_ERRORS:  # the request itself may still succeed
        return (describe_unreadable(request),)


def _judge_request(request: Request) -> Call[tuple[Loss, ...]]:
    subject = parse_request_subject(request)
    if not subject.kind or not subject.changes or subject.subresource not in ("", "scale", "eviction"):
        return ()
    if request.method == "DELETE":
        return (yield from _judge_deletion(request, _parse_body(request) if request.body else dict(request.query)))
    if subject.subresource == "eviction":
        return (yield from _judge_deletion(_build_object_read(request), part(_parse_body(request), "deleteOptions")))
    if request.method != "POST":
        is_worth_trying = _can_destroy(request) or (yield from _can_add_writer(request))
        return (yield from _judge_change(request)) if is_worth_trying else ()
    return (yield from _judge_creation(request))


def _judge_creation(request: Request) -> Call[tuple[Loss, ...]]:
    subject = parse_request_subject(request)
    if subject.kind in _WITH_CREATION_RULES or (subject.kind in _WITH_PODS and _CLAIM_FIELD in request.body):
        trial: Answer = yield as_dry_run(request)
        if trial.status == HTTPStatus.CREATED:
            return (yield from find_losses("create", loads(trial.body)))
    elif is_custom_group(subject.kind.partition(".")[2]):
        return (yield from _judge_custom_creation(request))
    return ()


def _judge_custom_creation(request: Request) -> Call[tuple[Loss, ...]]:
    """Find the losses from the manifest alone, because an aggregated API server may really execute a dry run."""
    item = _parse_body(request)
    if not text(item, "kind"):
        return ()
    meta = part(item, "metadata")
    identity = {"name": text(meta, "name") or text(meta, "generateName"), "namespace": parse_request_subject(request).namespace}
    return tuple((yield from find_second_writers([Write("create", apply_merge_patch(item, {"metadata": identity}))])))


def describe_unreadable(request: Request) -> Loss:
    """Say that the losses are unknown, because the object of a request cannot be read."""
    subject = parse_request_subject(request)
    qualified_name = "/".join(filter(None, (subject.namespace, subject.name)))
    text = f"{subject.kind} {qualified_name} cannot be read, so what is lost is unknown"
    return Loss(code="unknown", kind=subject.kind, namespace=subject.namespace, name=subject.name, text=text)


def _parse_body(request: Request) -> Object:
    """Return the body if it is a JSON object, else an empty map."""
    try:
        return msgspec.json.decode(request.body, type=dict)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return {}


def _can_destroy(request: Request) -> bool:
    """Tell whether a change is worth two more requests. Most are not: a label, a Service's port."""
    subject = parse_request_subject(request)
    if subject.verb in ("replace", "apply") and not subject.subresource:
        return True
    if b"ownerReferences" in request.body or b"finalizers" in request.body:
        return True
    if _parse_body(request).keys() == {"metadata"}:
        return False
    return subject.kind in _WITH_RULES or is_custom_group(subject.kind.partition(".")[2])


def _can_add_writer(request: Request) -> Call[bool]:
    """Tell whether a request changes a workload that has claims, or may have. The volumes of a pod are immutable."""
    if parse_request_subject(request).kind not in _WITH_PODS - {"pods"} or _parse_body(request).keys() == {"metadata"}:
        return False
    if _CLAIM_FIELD in request.body:
        return True
    current: Answer = yield _build_object_read(request)
    return current.status != HTTPStatus.OK or _CLAIM_FIELD in current.body


def _build_object_read(request: Request) -> Request:
    """Return the request that reads the whole object of a change."""
    subresource = parse_request_subject(request).subresource
    path = request.path.rstrip("/").removesuffix(f"/{subresource}") if subresource else request.path
    return Request("GET", path, headers={"Accept": JSON})


def _judge_change(request: Request) -> Call[tuple[Loss, ...]]:
    scales = parse_request_subject(request).subresource == "scale"
    current: Answer = yield _build_object_read(request)
    if current.status == HTTPStatus.NOT_FOUND:
        return ()
    trial: Answer = yield as_dry_run(request)
    is_refused = HTTPStatus.BAD_REQUEST <= trial.status < HTTPStatus.TOO_MANY_REQUESTS
    if is_refused and b"does not support dry run" not in trial.body:
        return ()  # the request itself is refused too
    if current.status != HTTPStatus.OK:
        return (describe_unreadable(request),)
    live = loads(current.body)
    result = loads(trial.body) if trial.status == HTTPStatus.OK else None
    if result and scales:
        result = yield from simulate_scaling(live, spec_of(result).get("replicas", 0))
    return (yield from find_losses("change", live, result))


def _judge_deletion(request: Request, options: Map) -> Call[tuple[Loss, ...]]:
    selectors = tuple((key, value) for key, value in request.query if key in ("labelSelector", "fieldSelector"))
    current: Answer = yield Request("GET", request.path, selectors, {"Accept": JSON})
    if current.status == HTTPStatus.NOT_FOUND:
        return ()
    if current.status != HTTPStatus.OK:
        return (describe_unreadable(request),)
    found = loads(current.body)
    items = [found] if parse_request_subject(request).name else parse_list_page(found).items
    is_forced = options.get("gracePeriodSeconds") in (0, "0")
    propagation: Propagation = "Orphan" if options.get("propagationPolicy") == "Orphan" else "Background"
    losses = yield from find_all_losses([Write("delete", item, None, propagation, is_forced=is_forced) for item in items])
    return tuple(loss for group in losses for loss in group)

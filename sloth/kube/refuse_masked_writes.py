"""Refuses to write a mask to the cluster. A mask is the placeholder that sloth prints in place of a secret value."""

from __future__ import annotations

from contextlib import suppress
from http import HTTPStatus

from sloth.errors import UsageError
from sloth.kube.generator_calls import Call
from sloth.kube.json_patch import apply_json_patch
from sloth.kube.request import parse_request_subject
from sloth.kube.strategic_merge import PatchError
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import JSON, Answer, Object, Request, loads
from sloth.model.redaction import find_masks, may_have_mask

ALLOW_MASKS = "sloth.dev/allow-masks"
_CHANGE_CAUSE = "metadata.annotations.kubernetes.io/change-cause"
_LAST_APPLIED = f"metadata.annotations.{LAST_APPLIED}"
# Reports and documentation may quote a mask.
_EXEMPT = {"events", "events.events.k8s.io", "customresourcedefinitions.apiextensions.k8s.io"}


def refuse_masks(kind: str, name: str, content: object, live: Object | None, where: str = "") -> None:
    """Raise UsageError if an object or a patch has a mask where `live` has none. `kind` is as in RBAC rules."""
    if kind in _EXEMPT or _allows_masks(content) or _allows_masks(live):
        return
    paths = find_masks(content, live)
    if _CHANGE_CAUSE in paths:  # `--record` hides credentials on purpose, and `--save-config` repeats its note
        paths = [path for path in paths if path not in (_CHANGE_CAUSE, _LAST_APPLIED)]
    if paths:
        raise UsageError(
            "kube/masked-value",
            f"{kind} {name}: a placeholder for a hidden value would be written into {', '.join(paths)}",
            detail=f'if this text is really meant, annotate the object with {ALLOW_MASKS}: "true"',
            where=where,
            hint="write the real value, or patch only the fields that change",
        )


def refuse_masked_request(request: Request, content: object) -> Call[None]:
    """Refuse a request whose content has a new mask. The object is read only if there is a mask. Raises UsageError."""
    if not may_have_mask(content):
        return
    subject = parse_request_subject(request)
    if subject.subresource == "status" or not subject.changes:
        return
    live = None
    if request.method != "POST":
        answer: Answer = yield Request("GET", request.path, headers={"Accept": JSON})
        live = loads(answer.body) if answer.status == HTTPStatus.OK else None
    if live and isinstance(content, list):
        with suppress(PatchError):  # then the operations are judged by themselves
            content = apply_json_patch(live, content)
    refuse_masks(subject.kind, subject.name, content, live)


def _allows_masks(item: object) -> bool:
    for key in ("metadata", "annotations", ALLOW_MASKS):
        item = item.get(key) if isinstance(item, dict) else None
    return item == "true"

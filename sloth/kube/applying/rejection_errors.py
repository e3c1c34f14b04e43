"""Reports the server's rejections of a manifest with file, line and column, and detects those that need a recreation."""

from __future__ import annotations

import re
from collections.abc import Sequence

from sloth.errors import KubernetesError
from sloth.kube.applying.field_diff import diff_objects
from sloth.kube.applying.field_positions import parse_field_path
from sloth.kube.applying.parse_manifests import Manifest
from sloth.kube.faults import ApiError, Cause, ImmutableFields
from sloth.kube.losses import Loss
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT
from sloth.kube.wire import Object
from sloth.model.redaction import redact

_UNKNOWN = re.compile(r"""(?:unknown|duplicate) field "([^"]+)"|(\.[^\s:]+): field not declared in schema""")
# How validations say that a field is for good (k8s.io/apimachinery: pkg/api/validation; the validations of each kind).
_IMMUTABLE = re.compile(
    r"immutable|may not (?:be )?chang|cannot (?:be )?(?:chang|updat)|can ?not be (?:unset|updated|changed)"
    r"|updates? to .* forbidden|updates may not change",
    re.I,
)
# What is destroyed is not a matter of the kind: `sloth.kube.losses` finds it.
_INTERRUPTIONS = {
    "Deployment": "its pods end before new ones start: the service is interrupted",
    "StatefulSet": "its pods end before new ones start",
    "DaemonSet": "its pods end on every node before new ones start",
    "Job": "it runs again from the beginning; pods and logs of the previous run are deleted",
    "CronJob": "its running Jobs end, and its history is deleted",
    "Pod": "it is stopped and started again, possibly on another node",
    "Service": "it is unavailable for a moment and gets another cluster IP, unless the manifest sets one",
    "ConfigMap": "pods that start in the meantime do not find it",
    "Secret": "pods that start in the meantime do not find it",
    "StorageClass": "existing volumes stay; PVCs that are created in the meantime wait",
}


def add_manifest_positions(error: ApiError, manifest: Manifest) -> ApiError:
    """Return a copy of the API error in which each finding has its position in the manifest."""
    findings = [(cause.field, redact(_summarize_cause(cause))) for cause in error.causes]
    if all(field in ("", "patch") for field, _ in findings):  # the refusal of a patch names the fields only in its text
        findings = [(one or two, "unknown field") for one, two in dict.fromkeys(_UNKNOWN.findall(error.detail))] or findings
    positioned = [(manifest.place(parse_field_path(field)), field, problem) for field, problem in findings]
    lines = [f"{position}  {field.lstrip('.')}: {problem}" for position, field, problem in positioned] or [error.detail]
    hint = error.hint
    if any(problem == "unknown field" for *_, problem in positioned):
        hint = f"sloth kube validate --filename {manifest.where.rpartition(':')[0]}"
    elif "duplicate entries for key" in error.detail:  # the server answers 500
        hint = "remove one of the two entries from the manifest"
    return ApiError(
        error.code,
        error.summary,
        hint=hint,
        detail="\n".join(lines),
        where=positioned[0][0] if positioned else manifest.where,
        status=error.status,
        reason=error.reason,
        causes=error.causes,
    )


def _summarize_cause(cause: Cause) -> str:
    """Return a cause's message without the value, which may be long or secret: `Invalid value: …: field is immutable`."""
    if cause.reason == "FieldManagerConflict":
        return cause.message.replace("conflict with", "owned by")
    if cause.message.startswith(("Invalid value: ", "Duplicate value: ")):
        kind, _, rest = cause.message.partition(": ")
        return rest.rpartition(": ")[2] if ": " in rest else kind.lower()
    return cause.message


def find_immutable_causes(error: ApiError) -> list[Cause]:
    """Return the error's causes if all of them report an immutable field, otherwise an empty list."""
    if error.status != 422:
        return []
    found = [cause for cause in error.causes if _IMMUTABLE.search(cause.message)]
    return found if len(found) == len(error.causes) else []


def reasons(causes: Sequence[Cause]) -> tuple[str, ...]:
    """Format each cause as one line with the field and its problem."""
    return tuple(dict.fromkeys(f"{cause.field}: {_summarize_cause(cause)}" for cause in causes))


def may_recreate(live: Object, keep: str) -> bool:
    """Whether an object may be deleted and created again."""
    kept = ((live.get("metadata") or {}).get("annotations") or {}).get(keep) == "true"
    return live.get("kind") not in KINDS_WITH_CONTENT and not kept


def describe_interruption(kind: str) -> str:
    """Say how users notice that an object of this kind is recreated."""
    return _INTERRUPTIONS.get(kind, "it is missing for a moment")


def immutable(
    manifest: Manifest, live: Object, causes: Sequence[Cause], losses: Sequence[Loss], *, possible: bool
) -> KubernetesError:
    """Build the error for immutable fields, with the differing values and what `--recreate` would interrupt and destroy."""
    kind = str(manifest.object["kind"])
    lines = []
    cause_lines = []
    for cause in causes:
        cause_lines.append(f"{manifest.place(parse_field_path(cause.field))}  {cause.field}: {_summarize_cause(cause)}")
        lines.append(cause_lines[-1])
        lines += [
            f"    {each.path}: {each.redact().before or '-'} → {each.redact().after}"
            for each in diff_objects(live, manifest.object)
            if each.after and each.path.startswith(cause.field.partition("[")[0])
        ]
    outlook = (
        f"if it is recreated: {describe_interruption(kind)}" if possible else f"sloth never deletes a {kind} to change a field"
    )
    lines.append(outlook)
    lines += [f"    {loss.text}" for loss in losses if possible]
    is_harmless = possible and not any(loss.needs_consent for loss in losses)
    claims = _describe_claim_changes(live, manifest.object) if is_harmless and kind == "StatefulSet" else []
    lines += claims
    error = ImmutableFields(
        "kube/immutable",
        f"cannot change {kind} {manifest.name}: {'this field is' if len(causes) == 1 else 'these fields are'} immutable",
        detail="\n".join(dict.fromkeys(lines)),
        where=manifest.place(parse_field_path(causes[0].field)),
        hint="keep the old value, or use --recreate" if is_harmless else "keep the old value",
    )
    error.can_recreate = is_harmless
    error.detail_without_values = "\n".join(dict.fromkeys([*cause_lines, outlook, *claims]))
    return error


def _list_claim_templates(item: Object) -> dict[str, Object]:
    templates = (item.get("spec") or {}).get("volumeClaimTemplates") or ()
    return {(each.get("metadata") or {}).get("name", ""): each.get("spec") or {} for each in templates}


def _describe_claim_changes(live: Object, wanted: Object) -> list[str]:
    """Return lines that explain that a StatefulSet's changed volume claim template applies only to new PVCs."""
    before, after = _list_claim_templates(live), _list_claim_templates(wanted)
    # The server adds defaults, so only the manifest's own fields are compared.
    changed = [
        name for name in before if any(value and before[name].get(key) != value for key, value in after.get(name, {}).items())
    ]
    if not changed:
        return []
    meta = live["metadata"]
    edit = f"sloth kube edit pvc {changed[0]}-{meta['name']}-0 --namespace {meta['namespace']}"
    return [
        "    existing PVCs keep their size, class and access modes: only new PVCs follow the template",
        f"    to enlarge them, raise spec.resources.requests.storage in each: {edit}",
    ]

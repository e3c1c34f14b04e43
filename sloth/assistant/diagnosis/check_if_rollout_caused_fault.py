"""Checks whether the last rollout of a workload caused a fault, and proposes a rollback."""

from __future__ import annotations

import re
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import get_labels
from sloth.assistant.diagnosis.pod_context_and_fix_builders import SETTLING_SECONDS, Case, build_patch, get_pod_template
from sloth.assistant.diagnosis.symptoms import find_by_name, list_containers
from sloth.fleet.plans.identify_app_workloads import identify_app_workload
from sloth.kube.workloads import revisions
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import Map, number, part, text
from sloth.model.change import Mend

_RECENT_ROLLOUT_SECONDS = 86400  # seconds
# One pod more is the trouble, whatever its revision.
_EXTRA_POD_CODES = ("cluster-full", "host-port", "pod-anti-affinity", "topology-spread", "volume-in-use", "webhook-failing")
# A pod of the revision before would meet these too.
_EXTERNAL_CAUSE_CODES = ("connections-exhausted", "no-space", "rate-limited", "tls-expired", "too-many-watches")
# What a rollout must have changed to be the reason for this code.
_FIELDS = dict.fromkeys(
    ("missing-configmap", "missing-secret", "missing-key", "missing-claim", "login-refused"), r" env|^volumes|^imagePullSecrets"
)


async def relate_causes_to_rollout(case: Case, causes: list[Cause]) -> list[Cause]:
    """Adjust `causes` to the pod's revision.

    A pod of an older revision is about to be replaced; for a pod of the newest revision, a rollback may be the fix.
    """
    owner = case.owner
    if owner["kind"] not in revisions.ROLLING or all(each.weight in ("passing", "suspicion") for each in causes):
        return causes
    kept = await case.reader.list(revisions.locate_revisions(owner)[0], case.namespace, owner["spec"]["selector"])
    known = revisions.list_revisions(owner, kept)
    if len(known) < 2 or owner["spec"].get("paused"):
        return causes
    *older, newest = known
    age = case.reader.measure_age(newest.kept_in["metadata"].get("creationTimestamp"))
    if any(_is_pod_of_revision(case.pod, each) for each in older):
        return [_explain_outdated_pod(case, each, age) for each in causes]
    working = [each for each in older if number(part(each.kept_in, "status"), "readyReplicas")]
    before = (working or older)[-1]
    changes = list_pod_spec_changes(part(before.template, "spec"), part(get_pod_template(owner), "spec"))
    if not changes or (not working and age > _RECENT_ROLLOUT_SECONDS):
        return causes
    proof = ", which still has ready pods" if working else ""
    evidence = create_evidence(
        "spec", f"revision {newest.number} differs from revision {before.number}{proof}: {'; '.join(changes[:5])}"
    )
    patch = build_patch(owner, {"spec": {"template": {**before.template, "$patch": "replace"}}}, how="strategic")
    back = Mend(title=f"Roll {case.label} back to revision {before.number}", changes=(patch, *case.plan_stuck_pod_deletion()))
    app_part = identify_app_workload(owner)  # an application numbers its revisions itself
    guess = f"Roll the application {app_part.application} back" if app_part else back.title

    def offer(cause: Cause) -> Cause:
        cause = replace(cause, evidence=(*cause.evidence, *evidence))
        if cause.fix or controller(owner) or cause.code in _EXTRA_POD_CODES:
            return cause
        # Old pods also stay ready when a Secret or a server goes away that only a starting pod needs.
        is_of_image = cause.code.startswith(("image", "registry"))
        field = " image " if is_of_image else _FIELDS.get(cause.code, "")
        if working and cause.code not in _EXTERNAL_CAUSE_CODES and any(re.search(field, each) for each in changes):
            return replace(cause, fix=back, guess="")
        return replace(cause, guess=cause.guess or guess)

    return [offer(each) if each.subject.startswith(owner["kind"]) else each for each in causes]


def _is_pod_of_revision(pod: Map, revision: revisions.Revision) -> bool:
    labels, name = get_labels(pod), text(revision.kept_in["metadata"], "name")
    mark = labels.get(revisions.HASH) or labels.get("controller-revision-hash")
    return name == mark or name.endswith(f"-{mark}")


def _explain_outdated_pod(case: Case, cause: Cause, age: float) -> Cause:
    on_delete = part(case.owner["spec"], "updateStrategy").get("type") == "OnDelete"
    if (
        case.owner["kind"] == "StatefulSet"
        and age > SETTLING_SECONDS
        and cause.subject.startswith("StatefulSet")
        and not cause.leads
    ):
        name = case.pod["metadata"]["name"]
        fix = Mend(
            title=f"Delete the pod {case.namespace}/{name}, so that it is recreated", changes=(*case.plan_stuck_pod_deletion(),)
        )
        summary = f"its template has changed, but it does not replace the sick pod {name} by itself"
        return case.conclude("stale-pod", summary, (*create_evidence("effect", cause.summary), *cause.evidence), fix=fix)
    if on_delete or not cause.subject.startswith(case.owner["kind"]):
        return cause
    return replace(cause, summary=f"a pod of an older revision is being replaced: {cause.summary}", weight="passing")


def list_pod_spec_changes(before: Map, after: Map) -> list[str]:
    """List the fields that differ between two pod specs. Only images include their values, since others may be secret."""
    keys = sorted({*before, *after} - {"containers", "initContainers"})
    changes = [key for key in keys if not revisions.is_same_template(before.get(key) or None, after.get(key) or None)]
    for name in dict.fromkeys(text(each, "name") for spec in (after, before) for each in list_containers(spec)):
        old, new = (find_by_name(list_containers(spec), name) for spec in (before, after))
        if not old or not new:
            changes.append(f"container {name}")
            continue
        for key in sorted(key for key in {*old, *new} if not revisions.is_same_template(old.get(key), new.get(key))):
            changes.append(f"{name} image {old[key]} → {new[key]}" if key == "image" else f"{name} {key}")
    return changes

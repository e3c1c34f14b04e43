"""Checks whether the last rollout of a workload caused a fault, and proposes a rollback."""

from __future__ import annotations

import re
from dataclasses import replace

from sloth.assistant.diagnosis.case import SETTLING, Case, build_patch, get_template
from sloth.assistant.diagnosis.cause import Cause, quote
from sloth.assistant.diagnosis.reader import get_labels
from sloth.assistant.diagnosis.symptoms import find_named, list_containers
from sloth.fleet.plans.app_parts import find_app_part
from sloth.kube.workloads import revisions
from sloth.kube.workloads.listing import controller
from sloth.kube.workloads.view import Map, number, part, text
from sloth.model.change import Mend

_LATELY = 86400  # seconds
# One pod more is the trouble, whatever its revision.
_OF_SURROUNDINGS = ("cluster-full", "host-port", "pod-anti-affinity", "topology-spread", "volume-in-use", "webhook-failing")
# A pod of the revision before would meet these too.
_OUTSIDE = ("connections-exhausted", "no-space", "rate-limited", "tls-expired", "too-many-watches")
# What a rollout must have changed to be the reason for this code.
_FIELDS = dict.fromkeys(
    ("missing-configmap", "missing-secret", "missing-key", "missing-claim", "login-refused"), r" env|^volumes|^imagePullSecrets"
)


async def consider_revisions(case: Case, causes: list[Cause]) -> list[Cause]:
    """Adjust `causes` to the pod's revision.

    A pod of an older revision is about to be replaced; for a pod of the newest revision, a rollback may be the fix.
    """
    owner = case.owner
    if owner["kind"] not in revisions.ROLLING or all(each.weight in ("passing", "suspicion") for each in causes):
        return causes
    kept = await case.reader.list(revisions.kept_as(owner)[0], case.namespace, owner["spec"]["selector"])
    known = revisions.of(owner, kept)
    if len(known) < 2 or owner["spec"].get("paused"):
        return causes
    *older, newest = known
    age = case.reader.measure_age(newest.kept_in["metadata"].get("creationTimestamp"))
    if any(_is_of(case.pod, each) for each in older):
        return [_explain_outdated(case, each, age) for each in causes]
    working = [each for each in older if number(part(each.kept_in, "status"), "readyReplicas")]
    before = (working or older)[-1]
    changes = list_changes(part(before.template, "spec"), part(get_template(owner), "spec"))
    if not changes or (not working and age > _LATELY):
        return causes
    proof = ", which still has ready pods" if working else ""
    evidence = quote("spec", f"revision {newest.number} differs from revision {before.number}{proof}: {'; '.join(changes[:5])}")
    patch = build_patch(owner, {"spec": {"template": {**before.template, "$patch": "replace"}}}, how="strategic")
    back = Mend(title=f"Roll {case.label} back to revision {before.number}", changes=(patch, *case.list_stuck_pod()))
    app_part = find_app_part(owner)  # an application numbers its revisions itself
    guess = f"Roll the application {app_part.application} back" if app_part else back.title

    def offer(cause: Cause) -> Cause:
        cause = replace(cause, evidence=(*cause.evidence, *evidence))
        if cause.fix or controller(owner) or cause.code in _OF_SURROUNDINGS:
            return cause
        # Old pods also stay ready when a Secret or a server goes away that only a starting pod needs.
        is_of_image = cause.code.startswith(("image", "registry"))
        field = " image " if is_of_image else _FIELDS.get(cause.code, "")
        if working and cause.code not in _OUTSIDE and any(re.search(field, each) for each in changes):
            return replace(cause, fix=back, guess="")
        return replace(cause, guess=cause.guess or guess)

    return [offer(each) if each.subject.startswith(owner["kind"]) else each for each in causes]


def _is_of(pod: Map, revision: revisions.Revision) -> bool:
    labels, name = get_labels(pod), text(revision.kept_in["metadata"], "name")
    mark = labels.get(revisions.HASH) or labels.get("controller-revision-hash")
    return name == mark or name.endswith(f"-{mark}")


def _explain_outdated(case: Case, cause: Cause, age: float) -> Cause:
    on_delete = part(case.owner["spec"], "updateStrategy").get("type") == "OnDelete"
    if case.owner["kind"] == "StatefulSet" and age > SETTLING and cause.subject.startswith("StatefulSet") and not cause.leads:
        name = case.pod["metadata"]["name"]
        fix = Mend(title=f"Delete the pod {case.namespace}/{name}, so that it is recreated", changes=(*case.list_stuck_pod(),))
        summary = f"its template has changed, but it does not replace the sick pod {name} by itself"
        return case.conclude("stale-pod", summary, (*quote("effect", cause.summary), *cause.evidence), fix=fix)
    if on_delete or not cause.subject.startswith(case.owner["kind"]):
        return cause
    return replace(cause, summary=f"a pod of an older revision is being replaced: {cause.summary}", weight="passing")


def list_changes(before: Map, after: Map) -> list[str]:
    """List the fields that differ between two pod specs. Only images include their values, since others may be secret."""
    keys = sorted({*before, *after} - {"containers", "initContainers"})
    changes = [key for key in keys if not revisions.same_template(before.get(key) or None, after.get(key) or None)]
    for name in dict.fromkeys(text(each, "name") for spec in (after, before) for each in list_containers(spec)):
        old, new = (find_named(list_containers(spec), name) for spec in (before, after))
        if not old or not new:
            changes.append(f"container {name}")
            continue
        for key in sorted(key for key in {*old, *new} if not revisions.same_template(old.get(key), new.get(key))):
            changes.append(f"{name} image {old[key]} → {new[key]}" if key == "image" else f"{name} {key}")
    return changes

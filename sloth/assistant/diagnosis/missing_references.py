"""Diagnoses pods that refer to a ConfigMap, Secret, key, PVC, ServiceAccount or class that does not exist."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from typing import Any

from sloth.assistant.diagnosis.cause import Cause, Evidence, create_evidence
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case
from sloth.assistant.diagnosis.released_volumes import find_former_volumes
from sloth.assistant.object_lookup import find_similar_name
from sloth.kube.workloads.typed_view_base import part
from sloth.model.change import ApplyManifests, Mend

# Kind -> its resource, the code, and where a pod's spec names one: (the key above, the key of the name).
_KINDS = {
    "ConfigMap": ("configmaps", "missing-configmap", {
        ("configMapKeyRef", "name"), ("configMapRef", "name"), ("configMap", "name"),
    }),
    "Secret": ("secrets", "missing-secret", {
        ("secretKeyRef", "name"), ("secretRef", "name"), ("secret", "name"), ("secret", "secretName"),
        ("imagePullSecrets", "name"),
    }),
    "PersistentVolumeClaim": ("persistentvolumeclaims", "missing-claim", {("persistentVolumeClaim", "claimName")}),
    "ServiceAccount": ("serviceaccounts", "missing-service-account", {("", "serviceAccountName"), ("", "serviceAccount")}),
    "PriorityClass": ("priorityclasses", "missing-class", {("", "priorityClassName")}),
    "RuntimeClass": ("runtimeclasses", "missing-class", {("", "runtimeClassName")}),
}  # fmt: skip
_BY_LOWER = {kind.lower(): kind for kind in _KINDS}
# kubernetes: pkg/kubelet/kubelet_pods.go, pkg/volume/configmap and secret, plugin/pkg/admission.
_MISSING = re.compile(rf'({"|".join(_KINDS)})s? (?:"([^"]+)" not found|with name (\S+) was found)', re.IGNORECASE)
_NO_KEY = re.compile(r"couldn't find key (?P<key>\S+) in (?P<kind>ConfigMap|Secret) \S+/(?P<name>\S+)")
_NO_ITEM = re.compile(r'volume "([^"]+)".*references non-existent (config|secret) key: (\S+)')
_MOST_LISTED = 8


async def explain_broken_reference(case: Case, message: str, source: str) -> Cause | None:
    """Return the cause for a message about a missing object or key, or None if the message is about something else."""
    evidence = create_evidence(source, message)
    if found := _MISSING.search(message):
        return await explain_missing_object(case, _BY_LOWER[found[1].lower()], found[2] or found[3], evidence)
    if found := _NO_KEY.search(message):
        return await _explain_missing_key(case, found["kind"], found["name"], found["key"], evidence)
    if found := _NO_ITEM.search(message):
        kind = "ConfigMap" if found[2] == "config" else "Secret"
        volume = [each for each in case.spec.get("volumes") or () if each["name"] == found[1]]
        for holder, key in _find_references(volume, kind):
            if any(each["key"] == found[3] for each in holder.get("items") or ()):
                return await _explain_missing_key(case, kind, holder[key], found[3], evidence)
    return None


async def explain_missing_object(case: Case, kind: str, name: str, evidence: Sequence[Evidence]) -> Cause:
    resource, code, _ = _KINDS[kind]
    existing = await case.reader.list_names(resource, case.namespace) or []
    if name in existing:
        return case.conclude(code, f"the {kind} {name} was missing and exists now", weight="passing")
    summary = f"it needs the {kind} {name}, which is not found"
    volumes = await case.reader.list("persistentvolumes") if kind == "PersistentVolumeClaim" else []
    if former := find_former_volumes(volumes, case.namespace, name):
        names = ", ".join(volume["metadata"]["name"] for volume in former)
        advice = "Create the PVC again with that volume as its spec.volumeName, and ask again."
        return case.conclude(code, f"{summary}; its data is on the released volume {names}", evidence, advice=advice)
    used = list_referenced_names(case.spec, kind) if kind == "PersistentVolumeClaim" else set()
    if near := find_similar_name(name, set(existing) - used):
        guess = f"Let {case.label} use the {kind} {near}, which has a similar name"
        guess += ", unless another workload keeps its data there" if kind == "PersistentVolumeClaim" else ""
        namespaces = await case.reader.find_namespaces(resource, name)
        evidence = (
            *evidence,
            *create_evidence("status", *(f"the namespace {each} has one of this name" for each in namespaces[:3])),
        )
        return case.conclude(code, summary, evidence, guess=guess, advice=f"Create the {kind} {name}, or correct the name.")
    if kind == "ServiceAccount":
        account = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": case.namespace}}
        fix = Mend(title=f"Create the {kind} {case.namespace}/{name}", changes=(ApplyManifests(text=json.dumps(account)),))
        return case.conclude(code, summary, evidence, fix=fix)
    if namespaces := await case.reader.find_namespaces(resource, name):
        summary += f" in {case.namespace}; there is one in {', '.join(namespaces[:_MOST_LISTED])}"
        return case.conclude(
            code, summary, evidence, advice=f"A pod can use only those of its own namespace: create {name} there."
        )
    others = create_evidence("status", f"{resource} that exist: {', '.join(existing[:_MOST_LISTED])}" if existing else "")
    return case.conclude(code, summary, (*evidence, *others), advice=f"Create the {kind} {name}, or correct the name.")


async def _explain_missing_key(case: Case, kind: str, name: str, key: str, evidence: Sequence[Evidence]) -> Cause:
    item = await case.reader.get(_KINDS[kind][0], case.namespace, name) or {}
    keys = [*part(item, "data"), *part(item, "binaryData")]
    summary = f"it needs the key {key}, which the {kind} {name} lacks"
    if key in keys:
        return case.conclude("missing-key", f"the key {key} of the {kind} {name} was missing and exists now", weight="passing")
    evidence = (*evidence, *create_evidence("status", f"its keys: {', '.join(keys[:_MOST_LISTED])}" if keys else ""))
    near = find_similar_name(key, keys)
    guess = f"Let {case.label} use the key {near} of {name}" if near else ""
    return case.conclude("missing-key", summary, evidence, guess=guess, advice=f"Add the key to the {kind}, or correct the name.")


def list_referenced_names(spec: Any, kind: str) -> set[str]:
    """Return the names of the objects of this kind that a pod's spec uses."""
    return {holder[key] for holder, key in _find_references(spec, kind)}


def _find_references(value: Any, kind: str, above: str = "") -> Iterator[tuple[dict[str, Any], str]]:
    """Yield each mapping in a pod's spec that names an object of this kind, with the key that holds the name."""
    if isinstance(value, list):
        for each in value:
            yield from _find_references(each, kind, above)
    elif isinstance(value, dict):
        for key, each in value.items():
            if (above, key) in _KINDS[kind][2]:
                yield value, key
            yield from _find_references(each, kind, key)

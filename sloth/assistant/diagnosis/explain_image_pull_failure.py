"""Diagnoses why an image cannot be pulled. The matched messages come from containerd and CRI-O, which quote the registry."""

from __future__ import annotations

import re
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, Evidence, create_evidence
from sloth.assistant.diagnosis.missing_references import explain_missing_object
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case
from sloth.assistant.diagnosis.symptoms import Symptom
from sloth.assistant.object_lookup import find_similar_name
from sloth.kube.workloads.typed_view_base import part, parts, text

_LOAD = "Correct its name, or bring it to the nodes with `sloth images load`."
_SIGNS = (
    ("image-invalid", r"InvalidImageName|invalid reference format", "is no valid name of an image", "Correct its name."),
    ("image-not-on-node", r"ErrImageNeverPull", "is not on the node, and its pull policy is Never", _LOAD),
    ("image-architecture", r"no match for platform|no image found in .* for architecture",
     "is not built for the node's architecture", "Build it for this architecture too, or select nodes by kubernetes.io/arch."),
    ("registry-limit", r"429 Too Many|toomanyrequests", "is held back by its registry's rate limit", "Log in, or use a mirror."),
    ("image-denied", r"pull access denied|authorization failed|unauthorized|403 Forbidden|no basic auth|denied:",
     "is private or not found: its registry refuses the node", "Check its name, and the credentials in imagePullSecrets."),
    ("registry-unreachable", r"no such host|dial tcp|timeout|connection re|x509|tls:|misbehaving|response to HTTPS|Forbidden",
     "cannot be pulled: the node cannot reach its registry", f"Check the node's way to the registry. {_LOAD}"),
    ("image-not-found", r"not found|manifest unknown|name unknown", "is not found in its registry", "Correct its name or tag."),
    ("image-pull-failed", r"", "cannot be pulled", _LOAD),
)  # fmt: skip


async def explain_pull_failure(case: Case, symptom: Symptom) -> Cause:
    image, waiting = text(case.container, "image"), part(part(case.status, "state"), "waiting")
    said = f"{text(waiting, 'reason')}: {symptom.detail} {text(waiting, 'message')}".replace(image, "")
    code, _, words, advice = next(sign for sign in _SIGNS if re.search(sign[1], said, re.IGNORECASE))
    evidence = create_evidence("event", symptom.detail)
    cause = case.conclude(code, f"the image {image} of {case.who} {words}", evidence, advice=advice)
    if code in ("image-architecture", "registry-limit"):
        return cause
    known = {
        _shorten_image_name(name): node["metadata"]["name"]
        for node in sorted(await case.reader.list("nodes"), key=lambda x: x["metadata"]["name"] == case.spec.get("nodeName"))
        for each in parts(part(node, "status"), "images")
        for name in each.get("names") or ()
        if "@" not in name
    }
    fix, guess = None, ""
    if known.get(_shorten_image_name(image)) == case.spec.get("nodeName") and case.container.get("imagePullPolicy") == "Always":
        title = f"Let {case.label} use the image that the node has"
        cause = replace(cause, summary=f"the image {image} of {case.who} is on the node, but is pulled Always, which fails")
        if code == "registry-unreachable":
            fix = case.build_container_fix(title, {"imagePullPolicy": "IfNotPresent"})
        else:  # the image may have been withdrawn
            guess = title
    elif _shorten_image_name(image) in known:
        evidence += create_evidence("status", f"node {known[_shorten_image_name(image)]} has this image")
    elif near := _find_similar_image(_shorten_image_name(image), list(known), other_tag=code != "image-denied"):
        evidence += create_evidence("status", f"node {known[near]} has the image {near}")
        guess = f"Set the image of {case.label} to {near}"
    if code == "image-denied" and not guess and (found := await _check_pull_secrets(case, cause.summary, evidence)):
        return found
    return case.conclude(code, cause.summary, evidence, fix, advice="" if fix else advice, guess=guess)


def _shorten_image_name(image: str) -> str:
    """Return the image's name as people write it: without `docker.io/library/`, and always with a tag."""
    image = image.strip().removeprefix("docker.io/").removeprefix("library/")
    return image if ":" in image.rpartition("/")[2] else f"{image}:latest"


def _find_similar_image(image: str, known: list[str], *, other_tag: bool) -> str:
    """The same repository with another tag, or the same tag in a repository whose name differs by a typo."""
    repository, _, tag = image.lower().rpartition(":")
    pairs = [each.rpartition(":")[::2] for each in known]
    if tags := [their_tag for theirs, their_tag in pairs if theirs == repository]:
        near = tag if tag in tags else tags[0] if len(tags) == 1 else find_similar_name(tag, tags)
        return f"{repository}:{near}" if near and other_tag else ""
    prefix, _, name = repository.rpartition("/")
    alike = [theirs.rpartition("/")[::2] for theirs, their_tag in pairs if their_tag == tag]
    # One part at a time: a long registry in common would make all names look near.
    if near := find_similar_name(name, [theirs for their_prefix, theirs in alike if their_prefix == prefix]):
        return f"{prefix}/{near}:{tag}".lstrip("/")
    near = find_similar_name(prefix, [their_prefix for their_prefix, theirs in alike if theirs == name])
    return f"{near}/{name}:{tag}" if near else ""


async def _check_pull_secrets(case: Case, summary: str, evidence: tuple[Evidence, ...]) -> Cause | None:
    named = [text(each, "name") for each in parts(case.spec, "imagePullSecrets")]
    existing = await case.reader.list_names("secrets", case.namespace)
    if existing is None:
        return None
    if missing := [each for each in named if each not in existing]:
        return await explain_missing_object(case, "Secret", missing[0], evidence)
    usable = await case.reader.list_names("secrets", case.namespace, fields="type=kubernetes.io/dockerconfigjson") or []
    if wrong := [each for each in named if each not in usable]:
        evidence += create_evidence("spec", f"its pull Secret {wrong[0]} is not of the type kubernetes.io/dockerconfigjson")
        return case.conclude("image-denied", summary, evidence)
    if named:
        return None
    evidence += create_evidence("spec", "the pod has no imagePullSecrets")
    guess = f"Let {case.label} pull with the Secret {usable[0]}" if len(usable) == 1 else ""
    return case.conclude("image-denied", summary, evidence, guess=guess, advice="Check its name, or add imagePullSecrets.")

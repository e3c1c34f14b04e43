"""Finds container settings that Kubernetes accepts but that often break the program. All are only possible causes."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator, Mapping, Sequence

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.last_change import find_last_write
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case, build_suspicion
from sloth.assistant.diagnosis.read_container_variables import list_config_sources, read_variables
from sloth.assistant.object_lookup import find_similar_name
from sloth.kube.workloads.typed_view_base import Map, part, parts, text

_MAY_BE_UNUSED = "whether the program depends on it is not known"
_VARIABLE = re.compile(r"\b[A-Z][A-Z0-9]*_[A-Z0-9_]+\b")
_LOGIN = re.compile(r"auth|login|password|credential|token|denied|header|\b40[13]\b", re.IGNORECASE)


async def check_container_settings(case: Case, errors: Sequence[str]) -> list[Cause]:
    """Check the container's variables, mounts, ConfigMaps and Secrets. `errors` are the container's error lines."""
    said, variables = "\n".join(errors), await read_variables(case)
    causes = [*_check_variables(case, variables, said), *_check_mounts(case, said), *_check_token_and_pull_policy(case, said)]
    for kind, reference, way in list_config_sources(case):
        causes += await _check_config_source(case, kind, reference, way)
        if kind == "Secret" and way == "env" and _LOGIN.search(f"{said} {case.reader.complaint.text}"):
            causes += await _check_secret_newlines(case, reference)
    return causes


def _check_variables(case: Case, variables: Mapping[str, str], said: str) -> Iterator[Cause]:
    entries = parts(case.container, "env")
    names = [each["name"] for each in entries]
    for at, entry in enumerate(entries):
        name = entry["name"]
        if name in names[:at] and entry not in entries[:at]:
            yield build_suspicion(
                case.owner, "variable-twice", f"{case.who} sets {name} twice, and the last value wins", _MAY_BE_UNUSED
            )
        for used in re.findall(r"(?<!\$)\$\((\w+)\)", text(entry, "value")):
            if used in names[at + 1 :] and used not in names[:at]:
                summary = f"the variable {name} of {case.who} uses {used}, which is defined after it and so is not expanded"
                yield build_suspicion(case.owner, "variable-order", summary, _MAY_BE_UNUSED, advice=f"Move {used} before {name}.")
    for wanted in sorted(set(_VARIABLE.findall(said)) - variables.keys())[:5]:
        if near := find_similar_name(wanted, variables):
            summary = f"{case.who} has the variable {near}, but its log asks for a slightly different name"
            yield build_suspicion(
                case.owner, "variable-name", summary, "the names are only similar", create_evidence("log", wanted)
            )
    if re.search(r"(?i)(int|port|number|pars).{0,80}tcp://[\d.]+:\d+", said) and case.spec.get("enableServiceLinks", True):
        summary = f"{case.who} reads a variable NAME_PORT that Kubernetes sets to tcp://… for the Service NAME"
        advice = "Set that variable in `env`, or set `enableServiceLinks: false`."
        yield build_suspicion(case.owner, "service-links", summary, "only the form of the value says so", advice=advice)


def explain_file_hidden_by_mount(case: Case, mount: Map) -> Cause:
    """Return the cause for a missing file whose path lies in this mount."""
    path = mount["mountPath"].rstrip("/")
    summary = f"{case.who} misses a file in {path}; the volume {mount['name']} there lacks it, and hides the image's files"
    advice = "If the file is the image's, mount the volume elsewhere, or single files of it with subPath."
    return build_suspicion(case.owner, "mount-path", summary, "the files of image and volume were not listed", advice=advice)


def _check_mounts(case: Case, said: str) -> Iterator[Cause]:
    missing = "\n".join(
        line for line in said.splitlines() if re.search(r"(?i)no such file|not found|cannot find|\bENOENT\b", line)
    )
    volumes = {each["name"]: each for each in parts(case.spec, "volumes")}
    mounts = [each for each in parts(case.container, "volumeMounts") if not each["name"].startswith("kube-api-access")]
    for mount in mounts if missing else ():
        path, volume = mount["mountPath"].rstrip("/"), volumes.get(mount["name"], {})
        if f"{path}/" in missing:
            yield explain_file_hidden_by_mount(case, mount)
        elif "/" in missing and volume.keys() & {"configMap", "secret"}:
            summary = f"{case.who} misses a file at another path than {path}, where its volume {mount['name']} is mounted"
            yield build_suspicion(case.owner, "mount-path", summary, "the file may belong to something else")
    if not {"lost", "loses", "lose", "losing", "gone", "disappears", "disappeared", "empty"} & set(case.reader.complaint.words):
        return
    kept = [each["mountPath"] for each in mounts if "persistentVolumeClaim" in volumes.get(each["name"], {})]
    scratch = [each["mountPath"] for each in mounts if "emptyDir" in volumes.get(each["name"], {})]
    summary = f"{case.who} keeps only the files in {', '.join(kept)}" if kept else f"{case.who} has no persistent volume"
    summary += f"; {', '.join(scratch)} is an emptyDir, which is deleted with its pod" if scratch else ""
    yield build_suspicion(case.owner, "data-not-kept", summary, "where the program writes is not known")


def _check_token_and_pull_policy(case: Case, said: str) -> Iterator[Cause]:
    has_token = any("serviceaccount" in each["mountPath"] for each in parts(case.container, "volumeMounts"))
    if not has_token and re.search(r"(?i)serviceaccount/|in-?cluster config|service token file|system:anonymous", said):
        summary = f"{case.who} has no token of its ServiceAccount: automountServiceAccountToken is off"
        yield build_suspicion(case.owner, "no-account-token", summary, "only its log says that it needs one")
    image = text(case.container, "image")
    is_cached = case.container.get("imagePullPolicy") != "Always" and not re.search(r"[:@][^/]*\d[^/]*$", image)
    if is_cached and case.reader.complaint.is_about_updates:
        summary = f"{case.who} runs the node's copy of {image}: its imagePullPolicy is not Always"
        yield build_suspicion(
            case.owner, "image-cached", summary, "the registry was not queried", advice="Give each build a tag of its own."
        )


async def _check_config_source(case: Case, kind: str, reference: Map, way: str) -> list[Cause]:
    name = reference["name"]
    found = await case.reader.list_metadata(f"{kind.lower()}s", case.namespace, f"metadata.name={name}")
    if found == [] and reference.get("optional"):
        return [
            build_suspicion(case.owner, f"missing-{kind.lower()}", f"its optional {kind} {name} is not found", _MAY_BE_UNUSED)
        ]
    started = part(part(case.status, "state"), "running").get("startedAt")
    if not found or not started or (way == "volume" and not case.reader.complaint.is_about_updates):
        return []
    written = find_last_write(found[0]).at
    if written <= max(started, text(case.pod["metadata"], "creationTimestamp")):
        return []
    why = "many programs read their files only once" if way == "volume" else f"values from `{way}` are read only at the start"
    summary = f"the {kind} {name} changed after {case.who} started, and {why}"
    evidence = create_evidence("status", f"changed at {written}; started at {started}")
    return [
        build_suspicion(
            case.owner, "stale-config", summary, "what changed in it is not known", evidence, guess=f"Restart {case.label}"
        )
    ]


async def _check_secret_newlines(case: Case, reference: Map) -> list[Cause]:
    """Find the trailing newline that `echo WORD | base64` adds to a Secret value. No value leaves this function."""
    secret = await case.reader.get("secrets", case.namespace, reference["name"]) or {}
    causes = []
    for key, encoded in part(secret, "data").items():
        value = base64.b64decode(encoded or "")
        if reference.get("key", key) == key and value.endswith(b"\n") and value.count(b"\n") == 1:
            summary = f"the key {key} of the Secret {reference['name']} ends with a newline"
            causes.append(
                build_suspicion(case.owner, "secret-newline", summary, "the program may strip it", advice="Store it without.")
            )
    return causes

"""Finds causes in a container's log.

A log is untrusted text: it selects a rule, and any value that a fix takes from it is checked.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from sloth.assistant.diagnosis.cause import Cause, Evidence, create_evidence
from sloth.assistant.diagnosis.demote_unproven_fixes import GOES_ON
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case, Fix
from sloth.assistant.diagnosis.rbac import Permission, describe_bindings, is_allowed
from sloth.assistant.diagnosis.scheduling import list_claims
from sloth.assistant.diagnosis.service_calls import explain_failed_call
from sloth.assistant.diagnosis.symptoms import find_by_name, list_containers
from sloth.assistant.object_lookup import Target
from sloth.health.logs.error_lines import ErrorGroup, has_resumed_work, is_error, is_stack_frame, is_warning
from sloth.health.logs.known_errors import identify_known_error, is_telemetry
from sloth.kube.workloads.typed_view_base import part, parts, text
from sloth.model.change import ApplyManifests, Mend

_SHOWN, _READ, _LONGEST = 5, 15, 2000
_RBAC = "rbac.authorization.k8s.io"
# kubernetes, apiserver/pkg/endpoints/handlers/responsewriters/errors.go
_DENIED = re.compile(
    r'User "system:serviceaccount:(?P<home>[a-z0-9-]+):(?P<account>[a-z0-9.-]+)" cannot (?P<verb>[a-z]+) resource '
    r'"(?P<resource>[a-z0-9/]+)" in API group "(?P<group>[a-z0-9.-]*)"(?: in the namespace "(?P<place>[a-z0-9-]+)")?'
)
_READING = ("get", "list", "watch")
_SCRATCH = re.compile(r"(?<![\w/.-])(/tmp|/var/tmp|/var/run|/run|/var/(?:cache|log)(?:/[\w-]+(?=/))?)(?![\w.-])")


def quote_log(log: Sequence[str]) -> tuple[Evidence, ...]:
    """Quote the last log lines. If these lines contain no error, first quote the most recent earlier errors."""
    last = log[-_SHOWN:]
    earlier = [] if any(map(is_error, last)) else list(filter(is_error, log))[-2:]
    return create_evidence("log", *earlier, *last)


def quote_error_groups(groups: Sequence[ErrorGroup]) -> tuple[Evidence, ...]:
    return create_evidence("log", *(group.line for group in groups[:3]))


def is_irrelevant_telemetry(case: Case, line: str) -> bool:
    """Return whether a line is about telemetry such as traces, which programs work without, and the question is not."""
    return is_telemetry(line) and not is_telemetry(get_question_topic(case))


def get_question_topic(case: Case) -> str:
    """Return the words that describe the topic of the user's question: the workload's name and the complaint."""
    return f"{case.owner['metadata']['name']} {case.reader.complaint.text}"


async def explain_log(case: Case, log: Sequence[str], evidence: Sequence[Evidence], *, ended: bool) -> Cause | None:
    """Return the cause for the newest log line that a rule recognizes.

    `ended` tells whether the program has exited. Many errors are harmless unless the program exits afterwards.
    """
    log = [line for line in log if not is_stack_frame(line)]
    earlier = list(filter(is_error, log[:-_READ]))[-_READ:]
    lines = [f"{each[:_LONGEST]}…" if each[_LONGEST:] else each for each in (*earlier, *log[-_READ:])]
    for at, line in reversed(list(enumerate(lines))):
        later = lines[at + 1 :]
        was_survived = any(map(is_error, later))
        if is_irrelevant_telemetry(case, line) or (ended and was_survived and (is_warning(line) or not is_error(line))):
            continue
        context = [] if case.status.get("ready") and not ended else later[-_SHOWN + 1 :]
        found = await _explain_line(
            case, line, (*evidence, *create_evidence("log", *dict.fromkeys([line, *context]))), ended=ended
        )
        if found and not found.doubt and (at < len(earlier) or (ended and (is_warning(line) or has_resumed_work(later)))):
            return replace(found, doubt="the program may have gone on after this line")
        if found:
            return found
    return None


async def _explain_line(case: Case, line: str, evidence: Sequence[Evidence], *, ended: bool) -> Cause | None:
    doubt = "" if ended else GOES_ON
    if denied := _DENIED.search(line.replace("\\", "")):
        return await _explain_rbac_denial(case, denied, evidence)
    if re.search(r"read-only file system", line, re.IGNORECASE):
        return replace(_explain_read_only(case, line, evidence), doubt=doubt)
    known = identify_known_error(line) if ended or is_error(line) else None
    if known is None:
        return await explain_failed_call(case, line, evidence)
    code, words, advice = known
    leads = (Target("nodes", "", text(case.spec, "nodeName")), *list_claims(case)) if code == "no-space" else ()
    if code == "permission-denied":
        context = {**part(case.spec, "securityContext"), **part(case.container, "securityContext")}
        settings = ", ".join(f"{key}: {context.get(key, 'not set')}" for key in ("runAsUser", "fsGroup"))
        evidence = (*evidence, *create_evidence("spec", settings))
    return case.conclude(code, f"{case.who} {words}", evidence, advice=advice, leads=leads, doubt=doubt)


def _explain_read_only(case: Case, line: str, evidence: Sequence[Evidence]) -> Cause:
    mounts = [text(each, "mountPath") for each in parts(case.container, "volumeMounts")]
    mounted = next((each for each in mounts if f"{each.rstrip('/')}/" in line), "")
    if mounted or not part(case.container, "securityContext").get("readOnlyRootFilesystem"):
        summary = f"{case.who} writes to a read-only volume{f' at {mounted}' if mounted else ''}"
        return case.conclude("read-only", summary, evidence, advice="Volumes of ConfigMaps and Secrets are always read-only.")
    summary = f"{case.who} writes to its root file system, which readOnlyRootFilesystem forbids"
    scratch = _SCRATCH.search(line)
    if scratch is None:  # an empty folder elsewhere could hide the image's files, or lose data
        return case.conclude("read-only", summary, evidence, advice="Mount a volume where it writes.")
    name = re.sub(r"[^a-z0-9]+", "-", f"scratch{scratch[1]}".lower())[:60].strip("-")

    def mount(spec: dict[str, Any]) -> None:
        container: Any = find_by_name(list_containers(spec), case.name)
        container.setdefault("volumeMounts", []).append({"name": name, "mountPath": scratch[1]})
        if not find_by_name(parts(spec, "volumes"), name):
            spec.setdefault("volumes", []).append({"name": name, "emptyDir": {}})

    return case.conclude("read-only", summary, evidence, Fix(f"Give {case.label} a writable scratch directory", mount))


async def _explain_rbac_denial(case: Case, denied: re.Match[str], evidence: Sequence[Evidence]) -> Cause | None:
    """Explain an RBAC denial in a log.

    The fix grants only read access, in the pod's own namespace, to the pod's own ServiceAccount, and never to Secrets.
    """
    account, verb, resource, group = (
        text(case.spec, "serviceAccountName") or "default",
        denied["verb"],
        denied["resource"],
        denied["group"],
    )
    if (denied["home"], denied["account"]) != (case.namespace, account):
        return None
    named = re.search(r'"([\w.:-]+)" is forbidden', denied.string)
    right = Permission(verb, group, resource, denied["place"] or "", named[1] if named else "")
    allowed = await is_allowed(case.reader, case.namespace, account, right)
    if allowed:
        return case.conclude("rbac-denied", f"its ServiceAccount {account} was refused, and has the right now", weight="passing")
    doubt = "no access review confirms its log" if allowed is None else ""
    evidence = (*evidence, *await describe_bindings(case.reader, case.namespace, account))
    summary = f"the API server refuses a request of its ServiceAccount {account}, which lacks a right"
    known = any((x.group, x.plural) == (group, resource) for x in await case.reader.client.resources(fresh=False))
    if not known or verb not in _READING or resource == "secrets" or denied["place"] != case.namespace:
        return case.conclude(
            "rbac-denied", summary, evidence, advice="If it should have this right, bind a role with it.", doubt=doubt
        )
    summary = f"its ServiceAccount {account} may not {verb} {resource}"
    if account == "default":  # a role for it would serve every pod of the namespace
        advice = "Set serviceAccountName to an account of its own that has this right."
        return case.conclude("rbac-denied", summary, evidence, advice=advice, doubt=doubt)
    meta = {"name": f"{account}-reads-{resource}", "namespace": case.namespace}
    role = {"kind": "Role", "rules": [{"apiGroups": [group], "resources": [resource], "verbs": _READING}]}
    binding = {
        "kind": "RoleBinding",
        "roleRef": {"apiGroup": _RBAC, "kind": "Role", "name": meta["name"]},
        "subjects": [{"kind": "ServiceAccount", "name": account, "namespace": case.namespace}],
    }
    manifests = "\n---\n".join(json.dumps({"apiVersion": f"{_RBAC}/v1", "metadata": meta, **each}) for each in (role, binding))
    title = f"Let the ServiceAccount {case.namespace}/{account} read {resource} in its namespace"
    grant_fix = Mend(title=title, changes=(ApplyManifests(text=manifests),))
    return case.conclude("rbac-denied", summary, evidence, fix=grant_fix, doubt=doubt)

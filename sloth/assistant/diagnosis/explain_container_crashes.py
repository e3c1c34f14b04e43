"""Diagnoses why a container does not start, or exits repeatedly."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from decimal import Decimal

from sloth.assistant.diagnosis.cause import Cause, Evidence, create_evidence
from sloth.assistant.diagnosis.demote_unproven_fixes import SYMPTOM
from sloth.assistant.diagnosis.find_causes_in_logs import explain_log, quote_log
from sloth.assistant.diagnosis.find_risky_container_settings import explain_file_hidden_by_mount
from sloth.assistant.diagnosis.missing_references import explain_broken_reference
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case
from sloth.assistant.diagnosis.probes import explain_probe_kill
from sloth.assistant.diagnosis.select_relevant_events import select_events_at_exit
from sloth.assistant.diagnosis.symptoms import Symptom, describe_exit, is_about_container
from sloth.assistant.object_lookup import Target
from sloth.health.logs.error_lines import ends_in_error
from sloth.kube.workloads.quantity import format_mebibytes, parse_quantity
from sloth.kube.workloads.typed_view_base import Map, number, part, parts, text
from sloth.model.redaction import redact

NOBODY = 65532  # the user `nonroot` of distroless images
_LEAST_LIMIT, _LEAST_RAISED = 1 << 20, Decimal(256 << 20)
_KILLED, _NOT_EXECUTABLE, _NOT_FOUND, _NOT_STARTED = 137, 126, 127, 128


async def explain_start_failure(case: Case, symptom: Symptom) -> Cause:
    """Return the cause for a container that the kubelet or the runtime refuses to create or start."""
    message, evidence = symptom.detail, create_evidence("status", symptom.detail)
    if found := await explain_broken_reference(case, message, "status"):
        return found
    if "runAsNonRoot" in message or "non-root policy" in message:
        title = f"Run {case.who} of {case.label} as user {NOBODY}"
        fix = case.build_container_fix(title, {"securityContext": {"runAsUser": NOBODY}})
        if "non-numeric" in message:
            summary = f"{case.who} has runAsNonRoot, but its image names its user in words, which proves nothing"
            return case.conclude("runs-as-root", summary, evidence, advice="Set runAsUser to the number of that user.")
        summary = f"{case.who} would run as root, which runAsNonRoot forbids"
        advice = "Its image, and the files on its volumes, must work for another user than root."
        return case.conclude("runs-as-root", summary, evidence, fix, advice=advice)
    return await _explain_runtime_error(case, message) or case.conclude(
        "start-failed", _lowercase_first_letter(symptom.title), evidence
    )


async def _explain_runtime_error(case: Case, message: str) -> Cause | None:
    """Return the cause for an error message of runc or crun, or None if the message is unknown."""
    evidence = create_evidence("status", message)
    if "OOM-killed" in message or "memory limit too low" in message:
        return await _explain_out_of_memory(case, message)
    if re.search(r"exec: .*(not found|no such file)|executable file .*not found|no command specified", message):
        for mount in parts(case.container, "volumeMounts"):
            if f'"{mount["mountPath"].rstrip("/")}/' in message:
                return replace(explain_file_hidden_by_mount(case, mount), evidence=evidence, weight="fault")
        advice = "Correct `command`, or use an image that has it. Each word of a command is an item of its own in the list."
        return case.conclude("command-not-found", f"the command of {case.who} is not found", evidence, advice=advice)
    if re.search(r"exec: .*(permission denied|is a directory)", message):
        return case.conclude("command-not-executable", f"the command of {case.who} is not executable", evidence)
    if "error mounting" in message:
        advice = "Check mountPath and subPath: a directory cannot be mounted on a file."
        return case.conclude("mount-failed", f"a volume cannot be mounted into {case.who}", evidence, advice=advice)
    return None


async def explain_crash(case: Case) -> Cause:
    """Return the cause for a container that has exited with a failure, or that exits repeatedly."""
    current = part(part(case.status, "state"), "terminated")
    ended = current or part(part(case.status, "lastState"), "terminated")
    code, restarts = number(ended, "exitCode"), number(case.status, "restartCount")
    state = f"{describe_exit(ended)}; restarts: {restarts}"
    if ended.get("reason") == "OOMKilled":
        cause = await _explain_out_of_memory(case, f"OOMKilled; restarts: {restarts}")
        log = await case.reader.read_log(case.pod, case.name, previous=not current)
        heap = re.findall(r"-Xmx\d+\w|--max-old-space-size=\d+", str(case.container))
        return replace(cause, evidence=(*cause.evidence, *create_evidence("env", *heap), *create_evidence("log", *log[-3:])))
    if code == _NOT_STARTED and (found := await _explain_runtime_error(case, text(ended, "message"))):
        return found
    log = await case.reader.read_log(case.pod, case.name, previous=not current)
    log = (
        log
        or await case.reader.read_log(case.pod, case.name, previous=bool(current))
        or redact(text(ended, "message")).splitlines()
    )
    if found := await explain_probe_kill(case, ended, log):
        return found
    evidence = (*create_evidence("status", state), *quote_log(log))
    events = [event for event in select_events_at_exit(case.events, case.pod, ended) if is_about_container(event, case.name)]
    if hook := next((each for each in events if each.get("reason") == "FailedPostStartHook"), None):
        return case.conclude(
            "hook-failed", f"the postStart hook of {case.who} fails", create_evidence("event", text(hook, "message"))
        )
    if found := await explain_log(case, log, create_evidence("status", state), ended=True):
        return found
    if code == _KILLED and _get_memory_limit(case.container):
        # Runtimes miss the kernel's notice when a container ends at once, or when a child process was killed.
        return await _explain_out_of_memory(case, f"{state}; no event says that a probe has ended it", certain=False)
    if code in (_NOT_EXECUTABLE, _NOT_FOUND):
        name, words = ("command-not-found", "found") if code == _NOT_FOUND else ("command-not-executable", "executable")
        return case.conclude(
            name, f"a command of {case.who} is not {words}", evidence, advice="Correct the command or the image."
        )
    has_errors = ends_in_error(log)
    if code == 0 and has_errors:
        summary = f"{case.who} logs an error and ends with exit code 0"
        return case.conclude("crash", summary, evidence, doubt="the error may not be why it ends")
    if code == 0:
        advice = "Give it a command that stays in the foreground. Only if its work is done by then, make it a Job."
        summary = f"{case.who} ends with exit code 0, and is started again each time"
        return case.conclude("exits-at-once", summary, evidence, advice=advice)
    summary = f"{case.who} ends with {describe_exit(ended)}"
    advice = "Its error lines say why." if has_errors else "" if log else "No line of its log was found."
    return case.conclude("crash", summary, evidence, advice=advice, doubt="" if has_errors else SYMPTOM)


def explain_tiny_memory_limit(case: Case, evidence: Sequence[Evidence]) -> Cause | None:
    """Find a memory limit with a wrong unit, such as `64m`, which is 0.064 bytes.

    The resulting error of a mount, the sandbox or the start does not mention memory.
    """
    for container in (*parts(case.spec, "initContainers"), *parts(case.spec, "containers")):
        written = _get_memory_limit(container)
        if written and 0 < parse_quantity(written) < _LEAST_LIMIT:
            own, meant = replace(case, name=container["name"]), re.sub(r"m?$", "Mi", written, count=1)
            fix = None
            if re.fullmatch(r"\d{1,5}Mi", meant):
                resources = {
                    key: {"memory": meant} for key, each in container["resources"].items() if _has_memory_amount(each, written)
                }
                fix = own.build_container_fix(f"Set the memory limit of {case.label} to {meant}", {"resources": resources})
            summary = f"{own.who} has a memory limit of {written}, which is less than 1Mi: the unit is wrong or missing"
            return own.conclude("memory-unit", summary, evidence, fix)
    return None


def _has_memory_amount(amounts: object, memory: str) -> bool:
    return isinstance(amounts, dict) and amounts.get("memory") == memory


async def _explain_out_of_memory(case: Case, state: str, *, certain: bool = True) -> Cause:
    written = _get_memory_limit(case.container)
    if not written:
        summary = f"{case.who} was killed because its node ran out of memory; it has no limit"
        advice, node = "Request the memory that it needs.", Target("nodes", "", text(case.spec, "nodeName"))
        return case.conclude("out-of-memory", summary, create_evidence("status", state), advice=advice, leads=(node,))
    summary = f"{case.who} is killed{'' if certain else ', probably'} because it runs out of memory at its limit of {written}"
    doubt = "" if certain else "the runtime does not say who killed it"
    ranges = await case.reader.list("limitranges", case.namespace)
    ceilings = [part(rule, "max").get("memory") for each in ranges for rule in parts(each["spec"], "limits")]
    raised = min([max(2 * parse_quantity(written), _LEAST_RAISED), *map(parse_quantity, filter(None, ceilings))])
    if raised <= parse_quantity(written):
        return case.conclude(
            "out-of-memory", summary, create_evidence("status", state), advice="A LimitRange allows no higher limit.", doubt=doubt
        )
    title = f"Raise the memory limit of {case.label} to {format_mebibytes(raised)}"
    fix = case.build_container_fix(title, {"resources": {"limits": {"memory": format_mebibytes(raised)}}})
    advice = "How much it needs is not known; a leak fills any limit."
    return case.conclude("out-of-memory", summary, create_evidence("status", state), fix, advice=advice, doubt=doubt)


def _get_memory_limit(container: Map) -> str:
    return text(part(part(container, "resources"), "limits"), "memory")


def _lowercase_first_letter(title: str) -> str:
    return title[:1].lower() + title[1:]

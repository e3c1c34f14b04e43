"""Diagnoses why a probe fails: its port, its path, its timing, or the program.

The matched messages are from pkg/probe in Kubernetes.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, Evidence, create_evidence
from sloth.assistant.diagnosis.demote_unproven_fixes import EARLIER_RUN, UNDECLARED
from sloth.assistant.diagnosis.find_causes_in_logs import explain_log, quote_log
from sloth.assistant.diagnosis.find_listening_ports import HANDLERS, get_probe_port, list_declared_ports, resolve_port
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case
from sloth.assistant.diagnosis.probe_pod_listening_sockets import find_listening_ports
from sloth.assistant.diagnosis.select_relevant_events import (
    STOPPED,
    are_throttled,
    select_events_at_exit,
    select_events_while_unready,
)
from sloth.assistant.diagnosis.symptoms import is_about_container
from sloth.health.logs.error_rates import PROBES
from sloth.kube.workloads.object_health import list_sidecars
from sloth.kube.workloads.typed_view_base import Map, number, part, text

_BAD_REQUEST = "A probe sends the pod's address as Host: allow it, or set Host in httpHeaders. A TLS port needs `scheme: HTTPS`."
_SIGNALLED = (137, 143)
_START_SECONDS = 300  # that are suggested for a slow program
# Seconds after which a probe that still fails is a fault: if it is plainly wrong; for who asks about this object; otherwise.
_PLAIN, _ASKED, _UNASKED = 5, 30, 120


def find_killing_probe(case: Case, ended: Map) -> str:
    """Return `liveness` or `startup` if that probe ended the container, or else "".

    A failed probe alone is no proof, because probes also fail while a program crashes by itself.
    """
    return _identify_killing_probe(replace(case, events=select_events_at_exit(case.events, case.pod, ended)), ended)


async def explain_probe_kill(case: Case, ended: Map, log: Sequence[str]) -> Cause | None:
    """Return the cause for the probe that ended this run of the container, or None if no probe did."""
    at_end = replace(case, events=select_events_at_exit(case.events, case.pod, ended))
    name = _identify_killing_probe(at_end, ended)
    if name and _find_failure_message(at_end, name):
        return await explain_probe_failure(at_end, name, log, kills=True)
    # Late in a crash loop the events of a run are often dropped. The run itself must then look like the probe's work.
    earlier = _identify_killing_probe(case, ended)
    if earlier and are_throttled(case.events) and _matches_probe_deadline(case, earlier, ended):
        return replace(await explain_probe_failure(case, earlier, log, kills=True), doubt=EARLIER_RUN)
    return await explain_probe_failure(at_end, name, log, kills=True) if name else None


def _matches_probe_deadline(case: Case, name: str, ended: Map) -> bool:
    """Tell whether a run was stopped at the time when a probe that never passes would stop it."""
    probe = part(case.container, f"{name}Probe")
    period, failures = number(probe, "periodSeconds", 10), number(probe, "failureThreshold", 3)
    probed = case.reader.measure_age(ended.get("startedAt")) - case.reader.measure_age(ended.get("finishedAt"))
    probed -= number(probe, "initialDelaySeconds")
    latest = (failures + 1) * (period + number(probe, "timeoutSeconds", 1))
    latest += number(case.spec, "terminationGracePeriodSeconds", 30)
    return ended.get("exitCode") in STOPPED and (failures - 1) * period <= probed <= latest


def _identify_killing_probe(case: Case, ended: Map) -> str:
    for name in ("liveness", "startup"):
        killed = _find_kill_message(case, name)
        if f"{name}Probe" in case.container and (
            killed or (_find_failure_message(case, name) and ended.get("exitCode") in _SIGNALLED)
        ):
            return name
    return ""


async def explain_unready(case: Case) -> Cause:
    """Return the cause for a container that runs but is not ready."""
    name = "startup" if "startupProbe" in case.container and not case.status.get("started") else "readiness"
    probe = part(case.container, f"{name}Probe")
    run = part(part(case.status, "state"), "running")
    case = replace(case, events=select_events_while_unready(case.events, case.pod, run))
    running = case.reader.measure_age(run.get("startedAt"))
    running -= number(probe, "initialDelaySeconds")
    if running < 0:
        summary = f"{case.who} waits for its first {name} probe, after {probe['initialDelaySeconds']} s"
        return case.conclude("probe-delay", summary, weight="choice" if -running > _UNASKED else "passing")
    cause = await explain_probe_failure(case, name, await case.reader.read_log(case.pod, case.name), kills=False)
    allowed = number(probe, "periodSeconds", 10) * number(probe, "failureThreshold", 3) if name == "startup" else 0
    patience = max(allowed, _UNASKED if case.reader.surveyed else _ASKED)
    if running < (patience if cause.code in ("probe-failing", "probe-timeout") else _PLAIN):
        return replace(cause, summary=f"{case.who} has just started; {cause.summary}", weight="passing")
    return cause


async def explain_probe_failure(case: Case, name: str, log: Sequence[str], *, kills: bool) -> Cause:
    """Return the cause for a failing probe. `name` is `liveness`, `readiness` or `startup`."""
    probe, failure = part(case.container, f"{name}Probe"), _find_failure_message(case, name)
    words = f"the {name} probe of {case.who}"
    effect = ", so the kubelet restarts it" if kills else ""
    evidence = create_evidence("event", failure or _find_kill_message(case, name))
    refused = bool(re.search(r"connection refused|failed to connect service", failure))
    if (refused or isinstance(resolve_port(case.container, get_probe_port(probe)), str)) and (
        found := await _check_port(case, probe, log, f"{words} asks port {get_probe_port(probe)}", evidence)
    ):
        return replace(found, summary=found.summary + effect)
    if status := re.search(r"statuscode: (40[0-3])", failure):
        summary = f"{words} is refused with status {status[1]}{effect}"
        advice = _BAD_REQUEST if status[1] == "400" else "Probe a path that needs no login, and allow requests from the node."
        return case.conclude("probe-refused", summary, (*evidence, *quote_log(log)), advice=advice)
    if re.search(r"statuscode: 40[45]", failure):
        return _explain_wrong_path(case, name, f"{words} asks {part(probe, 'httpGet').get('path')}", effect, evidence)
    if "server gave HTTP response to HTTPS" in failure:
        fix = case.build_container_fix(f"Probe {case.label} over HTTP", {f"{name}Probe": {"httpGet": {"scheme": "HTTP"}}})
        return case.conclude("probe-scheme", f"{words} speaks HTTPS to a port of HTTP{effect}", evidence, fix)
    if re.search(r"executable file not found|exec: .*no such file", failure):
        return case.conclude("probe-command", f"the command of {words} is not found in the image{effect}", evidence)
    if found := await explain_log(case, log, evidence, ended=False):
        return replace(found, evidence=(*found.evidence, *create_evidence("effect", f"{words} fails{effect}")))
    evidence += quote_log(log)
    if kills and refused and (name == "startup" or "startupProbe" not in case.container):
        waited = number(probe, "initialDelaySeconds") + number(probe, "periodSeconds", 10) * number(probe, "failureThreshold", 3)
        guess = f"Give {case.label} {_START_SECONDS} s to start, with a startupProbe" if waited < _START_SECONDS else ""
        summary = f"{words} ends it after about {waited} s, before it listens: it probably needs longer to start"
        return case.conclude("slow-start", summary, evidence, guess=guess)
    seconds = number(probe, "timeoutSeconds", 1)
    if re.search(r"deadline exceeded|timed out|Timeout", failure):
        guess = f"Give the {name} probe of {case.label} 10 s" if seconds < 5 else ""
        return case.conclude("probe-timeout", f"{words} times out after {seconds} s{effect}", evidence, guess=guess)
    why = f": nothing listens on port {get_probe_port(probe)}" if refused else ""
    return case.conclude("probe-failing", f"{words} fails{why}{effect}", evidence, advice="Compare the probe with the program.")


def _find_kill_message(case: Case, name: str) -> str:
    messages = (text(event, "message") for event in case.events)
    return next((message for message in messages if f" {case.name} failed {name} probe" in message), "")


def _find_failure_message(case: Case, name: str) -> str:
    messages = (text(each, "message") for each in case.events if is_about_container(each, case.name))
    return next((each for each in messages if each.startswith(f"{name.title()} probe")), "")


async def _check_port(case: Case, probe: Map, log: Sequence[str], words: str, evidence: Sequence[Evidence]) -> Cause | None:
    written = get_probe_port(probe)
    port = resolve_port(case.container, written)
    # The kernel lists the sockets of the whole pod, and those of a sidecar say nothing about this container.
    is_alone = len(case.spec["containers"]) == 1 and not list_sidecars(case.pod)
    listening = await find_listening_ports(case.reader, case.pod, log, may_probe=is_alone)
    if isinstance(port, int) and port in listening.loopback:
        summary = f"{words}, where the program listens only on {listening.loopback[port]}"
        return case.conclude("listens-on-loopback", summary, (*evidence, *listening.evidence), advice="Let it listen on 0.0.0.0.")
    others = [part(case.container, each) for each in PROBES if not _find_failure_message(case, each.removesuffix("Probe"))]
    answering = [each for other in others if isinstance(each := resolve_port(case.container, get_probe_port(other)), int)]
    ports = listening.ports or list_declared_ports(case.container) or sorted(set(answering) - {port})
    if not ports or port in ports:
        return None
    evidence = (*evidence, *(listening.evidence or create_evidence("spec", f"its ports: {', '.join(map(str, ports))}")))
    values = {
        name: {handler: {"port": ports[0]}}
        for name in PROBES
        for handler in HANDLERS
        if part(part(case.container, name), handler).get("port") == written
    }
    fix = case.build_container_fix(f"Probe {case.label} on port {ports[0]}", values) if len(ports) == 1 else None
    doubt = "" if listening.probed or isinstance(port, str) else UNDECLARED
    if port in list_declared_ports(case.container) and len(list_declared_ports(case.container)) > 1:
        doubt = "it declares that port too, and may open it later"
    return case.conclude(
        "probe-port", f"{words}, but the container serves {', '.join(map(str, ports))}", evidence, fix, doubt=doubt
    )


def _explain_wrong_path(case: Case, name: str, words: str, effect: str, evidence: Sequence[Evidence]) -> Cause:
    own, guess = part(part(case.container, f"{name}Probe"), "httpGet"), ""
    for other in PROBES:
        theirs = part(part(case.container, other), "httpGet")
        works = theirs and "statuscode" not in _find_failure_message(case, other.removesuffix("Probe")) and name != "startup"
        same_port = resolve_port(case.container, theirs.get("port", "")) == resolve_port(case.container, own.get("port", ""))
        if works and same_port and theirs.get("path") != own.get("path"):
            guess = f"Let the {name} probe of {case.label} ask {theirs.get('path')}, as its {other} does"
    advice = "Set the path to one that the program serves with status 200, without a login."
    return case.conclude("probe-path", f"{words}, which the program does not serve{effect}", evidence, guess=guess, advice=advice)

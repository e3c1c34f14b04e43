"""Inspects the logs, settings and dependencies of a workload for faults that Kubernetes does not report."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.check_called_services import check_dependencies
from sloth.assistant.diagnosis.cluster_reader import Reader, gather_lists
from sloth.assistant.diagnosis.demote_unproven_fixes import MAY_BE_HARMLESS
from sloth.assistant.diagnosis.find_causes_in_logs import explain_log, quote_error_groups
from sloth.assistant.diagnosis.find_ready_but_failing_pods import find_workload_log_failures
from sloth.assistant.diagnosis.find_risky_container_settings import check_container_settings
from sloth.assistant.diagnosis.log_noise import ClassifiedLog, classify_log, is_recurring_event, is_waiting_message
from sloth.assistant.diagnosis.pod_context_and_fix_builders import KUBELET, Case, build_suspicion, find_owner
from sloth.assistant.diagnosis.probe_pod_listening_sockets import find_listening_ports
from sloth.assistant.diagnosis.probes import explain_probe_kill, find_killing_probe
from sloth.assistant.diagnosis.rbac import check_account_permissions
from sloth.assistant.diagnosis.select_relevant_events import count_event
from sloth.assistant.diagnosis.slowness import check_slowness
from sloth.assistant.diagnosis.symptoms import describe_exit, is_about_container
from sloth.assistant.diagnosis.workloads import list_pods_of
from sloth.health.addons import name_owning_entry
from sloth.health.logs.error_lines import ErrorGroup, group_errors, is_refused_request, is_warning
from sloth.health.logs.known_errors import identify_known_error
from sloth.kube.wire import Object
from sloth.kube.workloads.filter_and_format_events import get_last_seen_time
from sloth.kube.workloads.health_result_type import STARTING
from sloth.kube.workloads.object_health import has_recovered, list_container_statuses, summarize_state
from sloth.kube.workloads.times import format_age
from sloth.kube.workloads.typed_view_base import Map, number, part, text

_MOST_PODS, _MOST_CONTAINERS, _OFTEN = 5, 6, 3
_RECENT, _DAY = 900, 86400  # seconds


async def choose_pods_for_logs(reader: Reader, item: Object) -> list[Object]:
    """Return the pods whose logs are read: sick and restarted ones first."""
    pods = [pod for pod in await list_pods_of(reader, item) if list_started_containers(pod)]
    # The pods of before a rollout, and failed attempts of a Job that went on, say nothing of the present.
    pods = [pod for pod in pods if not is_terminating_or_failed(pod)] or pods
    pods.sort(
        key=lambda pod: (
            summarize_state(pod, reader.now)[0] == "good",
            -sum(number(each, "restartCount") for each in list_container_statuses(pod)),
        )
    )
    most = 2 if reader.surveyed else _MOST_PODS
    if len(pods) > most:
        reader.limits.append(f"the logs of more than {most} pods of a workload")
    return [pod for pod in pods[:most] if reader.may_read_logs(pod)]


def list_started_containers(pod: Map) -> list[Map]:
    """Return the statuses of the containers that have a log."""
    started = [each for each in list_container_statuses(pod) if part(each, "state").keys() - {"waiting"} or each.get("lastState")]
    return started[-_MOST_CONTAINERS:]


def is_terminating_or_failed(pod: Map) -> bool:
    return bool(pod["metadata"].get("deletionTimestamp")) or part(pod, "status").get("phase") == "Failed"


async def inspect_running_pods(reader: Reader, item: Object) -> list[Cause]:
    """Inspect the logs, settings and dependencies of the pods of `item`. Return no causes if no pod has started."""
    pods = await choose_pods_for_logs(reader, item)
    if not pods:
        return []
    owner = await find_owner(reader, pods[0])
    cases = [Case(reader, owner, pod, name=status["name"]) for pod in pods for status in list_started_containers(pod)]
    causes = await gather_lists(map(_examine_container, cases))
    if not reader.surveyed:  # a survey shares its reads among all workloads
        causes += await find_workload_log_failures(reader, item)
    for node in sorted(reader.silent_kubelets & {text(pod["spec"], "nodeName") for pod in pods}):
        lead = replace(KUBELET, name=node)
        causes.append(cases[0].conclude("no-log", "its log cannot be read", leads=(lead,), weight="passing"))
    if any(each.code == "rbac-denied" for each in causes):
        return causes
    return causes + await check_account_permissions(reader, owner, text(pods[0]["spec"], "serviceAccountName") or "default")


async def _examine_container(case: Case) -> list[Cause]:
    sifted = await classify_log(case)
    log = [line.text for line in sifted.current]
    groups = group_errors(log, lambda line: line in sifted.errors)
    errors = [group.line[:2000] for group in groups[:10]]
    causes = await check_container_settings(case, errors)
    if not case.status.get("ready") and part(case.pod, "status").get("phase") != "Succeeded":
        # The rules for sick pods read its log, which may not say whom it calls.
        return causes + (await check_dependencies(case, errors) if errors else [])
    if case.reader.complaint.is_about_speed:
        causes += await check_slowness(case, log)
    if "running" in part(case.status, "state"):
        causes += await _check_past_restarts(replace(case, events=await case.reader.list_events(case.pod)))
        causes += await check_dependencies(case, errors)
        causes += await _check_earlier_errors(case, sifted)
        causes += await _check_loopback(case, log)
    return await _explain_log_errors(case, log, groups) + causes


async def _check_loopback(case: Case, log: Sequence[str]) -> list[Cause]:
    """Report a container that listens only on loopback.

    This covers pods that are called without a Service; the rule for Services knows which port matters.
    """
    if name_owning_entry(case.owner):  # the kubelet probes the port of sloth's template from outside the pod
        return []
    listening = await find_listening_ports(case.reader, case.pod, log, may_probe=False)
    if not listening.ports or len(listening.loopback) < len(listening.ports) or case.container != case.spec["containers"][0]:
        return []
    summary = f"{case.who} listens only on {listening.loopback[listening.ports[0]]}, so calls from other pods are refused"
    return [
        build_suspicion(
            case.owner,
            "listens-on-loopback",
            summary,
            "only its log says so",
            listening.evidence,
            advice="Let it listen on 0.0.0.0.",
        )
    ]


async def _explain_log_errors(case: Case, log: Sequence[str], groups: Sequence[ErrorGroup]) -> list[Cause]:
    if not groups:
        return _explain_log_warnings(case, log) or _explain_waiting_log(case, log)
    code, words, advice = identify_known_error(groups[0].line) or ("log-errors", "logs errors", "")
    general = build_suspicion(case.owner, code, f"{case.who} {words}", MAY_BE_HARMLESS, quote_error_groups(groups), advice=advice)
    found = await explain_log(case, [group.line for group in reversed(groups)], (), ended=False)
    if found is None or found.weight == "passing":
        return [general]
    explains_most = create_evidence("log", groups[0].line)[0] in found.evidence
    evidence = (
        (*(each for each in found.evidence if each.source != "log"), *general.evidence) if explains_most else found.evidence
    )
    found = replace(found, evidence=evidence)
    # The cluster confirms a blocked call or a missing right. A ready program may do without a name that it cannot find.
    if found.doubt or found.code == "unknown-service":
        found = replace(found, doubt=found.doubt or MAY_BE_HARMLESS, weight="suspicion")
    return [found] if explains_most else [general, found]


def _explain_log_warnings(case: Case, log: Sequence[str]) -> list[Cause]:
    """Report repeated log warnings. Warnings amid normal output count only if the user has described a symptom."""
    warnings = [group for group in group_errors(log, is_warning) if group.count >= _OFTEN]
    only_warns = all(is_warning(line) and "deprecat" not in line.lower() for line in log[-2 * _OFTEN :])
    if not only_warns and not case.reader.complaint.names_symptom:
        warnings = [group for group in warnings if is_refused_request(group.line)]
    if not warnings:
        return []
    return [
        build_suspicion(case.owner, "log-warnings", f"{case.who} repeats warnings", MAY_BE_HARMLESS, quote_error_groups(warnings))
    ]


def _explain_waiting_log(case: Case, log: Sequence[str]) -> list[Cause]:
    """Report a log that ends with only waiting messages. Without a readiness probe, such a container counts as ready."""
    is_unproved = "running" in part(case.status, "state") and "readinessProbe" not in case.container
    if not is_unproved or len(log) < _OFTEN or not all(map(is_waiting_message, log[-_OFTEN:])):
        return []
    evidence = quote_error_groups(group_errors(log, is_waiting_message))
    return [build_suspicion(case.owner, "log-warnings", f"{case.who} keeps logging that it waits", MAY_BE_HARMLESS, evidence)]


async def _check_earlier_errors(case: Case, log: ClassifiedLog) -> list[Cause]:
    """Report earlier log errors whose cause is still visible in the cluster. Errors also stop when no requests arrive."""
    lines = [group.line for group in reversed(group_errors([line.text for line in (*log.past, *log.rare)]))]
    found = await explain_log(case, lines, (), ended=False)
    doubt = "most of its work succeeds" if log.rare else "it has not logged this error since"
    causes = [each for each in await check_container_settings(case, lines[-10:]) if each.code == "variable-name"] if lines else []
    if found and found.code == "call-failed":
        services = tuple(lead for lead in found.leads if lead.kind == "services")
        summary = f"{case.who} called {' or '.join(map(str, services))} earlier"
        causes.append(replace(found, code="depends", summary=summary, leads=services, weight="passing", doubt=doubt))
    elif found and not found.doubt and found.weight == "fault":
        causes.append(replace(found, doubt=doubt, weight="suspicion"))
    return causes


async def _check_past_restarts(case: Case) -> list[Cause]:
    """Explain earlier restarts and failed probes of a container that is ready now."""
    last, restarts = part(part(case.status, "lastState"), "terminated"), number(case.status, "restartCount")
    if not last:
        return _check_probe_flapping(case)
    ended = format_age(last.get("finishedAt"), case.reader.now)
    summary = f"{case.who} last ended {ended} ago: {describe_exit(last)}; restarts: {restarts}"
    was_killed = last.get("reason") == "OOMKilled"
    if _is_restart_resolved(case, last):
        return [case.conclude("restarted", summary, weight="passing"), *_check_probe_flapping(case)]
    log = await case.reader.read_log(case.pod, case.name, previous=True)
    if not was_killed and (found := await explain_probe_kill(case, last, log)):
        return [replace(found, doubt="it runs now", weight="suspicion")]
    limit = text(part(part(case.container, "resources"), "limits"), "memory") or "none"
    evidence = (*create_evidence("spec", f"memory limit: {limit}" * was_killed), *quote_error_groups(group_errors(log)))
    return [build_suspicion(case.owner, "out-of-memory" if was_killed else "restarted", summary, "it runs now", evidence)]


def _is_restart_resolved(case: Case, last: Map) -> bool:
    seconds, restarts = case.reader.measure_age(last.get("finishedAt")), number(case.status, "restartCount")
    if seconds > _DAY:
        return True
    if last.get("reason") == "OOMKilled" or (restarts > 1 and case.reader.complaint.is_about_restarts):
        return False
    if restarts >= _OFTEN and seconds < _RECENT and find_killing_probe(case, last):  # one lucky start does not fix the probe
        return False
    was_stopped = last.get("exitCode") in (0, 143) and not find_killing_probe(case, last)  # as when its node shuts down
    return has_recovered(case.status, case.reader.now) or (restarts < _OFTEN and (was_stopped or seconds > _RECENT))


def _check_probe_flapping(case: Case) -> list[Cause]:
    reader, probe = case.reader, part(case.container, "readinessProbe")
    running = reader.measure_age(part(part(case.status, "state"), "running").get("startedAt"))
    failures = [event for event in case.events if event.get("reason") == "Unhealthy" and is_about_container(event, case.name)]
    # Probes also fail in the first minutes of a healthy program, but then from the first one on.
    first = max((reader.measure_age(event.get("firstTimestamp")) for event in failures), default=running)
    had_passed = running - first > number(probe, "initialDelaySeconds") + number(probe, "periodSeconds", 10) + 10
    for event in failures:
        is_late = had_passed or running - reader.measure_age(get_last_seen_time(event)) > STARTING
        is_news = reader.complaint.names_symptom or (count_event(event) >= _OFTEN and is_recurring_event(reader, event))
        is_recent = reader.measure_age(get_last_seen_time(event)) < _RECENT
        if is_late and is_news and is_recent and not text(event, "message").startswith("Startup"):
            evidence = create_evidence("event", text(event, "message"))
            return [
                build_suspicion(
                    case.owner, "probe-flapping", f"a probe of {case.who} fails at times", "it is ready now", evidence
                )
            ]
    return []

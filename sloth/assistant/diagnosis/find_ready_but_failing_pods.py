"""Finds the workloads that fail although they are ready, with a limited number of log reads."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Sequence
from contextlib import aclosing, suppress
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import LOG_LINES, LogCount, Reader
from sloth.assistant.diagnosis.demote_unproven_fixes import SYMPTOM
from sloth.assistant.diagnosis.log_noise import make_tally, tally_log
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case, find_owner, to_target
from sloth.assistant.diagnosis.workloads import KINDS_WITH_PODS, list_pods_of
from sloth.health.logs.error_rates import LogAnalysis
from sloth.health.logs.parse_timestamped_log import DatedLine
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import number, part, parts, text

MOST_READS = 40  # short reads for a namespace or cluster; half as many for one workload
MOST_LONG_READS = 20
_SHORT_LINES = 100
# Seconds
_SHORT_READ_TIMEOUT = 5  # for a short read, so that a silent node hardly delays the other problems
_FRESH = 30  # a log is not read again so soon
_FRESH_UNREAD = 120
_SHOWN = 600  # a failure that was not seen again is dropped


async def survey_log_failures(reader: Reader) -> list[Cause]:
    """Find failures in the logs of the workloads that the inspection of a namespace or cluster has examined."""
    workloads = [
        item
        for target, item in reader.examined.items()
        if target.kind in KINDS_WITH_PODS and item["kind"] != "Job"  # a finished Job is history
        if target.namespace != "kube-system" or reader.surveyed == "kube-system"
    ]
    groups = [await _list_healthy_containers(reader, item) for item in workloads]
    keys = {_get_log_key(case) for group in groups for case in group}
    for gone in reader.counts.keys() - keys:
        del reader.counts[gone]
    await _sample_logs(reader, _prioritize_log_reads(groups)[:MOST_READS])
    read = sum(count.is_read for count in reader.counts.values())
    if read < len(keys):
        reader.coverage = f"Requests were counted in {read} of {len(keys)} logs."
    return [cause for group in groups for cause in await _build_causes(group)]


async def find_workload_log_failures(reader: Reader, item: Object) -> list[Cause]:
    """Find failures in one workload's logs: the logs that were already read, and the logs of further replicas."""
    cases = await _list_healthy_containers(reader, item)
    for case in cases:
        if (case.namespace, case.pod["metadata"]["name"], case.name) in reader.logs_read:
            _record_tally(case, await tally_log(case))
    if "logs" not in reader.unread:
        await _sample_logs(reader, _prioritize_log_reads([cases])[: MOST_READS // 2])
    return await _build_causes(cases)


async def _list_healthy_containers(reader: Reader, item: Object) -> list[Case]:
    """List the containers that Kubernetes reports as healthy. Other rules explain the remaining containers."""
    return [
        Case(reader, item, pod, name=status["name"])
        for pod in await list_pods_of(reader, item)
        if not pod["metadata"].get("deletionTimestamp")
        for status in parts(part(pod, "status"), "containerStatuses")
        if status.get("ready") or _is_finished_run(pod)
    ]


def _is_finished_run(pod: Object) -> bool:
    # A server's pod also stays as Succeeded, after an eviction or its node's shutdown.
    return text(pod["status"], "phase") == "Succeeded" and text(pod["spec"], "restartPolicy") != "Always"


def _get_log_key(case: Case) -> tuple[str, str, int]:
    return text(case.pod["metadata"], "uid"), case.name, number(case.status, "restartCount")


def _get_count(case: Case) -> LogCount:
    return case.reader.counts.get(_get_log_key(case)) or LogCount(0, is_read=False)


def _measure_read_age(case: Case) -> float:
    """Return the seconds since the container's log was last requested."""
    return case.reader.now.timestamp() - _get_count(case).at


def _prioritize_log_reads(groups: Sequence[Sequence[Case]]) -> list[Case]:
    """Order the logs that are due: first some with failures, then one per workload in rotation, the longest unread first."""
    ranked = []
    for group in groups:
        waited = min(map(_measure_read_age, group), default=0)
        due = [case for case in group if _measure_read_age(case) >= (_FRESH if _get_count(case).is_read else _FRESH_UNREAD)]
        due = [case for case in due if text(case.spec, "nodeName") not in case.reader.silent_kubelets]
        for position, case in enumerate(sorted(due, key=_measure_read_age, reverse=True)):
            ranked.append(((position, -waited, not case.container.get("ports")), case))
    ordered = [case for _, case in sorted(ranked, key=lambda pair: pair[0])]
    failing = sorted((case for case in ordered if _get_count(case).code), key=_measure_read_age, reverse=True)
    return list({_get_log_key(case): case for case in (*failing[: MOST_READS // 2], *ordered)}.values())


async def _sample_logs(reader: Reader, cases: Sequence[Case]) -> None:
    """Read the end of each log, and a longer part of the worst logs, because one stack trace can fill the short read."""
    # A reader of its own keeps a log that fails here from becoming a finding or a failed check.
    async with aclosing(Reader(reader.scope)) as sampler:
        sampler.now = reader.now

        async def read_end(case: Case) -> list[DatedLine] | None:
            with suppress(TimeoutError):
                log = await asyncio.wait_for(sampler.read_tail(case.pod, case.name, _SHORT_LINES), _SHORT_READ_TIMEOUT)
                if (case.namespace, case.pod["metadata"]["name"], case.name) in sampler.logs_read:
                    return log
            return None

        troubled = []
        for case, log in zip(cases, await asyncio.gather(*map(read_end, cases)), strict=True):
            if log is None:
                # One slow answer ends no problem. Who has lost the right to a log no longer sees its lines.
                if not _get_count(case).code or _measure_read_age(case) >= _SHOWN or "logs" in sampler.unread:
                    reader.counts[_get_log_key(case)] = LogCount(reader.now.timestamp(), is_read=False)
                continue
            tally = await asyncio.to_thread(make_tally, case, log)
            _record_tally(case, tally)
            if len(log) > _SHORT_LINES / 2 and (trouble := tally.measure_error_share()):  # empty lines are dropped
                troubled.append((trouble, case))
        troubled.sort(key=lambda pair: (bool(_get_count(pair[1]).code), -pair[0]))
        worst = [case for _, case in troubled[:MOST_LONG_READS]]
        logs = await asyncio.gather(*(sampler.read_tail(case.pod, case.name, LOG_LINES) for case in worst))
        for case, log in zip(worst, logs, strict=True):
            if log:
                _record_tally(case, await asyncio.to_thread(make_tally, case, log))


def _record_tally(case: Case, tally: LogAnalysis) -> None:
    failed = sum(request.is_failed for request in tally.window)
    count = LogCount(case.reader.now.timestamp(), requests=len(tally.window), failed=failed)
    if failure := tally.find_failure():
        count = replace(count, code=failure.code, words=failure.words, lines=tuple(failure.lines))
    case.reader.counts[_get_log_key(case)] = count


async def _build_causes(cases: Sequence[Case]) -> list[Cause]:
    """Return one cause for each container of a workload, with the figures of its worst pod."""
    replicas = defaultdict(list)
    for case in cases:
        if _get_count(case).is_read and _measure_read_age(case) < _SHOWN:
            replicas[case.name].append(case)
    causes = []
    for read in replicas.values():
        failing = [case for case in read if _get_count(case).code]
        if not failing:
            continue
        worst = max(failing, key=lambda case: _get_count(case).failed)
        count = _get_count(worst)
        summary = f"{count.words} in {worst.who}"
        if len(read) > 1:
            summary += f" of pod {to_target(worst.pod).name}; failing pods: {len(failing)} of {len(read)} checked"
        for line in count.lines:
            worst.reader.ages.add(line.text, None if line.age is None else line.age + _measure_read_age(worst))
        evidence = create_evidence("log", *(line.text for line in count.lines))
        owned = replace(worst, owner=await find_owner(worst.reader, worst.owner))
        causes.append(owned.conclude(count.code, summary, evidence, doubt=SYMPTOM if count.code == "log-errors" else ""))
    return causes

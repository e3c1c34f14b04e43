"""Finds the faults that the count of ready pods does not show: restarts, hung jobs, and processes that only log errors."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import cache, partial
from itertools import accumulate
from typing import TYPE_CHECKING

from sloth.applications.pods import CONTAINER, get_container
from sloth.applications.postgres import CLUSTERS, is_primary, is_replicated
from sloth.applications.streaming import find_idle_replicas
from sloth.errors import ConnectError, KubernetesError
from sloth.health.applications.rule import report_part
from sloth.health.logs.dated import parse_log
from sloth.health.logs.rates import Failure, Tally
from sloth.kube import ApiError
from sloth.kube.workloads.listing import controller, selects
from sloth.kube.workloads.runs import measure_overrun
from sloth.kube.workloads.verdict import list_looping, read_state
from sloth.kube.workloads.view import Map, number, part, parts, text
from sloth.model.copies import INSTANCE_OF
from sloth.model.finding import Finding, Part
from sloth.model.severity import Severity
from sloth.model.words import format_age, pluralize

if TYPE_CHECKING:
    from sloth.kube import Client

_PART_OF = "app.kubernetes.io/part-of"
_MOST_LOGS = 2  # of one workload
_LOG_LINES = 1000
_LOG_CHARACTERS = 1 << 20  # that are parsed
# Longer than the assistant's window, so that a worker with a minute between its retries is not reported on and off.
_ERROR_MINUTES = 15


def name_part(workload: Map) -> Part:
    return Part(workload["kind"], workload["metadata"]["namespace"], workload["metadata"]["name"])


def _list_backing_off(pod: Map) -> list[Map]:
    """Return the statuses of containers that wait for a restart. The count of ready pods is older, and may not show them."""
    statuses = parts(part(pod, "status"), "containerStatuses")
    return [status for status in statuses if part(part(status, "state"), "waiting").get("reason") == "CrashLoopBackOff"]


class PartObserver:
    """Reads the pods, Jobs and logs of workloads. Methods raise SlothError if objects cannot be listed."""

    def __init__(self, client: Client, now: int) -> None:
        self._client = client
        self._now = datetime.fromtimestamp(now, UTC)
        self._list_jobs = cache(partial(client.list, "jobs"))
        self._list_pods = cache(partial(client.list, "pods", labels=_PART_OF))

    def find_failed_run(self, cron_job: Map) -> str:
        """Return the name of the last Job that has ended if that Job has failed, or else ""."""
        last = self._find_last_run(cron_job)
        return text(last["metadata"], "name") if last and read_state(last).code == "job-failed" else ""

    def find_faults(self, name: str, workload: Map, *, reads_logs: bool) -> list[Finding]:
        """Return the findings about one workload of the application `name`."""
        if workload["kind"] == "CronJob":
            return list(self._check_runs(name, workload))
        pods = self._list_pods(workload["metadata"]["namespace"])
        own = [pod for pod in pods if selects(workload["spec"]["selector"], pod["metadata"]["labels"])]
        own = [pod for pod in own if "deletionTimestamp" not in pod["metadata"]]
        ready = [pod for pod in own if read_state(pod).tone == "good"] if reads_logs else []
        about = name_part(workload)
        replicas = self._check_replicas(name, about) if about.kind == "StatefulSet" and is_replicated(dict(workload)) else ()
        return [*self._check_restarts(name, about, own), *self._check_logs(name, about, ready), *replicas]

    def _check_replicas(self, name: str, about: Part) -> Iterator[Finding]:
        pods = self._client.list("pods", about.namespace, labels=f"{INSTANCE_OF}={about.name}")
        nodes = {pod["metadata"]["name"]: pod["spec"].get("nodeName", "") for pod in pods}
        if not any(is_primary(pod) and read_state(pod).tone == "good" for pod in pods):
            summary = f"the database {about.name} has no ready primary"
            finding = report_part(Severity.CRITICAL, name, about, summary, "is down", code="pods-not-ready")
            yield replace(finding, hint=f"sloth kube describe {CLUSTERS} {about.name} --namespace {about.namespace}")
            return
        try:
            idle = find_idle_replicas(self._client, self._client.get(CLUSTERS, about.name, about.namespace), pods)
        except (ConnectError, KubernetesError) as error:
            summary = f"the replicas of {about.name} could not be checked: {error.summary}"
            yield report_part(Severity.UNKNOWN, name, about, summary, "could not be checked", code="not-read")
            return
        for replica, is_stale in idle.items():
            summary = f"the replica {replica} {'cannot catch up with' if is_stale else 'does not follow'} its primary"
            finding = report_part(Severity.WARNING, name, about, summary, "lacks a replica", code="replica-behind")
            hint = "sloth recover" if is_stale else f"sloth kube logs {replica} --namespace {about.namespace} --tail 20"
            yield replace(finding, hint=hint, nodes=(nodes[replica],) if nodes[replica] else ())

    def list_runs(self, cron_job: Map) -> list[Map]:
        """List the Jobs of a CronJob, the oldest first. Any other workload has none."""
        meta = cron_job["metadata"]
        own = [job for job in self._list_jobs(meta["namespace"]) if (controller(job) or {}).get("uid") == meta["uid"]]
        return sorted(own, key=lambda job: (job["metadata"]["creationTimestamp"], job["metadata"]["name"]))

    def _find_last_run(self, cron_job: Map) -> Map | None:
        ended = [job for job in self.list_runs(cron_job) if read_state(job).code in ("job-failed", "job-complete")]
        return ended[-1] if ended else None

    def _check_runs(self, name: str, cron_job: Map) -> Iterator[Finding]:
        about = name_part(cron_job)
        if seconds := measure_overrun(cron_job, self.list_runs(cron_job), self._now):
            summary = f"a run of {about.name} has not ended for {format_age(int(seconds))}, so the later runs were skipped"
            yield report_part(Severity.WARNING, name, about, summary, "hangs", code="job-still-running")
        elif (last := self._find_last_run(cron_job)) and read_state(last).code == "job-complete":
            pods = [
                pod for pod in self._list_pods(about.namespace) if (controller(pod) or {}).get("uid") == last["metadata"]["uid"]
            ]
            yield from self._check_logs(name, about, pods)

    def _check_restarts(self, name: str, about: Part, pods: Sequence[Map]) -> Iterator[Finding]:
        looping = [status for pod in pods for status in (*list_looping(pod, self._now), *_list_backing_off(pod))]
        if not looping:
            return
        is_killed = any(part(part(status, "lastState"), "terminated").get("reason") == "OOMKilled" for status in looping)
        words = "runs out of memory" if is_killed else "keeps crashing"
        restarts = pluralize(sum(number(status, "restartCount") for status in looping), "restart")
        summary = f"{about.kind} {about.name} {words} ({restarts})"
        yield report_part(Severity.WARNING, name, about, summary, words, code="pods-restarting")

    def _check_logs(self, name: str, about: Part, pods: Sequence[Map]) -> Iterator[Finding]:
        """No finding quotes a log, because findings are sent to webhooks and to users who may not read logs."""
        for pod in pods[:_MOST_LOGS]:
            try:
                failure = self._find_failure(pod)
            except (ConnectError, KubernetesError) as error:
                if isinstance(error, ApiError) and error.status in (400, 404):  # the pod or its container is gone
                    continue
                summary = f"the log of {about.kind} {about.name} could not be read: {error.summary}"
                unread = report_part(Severity.UNKNOWN, name, about, summary, "could not be checked", code="not-read")
                yield replace(unread, nodes=(text(pod["spec"], "nodeName"),))
                return
            if failure:
                severity = Severity.WARNING if about.kind == "CronJob" else Severity.CRITICAL
                words = "logs errors" if failure.code == "log-errors" else "fails its requests"
                yield report_part(
                    severity, name, about, f"{about.kind} {about.name} {words}: {failure.words}", words, code=failure.code
                )
                return

    def _find_failure(self, pod: Map) -> Failure | None:
        meta, container = pod["metadata"], get_container({"spec": {"template": pod}})
        status = next((each for each in parts(pod["status"], "containerStatuses") if each["name"] == CONTAINER), None)
        if status is None:
            return None
        # The kubelet's limit of bytes would drop the newest lines. The tail is bounded, because runtimes split lines at 16 KiB.
        lines = self._client.logs(meta["name"], meta["namespace"], container=CONTAINER, timestamps=True, tail=_LOG_LINES)
        texts = [line.text for line in lines]
        fitting = sum(size <= _LOG_CHARACTERS for size in accumulate(map(len, reversed(texts))))
        log = parse_log(texts[len(texts) - fitting :], self._now)
        return Tally(log, container, status).find_failure(minutes=_ERROR_MINUTES)

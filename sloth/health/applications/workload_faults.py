"""Finds the faults that the count of ready pods does not show: restarts, hung jobs, and processes that only log errors."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from itertools import accumulate
from typing import TYPE_CHECKING

from sloth.applications.find_workloads_and_pods import CONTAINER, get_container
from sloth.applications.postgres import CLUSTERS, is_primary, is_replicated
from sloth.applications.replication_status import find_non_streaming_replicas, select_servers
from sloth.errors import ConnectError, KubernetesError
from sloth.health.applications.failing_rollout_checks import check_rollout, select_live_pods
from sloth.health.applications.site_and_deploy_checks import JOB_FAILED, build_workload_finding
from sloth.health.logs.error_rates import Failure, LogAnalysis
from sloth.health.logs.parse_timestamped_log import parse_log
from sloth.kube import ApiError
from sloth.kube.wire import Object, Request, ok
from sloth.kube.workloads.find_hung_and_outdated_runs import measure_hung_run_age
from sloth.kube.workloads.log_lines import LogOptions
from sloth.kube.workloads.object_health import list_container_statuses, list_crash_looping, read_state
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import Map, number, part, parts, text
from sloth.kube.workloads.unhealthy_state_to_finding import is_problem
from sloth.model.finding import Finding, Part
from sloth.model.replicated_volumes import INSTANCE_OF
from sloth.model.severity import Severity
from sloth.model.text_formatting import format_age, pluralize

if TYPE_CHECKING:
    from sloth.kube import Client

_MOST_LOGS = 2  # of one workload
_LOG_LINES = 1000
_LOG_CHARACTERS = 1 << 20  # that are parsed
# Longer than the assistant's window, so that a worker with a minute between its retries is not reported on and off.
_ERROR_MINUTES = 15
_ENDED_RUNS = ("job-failed", "job-complete")
_STUCK_PODS = ("image-pull", "cannot-start", "unschedulable")


def identify_workload(workload: Map) -> Part:
    return Part(workload["kind"], workload["metadata"]["namespace"], workload["metadata"]["name"])


def _list_backing_off(pod: Map) -> list[Map]:
    """Return the statuses of containers that wait for a restart.

    The workload's count of ready pods lags behind, and may not reflect these containers.
    """
    statuses = list_container_statuses(pod)
    return [status for status in statuses if part(part(status, "state"), "waiting").get("reason") == "CrashLoopBackOff"]


class WorkloadObserver:
    """Judges workloads by the pods and Jobs of their namespace, and reads their logs. Methods raise SlothError."""

    def __init__(self, client: Client, now: int, pods: Sequence[Object] = (), jobs: Sequence[Object] = ()) -> None:
        self._client = client
        self._now = datetime.fromtimestamp(now, UTC)
        self._pods = pods
        self._jobs = jobs

    def find_failed_run(self, cron_job: Map) -> str:
        """Return the name of the last Job that has ended if that Job has failed, or else ""."""
        last = self._find_last_run(cron_job)
        return text(last["metadata"], "name") if last and read_state(last).code == "job-failed" else ""

    def find_faults(self, name: str, workload: Map, *, reads_logs: bool) -> list[Finding]:
        """Return the findings about one workload of the application `name`."""
        if workload["kind"] == "CronJob":
            return list(self._check_runs(name, workload))
        own = select_live_pods(dict(workload), self._pods)
        ready = [pod for pod in own if read_state(pod).tone == "good"] if reads_logs else []
        about = identify_workload(workload)
        replicas = (
            self._check_database_replicas(name, about) if about.kind == "StatefulSet" and is_replicated(dict(workload)) else ()
        )
        rollout = check_rollout(name, about, dict(workload), own, self._now) if about.kind == "Deployment" else ()
        return [*rollout, *self._check_restarts(name, about, own), *self._check_logs(name, about, ready), *replicas]

    def _check_database_replicas(self, name: str, about: Part) -> Iterator[Finding]:
        pods = self._client.list("pods", about.namespace, labels=f"{INSTANCE_OF}={about.name}")
        nodes = {pod["metadata"]["name"]: pod["spec"].get("nodeName", "") for pod in pods}
        describe = f"sloth kube describe {CLUSTERS} {about.name} --namespace {about.namespace}"
        if not any(is_primary(pod) and read_state(pod).tone == "good" for pod in pods):
            summary = f"the database {about.name} has no ready primary"
            finding = build_workload_finding(Severity.CRITICAL, name, about, summary, "is down", code="pods-not-ready")
            yield replace(finding, hint=describe)
            return
        try:
            database = self._client.get(CLUSTERS, about.name, about.namespace)
            idle = find_non_streaming_replicas(self._client, database, pods)
        except (ConnectError, KubernetesError) as error:
            summary = f"the replicas of {about.name} could not be checked: {error.summary}"
            yield build_workload_finding(Severity.UNKNOWN, name, about, summary, "could not be checked", code="not-read")
            return
        wanted, present = number(part(database, "spec"), "instances"), len(select_servers(database, pods))
        if wanted > 1 and present - len(idle) == 1:  # a commit waits for one replica
            summary = f"the database {about.name} takes no writes, because no replica follows its primary"
            finding = build_workload_finding(Severity.CRITICAL, name, about, summary, "takes no writes", code="replica-behind")
            yield replace(finding, hint=describe)
        elif present < wanted:
            summary = f"the database {about.name} has only {present} of its {wanted} servers"
            finding = build_workload_finding(Severity.WARNING, name, about, summary, "lacks a replica", code="replica-behind")
            yield replace(finding, hint=describe)
        for replica, is_stale in idle.items():
            summary = f"the replica {replica} {'cannot catch up with' if is_stale else 'does not follow'} its primary"
            finding = build_workload_finding(Severity.WARNING, name, about, summary, "lacks a replica", code="replica-behind")
            hint = "sloth recover" if is_stale else f"sloth kube logs {replica} --namespace {about.namespace} --tail 20"
            yield replace(finding, hint=hint, nodes=(nodes[replica],) if nodes[replica] else ())

    def list_runs(self, cron_job: Map) -> list[Map]:
        """List the Jobs of a CronJob, the oldest first. Any other workload has none."""
        meta = cron_job["metadata"]
        own = [job for job in self._jobs if (controller(job) or {}).get("uid") == meta["uid"]]
        return sorted(own, key=lambda job: (job["metadata"]["creationTimestamp"], job["metadata"]["name"]))

    def _find_last_run(self, cron_job: Map) -> Map | None:
        ended = [job for job in self.list_runs(cron_job) if read_state(job).code in _ENDED_RUNS]
        return ended[-1] if ended else None

    def _check_runs(self, name: str, cron_job: Map) -> Iterator[Finding]:
        about = identify_workload(cron_job)
        if seconds := measure_hung_run_age(cron_job, self.list_runs(cron_job), self._now):
            summary = f"a run of {about.name} has not ended for {format_age(int(seconds))}, so the later runs were skipped"
            yield build_workload_finding(Severity.WARNING, name, about, summary, "hangs", code="job-still-running")
        elif (last := self._find_last_run(cron_job)) and read_state(last).code == "job-complete":
            yield from self._check_logs(name, about, self._list_pods(last))
        active = [run for run in self.list_runs(cron_job) if read_state(run).code not in _ENDED_RUNS]
        if stuck := [item for run in active for item in (run, *self._list_pods(run)) if self._cannot_start(item)]:
            summary = f"a run of {about.name} cannot start ({read_state(stuck[0]).words})"
            yield build_workload_finding(Severity.WARNING, name, about, summary, "cannot start", code=JOB_FAILED)

    def _cannot_start(self, item: Map) -> bool:
        """Return whether a Job gets no pod, or a Job's pod does not begin to run."""
        state = read_state(item, self._now)
        is_waiting = state.code == "pods-refused" or part(item, "status").get("phase") == "Pending"
        return state.code in _STUCK_PODS or (is_waiting and is_problem(item, state, self._now))

    def _list_pods(self, job: Map) -> list[Object]:
        return [pod for pod in self._pods if (controller(pod) or {}).get("uid") == job["metadata"]["uid"]]

    def _check_restarts(self, name: str, about: Part, pods: Sequence[Map]) -> Iterator[Finding]:
        looping = [status for pod in pods for status in (*list_crash_looping(pod, self._now), *_list_backing_off(pod))]
        if not looping:
            return
        is_killed = any(part(part(status, "lastState"), "terminated").get("reason") == "OOMKilled" for status in looping)
        words = "runs out of memory" if is_killed else "keeps crashing"
        restarts = pluralize(sum(number(status, "restartCount") for status in looping), "restart")
        summary = f"{about.kind} {about.name} {words} ({restarts})"
        yield build_workload_finding(Severity.WARNING, name, about, summary, words, code="pods-restarting")

    def _check_logs(self, name: str, about: Part, pods: Sequence[Map]) -> Iterator[Finding]:
        """Report failures in the pods' logs.

        No finding quotes a log, because findings are sent to webhooks and to users who may not read logs.
        """
        for pod in pods[:_MOST_LOGS]:
            try:
                failure = self._find_failure(pod)
            except (ConnectError, KubernetesError) as error:
                if isinstance(error, ApiError) and error.status in (400, 404):  # the pod or its container is gone
                    continue
                summary = f"the log of {about.kind} {about.name} could not be read: {error.summary}"
                unread = build_workload_finding(Severity.UNKNOWN, name, about, summary, "could not be checked", code="not-read")
                yield replace(unread, nodes=(text(pod["spec"], "nodeName"),))
                return
            if failure:
                severity = Severity.WARNING if about.kind == "CronJob" else Severity.CRITICAL
                words = "logs errors" if failure.code == "log-errors" else "fails its requests"
                yield build_workload_finding(
                    severity, name, about, f"{about.kind} {about.name} {words}: {failure.words}", words, code=failure.code
                )
                return

    def _find_failure(self, pod: Map) -> Failure | None:
        meta, container = pod["metadata"], get_container({"spec": {"template": pod}})
        status = next((each for each in parts(pod["status"], "containerStatuses") if each["name"] == CONTAINER), None)
        if status is None:
            return None
        # The kubelet's limit of bytes would drop the newest lines. The tail is bounded, because runtimes split lines at 16 KiB.
        query = LogOptions(timestamps=True, tail=_LOG_LINES).query(CONTAINER)
        path = self._client.resource("pods").path(meta["namespace"], meta["name"], "log")
        # Unlike `Client.logs`, a plain request needs no connection of its own, which would cost two more round trips.
        request = Request("GET", path, query, what=f"get the log of pod {meta['name']}")
        body = ok(self._client.send(request), request).body
        texts = [line.decode(errors="replace") for line in body.split(b"\n") if line]
        fitting = sum(size <= _LOG_CHARACTERS for size in accumulate(map(len, reversed(texts))))
        log = parse_log(texts[len(texts) - fitting :], self._now)
        return LogAnalysis(log, container, status).find_failure(minutes=_ERROR_MINUTES)

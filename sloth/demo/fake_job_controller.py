"""Simulates Jobs and CronJobs (kubernetes.io, "Jobs" and "CronJob"). Only schedules like `*/N * * * *` are supported."""

from __future__ import annotations

import re

from sloth.demo.kubernetes_object_store import Cluster, Object, get_condition, parse_timestamp
from sloth.demo.pod_helpers_and_scheduler import add_template_labels, create_pod

_KEPT_JOBS = 3


def sync_job(cluster: Cluster, job: Object) -> None:
    """Run pods until enough have succeeded, or too many have failed."""
    if _has_finished(job) or job["spec"].get("suspend"):
        return
    spec, phases = job["spec"], [each["status"]["phase"] for each in cluster.find_children(job, "Pod")]
    succeeded, failed = phases.count("Succeeded"), phases.count("Failed")
    active = len(phases) - succeeded - failed
    status = {"startTime": job.get("status", {}).get("startTime", cluster.stamp), "active": active}
    status |= {"succeeded": succeeded, "failed": failed}
    if succeeded >= spec["completions"]:
        done = cluster.describe_condition(
            job, "Complete", True, "CompletionsReached", "Reached expected number of succeeded pods"
        )
        status |= {"completionTime": cluster.stamp, "conditions": [done]}
        cluster.report(job, "job-controller", "Completed", "Job completed")
    elif failed > spec["backoffLimit"]:
        why = "BackoffLimitExceeded", "Job has reached the specified backoff limit"
        status["conditions"] = [cluster.describe_condition(job, "Failed", True, *why)]
        cluster.report(job, "job-controller", *why, warning=True)
    elif active < min(spec["parallelism"], spec["completions"] - succeeded):
        labels = dict.fromkeys(("job-name", "batch.kubernetes.io/job-name"), job["metadata"]["name"])
        create_pod(cluster, job, add_template_labels(spec["template"], labels))
    cluster.change(job, status=status)


def sync_cron_job(cluster: Cluster, cron_job: Object) -> None:
    """Create the Job of the latest scheduled time, and delete old ones."""
    spec, meta = cron_job["spec"], cron_job["metadata"]
    every = re.fullmatch(r"\*(?:/([1-9]\d?))? \* \* \* \*", spec["schedule"])
    if not every or spec.get("suspend"):
        return
    period, jobs = int(every[1] or 1) * 60, cluster.find_children(cron_job, "Job")
    latest = cluster.now // period * period
    cluster.has_passed(latest + period)
    last = cron_job.get("status", {}).get("lastScheduleTime", meta["creationTimestamp"])
    if parse_timestamp(last) < latest and all(map(_has_finished, jobs)):
        head = {"name": f"{meta['name']}-{latest // 60:.0f}"}
        cluster.add({"apiVersion": "batch/v1", "kind": "Job", "metadata": head, "spec": spec["jobTemplate"]["spec"]}, cron_job)
        cluster.report(cron_job, "cronjob-controller", "SuccessfulCreate", f"Created job {head['name']}")
        cluster.change(cron_job, status={"lastScheduleTime": cluster.stamp})
    for job in jobs[:-_KEPT_JOBS]:
        cluster.remove(job)


def _has_finished(job: Object) -> bool:
    return bool(get_condition(job, "Complete") or get_condition(job, "Failed"))

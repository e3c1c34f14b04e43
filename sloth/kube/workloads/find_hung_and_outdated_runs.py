"""Evaluates objects that run once, such as Jobs and backups. A failed run stays failed, but stops counting as a problem."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime
from zoneinfo import ZoneInfo

from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import is_sick, read_state
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.times import measure_age
from sloth.kube.workloads.typed_view_base import Map, part, text
from sloth.kube.workloads.unhealthy_state_to_finding import measure_time_in_state
from sloth.model.cron_to_systemd_calendar import list_runs_before

FAILURE_MAX_AGE = 86400  # seconds
_SKIPPED_RUNS = 3  # after which a run counts as hung
_SHORTEST_HANG = 300  # seconds
_RUNS = {
    "acme.cert-manager.io": ("Order",),
    "argoproj.io": ("Workflow", "AnalysisRun", "Experiment"),
    "batch": ("Job",),
    "cert-manager.io": ("CertificateRequest",),
    "longhorn.io": ("Backup",),
    "postgresql.cnpg.io": ("Backup",),
    "sparkoperator.k8s.io": ("SparkApplication",),
    "tekton.dev": ("PipelineRun", "TaskRun"),
    "velero.io": ("Backup", "Restore", "PodVolumeBackup", "PodVolumeRestore", "DataUpload", "DataDownload"),
}
_SCHEDULE_LABELS = ("velero.io/schedule-name", "cnpg.io/scheduled-backup")
_REPEATING_OWNERS = ("CronJob", "CronWorkflow", "ScaledJob", "Certificate")


def measure_hung_run_age(cron_job: Map, jobs: Sequence[Map], now: datetime) -> float:
    """Return the age in seconds of a CronJob's run that hangs, or 0. `jobs` are the Jobs of that CronJob.

    A run hangs if it has blocked several later runs, and has taken more than twice as long as any successful run.
    """
    spec, statuses = cron_job["spec"], [part(job, "status") for job in jobs]
    starts = [part(job, "status").get("startTime") for job in jobs if read_state(job).tone == "good"]
    age = max((measure_age(start, now) for start in starts if start), default=0)
    usual = [
        measure_age(status["startTime"], now) - measure_age(status["completionTime"], now)
        for status in statuses
        if status.get("startTime") and status.get("completionTime")
    ]
    if spec.get("concurrencyPolicy") != "Forbid" or spec.get("suspend") or age < max(_SHORTEST_HANG, 2 * max(usual, default=0)):
        return 0
    try:
        offset = now.astimezone(ZoneInfo(spec["timeZone"])).utcoffset() if spec.get("timeZone", "Etc/UTC") != "Etc/UTC" else None
        local = now.timestamp() + (offset.total_seconds() if offset else 0)
        due = list_runs_before(spec["schedule"].replace("?", "*"), local, _SKIPPED_RUNS)  # Kubernetes reads both alike
    except (ValueError, KeyError):  # a time zone or a form of schedule that only Kubernetes knows
        return 0
    return age if len(due) == _SKIPPED_RUNS and due[-1] > local - age else 0


def is_run_once_kind(item: Object) -> bool:
    """Return whether the object is of a kind that runs once."""
    return item.get("kind") in _RUNS.get(text(item, "apiVersion").rpartition("/")[0], ())


def is_recurring_run(item: Object) -> bool:
    """Return whether the object is a run that may replace an earlier run."""
    return is_run_once_kind(item) and _find_series_id(item) != text(item["metadata"], "uid")


def drop_outdated_runs(items: Iterable[Object], now: datetime) -> list[Object]:
    """Leave out the runs that a later one has replaced, and failures older than a day. `items` are of one kind.

    The last backup of a schedule counts however old it is, because a restore would depend on it.
    """
    kept: list[Object] = []
    last: dict[tuple[str, str], Object] = {}
    for item in sorted(items, key=_read_start_time):
        if is_run_once_kind(item) and _has_ended(item):
            last[text(item["metadata"], "namespace"), _find_series_id(item)] = item
        else:
            kept.append(item)
    return kept + [run for run in last.values() if _read_schedule_name(run) or not _is_old_failure(run, now)]


def _read_start_time(run: Object) -> str:
    """Return the run's start time, or else its creation time.

    Velero recreates the objects of old backups in any order when it finds them in a bucket.
    """
    return text(part(run, "status"), "startTimestamp") or text(run["metadata"], "creationTimestamp")


def _has_ended(run: Object) -> bool:
    """Return whether the run has failed or succeeded. A run in any other state must not hide an earlier failure."""
    state = read_state(run)
    if is_sick(state.tone):
        return not state.patience
    return state.code in ("complete", "job-complete") or (run["kind"] == "CertificateRequest" and state.tone == "good")


def _is_old_failure(run: Object, now: datetime) -> bool:
    state = read_state(run)
    return is_sick(state.tone) and measure_time_in_state(run, state, now) > FAILURE_MAX_AGE


def _read_schedule_name(run: Object) -> str:
    labels = part(run["metadata"], "labels")
    return next((labels[label] for label in _SCHEDULE_LABELS if label in labels), "")


def _find_series_id(run: Object) -> str:
    owner = controller(run) or {}
    if owner.get("kind") in _REPEATING_OWNERS:
        return text(owner, "uid")
    return _read_schedule_name(run) or text(run["metadata"], "uid")

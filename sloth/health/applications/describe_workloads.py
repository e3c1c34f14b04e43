"""Describes the workloads and PVCs of an application, for its verdict and for its page."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.applications.find_workloads_and_pods import get_container
from sloth.applications.rollback import read_database_name
from sloth.health.app_observation_types import Process
from sloth.kube.workloads.object_health import count_pods, read_state
from sloth.kube.workloads.typed_view_base import Map, number, part, parts, text
from sloth.model.finding import Part

_RUN_WORDS = {"job-failed": "failed", "job-complete": "succeeded"}


def describe_process(application: str, workload: Map, runs: Sequence[Map] = ()) -> Process:
    """Describe a workload of the application. `runs` are the Jobs of a CronJob, the oldest first."""
    meta, spec = workload["metadata"], workload["spec"]
    role, name = "worker", meta["name"].removeprefix(f"{application}-")
    if workload["kind"] == "CronJob":
        role = "job"
        state = "suspended" if spec.get("suspend") else f"{spec['schedule']} {spec.get('timeZone', '')}".strip()
    else:
        ready, wanted = count_pods(workload)
        state = f"{ready} of {wanted} ready" if wanted else "no pods"
        status = part(workload, "status")
        if workload["kind"] == "Deployment" and number(status, "updatedReplicas") < number(status, "replicas"):
            state += ", with old pods"
    if workload["kind"] == "StatefulSet":
        role, name = "database", "db"
    elif meta["name"] == application:
        role, name = "web", "web"
    image = get_container(dict(spec.get("jobTemplate", workload)))["image"]
    tagged = image.partition("@")[0]
    return Process(
        role=role,
        name=name,
        about=Part(workload["kind"], meta["namespace"], meta["name"]),
        image=tagged if ":" in tagged.rpartition("/")[2] else image,
        state=state,
        last_run=_RUN_WORDS.get(read_state(runs[-1]).code, "running") if runs else "",
        last_run_at=text(runs[-1]["metadata"], "creationTimestamp") if runs else "",
    )


def list_mounted_pvcs(workloads: Sequence[Map]) -> list[str]:
    """Name the PVCs that these workloads mount, as NAMESPACE/NAME. A PVC that was deleted may still have backups."""
    mounted = {
        f"{workload['metadata']['namespace']}/{volume['persistentVolumeClaim']['claimName']}"
        for workload in workloads
        for volume in parts(_get_pod_spec(workload), "volumes")
        if "persistentVolumeClaim" in volume
    }
    return sorted(mounted)


def name_used_database(workloads: Sequence[Map]) -> str:
    """Return the name of the database that these workloads use, or ""."""
    return next(filter(None, (read_database_name(workload["spec"].get("jobTemplate", workload)) for workload in workloads)), "")


def _get_pod_spec(workload: Map) -> Map:
    spec: Map = workload["spec"].get("jobTemplate", workload)["spec"]["template"]["spec"]
    return spec

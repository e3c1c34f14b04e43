"""Stops everything that uses an unshared volume before another version starts, and resumes the scheduled jobs afterwards."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import name_of
from sloth.applications.application import Application
from sloth.applications.await_and_diagnose_rollout import diagnose_pod
from sloth.applications.find_workloads_and_pods import list_application_objects, list_live_pods
from sloth.applications.render import COMPONENT, build_pod_selector
from sloth.applications.run_migration_job import delete_job
from sloth.errors import KubernetesError
from sloth.kube.object_readiness import index_conditions
from sloth.kube.retry import count_outage_seconds
from sloth.kube.selectors_patches_and_pages import format_label_selector
from sloth.model.progress_event_types import Activity

if TYPE_CHECKING:
    from sloth.kube import Client

_PAUSED = "sloth.dev/paused-by-deploy"  # distinguishes these CronJobs from those that a user has suspended
_REJECTED_GRACE_SECONDS = 5


def pause_jobs(app: Application, client: Client, say: Say) -> None:
    """Suspend the scheduled jobs, and wait for the runs that have begun. The site keeps serving meanwhile. Raises SlothError."""
    for item in list_application_objects(app, client, "cronjobs"):
        if not item["spec"].get("suspend"):
            patch = {"metadata": {"annotations": {_PAUSED: "true"}}, "spec": {"suspend": True}}
            client.patch("cronjobs", name_of(item), patch, app.namespace)
    pods = client.list("pods", app.namespace, labels=format_label_selector({"matchLabels": build_pod_selector(app.name)}))
    pods = [pod for pod in pods if pod["metadata"]["labels"].get(COMPONENT, "").startswith("job-") and _may_run(pod)]
    running = [name_of(pod) for pod in pods]
    # Suspending a CronJob leaves its Jobs alone. A Job that has no pod yet, or a stuck pod, would start beside the new version.
    begun = {owner["uid"] for pod in pods for owner in pod["metadata"].get("ownerReferences", ())}
    for job in client.list("jobs", app.namespace, labels=format_label_selector({"matchLabels": build_pod_selector(app.name)})):
        is_scheduled = job["metadata"]["labels"].get(COMPONENT, "").startswith("job-")
        has_ended = any(index_conditions(job).get(end, {}).get("status") == "True" for end in ("Complete", "Failed"))
        if is_scheduled and not has_ended and job["metadata"]["uid"] not in begun:
            say(f"{app.name}: the scheduled job {name_of(job)} has not started, and is cancelled")
            delete_job(job, client)
    if running:
        say(Activity(f"waiting for the scheduled job in {', '.join(running)}, which uses the volume"))
    end = time.monotonic() - count_outage_seconds() + app.step_seconds
    for name in running:
        while (pod := client.look_up([(client.resource("pods"), app.namespace, name)])[0]) and _may_run(pod):
            if time.monotonic() - count_outage_seconds() > end:
                summary = f"{app.name}: the scheduled job in {name} still uses the volume after {app.step_seconds:.0f} s"
                raise KubernetesError("addons/not-ready", summary, hint=f"sloth kube logs {name} --namespace {app.namespace}")
            time.sleep(1)


def _may_run(pod: Object) -> bool:
    return pod["status"].get("phase") not in ("Succeeded", "Failed") and not diagnose_pod("", pod).stuck


def resume_jobs(app: Application, client: Client, objects: Sequence[Object]) -> None:
    """Resume the CronJobs that `pause_jobs` suspended, even in a deploy that was killed.

    A CronJob that `objects` declare as suspended stays suspended. Raises ApiError.
    """
    suspended = {name_of(item) for item in objects if item["kind"] == "CronJob" and item["spec"].get("suspend")}
    for item in list_application_objects(app, client, "cronjobs"):
        if _PAUSED in (item["metadata"].get("annotations") or {}):
            patch = {"metadata": {"annotations": {_PAUSED: None}}, "spec": {"suspend": name_of(item) in suspended}}
            client.patch("cronjobs", name_of(item), patch, app.namespace)


def stop_pods(app: Application, client: Client, say: Say, *, is_rejected: bool = False) -> None:
    """Stop the site and the workers, because the strategy Recreate covers only one Deployment. Raises SlothError.

    If the version `is_rejected`, its unready pods get only a few seconds to end, because they prolong an outage.
    """
    pods: list[Object] = []
    for item in list_application_objects(app, client, "deployments"):
        say(Activity(f"stopping {name_of(item)}"))
        client.patch("deployments", name_of(item), {"spec": {"replicas": 0}}, app.namespace)
        pods += list_live_pods(item, client)
    if not pods:
        return
    for pod in pods:
        if is_rejected and index_conditions(pod).get("Ready", {}).get("status") != "True":
            with suppress(KubernetesError):  # the pod may be gone already
                client.delete("pods", name_of(pod), app.namespace, grace=_REJECTED_GRACE_SECONDS)
    start = time.monotonic()
    client.wait("pods", list(map(name_of, pods)), app.namespace, until="delete", seconds=app.step_seconds, every=0.5)
    grace = max(pod["spec"].get("terminationGracePeriodSeconds", 30) for pod in pods)
    if time.monotonic() - start >= grace - 1 > 0:
        say(
            f"{app.name}: an old pod ignored SIGTERM and was killed after {grace} s, which lengthened the outage. "
            "Make the main process exit on SIGTERM, and start it with `exec` in a shell script"
        )

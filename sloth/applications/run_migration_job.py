"""Runs an application's migration as a Job. The Job's fixed name prevents two migrations from running at once."""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import fetch_live_objects
from sloth.applications.await_and_diagnose_rollout import STUCK_SECONDS, diagnose_pod
from sloth.errors import KubernetesError
from sloth.kube.faults import ApiError
from sloth.kube.object_readiness import index_conditions
from sloth.kube.retry import count_outage_seconds
from sloth.kube.threads import together
from sloth.model.autoscaler_server_placement import forbid_eviction
from sloth.model.progress_event_types import Activity

if TYPE_CHECKING:
    from sloth.kube import Client

_CREATION = "sloth.dev/creation"  # a random annotation, by which a process recognizes its Job after a lost response


@dataclass(frozen=True)
class JobRunner:
    """Runs a Job, such as a migration, and waits for its end. `explain` builds the error from a summary and the Job's pods."""

    client: Client
    seconds: float
    say: Say
    explain: Callable[[str, Sequence[Object]], KubernetesError]
    title: str = "the migration"  # of the Job, in errors
    stuck: str = "cannot start"

    def is_running(self, live: Object) -> bool:
        # A pod on a node may run before its status says so.
        pods = () if _read_job_outcome(live) else self.list_pods(live)
        return any(pod["spec"].get("nodeName") and not diagnose_pod("", pod).stuck for pod in pods)

    def await_earlier_job(self, live: Object) -> Object:
        """Wait until an earlier deploy's Job can be deleted, and return the Job. A Job that has started is never stopped.

        Raises SlothError.
        """
        if not self.is_running(live):
            return live
        self.say(Activity("waiting for the migration of an earlier deploy"))
        return self.await_end(live)

    def delete(self, live: Object) -> None:
        delete_job(live, self.client)

    def create(self, job: Object) -> Object:
        """Create the Job exactly once, even if the request is repeated. Raises ApiError."""
        mark = {_CREATION: secrets.token_hex(8)}
        meta = {**job["metadata"], "annotations": job["metadata"].get("annotations", {}) | mark}
        try:
            return self.client.create({**job, "metadata": meta})
        except ApiError as error:
            live = fetch_live_objects([job], self.client)[0] if error.status == 409 else None
            if live and mark.items() <= live["metadata"].get("annotations", {}).items():
                return live
            raise

    def run(self, job: Object) -> None:
        """Create the Job, and return when it has succeeded. Raises SlothError."""
        self.say(Activity("running the migration"))
        # The annotation is added here, because a changed template would count as a new migration.
        job = {**job, "spec": {**job["spec"], "template": forbid_eviction(job["spec"]["template"])}}
        ended = self.await_end(self.create(job))
        if _read_job_outcome(ended) != "Complete":
            raise self.explain("the migration failed", self.list_pods(ended))

    def list_pods(self, job: Object) -> Sequence[Object]:
        meta = job["metadata"]
        return self.client.list("pods", meta["namespace"], labels=f"batch.kubernetes.io/controller-uid={meta['uid']}")

    def await_end(self, job: Object, *, container: str = "") -> Object:
        """Wait until the Job, or its container named `container`, has ended, and return the Job. Raises SlothError."""
        reads: list[Callable[[], Sequence[Any]]] = [partial(fetch_live_objects, [job], self.client), partial(self.list_pods, job)]
        start = unstuck = time.monotonic() - count_outage_seconds()
        while True:
            found, pods = together(reads)
            live: Object | None = found[0]
            if not live or live["metadata"]["uid"] != job["metadata"]["uid"]:
                raise self.explain(f"{self.title} was deleted, or replaced by another deploy", pods)
            if _read_job_outcome(live) or any(_has_ended(pod, container) for pod in pods):
                return live
            now = time.monotonic() - count_outage_seconds()
            if not any(diagnose_pod("", pod).stuck for pod in pods):
                unstuck = now
            if now - unstuck > STUCK_SECONDS:
                raise self.explain(f"{self.title} {self.stuck}", pods)
            if now - start > self.seconds:
                error = self.explain(f"timed out after {self.seconds:.0f} s, while {self.title} goes on", pods)
                error.hint = "run the same command again; with `--timeout-factor 3` it waits longer"
                raise error
            time.sleep(0.5)


def delete_job(live: Object, client: Client) -> None:
    """Delete the Job, which an attempt with a lost response may have deleted already. Raises ApiError."""
    meta = live["metadata"]
    try:
        client.delete("jobs", meta["name"], meta["namespace"], uid=meta["uid"])
    except ApiError as error:
        if error.status != 404:
            raise


def _has_ended(pod: Object, container: str) -> bool:
    # The pod's phase and the Job's condition follow the end of a container only after some seconds.
    states = [state for state in pod["status"].get("containerStatuses", ()) if state["name"] == container]
    return any(state.get("imageID") and "terminated" in state["state"] for state in states)


def _read_job_outcome(job: Object) -> str:
    return next((end for end in ("Complete", "Failed") if index_conditions(job).get(end, {}).get("status") == "True"), "")

"""Builds and runs the Job that executes a project's `migrate` command before the project's pods are replaced.

The Job is not in the project's manifest set, which is applied only afterwards. The Job's constant name prevents two migrations
from running at once. Every deploy runs the Job, because only the database knows whether it was restored or emptied since the last
deploy.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Sequence
from typing import Any

import msgspec

from sloth.applications.await_and_diagnose_rollout import diagnose_pod
from sloth.applications.run_migration_job import JobRunner
from sloth.errors import KubernetesError
from sloth.kube.wire import Object
from sloth.micro.await_job import read_job_outcome
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.operations.micro.deployment.common_workload_objects import Home
from sloth.operations.micro.deployment.cron_jobs import create_command_pod
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.target_cluster import Target, unless_forbidden
from sloth.operations.micro.deployment.wait_for_pods import read_log

_CHECKSUM = "micro.sloth.dev/migration"
_CONTAINER = "migration"


def migration_job_name(project: str) -> str:
    """Return the name of the migration Job, short enough to leave room for a checksum within 63 characters."""
    return f"{project[:40].rstrip('-')}-migration"


def create_migration_job(release: Release, home: Home) -> Object:
    """Return the migration Job, with the image, variables and Secrets that all services share.

    The Job is never retried automatically.
    """
    name = migration_job_name(home.project)
    own = release.settings.merge(release.settings.migration)
    pod = create_command_pod(home, _CONTAINER, ["python3", *release.project.migrate], own, automountServiceAccountToken=False)
    template = {"metadata": {"labels": home.select(name)}, "spec": pod}
    return home.create_object("batch/v1", "Job", name, spec={"backoffLimit": 0, "template": template})


def compute_checksum(*parts: object) -> str:
    return hashlib.sha256(msgspec.json.encode(parts)).hexdigest()[:10]


class Migration:
    """Manages the migration Job in one namespace.

    `job` is the desired Job, or None if the project has no migration or is being removed.
    """

    def __init__(self, target: Target, project: str, namespace: str, job: Object | None) -> None:
        self._target = target
        self._project = project
        self._namespace = namespace
        self._name = migration_job_name(project)
        self._job = job and {**job, "metadata": {**job["metadata"], "annotations": {_CHECKSUM: self._compute_job_checksum(job)}}}

    def list_changes(self) -> list[dict[str, Any]]:
        """Return the Job's entry in the plan. Repeating the same Job is not a change. Raises KubernetesError or ApiError."""
        live = self._find_live_job()
        if self._is_done(live) or not (live or self._job):
            return []
        return [{"action": "create" if self._job else "delete", "kind": "Job", "name": self._name, "fields": [], "losses": []}]

    def apply(self, seconds: float, say: Callable[[str], None]) -> None:
        """Run the migration of this version and wait for it. A running migration is awaited, never stopped. Raises SlothError."""
        migrator = JobRunner(self._target.client, seconds, say, self._explain)
        if live := self._find_live_job():
            ended = migrator.await_earlier_job(live)
            if self._is_done(ended) and not self._is_done(live):
                return
            migrator.delete(ended)
        if self._job:
            migrator.run(self._job)

    def _compute_job_checksum(self, job: Object) -> str:
        """Return a checksum of the Job and its Secrets' versions, because a changed Secret may name another database."""
        names = [each["secretRef"]["name"] for each in job["spec"]["template"]["spec"]["containers"][0]["envFrom"]]
        secrets = [self._target.find("secrets", name, self._namespace) for name in names]
        return compute_checksum(job["spec"], [each and each["metadata"]["resourceVersion"] for each in secrets])

    def _find_live_job(self) -> Object | None:
        live = unless_forbidden(lambda: self._target.find("jobs", self._name, self._namespace))
        if not live or (_read_checksum(live) and live["metadata"].get("labels", {}).get(PROJECT_LABEL) == self._project):
            return live
        if not self._job:
            return None
        summary = f"{self._project} would replace objects that it did not create: nothing was changed"
        raise KubernetesError("micro/taken", summary, detail=f"Job {self._name}", hint=self._suggest_command("describe"))

    def _is_done(self, live: Object | None) -> bool:
        return bool(
            live and self._job and _read_checksum(live) == _read_checksum(self._job) and read_job_outcome(live) == "Complete"
        )

    def _explain(self, what: str, pods: Sequence[Object]) -> KubernetesError:
        log = [
            line for pod in pods for line in read_log(self._target.client, self._namespace, pod["metadata"]["name"], _CONTAINER)
        ]
        states = [diagnose_pod(self._name, pod).text for pod in pods]
        return KubernetesError(
            "micro/migration-failed",
            f"{what}: the services were not changed",
            detail="\n".join(log or states or ["it has no pod"]),
            hint=self._suggest_command("logs" if log else "describe"),
        )

    def _suggest_command(self, verb: str) -> str:
        return f"sloth kube {verb} job/{self._name} --namespace {self._namespace}"


def _read_checksum(job: Object) -> object:
    return job["metadata"].get("annotations", {}).get(_CHECKSUM)

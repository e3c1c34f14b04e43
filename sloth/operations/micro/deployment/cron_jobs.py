"""Builds the CronJobs of a project, and the pod spec that they share with the project's migration."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from sloth.applications.command_splitting import split_command
from sloth.applications.render import render_cron_job
from sloth.kube.wire import Object
from sloth.operations.micro.deploy_settings import Workload
from sloth.operations.micro.deployment.common_workload_objects import Home
from sloth.operations.micro.deployment.read_project_for_deploy import Release


def create_cron_jobs(release: Release, home: Home, environment: Mapping[str, str], account: str) -> list[Object]:
    """Return the project's CronJobs.

    They get the settings that all services share, so that they can call the services and publish events.
    """
    own = release.settings.merge(Workload(env={**environment, **release.settings.env}))
    found = []
    for name, job in release.settings.enabled_jobs.items():
        labels = home.select(f"job.{name}")  # no Service selects a name with a dot
        spec = create_command_pod(home, "job", split_command(job["command"]), own, serviceAccountName=account)
        pod = {"metadata": {"labels": labels}, "spec": spec}
        timing = {"schedule": job["schedule"], "zone": job.get("timeZone", "")}
        found.append(render_cron_job(f"{home.project}-{name}", home.namespace, labels, pod, **timing))
    return found


def create_command_pod(home: Home, name: str, command: Sequence[str], own: Workload, **pod: Any) -> Object:
    """Return the spec of a pod that runs one command in the project's image."""
    program = "python3" if command[0] == "python" else command[0]  # Debian's base has no `python`
    container = home.create_container(
        name,
        "services",
        [word.replace("$", "$$") for word in (program, *command[1:])],
        cpu=str(own.cpu),
        memory=str(own.memory),
        env=home.build_project_env(own.env),
        envFrom=[{"secretRef": {"name": each}} for each in own.secrets],
    )
    if own.memory_limit:
        container["resources"]["limits"] = {"memory": own.memory_limit}
    return home.create_pod(restartPolicy="Never", containers=[container], **pod)

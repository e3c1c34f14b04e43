"""`sloth kube create deployment`, `create job` and `create cronjob`."""

from __future__ import annotations

import re
import secrets
from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, parse_non_negative_int, verb
from sloth.cli.kube.validate_argument_values import split_commas
from sloth.cli.kube.verbs.create import Name, create_objects
from sloth.cli.kube.write_options import Creating
from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.kube.workloads.build_job_and_debug_container import build_job
from sloth.model.common_command_options import Outcome

Command = Annotated[list[str] | None, Argument("-- COMMAND", "The command and its arguments, after `--`.")]
Images = Annotated[list[str], Option("--image", metavar="IMAGE", help="Image; repeat it for a container each.")]
Image = Annotated[str, Option("--image", metavar="IMAGE", help="Image of the container.")]
Replicas = Annotated[int, Option("--replicas", "-r", read=parse_non_negative_int, metavar="NUMBER", help="Number of replicas.")]
Port = Annotated[int, Option("--port", help="Port that the container listens on.")]
From = Annotated[str, Option("--from", metavar="cronjob/NAME", help="Run the job of this CronJob now.")]
Schedule = Annotated[str, Option("--schedule", metavar="CRON", help="When to run: '0 3 * * *'.")]
Restart = Annotated[str, Option("--restart", metavar="OnFailure|Never", help="Restart policy of the pods.")]


@verb("create deployment", "sloth kube create deployment web --image nginx --replicas 2", many=True)
def deployment(
    target: KubeTarget,
    name: Name,
    command: Command = None,
    *,
    images: Images,
    replicas: Replicas = 1,
    port: Port = 0,
    writing: Creating,
) -> Outcome:
    """Create a Deployment."""
    images = split_commas(images)
    if not images or (command and len(images) > 1):
        raise UsageError(
            "kube/target", "name an --image, and only one with a command", hint="sloth kube create deployment --help"
        )
    containers: list[Object] = [{"name": _derive_container_name(image), "image": image} for image in images]
    if command:
        containers[0]["command"] = command
    if port:
        containers[0]["ports"] = [{"containerPort": port}]
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    item = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "labels": labels}, "spec": spec}
    return create_objects(target, writing, item)


def _derive_container_name(image: str) -> str:
    """Derive a container name from an image, such as `web` from `ghcr.io/shop/web:1`.

    A name that had to be changed gets a random suffix, as with kubectl, so that it stays unique.
    """
    name = image.rpartition("/")[2].partition(":")[0].partition("@")[0]
    fitting = re.sub(r"[._]", "-", name)
    return name if fitting == name else f"{fitting}-{secrets.token_hex(3)[:5]}"


@verb("create job", "sloth kube create job once --image busybox -- date", "sloth kube create job now --from cronjob/backup")
def job(
    target: KubeTarget, name: Name, command: Command = None, *, image: Image = "", source: From = "", writing: Creating
) -> Outcome:
    """Create a Job, or run that of a CronJob now."""
    if bool(image) == bool(source) or (source and command):
        raise UsageError("kube/target", "name either --image or --from", hint="sloth kube create job --help")
    item: Object = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}}
    if source:
        return create_objects(target, writing, _build_job_from_cronjob(target, name, source))
    return create_objects(
        target, writing, item | {"spec": {"template": {"spec": _build_pod_spec(name, image, command, "Never")}}}
    )


def _build_job_from_cronjob(target: KubeTarget, name: str, source: str) -> Object:
    """Build a Job like the Jobs that the CronJob creates. Raises UsageError, ApiError."""
    kind, _, cronjob = source.partition("/")
    with target.client() as client:
        found = client.get(kind, cronjob)
    if found.get("kind") != "CronJob":
        raise UsageError("kube/target", f"{source} is not a CronJob", hint="use --from cronjob/NAME")
    return build_job(found, name)


@verb("create cronjob", "sloth kube create cronjob clean --image busybox --schedule '0 3 * * *' -- rm -rf /tmp/x", many=True)
def cronjob(
    target: KubeTarget,
    name: Name,
    command: Command = None,
    *,
    image: Image,
    schedule: Schedule,
    restart: Restart = "OnFailure",
    writing: Creating,
) -> Outcome:
    """Create a CronJob."""
    template = {"metadata": {"name": name}, "spec": {"template": {"spec": _build_pod_spec(name, image, command, restart)}}}
    spec = {"schedule": schedule, "jobTemplate": template}
    return create_objects(
        target, writing, {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec}
    )


def _build_pod_spec(name: str, image: str, command: list[str] | None, restart: str) -> Object:
    container: Object = {"name": name, "image": image, **({"command": command} if command else {})}
    return {"containers": [container], "restartPolicy": restart}

"""`sloth kube run`: creates a pod with one container, and optionally attaches the terminal."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Literal

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.validate_argument_values import check_image, parse_pairs, refuse_if, split_commas
from sloth.cli.kube.verbs.create import Name, create_objects
from sloth.cli.kube.verbs.exec import Attaching
from sloth.cli.kube.verbs.patch import Overrides
from sloth.cli.kube.write_options import Creating
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube.client import Client

_MANY = list[str] | None
_HINT = "sloth kube run --help"
Words = Annotated[_MANY, Argument("-- ARG", "Arguments of the image's entrypoint, or with --command the command.")]
Env = Annotated[_MANY, Option("--env", metavar="NAME=VALUE", help="Environment variable; repeatable.")]
Pull = Annotated[Literal["", "Always", "IfNotPresent", "Never"], Option("--image-pull-policy", help="When to pull the image.")]


class PodOptions(msgspec.Struct, OptionGroup, frozen=True):
    """The options that define the new pod."""

    image: Annotated[str, Option("--image", metavar="IMAGE", help="Image of the container.")]
    env: Env = None
    labels: Annotated[str, Option("--labels", "-l", metavar="A=B,C=D", help="Labels of the pod. Default: run=NAME.")] = ""
    notes: Annotated[_MANY, Option("--annotations", metavar="KEY=VALUE", help="Annotation of the pod; repeatable.")] = None
    port: Annotated[int, Option("--port", help="Port that the container listens on.")] = 0
    restart: Annotated[Literal["Always", "OnFailure", "Never"], Option("--restart", help="Restart policy of the pod.")] = "Always"
    pull: Pull = ""
    command: Annotated[bool, Option("--command", help="Replace the entrypoint of the image.")] = False
    privileged: Annotated[bool, Option("--privileged", help="Run the container in privileged mode.")] = False
    keep_stdin: Annotated[bool, Option("--leave-stdin-open", help="Keep the container's stdin open after detaching.")] = False

    def pod(self, name: str, words: list[str] | None, attaching: Attaching) -> Object:
        """Build the pod's manifest. Raises UsageError."""
        check_image(self.image, _HINT)
        optional = {
            "imagePullPolicy": self.pull,
            "command" if self.command else "args": words,
            "ports": [{"containerPort": self.port}] if self.port else None,
            "env": [{"name": key, "value": value} for key, value in parse_pairs(self.env, _HINT).items()],
            "securityContext": {"privileged": True} if self.privileged else None,
            "stdin": attaching.stdin,
            "stdinOnce": attaching.stdin and not self.keep_stdin,
            "tty": attaching.needs_terminal,
        }
        container = {"name": name, "image": self.image, **{key: value for key, value in optional.items() if value}}
        metadata: Object = {"name": name, "labels": parse_pairs(split_commas([self.labels]), _HINT) or {"run": name}}
        metadata |= {"annotations": parse_pairs(self.notes, _HINT)} if self.notes else {}
        spec = {"containers": [container], "dnsPolicy": "ClusterFirst", "restartPolicy": self.restart}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


@verb("run", "sloth kube run web --image nginx --port 80", "sloth kube run -it --rm shell --image busybox --restart Never -- sh")
def run(
    target: KubeTarget,
    name: Name,
    words: Words = None,
    *,
    options: PodOptions,
    overrides: Overrides,
    expose: Annotated[bool, Option("--expose", help="Also create a ClusterIP service for --port.")] = False,
    attaching: Attaching,
    remove: Annotated[bool, Option("--rm", help="Delete the pod at the end; needs --stdin or --attach.")] = False,
    writing: Creating,
) -> Outcome:
    """Run a pod with one container."""
    problems = {
        "--rm needs --attach or -i": remove and not attaching.wanted,
        "--dry-run and --output do not go with --attach or -i": attaching.wanted and (writing.dry_run != "none" or writing.form),
        "--expose needs --port": expose and not options.port,
    }
    refuse_if(problems, _HINT)
    pod = overrides.apply(options.pod(name, words, attaching))
    ports = [{"port": options.port, "protocol": "TCP", "targetPort": options.port}]
    spec = {"ports": ports, "selector": pod["metadata"].get("labels")}
    metadata = {"name": name, **({"labels": spec["selector"]} if options.labels else {})}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
    outcome = create_objects(target, writing, *([service] if expose else []), pod)
    if not attaching.wanted or outcome.exit:
        return outcome
    name = pod["metadata"]["name"]
    try:
        attaching.attach_when_started(target, name, pod["spec"]["containers"][0]["name"])
        with target.client() as client:
            return Outcome("", exit=_wait_for_exit_code(client, name, wait=not options.keep_stdin))
    finally:
        with target.client() as client:
            for kind in ["pod", *(["service"] if expose else [])] if remove else ():
                client.delete(kind, name)
                attaching.say(target, f'{kind} "{name}" deleted')


def _wait_for_exit_code(client: Client, name: str, *, wait: bool) -> int:
    """Wait for the container to end and return its exit code. Return 0 if it always restarts or `wait` is false."""
    if not wait or client.get("pods", name)["spec"].get("restartPolicy") == "Always":
        return 0
    pod = client.wait("pods", name, until=lambda item: item["status"].get("phase") in ("Succeeded", "Failed"), seconds=60)[0]
    return int(pod["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"])

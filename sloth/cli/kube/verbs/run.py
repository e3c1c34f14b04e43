"""`sloth kube run`: a pod with one container, and this terminal in it if that is wanted."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Any, Literal

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.target import KubeTarget
from sloth.cli.kube.verbs.create import Name, made
from sloth.cli.kube.verbs.exec import talk
from sloth.cli.kube.verbs.label import pairs
from sloth.cli.kube.writing import Object, Writing
from sloth.errors import UsageError
from sloth.kube.merge_patch import patched
from sloth.model.options import Outcome

if TYPE_CHECKING:
    from sloth.kube.client import Client

_MANY = list[str] | None
Words = Annotated[_MANY, Argument("-- ARG", "Arguments of the image's entrypoint, or with --command the command.")]
Image = Annotated[str, Option("--image", metavar="IMAGE", help="Image of the container.")]
Env = Annotated[_MANY, Option("--env", metavar="NAME=VALUE", help="Environment variable; repeatable.")]
Labels = Annotated[str, Option("--labels", "-l", metavar="A=B,C=D", help="Labels of the pod. Default: run=NAME.")]
Notes = Annotated[_MANY, Option("--annotations", metavar="KEY=VALUE", help="Annotation of the pod; repeatable.")]
Port = Annotated[int, Option("--port", help="Port that the container listens on.")]
Expose = Annotated[bool, Option("--expose", help="Also create a ClusterIP service for --port.")]
Restart = Annotated[Literal["Always", "OnFailure", "Never"], Option("--restart", help="Restart policy of the pod.")]
Pull = Annotated[Literal["", "Always", "IfNotPresent", "Never"], Option("--image-pull-policy", help="When to pull the image.")]
IsCommand = Annotated[bool, Option("--command", help="Replace the entrypoint of the image.")]
Privileged = Annotated[bool, Option("--privileged", help="Run the container in privileged mode.")]
Overrides = Annotated[str, Option("--overrides", metavar="JSON", help="JSON merge patch for the pod.")]
Stdin = Annotated[bool, Option("--stdin", "-i", help="Attach, and pass stdin to the container.")]
Tty = Annotated[bool, Option("--tty", "-t", help="Allocate a terminal.")]
Attach = Annotated[bool, Option("--attach", help="Attach to the container and show its output.")]
Remove = Annotated[bool, Option("--rm", help="Delete the pod at the end; needs --stdin or --attach.")]
_HINT = "sloth kube run --help"
_START = 300.0  # seconds for the image to be pulled and the container to start


@verb("run", "sloth kube run web --image nginx --port 80", "sloth kube run -it --rm shell --image busybox --restart Never -- sh")
def run(
    target: KubeTarget,
    name: Name,
    words: Words = None,
    *,
    image: Image,
    env: Env = None,
    labels: Labels = "",
    notes: Notes = None,
    port: Port = 0,
    expose: Expose = False,
    restart: Restart = "Always",
    pull: Pull = "",
    command: IsCommand = False,
    privileged: Privileged = False,
    overrides: Overrides = "",
    stdin: Stdin = False,
    tty: Tty = False,
    attach: Attach = False,
    remove: Remove = False,
    writing: Writing,
) -> Outcome:
    """Run a pod with one container."""
    attached = stdin or attach
    wrong = {
        "--rm needs --attach or -i": remove and not attached,
        "--dry-run does not go with --attach or -i": attached and writing.dry_run != "none",
        "--expose needs --port": expose and not port,
        "-t needs -i": tty and not stdin,
    }
    if any(wrong.values()):
        raise UsageError("kube/target", next(text for text, so in wrong.items() if so), hint=_HINT)
    container: Object = {"name": name, "image": image}
    more = {
        "imagePullPolicy": pull, "command" if command else "args": words, "ports": [{"containerPort": port}] if port else None,
        "env": [{"name": key, "value": value} for key, value in pairs(env or (), _HINT)[1].items()],
        "securityContext": {"privileged": True} if privileged else None, "stdin": stdin, "stdinOnce": stdin, "tty": tty,
    }  # fmt: skip
    container |= {key: value for key, value in more.items() if value}
    metadata: Object = {"name": name, "labels": pairs(labels.split(","), _HINT)[1] if labels else {"run": name}}
    metadata |= {"annotations": pairs(notes, _HINT)[1]} if notes else {}
    spec = {"containers": [container], "restartPolicy": restart}
    pod = patched({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}, _overrides(overrides))
    outcome = made(target, writing, pod)
    if expose:
        ports = [{"port": port, "protocol": "TCP", "targetPort": port}]
        service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": {"ports": ports}}
        service["spec"]["selector"] = metadata["labels"]  # type: ignore[index]
        return Outcome(outcome.kind, text=f"{made(target, writing, service).text}\n{outcome.text}")
    return _attached(target, name, stdin=stdin, tty=tty, remove=remove) if attached else outcome


def _overrides(text: str) -> dict[str, Any]:
    import json

    try:
        found = json.loads(text or "{}")
    except ValueError as error:
        raise UsageError("kube/patch", "--overrides is not JSON", detail=str(error), hint=_HINT) from error
    if not isinstance(found, dict):
        raise UsageError("kube/patch", "--overrides is not an object", hint=_HINT)
    return found


def _attached(target: KubeTarget, name: str, *, stdin: bool, tty: bool, remove: bool) -> Outcome:
    """Attach once the container has started; what it wrote if it has ended already. The exit code is the container's."""
    try:
        with target.client() as client:
            pod = client.wait("pods", name, until=_started, seconds=_START)[0]
            ended = pod["status"].get("phase") in ("Succeeded", "Failed")
        if ended:
            from sloth.cli.kube.verbs.logs import Which, print_logs
            from sloth.kube.workloads.log_lines import LogOptions

            print_logs(target, Which(name), LogOptions())
        else:
            if tty:
                target.say("press Enter if there is no prompt")
            talk(target, lambda client: client.attach(name, stdin=stdin, tty=tty), stdin, tty)
        with target.client() as client:
            return Outcome("", exit=_exit_code(client, name))
    finally:
        if remove:
            with target.client() as client:
                client.delete("pods", name)
            target.say(f'pod "{name}" deleted')


def _started(pod: Object) -> bool:
    states = [each.get("state") or {} for each in (pod.get("status") or {}).get("containerStatuses") or ()]
    return any("running" in each or "terminated" in each for each in states)


def _exit_code(client: Client, name: str) -> int:
    """Of a container that ended for good, else 0: the pod starts it again."""
    pod = client.get("pods", name)
    if pod["spec"].get("restartPolicy") == "Always":
        return 0
    pod = client.wait("pods", name, until=lambda item: item["status"].get("phase") in ("Succeeded", "Failed"), seconds=60)[0]
    return int(pod["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"])

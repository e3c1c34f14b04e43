"""`sloth kube debug`: a container with tools, in a running pod, in a copy of it, or on a node.

Containers and pods are those of kubectl's profile `general` (kubectl: pkg/cmd/debug/profiles.go).
"""

from __future__ import annotations

import secrets
from collections.abc import Callable
from copy import deepcopy
from typing import Annotated, Any, Literal

import msgspec

from sloth.cli.kube.arguments import Argument, Option, OptionGroup, verb
from sloth.cli.kube.target import KubeTarget
from sloth.cli.kube.verbs.exec import talk
from sloth.cli.kube.verbs.label import pairs
from sloth.cli.kube.writing import Object
from sloth.errors import UsageError
from sloth.model.options import Outcome

_MANY = list[str] | None
What = Annotated[str, Argument("POD", "Name of a pod, or node/NAME.")]
Command = Annotated[_MANY, Argument("-- COMMAND", "The command and its arguments, after `--`. Default: that of the image.")]
Image = Annotated[str, Option("--image", metavar="IMAGE", help="Image with the tools: busybox.")]
Container = Annotated[str, Option("--container", "-c", metavar="NAME", help="Name of the new container. Default: debugger-...")]
Target = Annotated[str, Option("--target", metavar="CONTAINER", help="Share the processes of this container.")]
Env = Annotated[_MANY, Option("--env", metavar="NAME=VALUE", help="Environment variable; repeatable.")]
Pull = Annotated[Literal["", "Always", "IfNotPresent", "Never"], Option("--image-pull-policy", help="When to pull the image.")]
ArgsOnly = Annotated[bool, Option("--arguments-only", help="Pass the words after `--` as arguments to the image's entrypoint.")]
Attach = Annotated[bool, Option("--attach", help="Attach to the container and show its output.")]
Stdin = Annotated[bool, Option("--stdin", "-i", help="Attach, and pass stdin to the container.")]
Tty = Annotated[bool, Option("--tty", "-t", help="Allocate a terminal.")]
_HINT = "sloth kube debug --help"
_TRACE = {"securityContext": {"capabilities": {"add": ["SYS_PTRACE"]}}}
_LABELS = {"app.kubernetes.io/managed-by": "sloth"}
_START = 300.0  # seconds for the image to be pulled and the container to start


class Copying(msgspec.Struct, OptionGroup, frozen=True):
    """The options of --copy-to."""

    name: Annotated[str, Option("--copy-to", metavar="NAME", help="Debug a copy of the pod with this name.")] = ""
    images: Annotated[
        _MANY, Option("--set-image", metavar="CONTAINER=IMAGE", help="Change images in the copy; *=IMAGE for all.")
    ] = None
    same_node: Annotated[bool, Option("--same-node", help="Run the copy on the node of the pod.")] = False
    share: Annotated[bool, Option("--share-processes/--no-share-processes", help="Share processes in the copy (default).")] = True
    replace: Annotated[bool, Option("--replace", help="Delete the pod when its copy is created.")] = False
    labels: Annotated[bool, Option("--keep-labels", help="Keep the labels: services select the copy, too.")] = False
    annotations: Annotated[bool, Option("--keep-annotations", help="Keep the annotations.")] = False
    liveness: Annotated[bool, Option("--keep-liveness", help="Keep the liveness probes.")] = False
    readiness: Annotated[bool, Option("--keep-readiness", help="Keep the readiness probes.")] = False
    startup: Annotated[bool, Option("--keep-startup", help="Keep the startup probes.")] = False
    init: Annotated[
        bool, Option("--keep-init-containers/--no-keep-init-containers", help="Keep the init containers (default).")
    ] = True

    def copy(self, pod: Object, *, tools: bool) -> Object:
        """The pod again. With `tools` in it, it goes without labels and probes, unless they are to be kept."""
        spec: dict[str, Any] = deepcopy(pod["spec"])
        dropped = {"ephemeralContainers": True, "nodeName": not self.same_node, "initContainers": not self.init}
        probes = {"livenessProbe": self.liveness, "readinessProbe": self.readiness, "startupProbe": self.startup}
        for field in [name for name, gone in dropped.items() if gone]:
            spec.pop(field, None)
        for each in spec["containers"]:
            for field in [name for name, kept in probes.items() if tools and not kept]:
                each.pop(field, None)
        if tools or not self.share:
            spec["shareProcessNamespace"] = self.share
        wanted = [name for name, kept in (("labels", self.labels), ("annotations", self.annotations)) if kept or not tools]
        meta = {name: pod["metadata"][name] for name in wanted if name in pod["metadata"]}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": self.name, **meta}, "spec": spec}


@verb("debug", "sloth kube debug -it web-0 --image busybox --target web", "sloth kube debug -it node/work-1 --image busybox")
def debug(
    target: KubeTarget,
    what: What,
    command: Command = None,
    *,
    image: Image = "",
    container: Container = "",
    process: Target = "",
    env: Env = None,
    pull: Pull = "",
    args_only: ArgsOnly = False,
    attach: Attach = False,
    stdin: Stdin = False,
    tty: Tty = False,
    copying: Copying,
) -> Outcome:
    """Run a container with tools in a running pod, in a copy of the pod, or on a node."""
    kind, _, name = what.rpartition("/")
    if (not image and not copying.images) or (tty and not stdin) or (copying != Copying() and not copying.name):
        raise UsageError("kube/target", "--image is missing, or -t without -i, or an option that needs --copy-to", hint=_HINT)
    tools: Object = {"name": container or f"debugger-{_ending()}", "image": image, "terminationMessagePolicy": "File"}
    variables = [{"name": key, "value": value} for key, value in pairs(env or (), _HINT)[1].items()]
    more = {"args" if args_only else "command": command, "imagePullPolicy": pull, "env": variables, "stdin": stdin, "tty": tty}
    tools |= {key: value for key, value in more.items() if value}
    if kind in ("node", "nodes", "no"):
        return _on_node(target, name, tools, attach=attach)
    if kind not in ("", "pod", "pods", "po"):
        raise UsageError("kube/target", f"cannot debug {what}: name a pod or a node", hint=_HINT)
    if copying.name:
        return _in_copy(target, name, tools, copying, attach=attach)
    tools |= {"targetContainerName": process} if process else {}
    tools |= _TRACE
    with target.client() as client:
        patch = {"spec": {"ephemeralContainers": [tools]}}
        client.patch("pods", name, patch, how="strategic", subresource="ephemeralcontainers")
    target.say(f"container {tools['name']} is added to pod {name}")
    return _attached(target, name, tools, "ephemeralContainerStatuses", attach=attach)


def _ending() -> str:
    return secrets.token_hex(3)[:5]


def _on_node(target: KubeTarget, node: str, tools: Object, *, attach: bool) -> Outcome:
    """A pod that sees the node's processes, network and files (below /host)."""
    tools = {**tools, "name": "debugger", "volumeMounts": [{"name": "host-root", "mountPath": "/host"}]}
    spec = {
        "nodeName": node, "containers": [tools], "restartPolicy": "Never", "tolerations": [{"operator": "Exists"}],
        "hostIPC": True, "hostNetwork": True, "hostPID": True, "volumes": [{"name": "host-root", "hostPath": {"path": "/"}}],
    }  # fmt: skip
    name = f"node-debugger-{node}-{_ending()}"
    with target.client() as client:
        client.get("nodes", node)  # a pod for a node that does not exist would wait for ever
        client.create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": _LABELS}, "spec": spec})
    target.say(f"pod {name} is created; delete it afterwards: sloth kube delete pod {name}")
    return _attached(target, name, tools, "containerStatuses", attach=attach)


def _in_copy(target: KubeTarget, name: str, tools: Object, copying: Copying, *, attach: bool) -> Outcome:
    """A copy of the pod that no service selects and no probe restarts, with the tools in it."""
    images = pairs(copying.images or (), _HINT)[1]
    with target.client() as client:
        pod = client.get("pods", name)
        copy = copying.copy(pod, tools=bool(tools["image"]))
        containers: list[Object] = copy["spec"]["containers"]
        for each in containers:
            if image := images.get(each["name"], images.get("*")):
                each["image"] = image
        existing = next((each for each in containers if each["name"] == tools["name"]), None)
        given = {key: value for key, value in tools.items() if value} | _TRACE
        if existing is not None:
            existing |= given
        elif tools["image"]:
            containers.append(given)
        client.create(copy)
        if copying.replace:
            client.delete("pods", name)
    target.say(f"pod {copying.name} is created as a copy of {name}")
    shown = tools if existing is not None or tools["image"] else {**tools, "name": containers[0]["name"]}
    return _attached(target, copying.name, shown, "containerStatuses", attach=attach)


def _attached(target: KubeTarget, pod: str, tools: Object, statuses: str, *, attach: bool) -> Outcome:
    """Attach to the container once it runs, if that is wanted."""
    stdin, tty = bool(tools.get("stdin")), bool(tools.get("tty"))
    if not (stdin or attach):
        return Outcome("KubeDebug", text=f"pod/{pod}")
    with target.client() as client:
        client.wait("pods", pod, until=_runs(tools["name"], statuses), seconds=_START)
    return talk(target, lambda client: client.attach(pod, container=tools["name"], stdin=stdin, tty=tty), stdin, tty)


def _runs(name: str, statuses: str) -> Callable[[Object], bool]:
    def holds(item: Object) -> bool:
        found = (item.get("status") or {}).get(statuses) or ()
        return any(each["name"] == name and "running" in (each.get("state") or {}) for each in found)

    return holds

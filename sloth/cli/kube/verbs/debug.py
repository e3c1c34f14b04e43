"""`sloth kube debug`: a container with tools, in a running pod, in a copy of it, or on a node.

The profiles are those of kubectl 1.36 (pkg/cmd/debug/profiles.go).
"""

from __future__ import annotations

import secrets
from copy import deepcopy
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.report_changed_objects import Results, name_of
from sloth.cli.kube.select_objects import Filenames, Selection
from sloth.cli.kube.validate_argument_values import check_image, parse_pairs, read_file, refuse_if, split_commas
from sloth.cli.kube.verbs.exec import Attaching
from sloth.cli.kube.verbs.patch import apply_patch, parse_patch
from sloth.cli.kube.verbs.run import Env, Pull
from sloth.kube.wire import Object
from sloth.kube.workloads.build_job_and_debug_container import RESTRICTED, build_debug_patch
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

_MANY = list[str] | None
What = Annotated[str, Argument("POD", "Name of a pod, or node/NAME.")]
Command = Annotated[_MANY, Argument("-- COMMAND", "The command and its arguments, after `--`. Default: that of the image.")]
Profile = Literal["general", "baseline", "restricted", "netadmin", "sysadmin", "legacy"]
_HINT = "sloth kube debug --help"
_LABELS = {"app.kubernetes.io/managed-by": "sloth"}
_CAPABILITIES = {"general": ["SYS_PTRACE"], "netadmin": ["NET_ADMIN", "NET_RAW"]}
_NOT_CUSTOM = ("name", "command", "image", "lifecycle", "volumeDevices")


class Debugger(msgspec.Struct, OptionGroup, frozen=True):
    """The options for the debug container."""

    image: Annotated[str, Option("--image", metavar="IMAGE", help="Image with the tools: busybox.")] = ""
    name: Annotated[str, Option("--container", "-c", metavar="NAME", help="Name of the container. Default: debugger-...")] = ""
    process: Annotated[str, Option("--target", metavar="CONTAINER", help="Share the processes of this container.")] = ""
    env: Env = None
    pull: Pull = ""
    args_only: Annotated[
        bool, Option("--arguments-only", help="Pass the words after `--` as arguments to the image's entrypoint.")
    ] = False
    profile: Annotated[Profile, Option("--profile", help="Permissions of the container. Default: general.")] = "general"
    custom: Annotated[Path | None, Option("--custom", help="Part of a container spec (JSON or YAML) to add to the profile.")] = (
        None
    )

    def fill(self, container: Object, command: list[str] | None, attaching: Attaching, *, on_node: bool = False) -> Object:
        """Return a copy of `container` with the options and the profile applied. Raises UsageError."""
        container = deepcopy(container)
        if command and not self.args_only:
            container.pop("args", None)
        variables = [{"name": key, "value": value} for key, value in parse_pairs(split_commas(self.env), _HINT).items()]
        given = {"image": self.image, "args" if self.args_only else "command": command, "imagePullPolicy": self.pull}
        container |= {key: value for key, value in {**given, "env": variables}.items() if value}
        container |= {"stdin": attaching.stdin, "tty": attaching.needs_terminal}
        container["securityContext"] = self._build_security_context(container.get("securityContext") or {}, on_node=on_node)
        container = {key: value for key, value in container.items() if value}
        return self._apply_custom_profile(container) if self.custom else container

    def _build_security_context(self, context: Object, *, on_node: bool) -> Object:
        if self.profile == "restricted":
            return RESTRICTED
        if self.profile == "baseline" or (self.profile == "general" and on_node):
            return {}
        if self.profile == "sysadmin":
            return {**context, "privileged": True}
        if self.profile == "legacy":
            return context
        capabilities = context.get("capabilities") or {}
        return {**context, "capabilities": {**capabilities, "add": [*capabilities.get("add", ()), *_CAPABILITIES[self.profile]]}}

    def _apply_custom_profile(self, container: Object) -> Object:
        custom = parse_patch(read_file(self.custom or ""), "strategic", "--custom")
        refuse_if({f"--custom cannot set `{field}`": custom.get(field) for field in _NOT_CUSTOM}, _HINT)
        pod = {"apiVersion": "v1", "kind": "Pod", "spec": {"containers": [container]}}
        patch = {"spec": {"containers": [{**custom, "name": container["name"]}]}}
        return dict(apply_patch(pod, patch, "strategic")["spec"]["containers"][0])


class Copying(msgspec.Struct, OptionGroup, frozen=True):
    """The options of --copy-to."""

    name: Annotated[str, Option("--copy-to", metavar="NAME", help="Debug a copy of the pod with this name.")] = ""
    images: Annotated[
        _MANY, Option("--set-image", metavar="CONTAINER=IMAGE", help="Change images in the copy; *=IMAGE for all.")
    ] = None
    same_node: Annotated[bool, Option("--same-node", help="Run the copy on the node of the pod.")] = False
    share: Annotated[
        bool | None, Option("--share-processes/--no-share-processes", help="Share processes in the copy (default).")
    ] = None
    replace: Annotated[bool, Option("--replace", help="Delete the pod when its copy is created.")] = False
    labels: Annotated[bool, Option("--keep-labels", help="Keep the labels: services select the copy, too.")] = False
    annotations: Annotated[bool, Option("--keep-annotations", help="Keep the annotations.")] = False
    liveness: Annotated[bool, Option("--keep-liveness", help="Keep the liveness probes.")] = False
    readiness: Annotated[bool, Option("--keep-readiness", help="Keep the readiness probes.")] = False
    startup: Annotated[bool, Option("--keep-startup", help="Keep the startup probes.")] = False
    init: Annotated[
        bool, Option("--keep-init-containers/--no-keep-init-containers", help="Keep the init containers (default).")
    ] = True

    def copy(self, pod: Object) -> Object:
        """Return a copy of the pod with its new name and images. Raises UsageError."""
        spec = deepcopy(pod["spec"])
        spec.pop("ephemeralContainers", None)
        if not self.same_node:
            spec.pop("nodeName", None)
        if self.share is not None:
            spec["shareProcessNamespace"] = self.share
        images = parse_pairs(split_commas(self.images), _HINT)
        names = {"*", *(each["name"] for each in spec["containers"])}
        refuse_if({f"{name_of(pod)} has no container {name}": name not in names for name in images}, _HINT)
        for each in spec["containers"]:
            if image := images.get(each["name"], images.get("*")):
                check_image(image, _HINT)
                each["image"] = image
        meta = {key: pod["metadata"][key] for key in ("namespace", "labels", "annotations") if key in pod["metadata"]}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": self.name, **meta}, "spec": spec}

    def isolate(self, pod: Object, profile: Profile) -> None:
        """Remove the labels, annotations, init containers and probes from the pod's copy, unless the options keep them.

        Services then do not select the copy, and probes do not restart the copy.
        """
        meta, spec = pod["metadata"], pod["spec"]
        if profile == "legacy":
            meta.pop("labels", None)
            return
        kept = [(meta, "labels", self.labels), (meta, "annotations", self.annotations), (spec, "initContainers", self.init)]
        probes = {"livenessProbe": self.liveness, "readinessProbe": self.readiness, "startupProbe": self.startup}
        kept += [(each, field, keep) for each in spec["containers"] for field, keep in probes.items()]
        for part, field, keep in kept:
            if not keep:
                part.pop(field, None)
        spec.setdefault("shareProcessNamespace", True)


@verb("debug", "sloth kube debug -it web-0 --image busybox --target web", "sloth kube debug -it node/work-1 --image busybox")
def debug(
    target: KubeTarget,
    what: What = "",
    command: Command = None,
    *,
    debugger: Debugger,
    attaching: Attaching,
    copying: Copying,
    files: Filenames,
) -> Outcome:
    """Run a container with tools in a running pod, in a copy of the pod, or on a node."""
    changes_existing = copying.name and (copying.images or (command and debugger.name))
    problems = {
        "--image is missing": not (debugger.image or changes_existing),
        "a command needs --image or --container": command and not (debugger.image or debugger.name),
        "one of these options needs --copy-to": not copying.name and msgspec.structs.replace(copying, share=None) != Copying(),
        "--target does not go with --copy-to, whose containers share their processes": debugger.process and copying.name,
    }
    refuse_if(problems, _HINT)
    if debugger.image:
        check_image(debugger.image, _HINT)
    results = Results(target)
    with target.client() as client:

        def debug_one(item: Object) -> None:
            session = _Session(target, client, debugger, attaching, command)
            problems = {
                f"cannot debug {name_of(item)}: name a pod or a node": item["kind"] not in ("Pod", "Node"),
                "--copy-to and --target need a pod": item["kind"] == "Node" and (copying.name or debugger.process),
            }
            refuse_if(problems, _HINT)
            if item["kind"] == "Node":
                pod, container = session.create_node_pod(item["metadata"]["name"])
            else:
                pod, container = session.create_pod_copy(item, copying) if copying.name else session.add_ephemeral_container(item)
            meta = pod["metadata"]
            if attaching.wanted:
                attaching.attach_when_started(
                    msgspec.structs.replace(target, namespace=meta["namespace"]), meta["name"], container
                )
            else:
                results.lines.append(name_of(pod))

        words = [what if "/" in what else f"pods/{what}"] if what else []
        results.for_each(Selection.of(files).objects(target, client, words, results, _HINT), debug_one)
    return results.outcome()


class _Session(msgspec.Struct):
    """Creates a debug container. Each method returns the container's pod and the container's name."""

    target: KubeTarget
    client: Client
    debugger: Debugger
    attaching: Attaching
    command: list[str] | None

    def add_ephemeral_container(self, pod: Object) -> tuple[Object, str]:
        shared = {"targetContainerName": self.debugger.process} if self.debugger.process else {}
        container = self.debugger.fill({**self._new_container(), **shared}, self.command, self.attaching)
        meta, patch = pod["metadata"], build_debug_patch(pod, container)
        self.client.patch("pods", meta["name"], patch, meta["namespace"], how="strategic", subresource="ephemeralcontainers")
        self.attaching.say(self.target, f"container {container['name']} is added to pod {meta['name']}")
        return pod, container["name"]

    def create_node_pod(self, node: str) -> tuple[Object, str]:
        """Create a pod that sees the node's processes, network and files (below /host), as far as the profile allows."""
        container = {**self._new_container(), "name": self.debugger.name or "debugger"}
        spec: Object = {"nodeName": node, "restartPolicy": "Never", "tolerations": [{"operator": "Exists"}]}
        if self.debugger.profile not in ("baseline", "restricted"):
            spec |= {"hostIPC": True, "hostNetwork": True, "hostPID": True}
        if self.debugger.profile in ("general", "sysadmin", "legacy"):
            spec["volumes"] = [{"name": "host-root", "hostPath": {"path": "/"}}]
            container["volumeMounts"] = [{"name": "host-root", "mountPath": "/host"}]
        spec["containers"] = [self.debugger.fill(container, self.command, self.attaching, on_node=True)]
        name = f"node-debugger-{node}-{_generate_random_suffix()}"
        pod = self.client.create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": _LABELS}, "spec": spec})
        self.attaching.say(self.target, f"pod {name} is created; delete it afterwards: sloth kube delete pod {name}")
        return pod, container["name"]

    def create_pod_copy(self, pod: Object, copying: Copying) -> tuple[Object, str]:
        copy, name = copying.copy(pod), self.debugger.name
        spec = copy["spec"]
        existing = next((each for each in [*spec["containers"], *spec.get("initContainers", ())] if each["name"] == name), None)
        refuse_if({f"{name_of(pod)} has no container {name}: add --image": name and not (existing or self.debugger.image)}, _HINT)
        container = existing or spec["containers"][0]
        if existing or self.debugger.image:
            container = self.debugger.fill(existing or self._new_container(), self.command, self.attaching)
            if existing:
                existing.clear()
                existing |= container
            else:
                spec["containers"].append(container)
            copying.isolate(copy, self.debugger.profile)
        created = self.client.create(copy)
        meta = pod["metadata"]
        if copying.replace:
            self.client.delete("pods", meta["name"], meta["namespace"], uid=meta["uid"])
        self.attaching.say(self.target, f"pod {copying.name} is created as a copy of {meta['name']}")
        return created, container["name"]

    def _new_container(self) -> Object:
        return {"name": self.debugger.name or f"debugger-{_generate_random_suffix()}", "terminationMessagePolicy": "File"}


def _generate_random_suffix() -> str:
    return secrets.token_hex(3)[:5]

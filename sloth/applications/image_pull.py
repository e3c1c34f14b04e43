"""Pins all pods of an application to the build of the image that was pulled."""

from __future__ import annotations

import copy
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.render_manifest_templates import CONFIG, parse_image_repository
from sloth.applications.busybox_shell import inject_busybox_shell
from sloth.applications.find_workloads_and_pods import get_container
from sloth.model.addon_settings import ServiceWait

IMAGE_PLACEHOLDER = "sloth.invalid/image"  # stands for the image in objects that a deploy completes
_BUILD = "sloth.dev/build"  # annotation of pods whose image has no digest in a registry
_OPENER, _FILLER = "open-volume", "fill-volume"  # the init containers in pod.yaml


@dataclass(frozen=True)
class Build:
    """The build that a node has under an image's name. `image_id` is the ID that the kubelet reports, or "" if unknown."""

    image_id: str = ""
    has_shell: bool = False
    folders: tuple[str, ...] | None = field(default=None, compare=False)  # the image's VOLUMEs, or None if they are unknown

    def find_digest(self, image: str) -> str:
        """Return the digest with which other nodes can pull this build, or "" for an image that was loaded onto the node."""
        name, _, digest = self.image_id.partition("@")
        return digest if parse_image_repository(name) == parse_image_repository(image) else ""


def with_image(objects: Sequence[Object], image: str) -> list[Object]:
    """Return the objects with this image in place of the placeholder."""
    found = copy.deepcopy(list(objects))
    for template in _list_pod_templates(found):
        for container in (*template["spec"].get("initContainers", ()), *template["spec"]["containers"]):
            if container.get("image") == IMAGE_PLACEHOLDER:
                container["image"] = image
    return found


def identify_version(deployment: Object) -> tuple[str, str, str]:
    """Return the values that identify an application's version: the image, its build, and the digest of the secrets."""
    annotations = deployment["spec"]["template"]["metadata"].get("annotations") or {}
    return get_container(deployment)["image"], annotations.get(_BUILD, ""), annotations.get(CONFIG, "")


def pin_image_build(objects: Sequence[Object], image: str, build: Build, wait: ServiceWait | None) -> list[Object]:
    """Return the objects, with this build in each pod that runs the image. `wait` names the nodes' BusyBox."""
    found = copy.deepcopy(list(objects))
    digest = "" if "@" in image else build.find_digest(image)
    for template in _list_pod_templates(found):
        pod = template["spec"]
        if not build.has_shell or _runs_as_non_root(pod):  # such a process never changes its user
            dropped = (_OPENER,) if build.has_shell or wait else (_OPENER, _FILLER)
            pod["initContainers"] = [each for each in pod.get("initContainers", ()) if each["name"] not in dropped]
            if not pod["initContainers"]:
                del pod["initContainers"]
        filler = next((each for each in pod.get("initContainers", ()) if each["name"] == _FILLER), None)
        if filler and wait and not build.has_shell:
            inject_busybox_shell(pod, filler, wait.image)
        own = [each for each in (*pod.get("initContainers", ()), *pod["containers"]) if each.get("image") == image]
        for container in own if digest else ():
            container["image"] = f"{image}@{digest}"
        if own and build.image_id and not digest and "@" not in image:
            template["metadata"].setdefault("annotations", {})[_BUILD] = build.image_id
    return found


def _list_pod_templates(objects: Sequence[Object]) -> Iterator[Object]:
    for item in objects:
        if item["kind"] in ("Deployment", "Job", "CronJob"):
            yield item["spec"].get("jobTemplate", item)["spec"]["template"]


def _runs_as_non_root(pod: Object) -> bool:
    contexts = [each.get("securityContext") or {} for each in (pod, *pod["containers"])]
    return any(context.get("runAsUser") or context.get("runAsNonRoot") for context in contexts)

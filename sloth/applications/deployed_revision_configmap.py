"""Reads and renders the marker: the ConfigMap `NAME-deployed`, which holds the revision that an application runs.

The revision has two halves. `sloth up` writes the configuration, which does not depend on the image, and a deploy writes the
build of the image. The ConfigMap is applied last, so it always describes a complete deploy.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import msgspec

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import get_object_identity
from sloth.addon_manager.render_manifest_templates import LABEL, MARKER_SUFFIX, with_addon_labels
from sloth.applications.application import Application
from sloth.applications.find_workloads_and_pods import find_web_deployment, get_container
from sloth.applications.image_pull import Build, pin_image_build, with_image
from sloth.applications.make_jobs_wait_for_services import with_service_wait
from sloth.applications.persist_dockerfile_volumes import parse_volume_paths
from sloth.files.msgspec_thread_safety import prepare
from sloth.model.addon_settings import ServiceWait
from sloth.model.validate_image_reference import is_image_reference

if TYPE_CHECKING:
    from sloth.kube import Client

DIGEST, MIGRATION = "digest", "migration"  # keys: digests of all objects, and of what the migration has run with
CONFIGURATION = "configuration"
# Keys that the journal adds to a marker. A deploy is unstored if it has no revision in kube-system.
AUTHOR, AT, UNSTORED = "author", "at", "unstored"
WORKLOADS = ("Deployment", "CronJob", "Job")
_IMAGE_ID = re.compile(r"[-\w./:@]*", re.ASCII)


@dataclass(frozen=True, kw_only=True)
class Configuration:
    """Everything that a deploy needs besides the image. It contains no secret."""

    application: Application  # with the image that the spec names
    workloads: list[Object]  # including the migration, with a placeholder for the image
    digests: dict[str, str]  # by the marker's key
    wait: ServiceWait | None = None  # in no digest, so that a change of the wait repeats no migration

    def encode(self) -> str:
        """Return the text that the marker stores."""
        return msgspec.json.encode(self, order="sorted").decode()

    def derive_digests(self, image: str, build: Build) -> dict[str, str]:
        """Return the marker's digests for a build. Unlike the digests that `sloth up` writes, they need no key of the cluster."""
        texts = {key: f"{digest} {image} {build.image_id} {build.has_shell}" for key, digest in self.digests.items()}
        return {key: hashlib.sha256(text.encode()).hexdigest()[:16] for key, text in texts.items()}

    def render(self, image: str, build: Build) -> list[Object]:
        """Return the workloads, the migration and the marker for a build."""
        workloads = with_image(self.workloads, image)
        web = find_web_deployment(self.application.name, workloads)
        image = get_container(web)["image"] if web else image  # a patch may set another image
        data = self.derive_digests(image, build) | encode_build(image, build) | {CONFIGURATION: self.encode()}
        workloads = with_service_wait(pin_image_build(workloads, image, build, self.wait), self.application.name, self.wait)
        return [*workloads, render_marker(self.application, data)]


def get_marker_name(name: str) -> str:
    return name + MARKER_SUFFIX


def render_marker(app: Application, data: Mapping[str, str]) -> Object:
    meta = {"name": get_marker_name(app.name), "namespace": app.namespace}
    return with_addon_labels({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": dict(data)}, app.name)


def read_marker(app: Application, client: Client) -> dict[str, str]:
    """Return the data of the marker in the cluster, which is empty before the first complete deploy. Raises ApiError."""
    (marker,) = client.look_up([(client.resource("configmaps"), app.namespace, get_marker_name(app.name))])
    return dict((marker or {}).get("data") or {})


def is_marker(name: str, item: Object) -> bool:
    """Return whether the object is the marker of the application with this name."""
    return (item["kind"], item["metadata"]["name"]) == ("ConfigMap", get_marker_name(name))


def find_marker_data(name: str, objects: Sequence[Object]) -> dict[str, str]:
    """Return the data of the marker among the objects of a revision."""
    return next((dict(item.get("data") or {}) for item in objects if is_marker(name, item)), {})


def without_configuration(data: Mapping[str, str]) -> dict[str, str]:
    """Return the keys that identify one deploy, from a marker or from an entry of the journal."""
    return {key: value for key, value in data.items() if key not in (CONFIGURATION, AUTHOR, AT, UNSTORED)}


def read_configuration(data: Mapping[str, str]) -> Configuration | None:
    """Parse the configuration in a marker. Return None if an earlier release wrote the marker, or if it is damaged."""
    try:
        return msgspec.json.decode(data.get(CONFIGURATION, ""), type=prepare(Configuration))
    except msgspec.MsgspecError:
        return None


def encode_build(image: str, build: Build) -> dict[str, str]:
    """Return the keys from which `read_deployed_image` reads the build."""
    folders = {} if build.folders is None else {"volumes": " ".join(build.folders)}
    return {"image": image, "imageID": build.image_id, "shell": str(build.has_shell).lower(), **folders}


def read_deployed_image(data: Mapping[str, str]) -> tuple[str, Build] | None:
    """Return the image and build of a marker, if they are well-formed. Members of the namespace can edit these keys."""
    image, image_id = data.get("image", ""), data.get("imageID", "")
    is_valid = is_image_reference(image) and _IMAGE_ID.fullmatch(image_id)
    folders = parse_volume_paths(data["volumes"].split()) if "volumes" in data else None
    return (image, Build(image_id, data.get("shell") == "true", folders)) if is_valid else None


def convert_legacy_marker(data: Mapping[str, str], live_web: Object | None, digests: Mapping[str, str]) -> dict[str, str]:
    """Complete a marker written by sloth 0.3, so that the application's pods and database stay unchanged.

    Such a marker has only the digest of the objects. `digests` are the digests of the desired objects without an image build,
    because sloth 0.3 did not record the build.
    """
    if not data or "image" in data or live_web is None:
        return dict(data)
    known = digests if digests[DIGEST] == data.get(DIGEST) else {}
    return {**known, **data, **encode_build(get_container(live_web)["image"], Build())}


def read_build(data: Mapping[str, str], image: str) -> Build | None:
    """Return the deployed build of `image`, or None if the marker does not record that image."""
    deployed = read_deployed_image(data)
    return deployed[1] if deployed and deployed[0] == image else None


def with_deployed_build(name: str, objects: Sequence[Object], deployed: tuple[str, Build] | None) -> list[Object]:
    """Return the objects of a stored revision with the image build `deployed`.

    A revision stored by an earlier release of sloth keeps its own build.
    """
    data = find_marker_data(name, objects)
    configuration = read_configuration(data)
    if not (configuration and deployed) or deployed == read_deployed_image(data):
        return list(objects)
    rendered = {get_object_identity(item): item for item in configuration.render(*deployed)}
    return [rendered.get(get_object_identity(item), item) for item in objects]


def find_applications(client: Client, namespace: str) -> list[Application]:
    """List the applications whose revisions are stored in a namespace. Raises ApiError."""
    found = []
    for item in client.list("configmaps", namespace, labels=LABEL):
        name, data = item["metadata"]["labels"][LABEL], item.get("data") or {}
        if is_marker(name, {**item, "kind": "ConfigMap"}) and (configuration := read_configuration(data)):
            deployed = read_deployed_image(data)
            # The name and the namespace come from the object, so that an edited revision cannot point to another application.
            app = replace(configuration.application, name=name, namespace=namespace)
            found.append(replace(app, image=deployed[0]) if deployed else app)
    return found


def hide_configuration(field: tuple[str, str, str]) -> tuple[str, str, str]:
    """Leave out the long text of the stored configuration, which only repeats the other changes of a plan."""
    path, before, after = field
    return (path, before and "…", after and "…") if path == f"data.{CONFIGURATION}" else field

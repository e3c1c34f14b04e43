"""Finds the workloads and pods of an application."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import name_of
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.application import Application
from sloth.kube.selectors_patches_and_pages import format_label_selector

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.manifests_api_types import Proposal
    from sloth.kube.applying.plan_types import Change

CONTAINER = "app"
SECOND_POD = "sloth.dev/second-pod"  # annotation of a site's Deployment that has two pods only by default


def get_container(deployment: Object, name: str = CONTAINER) -> Object:
    """Return the application's own container, beside which a patch may have put others."""
    containers: list[Object] = deployment["spec"]["template"]["spec"]["containers"]
    return next((container for container in containers if container["name"] == name), containers[0])


def find_web_deployment(name: str, objects: Sequence[Object]) -> Object | None:
    """Return the Deployment of the application's web process, or None for a database."""
    return next((item for item in objects if (item["kind"], name_of(item)) == ("Deployment", name)), None)


def has_second_pod(deployment: Object | None) -> bool:
    """Return whether the site has two pods although its entry has no `replicas`."""
    return deployment is not None and SECOND_POD in (deployment["metadata"].get("annotations") or {})


def has_recreate_strategy(objects: Sequence[Object]) -> bool:
    """Return whether two versions must never run at once."""
    return any(item["kind"] == "Deployment" and item["spec"].get("strategy", {}).get("type") == "Recreate" for item in objects)


def list_application_objects(app: Application, client: Client, kind: str) -> list[Object]:
    """List the application's objects of one kind in the cluster. Raises ApiError."""
    return client.list(kind, app.namespace, labels=f"{LABEL}={app.name}")


def list_live_pods(deployment: Object, client: Client, *, phase: str = "") -> list[Object]:
    """List the Deployment's pods that are in `phase`. Without a phase, list the pods that have not ended."""
    pods = client.list("pods", deployment["metadata"]["namespace"], labels=format_label_selector(deployment["spec"]["selector"]))
    phases = (phase,) if phase else (None, "Pending", "Running", "Unknown")
    return [pod for pod in pods if pod["status"].get("phase") in phases]


def pin_to_volume_node(web: Object, client: Client) -> Object:
    """Return the `nodeName` field that puts a pod on the node with the site's volume, or {} if any node is suitable."""
    has_volume = any("persistentVolumeClaim" in volume for volume in web["spec"]["template"]["spec"].get("volumes", ()))
    running = list_live_pods(web, client, phase="Running") if has_volume else []
    return {"nodeName": running[0]["spec"]["nodeName"]} if running else {}


def list_running_deployments(proposal: Proposal) -> list[Change]:
    """List the changes of Deployments that have pods now."""
    return [each for each in proposal.changes if each.entry.kind == "Deployment" and each.live and each.live["spec"]["replicas"]]


def replaces_pods(change: Change) -> bool:
    return change.action in ("delete", "recreate") or any(field.path.startswith("spec.template.") for field in change.fields)


def drops_net_raw(deployment: Object) -> bool:
    """Return whether the pods lack the capability NET_RAW."""
    context = get_container(deployment).get("securityContext", {})
    return not {"ALL", "NET_RAW"}.isdisjoint(context.get("capabilities", {}).get("drop", ()))

"""Adds the defaults for pod placement and DNS with which an application depends on as few nodes as possible."""

from __future__ import annotations

import copy
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import name_of
from sloth.addon_manager.render_manifest_templates import DATABASE
from sloth.applications.application import Application
from sloth.applications.deployed_revision_configmap import Configuration, read_deployed_image
from sloth.applications.find_workloads_and_pods import find_web_deployment, has_second_pod, list_live_pods
from sloth.applications.persist_dockerfile_volumes import list_unpersisted_volumes
from sloth.applications.predict_downtime_and_data_loss import inspect_pod_volumes
from sloth.applications.render import build_pod_selector
from sloth.applications.volume_layout import DISCARD
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client

_TOLERATIONS = [  # Kubernetes would wait five minutes
    {"key": f"node.kubernetes.io/{state}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 10}
    for state in ("not-ready", "unreachable")
]
_PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
_TARGETS = "external-dns.kubernetes.io/target"


def can_add_second_pod(entry: AddonSpec, live_web: Object | None, marker: Mapping[str, str], client: Client) -> bool:
    """Return False if the site's only pod may keep data in a VOLUME of its image, which a second pod would not share."""
    if live_web is None or has_second_pod(live_web) or live_web["spec"]["replicas"] > 1 or entry.values.get("volume") == DISCARD:
        return True
    deployed = read_deployed_image(marker)
    if deployed and deployed[1].folders is not None:
        return not list_unpersisted_volumes(live_web, deployed[1].folders)
    # A marker of 0.5.0 lacks the VOLUMEs, and only a shell in a running pod can list them.
    pods = list_live_pods(live_web, client, phase="Running")
    found = inspect_pod_volumes(pods[0], client) if pods else None
    return found is not None and not list_unpersisted_volumes(live_web, found)


def with_placement(app: Application, objects: Sequence[Object]) -> list[Object]:
    """Let pods without a volume leave a dead node soon, and create the volume on the database's node.

    The spec's patches take precedence. Evicting a pod with a volume would not help, and an evicted Job would lose its only
    attempt.
    """
    placed = copy.deepcopy(list(objects))
    for item in placed:
        pod = item["spec"]["template"]["spec"] if item["kind"] in ("Deployment", "Job") else {}
        if any(volume.keys() & {"persistentVolumeClaim", "hostPath"} for volume in pod.get("volumes", ())):
            if app.database:
                _prefer_node_of(pod, {DATABASE: app.database})
        elif item["kind"] == "Deployment":
            pod.setdefault("tolerations", copy.deepcopy(_TOLERATIONS))
    return placed


def with_database_placement(app: Application, objects: Sequence[Object], live_server: Object | None) -> list[Object]:
    """Place a new database on the node of the application's volume. A running server is not restarted for this placement.

    The affinity is added only if the application has a volume. The affinity also draws the site's pods to the server, so a site
    without a volume would not spread across nodes.
    """
    placed = copy.deepcopy(list(objects))
    has_volume = any((item["kind"], name_of(item)) == ("PersistentVolumeClaim", f"{app.name}-data") for item in objects)
    if has_volume and (live_server is None or has_default_placement(live_server)):
        for item in (item for item in placed if item["kind"] == "StatefulSet"):
            _prefer_node_of(item["spec"]["template"]["spec"], build_pod_selector(app.name))
    return placed


def _prefer_node_of(pod: Object, labels: Mapping[str, str]) -> None:
    """Add a preference, because a requirement would keep the pod from starting when that node is full or gone."""
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": dict(labels)}}
    affinity = pod.setdefault("affinity", {}).setdefault("podAffinity", {})
    affinity.setdefault(_PREFERRED, [{"weight": 100, "podAffinityTerm": term}])


def has_default_placement(workload: Object) -> bool:
    """Return whether the workload has the tolerations or the preference that this module adds."""
    pod = workload["spec"]["template"]["spec"]
    return pod.get("tolerations") == _TOLERATIONS or _PREFERRED in pod.get("affinity", {}).get("podAffinity", {})


def leaves_pods_unchanged(
    written: Application, objects: Sequence[Object], before: Configuration | None, live_web: Object
) -> bool:
    """Return whether objects without `with_placement` leave the site's running pods as they are."""
    if before is None:
        return not has_default_placement(live_web)
    old, new = ((find_web_deployment(written.name, each) or {}).get("spec", {}) for each in (before.workloads, objects))
    return before.application.image == written.image and old.get("template") == new.get("template")


def with_dns_targets(objects: Sequence[Object], addresses: Sequence[str]) -> list[Object]:
    """Tell external-dns all addresses of the site. Traefik can write only one node's address into the status of an Ingress."""
    found = copy.deepcopy(list(objects))
    for item in (item for item in found if addresses and item["kind"] == "Ingress"):
        item["metadata"].setdefault("annotations", {}).setdefault(_TARGETS, ",".join(addresses))
    return found

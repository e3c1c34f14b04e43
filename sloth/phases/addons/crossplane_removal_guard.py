"""Refuses to remove Crossplane, or its cluster, while Crossplane manages cloud resources.

Without the controllers, those resources would keep running and nothing would list them.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.text_formatting import pluralize
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.kube import Client

ADDON = "crossplane"
IN_USE = "addons/crossplane-in-use"
_PROVIDERS = "providers.pkg.crossplane.io"
_MAX_LISTED = 30


@dataclass(frozen=True)
class CrossplaneGuard:
    """A read-only phase that checks for managed resources, even if sloth did not install Crossplane."""

    addon: str = ""  # the addon that is being removed, or "" if the cluster is being deleted
    title: str = "Find Crossplane resources"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Raise KubernetesError if Crossplane manages any resources."""
        found = yield build_api_request("list managed resources", None, cluster, self._find_managed_resources, changes=False)
        if found:
            more = [f"and {len(found) - _MAX_LISTED} more"] if len(found) > _MAX_LISTED else []
            raise KubernetesError(
                IN_USE,
                f"Crossplane manages {pluralize(len(found), 'resource')} that would stay at their clouds: nothing was deleted",
                detail="\n".join([*found[:_MAX_LISTED], *more]),
                hint="sloth kube get managed --all-namespaces",
            )
        return cluster

    def _find_managed_resources(self, client: Client, _say: object = None) -> list[str]:
        return list_managed_resources(client, self.addon)


def list_managed_resources(client: Client, addon: str = "") -> list[str]:
    """List the managed resources that Crossplane would delete, or none if `addon` does not run Crossplane. Raises ApiError."""
    from sloth.addon_manager.render_manifest_templates import LABEL

    if client.look_up([(client.resource("customresourcedefinitions"), "", _PROVIDERS)]) == [None]:
        return []
    if addon and not client.list("deployments", "*", labels=f"{LABEL}={addon},app.kubernetes.io/part-of=crossplane"):
        return []
    found = []
    for kind in client.category("managed"):
        try:
            items = list(filter(_is_deleted_with_its_object, client.each(kind, "*")))
        except KubernetesError as error:  # for example if the provider that converts the kind's versions is down
            items = []
            found += [] if error.code == "kube/not-found" else [f"{kind.plural}.{kind.group} cannot be listed: {error.summary}"]
        for item in items:
            name = "/".join(filter(None, (item["metadata"].get("namespace"), item["metadata"]["name"])))
            found.append(f"{kind.plural}.{kind.group} {name}")
    return sorted(found)


def _is_deleted_with_its_object(item: Mapping[str, Any]) -> bool:
    """Return whether deleting the object also deletes its cloud resource.

    Other resources are only observed, or are meant to be left behind (docs.crossplane.io, "Managed Resources",
    managementPolicies).
    """
    spec = item.get("spec", {})
    policies = spec.get("managementPolicies") or ["*"]  # an empty list only pauses the resource
    return "Delete" in policies or ("*" in policies and spec.get("deletionPolicy") != "Orphan")

"""Replaces a service's default StorageClass with an encrypted copy, because the parameters of a class are immutable."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from sloth.managed.saved_pool_layout import find_service_and_cloud
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.addons.apply import had_api_before_run
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.kube import Client

ENCRYPTED = "default-encrypted"
_DEFAULT = "storageclass.kubernetes.io/is-default-class"


@dataclass(frozen=True)
class EncryptDefaultClass:
    """A phase that makes an encrypted copy of the service's StorageClass the default.

    The original class stays for the PVCs that refer to it.
    """

    title: str = "Default StorageClass"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Make the encrypted copy the default StorageClass, if needed. Raises ApiError."""
        unencrypted = find_service_and_cloud(cluster.spec)[0].unencrypted_class
        if unencrypted and had_api_before_run(None, cluster):
            name, parameters = unencrypted
            read = build_api_request(
                "read the StorageClasses", None, cluster, lambda api, _: find_class_to_replace(name, api), changes=False
            )
            if original := (yield read):
                title = f"make the StorageClass {ENCRYPTED} the default"
                yield build_api_request(title, None, cluster, lambda api, _: replace_default(original, parameters, api))
        return cluster


def find_class_to_replace(name: str, client: Client) -> dict[str, Any] | None:
    """Return the service's class if it must be replaced. A default that the user has chosen stays."""
    classes = {item["metadata"]["name"]: item for item in client.list("storageclasses")}
    defaults = {key for key, item in classes.items() if (item["metadata"].get("annotations") or {}).get(_DEFAULT) == "true"}
    return classes[name] if defaults == {name, ENCRYPTED} & classes.keys() and name in defaults else None


def replace_default(original: Mapping[str, Any], parameters: Mapping[str, str], client: Client) -> bool:
    """Create the encrypted copy as the default, then unmark the original.

    Of two defaults Kubernetes uses the newer, so the copy wins even while both are marked.
    """
    metadata = {"name": ENCRYPTED, "annotations": {_DEFAULT: "true"}}
    copy = {**original, "metadata": metadata, "parameters": {**original.get("parameters", {}), **parameters}}
    client.apply({**copy, "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass"})
    client.patch("storageclasses", original["metadata"]["name"], {"metadata": {"annotations": {_DEFAULT: "false"}}})
    return True

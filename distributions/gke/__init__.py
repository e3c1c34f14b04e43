"""The `gke` distribution, which runs clusters on Google Kubernetes Engine."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from sloth.api import SUPPORT_FIELD, ClusterSpec, Fee, Managed, SlothError, not_possible, shortened, source_problems

from .maintenance import check_maintenance

NODE_ROLE = "roles/container.defaultNodeServiceAccount"
_CLUSTER = "gcp:container/cluster:Cluster"
_CHANNEL = {
    "type": "string",
    "title": "Release channel",
    "description": "How soon patches arrive (GKE only). Default: `regular`; `support: extended` has a channel of its own.",
    "enum": ["rapid", "regular", "stable"],
    "examples": ["stable"],
}
_NODE_ACCOUNT = {
    "type": "string",
    "title": "Service account of nodes",
    "description": "An existing service account for the nodes (GKE only). Default: sloth creates one. Immutable.",
    "pattern": r"^[a-z0-9][-a-z0-9]*@[-a-z0-9.]+\.gserviceaccount\.com$",
    "x-rule": "the address of a service account",
    "examples": ["nodes@my-project-1.iam.gserviceaccount.com"],
}


def get_release_channel(settings: Mapping[str, Any]) -> str:
    """Return GKE's name for the release channel that the settings select."""
    return "EXTENDED" if settings.get("support") == "extended" else str(settings.get("channel", "regular")).upper()


def account_id(cluster: str) -> str:
    """Return the ID of the nodes' service account, which must have 6 to 30 characters."""
    return shortened(f"{cluster}-nodes", 30)


class Gke(Managed):
    """Manages a regional GKE Standard cluster in a dedicated or existing VPC."""

    name, provider, title = "gke", "gcp", "Google GKE"
    cluster_type = _CLUSTER
    pool_type = "gcp:container/nodePool:NodePool"
    token_files = {"GOOGLE_APPLICATION_CREDENTIALS": "~/.config/gcloud/application_default_credentials.json"}
    fields = {
        "location": "spec.providers.gcp.location",
        "region": "spec.providers.gcp.location",
        "ipAllocationPolicy.clusterIpv4CidrBlock": "spec.network.pods",
        "ipAllocationPolicy.servicesIpv4CidrBlock": "spec.network.services",
        "ipAllocationPolicy.clusterSecondaryRangeName": "spec.network.pods",
        "ipAllocationPolicy.servicesSecondaryRangeName": "spec.network.services",
        "ipCidrRange": "spec.providers.gcp.network",
        "subnetwork": "spec.providers.gcp.network",
        "nodeConfig.serviceAccount": "spec.kubernetes.nodeAccount",
    }
    included = ("network-policy", "metrics-server")
    critical_quota = True
    has_snapshots = True
    patience = 6 * 3600.0  # A pool is upgraded node by node, but by default the Pulumi plugin times out after two hours.
    faults = (
        (r"Required '?\"?(container|iam|resourcemanager)\.", "credentials", "give the account the role of docs/clouds/gke.md"),
    )
    deletable = {_CLUSTER: {"deletionProtection": False}}

    def options_schema(self) -> Mapping[str, Any]:
        return {"type": "object", "properties": {"support": SUPPORT_FIELD, "channel": _CHANNEL, "nodeAccount": _NODE_ACCOUNT}}

    def fee(self, spec: ClusterSpec) -> Fee:
        return Fee(standard=0.10, extended=0.60)

    def snapshot_parameters(self, region: str) -> Mapping[str, str]:
        return {"storage-locations": region}  # the default is a multi-region, which can be in another country

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        problems = [*source_problems(spec, self.title, 50), *_check_pools(spec)]
        if spec.maintenance:
            problems += check_maintenance(spec.maintenance)
        if not spec.name[0].isalpha():
            problems.append(not_possible("metadata.name", "at GKE a cluster's name begins with a letter", "rename the cluster"))
        if "channel" in spec.kubernetes.options and self.extends(spec):
            text = "extended support is a release channel of its own at GKE"
            problems.append(not_possible("spec.kubernetes.channel", text, "remove spec.kubernetes.channel"))
        return problems


def _check_pools(spec: ClusterSpec) -> Iterator[SlothError]:
    for pool in spec.pools:
        where = f"spec.pools[{pool.name}]"
        if not pool.name[0].isalpha() or len(pool.name) > 39:
            text = f"GKE does not allow the pool name {pool.name}: use at most 39 characters, a letter first"
            yield not_possible(f"{where}.name", text, "rename the pool")
        places = pool.options.get("location") or spec.providers.get("gcp", {}).get("location") or ""
        zones = 1 if isinstance(places, str) else len(places)
        if pool.count % zones and not pool.autoscale:
            text = f"GKE puts equally many nodes into each zone, and {zones} zones do not divide {pool.count}"
            yield not_possible(f"{where}.count", text, f"set count: {pool.count + zones - pool.count % zones}")


PLUGIN = Gke()

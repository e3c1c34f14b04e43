"""The data that `sloth mesh export` gives to the clusters that link to this cluster. None of it is secret."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

KIND = "MeshExport"


@dataclass(frozen=True, kw_only=True)
class LinkedNode:
    """A node of a linked cluster, described as a WireGuard peer."""

    name: str
    public_key: str
    pods: str
    endpoint: str = ""  # `HOST:PORT` as seen from the linking cluster; "" = none: this node must begin


@dataclass(frozen=True, kw_only=True)
class LinkedCluster:
    """A linked cluster: its address ranges, and its nodes that have a mesh key."""

    name: str
    pods: str
    services: str
    dns_domain: str
    nodes: tuple[LinkedNode, ...]

    @property
    def keys(self) -> dict[str, str]:
        """The public mesh key of each node, by node name."""
        return {node.name: node.public_key for node in self.nodes}

    def as_dict(self) -> dict[str, Any]:
        nodes = [{"name": x.name, "publicKey": x.public_key, "pods": x.pods, "endpoint": x.endpoint} for x in self.nodes]
        ranges = {"pods": self.pods, "services": self.services, "dnsDomain": self.dns_domain}
        return {"apiVersion": "sloth.dev/v1", "kind": KIND, "name": self.name, **ranges, "nodes": nodes}

    @staticmethod
    def from_dict(given: Any) -> LinkedCluster:
        """The reverse of `as_dict`. Raises KeyError, TypeError."""
        nodes = (
            LinkedNode(name=x["name"], public_key=x["publicKey"], pods=x["pods"], endpoint=x["endpoint"]) for x in given["nodes"]
        )
        return LinkedCluster(
            name=given["name"],
            pods=given["pods"],
            services=given["services"],
            dns_domain=given["dnsDomain"],
            nodes=tuple(nodes),
        )

"""Defines optional distribution capabilities for kube-proxy, a node's local route to the API, and the settings of workers."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Script, Step


@runtime_checkable
class HasNodeBalancer(Protocol):
    """A distribution whose nodes reach the Kubernetes API through a load balancer on their loopback interface, not a Service."""

    def balancer_port(self) -> int:
        """Return the loopback port on which each node's load balancer for the Kubernetes API listens."""


@runtime_checkable
class UpdatesKubeProxy(Protocol):
    """A distribution with Kubernetes objects that depend on `spec.network.kubeProxy`."""

    def update_kube_proxy(self, server: Node, cluster: Cluster) -> Script[None]:
        """Create, update or delete the kube-proxy objects to match the spec."""


@runtime_checkable
class HasKubeProxyMode(Protocol):
    """A distribution with its own default kube-proxy mode. Other distributions use nftables."""

    def default_kube_proxy_mode(self) -> str:
        """Return the kube-proxy mode for new clusters. The mode is then saved in the cluster's state."""


@runtime_checkable
class RefreshesWorkers(Protocol):
    """A distribution whose workers fetch their settings from the control plane at startup."""

    def refresh_worker(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Return the steps that make a running worker load the current settings, or no steps if the worker is up to date."""

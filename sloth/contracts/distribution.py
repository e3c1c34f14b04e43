"""Defines the interface of a distribution plugin, which installs Kubernetes on hosts.

See docs/contributing/write-a-distribution.md.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Literal

from sloth.errors import SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_binary_and_image_types import Need
from sloth.model.node_step_types import Script, Step
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec, Role


@dataclass(frozen=True, kw_only=True)
class JoinInfo:
    """The short-lived credentials that nodes need to join the cluster. They are created for each run."""

    token: Secret
    ca_hash: str = ""
    certificate_key: Secret | None = None


class Distribution(ABC):
    """The base class for distribution plugins.

    A plugin never opens, reads or runs anything itself. It describes all work as scripts, which are generators of steps.
    """

    name: ClassVar[str]
    packages: ClassVar[Sequence[str]] = ()  # Debian packages that `prepare` installs; cloud machines receive this list at boot
    # Where additional CoreDNS server blocks go: the `coredns` ConfigMap, `coredns-custom`, or the values of RKE2's chart.
    coredns: ClassVar[Literal["corefile", "custom", "chart"]] = "corefile"

    @abstractmethod
    def versions(self) -> Sequence[str]:
        """Return the known exact versions, such as `v1.36.3`, newest first.

        A minor version in a spec selects its newest patch.
        """

    def release(self, asked: str) -> str:
        """Resolve a version that is not in `versions` to an exact version, or return "" if the version cannot be installed."""
        return ""

    @abstractmethod
    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Validate the spec against the rules that are specific to this distribution."""

    @abstractmethod
    def needs(self, version: str) -> Sequence[Need]:
        """List the binaries and images that this version requires."""

    def older_needs(self, version: str) -> Sequence[Need]:
        """List the additional artifacts that nodes need if their cluster was created with an earlier minor version."""
        return ()

    @abstractmethod
    def probe(self) -> str:
        """Return a read-only shell script that prints the distribution's status on a node as `key=value` lines.

        The script must print `kube.state` as `none`, `joined` or `broken`. On a healthy control-plane node, it must also print
        `kube.nodes`, with `NAME:Ready` or `NAME:NotReady` for every node.
        """

    @abstractmethod
    def prepare(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Return idempotent steps that install the container runtime, binaries, images, kubelet unit and load balancer."""

    @abstractmethod
    def first_server(self, node: Node, cluster: Cluster) -> Script[None]:
        """Create the cluster on this node, or continue an interrupted attempt."""

    @abstractmethod
    def join_info(self, node: Node, cluster: Cluster) -> Script[JoinInfo]:
        """Create the credentials that nodes need to join. Runs on a working control-plane node."""

    @abstractmethod
    def join(self, node: Node, cluster: Cluster, info: JoinInfo) -> Script[None]:
        """Join this node to the cluster, or continue an interrupted attempt."""

    @abstractmethod
    def settle(self, server: Node, cluster: Cluster) -> Script[None]:
        """Update labels, taints and cluster services, then wait until everything is Ready.

        Runs on a working control-plane node.
        """

    @abstractmethod
    def evict(self, server: Node, name: str, cluster: Cluster) -> Script[None]:
        """Remove the drained node `name` from Kubernetes, and from etcd if it is still a member.

        Runs on a working control-plane node.
        """

    @abstractmethod
    def remove(self, node: Node, cluster: Cluster) -> Script[None]:
        """Stop everything that this distribution started on an existing host.

        Afterwards, sloth undoes the `Put` and `Upload` steps of `prepare` and cleans up `host_paths`. This method must delete
        everything else.
        """

    @abstractmethod
    def kubeconfig(self, server: Node, cluster: Cluster) -> Script[Secret]:
        """Read the administrator's kubeconfig (YAML text) from a control-plane node."""

    def host_paths(self, node: Node, cluster: Cluster) -> Sequence[str]:
        """List the paths that this distribution creates on a node, other than through the `Put` and `Upload` steps of `prepare`.

        On an existing host, sloth records the contents of these paths before `prepare`, and keeps those contents when the host
        leaves the cluster. In the standard Kubernetes directories, sloth also keeps the files that the host's owner has added.
        """
        return ()

    def kubelet_unit(self, role: Role) -> str:
        """Return the systemd unit that runs the kubelet, so that hints can point to its journal."""
        return "kubelet"

    def options_schema(self) -> Mapping[str, Any]:
        """Return the JSON Schema for the fields in `spec.kubernetes` that are specific to this distribution."""
        return {}

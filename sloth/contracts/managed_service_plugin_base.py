"""Defines the interface of a managed service, which is a distribution whose control plane and nodes are run by a cloud.

The plugin class contains only data and validation. Code that needs an SDK lives in sibling modules, which are imported on first
use:

    program.py      declare(cloud, plan)
    questions.py    survey(cloud, spec) · versions(cloud, spec), if the cloud lists its versions
    token.py        token(cloud, spec), unless the survey returns a certificate
    crossplane.py   optional; see `sloth.contracts.crossplane_export_protocol`

A method marked "Runs as a query" is called inside a read-only Pulumi program. A type token is Pulumi's name for a resource type.
See docs/contributing/write-a-service.md.
"""

from __future__ import annotations

import re
import sys
from abc import abstractmethod
from collections.abc import Collection, Mapping, Sequence
from importlib.util import find_spec
from types import ModuleType
from typing import Any, ClassVar, NoReturn, Protocol, cast

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.crossplane_export_protocol import ExportsToCrossplane
from sloth.contracts.distribution import Distribution
from sloth.contracts.patch_pulumi_null_results import import_part
from sloth.errors import SlothError, UsageError
from sloth.model.cloud_plugin_types import Catalogue, Found, PriceList, Wanted
from sloth.model.managed_cluster_types import Fee, ManagedPlan, Seen, SeenCluster, Token
from sloth.model.node_binary_and_image_types import Need
from sloth.model.plan import MachineChange
from sloth.model.spec import ClusterSpec
from sloth.versions.load_release_data import version_data


class Managed(Distribution):
    """The base class for managed service plugins. The credentials, SDK, sizes and prices come from the cloud in `provider`."""

    provider: ClassVar[str]
    title: ClassVar[str]  # the display name, such as `Amazon EKS`
    cluster_type: ClassVar[str]  # type token of the cluster's resource
    pool_type: ClassVar[str]  # type token of a pool's resource, whose logical name is `NodePool.name`
    # Maps a resource property, or a prefix of its path, to the spec field to report when a change would force a replacement.
    fields: ClassVar[Mapping[str, str]] = {}
    # The name of a node pool that is part of the cluster resource, such as the system pool of AKS. The spec must include this
    # pool. It is always updated in place, so its name lacks the digit that distinguishes other pools from their replacements.
    inner_pool: ClassVar[str] = ""
    pool_fields: ClassVar[Sequence[str]] = ()  # the cloud-specific pool fields that this service supports
    # If False, nodes keep their image until `sloth nodes update`, which requires `find_newer_images`.
    updates_images: ClassVar[bool] = True
    autoscales: ClassVar[bool] = True  # pools can have `autoscale`
    autoscaler: ClassVar[str] = ""  # the `NAME-autoscaler` addon that such pools need if the cloud does not scale them itself
    # Domains that pool labels must not use. The cloud passes the labels to the kubelet, which would refuse to start.
    reserved_labels: ClassVar[Sequence[str]] = ("kubernetes.io", "k8s.io")
    has_pod_network: ClassVar[bool] = True  # if False, pods get their addresses from the cloud network
    # If False, the nodes in an existing network are protected only by that network's own rules, so every run checks the network.
    closes_nodes: ClassVar[bool] = True
    # If False, all disks are deleted with the cluster, so `down` refuses to run while a disk is retained.
    keeps_disks: ClassVar[bool] = True
    # Set if the clusters have a snapshot controller and its CRDs. They then get the addon `volume-snapshots`.
    has_snapshots: ClassVar[bool] = False
    # The name of the service's default StorageClass if its disks are not encrypted, and the parameters that encrypt them.
    unencrypted_class: ClassVar[tuple[str, Mapping[str, str]] | None] = None
    keeps_snapshots: ClassVar[bool] = True  # if False, the snapshots of the disks cannot outlive the cluster
    drivers: ClassVar[Sequence[str]] = ()  # the CSI drivers that the service runs in addition to the cloud's disk driver
    pools_first: ClassVar[bool] = True  # if False, `down` deletes only the cluster, and the cloud deletes the pools with it
    included: ClassVar[Sequence[str]] = ()  # the bundled addons whose function is built into the service
    # Set if pods with a `system-*-critical` priority class need a ResourceQuota outside kube-system.
    critical_quota: ClassVar[bool] = False
    # The credential files that `token` reads. Maps the variable that points to each file to the default path, or to "".
    token_files: ClassVar[Mapping[str, str]] = {}
    patience: ClassVar[float] = 3600.0  # how long the Pulumi plugin may run without any output, in seconds
    # The next four attributes extend the cloud's attributes of the same names (see `sloth.contracts.cloud_plugin_base`).
    faults: ClassVar[Sequence[tuple[str, str, str]]] = ()
    sealed: ClassVar[Mapping[str, Sequence[str]]] = {}
    fluid: ClassVar[frozenset[str]] = frozenset()
    tagless: ClassVar[Mapping[str, str]] = {}
    # Maps a type token to property values that sloth writes to the Pulumi state before a deletion. An imported resource can have
    # values that would prevent the deletion, such as `deletionProtection`.
    deletable: ClassVar[Mapping[str, Mapping[str, Any]]] = {}
    # The `size`, `location` and `count` for a starter pool, if the cloud's example is unsuitable.
    example: ClassVar[Mapping[str, Any]] = {}

    @property
    def support(self) -> Mapping[str, str]:
        """Map each minor version to its last day of standard support, such as `2027-08-02`, newest first.

        A service that is not in sloth's version data must override this property.
        """
        return version_data().support.get(self.name, {})

    @abstractmethod
    def fee(self, spec: ClusterSpec) -> Fee:
        """Return the price of the control plane."""

    def snapshot_parameters(self, region: str) -> Mapping[str, str]:
        """Return the `parameters` of the VolumeSnapshotClass for the cloud's disk driver."""
        return {}

    def extends(self, spec: ClusterSpec) -> bool:
        """Return whether the cluster stays on its minor version after standard support ends, for a higher fee.

        Otherwise, the cloud upgrades the cluster.
        """
        return spec.kubernetes.options.get("support") == "extended"

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Validate the spec's names, networks and zones for this service. Rules for all services are checked elsewhere."""
        return ()

    def check_change(self, cloud: Cloud, spec: ClusterSpec, seen: SeenCluster | None) -> Sequence[SlothError]:
        """List the reasons why `sloth up` cannot apply the spec to the cluster `seen`, which is None for a new cluster.

        This method is called before any change is made.
        """
        return ()

    def declare(self, cloud: Cloud, plan: ManagedPlan) -> None:
        """Declare the network, cluster and pools. Runs in the Pulumi program, and also under Pulumi's mocks."""
        self._part("program").declare(cloud, plan)

    def survey(self, cloud: Cloud, spec: ClusterSpec) -> Seen:
        """Describe the parts of the cluster that exist at the cloud. Runs as a query."""
        seen: Seen = self._part("questions").survey(cloud, spec)
        return seen

    def offered(self, cloud: Cloud, spec: ClusterSpec) -> Mapping[str, str]:
        """Map each Kubernetes minor version that the cloud offers to its last day of standard support, or to "" if unknown.

        Runs as a query.
        """
        ask = getattr(self._part("questions"), "versions", None)
        return dict(ask(cloud, spec) if ask else self.support)

    def find_newer_images(self, cloud: Cloud, spec: ClusterSpec, pools: Sequence[str]) -> Mapping[str, str]:
        """Map each of the given pools whose image is outdated to the newest `NodePool.image`. Runs as a query."""
        return dict(self._part("questions").find_newer_images(cloud, spec, pools))

    def network_problems(self, cloud: Cloud, spec: ClusterSpec) -> list[str]:
        """List the reasons why this service cannot use the existing network that the spec selects. Runs as a query.

        The network has already passed `Cloud.network_problems`.
        """
        question = getattr(self._part("questions"), "network_problems", None)
        return list(question(cloud, spec)) if question else []

    def token(self, cloud: Cloud, spec: ClusterSpec) -> Token:
        """Create an API token from `cloud.environment(spec)`, without Pulumi or the cloud's CLI. Raises CredentialsError."""
        token: Token = self._part("token").token(cloud, spec)
        return token

    def crossplane(self) -> ExportsToCrossplane:
        """Return the service's `crossplane` module. Raises UsageError if the service has no such module."""
        if find_spec(".crossplane", sys.modules[type(self).__module__].__package__) is None:
            raise UsageError("export/not-managed", f"{self.title} cannot be exported to Crossplane", hint="sloth config show")
        return cast(ExportsToCrossplane, self._part("crossplane"))

    def versions(self) -> Sequence[str]:
        """Return each supported minor version with a patch number of 0, because the cloud chooses the patch release."""
        return [f"v{minor}.0" for minor in self.support]

    def release(self, asked: str) -> str:
        """Accept any minor version, because the cloud decides which versions are available."""
        return f"v{asked}.0" if re.fullmatch(r"\d+\.\d+", asked) else ""

    def needs(self, version: str) -> Sequence[Need]:
        """Return no artifacts, because the cloud installs the nodes."""
        return ()

    def _refuse_node_operation(self, *_arguments: Any, **_keywords: Any) -> NoReturn:
        raise UsageError("usage/managed", f"{self.title} runs the nodes, so sloth cannot work on them", hint="sloth status")

    probe = prepare = first_server = join_info = join = settle = evict = remove = kubeconfig = _refuse_node_operation

    def _part(self, name: str) -> ModuleType:
        return import_part(name, sys.modules[type(self).__module__].__package__)


class Service(Protocol):
    """The interface through which phases operate a cluster at a managed service.

    sloth's core implements this interface. Every method can raise MachinesError or CredentialsError.
    """

    def survey(self) -> Seen:
        """Describe the parts of the cluster that exist at the cloud."""

    def offer(self, wanted: Wanted) -> tuple[Catalogue, Mapping[str, str]]:
        """Return the machine sizes and locations that the cloud offers, and the Kubernetes versions as in `versions`."""

    def prices(self, wanted: Wanted) -> PriceList:
        """Read the monthly machine prices. Does not raise an error if the price list is unavailable."""

    def versions(self) -> Mapping[str, str]:
        """Map each Kubernetes minor version that the cloud offers to its end of standard support (see `Managed.offered`)."""

    def find_newer_images(self, pools: Sequence[str]) -> Mapping[str, str]:
        """Map each of the given pools whose node image is outdated to the newest image (see `Managed.find_newer_images`)."""

    def access(self) -> Sequence[str]:
        """List the networks that may reach the API: `spec.access.api`, with this machine's address in place of `auto`.

        Raises ConfigError.
        """

    def preview(self, plan: ManagedPlan, going: Collection[str]) -> Sequence[MachineChange]:
        """List the changes that `apply` would make."""

    def apply(self, plan: ManagedPlan, going: Collection[str]) -> Sequence[str]:
        """Apply the plan and return the names of the changed resources.

        Refuses to replace any resource, or to delete a pool that is not listed in `going`.
        """

    def select_protected(self, items: Sequence[Found]) -> Sequence[Found]:
        """Return the given resources that have deletion protection at the cloud."""

    def leftovers(self, keep: Collection[str] = ()) -> Sequence[str]:
        """Describe every resource that `destroy` would delete."""

    def destroy(self, keep: Collection[str]) -> Sequence[str]:
        """Delete the cluster and its resources, except the disks whose IDs are in `keep`. Describe the remaining resources."""

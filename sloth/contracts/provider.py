"""Defines the interface of a provider plugin, which supplies machines. See docs/contributing/write-a-provider.md."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Protocol, runtime_checkable

from sloth.errors import SlothError
from sloth.model.api_dns_record_types import NamePlan
from sloth.model.architecture import AMD64
from sloth.model.node import Machine
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.plan import MachineChange, MachineRequest
from sloth.model.progress_event_types import Event
from sloth.model.spec import ClusterSpec, PoolSpec

Emit = Callable[[Event], None]


class Machines(ABC):
    """Manages a cluster's machines at a single provider. Every method can raise MachinesError or CredentialsError."""

    @abstractmethod
    def apply(self, wanted: Sequence[MachineRequest]) -> Sequence[Machine]:
        """Ensure that the requested machines exist and are running, and return them in the given order.

        Missing machines are created, stopped machines are started, and nothing is deleted. A provider that cannot start machines
        raises an error that explains how to start them.
        """

    @abstractmethod
    def delete(self, names: Sequence[str]) -> None:
        """Delete the machines of these nodes and the resources that belong to them. Machines that do not exist are ignored."""

    @abstractmethod
    def survey(self) -> Sequence[Machine]:
        """List all machines that have the cluster's tag, whether or not they are running or recorded in the state."""

    @abstractmethod
    def destroy(self) -> None:
        """Delete everything with the cluster's tag: machines, networks, volumes, load balancers."""

    @abstractmethod
    def leftovers(self) -> Sequence[str]:
        """Describe the remaining resources that have the cluster's tag, such as `container sloth-demo-work-1`.

        The result is empty after `destroy`.
        """


@runtime_checkable
class Balancer(Protocol):
    """An optional interface for providers that can create a load balancer for the Kubernetes API."""

    def balance(self, targets: Sequence[str]) -> str:
        """Ensure that a load balancer forwards to port 6443 of these nodes. Return its `host:port` as seen from this machine."""


@runtime_checkable
class Balanced(Protocol):
    """An optional addition to `Balancer` that looks up the load balancer without creating a load balancer."""

    def balanced(self) -> str:
        """Return the load balancer's `host:port`, or "" if the load balancer does not exist or `preview` has not found it."""


@runtime_checkable
class Exposes(Protocol):
    """An optional interface that forwards fixed ports on this machine to the cluster's ingress.

    It is meant for providers whose nodes have no address that other machines can reach.
    """

    def expose(self, targets: Sequence[str]) -> None:
        """Forward the fixed ports to ports 80 and 443 of these nodes. An empty list of nodes closes the ports."""

    def exposed(self) -> Mapping[str, str]:
        """Return the `host:port` for `http` and `https`, or an empty mapping if no ports are exposed."""


@runtime_checkable
class Forwards(Protocol):
    """An optional interface for `Machines` that forwards the ports chosen in the spec from this machine to the nodes."""

    def forward(self, mesh_addresses: Mapping[str, str]) -> None:
        """Forward exactly the ports in the spec to these nodes, which are given as a map from name to mesh address."""


@runtime_checkable
class OpensPort(Protocol):
    """An optional interface for `Machines` that forwards one extra port on this machine to a NodePort.

    This port is independent of the ports in the spec, and `up` leaves it open.
    """

    def open_port(self, node_port: int | None, mesh_addresses: Mapping[str, str]) -> str:
        """Forward a port to `node_port` on these nodes (name -> mesh address) and return its `host:port`.

        None closes the port.
        """


@runtime_checkable
class Stops(Protocol):
    """An optional interface for `Machines` that supports `sloth stop` and `sloth start`. Disks, addresses and ports are kept."""

    def stop_all(self) -> Sequence[str]:
        """Shut down the machines and their related resources, and return the nodes that were running."""

    def start_all(self) -> Sequence[str]:
        """Start everything that is stopped, without creating anything, and return the nodes that were stopped."""


@runtime_checkable
class Admits(Protocol):
    """An optional interface for `Machines` behind a firewall that `spec.access` configures."""

    def admit(self, spec: ClusterSpec, cidr: str) -> bool:
        """Open the firewall to `cidr`, the current address of this computer, and change nothing else.

        In `spec`, the caller has already replaced `auto` in `spec.access` with `cidr`. Returns whether the firewall allows `cidr`
        afterwards.
        """


@runtime_checkable
class Ends(Protocol):
    """An optional interface for `Machines` with background work that must be stopped after an interruption."""

    def end(self) -> None:
        """Stop the background work and wait for it to end."""


@runtime_checkable
class RecallsHosts(Protocol):
    """An optional interface for `Machines` that are existing hosts, which keep the address and login that they joined with."""

    def recall(self, hosts: Mapping[str, Mapping[str, Any]]) -> None:
        """Load each node's saved `address`, `port`, `user` and `notes`. This is called before any other method."""


@runtime_checkable
class ChecksSurvey(Protocol):
    """An optional interface for `Machines` whose `survey` method can miss a machine, such as a machine without its tags."""

    def refuse_unlisted(self) -> None:
        """Verify that each known node that is missing from `survey` really has no machine any more. Raises MachinesError."""


@runtime_checkable
class Prepares(Protocol):
    """An optional interface for `Machines` that places new nodes and checks availability before anything is created."""

    def preflight(
        self, new: Sequence[str], known: Mapping[str, Mapping[str, Any]], inherited: Mapping[str, str]
    ) -> Mapping[str, Mapping[str, Any]]:
        """Choose the size, location and image (the placement) of each node in `new`, without changing anything.

        A placement contains JSON values such as `size`, `location` and `image`. `known` contains the placements of the remaining
        nodes. `inherited` maps a new node to the location of the node that it replaces, which is tried first. Raises
        CredentialsError, or a ConfigError that lists all problems.
        """


class Provider(ABC):
    """The base class for provider plugins.

    A plugin either implements `MakesMachines` or subclasses `sloth.contracts.cloud_plugin_base.Cloud`.

    A provider is constructed without arguments, keeps no state, and imports heavy libraries only inside its methods.
    """

    name: ClassVar[str]
    runs_here: ClassVar[bool] = False  # whether the machines run on the same computer as sloth, and would be lost with it
    # Set if `MakesMachines.machines` reads the artifact files in its `delivery` argument. sloth then fetches all artifacts before
    # it creates the machines.
    reads_artifacts: ClassVar[bool] = True

    @abstractmethod
    def options_schema(self) -> Mapping[str, Any]:
        """Return the JSON Schemas for `spec.providers.NAME` (key `provider`) and the provider's pool fields (key `pool`)."""

    @abstractmethod
    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Validate the spec against the rules that are specific to this provider. This must be fast and work offline."""

    def networks(self, spec: ClusterSpec) -> Mapping[str, str]:
        """Return the provider's CIDRs, keyed by their paths in the spec, so that sloth can check them for overlaps."""
        return {}

    def architecture(self, spec: ClusterSpec, pool: PoolSpec) -> str:
        """Predict the architecture of the pool's new machines without contacting a cloud.

        Returns `amd64` or `arm64`, or "" if the architecture can only be read from the machines themselves.
        """
        return AMD64


@runtime_checkable
class MakesMachines(Protocol):
    """A provider that creates its own machines.

    Pulumi creates the machines of all other providers (see `sloth.contracts.cloud_plugin_base`).
    """

    def machines(self, spec: ClusterSpec, emit: Emit, delivery: Delivery) -> Machines:
        """Return the object that manages the cluster's machines at this provider.

        `delivery` lists the nodes' artifacts, for providers that build them into machine images.
        """


@runtime_checkable
class WorksAhead(Protocol):
    """An optional interface for providers that can do part of their setup while sloth is still building artifacts from source."""

    def work_ahead(self) -> None:
        """Do the part of the provider's setup that needs no artifacts, unless that part is done. Raises MachinesError."""


@runtime_checkable
class NeedsEngine(Protocol):
    """An optional addition to `MakesMachines` for providers that need supported local software, such as Docker."""

    def engine_problem(self) -> SlothError | None:
        """Return an error if the installed software cannot work, without changing anything.

        `sloth doctor` shows the error, and `sloth up` raises it before downloading anything.
        """


@runtime_checkable
class LoginOptions(Protocol):
    """An optional interface that supplies login settings for existing hosts, which do not use the cluster's SSH key."""

    def login(self, spec: ClusterSpec, machine: Machine) -> Mapping[str, Any]:
        """Return the fields of `Login` to override: `user`, `port`, `key`, `key_file`, `bastion`, `sudo` or `host_keys`."""


@runtime_checkable
class Publishes(Protocol):
    """An optional interface for `Machines` whose provider can publish the API's hostname in its DNS service."""

    def publish(self, wanted: NamePlan | None, before: NamePlan | None) -> bool:
        """Publish the DNS name in `wanted`, or delete the name in `before` if `wanted` is None. Return whether anything changed.

        `before` is the name as saved in the state. Raises MachinesError, ConfigError or CredentialsError.
        """


class DnsProvider(Publishes, Protocol):
    """A standalone DNS service, outside the cluster's clouds, in which sloth publishes the API's hostname."""

    def differs(self, wanted: NamePlan) -> bool:
        """Return whether `publish` would change a DNS record. Raises the errors that `publish` raises before any change."""


@runtime_checkable
class Previews(Protocol):
    """An optional interface for `Machines` that predicts exactly what `apply` and `delete` would do."""

    def preview(self, wanted: Sequence[MachineRequest], leaving: Sequence[str]) -> Sequence[MachineChange]:
        """Predict the resource changes from applying `wanted` and deleting the nodes in `leaving`.

        The result has one entry per resource. Unchanged resources can be omitted or reported as `keep`. Raises MachinesError or
        CredentialsError.
        """

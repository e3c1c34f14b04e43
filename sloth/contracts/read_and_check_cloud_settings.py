"""Reads a cloud's settings from the spec (pools, locations, sizes, images and disks) and validates them offline."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from sloth.contracts.provider import Provider
from sloth.contracts.validate_cloud_limits import Limits, check_firewall, check_volumes
from sloth.errors import ConfigError, SlothError
from sloth.model.architecture import AMD64, ARM64
from sloth.model.cloud_plugin_types import PrivateLink
from sloth.model.detect_nftables_bypass import KEEP_FILTER, may_bypass_nftables
from sloth.model.disk_sizes import Sizing
from sloth.model.kubelet_credential_provider import CredentialProvider
from sloth.model.persistent_public_ip_tags import KEEP_ADDRESSES
from sloth.model.spec import ClusterSpec, PoolSpec


@dataclass(frozen=True, kw_only=True)
class Abilities:
    """The features that a cloud supports. A spec that requires an unsupported feature is rejected."""

    balancer: bool = False  # an API load balancer
    dns: bool = False  # can publish the API's hostname in the cloud's DNS service
    volumes: bool = False
    private: bool = False  # servers without a public address that still reach the internet
    spot: bool = False
    several_locations: bool = False  # a single private network can span several locations
    existing: bool = False  # can use an existing network, through the `existing` and `bastion` options
    addresses: bool = False  # can keep a node's public address, through the pool option `keepAddresses`


class CloudSpec(Provider):
    """The part of a cloud plugin that reads and validates the spec."""

    abilities: ClassVar[Abilities]
    example: ClassVar[Mapping[str, str]]  # `size` and `location` for documentation and error hints
    control_plane_size: ClassVar[str] = ""  # a size with 2 CPUs and 4 GB for starter specs, if the example size is larger
    default_image: ClassVar[str] = "debian-12"
    fallback_images: ClassVar[Sequence[str]] = ()  # tried in order if the cloud does not offer the default image
    # Set if the `catalogue` query looks up the requested image IDs, so that sloth can verify that a pinned image still exists.
    finds_image_ids: ClassVar[bool] = False
    role_field: ClassVar[str] = ""  # the pool field that grants cloud permissions to the pool's nodes
    # The metadata service addresses at which pods could obtain the node's cloud credentials, unless the node blocks them.
    token_addresses: ClassVar[Sequence[str]] = ()
    # If False, nodes in an existing network must filter the traffic from other machines in that network themselves.
    filters_private_network: ClassVar[bool] = True
    # The fields of the `existing` option that cannot change once the cluster exists. If this list is not empty, the CIDR in the
    # `network` option can only be widened.
    fixed_existing: ClassVar[Sequence[str]] = ()
    # Set if private nodes in an existing network need a bastion, because no firewall rule can select only the public nodes.
    needs_bastion: ClassVar[bool] = False
    limits: ClassVar[Limits] = Limits()
    sizing: ClassVar[Sizing] = Sizing()
    caution: ClassVar[str] = ""  # a warning that `sloth validate` prints for every spec with a pool at this cloud
    bare_images: ClassVar[str] = ""  # the name prefix of images that lack cloud-init and would ignore the user data
    arm_sizes: ClassVar[str] = ""  # a regular expression that matches the start of arm64 machine type names
    # Set if every location must be a zone. The value is the suffix that turns a region name into an example zone for the error
    # hint. A location that ends with a digit is taken to be a region.
    first_zone: ClassVar[str] = ""
    # Each cloud uses a different /16, so that the networks of a multi-cloud cluster do not overlap.
    default_network: ClassVar[str] = "10.200.0.0/16"
    prefixes: ClassVar[tuple[int, int]] = (1, 32)  # the shortest and longest network prefix length that the cloud accepts
    # The cloud's naming rules. Maps a kind of resource (`server`, `address`, `volume` or `balancer`) to a regular expression that
    # its names must match, and to a description of the rule ("begin with …").
    names: ClassVar[Mapping[str, tuple[str, str]]] = {}

    def networks(self, spec: ClusterSpec) -> Mapping[str, str]:
        """Return the CIDR of the private network, keyed by its path in the spec."""
        return {f"spec.providers.{self.name}.network": self.cidr(spec)}

    def cidr(self, spec: ClusterSpec) -> str:
        """Return the CIDR of the cluster's private network at this cloud."""
        return str(self.options(spec).get("network") or self.default_network)

    def options(self, spec: ClusterSpec) -> Mapping[str, Any]:
        """Return the options in `spec.providers.NAME`."""
        return spec.providers.get(self.name, {})

    def pools(self, spec: ClusterSpec) -> list[PoolSpec]:
        """Return the pools that use this cloud."""
        return [pool for pool in spec.pools if pool.provider == self.name]

    def choices(self, spec: ClusterSpec, pool: PoolSpec, field: str) -> tuple[str, ...]:
        """Return a pool's sizes or locations in order of preference, falling back to the provider's defaults."""
        return words(pool.options.get(field) or self.options(spec).get(field))

    def node_role(self, pool: PoolSpec) -> Any:
        """Return the value of the pool's `role_field`, or None if the pool's nodes have no cloud permissions."""
        return pool.options.get(self.role_field) or None

    def node_rights(self, spec: ClusterSpec, pool: PoolSpec) -> Any:
        """Return all cloud permissions of the pool's nodes: the `node_role`, and any that the options grant to all nodes."""
        return self.node_role(pool)

    def credential_provider(self, spec: ClusterSpec) -> CredentialProvider | None:
        """Return the credential provider that kubelets use to log in to the cloud's registry, if the spec enables it."""
        return None

    def node_groups(self, spec: ClusterSpec, pool: PoolSpec) -> list[str]:
        """List the IDs of the account's own firewalls that apply to the pool's nodes in addition to sloth's firewall."""
        return []

    def private_link(self, spec: ClusterSpec) -> PrivateLink | None:
        """Describe a node's private network interface, if the cloud attaches the interface while the machine boots."""
        return None

    def has_unfiltered_neighbours(self, spec: ClusterSpec) -> bool:
        """Return whether the nodes are in an existing network whose internal traffic the cloud's firewall does not filter."""
        return bool(self.options(spec).get("existing")) and not self.filters_private_network

    def balancer_subnet(self, spec: ClusterSpec) -> str:
        """Return the subnet of the load balancers, or "" if there is no such subnet.

        This subnet may reach NodePorts, although the nodes filter traffic from the rest of an existing network.
        """
        return ""

    def addon_facts(self, spec: ClusterSpec, values: Mapping[str, Any]) -> Mapping[str, str]:
        """Return additional `${cluster.cloud.NAME}` variables for the cloud's addon, given the addon's values."""
        return {}

    def architecture(self, spec: ClusterSpec, pool: PoolSpec) -> str:
        """Infer the pool's CPU architecture from the name of its preferred machine size."""
        first = next(iter(self.choices(spec, pool, "size")), "")
        return ARM64 if self.arm_sizes and re.match(self.arm_sizes, first) else AMD64

    def image(self, spec: ClusterSpec, pool: PoolSpec) -> str:
        """Return the name of the pool's preferred image."""
        return str(pool.options.get("image") or self.options(spec).get("image") or self.default_image)

    def image_choices(self, spec: ClusterSpec, pool: PoolSpec) -> tuple[str, ...]:
        """List a pool's images in order of preference. An image that the spec sets explicitly has no fallbacks."""
        fallbacks = () if self.choices(spec, pool, "image") else self.fallback_images
        return (self.image(spec, pool), *fallbacks)

    def image_region(self, spec: ClusterSpec) -> str:
        """Return the region that image IDs are specific to, or "" if image IDs are valid in all regions."""
        return ""

    def limits_for(self, spec: ClusterSpec) -> Limits:
        """Return the cloud's limits. A cloud can override this method if its limits depend on its options."""
        return self.limits

    def places(self, spec: ClusterSpec) -> tuple[str, ...]:
        """Return the distinct locations that the spec uses at this cloud, starting with the provider's default locations."""
        of_pools = (location for pool in self.pools(spec) for location in self.choices(spec, pool, "location"))
        return tuple(dict.fromkeys([*words(self.options(spec).get("location")), *of_pools]))

    def region(self, location: str) -> str:
        """Return the region of a location, or "" if a network can span any locations.

        A private network covers a single region, so all locations of a cluster must be in the same region.
        """
        return "" if self.abilities.several_locations else location

    def home(self, spec: ClusterSpec) -> str:
        """Return the region that all of the cluster's locations must be in, or "" to use the region of the first location."""
        return ""

    def disks(self, spec: ClusterSpec, existing: Iterable[str] = ()) -> Iterator[tuple[PoolSpec, str, str]]:
        """Yield the pool, node name and `NODE-VOLUME` name for each volume of the planned and `existing` nodes.

        This is for clouds that cannot list volumes. Planned nodes are included because a volume can exist without its server.
        """
        existing = [*existing]
        for pool in self.pools(spec):
            wanted = {f"{pool.name}-{ordinal}" for ordinal in range(1, pool.most + 1)}
            for node in sorted(wanted | {name for name in existing if name.rpartition("-")[0] == pool.name}):
                yield from ((pool, node, f"{node}-{volume['name']}") for volume in pool.options.get("volumes") or ())

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Check that the pools have sizes and locations, can share a network, and use only supported features."""
        problems: list[SlothError] = [problem for pool in self.pools(spec) for problem in self._check_pool_fields(spec, pool)]
        if self.pools(spec):
            problems += check_volumes(self.limits_for(spec), self.pools(spec))
            problems += check_firewall(self.limits_for(spec), self.name, spec.access)
        if any(pool.role == "control-plane" for pool in spec.pools):  # otherwise a managed service runs the nodes
            problems += self._check_network_isolation(spec)
        return [*problems, *self._check_resource_names(spec), *self._check_shared_region(spec), *self._check_network_cidr(spec)]

    def _check_network_isolation(self, spec: ClusterSpec) -> Iterator[ConfigError]:
        """Reject settings that would expose the nodes to other machines in their network, or a node's cloud identity to pods."""
        options = self.options(spec)
        lacks_bastion = self.needs_bastion and options.get("existing") and not options.get("bastion")
        for pool in self.pools(spec):
            if lacks_bastion and pool.options.get("public") is False:
                yield ConfigError(
                    "cloud/not-possible",
                    f"pool {pool.name}: in an existing network at {self.name}, private nodes need a bastion",
                    where=f"spec.pools[{pool.name}].public",
                    hint=f"set spec.providers.{self.name}.bastion",
                )
            has_identity = self.token_addresses and self.node_role(pool)
            if may_bypass_nftables(spec) and (has_identity or self.has_unfiltered_neighbours(spec)):
                field = self.role_field if has_identity else "existing"
                yield ConfigError(
                    "cloud/not-possible",
                    f"pool {pool.name}: `{field}` at {self.name} needs the node's packet filter, which eBPF routing bypasses",
                    where="spec.network",
                    hint=KEEP_FILTER,
                )

    def _check_resource_names(self, spec: ClusterSpec) -> Iterator[ConfigError]:
        """Validate the resource names that sloth derives from the spec, so that the cloud does not reject them during a run."""
        for pool in self.pools(spec):
            node = f"{spec.name}-{pool.name}-{pool.most}"  # the longest node name in the pool
            balanced = pool.role == "control-plane" and spec.kubernetes.load_balancer == "provider"
            locations = self.choices(spec, pool, "location") if balanced else ()
            made = {
                "server": [node],
                "address": [f"{node}-address"],
                "volume": [f"{node}-{volume['name']}" for volume in pool.options.get("volumes") or ()],
                "balancer": [f"{spec.name}-balancer-{location}" for location in locations],
            }
            for kind, (pattern, rule) in self.names.items():
                if bad := next((name for name in made[kind] if not re.fullmatch(pattern, name)), ""):
                    yield ConfigError(
                        "cloud/bad-name",
                        f"{self.name} does not allow the name {bad}: {kind} names {rule}",
                        detail=f"it consists of the cluster's name {spec.name}, the pool's name and the ordinal",
                        where=f"spec.pools[{pool.name}]",
                        hint="rename the cluster or the pool",
                    )

    def _check_shared_region(self, spec: ClusterSpec) -> Iterator[ConfigError]:
        locations = self.places(spec)
        if self.first_zone and (region := next((location for location in locations if location[-1:].isdigit()), "")):
            own = next((pool.name for pool in self.pools(spec) if region in words(pool.options.get("location"))), "")
            yield ConfigError(
                "cloud/network-zone",
                f"{self.name}: a location is a zone, and {region} is none",
                where=f"spec.pools[{own}].location" if own else f"spec.providers.{self.name}.location",
                hint=f"use a zone such as {region}{self.first_zone}",
            )
            return
        regions = [*dict.fromkeys(filter(None, (self.home(spec) if locations else "", *map(self.region, locations))))]
        if len(regions) > 1:
            first = [location for location in locations if self.region(location) == regions[0]] or [f"a location in {regions[0]}"]
            asked = self.options(spec).get("region")
            field = f"; spec.providers.{self.name}.region is {asked}" if asked else ""
            yield ConfigError(
                "cloud/network-zone",
                f"{self.name}: {', '.join(sorted(locations))} cannot share a private network",
                detail=f"they are in {', '.join(regions)}; a network at {self.name} cannot span these{field}",
                where="spec.pools",
                hint=f"use locations of {regions[0]} only: {', '.join(first)}",
            )

    def _check_network_cidr(self, spec: ClusterSpec) -> Iterator[ConfigError]:
        if self.options(spec).get("existing"):
            if not self.options(spec).get("network"):
                yield ConfigError(
                    "cloud/existing-network",
                    f"{self.name}: `existing` needs `network`, which pods, Services and the mesh must not overlap",
                    where=f"spec.providers.{self.name}.existing",
                    hint=f"set spec.providers.{self.name}.network to the CIDR of the existing network",
                )
            return
        shortest, longest = self.prefixes
        if not shortest <= int(self.cidr(spec).rpartition("/")[2]) <= longest:
            yield ConfigError(
                "cloud/network-size",
                f"{self.name}: the network {self.cidr(spec)} is not usable: its prefix must be from {shortest} to {longest}",
                where=f"spec.providers.{self.name}.network",
                hint=f"use a network such as {self.default_network}",
            )

    def _check_pool_fields(self, spec: ClusterSpec, pool: PoolSpec) -> Iterator[ConfigError]:
        where = f"spec.pools[{pool.name}]"
        for field, code in (("size", "cloud/no-size"), ("location", "cloud/no-location")):
            if not self.choices(spec, pool, field):
                text = f"pool {pool.name} has no {field}, and spec.providers.{self.name} has none either"
                yield ConfigError(code, text, where=where, hint=f"add {field}: {self.example[field]}")
        if self.bare_images and self.image(spec, pool).startswith(self.bare_images):
            yield ConfigError(
                "cloud/no-cloud-init",
                f"pool {pool.name}: `{self.image(spec, pool)}` of {self.name} has no cloud-init, which sloth needs",
                where=f"{where}.image",
                hint=f"image: {self.default_image}",
            )
        if pool.options.get(KEEP_ADDRESSES) and pool.options.get("public") is False:
            text = f"pool {pool.name}: nodes with `public: false` have no public address to keep"
            hint = f"remove {KEEP_ADDRESSES} from pool {pool.name}"
            yield ConfigError("cloud/not-possible", text, where=f"{where}.{KEEP_ADDRESSES}", hint=hint)
        requested = {
            KEEP_ADDRESSES: ("addresses", bool(pool.options.get(KEEP_ADDRESSES))),
            "public": ("private", pool.options.get("public") is False),
            "spot": ("spot", bool(pool.options.get("spot"))),
            "volumes": ("volumes", bool(pool.options.get("volumes"))),
        }
        for field, (ability, asked) in requested.items():
            if asked and not getattr(self.abilities, ability):
                yield ConfigError(
                    "cloud/not-possible",
                    f"pool {pool.name}: {self.name} does not support `{field}`",
                    where=f"{where}.{field}",
                    hint=f"remove {field} from pool {pool.name}; `sloth providers show {self.name}` lists what is possible",
                )


def words(value: Any) -> tuple[str, ...]:
    """Convert a string, a list of strings or None to a tuple of strings."""
    return (value,) if isinstance(value, str) and value else tuple(value or ())

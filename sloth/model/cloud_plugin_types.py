"""The input and output of cloud plugins: the servers to declare, the resources found at the cloud, and the catalogue."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any, Literal

from sloth.model.node import Machine
from sloth.model.secret import Secret
from sloth.model.spec import OpenPort

EMPTY: Mapping[str, Any] = MappingProxyType({})
CLUSTER_TAG, NODE_TAG = "sloth:cluster", "sloth:node"
ID_TAG = "sloth:id"
FOREIGN_ID = "-"  # in a survey: the resource has the name that sloth would give it, but not the cluster's tag
LONGEST_WAIT = 1200.0  # seconds for one operation of most plugins; a load balancer takes some clouds ten minutes


@dataclass(frozen=True, kw_only=True)
class Volume:
    """An additional disk of a server."""

    name: str
    size: int  # GiB
    mount: str = ""  # directory on the node; "" = not mounted
    is_growing: bool = False  # `size` is more than the cloud had: sloth is enlarging it


@dataclass(frozen=True, kw_only=True)
class PublicAddress:
    """A public IPv4 address that is a resource of its own, and can therefore outlive a server."""

    token: str  # Pulumi's type token
    id: str
    ip: str
    is_attached: bool
    location: str = ""  # the only location whose servers can use the address; "" = any location of the cluster
    tags: Mapping[str, str] = field(default_factory=lambda: EMPTY)  # in the cloud's format


@dataclass(frozen=True, kw_only=True)
class ServerPlan:
    """One planned server with all its settings. Its name is the name of its node, and never changes."""

    name: str
    pool: str
    role: str  # `control-plane` or `worker`
    size: str  # the cloud's own name of a machine type
    location: str  # where in the cloud: its own name of a location, zone or region
    image: str  # the resolved id
    user_data: Secret = field(default_factory=lambda: Secret(""))  # cloud-config
    public: bool = True  # False: private address only
    spot: bool = False
    volumes: tuple[Volume, ...] = ()
    disk: int = 0  # GiB of the system disk; 0 = as the provider's options say
    is_disk_growing: bool = False  # sloth itself enlarges the system disk
    same_name: bool = False  # it has its node's name at the cloud, by which the controller manager looks for it
    identity: str = ""  # its pool's `role_field` when it was created, at clouds with `token_addresses`
    address: PublicAddress | None = None  # the kept address to use, which the program must not declare


@dataclass(frozen=True, kw_only=True)
class NatRoute:
    """The outgoing route of nodes without a public address, at a cloud without NAT: a public node forwards their traffic."""

    network: str  # CIDR of the private network
    router: str  # the network's own router, to which they send everything
    resolvers: tuple[str, ...]  # that answer them
    forwards: bool = True  # False: the network has a gateway of its own


@dataclass(frozen=True, kw_only=True)
class PrivateLink:
    """The settings of a node's private interface, for clouds whose images may fail to configure that interface."""

    network: str  # CIDR of the private network
    router: str  # through which all of it is reached
    mtu: int
    mac_prefix: str  # how the hardware addresses of private interfaces begin


ANYWHERE = ("0.0.0.0/0", "::/0")


@dataclass(frozen=True, kw_only=True)
class FirewallRule:
    """Incoming traffic that the firewall allows."""

    name: str  # `mesh`, `icmp`, `ssh`, `api`, `tcp-443`: a part of a resource's name
    text: str  # for people
    protocol: str  # `udp`, `icmp`, `tcp`
    sources: tuple[str, ...]  # CIDRs; never empty
    port: int | None = None  # of ICMP there is none

    @property
    def v4(self) -> list[str]:
        """IPv4 sources."""
        return [cidr for cidr in self.sources if ":" not in cidr]

    @property
    def v6(self) -> list[str]:
        """IPv6 sources."""
        return [cidr for cidr in self.sources if ":" in cidr]


@dataclass(frozen=True, kw_only=True)
class CloudPlan:
    """The plan of one Pulumi stack at one cloud. It is a pure function of the spec, the record and the placements."""

    cluster: str
    cluster_id: str = ""  # empty in the plan of a cluster that does not exist yet
    network: str  # CIDR of the cluster's private network there
    options: Mapping[str, Any]  # `spec.providers.NAME`
    servers: tuple[ServerPlan, ...]  # those of this stack, in plan order
    locations: tuple[str, ...] = ()  # of all servers of the cluster there, whichever stack they are in
    ssh_public_key: str = ""
    access_ssh: tuple[str, ...] = ()  # CIDRs that may reach port 22
    access_api: tuple[str, ...] = ()  # CIDRs that may reach port 6443
    open_ports: tuple[OpenPort, ...] = ()  # `spec.access.ports`
    mesh_port: int = 51820  # UDP
    balance: tuple[str, ...] = ()  # names of the servers that an API load balancer shall serve; () = none
    labels: Mapping[str, str] = field(default_factory=lambda: EMPTY)  # `metadata.labels`, copied to every resource
    private: bool = False  # some server of the cluster here has no public address: it needs a way out (NAT)
    ccm: bool = False  # the cloud's controller manager creates load balancers, which must reach NodePorts
    csi: bool = False  # its CSI driver attaches disks to servers, which must stay attached
    # Pool -> value of the cloud's `role_field`, for all stacks. A removed pool is listed until its last node is gone.
    roles: Mapping[str, Any] = field(default_factory=lambda: EMPTY)
    groups: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # pool -> the cloud's `node_groups`; listed as long

    @property
    def existing(self) -> Mapping[str, Any]:
        """The option that names an existing network; empty if sloth creates the network."""
        return self.options.get("existing") or EMPTY

    @property
    def location(self) -> str:
        """The location of shared resources: that of the existing servers, or else the first in the options.

        Servers come first, because another location in the spec must not move their network.
        """
        return next(iter(self.places), "")

    @property
    def places(self) -> tuple[str, ...]:
        """All locations of servers, then those in the options, without duplicates."""
        given = self.options.get("location") or ()
        of_options = (given,) if isinstance(given, str) else given
        return tuple(dict.fromkeys((*self.locations, *(server.location for server in self.servers), *of_options)))

    def firewall_rules(self) -> list[FirewallRule]:
        """Return the rules for the traffic allowed from outside. The cloud's firewall blocks everything else."""
        rules = [
            # From anywhere: nodes at other clouds have addresses that nobody knows yet. WireGuard answers only known keys.
            FirewallRule(name="mesh", text="mesh", protocol="udp", sources=ANYWHERE, port=self.mesh_port),
            FirewallRule(name="icmp", text="ping and path MTU", protocol="icmp", sources=ANYWHERE),
            FirewallRule(name="ssh", text="SSH", protocol="tcp", sources=self.access_ssh, port=22),
            FirewallRule(name="api", text="Kubernetes API", protocol="tcp", sources=self.access_api, port=6443),
        ]
        return [*(rule for rule in rules if rule.sources), *self.port_rules()]

    def port_rules(self) -> list[FirewallRule]:
        """Return the firewall rules for `spec.access.ports`, which are a part of `firewall_rules`."""
        return [
            FirewallRule(
                name=f"{each.protocol}-{each.port}",
                text=f"{each.protocol.upper()} port {each.port}",
                protocol=each.protocol,
                sources=each.sources or ANYWHERE,
                port=each.port,
            )
            for each in self.open_ports
        ]

    def internal_rules(self) -> list[FirewallRule]:
        """Return the rules for the traffic allowed inside the network, for clouds whose firewall filters that too."""
        inside: dict[str, Any] = {"protocol": "tcp", "sources": (self.network,)}
        rules = [FirewallRule(name="jump", text="SSH among nodes", port=22, **inside)] if self.private else []
        return [*rules, *([FirewallRule(name="balancer", text="load balancer", port=6443, **inside)] if self.balance else [])]

    @property
    def forwarder(self) -> str:
        """The node that forwards for private nodes at a cloud without NAT: the first public control-plane node."""
        candidates = [server.name for server in self.servers if server.public and server.role == "control-plane"]
        return candidates[0] if candidates and self.private else ""

    def tags(self, node: str = "") -> dict[str, str]:
        """Tags of a resource: the cluster's, its node's, and the user's labels."""
        own = {CLUSTER_TAG: self.cluster, ID_TAG: self.cluster_id, NODE_TAG: node}
        return {**self.labels, **{key: value for key, value in own.items() if value}}

    def named(self, part: str) -> str:
        """Physical name of a resource: `shop-control-1`, `shop-network`."""
        same = any(server.same_name and server.name == part for server in self.servers)
        return part if same else f"{self.cluster}-{part}"

    def called(self, part: str, field: str = "name") -> dict[str, str]:
        """Return a resource's logical and physical name as SDK keywords. `field` is the cloud's keyword for a name."""
        return {"resource_name": part, field: self.named(part)}


Kind = Literal[
    "server", "network", "subnet", "firewall", "ssh key", "load balancer", "volume", "address", "placement group",
    "interface", "router", "gateway", "record", "group", "resource",
]  # fmt: skip
FREE = ("network", "subnet", "firewall", "ssh key", "placement group", "interface", "record", "group")  # no cloud asks money for


@dataclass(frozen=True, kw_only=True)
class Found:
    """A cloud resource that a survey found by the cluster's name.

    `sloth.model.cloud_resource_ownership` decides which cluster owns it.
    """

    kind: Kind
    id: str
    name: str  # as the cloud shows it
    node: str = ""  # the node that it belongs to
    token: str = ""  # type token of the engine (`hcloud:index/server:Server`), to import it; "" = cannot be imported
    costs: bool | None = None  # money, where the kind does not tell
    machine: Machine | None = None  # of servers
    stays: str = ""  # why the cloud does not delete it, in words that follow its name: "is …"
    cluster_id: str | None = None  # value of its ID_TAG; "" = it lacks the tag; None = it cannot have one, or that is unknown
    parent: str = ""  # id of the network, group or other resource that it is in; without a tag, it has the same owner
    external: bool = False  # sloth did not create it, and neither its name nor its parent shows whose it is
    reusable: bool = False  # it only holds other resources, and may outlive a cluster: the next of that name takes it over
    ambiguous: bool = False  # several have this name, and the cloud does not tell their ids
    protection: str = ""  # how its owner lifts the cloud's protection against deletion, as a command if there is one; "" = none
    address: PublicAddress | None = field(default=None, compare=False)  # of an address, or a server's own if it can be kept

    @property
    def billable(self) -> bool:
        return self.kind not in FREE if self.costs is None else self.costs


def id_among(tags: Iterable[str] | None) -> str:
    """Return the cluster's id among tags of the form `KEY:VALUE`; "" if there is none."""
    prefix = f"{ID_TAG}:"
    return next((tag.removeprefix(prefix) for tag in tags or () if tag.startswith(prefix)), "")


def hardware(*words: str) -> str:
    """Return `arm64` or `amd64` for a cloud's own names of a processor architecture."""
    return "arm64" if any(word.lower() in ("arm", "arm64", "aarch64") for word in words) else "amd64"


def image_for(name: str, architecture: str) -> str:
    """Return an image's key in a catalogue and in sloth.lock: `debian-12` for amd64, or `debian-12+arm64`."""
    return name if architecture == "amd64" else f"{name}+{architecture}"


@dataclass(frozen=True, kw_only=True)
class Size:
    """A machine type."""

    name: str
    cpus: int = 0
    memory: int = 0  # MiB
    architecture: str = "amd64"
    locations: frozenset[str] = frozenset()  # where it can be had now
    prices: Mapping[str, float] = field(default_factory=lambda: EMPTY)  # location -> price per month
    usual_price: float | None = None  # in all other locations, also where it is sold out

    def is_offered(self, location: str) -> bool:
        """Return whether this machine type is available in `location`, as far as the cloud reports."""
        return not self.locations or location in self.locations


@dataclass(frozen=True, kw_only=True)
class PriceList:
    """A cloud's monthly prices for machine types, or the reason why they could not be read."""

    sizes: Mapping[str, Size] = field(default_factory=lambda: EMPTY)
    currency: str = ""
    failure: str = ""  # why it could not be read

    def find(self, size: str, location: str) -> float | None:
        """Return the price of one machine; None if it is unknown, which some lists write as 0."""
        listed = self.sizes.get(size)
        price = listed.prices.get(location, listed.usual_price) if listed else None
        return round(price, 2) if price and 0 < price < float("inf") else None

    def quote(self, size: str, location: str, *, spot: bool = False) -> dict[str, Any]:
        """Return a placement's `price` and `currency` fields, or {} if the price is unknown. No list has spot prices."""
        price = None if spot else self.find(size, location)
        return {} if price is None else {"price": price, "currency": self.currency}


@dataclass(frozen=True, kw_only=True)
class Quota:
    """A limit of the account."""

    what: str  # `servers`, `vCPUs`
    limit: float
    used: float = 0.0
    spot: bool | None = None  # counts spot machines only, or all others; None = all
    sizes: str = ""  # regular expression: only machines of types that begin so


@dataclass(frozen=True, kw_only=True)
class Wanted:
    """The sizes, locations and images that the spec names, for clouds whose full catalogue is too long to read."""

    sizes: tuple[str, ...]
    locations: tuple[str, ...]
    images: tuple[str, ...]

    def architectures(self, sizes: Mapping[str, Size]) -> list[str]:
        """Return the architectures of the wanted sizes that exist in `sizes`, or amd64 if none exists."""
        return sorted({sizes[name].architecture for name in self.sizes if name in sizes}) or ["amd64"]


@dataclass(frozen=True, kw_only=True)
class Catalogue:
    """What the cloud offers to this account. Unknown parts are None or empty, and are not checked."""

    locations: frozenset[str]  # empty = it does not tell
    sizes: Mapping[str, Size] | None  # None = it does not tell; a size that is not in it does not exist
    # Of those that were asked for: `image_for(name, architecture)` -> id; a key `NAME@LOCATION` counts for one location.
    images: Mapping[str, str]
    currency: str = ""
    quotas: tuple[Quota, ...] = ()
    untold: str = ""  # why the account's limits are not known: the cloud's refusal
    listed: PriceList = field(default_factory=PriceList)  # sloth adds it, from the plugin's `prices.py`

    @property
    def prices(self) -> PriceList:
        """The price list, or else the prices that a plugin has put into `sizes`."""
        return self.listed if self.listed.sizes else PriceList(sizes=self.sizes or EMPTY, currency=self.currency)

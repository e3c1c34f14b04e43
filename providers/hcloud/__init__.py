"""The `hcloud` provider, which creates servers in a Hetzner Cloud project."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Network, ip_network
from typing import Any

from sloth.api import (
    Abilities,
    Cloud,
    CloudReader,
    ClusterSpec,
    ConfigError,
    Credential,
    Limits,
    NatRoute,
    PrivateLink,
    Sdk,
    Sizing,
    SlothError,
    not_possible,
)

from .outbound import check_outbound

# All European locations share one network zone, so only the other locations are listed.
_OVERSEAS = {"ash": "us-east", "hil": "us-west", "sin": "ap-southeast"}


class Hcloud(Cloud):
    """Hetzner Cloud."""

    name = "hcloud"
    reads_id = True
    sdk = Sdk(module="pulumi_hcloud", plugin="hcloud", extra="hcloud")
    abilities = Abilities(
        balancer=True, dns=True, volumes=True, private=True, several_locations=True, existing=True, addresses=True
    )
    sizing = Sizing(server="serverType", volume="size")
    fixed_existing = ("network", "subnet")
    needs_bastion = True
    filters_private_network = False
    price_endpoint = ("HCLOUD_ENDPOINT", "")
    default_image = "debian-13"
    fallback_images = ("debian-12", "ubuntu-24.04")
    finds_image_ids = True
    # The limits come from Hetzner's API reference and docs.hetzner.com/cloud/firewalls/overview. sloth's firewall has only
    # inbound rules, which stay below the limit of 50.
    names = {
        "server": (r".{1,63}", "must be valid host names with at most 63 characters"),
        "volume": (r".{1,64}", "have 64 characters at most"),
    }
    prefixes = (8, 24)
    limits = Limits(
        min_volume=10,
        max_volume=10240,
        max_firewall_sources=500,
        max_servers=100,
        balancer_targets=(("lb11", 25), ("lb21", 75), ("lb31", 150)),
    )
    default_network = "10.110.0.0/16"
    arm_sizes = "cax"
    example = {"size": "cx33", "location": "fsn1"}
    control_plane_size = "cx23"
    # Updating `publicNets` would power off the server (hetznercloud/terraform-provider-hcloud, issue 944).
    write_only = {"hcloud:index/server:Server": "publicNets"}
    sealed = {"hcloud:index/server:Server": ("userData",)}
    ssh_keys = {"hcloud:index/sshKey:SshKey": "publicKey"}
    credentials = (Credential("HCLOUD_TOKEN", "token", "API token with read and write access"),)
    fluid = frozenset({"hcloud:index/networkRoute:NetworkRoute"})
    power_on = "hcloud server poweron {id}"
    faults = (
        (r"unauthorized|unable to authenticate|token_readonly|\bforbidden\b", "credentials",
         "export HCLOUD_TOKEN=… (read and write access)"),
        (r"resource_unavailable|placement_error|error during placement", "capacity", ""),
        (r"rate_limit_exceeded", "rate-limit", "wait a few minutes, because the limit is per project and hour; then `sloth up`"),
        (r"resource_in_use|must be (detached|unused)|are attached to it", "in-use", ""),
        # Another action is running on the resource. The Pulumi plugin waits for such actions only in some cases.
        (r"\block(ed)?\b|\bconflict\b", "in-use", "wait a minute, then run the command again"),
        (r"uniqueness_error", "conflict", "another resource in the project has this name: check the console"),
        (r"not_found|not found", "not-found", "sloth providers show hcloud"),
    )  # fmt: skip

    def region(self, location: str) -> str:
        """Return the location's network zone, which all subnets of a network must share (docs.hetzner.com/cloud/networks/faq)."""
        return _OVERSEAS.get(location, "eu-central")

    def way_out(self, spec: ClusterSpec) -> NatRoute:
        """Return the outbound route for private nodes, because Hetzner has no NAT gateway.

        The router is the network's first address, and the resolvers are Hetzner's.
        """
        network = ip_network(self.cidr(spec), strict=False)
        is_own = not self.options(spec).get("existing")
        return NatRoute(network=str(network), router=str(network[1]), resolvers=("185.12.64.1", "185.12.64.2"), forwards=is_own)

    def private_link(self, spec: ClusterSpec) -> PrivateLink:
        """Describe the private interface. The MTU is from Hetzner's network FAQ, and the MAC prefix from hc-utils' udev rule."""
        way = self.way_out(spec)
        return PrivateLink(network=way.network, router=way.router, mtu=1450, mac_prefix="86:00:00:")

    def read_network_problems(self, spec: ClusterSpec, reader: CloudReader) -> list[str]:
        """Check the IP range, subnets and routes of the existing network."""
        return list(self._part("existing").find_problems(self, spec, reader))

    def balancer_subnet(self, spec: ClusterSpec) -> str:
        """Return the subnet into which hcloud-ccm puts load balancers."""
        return str(self.options(spec).get("existing", {}).get("balancerSubnet", ""))

    def addon_facts(self, spec: ClusterSpec, values: Mapping[str, Any]) -> Mapping[str, str]:
        """Return the network name and load balancer subnet for hcloud-ccm."""
        name = self.options(spec).get("existing", {}).get("network", f"{spec.name}-network")
        return {"networkName": name, "balancerSubnet": self.balancer_subnet(spec)}

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Run the common checks and the checks that are specific to Hetzner.

        A load balancer requires an API that is open to everyone. Private nodes require a public control-plane node that forwards
        their traffic.
        """
        problems, control = list(super().check(spec)), [pool for pool in self.pools(spec) if pool.role == "control-plane"]
        balanced = spec.kubernetes.load_balancer == "provider" and bool(control)
        if balanced and "0.0.0.0/0" not in spec.access.api:
            summary = "load balancers of hcloud have no firewall, so spec.access.api would have no effect"
            hint = "set loadBalancer: none, or open the API with spec.access.api: [0.0.0.0/0]"
            problems.append(ConfigError("cloud/open-balancer", summary, where="spec.access.api", hint=hint))
        problems += check_outbound(spec, self.options(spec))
        if self.options(spec).get("existing"):
            return [*problems, *self._check_existing_subnets(spec)]
        hidden = [pool.options.get("public") is False for pool in self.pools(spec)]
        if any(hidden) and all(pool.options.get("public") is False for pool in control):
            summary = "hcloud has no NAT gateway, so private nodes need a public control-plane node there"
            hint = "remove `public: false` from one control-plane pool at hcloud"
            problems.append(ConfigError("cloud/no-forwarder", summary, where="spec.pools", hint=hint))
        return problems

    def _check_existing_subnets(self, spec: ClusterSpec) -> Iterator[SlothError]:
        existing, where = self.options(spec)["existing"], "spec.providers.hcloud.existing"
        for field in ("subnet", "balancerSubnet"):
            if field in existing and not _is_subnet(existing[field], self.cidr(spec)):
                text = f"{existing[field]} is no subnet of {self.cidr(spec)}"
                yield not_possible(f"{where}.{field}", text, f"hcloud network describe '{existing['network']}'")
        if any(each.name == "hcloud-ccm" and each.enabled for each in spec.addons) and not self.balancer_subnet(spec):
            text = "in an existing network, nodes cannot tell the load balancers of hcloud-ccm from their neighbours"
            yield not_possible(where, text, "name a subnet for them in `balancerSubnet`")


def _is_subnet(cidr: str, network: str) -> bool:
    try:
        return IPv4Network(cidr).subnet_of(IPv4Network(network, strict=False))
    except ValueError:
        return False


PLUGIN = Hcloud()

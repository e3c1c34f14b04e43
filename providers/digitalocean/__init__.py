"""The `digitalocean` provider, which creates Droplets in a VPC in a single region."""

from __future__ import annotations

import zlib
from ipaddress import ip_network

from sloth.api import Abilities, Cloud, ClusterSpec, Credential, Limits, Sdk, Sizing

_ENV_NAME = "DIGITALOCEAN_TOKEN"
# The candidate networks for clusters whose spec sets no network: each /22 from 10.151.0.0 to 10.159.255.255.
_CANDIDATE_NETWORKS = [f"10.{number // 64}.{number % 64 * 4}.0/22" for number in range(151 * 64, 160 * 64)]


class DigitalOcean(Cloud):
    """DigitalOcean, one team."""

    name = "digitalocean"
    reads_id = True
    sdk = Sdk(module="pulumi_digitalocean", plugin="digitalocean", extra="digitalocean")
    # VPCs, volumes and load balancers each belong to a single region.
    abilities = Abilities(balancer=True, dns=True, volumes=True, private=True)
    sizing = Sizing(server="size", volume="size")
    price_endpoint = ("DIGITALOCEAN_API_URL", "/v2")
    default_image = "debian-13"
    fallback_images = ("debian-12", "ubuntu-24.04")
    finds_image_ids = True
    limits = Limits(max_volume=16384)  # digitalocean/csi-digitalocean, maximumVolumeSizeInBytes
    default_network = "10.150.0.0/16"
    prefixes = (16, 28)
    names = {"volume": (r"[a-z][a-z0-9-]{0,63}", "must start with a letter and have at most 64 characters")}
    example = {"size": "s-2vcpu-4gb", "location": "fra1"}
    sealed = {"digitalocean:index/droplet:Droplet": ("userData",)}
    ssh_keys = {"digitalocean:index/sshKey:SshKey": "publicKey"}
    credentials = (
        Credential(
            _ENV_NAME,
            "token",
            "API token with the scopes of docs/clouds/digitalocean.md",
            also=("DIGITALOCEAN_ACCESS_TOKEN",),
        ),
    )
    power_on = "doctl compute droplet-action power-on {id} --wait"
    faults = (
        (r"unable to authenticate|\b401\b", "credentials", f"create a token in the control panel, then: export {_ENV_NAME}=…"),
        # A new SSH key takes time to propagate, but the first Droplets need it within a minute.
        (r"invalid key identifiers", "in-use", "sloth up"),
        (r"default vpc", "in-use", "sloth down: the default VPC of a region is kept"),
        (r"overlaps with another vpc", "conflict", "set spec.providers.digitalocean.network to a range that no other VPC uses"),
        (r"nat gateway.*\b403\b|\b403\b.*nat gateway", "credentials",
         "public: false needs VPC NAT gateways: remove it from the pools, or ask DigitalOcean to enable them for the team"),
        (r"\b403\b|not authorized|missing .*scope", "credentials", "create a token as in docs/clouds/digitalocean.md"),
        (r"\b429\b|too many requests|rate limit", "rate-limit", "wait a few minutes: the limit is per token and hour"),
        (r"exceed.*limit|limit.*(exceeded|reached)|quota", "quota",
         "request a higher limit in the control panel, or lower `count`"),
        (r"(size|region).*(not available|unavailable)|out of capacity", "capacity",
         "use a list of sizes in the pool"),
        (r"with members|still attached|attached (to a droplet|volume)|pending event|\b412\b", "in-use", "run the command again"),
        (r"already in use|duplicate name|already exists|\b409\b", "conflict", "delete that resource, or rename the cluster"),
        (r"\b404\b|could not be found|found with name", "not-found", "sloth providers show digitalocean"),
    )  # fmt: skip

    def cidr(self, spec: ClusterSpec) -> str:
        """Return the spec's network, or derive a range from the cluster's name, because a team's VPCs must not overlap.

        A VPC that already exists keeps its range.
        """
        if given := self.options(spec).get("network"):
            return str(given)
        others = [options["network"] for options in spec.providers.values() if options.get("network")]
        own = (spec.network.pods, spec.network.services, spec.mesh.cidr)
        taken = [ip_network(text, strict=False) for text in (*own, *others)]
        first = zlib.crc32(spec.name.encode()) % len(_CANDIDATE_NETWORKS)
        return next(
            text
            for text in _CANDIDATE_NETWORKS[first:] + _CANDIDATE_NETWORKS
            if not any(ip_network(text).overlaps(other) for other in taken)
        )

    def same_account(self, known: str, account: str) -> bool:
        """Compare accounts, but accept an older state that saved only the user, because a user does not identify the team."""
        return known == account or " " not in known


PLUGIN = DigitalOcean()

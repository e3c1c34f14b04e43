"""The `linode` provider, which creates Linodes (Akamai Cloud) in a single region and VPC."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence

from sloth.api import Abilities, Cloud, ClusterSpec, ConfigError, Credential, Limits, PoolSpec, Sdk, Secret, Sizing, SlothError

from .login import Profile, read_profile

_ENV_NAME = "LINODE_TOKEN"
_SCOPES_HINT = "create a token with the scopes in docs/clouds/linode.md"
# The maximum length of a Linode's label. A tag has at most 50 characters, of which the prefixes `sloth:cluster:` and
# `sloth:node:` use 14 and 11.
_MAX_LABEL_LENGTH = 64
_MAX_CLUSTER_NAME, _MAX_NODE_NAME = 36, 39


class Linode(Cloud):
    """Linode, one account."""

    name = "linode"
    reads_id = True
    sdk = Sdk(module="pulumi_linode", plugin="linode", extra="linode")
    # A VPC covers a single region. Private-only servers are unsupported, because a VPC accepts no custom routes and its NAT
    # gateway (in beta) does not support legacy interfaces.
    abilities = Abilities(balancer=True, dns=True, volumes=True)
    sizing = Sizing(server="type", volume="size")
    price_endpoint = ("LINODE_URL", "/v4")
    default_image = "debian-13"
    fallback_images = ("debian-12", "ubuntu-24.04")
    finds_image_ids = True
    limits = Limits(min_volume=10)
    default_network = "10.160.0.0/16"
    example = {"size": "g6-standard-2", "location": "de-fra-2"}
    sealed = {"linode:index/instance:Instance": ("metadatas",)}
    ssh_keys = {}  # each Linode receives the key as text, so there is no key resource
    credentials = (Credential(_ENV_NAME, "token", "Personal access token with the scopes of docs/clouds/linode.md"),)
    starts = {"linode:index/instance:Instance": ("booted", True, False)}
    power_on = "linode-cli linodes boot {id}"
    faults = (
        (r"not currently available in", "capacity", "use a list of sizes in the pool"),  # returned with status 403
        (r"token is not authorized", "credentials", _SCOPES_HINT),  # returned with status 401
        (r"invalid token|\[401\]", "credentials", f"create a token in Cloud Manager, then: export {_ENV_NAME}=…"),
        (r"\[403\]|unauthorized|oauth scope", "credentials", _SCOPES_HINT),
        (r"\[429\]|too many requests|rate limit", "rate-limit", "wait a few minutes: the limit is per account"),
        (
            r"limit.*(reached|exceeded)|exceed.*limit|quota",
            "quota",
            "request a higher limit in a support ticket, or lower `count`",
        ),
        (
            r"(not available|unavailable) in|no capacity|out of stock|\[503\]",
            "capacity",
            "add a size or location to the pool",
        ),
        (r"linode busy|still (in use|attached|assigned)|has (active|attached)", "in-use", "run the command again"),
        (
            r"must be unique|already (exists|in use|taken)|\[409\]",
            "conflict",
            "delete the resource with this name, or rename the cluster",
        ),
        (r"\[404\]|not found", "not-found", "sloth providers show linode"),
    )

    def environment(self, spec: ClusterSpec) -> Mapping[str, Secret | str]:
        """Return the token, and select the beta API if the cluster needs a load balancer in its VPC."""
        beta = {"LINODE_API_VERSION": "v4beta"} if spec.kubernetes.load_balancer == "provider" else {}
        profile = self._find_profile(spec)
        return {**(profile.variables if profile else super().environment(spec)), **beta}

    def name_login(self, spec: ClusterSpec) -> str:
        """Describe the spec field, variable or profile that the token comes from."""
        profile = self._find_profile(spec)
        return profile.title if profile else super().name_login(spec)

    def _find_profile(self, spec: ClusterSpec) -> Profile | None:
        has_token = self.options(spec).get("token") or os.environ.get(_ENV_NAME, "").strip()
        return None if has_token else read_profile()

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Run the common checks, and check that the names fit into Linode's labels and tags."""
        own = [problem for pool in self.pools(spec) for problem in _check_name_lengths(spec, pool)]
        return [*super().check(spec), *own]


def _check_name_lengths(spec: ClusterSpec, pool: PoolSpec) -> Iterator[ConfigError]:
    node = f"{pool.name}-{pool.most}"
    if len(spec.name) > _MAX_CLUSTER_NAME or len(node) > _MAX_NODE_NAME or len(f"{spec.name}-{node}") > _MAX_LABEL_LENGTH:
        yield ConfigError(
            "cloud/long-name",
            f"the names of cluster {spec.name} and node {node} are too long for Linode's labels and tags",
            detail=f"limits: {_MAX_CLUSTER_NAME} characters for the cluster, {_MAX_NODE_NAME} for a node, "
            f"{_MAX_LABEL_LENGTH} for both with a hyphen",
            where=f"spec.pools[{pool.name}]",
            hint="shorten the pool's or the cluster's name",
        )


PLUGIN = Linode()

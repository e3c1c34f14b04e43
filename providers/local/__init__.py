"""The `local` provider, which runs nodes on this machine as Docker containers with systemd, cloud-init and sshd."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from ipaddress import ip_network
from typing import Any

from sloth.api import ClusterSpec, ConfigError, Delivery, Emit, Machines, PoolSpec, Provider, SlothError

from . import isolation, limits, mounts, published
from .docker import Docker
from .engine import check_docker_supported
from .image import NodeImage
from .machines import LocalMachines

_MAX_NODES = 1000  # the capacity of the smallest subnet that sloth chooses automatically
_LOOPBACK = re.compile(r"[/@](localhost|127\.[0-9.]+|\[::1\])(:[0-9]+)?/?$")


class LocalProvider(Provider):
    """Containers on the Docker engine of this machine."""

    name = "local"
    runs_here = True

    def options_schema(self) -> Mapping[str, Any]:
        network = {
            "type": "string",
            "description": "CIDR of the cluster's Docker network. Default: an unused /22 of 172.16.0.0/12.",
            "examples": ["10.213.0.0/22"],
        }
        return {
            "provider": {
                "type": "object",
                "additionalProperties": False,
                "properties": {"network": network, "ports": published.SCHEMA, **isolation.SCHEMA},
            },
            "pool": {"type": "object", "additionalProperties": False, "properties": {**limits.SCHEMA, "mounts": mounts.SCHEMA}},
        }

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        pools = [pool for pool in spec.pools if pool.provider == self.name]
        of_pools = [problem for pool in pools for problem in (*limits.check(pool), *mounts.check(pool))]
        of_options = [*self._check_network(spec), *published.check(spec), *isolation.check(spec)]
        return [*of_options, *of_pools, *(_check_proxy(spec) if pools else ())]

    def _check_network(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Check that the `network` option is valid and has enough addresses for all nodes."""
        count = sum(pool.most for pool in spec.pools if pool.provider == self.name)
        text = self.networks(spec).get("spec.providers.local.network")
        room = _MAX_NODES
        if text is not None:
            try:
                room = ip_network(text).num_addresses - 12
            except ValueError as error:
                return [_invalid_network_error(text, str(error))]
            if ip_network(text).version != 4 or room < 1:
                return [_invalid_network_error(text, "use an IPv4 network with at least 16 addresses")]
        return [_too_many_nodes_error(count, room)] if count > room else []

    def architecture(self, spec: ClusterSpec, pool: PoolSpec) -> str:
        return Docker().architecture()

    def machines(self, spec: ClusterSpec, emit: Emit, delivery: Delivery) -> Machines:
        docker = Docker()
        if len(delivery.by_architecture or ()) > 1:
            delivery = delivery.on(docker.architecture())
        return LocalMachines(spec, emit, NodeImage(docker, emit, delivery), docker)

    def engine_problem(self) -> SlothError | None:
        return check_docker_supported(Docker())

    def work_ahead(self) -> None:
        """Install the node image's packages, which is network-bound work, while the artifacts are being compiled."""
        NodeImage(Docker(), lambda event: None, Delivery()).base()

    def networks(self, spec: ClusterSpec) -> Mapping[str, str]:
        """Return the network if the spec sets it. Otherwise, sloth chooses an unused network."""
        network = spec.providers.get(self.name, {}).get("network")
        return {"spec.providers.local.network": str(network)} if network else {}


def _check_proxy(spec: ClusterSpec) -> Sequence[SlothError]:
    url = spec.network.proxy.url.source if spec.network.proxy else ""
    if not isinstance(url, str) or not _LOOPBACK.search(url):
        return []
    hint = "use an address of this machine that containers reach, such as host.docker.internal with Docker Desktop"
    return [ConfigError("local/proxy-on-loopback", "spec.network.proxy.url: on a local node, that is the node itself", hint=hint)]


def _invalid_network_error(text: str, why: str) -> ConfigError:
    return ConfigError(
        "local/network-option",
        f"spec.providers.local.network: `{text}` is not usable",
        detail=why,
        hint="use a private IPv4 network, such as 10.213.0.0/22",
    )


def _too_many_nodes_error(count: int, room: int) -> ConfigError:
    return ConfigError(
        "local/too-many-nodes",
        f"{count} local nodes need more than {room} addresses",
        hint="set a larger spec.providers.local.network, such as 10.212.0.0/16",
    )


PLUGIN = LocalProvider()

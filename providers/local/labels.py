"""Defines the names and labels of the local provider's Docker resources, and lists a cluster's containers."""

from __future__ import annotations

from dataclasses import dataclass

from .docker import Docker

CLUSTER, NODE, BALANCER = "sloth.cluster", "sloth.node", "sloth.balancer"
# Everything a later run must know is on the container itself, so that one `docker ps` answers all questions.
ROLE, POOL, ADDRESS, SSH, API, IMAGE, MODE, CGROUP = (
    "sloth.role", "sloth.pool", "sloth.address", "sloth.ssh", "sloth.api", "sloth.image", "sloth.mode", "sloth.cgroup",
)  # fmt: skip
HTTP, HTTPS, CPU_SHARE, PROXY_MODE = "sloth.http", "sloth.https", "sloth.cpu-share", "sloth.proxy-mode"
MOUNTS, PUBLISHED, DIGEST = "sloth.mounts", "sloth.published", "sloth.digest"
REQUESTED = "sloth.requested"
EPHEMERAL_STORAGE = "sloth.ephemeral-storage"
REMOVING_STATES = ("dead", "removing")  # states of containers that Docker has begun to remove and that never start again


@dataclass(frozen=True, kw_only=True)
class Container:
    """A cluster's container, read from its labels."""

    id: str
    state: str  # `created`, `running`, `paused`, `exited`, `dead`, …
    cluster: str = ""
    node: str = ""  # "" for one that forwards to nodes
    balancer: str = ""  # its name: `api`, `ingress` or `ports`
    role: str = ""
    pool: str = ""
    address: str = ""  # on the cluster's network
    networks: str = ""  # names, with commas between them
    ssh: int = 0  # port on 127.0.0.1; 0 = none
    api: int = 0
    http: int = 0  # the cluster's ingress
    https: int = 0
    image: str = ""  # key of the node image
    image_ref: str = ""  # its tag, or its id once the tag is removed
    mode: str = ""  # `privileged` or `capabilities`
    proxy_mode: str = ""  # of kube-proxy; "" = made by a version that knew only nftables
    cgroup: str = ""  # `1` or `2`, the engine's when this was made
    cpu_share: int = 0  # 0 = made by a version without shares
    ephemeral_storage: int = 0  # 1 = its kubelet offers it. Older nodes do not begin to enforce the limits of running pods
    mounts: str = ""  # JSON: mounts.py
    published: str = ""  # JSON: published.py
    requested: str = ""  # JSON, likewise: the port that is not in the spec
    digest: str = ""  # of its configuration

    @property
    def name(self) -> str:
        return container_name(self.cluster, self.node or self.balancer)

    @property
    def ports(self) -> tuple[int, ...]:
        """The container's ports on 127.0.0.1."""
        return tuple(filter(None, (self.ssh, self.api, self.http, self.https)))


def container_name(cluster: str, node: str) -> str:
    """Return the name of a node's container. Forwarding containers use `api`, `ingress` and `ports`, which no node is named."""
    return f"sloth-{cluster}-{node}"


def list_containers(docker: Docker, label: str) -> list[Container]:
    """List all containers with `label` (`key` or `key=value`), sorted by name, in one Docker call."""
    fields = {"cluster": CLUSTER, "node": NODE, "balancer": BALANCER, "role": ROLE, "address": ADDRESS}
    fields |= {"image": IMAGE, "cgroup": CGROUP, "mode": MODE, "proxy_mode": PROXY_MODE}
    fields |= {"pool": POOL, "mounts": MOUNTS, "published": PUBLISHED, "requested": REQUESTED, "digest": DIGEST}
    numeric = {"ssh": SSH, "api": API, "http": HTTP, "https": HTTPS, "cpu_share": CPU_SHARE}
    numeric["ephemeral_storage"] = EPHEMERAL_STORAGE
    rows = docker.rows(
        "ps",
        "--all",
        "--no-trunc",
        "--filter",
        f"label={label}",
        id=".ID",
        state=".State",
        image_ref=".Image",
        networks=".Networks",
        **{key: f'(.Label "{name}")' for key, name in {**fields, **numeric}.items()},
    )
    numbers = [{key: int(row[key] or 0) for key in numeric} for row in rows]
    found = [Container(**{**row, **number}) for row, number in zip(rows, numbers, strict=True)]
    return sorted(found, key=lambda container: container.name)

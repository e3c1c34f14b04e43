"""Checks a cluster's basic health with three API requests. `sloth health` checks much more."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.errors import KubernetesError, SlothError
from sloth.kube import ApiError, AsyncClient
from sloth.kube.request import Request
from sloth.kube.workloads.object_health import is_node_ready
from sloth.model.text_formatting import pluralize


@dataclass(frozen=True)
class NodeHealth:
    """The readiness of one node, and whether the node is cordoned."""

    name: str
    ready: bool
    cordoned: bool = False


@dataclass(frozen=True)
class Health:
    """The result of a health check. `error` is set if the API cannot be used.

    `nodes` is None in that case, and for a user who may not list nodes.
    """

    version: str = ""
    nodes: tuple[NodeHealth, ...] | None = None
    error: SlothError | None = None

    @property
    def healthy(self) -> bool:
        """Whether the API server and every visible node are ready."""
        return self.error is None and all(node.ready for node in self.nodes or ())

    @property
    def summary(self) -> str:
        """A short description of the health, such as `healthy` or `work-1 is not ready`."""
        if self.error:
            return self.error.summary
        sick = [node.name for node in self.nodes or () if not node.ready]
        if len(sick) > 1:
            return f"{len(sick)} of {pluralize(len(self.nodes or ()), 'node')} are not ready"
        return f"{sick[0]} is not ready" if sick else "healthy"


async def read_health(client: AsyncClient) -> Health:
    """Read the cluster's version and the readiness of its API server and nodes.

    Raises SlothError if the API server is unreachable, is not ready, or rejects the credentials.
    """
    version = await client.version()
    answer = await client.send(Request("GET", "/readyz", what="get /readyz"))
    if answer.status >= 500:
        failed = [line for line in answer.body.decode("utf-8", "replace").splitlines() if line.startswith("[-]")]
        raise KubernetesError(
            "kubernetes/not-ready", "the API server is not ready", detail="\n".join(failed), hint="sloth health"
        )
    try:
        nodes = await _read_nodes(client)
    except ApiError as error:
        if error.status != 403:
            raise
        nodes = None
    return Health(str(version.get("gitVersion", "")), nodes)


async def _read_nodes(client: AsyncClient) -> tuple[NodeHealth, ...]:
    return tuple(
        NodeHealth(
            node["metadata"]["name"],
            is_node_ready(node),
            bool((node.get("spec") or {}).get("unschedulable")),
        )
        for node in await client.list("nodes")
    )

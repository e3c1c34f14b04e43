"""Uncordons nodes after a failure, because their evicted pods may not fit on any other node."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any, TypeVar

from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Script
from sloth.model.phase_and_request_types import Each, PhaseRequest, Say
from sloth.model.text_formatting import format_short_list
from sloth.node_setup.kubectl.api_and_node_readiness import check_node_alive
from sloth.node_setup.kubectl.uncordon import uncordon_nodes

T = TypeVar("T")


def uncordon_on_failure(
    part: Generator[PhaseRequest, Any, T], names: Sequence[str], server: Node, cluster: Cluster, *, kubectl: str, why: str
) -> Generator[PhaseRequest, Any, T]:
    """Run part of a phase. If it fails, uncordon the Ready nodes that were cordoned for `why`, and re-raise the error."""
    try:
        return (yield from part)
    except Interrupted:
        raise
    except (SlothError, ManyErrors):
        title = f"put {format_short_list(names)} back into service"
        answers = yield Each(title=title, scripts={server.name: uncordon_ready_nodes(names, cluster, kubectl, why)}, gather=True)
        if isinstance(failure := answers[server.name], SlothError | ManyErrors):
            yield Say(text=f"{format_short_list(names)} may still be cordoned: {flat([failure])[0].summary}", warning=True)
        raise


def uncordon_ready_nodes(names: Sequence[str], cluster: Cluster, kubectl: str, why: str) -> Script[None]:
    """Uncordon the Ready nodes that were cordoned for `why`.

    A node that is not Ready keeps its annotation, which tells the next run to finish the work on that node.
    """
    ready = []
    for name in names:
        is_alive = yield from check_node_alive(name, cluster, kubectl, ready=True)
        if is_alive:
            ready.append(name)
    if ready:
        yield from uncordon_nodes(ready, kubectl, why)

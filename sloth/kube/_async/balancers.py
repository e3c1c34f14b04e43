"""Takes a node out of the load balancers of Services for its drain."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.kube.faults import ApiError
from sloth.kube.tasks import sleep
from sloth.kube.workloads import balancer_targets as targets
from sloth.kube.workloads.drain_rules import Rules, Say
from sloth.kube.workloads.typed_view_base import Map
from sloth.model.node import BY_DRAIN, NO_BALANCERS_LABEL
from sloth.model.progress_event_types import Activity

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore

# Kubernetes does not show a balancer's targets, so there is nothing to watch.
_JOIN_SECONDS = 30  # for a target that has just returned to pass its health checks
_LEAVE_SECONDS = 15  # for the controller to tell the cloud, and for requests under way
_PAUSE_STEP = 3
_FEW_TARGETS = 3  # so few may all have just returned


async def leave_balancers(client: AsyncCore, name: str, rules: Rules, say: Say) -> bool:
    """Exclude a cordoned node from all load balancers. Raises ApiError.

    Returns False if the node is kept because it is the last target of a load balancer.
    """
    if rules.dry_run or rules.labels:  # with a selector, the node keeps serving
        return True
    try:
        return await _leave(client, name, say, is_dead=rules.dead)
    except ApiError as error:
        if error.code != "kube/forbidden":
            raise
        # The permissions for `kubectl drain` are enough to drain.
        say(f"Warning: load balancers may still send traffic to {name}: {error.summary}")
        return True


async def _leave(client: AsyncCore, name: str, say: Say, *, is_dead: bool) -> bool:
    services = [each for each in await client.list("services", "*") if targets.list_addresses(each)]
    if not services:
        return True
    nodes = await client.list("nodes")
    for node in nodes:
        if targets.get_exclusion_label(node) == BY_DRAIN and not targets.is_cordoned(node):  # after `kubectl uncordon`
            await _set_exclusion(client, node["metadata"]["name"], None)
    external = targets.list_external_services(services, nodes)
    if not external or targets.get_exclusion_label(await client.get("nodes", name)) is not None:
        return True
    others = await _count_other_targets(client, name, external)
    if 0 < others <= _FEW_TARGETS and not is_dead:
        say(Activity(f"waiting {_JOIN_SECONDS} s for the load balancers to check their other targets"))
        await _pause(client, name, _JOIN_SECONDS)
        others = await _count_other_targets(client, name, external)
    if not others:
        return False
    await _set_exclusion(client, name, BY_DRAIN)
    say(f"{name} leaves the load balancers until sloth uncordons it")
    if not is_dead:
        await _pause(client, name, _LEAVE_SECONDS)
    return True


async def _count_other_targets(client: AsyncCore, name: str, services: Sequence[Map]) -> int:
    """Return the fewest working targets that one of the node's load balancers would keep."""
    # Cordoned nodes do not count, so drains that run side by side cannot rely on each other.
    others = {node["metadata"]["name"] for node in await client.list("nodes") if targets.can_take_traffic(node)}
    counts = [len(others)]
    for service in services:
        if service["spec"].get("externalTrafficPolicy") == "Local":
            meta = service["metadata"]
            slices = await client.list("endpointslices", meta["namespace"], labels=f"kubernetes.io/service-name={meta['name']}")
            serving = targets.list_serving_nodes(slices)
            if name in serving:
                counts.append(len(serving & others))
    return min(counts)


async def _pause(client: AsyncCore, name: str, seconds: int) -> None:
    for _ in range(0, seconds, _PAUSE_STEP):
        await sleep(_PAUSE_STEP)
        await client.get("nodes", name)  # a run notices Ctrl-C only at a request


async def _set_exclusion(client: AsyncCore, name: str, value: str | None) -> None:
    await client.patch("nodes", name, {"metadata": {"labels": {NO_BALANCERS_LABEL: value}}})

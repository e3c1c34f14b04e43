"""Describes how a cordon, drain or reboot affects pods.

In clusters that sloth did not create, this module also cordons and drains nodes through the Kubernetes API.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from sloth.analytics.drain_outages import KINDS, build_lean_snapshot, predict_outages
from sloth.analytics.find_pods_pending_after_drain import MAX_POLLS, POLL_INTERVAL, UNSCHEDULED, find_pending_pods
from sloth.errors import ConnectError
from sloth.fleet.changes.draft import Outcome
from sloth.fleet.plans.allowed_operations import Values
from sloth.fleet.plans.planned_change import Part
from sloth.kube import ApiError, AsyncClient
from sloth.kube.losses import Write, find_all_losses
from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.balancer_targets import get_exclusion_label
from sloth.kube.workloads.disruption_budgets import allowed
from sloth.kube.workloads.object_relations import controller, selects
from sloth.kube.workloads.revisions import HASH
from sloth.kube.workloads.triage import Allow, triage
from sloth.model.node import BY_DRAIN
from sloth.model.predicted_outage_types import Outages, Pending, list_drain_steps

BY_API = ("nodes-cordon", "nodes-uncordon", "nodes-drain")


async def describe_maintenance(client: AsyncClient, verb: str, values: Values) -> Part:
    """Describe the changes and risks of cordoning, uncordoning, draining or rebooting nodes. Raises SlothError."""
    lines, risks, marks = [], [f"the disruption budget {name} is overruled" for name in values.force_budgets], []
    for name in dict.fromkeys(values.nodes):
        if verb == "nodes-reboot":
            lines.append(f"Node {name}: drain, reboot, uncordon")
        try:
            node = await client.get("nodes", name)
        except ConnectError:
            if verb != "nodes-reboot":
                lines.append(f"Node {name}: {verb.removeprefix('nodes-')}")
            if verb in ("nodes-drain", "nodes-reboot"):
                risks.append(f"Node {name}: the API does not respond here, so what its pods lose is unknown")
            continue  # sloth's commands work over SSH
        cordoned, wanted = bool(node["spec"].get("unschedulable")), verb != "nodes-uncordon"
        marks.append(node["metadata"]["uid"])
        if cordoned != wanted and verb != "nodes-reboot":
            lines.append(f"Node {name}: spec.unschedulable {str(cordoned).lower()} → {str(wanted).lower()}")
        if not wanted and get_exclusion_label(node) == BY_DRAIN:
            lines.append(f"Node {name}: return to the load balancers")
        if verb in ("nodes-drain", "nodes-reboot"):
            pods = triage(await client.list("pods", "*", fields=f"spec.nodeName={name}"), Allow(empty_dirs=True))
            running = [pod for pod in pods.evict if pod["status"].get("phase") not in ("Succeeded", "Failed")]
            lines += sorted({f"Node {name}: evict the pods of {_describe_pod_owner(pod)}" for pod in running})
            if pods.refused and cordoned and not running:  # without a line, the node would seem to be empty
                lines.append(f"Node {name}: try to drain")
            found = await client.run(find_all_losses([Write("delete", pod, drains=True) for pod in pods.evict]))
            risks += sorted(loss.text for losses in found for loss in losses)
            risks += [f"Pod {format_object_key(pod)} stops the drain: {why}" for pod, why in pods.refused]
            risks += await _describe_blocking_budgets(client, running, values.force_budgets)
    drains = verb in ("nodes-drain", "nodes-reboot")
    outages = await _predict_drain_outages(client, values, reboots=verb == "nodes-reboot") if drains else Outages()
    risks = list(dict.fromkeys([*outages.lines, *risks]))
    return Part(lines=lines, risks=risks, marks=[*marks, *lines], find_pending=partial(_describe_pending_pods, client, outages))


async def _describe_pending_pods(client: AsyncClient, outages: Outages) -> list[str]:
    pending = Pending()
    for attempt in range(MAX_POLLS if outages.evicted or outages.unknown else 0):
        await asyncio.sleep(POLL_INTERVAL if attempt else 0)
        try:
            pending, is_settled = find_pending_pods(await client.list("pods", "*", fields=UNSCHEDULED), outages)
        except (ApiError, ConnectError) as error:  # the drain itself is done
            return Pending(unknown=error.summary).lines
        if is_settled:
            break
    return pending.lines


async def _predict_drain_outages(client: AsyncClient, values: Values, *, reboots: bool) -> Outages:
    try:
        objects = {kind: await client.list(kind, "*") for kind in KINDS}
    except (ApiError, ConnectError) as error:
        return Outages(unknown=error.summary)
    steps = list_drain_steps(values.nodes, values.force_budgets, reboots=reboots)
    return await asyncio.to_thread(lambda: predict_outages(build_lean_snapshot(objects), steps))


async def plan_maintenance_by_api(client: AsyncClient, verb: str, values: Values) -> Part:
    """Plan a cordon, uncordon or drain that goes through the Kubernetes API. Raises SlothError."""

    async def carry_out(client: AsyncClient, done: Sequence[Outcome]) -> None:
        if verb == "nodes-drain":
            await client.drain(*values.nodes, lose_empty_dirs=True, budgets=values.force_budgets)
        else:
            for name in values.nodes:
                await (client.cordon(name) if verb == "nodes-cordon" else client.uncordon(name))

    for name in values.nodes:  # shows whether the user may
        await client.patch("nodes", name, {}, dry_run=True)
    return replace(await describe_maintenance(client, verb, values), carry_out=carry_out)


def _describe_pod_owner(pod: Object) -> str:
    owner = controller(pod) or {"kind": "Pod", "name": pod["metadata"]["name"]}
    kind, name = owner["kind"], owner["name"]
    if kind == "ReplicaSet" and (suffix := (pod["metadata"].get("labels") or {}).get(HASH)):
        kind, name = "Deployment", name.removesuffix(f"-{suffix}")
    return f"{kind} {pod['metadata']['namespace']}/{name}"


async def _describe_blocking_budgets(client: AsyncClient, pods: Sequence[Object], overruled: Sequence[str]) -> list[str]:
    try:
        budgets = await client.list("poddisruptionbudgets", "*")
    except ApiError:
        return []
    return [
        f"the disruption budget {format_object_key(each)} allows no eviction now, so the drain waits for it"
        for each in budgets
        if not allowed(each) and format_object_key(each) not in overruled
        if any(
            pod["metadata"]["namespace"] == each["metadata"]["namespace"]
            and selects(each["spec"].get("selector"), pod["metadata"].get("labels") or {})
            for pod in pods
        )
    ]

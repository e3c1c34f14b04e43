"""Tests the node pairs of a Tailscale mesh with full-size packets, and reports what is missing in the tailnet."""

from __future__ import annotations

import json
from collections.abc import Collection, Generator, Mapping
from typing import Any

from sloth.errors import ConfigError, ConnectError, StepError
from sloth.mesh.tailscale import node_steps
from sloth.mesh.tailscale.parse_tailnet_status import is_logged_in, is_same_server, read_peers
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRequest
from sloth.model.spec import ClusterSpec

_MAX_LISTED_PAIRS = 20  # the maximum number of pairs listed in an error


def check_tailnet(cluster: Cluster, names: Collection[str], *, among: Collection[str]) -> Generator[PhaseRequest, Any, None]:
    """Test the connections between the nodes in `names` and the nodes in `among`, from both ends. Raises ConnectError."""
    every = sorted(among) if len(among) < len(cluster.nodes) else []
    scripts = {
        x: probe_tailnet_peers(x, every if x in names else sorted(names), len(cluster.nodes))
        for x in among
        if names and len(among) > 1
    }
    raise_tailnet_problems(cluster, (yield Each(title="test the mesh", scripts=scripts)))


def probe_tailnet_peers(name: str, only: list[str], nodes: int) -> Script[Facts]:
    """Test the connections from a node to the peers in `only`, or to all peers if the list is empty."""
    run, hint = " ".join([node_steps.SCRIPT, "check", *only]), f"sloth ssh {name} -- {node_steps.SCRIPT} check"
    result = yield from run_step(Do(title="test mesh peers", run=run, timeout=(nodes // 64 + 2) * 45.0, hint=hint))
    return Facts.parse(result.out)


def raise_tailnet_problems(cluster: Cluster, facts: Mapping[str, Facts]) -> None:
    """Raise an error for the first problem that the output of `sloth-tailnet check` shows."""
    policy = f"the tailnet's policy must contain:\n{json.dumps(node_steps.build_required_policy(cluster.spec))}"
    if rivals := [f"{name}: {rival}" for name, fact in facts.items() if (rival := fact.get("tailnet.rival"))]:
        raise ConnectError(
            "mesh/routes-taken",
            "other devices of the tailnet serve the addresses of nodes",
            detail="\n".join(rivals),
            hint="delete these devices if their machines are gone; another cluster needs its own mesh and pod ranges",
        )
    seen = sorted((name, other, peer.verdict) for name, fact in facts.items() for other, peer in read_peers(fact).items())
    unrouted = {other for _, other, verdict in seen if verdict == "no-route"}
    if routes := [f"{x.name}: {x.mesh_address}/32, {x.lease.pod_cidr}" for x in cluster.nodes if x.name in unrouted]:
        raise ConnectError(
            "mesh/routes-unapproved",
            "the routes of some nodes are not approved, or the tailnet's policy hides them from other nodes",
            detail="\n".join([*routes, policy]),
            hint="approve these routes and complete the policy, then run `sloth up`",
        )
    if failed := [(name, "gets no response from", other) for name, other, verdict in seen if verdict != "ok"]:
        raise ConnectError(
            "mesh/tailnet-silent",
            "nodes cannot reach each other in the tailnet",
            detail="\n".join([*map(" ".join, failed[:_MAX_LISTED_PAIRS]), policy]),
            hint=f"sloth ssh {failed[0][0]} -- {node_steps.SCRIPT} tailscale status",
        )


def refuse_unusable_login(node: Node, fact: Facts, spec: ClusterSpec) -> None:
    """Raise StepError or ConfigError if the node's Tailscale login is unusable.

    sloth neither replaces an existing login nor starts a service that the host's owner has stopped.
    """
    wanted, state = spec.mesh.tailscale, fact.get("tailnet.state")
    if is_logged_in(fact) and not is_same_server(server := fact.get("tailnet.server"), wanted.server):
        theirs = fact.get("tailnet.daemon") == "host"
        raise ConfigError(
            "mesh/other-tailnet",
            f"{node.name} is logged in at {server}, not at {wanted.server}",
            where="spec.mesh.tailscale.server",
            hint=f"set it to {server}, or " + ("log the host out" if theirs else "change to `kind: wireguard` first"),
        )
    if state in ("", "Stopped", "NeedsMachineAuth"):
        why = {"": "does not respond", "Stopped": "is switched off", "NeedsMachineAuth": "waits for an administrator's approval"}
        command = {"": "systemctl status tailscaled sloth-tailscaled", "Stopped": f"{node_steps.SCRIPT} tailscale up"}
        hint = f"sloth ssh {node.name} -- {command[state]}" if state in command else "approve the device, then run `sloth up`"
        raise StepError("mesh/tailscale-down", f"{node.name}: Tailscale {why[state]}", where=node.name, hint=hint)
    if not is_logged_in(fact) and not wanted.auth_key:
        raise ConfigError(
            "mesh/no-auth-key",
            f"{node.name} is not logged in to the tailnet, and the spec has no key for it",
            where="spec.mesh.tailscale",
            hint="add `authKey: {env: TS_AUTHKEY}`",
        )

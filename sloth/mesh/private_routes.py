"""Moves node pairs off a private network that the spec no longer gives them. Pure functions."""

from __future__ import annotations

from shlex import quote

from sloth.mesh.render_wireguard_config import MeshView
from sloth.mesh.routes import list_direct_endpoints, private_endpoint
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do

_ATTEMPTS = 20


def leave_private_routes(node: Node, view: MeshView, facts: Facts) -> Do | None:
    """Return the step that moves the node's peers off their former private routes, or None if no such route was removed.

    New peer files are not enough: WireGuard replies to the source of the last packet, so one packet on the old route moves a busy
    pair back to that route. The pair would then lose its connection when the private network is shut down.
    """
    former_ways = facts.below("mesh.private_way.")
    if not former_ways:
        return None
    moves = []
    for peer in view.nodes:
        former = former_ways.get(peer.name)
        if not former or private_endpoint(peer, seen_from=node, port=view.port):  # the watcher leads a pair to a new private way
            continue
        ways = list_direct_endpoints(peer, seen_from=node, port=view.port)
        if ways and former not in ways:
            moves.append(" ".join(["move", *map(quote, (view.keys[peer.name], former, ways[0], peer.mesh_address))]))
    if not moves:
        return None
    interface = view.layout.interface
    script = f"""move() {{
  calm=0
  for _ in $(seq {_ATTEMPTS}); do
    if wg show {interface} endpoints | tr '\\t' ' ' | grep -qxF "$1 $2"; then
      calm=0
      WG_ENDPOINT_RESOLUTION_RETRIES=0 wg set {interface} peer "$1" endpoint "$3" || return 0
      ping -n -q -c 1 -W 1 "$4" >/dev/null 2>&1
    else
      calm=$((calm + 1))
      [ "$calm" -lt 3 ] || return 0
    fi
    sleep 0.3
  done
}}
{" & ".join(moves)} & wait"""
    return Do(title="leave the private network", run=script, hint="sloth mesh status")

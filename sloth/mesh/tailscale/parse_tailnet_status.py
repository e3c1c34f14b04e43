"""Parses the output of `sloth-tailnet state` about a node and its peers."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from sloth.model.node_inspection_facts import Facts

_OFFICIAL_SERVERS = ("https://controlplane.tailscale.com", "https://login.tailscale.com")  # ipn.IsLoginServerSynonym


@dataclass(frozen=True, kw_only=True)
class Peer:
    """One node's view of another."""

    verdict: str  # ok, silent, or no-route
    milliseconds: float | None
    relay: str  # `DERP REGION`; "" on a direct way
    handshake: int | None  # seconds ago


def read_peers(fact: Facts) -> dict[str, Peer]:
    """The peers that the node has pinged."""
    rows = {name: [word.strip() for word in text.split()] for name, text in fact.below("tailnet.peer.").items()}
    return {
        name: _parse_peer(fact, *["" if word == "-" else word for word in row]) for name, row in rows.items() if len(row) == 5
    }


def _parse_peer(fact: Facts, verdict: str, milliseconds: str, *way: str) -> Peer:
    endpoint, relay, handshake = way
    never = not handshake or handshake.startswith("0001")  # Go's zero time
    age = None if never else max(0, int(fact.get("tailnet.now")) - int(datetime.fromisoformat(handshake).timestamp()))
    round_trip = float(milliseconds) if milliseconds else None
    return Peer(verdict=verdict, milliseconds=round_trip, relay="" if endpoint else f"DERP {relay}".strip(), handshake=age)


def find_unrouted_nodes(facts: Iterable[Facts]) -> set[str]:
    """Return the names of the nodes whose routes are missing on any node where Tailscale is running."""
    running = (fact for fact in facts if fact.get("tailnet.state") == "Running")
    return {name for fact in running for name, peer in read_peers(fact).items() if peer.verdict == "no-route"}


def is_carrying_traffic(fact: Facts) -> bool:
    """Whether Tailscale, not WireGuard, carries the node's traffic."""
    return fact.get("tailnet.mode") in ("on", "handover")


def is_logged_in(fact: Facts) -> bool:
    return fact.get("tailnet.state") not in ("", "NeedsLogin") and bool(fact.get("tailnet.server"))


def is_same_server(one: str, other: str) -> bool:
    one, other = (each.rstrip("/").lower() for each in (one, other))
    return one == other or (one in _OFFICIAL_SERVERS and other in _OFFICIAL_SERVERS)

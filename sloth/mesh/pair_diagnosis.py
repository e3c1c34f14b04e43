"""Parses the nodes' reports about peers (`sloth-mesh check`), and diagnoses a pair from both ends."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

from sloth.errors import ConnectError, SlothError
from sloth.mesh.routes import bracket_ipv6, is_dns_endpoint

Verdict = Literal["ok", "small", "silent"]  # `small`: only small packets get through


@dataclass(frozen=True, kw_only=True)
class Seen:
    """One peer as seen by a node during the test. Counters cover only that time."""

    verdict: Verdict
    largest: int = 0  # bytes; the largest size that got through, of `small`
    handshake: str = "never"  # seconds since the latest one
    received: int = 0  # bytes
    sent: int = 0  # bytes
    endpoint: str = "none"

    @property
    def words(self) -> str:
        """The evidence for an error's detail."""
        age = "no handshake yet" if self.handshake == "never" else f"last handshake {self.handshake} s ago"
        return f"{age}; {self.sent} bytes sent to {self.endpoint}, {self.received} received during the test"


@dataclass(frozen=True, kw_only=True)
class Report:
    """One node's report on the connectivity to its peers."""

    public_key: str = ""
    peers: Mapping[str, Seen] = field(default_factory=dict)
    relays: Mapping[str, str] = field(default_factory=dict)  # peer -> the relay that carries its packets
    whole: bool = False


@dataclass(frozen=True, kw_only=True)
class PairEnd:
    """One node of a pair, with its test result for the other node (`seen` is None if not tested)."""

    name: str
    key: str  # the public key that its peers were given
    reachable: str  # the address that the other end was given for it; "" = none
    report: Report
    seen: Seen | None


def parse_check_report(text: str) -> Report:
    """Parse the output of `sloth-mesh check`. Skips other lines."""
    key, whole, peers, relays = "", False, {}, {}
    for line in text.splitlines():
        match line.split():
            case ["self", key, *_]:
                pass
            case ["peer", name, "ok"]:
                peers[name] = Seen(verdict="ok")
            case ["peer", name, ("small" | "silent") as verdict, largest, age, received, sent, endpoint]:
                peers[name] = Seen(
                    verdict=verdict,
                    largest=int(largest),
                    handshake=age,
                    received=int(received),
                    sent=int(sent),
                    endpoint=endpoint,
                )
            case ["relay", name, relay]:
                relays[name] = relay
            case ["end"]:
                whole = True
    return Report(public_key=key, peers=peers, relays=relays, whole=whole)


def unreachable_pair_error(one: PairEnd, other: PairEnd, *, port: int, note: str = "") -> SlothError:
    """Return the error for a pair in which at least one end got no full-size response.

    `note` is added to the detail if the pair is unreachable even for small packets.
    """
    cause, hint = _diagnose_pair(one, other, port)
    ends = ((one, other), (other, one))
    evidence = [f"{end.name} of {peer.name}: {end.seen.words}" for end, peer in ends if end.seen and end.seen.verdict != "ok"]
    fine = [f"{end.name} of {peer.name}: responds" for end, peer in ends if end.seen and end.seen.verdict == "ok"]
    if note and not any(end.seen and end.seen.verdict == "small" for end in (one, other)):
        fine.append(note)
    return ConnectError(
        "mesh/pair-unreachable",
        f"{one.name} and {other.name} cannot reach each other in the mesh: {cause}",
        detail="\n".join([*evidence, *fine]),
        where=f"{one.name} {other.name}",
        hint=hint,
    )


def _diagnose_pair(one: PairEnd, other: PairEnd, port: int) -> tuple[str, str]:
    for end in (one, other):
        if end.report.public_key and end.report.public_key != end.key:
            return (
                f"{end.name} has a different key than its peers expect",
                f"sloth ssh {end.name} -- systemctl restart sloth-mesh",
            )
    sizes = [end.seen.largest for end in (one, other) if end.seen and end.seen.verdict == "small"]
    if sizes:
        return f"packets of {min(sizes)} bytes arrive, but larger ones are lost", "sloth up"
    if not one.reachable and not other.reachable:
        return (
            "neither has an address that the other can reach (both are behind NAT, or in different private networks)",
            "add a node with a public address as a relay, or set spec.mesh.kind to tailscale; then `sloth up`",
        )
    for end, peer in ((one, other), (other, one)):
        # wg sets no endpoint for a name that it cannot resolve.
        if end.reachable and is_dns_endpoint(f"{end.reachable}:{port}") and peer.seen and peer.seen.endpoint == "(none)":
            return f"{peer.name} cannot resolve the name {end.reachable}", advise_endpoint(end.name, "", port)
    return _diagnose_packet_loss(one, other, port)


def advise_endpoint(node: str, address: str, port: int) -> str:
    """Return the hint on giving a host's IP address to its peers.

    Unlike a new `address`, an endpoint leaves the host's login and host key unchanged.
    """
    return (
        f'add `endpoints: ["{bracket_ipv6(address) or "IP-ADDRESS"}:{port}"]` to the host of {node} in the spec, then `sloth up`'
    )


def _diagnose_packet_loss(one: PairEnd, other: PairEnd, port: int) -> tuple[str, str]:
    """Return the cause and a hint for lost packets, based on what each end received during the test."""
    heard = {end.name: bool(end.seen and end.seen.received) for end in (one, other)}
    if heard[one.name] and heard[other.name]:
        return (
            "encrypted packets arrive at both, but pings inside the mesh get no response; a firewall may block its interface",
            f"sloth ssh {other.name} -- nft list ruleset",
        )
    for end, peer in ((one, other), (other, one)):
        if heard[peer.name] and end.seen and end.seen.verdict != "ok":
            where = end.reachable or "its address"
            return (
                f"packets arrive in one direction only: UDP port {port} from {peer.name} to {end.name} is blocked",
                f"open UDP port {port} at {end.name} ({where}) for {peer.name}, then `sloth up`",
            )
    open_at, wanting = (other, one) if other.reachable else (one, other)
    where = f"{open_at.name} ({open_at.reachable})"
    return (
        f"UDP port {port} is blocked in both directions, or {open_at.reachable} is not the address of {open_at.name}",
        f"open UDP port {port} between {where} and {wanting.name}, then `sloth up`",
    )

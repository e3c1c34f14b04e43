"""Determines from `nft list table` whether a host's firewall drops a new connection from an arbitrary address.

The rules of ufw, firewalld and iptables all appear in that output. A match that sloth does not understand may or may not apply,
so a port counts as closed only if the port is closed on every path through the rules. Source: nft(8).
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

_VERDICT = re.compile(r"(?:^| )(accept|drop|return|reject|queue|(?:jump|goto) \S+)(?: with .*)?$")
_NO_MATCH = re.compile(r'\bcounter(?: packets \d+ bytes \d+)?|\blog(?: prefix "[^"]*")?(?: (?:level|group) \w+)?')
_MATCH = re.compile(
    r"(?P<key>(?:tcp|udp|th) [ds]port|ct (?:state|status)|iif(?:name)?|ip6? saddr|ip protocol|ip6 nexthdr|icmp(?:v6)? type"
    r"|meta (?:l4proto|nfproto|mark(?: & \w+ ==)?)|fib daddr type) (?P<not>!= )?(?P<value>\{[^}]*\}|(?!vmap\b)[^\s@]+)(?= |$)"
)
_MAX_JUMP_DEPTH = 16  # jumps: the kernel's limit
_FAMILIES = {4: "ip", 6: "ip6"}
_NUMBERS = {"tcp": "6", "udp": "17"}  # as nft prints them without /etc/protocols
Chains = dict[str, list[str]]


class Packet(NamedTuple):
    """The first packet of a connection."""

    version: int  # of IP
    protocol: str
    port: int
    interface: str


class Firewall:
    """A host's firewall: the chains of all its nftables tables."""

    def __init__(self, lines: Iterable[str]) -> None:
        self._inputs: list[tuple[str, Chains, str, str]] = []  # family, its table, chain, policy
        family, chain = "", ""
        table: Chains = {}
        dormant = False
        for line in lines:
            words = line.split()
            if line.startswith("table "):
                family, table, chain, dormant = words[1], {}, "", False
            elif line.startswith("flags ") and not chain:
                dormant = dormant or "dormant" in line
            elif line.startswith("chain "):
                table[chain := words[1]] = []
            elif line == "}":
                chain = ""
            elif chain and line.startswith("type "):
                if "hook input" in line and not dormant:
                    self._inputs.append((family, table, chain, "drop" if "policy drop" in line else "accept"))
            elif chain and line:
                table[chain].append(line)

    def drops(self, packet: Packet) -> bool:
        """Return whether one of the input chains certainly drops the packet."""
        return any(
            {policy if each == "return" else each for each in _evaluate_chain(table, chain, packet, 0)} == {"drop"}
            for family, table, chain, policy in self._inputs
            if family in ("inet", _FAMILIES[packet.version])
        )


def _evaluate_chain(table: Chains, chain: str, packet: Packet, depth: int) -> set[str]:
    """Return the possible outcomes of the chain for the packet: `accept`, `drop` or `return`."""
    if chain not in table or depth > _MAX_JUMP_DEPTH:
        return {"accept", "return"}
    ends: set[str] = set()
    for rule in table[chain]:
        verdict = _VERDICT.search(rule)
        if not verdict:
            if " vmap " in rule and not (rule.startswith("ct state vmap {") and "new" not in rule):
                ends.add("accept")
            continue
        applies = _evaluate_rule_matches(rule[: verdict.start()], packet)
        if applies is False:
            continue
        action, _, target = verdict[1].partition(" ")
        found = (
            _evaluate_chain(table, target, packet, depth + 1)
            if target
            else {{"reject": "drop", "queue": "accept"}.get(action, action)}
        )
        goes_on = action == "jump" and "return" in found
        ends |= found - {"return"} if goes_on else found
        if applies and not goes_on:
            return ends
    return ends | {"return"}


def _evaluate_rule_matches(matches: str, packet: Packet) -> bool | None:
    """Return whether all of a rule's `matches` apply to the packet, or None if that depends on something unknown."""
    results = [_evaluate_match(found, packet) for found in _MATCH.finditer(matches)]
    if False in results:
        return False
    return None if None in results or _NO_MATCH.sub("", _MATCH.sub("", matches)).strip() else True


def _evaluate_match(match: re.Match[str], packet: Packet) -> bool | None:
    key, values = match["key"], [each.strip(' "') for each in match["value"].strip("{}").split(",")]
    layer = key.split()[0]
    if layer in ("tcp", "udp", "icmp", "icmpv6", "ip", "ip6") and layer not in (packet.protocol, _FAMILIES[packet.version]):
        return False
    if key.endswith("dport"):
        ranges = [each.split("-") for each in values]
        if not all(end.isdecimal() for each in ranges for end in each):
            return None
        found = any(int(each[0]) <= packet.port <= int(each[-1]) for each in ranges)
    elif key.endswith("sport") or key.startswith("meta mark"):
        return None if match["not"] or key.endswith("sport") or not re.search("[1-9a-f]", values[0]) else False
    elif layer.startswith("iif"):
        found = any(packet.interface.startswith(x[:-1]) if x.endswith("*") else packet.interface == x for x in values)
    else:
        own = {packet.protocol, _NUMBERS[packet.protocol], f"ipv{packet.version}", "new", "local", "0.0.0.0/0", "::/0"}
        found = not own.isdisjoint(values)
    return found != bool(match["not"])

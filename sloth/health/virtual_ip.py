"""Rules for the API's virtual IP: exactly one node holds it, and the others can take over."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from sloth.health.finding_constructors import UP, critical, healthy, unknown, warning
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.virtual_ip import UNKNOWN, VirtualIpFacts
from sloth.node_setup.virtual_ip import UNIT

AREA = "virtual-ip"


def check_virtual_ip(view: View) -> Iterator[Finding]:
    """Check that one node holds the virtual IP, if the cluster has one, and that each control-plane node can take over."""
    seen = {name: VirtualIpFacts.read(view.fact(name)) for name, _ in view.spoken("vip.address")}
    if not seen:
        return
    yield _check_ip_holder(seen, is_complete=len(seen) == len(view.servers))
    for name, facts in seen.items():
        if facts.installed != facts.address or not facts.runs:
            yield warning(
                AREA,
                name,
                f"{name} cannot take over {facts.address}: {UNIT} is stopped or disabled",
                UP,
                code="virtual-ip-stopped",
            )
        elif any(facts.yields in peer.macs for peer in seen.values()):
            hint = f"allow IP protocol 112 (VRRP) between the control-plane nodes on {facts.interface}"
            yield warning(
                AREA,
                name,
                f"{name} gets no VRRP packets from the holder, so a takeover is slower",
                hint,
                code="virtual-ip-no-vrrp",
            )


def _check_ip_holder(seen: Mapping[str, VirtualIpFacts], *, is_complete: bool) -> Finding:
    first = next(iter(seen))
    address = seen[first].address
    journal = f"sloth ssh {first} -- journalctl -u {UNIT} -n 50"
    holders = [name for name, facts in seen.items() if facts.holds]
    answers = {facts.other for facts in seen.values()} - {""}
    foreign = ", ".join(sorted(answers.difference({UNKNOWN}, *(facts.macs for facts in seen.values()))))
    if len(holders) > 1:
        return critical(AREA, "", f"{address} is on several nodes: {', '.join(holders)}", journal, code="virtual-ip-split")
    if foreign and (is_complete or holders):
        return critical(
            AREA,
            "",
            f"{address} is in use by another machine: {foreign}",
            "give that machine another address",
            code="virtual-ip-taken",
        )
    if foreign or UNKNOWN in answers:
        return unknown(AREA, "", f"not every control-plane node could say who holds {address}", "sloth status")
    if not holders:
        return critical(AREA, "", f"no node holds {address}", journal, code="virtual-ip-unheld")
    return healthy(AREA, "", f"{holders[0]} holds {address}")

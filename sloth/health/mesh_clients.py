"""Health rules for mesh clients: which are allowed, which have an outdated file, and when each was last seen."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from ipaddress import IPv4Address
from typing import Any

from sloth.health.finding_constructors import UP, healthy, unknown, warning
from sloth.health.rule_input_types import View
from sloth.mesh.query_addresses_and_guests import Guest
from sloth.mesh.wireguard_client_config import Client
from sloth.model.finding import Finding
from sloth.model.text_formatting import format_age, format_short_list

AREA = "clients"


def check_clients(view: View) -> Iterator[Finding]:
    """Check that each mesh client is allowed as the spec says, and has a current file. A switched-off client is healthy."""
    for node, guests in view.guests.revoked.items():
        if not view.admitted.get(node):
            summary = f"{node} was unreachable at the last `up`, so it still lets in {', '.join(guests)} whenever it runs"
            yield warning(AREA, node, summary, f"run `sloth up` as soon as {node} responds", code="client-not-revoked")
    for row in list_clients(view):
        name, nodes = row["name"], format_short_list(row["admitted_by"])
        seen = _describe_handshake(row)
        if not row["in_spec"]:
            summary = f"{name} is not in the spec, but is still let in by {nodes}; {seen}"
            yield warning(AREA, name, summary, UP, code="client-not-revoked")
        elif row["refused_by"]:
            summary = f"{name} is not let in yet by {format_short_list(row['refused_by'])}"
            yield warning(AREA, name, summary, UP, code="client-not-admitted")
        elif row["outdated"]:
            summary = f"{name} needs a new file: {row['outdated']}; {seen}"
            yield warning(AREA, name, summary, row["renew"], code="client-file-outdated")
        elif row["not_asked"]:
            summary = f"not read on {format_short_list(row['not_asked'])}; {seen}"
            yield replace(unknown(AREA, name, summary, f"sloth ssh {row['not_asked'][0]}"), nodes=tuple(row["not_asked"]))
        else:
            yield healthy(AREA, name, seen)


def _describe_handshake(row: Mapping[str, Any]) -> str:
    if row["handshake"] is None:
        return "no handshake seen"
    return f"last handshake {format_age(row['handshake'])} ago, with {row['via']}"


def list_clients(view: View) -> list[dict[str, Any]]:
    """List a row for each client in the spec, then for each other client that a node allows. `handshake` is an age in seconds."""
    seen: dict[str, dict[str, Guest]] = {}  # public key -> node -> what it says
    for node, admitted in view.admitted.items():
        for key, guest in admitted.clients.items() if admitted else ():
            seen.setdefault(key, {})[node] = guest
    rows = [_describe_client(view, client, seen.pop(client.public_key, {})) for client in view.guests.clients]
    for key, nodes in sorted(seen.items()):
        address = next(iter(nodes.values())).address
        if view.guests.client_range and IPv4Address(address) in view.guests.client_range:
            rows.append(_make_row(view, view.guests.former_clients.get(key, address), address, nodes))
    return rows


def _make_row(view: View, name: str, address: str, nodes: Mapping[str, Guest]) -> dict[str, Any]:
    shakes = [(guest.handshake, node) for node, guest in nodes.items() if guest.handshake is not None]
    handshake, via = min(shakes, default=(None, None))
    return {
        "name": name,
        "address": address,
        "in_spec": False,
        "handshake": handshake,
        "via": via,
        "admitted_by": list(nodes),
        "refused_by": [],
        "not_asked": [node for node in view.guests.entry_nodes if not view.admitted.get(node)],
        "outdated": None,
        "renew": None,
    }


def _describe_client(view: View, client: Client, nodes: Mapping[str, Guest]) -> dict[str, Any]:
    row = _make_row(view, client.name, client.address, nodes)
    refused = [node for node in view.guests.entry_nodes if view.admitted.get(node) and node not in nodes]
    outdated = client.outdated
    if client.rekeyed and _has_current_node_key(view, nodes):
        outdated = ""
    renew = client.renew if outdated else None
    return {**row, "in_spec": True, "refused_by": refused, "outdated": outdated or None, "renew": renew}


def _has_current_node_key(view: View, nodes: Mapping[str, Guest]) -> bool:
    """Return whether the client had a handshake with a node since the node got its key.

    The client's configuration file may have been fixed by hand.
    """
    for node, guest in nodes.items():
        key_age = view.fact(node).get("mesh.key_age")
        if guest.handshake is not None and key_age.isdigit() and guest.handshake < int(key_age):
            return True
    return False

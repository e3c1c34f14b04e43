"""The text of `sloth mesh status` and `sloth mesh check`, from the same data as their JSON."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from sloth.kube.plain_table import align_columns
from sloth.model.text_formatting import format_age

_NO_PAIRS = "there is no pair of nodes"
# The tables show these already.
_IN_TABLES = ("not-read", "mesh-pair-silent", "mesh-path-narrow", "mesh-relayed", "mesh-lan-unused")


def format_status(data: Mapping[str, Any]) -> str:
    rows = [
        (
            *row["nodes"],
            "silent" if row["answers"] is False else _describe_route(row) if row["way"] else "not tested",
            _format_cell(row["mtu"], "{} (too large)" if row["narrow"] else "{}"),
            _format_cell(row["round_trip"], "{:.1f} ms"),
            _format_cell(row["handshake"], "{} s ago"),
            row["why"] or "",
        )
        for row in data["pairs"]
    ]
    lines = [align_columns([("NODE", "PEER", "WAY", "MTU", "ROUND TRIP", "HANDSHAKE", "WHY"), *rows]) if rows else _NO_PAIRS]
    lines.append(f"relays: {', '.join(data['relays']) or 'none'}")
    if data["not_asked"]:
        lines.append(f"not queried: {', '.join(data['not_asked'])}")
    lines += _format_trusted_peers(data["pairs"])
    lines += _format_links(data["links"])
    lines += _format_clients(data["clients"])
    return "\n".join([*lines, *_format_problems(data)])


def _format_trusted_peers(pairs: Sequence[Mapping[str, Any]]) -> list[str]:
    words = {"lan": "LAN, unencrypted", "tunnel": "tunnel"}
    rows = [(*row["nodes"], words[row["pods"]], row["pods_why"] or "") for row in pairs if "pods" in row]
    return _format_section(("NODE", "TRUSTED PEER", "PODS", "WHY"), rows)


def _format_links(links: Sequence[Mapping[str, Any]]) -> list[str]:
    rows = [
        (
            link["cluster"],
            str(link["connected"]),
            str(len(link["failing"])),
            str(link["untested"]),
            _format_time_ago(link["handshake"]),
        )
        for link in links
    ]
    words = {"silent": "silent", "narrow": "only small packets"}
    failing = [
        (
            pair["node"],
            f"{link['cluster']}/{pair['peer']}",
            words[pair["verdict"]],
            _format_time_ago(pair["handshake"]),
            pair["why"] or "",
        )
        for link in links
        for pair in link["failing"]
    ]
    return [
        *_format_section(("LINK", "PAIRS CONNECTED", "FAILING", "NOT TESTED", "HANDSHAKE"), rows),
        *_format_section(("NODE", "LINKED PEER", "WAY", "HANDSHAKE", "WHY"), failing),
    ]


def _format_clients(clients: Sequence[Mapping[str, Any]]) -> list[str]:
    rows = [
        (row["name"], row["address"], row["via"] or "-", _format_time_ago(row["handshake"]), _describe_client_state(row))
        for row in clients
    ]
    return _format_section(("CLIENT", "ADDRESS", "VIA", "HANDSHAKE", "STATE"), rows)


def _describe_client_state(row: Mapping[str, Any]) -> str:
    if not row["in_spec"]:
        return "not in the spec, still let in"
    if row["refused_by"]:
        return "not let in yet"
    if row["outdated"]:
        return "needs a new file"
    return "not read everywhere" if row["not_asked"] else "let in"


def _format_problems(data: Mapping[str, Any]) -> list[str]:
    """Return lines with the findings of `sloth health` that the tables do not show, followed by the suggested commands."""
    findings = [finding for finding in data["findings"] if finding["code"] not in _IN_TABLES]
    lines = [f"{each['severity']}: {' '.join([each['area'], *each['subject'].split()])}: {each['summary']}" for each in findings]
    hints = [finding["hint"] for finding in findings]
    if any(row["answers"] is False or row["narrow"] for row in data["pairs"]):
        hints.append("sloth mesh check")
    return [*(["", *lines] if lines else []), *(f"next: {hint}" for hint in dict.fromkeys(hints))]


def _format_section(head: Sequence[str], rows: Sequence[Sequence[str]]) -> list[str]:
    return ["", align_columns([head, *rows])] if rows else []


def _format_time_ago(seconds: int | None) -> str:
    return "-" if seconds is None else f"{format_age(seconds)} ago"


def format_check(data: Mapping[str, Any]) -> str:
    words = {"ok": "ok", "small": "only up to {largest} bytes", "silent": "silent", None: "not tested"}
    rows = [
        (*row["nodes"], words[row["result"]].format(**row), _describe_route(row) if row["result"] in ("ok", "small") else "-")
        for row in data["pairs"]
    ]
    return align_columns([("NODE", "PEER", "RESULT", "WAY"), *rows]) if rows else _NO_PAIRS


def _describe_route(row: Mapping[str, Any]) -> str:
    return f"relayed by {row['relay']}" if row["relay"] else "direct"


def _format_cell(value: float | None, form: str) -> str:
    return "-" if value is None else form.format(value)

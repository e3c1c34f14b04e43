"""Finds the ports on which a container listens, from its spec and from its log."""

from __future__ import annotations

import re
from collections.abc import Sequence

from sloth.kube.workloads.typed_view_base import Map, part, parts

HANDLERS = ("httpGet", "tcpSocket", "grpc", "exec")
_LISTENING = re.compile(
    r"\b(?:listen(?:ing|s)?|serving|running|started|bound)\b.{0,40}?\b(?:on|at|to|addr\w*|port)\b.{0,40}?"
    r"(?:(?<!\d):|(?<=\.\d):|(?<=\.\d\d):|(?<=\.\d\d\d):|(?<=\bport)\W{1,6}|(?<=\bon) (?=\d+\W*$))(\d{2,5})\b(?![.:]\d)",
    re.IGNORECASE,
)


def get_probe_port(probe: Map) -> int | str:
    """Return a probe's port as the spec has it, as a number or a name, or "" if the probe has no port."""
    return next((probe[each]["port"] for each in HANDLERS if "port" in part(probe, each)), "")


def resolve_port(container: Map, port: int | str) -> int | str | None:
    """Return the number of a named port, the name itself if the container has no such port, or None if `port` is empty."""
    return next((each["containerPort"] for each in parts(container, "ports") if each.get("name") == port), port) or None


def list_declared_ports(container: Map, protocol: str = "TCP") -> list[int]:
    return [each["containerPort"] for each in parts(container, "ports") if each.get("protocol", "TCP") == protocol]


def find_logged_listen_ports(log: Sequence[str]) -> dict[int, str]:
    """Map each port to the log line in which the program says that it listens on that port."""
    return {int(found[1]): line for line in log if (found := _LISTENING.search(line[:400])) and 0 < int(found[1]) < 1 << 16}

"""Parses the output of `etcdctl` about members.

Source of the formats: etcdctl/README.md of etcd 3.6, “MEMBER LIST” (simple: ID, status, name, peer URLs, client URLs, learner;
joined by comma and blank, several URLs by comma alone) and “ENDPOINT HEALTH”, “ENDPOINT STATUS” (JSON: one object per endpoint).
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from sloth.etcd.upgrade_path_rules import etcd_version, find_newest_version


@dataclass(frozen=True, kw_only=True)
class Member:
    """An etcd member. A learner does not vote. A member that never started counts as a voter, but cannot vote."""

    id: str  # hexadecimal
    name: str = ""  # the node's name where its address is known, else what etcd calls it; "" while it has not started
    peers: tuple[str, ...] = ()  # URLs
    clients: tuple[str, ...] = ()  # URLs; empty while it has not started
    learner: bool = False
    healthy: bool = False  # it answered a read that needs a majority
    answers: bool = False  # it answered a question about itself, be there a majority or not
    version: str = ""  # that it runs, `3.6.8`; "" = unknown

    @property
    def label(self) -> str:
        """Name for messages; never empty."""
        return self.name or next(iter(self.peers), "") or self.id

    @property
    def state(self) -> str:
        """A description of the member's health, for messages."""
        if self.learner:
            return "learner, does not vote"
        if self.healthy:
            return "healthy"
        return "answers, but has no quorum" if self.answers else "unreachable"


def parse_members(listed: str, health: str, status: str = "", names: Mapping[str, str] | None = None) -> list[Member]:
    """Parse the etcd members from the output of `member list -w simple`, `endpoint health` and `endpoint status`.

    `health` and `status` are in `-w json` format, and can each contain several JSON lists, one per line. A member whose output is
    unreadable counts as unhealthy. `names` maps the peer URLs of known nodes to the node names.
    """
    well = {str(each.get("endpoint")) for each in _parse_json_objects(health) if each.get("health") is True}
    alive = dict.fromkeys(well, "") | {
        str(answer.get("Endpoint")): _parse_member_version(answer) for answer in _parse_json_objects(status)
    }
    return [
        _build_member(fields, well, alive, names or {}) for fields in map(_split_fields, listed.splitlines()) if len(fields) == 6
    ]


def find_member(members: Iterable[Member], peers: Collection[str]) -> Member | None:
    """Return the member that has one of the peer URLs in `peers`, or None."""
    return next((member for member in members if not set(peers).isdisjoint(member.peers)), None)


def _parse_member_version(answer: Mapping[str, Any]) -> str:
    status = answer.get("Status")
    return etcd_version(str(status.get("version"))) if isinstance(status, dict) else ""


def _split_fields(line: str) -> list[str]:
    return [field.strip() for field in line.split(", ")]


def _build_member(fields: list[str], well: set[str], alive: Mapping[str, str], names: Mapping[str, str]) -> Member:
    identity, _status, name, peers, clients, learner = fields
    urls = tuple(filter(None, peers.split(",")))
    reached = set(filter(None, clients.split(",")))
    return Member(
        id=identity,
        name=next((names[url] for url in urls if url in names), name),
        peers=urls,
        clients=tuple(sorted(reached)),
        learner=learner == "true",
        healthy=not reached.isdisjoint(well),
        answers=not reached.isdisjoint(alive),
        version=find_newest_version(alive.get(url, "") for url in reached),
    )


def _parse_json_objects(text: str) -> list[dict[str, Any]]:
    """Parse text that has one JSON list per line, and return the objects in all the lists."""
    found: list[dict[str, Any]] = []
    for line in text.splitlines():
        try:
            items = json.loads(line)
        except ValueError:
            continue
        found += [each for each in items if isinstance(each, dict)] if isinstance(items, list) else []
    return found

"""Facts from a node's inspection, which takes one round trip."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from types import MappingProxyType

EMPTY: Mapping[str, str] = MappingProxyType({})


@dataclass(frozen=True, kw_only=True)
class Facts:
    """`key=value` lines of the inspection, with typed readers for what every phase needs.

    Known keys: os, arch, kernel, cpus, memory (MiB), disk_free (MiB on /var), clock (Unix seconds), booted (RFC 3339), hostname,
    wireguard (`kernel`, `userspace` or `none`), mesh.public_key, mesh.address, `stamp.NAME` (`DIGEST ok` or
    `DIGEST drift`), `unit.NAME` (`active`, `inactive`, …), `ip.N`, `drift.WHAT` (a member's kernel differs from what
    sloth set), `host.WHAT` (existing hosts: sloth.phases.host_ownership), and what the distribution's own probe adds.
    """

    values: Mapping[str, str] = field(default_factory=lambda: EMPTY)
    asked_at: float = 0.0  # Unix seconds on this machine, halfway through the round trip
    predicted: bool = False

    @staticmethod
    def parse(text: str, *, asked_at: float = 0.0, predicted: bool = False) -> Facts:
        """Read `key=value` lines; skip others."""
        pairs = (line.partition("=") for line in text.splitlines() if "=" in line)
        return Facts(values={key.strip(): value.strip() for key, _, value in pairs}, asked_at=asked_at, predicted=predicted)

    @property
    def through(self) -> str:
        """The mesh node through which sloth reached this node, or "" if the node was reached at its own address."""
        return self.get("ssh.through")

    def below(self, prefix: str) -> dict[str, str]:
        """Return the facts whose keys begin with `prefix`, with the prefix removed."""
        return {key.removeprefix(prefix): value for key, value in self.values.items() if key.startswith(prefix)}

    def get(self, key: str, default: str = "") -> str:
        return self.values.get(key, default)

    def stamped(self, name: str, digest: str) -> bool:
        """Whether stage `name` was completed with exactly this digest and its files are unchanged."""
        return self.values.get(f"stamp.{name}") == f"{digest} ok"

    @property
    def is_untouched(self) -> bool:
        """Whether the run must leave the node as it is."""
        return False

    def active(self, unit: str) -> bool:
        return self.values.get(f"unit.{unit}") == "active"

    @property
    def clock_offset(self) -> float:
        """Seconds by which the node's clock is ahead of this machine's; infinite if unknown."""
        try:
            return float(self.values.get("clock", self.asked_at)) - self.asked_at
        except ValueError:
            return float("inf")


class Untouched(Facts):
    """Facts of a node that needs no work."""

    @property
    def is_untouched(self) -> bool:
        return True

    def stamped(self, name: str, digest: str) -> bool:
        return True

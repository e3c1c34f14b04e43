"""Drift at Hetzner Cloud: firewalls, networks and volumes are attached by properties of servers and volumes."""

from __future__ import annotations

from sloth.api import DriftRules

RULES = DriftRules(restored=frozenset({"name", "firewallIds", "networks", "serverId"}))

"""Detects damage to containerd's database. With such damage, containerd keeps running without most of its plugins."""

from __future__ import annotations

import re

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import ResetsContainerd
from sloth.health.detect_corruption_in_logs import find_corruption_message
from sloth.model.node_inspection_facts import Facts

REPAIR_MARKER = "/var/lib/sloth/containerd-repair"  # exists until the node has its images again
_LOG, _UNFINISHED = "containerd.log", "containerd.unfinished"  # facts
_START, _READY = "starting containerd", "containerd successfully booted"  # containerd, cmd/containerd/command/main.go
_TROUBLE = "failed to load plugin|failed to open database|level=fatal|panic|fault address|SIGBUS"
_CONTRADICTION = re.compile(r"failed to recover state: failed to reserve \w+ name")  # two entries for one pod, after a power cut


def build_damage_query(distribution: Distribution) -> str:
    """Return shell text that prints the facts for `find_damage`. Images and snapshots have a database each."""
    if not isinstance(distribution, ResetsContainerd):
        return ""
    ctr = f"timeout 10 {distribution.ctr()}"
    lines = f"grep -aE '{_START}|{_READY}|{_TROUBLE}' | tail -n 60 | cut -c-400 | tr '\\n' ' '"
    return (
        f"[ ! -e {REPAIR_MARKER} ] || echo {_UNFINISHED}=yes\n"
        f"log=$({distribution.containerd_log()} 2>/dev/null | {lines})\n"
        f"""! printf %s "$log" | grep -qE '{_TROUBLE}' || {{ {ctr} images ls -q && {ctr} snapshots ls; }} >/dev/null 2>&1 ||\n"""
        f"""  printf '%s\\n' "{_LOG}=$log"\n"""
    )


def find_damage_in_log(fact: Facts) -> str:
    """Return the log message that shows damage to containerd's database, or "". Lines before a successful start are ignored."""
    for run in reversed(fact.get(_LOG).split(_START)):
        if sign := find_corruption_message(run) or "".join(_CONTRADICTION.findall(run)[:1]):
            return sign[:100]
        if _READY in run:
            break
    return ""


def find_damage(fact: Facts) -> str:
    """Describe the damage or its unfinished repair, or return ""."""
    if sign := find_damage_in_log(fact):
        return f"containerd's database is damaged: “{sign}”"
    return "the repair of containerd's database is not finished" if fact.get(_UNFINISHED) else ""

"""Everyday commands on 100 and 1,000 simulated hosts with a real API server: tests/scale."""

from __future__ import annotations

from tests.scale.lab import COMMANDS, SLOTH, Lab, start_lab
from tools.bench.measure import once
from tools.bench.scale_rows import SIZES


def run() -> dict[str, object]:
    """One run of each command. CPU and memory are sloth's; hosts and API server share the machine, and so count for the time."""
    figures = {}
    with start_lab() as lab:
        for size in SIZES:
            lab.grow(size)
            figures[str(size)] = {name: _measure(lab, arguments) for name, arguments in COMMANDS.items()}
    return {"scale": figures}


def _measure(lab: Lab, arguments: tuple[str, ...]) -> dict[str, float]:
    with lab.count_traffic() as traffic:
        figure = once([*SLOTH, *arguments], cwd=lab.folder, env=lab.env)
    return {
        "wall": figure.wall,
        "cpu": figure.cpu,
        "peak_mb": figure.peak,
        "round_trips": traffic.round_trips.total(),
        "ssh_mb": traffic.bytes.total() / 1e6,
        "requests": len(traffic.requests),
    }

"""CPU and memory of `plan` for 1,000 new nodes, and of one node more or less in a mesh of 100 and of 1,000. All with fakes."""

from __future__ import annotations

import os
import sys
import tempfile
from dataclasses import replace
from pathlib import Path

from tools.bench.measure import Figure, median, once
from tools.bench.tables import ROOT

# An exact version, or `plan` would ask the internet for the newest patch.
SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: bench}}
spec:
  kubernetes: {{version: v1.37.2}}
  network: {{pods: 10.128.0.0/9, services: 10.43.0.0/16}}
  pools:
    - {{name: control, role: control-plane, count: 3}}
    - {{name: work, role: worker, count: {workers}}}
"""
DRIVER = """
import sys
from sloth.runtime.run_context import RunContext
from sloth.testing.fake_provider import FakeMachines
machines = FakeMachines()
RunContext.machines = lambda self, provider: machines
from sloth.cli.entry import run
sys.argv = ["sloth", "plan", "-f", sys.argv[1], "--output", "json"]
run()
"""
_CHANGES = {  # nodes before and after
    "mesh-add-100": (100, 101),
    "mesh-add-1000": (1000, 1001),
    "mesh-remove-100": (100, 99),
    "mesh-remove-1000": (1000, 999),
}


def run() -> dict[str, object]:
    """Medians of five runs."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        plans = [_measure_plan(folder, 1000) for _ in range(6)][1:]  # the first warms caches
        rounds = [{name: _measure_change(folder, *sizes) for name, sizes in _CHANGES.items()} for _ in range(5)]
    figures = {"plan-1000": median(plans), **{name: median([each[name] for each in rounds]) for name in _CHANGES}}
    return {name: {"cpu": figure.cpu, "peak_mb": figure.peak} for name, figure in figures.items()}


def _measure_plan(folder: Path, nodes: int) -> Figure:
    spec, driver = folder / "sloth.yaml", folder / "driver.py"
    spec.write_text(SPEC.format(workers=nodes - 3))
    driver.write_text(DRIVER)
    return once([sys.executable, str(driver), str(spec)], env={**os.environ, "SLOTH_DATA_DIR": str(folder / "data")})


def _measure_change(folder: Path, before: int, after: int) -> Figure:
    """The CPU is that of the phase alone: Python's start would hide how it grows."""
    seconds = folder / "seconds"
    process = once([sys.executable, "-m", "tools.bench.mesh_growth", str(before), str(after), str(seconds)], cwd=ROOT)
    return replace(process, cpu=float(seconds.read_text()))

"""A full /boot and a maintenance timer that does not run, from the nodes' shell text to the findings."""

import subprocess
from dataclasses import replace

import pytest

from sloth.health import disk_clock_kernel_checks, maintenance
from sloth.health.run_rules_and_report import assess_health
from sloth.model.maintenance_settings import MAINTENANCE_TIMER, MaintenanceSpec
from sloth.model.maintenance_state import MaintenanceState
from sloth.model.node_inspection_facts import Facts
from sloth.model.spec import ClusterSpec
from tests.unit.health.views import NOW, healthy_view, told

COVERS = ("sloth/health/disk_clock_kernel_checks.py", "sloth/health/maintenance.py")

WITH_ROUNDS = ClusterSpec(name="shop", maintenance=MaintenanceSpec(window="0 3 * * 0"))


def run_probe(folder, script, **programs):
    for name, text in programs.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    return Facts.parse(subprocess.check_output(["sh", "-c", script], env={"PATH": f"{folder}:/usr/bin:/bin"}, text=True)).values


def list_problems(view):
    return [(each.code, each.subject, each.hint) for each in assess_health(view).problems]


@pytest.mark.parametrize(
    ("is_separate", "free", "problems"),
    [
        (True, "3100", []),
        (True, "3000", [("boot-full", "work-1", "sloth ssh work-1 -- apt-get autoremove")]),
        (True, "", [("not-read", "work-1", "sloth ssh work-1 -- df -h /boot")]),
        (False, "0", []),
    ],
)
def test_separate_boot_needs_room_for_its_largest_kernel_and_initramfs(tmp_path, is_separate, free, problems):
    for name, size in {"vmlinuz-1": 1024, "vmlinuz-2": 512, "initrd.img-1": 256, "initrd.img-2": 2048}.items():
        (tmp_path / name).write_bytes(b"x" * size * 1024)
    df = f"echo head; echo disk 9000 1 {free} 1% /" if free else "exit 1"
    script = disk_clock_kernel_checks.PROBE.replace(" /boot", f" {tmp_path}")
    said = run_probe(tmp_path, script, mountpoint=str(is_separate).lower(), df=df)
    assert list_problems(told(healthy_view(), "work-1", values={"boot_space": said.get("boot_space")})) == problems


@pytest.mark.parametrize(
    ("has_unit", "state", "code", "word"),
    [
        (True, "active", None, None),
        (True, "inactive", "rounds-not-scheduled", "stopped"),
        (True, "failed", "rounds-not-scheduled", "stopped"),
        (False, "inactive", "rounds-not-scheduled", "missing"),
        (True, "", "not-read", "cannot read"),
    ],
)
def test_control_plane_node_needs_its_timer(tmp_path, has_unit, state, code, word):
    if has_unit:
        (tmp_path / MAINTENANCE_TIMER).touch()
    script = maintenance.PROBE.replace("/etc/systemd/system", str(tmp_path)).replace("/var/lib/sloth", str(tmp_path))
    said = run_probe(tmp_path, script, systemctl=f"echo {state}")
    view = told(told(replace(healthy_view(), spec=WITH_ROUNDS), "cp-2", values=said), "work-1", values=said)
    found = [(each.code, each.subject, word in each.summary) for each in assess_health(view).problems]
    assert found == ([(code, "cp-2", True)] if code else [])


@pytest.mark.parametrize(
    ("spec", "by", "age", "warns"),
    [
        (WITH_ROUNDS, "cp-1", 60, True),
        (WITH_ROUNDS, "ada@laptop", 60, False),
        (WITH_ROUNDS, "ada@laptop", 7200, True),
        (ClusterSpec(name="drill"), "cp-1", 60, False),
    ],
)
def test_timer_is_not_missed_without_rounds_or_while_another_computer_runs_them(spec, by, age, warns):
    view = replace(healthy_view(), spec=spec, local_round=MaintenanceState(serial=1, at=int(NOW) - age, by=by).as_json())
    problems = list_problems(told(view, "cp-2", values={"round.timer": "missing"}))
    assert (("rounds-not-scheduled", "cp-2", "sloth up") in problems) == warns

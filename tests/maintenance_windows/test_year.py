"""A year of weekly windows on toy machines, with a passing fault in every fourth, and no person."""

import random

import pytest

from tests.maintenance_windows.faults import SHAPES, build_world, start_upkeep

COVERS = ("sloth/operations/maintenance/schedule_window_jobs.py", "sloth/operations/maintenance/phase_repeat_health_check.py")


def age_certificates(world):
    """Let a week pass, and return the days that the oldest certificate has left."""
    for host in world.living().values():
        days = 365 if host.facts.pop("certificates", None) == "new" else host.facts.get("days", 200)
        host.facts["days"] = days - 7
    return min(host.facts["days"] for name, host in world.living().items() if name.startswith("cp"))


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("shape", SHAPES)
def test_no_step_needs_a_person(tmp_path, monkeypatch, shape):
    chance = random.Random(shape)
    world = build_world(tmp_path, monkeypatch, shape)
    with start_upkeep(world, "os, patches") as rounds:
        for week in range(1, 53):
            assert age_certificates(world) > 0, week
            rounds.published += 1
            steps, rounds.steps = rounds.steps, []
            if week % 4 == 0:
                node = chance.choice(sorted(world.living()))
                kind = chance.choice(["step", "step", "apt", "boot" if node != rounds.node else "step"])
                rounds.fault = (chance.choice(steps), chance.random() < 0.5) if kind == "step" else None
                rounds.broken = {node} if kind == "apt" else set()
                world.host(node).facts["never boots"] = kind == "boot"
            rounds.open_window()
            told = rounds.run(3 if week % 4 == 0 else 1)
            rounds.fault, rounds.broken = None, set()
            world.bring_back()
            for host in world.living().values():
                host.facts["never boots"] = False
                host.ran.clear()  # a toy saves this log after each step
            told += rounds.run(2)
            record = world.state.load()
            assert (rounds.list_cordoned(), record.update, record.upgrade) == ([], None, {}), (week, told)
            assert rounds.count_behind() <= (week % 4 == 0), (week, told)

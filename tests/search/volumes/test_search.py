"""Data that nobody agreed to lose can be got back with sloth's commands, and a backup that is called usable restores."""

import os

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.search.volumes.machine import Volumes

COVERS = ("sloth/cluster/volume_restore", "sloth/operations/backup/restore_volumes.py", "sloth/backup/pruning.py")

pytestmark = pytest.mark.needs("openssl")

BACK_UP, RESTORE = ("back_up",), ("restore_cluster",)
WRITE = ("write", "orders", "work-2")
REPLACE = ("replace", "work-2")
HALF_REPLACE = (*REPLACE, "deleted work")
LAPTOP = ("lose_laptop",)
SET_ASIDE = [BACK_UP, WRITE, ("restore_claim", "orders")]
# A state machine has no `@example`. Each path starts with data in `orders` on work-2.
PATHS = {
    "noisy login": [("make_login_noisy", "echo Welcome"), BACK_UP],
    "prune beside a damaged copy": [BACK_UP, BACK_UP, ("damage_copy", 0), ("prune",)],
    "failed backup": [("lose_files", "orders"), BACK_UP],
    "replace with data set aside": [*SET_ASIDE, HALF_REPLACE],
    "down with data set aside": [*SET_ASIDE, ("down_and_restore",)],
    "claim newer than the backup": [BACK_UP, ("write", "photos", "work-1"), RESTORE, ("delete_node", "remove", "work-1")],
    "hint while a copy waits": [HALF_REPLACE, ("operate", "volumes list"), ("type_hint",)],
    "restore while a copy waits": [BACK_UP, WRITE, HALF_REPLACE, RESTORE],
    "down while a copy waits": [BACK_UP, HALF_REPLACE, ("down_and_restore",)],
    "consent for another node": [HALF_REPLACE, ("delete_node", "remove", "work-1", True)],
    "restore without volumes": [BACK_UP, ("back_up", ""), ("lose_files", "orders"), RESTORE],
    "restore of an empty folder": [BACK_UP, ("lose_files", "orders", True), RESTORE],
    "restore after a hand-over": [BACK_UP, WRITE, ("delete_node", "replace", "work-2"), WRITE, RESTORE],
    "restore amid a hand-over": [BACK_UP, WRITE, ("delete_node", "remove", "work-2", False, "in place"), RESTORE],
    "replace above a free number": [("delete_node", "remove", "work-1"), REPLACE],
    "laptop and all machines": [BACK_UP, LAPTOP, *(("lose_machine", node) for node in ("cp-1", "work-1", "work-2")), RESTORE],
    "laptop with data set aside": [*SET_ASIDE, LAPTOP],
    "laptop after a replacement": [BACK_UP, WRITE, REPLACE, LAPTOP],
    "laptop after a removal": [("delete_node", "remove", "work-1"), LAPTOP],
    "laptop after new keys": [("rotate", "--encryption-key"), BACK_UP, LAPTOP, RESTORE],
    "laptop while a copy waits": [HALF_REPLACE, LAPTOP],
    "laptop, exported while a copy waits": [HALF_REPLACE, ("export",), LAPTOP],
    "laptop, exported before a replacement ended": [HALF_REPLACE, ("export",), REPLACE, WRITE, LAPTOP],
}


@pytest.mark.parametrize("name", PATHS)
def test_known_path(name):
    machine = Volumes()
    try:
        for step, *arguments in [WRITE, *PATHS[name]]:
            getattr(machine, step)(*arguments)
    finally:
        machine.teardown()


@pytest.mark.hypothesis
@pytest.mark.timeout(3600)
def test_search():
    explore = bool(os.environ.get("SLOTH_EXPLORE"))
    limits = settings(
        max_examples=200 if explore else 12,
        stateful_step_count=14 if explore else 8,
        phases=[Phase.generate],  # an example takes seconds, and is short enough to read
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(Volumes, settings=limits)

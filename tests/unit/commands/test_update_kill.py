"""`sloth nodes update` is killed after each step; the next run finishes it, and no node is drained or rebooted twice."""

from functools import partial

import pytest

from tests.unit.commands.toy_update import UpdateFlow, change, create
from tests.unit.engine.kill_harness import killed_run, moments, whole_run

COVERS = ("sloth/operations/nodes/update",)

pytestmark = [pytest.mark.filterwarnings("ignore:This process:DeprecationWarning"), pytest.mark.no_cover]


def test_killed_after_every_step_and_finished_by_the_next_run(tmp_path_factory):
    world = create(tmp_path_factory.mktemp("template"), control=1, workers=2)
    change(world.host("work-2"), cordoned=True)
    make = partial(UpdateFlow, world.directory)
    ticks = whole_run(make, tmp_path_factory.mktemp("whole"))
    assert {"work-1: in dpkg", "cp-1: reboot", "cp-1: uncordon work-1"} <= set(ticks)
    for number in moments(ticks):
        assert killed_run(make, tmp_path_factory.mktemp("killed"), number) == [], ticks[number - 1]

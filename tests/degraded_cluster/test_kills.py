"""A command that leaves nodes out, or the `up` that catches them up, gets SIGKILL at each step that could matter."""

import re
from itertools import count

import pytest

from tests.degraded_cluster import toy
from tests.degraded_cluster.test_returning import RESTORE, ROTATE_SSH_KEY, assert_only_present_key_opens

COVERS = ("sloth/phases/nodes/apply_missed_changes.py", "sloth/phases/unreachable.py", "sloth/model/missed_changes.py")

pytestmark = [pytest.mark.filterwarnings("ignore:This process:DeprecationWarning"), pytest.mark.no_cover]
MOMENT = re.compile(
    r"saved|.*: (halt|restore|join|revive|renew|upgrade|generate a new mesh key|.* (new|old) (backup )?key|import .*|.*peers.*)"
    r"|.* token keys"
)
# Command -> the nodes that miss it.
COMMANDS = {
    RESTORE: ("cp-1", "work-1"),
    "upgrade apply --yes": ("work-1",),
    "certs rotate --yes": ("work-1",),
    "certs rotate --yes --backup-key": ("cp-1", "work-1"),
    "certs rotate --yes --mesh-keys": ("work-1",),
    "certs rotate --yes --service-account-key": ("work-1",),
    ROTATE_SSH_KEY: ("work-1",),
    "images load new.tar": ("work-1",),
}


def list_mixed_pairs(world):
    """List the control-plane nodes that let each other in although their data differs."""
    servers = [host for name, host in world.living().items() if name.startswith("cp-") and toy.data_of(host)]
    return [(x.name, y.name) for x in servers for y in servers if toy.data_of(x) != toy.data_of(y) and toy.sees(x, y)]


def begin(world, line, away=()):
    if line.startswith("upgrade"):
        world.edit(toy.OLD, toy.NEW)
    world.off.update(away)


def at_moment(number):
    return lambda ticks: sum(bool(MOMENT.fullmatch(what)) for what in ticks) == number


@pytest.mark.timeout(900)
@pytest.mark.parametrize("killed", ["the command, which is repeated at once", "the command, and the nodes return", "up"])
@pytest.mark.parametrize("line", COMMANDS)
def test_the_cluster_ends_as_if_no_node_had_been_away(copy_world, line, killed):
    with copy_world() as twin:
        begin(twin, line)
        twin.must(line)
        twin.must("up")
        wanted = twin.picture()
    for number in count(1):
        with copy_world() as world:
            begin(world, line, COMMANDS[line])
            if killed == "up":
                assert world.sloth(line).exit_code == 13
                world.bring_back()
            if not world.kill("up" if killed == "up" else line, at_moment(number)):
                break
            if killed.endswith("return"):
                world.bring_back()
            assert list_mixed_pairs(world) == [], number
            if killed != "up":
                again = world.sloth(line)
                assert again.exit_code in (0, 13), f"{number}: {again.output}"
            world.bring_back()
            assert list_mixed_pairs(world) == [], number
            world.must("up")
            assert world.picture() == wanted, number
    assert number > 1


@pytest.mark.timeout(900)
@pytest.mark.parametrize("killed", ["up", ROTATE_SSH_KEY])
def test_node_that_leaves_again_amid_its_new_ssh_key_can_miss_another(copy_world, killed):
    for number in count(1):
        with copy_world() as world:
            world.off.add("work-1")
            assert world.sloth(ROTATE_SSH_KEY).exit_code == 13
            world.bring_back()
            if not world.kill(killed, at_moment(number)):
                break
            world.off.update(("work-1", "cp-2"))
            assert world.sloth(ROTATE_SSH_KEY).exit_code == 13, number
            world.bring_back()
            world.must("up")
            assert_only_present_key_opens(world)
    assert number > 1

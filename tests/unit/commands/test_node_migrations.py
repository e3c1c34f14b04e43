"""What `plan` and `up` do with the leftovers of earlier releases. tests/mesh/test_filter_removal.py has real nodes."""

import re
from functools import partial

import pytest

from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import ManyErrors, SlothError
from sloth.node_setup.migrations.remove_old_ebpf_filter import EARLY_FILTER
from sloth.node_setup.migrations.restart_coredns import OUTDATED_DNS
from tests.unit.commands import toy
from tests.unit.commands.world import World

COVERS = (
    "sloth/node_setup/migrations",
    "sloth/phases/run_node_setup_migrations.py",
)


@pytest.mark.parametrize("is_attached", [True, False])
def test_one_warning_only_while_the_filter_is_attached(tmp_path, monkeypatch, capsys, is_attached):
    world = World(tmp_path, workers=1).install(monkeypatch)
    bring_up(world.options, yes=True)
    if is_attached:
        monkeypatch.setitem(toy.SIGNS, "early_filter", "attached")

    def count_printed():
        return "".join(capsys.readouterr()).count("early filter")

    warnings = show_plan(world.options).warnings
    assert sum("early filter from cp-1, work-1" in text for text in warnings) == is_attached
    assert count_printed() == is_attached
    bring_up(world.options, yes=True)
    assert count_printed() == is_attached


@pytest.fixture
def outdated(tmp_path, monkeypatch):
    """A cluster whose nodes have both leftovers. `ran` lists the migrations' commands, and `failing` makes one fail."""
    world = World(tmp_path, workers=1).install(monkeypatch)
    bring_up(world.options, yes=True)
    world.ran, world.failing = [], ""

    def run(name, host, _match):
        world.ran.append(name)
        return int(name == world.failing)

    patterns = {"filter": r"# shellcheck .*early-filter.*", "probe": r"for comm in .*", "restart": r".* rollout restart .*"}
    patterns["mark"] = r"rm -f \S+/dns.outdated"
    for host in world.living().values():
        for name, pattern in patterns.items():
            host.handlers.insert(0, (re.compile(pattern, re.DOTALL), partial(run, name)))
    for migration in (EARLY_FILTER, OUTDATED_DNS):
        monkeypatch.setitem(toy.SIGNS, migration.fact, "yes")
    return world


def test_the_plan_names_the_restart_and_runs_nothing(outdated):
    assert "restart CoreDNS" in str(show_plan(outdated.options).data)
    assert outdated.ran == []


def test_the_mark_is_removed_only_after_one_restart(outdated):
    bring_up(outdated.options, yes=True)
    assert outdated.ran == ["filter", "filter", "probe", "probe", "restart", "mark", "mark"]


def test_pods_keep_running_if_the_check_before_the_restart_fails(outdated):
    outdated.failing = "probe"
    with pytest.raises((SlothError, ManyErrors)):
        bring_up(outdated.options, yes=True)
    assert {"restart", "mark"}.isdisjoint(outdated.ran)

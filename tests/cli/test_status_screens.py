"""The screens of `status`, `upgrade`, `backup` and `nodes` at 80 columns: docs/decisions/0092-screens.md."""

from unittest.mock import MagicMock

import pytest

from sloth.model.common_command_options import Options
from sloth.operations.backup.drill import action as drill
from sloth.terminal.console import stdout
from sloth.terminal.word_wrap import print_sentences
from tests.degraded_cluster import toy
from tests.degraded_cluster.world import DegradedCluster, build
from tests.screen import open_screen, run_on_screen

COVERS = (
    "sloth/operations/health/print_command_output.py",
    "sloth/operations/health/problem_summary.py",
    "sloth/operations/upgrade/print_upgrade_plan.py",
    "sloth/operations/backup/print_command_output.py",
    "sloth/operations/nodes/command.py",
    "sloth/cluster/change/result_text.py",
)

TABLE = 6  # lines


@pytest.fixture
def shop(tmp_path, monkeypatch):
    world = DegradedCluster(build(tmp_path, monkeypatch)).install(monkeypatch)
    yield world
    world.api.close()


def test_cluster_that_is_not_created_leads_to_up(tmp_path, monkeypatch):
    world = DegradedCluster(tmp_path).install(monkeypatch)
    exits = {"status": 15, "health": 15, "upgrade plan": 2, "backup create": 15, "backup list": 0, "backup verify": 15}
    exits |= {"nodes list": 0, "nodes cordon cp-1": 15, "nodes remove cp-1": 2, "nodes update": 2}
    for line, code in exits.items():
        done = world.sloth(line)
        assert done.exit_code == code and "not created yet" in done.output and "next: sloth up\n" in done.output, line


def test_screens_keep_their_budgets(shop):
    shop.edit("  pools:", '  maintenance: {window: "0 3 * * 0", updates: [os]}\n  pools:')
    healthy = run_on_screen("status")
    assert "backup: " in healthy.text and "no maintenance run yet, next window Sun" in healthy.text, healthy.text
    assert healthy.exit_code == 0 and len(healthy.lines) <= TABLE + 3, healthy.text
    for name in ("cp-1", "work-2"):
        shop.off = {name}
        screen = run_on_screen("status")
        assert screen.exit_code == 15 and len(screen.lines) == len(healthy.lines) + 2, screen.text
        assert screen.lines[-1] == f"next: start {name}, or run sloth recover"
        assert f"sloth ssh {name}" not in shop.sloth("health --output json").stdout
    assert "not read: the node is unreachable" in shop.sloth("health").stdout
    shop.bring_back()
    shop.write()
    assert len(run_on_screen("upgrade plan").lines) == 4
    assert "KUBELET" in shop.must("upgrade plan").stdout
    assert shop.must(f"upgrade apply --yes --to {toy.NEW}").stdout.startswith(f"shop: upgraded to {toy.NEW}\n")
    shop.edit(toy.OLD, toy.NEW)
    assert run_on_screen("upgrade plan").lines == [f"shop already runs {toy.NEW}"]
    shop.must("stop")
    assert run_on_screen("status").lines[-3:] == ["shop: critical", "the cluster is stopped", "next: sloth start"]


def test_no_word_is_broken_and_commands_can_be_copied():
    command = "sloth state export shop.sloth --cluster shop"
    text = f"{'unreachable ' * 10}so: {command}"
    with open_screen() as screen:
        print_sentences(stdout(Options()), text)
    assert screen.text.split() == text.split() and screen.lines[-1] == f"  {command}"


def test_drill_on_another_architecture_passes_with_a_note(shop, monkeypatch):
    def restore(_options, _request, _copy, _place, result):
        result.restore_seconds, result.architecture = 1.0, "riscv64"

    monkeypatch.setattr(drill, "DrillCluster", MagicMock())
    monkeypatch.setattr(drill, "require_disk_and_memory", lambda *_: None)
    monkeypatch.setattr(drill, "_run_drill", restore)
    text = shop.must("backup drill").stdout
    assert "note: the copy ran on riscv64" in text and ": passed" in text

"""Shared code decides by what a command declares, never by its name."""

import re

from sloth.model.command_preconditions import STRICT, Command
from tests.command_needs import ROOT, list_declared

COVERS = (
    "sloth/model/command_preconditions.py",
    "sloth/cluster/up_and_plan_requirements.py",
    "sloth/operations/backup/command_requirements.py",
)

SHARED = ("runtime", "phases", "engine", "managed")
COMPARISON = re.compile(r"(?<!for )\b(verb|operation|command\.name) (==|!=|in|not in) [\"(_A-Z]")


def test_no_shared_code_compares_the_name_of_a_command():
    files = [path for folder in SHARED for path in (ROOT / "sloth" / folder).rglob("*.py")]
    assert [f"{path.name}: {line}" for path in files for line in path.read_text().splitlines() if COMPARISON.search(line)] == []


def test_a_command_that_declares_nothing_gets_the_strictest_gate():
    assert Command("new").gate == STRICT
    assert STRICT.needs_checked_import and STRICT.needs_control_plane and not ~STRICT.waits_for


def test_no_dry_run_fetches_or_reads_secrets():
    previews = [command.as_preview() for command in list_declared() if command.fetches]
    assert previews
    assert not any(preview.fetches or preview.secrets or preview.reconciles_cluster for preview in previews)

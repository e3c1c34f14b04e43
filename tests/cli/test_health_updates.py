"""`sloth health` names waiting updates and reboots, and keeps its exit code."""

import json

from tests.unit.commands.toy import _inspect
from tests.unit.commands.toy_update import override

COVERS = ("sloth/health/pending_os_update_checks.py",)

CASES = {
    "state=read age=60 packages=vim": [("healthy", "1 other update")],
    "state=read age=60 packages=ssl security=ssl": [("warning", "1 security update waiting: ssl")],
    "state=read age=60 offered=ssl security=ssl": [("warning", "kept back: ssl")],
    "state=read age=900000 packages=ssl security=ssl": [("warning", "ssl"), ("unknown", "10 days old")],
    "state=read age=900000": [("unknown", "10 days old")],
    "state=read age=-900": [("unknown", "age")],
    "state=unreadable error=damaged reboot=kernel": [("warning", "reboot: kernel"), ("unknown", "damaged")],
    "state=unfinished": [("unknown", "interrupted")],
    "age=60 packages=": [("unknown", "timed out")],
}


def test_updates_are_named_and_do_not_count(sloth, world):
    assert sloth("up").exit_code == 0
    for facts, expected in CASES.items():
        lines = "".join(f"updates.{fact}\n" for fact in facts.split())
        override(world.host("work-1"), r"uname .*updates\.state.*", lambda *asked, lines=lines: lines + _inspect(*asked))
        result = sloth("health", "--output", "json")
        assert result.exit_code == 0
        rows = [row for row in json.loads(result.stdout)["data"]["updates"] if row["subject"] == "work-1"]
        for row, (severity, text) in zip(rows, expected, strict=True):
            assert row["severity"] == severity and text in row["summary"], facts
    assert "apt timed out" in sloth("health").output

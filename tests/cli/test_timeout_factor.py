"""`--timeout-factor` and its variable on the command line."""

import os

import pytest

from sloth.add_options_to_hints import add_selection_options
from sloth.errors import TooSlow
from sloth.model.common_command_options import Options
from sloth.model.timeout_factor import VARIABLE, get_timeout_factor, with_larger_factor

COVERS = ("sloth/model/timeout_factor.py", "sloth/runtime/cli_command.py")


@pytest.mark.parametrize("value", ["0", "0.5", "-2", "101", "nan", "inf", "3x", "1,5"])
def test_invalid_factor_is_refused(sloth, value):
    for done in (sloth("validate", f"--timeout-factor={value}"), sloth("validate", env={VARIABLE: value})):
        assert done.exit_code == 2
        assert "1 to 100" in done.output


def test_option_wins_over_the_variable_and_ends_with_the_command(sloth, monkeypatch):
    def too_slow(*_args, **_kwargs):
        raise TooSlow("step/timed-out", f"too slow at {get_timeout_factor():g}", hint=with_larger_factor("sloth up"))

    monkeypatch.setattr("sloth.operations.certificates.actions.load_selected_spec", too_slow)
    monkeypatch.setenv(VARIABLE, "7")
    done = sloth("certs", "rotate", "--timeout-factor", "1.5", "--yes")
    assert "too slow at 1.5" in done.output
    assert "sloth certs rotate --yes --timeout-factor 6" in done.output
    assert os.environ[VARIABLE] == "7"


def test_factor_changes_no_plan_and_no_stamp(sloth, tmp_path):
    saved = str(tmp_path / "saved.plan")
    assert sloth("plan", "--out", saved).exit_code == 0
    assert sloth("up", saved, "--timeout-factor", "5").exit_code == 0
    assert "nothing to change" in sloth("up", "--timeout-factor", "20").output


@pytest.mark.parametrize(
    ("command", "hint"),
    [
        (("up", "saved.plan"), "sloth up --timeout-factor 6"),
        (("nodes", "add", "work"), "sloth nodes add work --timeout-factor 6"),
        (("backup", "create", "--timeout-factor=2", "-f", "a b"), "sloth backup create -f 'a b' --timeout-factor 6"),
        (("ssh", "n-1", "--", "echo", "--timeout-factor"), "sloth ssh n-1 --timeout-factor 6 -- echo --timeout-factor"),
    ],
)
def test_hint_continues_the_command_with_a_larger_factor(command, hint):
    assert add_selection_options("sloth up --timeout-factor 6", Options(command=command, timeout_factor="2")) == hint


def test_other_hints_keep_the_option(monkeypatch):
    monkeypatch.delenv(VARIABLE, raising=False)
    assert add_selection_options("sloth up", Options(timeout_factor="2")) == "sloth up --timeout-factor 2"

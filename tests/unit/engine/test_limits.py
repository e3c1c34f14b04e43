"""Time limits in the real shell: the user's factor, and more time for a step that makes progress."""

from __future__ import annotations

from pathlib import Path

import pytest

from sloth.engine import shell
from sloth.engine.operation_log import NullOperationLog
from sloth.engine.script_runner import run_script
from sloth.errors import StepError, TooSlow
from sloth.model.node_step_types import Ask, Do, Step, Wait, script_from_steps
from sloth.model.timeout_factor import VARIABLE
from tests.unit.engine.shells import execute

COVERS = ("sloth/model/timeout_factor.py",)


@pytest.fixture(autouse=True)
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The kernel's files of an idle machine, which a test may change. Progress is measured five times a second."""
    (tmp_path / "loadavg").write_text("0.10 0.10 0.10 1/100 4711\n")
    monkeypatch.setattr(shell, "_LOADAVG", str(tmp_path / "loadavg"))
    monkeypatch.setattr(shell, "_CGROUP", str(tmp_path))
    monkeypatch.setattr(shell, "_WINDOW", 0.2)
    monkeypatch.delenv(VARIABLE, raising=False)
    return tmp_path


def overload(machine: Path) -> None:
    (machine / "loadavg").write_text("9000.50 0.10 0.10 1/100 4711\n")


def ticks(count: int) -> str:
    """Sleep as the batch's clock does at a limit of 0.4 s, so that a busy machine slows both alike."""
    return f"for _ in $(seq {count}); do sleep 0.1; done"


def failure(step: Step) -> StepError:
    class Here:
        run = staticmethod(execute)

    with pytest.raises(StepError) as caught:
        run_script(script_from_steps(step), Here(), node="n-1", phase="", emit=lambda event: None, journal=NullOperationLog())
    return caught.value


def programs(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """curl, kubectl and etcdctl that print their arguments."""
    for name in ("curl", "kubectl", "etcdctl"):
        (folder / name).write_text('#!/bin/sh\nprintf "%s|" "$@"\n')
        (folder / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(folder), prepend=":")


@pytest.mark.parametrize(("factor", "seen"), [("", "1"), ("2.5", "3")])
def test_steps_see_the_factor_rounded_up(monkeypatch, factor, seen) -> None:
    monkeypatch.setenv(VARIABLE, factor)
    assert execute([Ask(title="t", run=f"sh -c 'echo ${VARIABLE}'")])[0].out == seen


def test_factor_stretches_the_limit_of_a_step(monkeypatch) -> None:
    monkeypatch.setenv(VARIABLE, "2.5")
    assert failure(Wait(title="w", until="false", timeout=0.4)).summary == "n-1: “w” timed out after 1 s"
    monkeypatch.setenv(VARIABLE, "100")
    assert execute([Do(title="t", run=ticks(10), timeout=0.4)])[0].ok


@pytest.mark.parametrize(
    ("run", "arguments"),
    [
        ("curl -sk -m 2 --connect-timeout 10 --retry 2 'a b'", "-sk|-m|6|--connect-timeout|30|--retry|2|a b|"),
        ("kubectl --request-timeout=3s --timeout=20s ''", "--request-timeout=9s|--timeout=60s||"),
        ("kubectl --timeout=0s --timeout=1m a=--timeout=5s x=5s", "--timeout=0s|--timeout=1m|a=--timeout=5s|x=5s|"),
        ("etcdctl --dial-timeout=2s --command-timeout=8s", "--dial-timeout=6s|--command-timeout=24s|"),
        ("echo curl -m 2 --request-timeout=3s", "curl -m 2 --request-timeout=3s"),
    ],
)
def test_factor_stretches_limits_within_a_step(machine, monkeypatch, run, arguments) -> None:
    programs(machine, monkeypatch)
    monkeypatch.setenv(VARIABLE, "3")
    assert execute([Ask(title="t", run=run)])[0].out == arguments


def test_starved_machine_stretches_limits_within_a_step(machine, monkeypatch) -> None:
    programs(machine, monkeypatch)
    step = Ask(title="t", run="curl -m 2")
    assert execute([step])[0].out == "-m|2|"
    overload(machine)
    assert execute([step])[0].out == "-m|8|"


def test_command_of_the_user_keeps_its_limits(machine, monkeypatch) -> None:
    programs(machine, monkeypatch)
    overload(machine)
    monkeypatch.setenv(VARIABLE, "3")
    assert execute([Do(title="t", run="curl -m 2", exact=True)])[0].out == "-m|2|"
    error = failure(Do(title="t", run="sleep 60", timeout=0.4, exact=True))
    assert error.summary == "n-1: “t” timed out after 0.4 s"


def test_step_that_prints_gets_more_time() -> None:
    assert execute([Do(title="t", run="for _ in $(seq 25); do echo more; sleep 0.1; done", timeout=1)])[0].ok


def test_step_that_computes_gets_more_time(monkeypatch) -> None:
    monkeypatch.setattr(shell, "_BUSY", 0.01)  # this machine may have little to give
    step = Do(title="t", run="timeout 2.5 sh -c 'while :; do :; done'; true", timeout=1.5)
    assert execute([step])[0].ok


def test_wait_on_a_starved_machine_gets_more_time(machine) -> None:
    overload(machine)
    assert execute([Wait(title="w", until=ticks(12), timeout=0.4)])[0].ok


def test_output_of_a_wait_is_no_progress() -> None:
    error = failure(Wait(title="w", until="while :; do echo polling; sleep 0.05; done", timeout=0.4))
    assert (type(error), error.summary) == (StepError, "n-1: “w” timed out after 0.4 s")


def test_step_that_prints_for_ever_ends_at_ten_times_its_limit() -> None:
    error = failure(Do(title="t", run="while :; do echo again; sleep 0.02; done", timeout=0.4))
    assert (type(error), error.code) == (StepError, "step/timed-out")


def test_limit_on_a_starved_machine_says_too_slow(machine, monkeypatch) -> None:
    overload(machine)
    error = failure(Wait(title="w", until="false", timeout=0.4, hint="sloth status"))
    assert isinstance(error, TooSlow)
    assert (error.code, error.summary) == ("step/timed-out", "n-1: the machine is too slow: “w” timed out after 4 s")
    assert "n-1 is starved: its load is 9000.50 on " in error.detail
    assert error.hint == "sloth up --timeout-factor 3"


@pytest.mark.parametrize("file", ["cpu.stat", "cpu/cpu.stat"], ids=["cgroup v2", "cgroup v1"])
def test_inner_limit_in_a_throttled_container_says_too_slow(machine, file) -> None:
    (machine / "cpu").mkdir()
    (machine / file).write_text("nr_periods 200\nnr_throttled 190\nthrottled_time 1\n")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(shell, "_WINDOW", 60.0)
        slow = failure(Do(title="t", run="echo 'context deadline exceeded' >&2; false"))
        broken = failure(Do(title="t", run="echo 'no such file' >&2; false"))
    assert isinstance(slow, TooSlow) and "its CPU limit was used up 95 % of the time" in slow.detail
    assert not isinstance(broken, TooSlow)

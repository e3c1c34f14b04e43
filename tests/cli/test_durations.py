"""Every option of the command tree that takes a time takes `30s`, `1h30m` and a bare number of seconds."""

import inspect
import json
import re
from datetime import UTC, datetime
from typing import Annotated

import pytest
import typer
from typer.main import get_command
from typer.testing import CliRunner

from sloth.cli.kube.declare_subcommands import VERBS
from sloth.cli.kube.parser import Parser
from sloth.cli.kube.subcommand_lookup import load_subcommand_modules
from sloth.cli.main import app
from sloth.errors import UsageError
from sloth.model.common_command_options import Outcome
from sloth.operations.audit import filters
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption

COVERS = ("sloth/runtime/duration_option.py", "sloth/model/durations.py")

SECONDS = {"30s": 30, "1h30m": 5400, "900": 900}
TIME_NAME = re.compile(r"-(every|wait|timeout|ttl|expires|since|until|period|duration|interval|delay|age|seconds|minutes)$")
TIME_HELP = re.compile(r"\b(seconds|minutes|hours|days|(how|this|so) long)\b", re.I)
NOW = datetime(2026, 3, 1, tzinfo=UTC)


class Clock(datetime):
    @classmethod
    def now(cls, tz=None):
        return NOW


def takes_time(name, text, metavar):
    return metavar == "TIME" or TIME_NAME.search(name) or TIME_HELP.search(text or "")


def find_time_options(command, path="sloth"):
    """Yield each option of Typer's commands that looks like a time, with the function that reads it."""
    for option in command.params:
        if getattr(option, "is_flag", True) or not takes_time(option.opts[0], option.help, option.metavar):
            continue
        name = f"{path} {option.opts[0]}"
        if path == "sloth audit show":  # these take a date too
            yield name, lambda text: (NOW - filters.parse_time("--since", text)).total_seconds()
            continue
        if name == "sloth volumes restore --at":  # a moment, and no length of time
            continue
        durations = inspect.getclosurevars(inspect.unwrap(command.callback)).nonlocals["durations"]
        assert option.name in durations, f"declare {name} as a Duration"
        yield name, durations[option.name].parse
    for word, child in getattr(command, "commands", {}).items():
        if word != "kube":
            yield from find_time_options(child, f"{path} {word}")


def find_kube_time_options():
    load_subcommand_modules()
    for word in VERBS:
        for name, option in Parser(VERBS[word]).by_name.items():
            if option.kind is not bool and takes_time(name, option.mark.help, option.mark.metavar):
                yield f"sloth kube {word} {name}", option.mark.read or option.kind


def test_every_time_option_takes_units_and_bare_seconds(monkeypatch):
    monkeypatch.setattr(filters, "datetime", Clock)
    readers = dict([*find_time_options(get_command(app)), *find_kube_time_options()])
    assert {"sloth status --every", "sloth micro deploy --wait", "sloth kube drain --grace-period"} <= readers.keys()
    wrong = {}
    for name, read in readers.items():
        for text, seconds in SECONDS.items():
            try:
                found = read(text)
            except UsageError as error:
                found = error.summary
            if found != seconds:
                wrong[f"{name} {text}"] = found
    assert wrong == {"sloth kubeconfig --ttl 30s": "--ttl must be at least 10m, not '30s'"}


def run_toy_command(*words):
    toy = typer.Typer()

    @subcommand(toy, "poll")
    def poll(options, every: Annotated[float, DurationOption("--every", min="1s", max="1d", help="")] = 120):
        return Outcome("Poll", data={"every": every})

    done = CliRunner().invoke(toy, [*words, "--output", "json"])
    return done.exit_code, json.loads(done.stdout)


@pytest.mark.parametrize(("text", "seconds"), [(None, 120), ("1", 1), ("1.5", 1.5), ("5min", 300), ("1d", 86400)])
def test_command_gets_seconds(text, seconds):
    words = ["--every", text] if text else []
    assert run_toy_command(*words)[1]["data"] == {"every": seconds}


@pytest.mark.parametrize("text", ["", "soon", "-1", "nan", "inf", "999ms", "1d1s"])
def test_wrong_duration_is_a_usage_error(text):
    code, answer = run_toy_command("--every", text)
    assert (code, answer["errors"][0]["code"]) == (2, "usage/duration")


def test_grace_period_is_never_rounded_to_zero_and_keeps_its_default():
    load_subcommand_modules("delete")

    def read(text):
        return Parser(VERBS["delete"]).read(["pod/web", f"--grace-period={text}"], print)["--grace-period"]

    assert [read(text) for text in ("500ms", "0", "-1")] == [1, 0, -1]
    with pytest.raises(UsageError):
        read("-1s")

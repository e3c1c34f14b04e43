"""The command line in this process, on a world of toy machines."""

import json
import re
import shlex
from importlib.resources import files

import jsonschema
import pytest
from typer.testing import CliRunner

from tests.unit.commands.world import World

SCHEMA = json.loads(files("sloth").joinpath("ui/envelope.schema.json").read_text())


# They set up or serve this very machine, or wait a minute for a node that boots.
NOT_HERE = ("sloth doctor", "sloth mirror", "sloth ssh")


def next_command(output):
    """What stands behind `next:`, if it is one of our commands that can be typed in a test."""
    found = re.search(r"^next: (sloth .+?)(?: > \S+)?$", output, re.MULTILINE)
    return found[1] if found and not found[1].startswith(NOT_HERE) else ""


@pytest.fixture
def world(tmp_path, monkeypatch):
    made = World(tmp_path).install(monkeypatch)
    monkeypatch.chdir(tmp_path)
    for name in ("FORCE_COLOR", "NO_COLOR"):
        monkeypatch.delenv(name, raising=False)
    return made


@pytest.fixture
def sloth(world):
    """`sloth("up", "-y")`; what came of it has `exit_code`, `stdout`, `stderr`."""
    from sloth.cli.main import app

    last = []

    def run(*words, input=None, env=None):
        last[:] = [CliRunner().invoke(app, list(words), input=input, env=env, prog_name="sloth")]
        return last[0]

    yield run
    # Where a test ends with a failure, what it says to type next is typed, in that state.
    if last and last[0].exit_code and (command := next_command(last[0].output)):
        done = run(*shlex.split(command)[1:])
        assert done.exit_code not in (1, 2), f"{command}: {done.output}"


@pytest.fixture
def envelope(sloth):
    """The same with `--output json`: the exit code and the document, which fits its schema."""

    def run(*words, input=None):
        done = sloth(*words, "--output", "json", input=input)
        document = json.loads(done.stdout)
        jsonschema.validate(document, SCHEMA)
        assert document["ok"] is (document["errors"] == [])
        return done.exit_code, document

    return run

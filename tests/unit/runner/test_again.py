"""A test that fails once is tried alone; whoever reads the end of the run learns of it."""

import os
import subprocess
import sys

import pytest

from tests.runner import again

COVERS = ("tests/runner/again.py",)

ONCE = """
from pathlib import Path

def test_steady():
    pass

def test_upset():
    seen = Path(__file__).with_name("seen")
    first = not seen.exists()
    seen.touch()
    assert not first
"""


@pytest.fixture
def run(tmp_path):
    (tmp_path / "pytest.ini").write_text("[pytest]\n")
    command = [sys.executable, "-m", "pytest", "-q"]
    env = {key: value for key, value in os.environ.items() if not key.startswith("PYTEST")}
    env["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"

    def run(text):
        (tmp_path / "test_it.py").write_text(text)
        return again.pytest(command, command, lambda words: subprocess.call(words, env=env, cwd=tmp_path))

    return run


def test_what_passes_alone_is_green_and_named(run, capfd):
    assert run(ONCE) == (0, ["test_it.py::test_upset"])
    told = capfd.readouterr().out
    assert "1 failed, 1 passed" in told
    assert told.rstrip().rpartition("\n")[2].startswith("1 passed")


def test_what_fails_twice_is_a_failure(run):
    assert run("def test_wrong():\n    assert False\n") == (1, [])


def test_many_failures_are_no_accident(run, capfd):
    text = "import pytest\n@pytest.mark.parametrize('number', range(11))\ndef test_wrong(number):\n    assert False\n"
    assert run(text) == (1, [])
    assert "again, alone" not in capfd.readouterr().out


def test_a_run_that_was_broken_off_is_not_tried_again(run):
    assert run("import nothing_of_the_kind\n")[0] == 2


def test_a_test_on_real_nodes_is_repeated_with_those_that_it_builds_on(run, tmp_path):
    (tmp_path / "tests/e2e").mkdir(parents=True)
    history = ONCE.replace("    pass", "    global built; built = True").replace("not first", "built and not first")
    (tmp_path / "tests/e2e/test_story.py").write_text(history)
    assert run("") == (0, ["tests/e2e/test_story.py::test_upset"])

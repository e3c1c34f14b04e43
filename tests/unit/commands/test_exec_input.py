"""`sloth nodes exec` has no standard input, and says so if somebody gives it some."""

import os
import subprocess
import sys

import pytest

COVERS = ("sloth/operations/nodes/action_exec.py", "sloth/operations/nodes/command_exec.py")

ASK = "from sloth.operations.nodes.command_exec import _given_input; print(_given_input())"


def answer(**given):
    done = subprocess.run([sys.executable, "-c", ASK], capture_output=True, text=True, check=True, **given)
    return done.stdout.strip() == "True"


@pytest.mark.parametrize(("text", "given"), [("data", True), ("", False)])
def test_a_file_and_a_pipe_with_data(tmp_path, text, given):
    (tmp_path / "input").write_text(text)
    with open(tmp_path / "input") as file:
        assert answer(stdin=file) is given
    read, write = os.pipe()
    os.write(write, text.encode())
    assert answer(stdin=read) is given
    os.close(read)
    os.close(write)


def test_nothing_is_given():
    assert not answer(stdin=subprocess.DEVNULL)

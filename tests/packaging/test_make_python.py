"""Which Python `make` takes, when it recreates .venv, and what it says without a supported Python."""

import os
import shutil
import subprocess
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.pythons import SUPPORTED, TOO_NEW, TOO_OLD
from tests.runner.suites import ROOT

COVERS = ("tools/venv.sh", "Makefile")

pytestmark = pytest.mark.needs("make")
OLDEST, NEWEST = SUPPORTED[0], SUPPORTED[-1]
# The real interpreter runs the script's code, but reports another version. `-m venv` and `-m pip` are imitated, for speed.
PYTHON = """#!{real} -IS
import os, pathlib, shutil, sys, sysconfig
sysconfig.get_config_vars()
sys.version_info = (*map(int, "{version}".split(".")), 0)
sys._base_executable = os.path.realpath(sys.argv[0])
{quirk}
_, option, code, *words = sys.argv
if option == "-c":
    sys.argv = [option, *words]
    exec(code)
elif code == "venv":
    folder = pathlib.Path(words[-1])
    if "--clear" in words:
        shutil.rmtree(folder)
    (folder / "lib/python{version}").mkdir(parents=True)
    (folder / "bin").mkdir(exist_ok=True)
    (folder / "bin/python").symlink_to(sys._base_executable)
    (folder / "pip").touch()
    (folder / "pyvenv.cfg").touch()
elif code == "pip":
    sys.exit(not os.path.exists(".venv/pip"))
elif code == "ensurepip":
    import ensurepip
    pathlib.Path(".venv/pip").touch()
"""
NO_VENV = "sys.modules['ensurepip'] = None"  # as on Debian without python3-venv
FREE_THREADED = "sysconfig.get_config_vars()['Py_GIL_DISABLED'] = 1"


@dataclass
class Clone:
    """The Makefile on a machine whose PATH has only what a test adds."""

    root: Path

    @property
    def venv(self):
        return self.root / ".venv"

    def add_program(self, name, text="#!/bin/sh\n"):
        path = self.root / "bin" / name
        path.unlink(missing_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def add_python(self, name, version, quirk=""):
        self.add_program(name, PYTHON.format(real=os.path.realpath(sys.executable), version=version, quirk=quirk))

    def make(self, *words):
        command = [shutil.which("make"), *words]
        env = {"PATH": f"{self.venv}/bin:{self.root}/bin"}  # as after `activate`
        return subprocess.run(command, cwd=self.root, env=env, capture_output=True, text=True, check=False)

    def install(self, *words):
        done = self.make(".venv/installed", *words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def age(self):
        """Date everything back, since make may compare whole seconds."""
        for name in ("pyproject.toml", "requirements/runtime.txt", ".venv/pyvenv.cfg", ".venv/installed"):
            os.utime(self.root / name, (1e9, 1e9))

    def read_refusal(self, *words):
        done = self.make("up", *words)
        assert done.returncode != 0 and done.stdout == ""
        [line] = [line for line in done.stderr.splitlines() if not line.startswith("make:")]
        return line.removeprefix(f"sloth needs Python {OLDEST} to {NEWEST}, but ")

    def read_choice(self):
        return (self.venv / "bin/python").resolve().name


@pytest.fixture
def clone(tmp_path):
    for name in ("Makefile", "tools/venv.sh", "pyproject.toml", "requirements/runtime.txt"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    (tmp_path / "bin").mkdir()
    for name in ("sh", "awk", "rm", "touch"):
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))
    made = Clone(tmp_path)
    made.add_program("id", "#!/bin/sh\necho 1000\n")
    made.add_program("uname", "#!/bin/sh\necho Linux\n")
    return made


def test_oldest_is_that_of_pyproject():
    assert tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["requires-python"] == f">={OLDEST}"


@pytest.mark.parametrize("target", ["help", "clean"])
def test_targets_that_need_no_python(clone, target):
    done = clone.make(target)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize(
    ("version", "quirk", "chosen"),
    [
        (OLDEST, "", "python3"),
        (TOO_OLD, "", f"python{NEWEST}"),
        (TOO_NEW, "", f"python{NEWEST}"),
        (OLDEST, NO_VENV, f"python{NEWEST}"),
        (OLDEST, "sys.exit('pyenv: no such version')", f"python{NEWEST}"),
    ],
)
def test_python3_if_supported_else_the_newest(clone, version, quirk, chosen):
    clone.add_python("python3", version, quirk)
    for other in (OLDEST, NEWEST, TOO_NEW):
        clone.add_python(f"python{other}", other)
    clone.install()
    assert clone.read_choice() == chosen


@pytest.mark.parametrize(
    ("python", "program", "expected"),
    [
        (None, "apt-get", "python3 cannot be started. Next: sudo apt-get install python3-venv"),
        ((OLDEST, NO_VENV), "apt-get", f"python3 has no venv or ensurepip. Next: sudo apt-get install python{OLDEST}-venv"),
        ((TOO_OLD,), "apt-get", f"python3 is {TOO_OLD}. Next: install uv (https://docs.astral.sh/uv/), then: uv python"),
        ((TOO_OLD,), "brew", f"python3 is {TOO_OLD}. Next: brew install python@{NEWEST}"),
        ((TOO_NEW,), "dnf", f"python3 is {TOO_NEW}. Next: sudo dnf install python3.12"),
        ((NEWEST, FREE_THREADED), "uv", f"python3 is a free-threaded build or not CPython. Next: uv python install {NEWEST}"),
    ],
)
def test_without_a_supported_python_one_line_says_how_to_get_one(clone, python, program, expected):
    clone.add_program(program)
    if python:
        clone.add_python("python3", *python)
    assert clone.read_refusal().startswith(expected)
    assert not clone.venv.exists()


def test_mac_without_homebrew_is_sent_to_python_org(clone):
    clone.add_program("uname", "#!/bin/sh\necho Darwin\n")
    clone.add_python("python3", "3.9")
    assert clone.read_refusal().endswith("https://www.python.org/downloads/macos/")


def test_advice_is_for_the_python_that_lacks_only_venv(clone):
    clone.add_program("apt-get")
    clone.add_python("python3", TOO_OLD)
    clone.add_python(f"python{OLDEST}", OLDEST, NO_VENV)
    assert clone.read_refusal().endswith(f"apt-get install python{OLDEST}-venv")


@pytest.mark.parametrize(("name", "problem"), [("old", f"is {TOO_OLD}"), ("new", f"is {TOO_NEW}"), ("typo", "cannot be started")])
def test_unsupported_explicit_python_is_refused_and_the_environment_stays(clone, name, problem):
    for program, version in {"python3": OLDEST, "old": TOO_OLD, "new": TOO_NEW}.items():
        clone.add_python(program, version)
    clone.install()
    assert clone.read_refusal(f"PYTHON={name}") == f"PYTHON={name} {problem}. Next: run make with PYTHON=python3"
    assert (clone.venv / "installed").exists()


def test_explicit_python_wins_and_its_environment_is_kept(clone):
    clone.add_python("python3", NEWEST)
    clone.add_python("mine", OLDEST)
    clone.install()
    clone.age()
    assert "installing sloth" in clone.install("PYTHON=mine")
    assert clone.read_choice() == "mine"
    for words in ([], ["PYTHON=mine"], ["PYTHON=.venv/bin/python"]):
        assert "creating" not in (printed := clone.install(*words)) and "installing" not in printed


def interrupt_creation(clone):
    clone.add_python("first", OLDEST, NO_VENV)
    (clone.venv / "installed").unlink()
    (clone.venv / "pip").unlink()


DAMAGES = {
    "its Python cannot be started": lambda clone: (clone.root / "bin/first").unlink(),
    f"its Python is {TOO_NEW}": lambda clone: clone.add_python("first", TOO_NEW),
    f"its Python has become {NEWEST}": lambda clone: clone.add_python("first", NEWEST),
    "it was moved": lambda clone: (clone.venv / "bin/sloth").write_text("#!/former/place/.venv/bin/python\n"),
    "it has no pip": interrupt_creation,
}


@pytest.mark.parametrize("reason", DAMAGES)
def test_stale_environment_is_recreated_and_installed_into(clone, reason):
    clone.add_python("first", OLDEST)
    clone.add_python("python3", NEWEST)
    clone.install("PYTHON=first")
    clone.age()
    DAMAGES[reason](clone)
    printed = clone.install()
    assert f": {reason}\ninstalling sloth" in printed
    assert clone.read_choice() == "python3"


def test_stale_environment_stays_while_no_python_can_replace_it(clone):
    clone.add_python("python3", OLDEST)
    clone.install()
    clone.add_python("python3", TOO_NEW)
    assert clone.read_refusal().startswith(f"python3 is {TOO_NEW}")
    assert (clone.venv / "installed").exists()


@pytest.mark.parametrize("is_environment", [False, True])
def test_what_make_did_not_create_is_completed_and_not_emptied(clone, is_environment):
    clone.add_python("python3", OLDEST)
    clone.venv.mkdir()
    if is_environment:  # as uv creates it
        clone.install()
        (clone.venv / "installed").unlink()
        (clone.venv / "pip").unlink()
    (clone.venv / "mine").touch()
    clone.install()
    assert (clone.venv / "mine").exists() and (clone.venv / "pip").exists()

"""Whoever types what stands behind `next:`, again and again, gets there: from nothing, from a spec, after a cluster."""

import re
import shlex
from pathlib import Path
from shutil import copytree

import pytest

from sloth.testing import FakeMachines
from tests.cli.test_verbs import NODE_WORDS, VERBS

COVERS = ("sloth/add_options_to_hints.py", "sloth/runtime/add_hints_to_errors.py")

PARTS = {  # groups whose verbs work on what is there
    ("down",): ["--yes"], ("state", "export"): ["demo.sloth"],
    ("state", "import"): ["demo.sloth"],
    ("state", "rollback"): ["1", "--yes"], ("providers", "show"): ["local"],
    ("certs", "rotate"): ["--encryption-key"], **NODE_WORDS,
}  # fmt: skip
# They serve for ever, set this machine up, build, ask release servers, or wait a minute for a node that boots.
LEFT = {("mirror", "serve"), ("mirror", "create"), ("doctor",), ("ssh",), ("autoscaler", "serve"), ("outdated",)}
LEFT |= {("metrics", "serve")}
KUBE = [
    ("kube", "get", "pods"),
    ("kube", "apply", "-f", "x.yaml"),
    ("kube", "top", "nodes"),
    ("kube", "--context", "x", "get", "pods"),
]


def nothing(world, _typed):
    world.spec.unlink()


def a_spec(_world, _typed):
    pass


def a_deleted_cluster(_world, typed):
    typed("up")
    typed("down", "--yes")


def a_node_that_is_silent(world, typed):
    typed("up")
    world.refused.add("work-1")


def a_control_plane_that_is_silent(world, typed):
    typed("up")
    world.refused.add("cp-1")


def a_spec_that_is_wrong(world, typed):
    typed("up")
    world.spec.write_text(world.spec.read_text().replace("count: 2", "count: two"))


@pytest.fixture(scope="module")
def worlds(tmp_path_factory):
    """Worlds as they are after some commands: the first test types these, the others get a copy."""
    return tmp_path_factory.mktemp("worlds")


@pytest.fixture
def typed_once(worlds, world, sloth):
    """`typed_once("up")`, then what comes after it."""
    way = []

    def run(*words):
        way.append("-".join(words))
        place = worlds / " ".join(way)
        if place.exists():
            copytree(place, world.directory, symlinks=True, dirs_exist_ok=True)
            world.machines = FakeMachines(world.directory, after=world.tick)
        else:
            assert sloth(*words).exit_code == 0
            copytree(world.directory, place, symlinks=True)

    return run


def typed(sloth, command):
    """In a shell: the exit code and stderr."""
    line, _, file = command.partition(" > ")
    done = sloth(*shlex.split(line)[1:])
    if file:
        Path(shlex.split(file)[0]).write_text(done.stdout)
    return done


def next_line(done):
    found = re.search(r"^next: (.+)$", done.stderr, re.MULTILINE)
    return found[1] if found else ""


@pytest.mark.parametrize(
    "before", [nothing, a_spec, a_deleted_cluster, a_node_that_is_silent, a_control_plane_that_is_silent, a_spec_that_is_wrong]
)
@pytest.mark.parametrize("words", [*(each for each in VERBS if each not in LEFT), *KUBE], ids=" ".join)
def test_what_is_told_to_type_leads_somewhere(world, sloth, typed_once, monkeypatch, words, before):
    monkeypatch.setenv("KUBECONFIG", str(world.directory / "kubeconfig"))
    before(world, typed_once)
    done, way = sloth(*words, *PARTS.get(words, [])), []
    while done.exit_code and (line := next_line(done)).startswith("sloth "):
        if world.refused and "when it is back, type the next command" in done.stderr:
            world.refused.clear()
        else:
            assert line not in way, f"in a circle: {way}"
        way.append(line)
        if line.startswith("sloth ssh "):
            return  # it would wait a minute for the node
        done = typed(sloth, line)
    assert len(way) <= 3, way

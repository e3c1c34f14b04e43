"""The first `up` raises the schema of the state. The released programs themselves judge the state before and after."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from sloth.model.saved_cluster_state import FIRST_SCHEMA, SCHEMA
from sloth.runtime.state_sync.replica_format import unpack_replica
from sloth.state.record_json import dump_record, parse_record
from tests import tools
from tests.compat.conftest import RELEASES, ROOT
from tests.unit.commands.toy_state import folder_of

COVERS = ("sloth/cluster/upgrade_state_schema.py", "sloth/state/migrations.py", "sloth/state/store_base_class.py")

RELEASE_0_5 = next(folder for folder in RELEASES if folder.name == "f8e909c1")
on_0_5 = pytest.mark.parametrize("release", [RELEASE_0_5], ids=["f8e909c1"])

# Runs a command line on the release's own simulated machines, so that no command can reach the network.
ON_TOYS = """
import os, pathlib, sys, pytest
from tests.unit.app import restore_flow
world_in = getattr(restore_flow, "world_in", None) or restore_flow._world
world_in(pathlib.Path.cwd(), lambda _: None, pytest.MonkeyPatch())
os.environ["SLOTH_DATA_DIR"] = sys.argv.pop(1)
module, _, function = sys.argv.pop(1).partition(":")
getattr(__import__("importlib").import_module(module), function)()
"""


@pytest.fixture(scope="module")
def checkouts(tmp_path_factory):
    return tmp_path_factory.mktemp("releases")


@pytest.fixture
def released(release, checkouts):
    """Run a command line with the code of the release."""
    code = checkouts / release.name
    if not code.exists():
        archive = subprocess.run(["git", "-C", ROOT, "archive", release.name, ":!tests/compat"], capture_output=True, check=False)
        if archive.returncode:
            tools.missing(f"this clone lacks commit {release.name}: git fetch --unshallow")
        code.mkdir()
        subprocess.run(["tar", "-xC", code], input=archive.stdout, check=True)
    entry = next(line for line in (code / "pyproject.toml").read_text().splitlines() if line.startswith("sloth = ")).split('"')[1]
    env = {name: value for name, value in os.environ.items() if not name.startswith(("COVERAGE", "PYTHONDONTWRITE"))}

    def run(*words, data="data"):
        command = [sys.executable, "-c", ON_TOYS, Path(data).absolute(), entry, *words]
        return subprocess.run(command, env=env | {"PYTHONPATH": str(code)}, capture_output=True, text=True, check=False)

    return run


def read_replica(world):
    return unpack_replica((folder_of(world.host("cp-1")) / "state").read_text().splitlines()[-1], "cp-1").record


def assert_refused(done):
    assert done.returncode and "state/newer" in done.stderr and "newer sloth" in done.stderr, done


def test_a_release_refuses_the_cluster_after_the_first_up(free, sloth, released):
    assert released("state", "show").returncode == 0
    assert sloth("up", "--yes").exit == 0
    before = free.snapshot()
    assert_refused(released("down", "--yes"))
    assert free.snapshot() == before


@on_0_5
def test_a_colleague_with_an_own_state_is_refused_by_the_replica(free, sloth, released):
    shutil.copytree("data", "colleague")
    assert sloth("up", "--yes").exit == 0
    before = free.snapshot()
    for line in ("up --yes", "nodes remove work-1 --yes", "backup prune --yes", "state refresh --yes", "down --yes"):
        assert_refused(released(*line.split(), data="colleague"))
    assert free.snapshot() == before


@on_0_5
def test_other_commands_keep_the_schema_and_the_release_goes_on(free, sloth, released):
    shutil.copytree("data", "node")
    for line in ("plan", "backup prune --yes", "nodes add work --yes", "nodes cordon work-1", "up --yes --target work-1"):
        done = sloth(*line.split())
        assert done.exit == 0, done
        assert free.state.load().schema == read_replica(free).schema == FIRST_SCHEMA, line
    # Like maintenance, this run has its own state, and learns the rest from the replica.
    done = released("nodes", "uncordon", "work-1", data="node")
    assert done.returncode == 0 and "caught up" in done.stderr, done


@on_0_5
def test_the_plan_announces_the_new_schema_once(free, sloth):
    free.write(control=3, workers=1)  # as the cluster is
    plan = sloth("plan", "--exit-code", "--out", "first.plan")
    assert plan.exit == 3 and "raise the state's schema to 2" in plan.stdout and "cannot be undone" in plan.stderr, plan
    assert "raise the state's schema" in sloth("plan", "--verbose").stdout
    done = sloth("up", "first.plan")
    assert "raised the state's schema" in done.stdout, done
    assert free.state.load().schema == read_replica(free).schema == SCHEMA
    assert "schema" not in sloth("plan").stderr + sloth("up", "--yes").stderr


@on_0_5
def test_the_plan_announces_the_new_home_of_the_backup_key_once(free, sloth):
    free.write(control=3, workers=1)
    assert "stores the private backup key on the control plane" in sloth("plan").stderr
    assert sloth("up", "--yes").exit == 0
    assert "backup key" not in sloth("plan").stderr


@on_0_5
def test_a_declined_up_keeps_the_schema(free, sloth):
    assert "usage/no-terminal" in sloth("up", "--replace", "work-1").stderr
    assert free.state.load().schema == FIRST_SCHEMA


@on_0_5
@pytest.mark.parametrize("line", ["state rollback {revision} --yes", "state import record.json --yes", "backup restore --yes"])
def test_older_data_does_not_lower_the_schema(free, sloth, line):
    free.write(control=3, workers=1)  # without a new node, the old revision is still kept after `up`
    revision = free.state.load().revision
    assert sloth("up", "--yes").exit == 0
    assert free.state.revision(revision).schema == FIRST_SCHEMA
    done = sloth(*line.format(revision=revision).split())
    assert done.exit == 0, done
    assert free.state.load().schema == SCHEMA


@pytest.mark.parametrize("file", sorted(RELEASE_0_5.rglob("record.json")), ids=lambda file: file.parent.name)
def test_a_state_of_the_last_release_is_written_back_unchanged(file):
    """Otherwise each release would take the other's replica for outdated, and replace it."""
    stored = {name: value for name, value in json.loads(file.read_text()).items() if name != "kit"}
    written = json.loads(dump_record(parse_record(json.dumps(stored).encode())))
    for values in (stored, written):  # the simulated distribution records none, so a migration adds them
        values.pop("components", None)
    assert written == stored

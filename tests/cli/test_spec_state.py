"""`spec.state`: the move, its pointer, and that every command follows them."""

import re
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from typer.main import get_command

import sloth as package
from sloth.backup.state_entries import get_keyring
from sloth.cli.main import app
from sloth.errors import StateError
from sloth.model.cli_command_catalogue import SERVERS, list_ineffective_options
from sloth.model.common_command_options import Options
from sloth.model.run_history import RunHistory
from sloth.model.saved_cluster_state import Record
from sloth.runtime.load_spec_and_state import list_cluster_names, state_address, state_of
from sloth.runtime.pulumi import read_pulumi_state, write_pulumi_state
from sloth.state.backends import open_state_store
from sloth.state.store_base_class import RecordStore
from tests.unit.state.aws_server import BUCKET
from tests.unit.state.conftest import aws, aws_process  # noqa: F401  fixtures

COVERS = (
    "sloth/runtime/state_move.py",
    "sloth/runtime/load_spec_and_state.py",
    "sloth/runtime/refuse_wrong_spec.py",
    "sloth/state/moved_state_pointer.py",
    "sloth/state/store_base_class.py",
    "sloth/state/backends.py",
)

STACKS = {"cloud.json": b"{}"}


def name_state(world, folder):
    world.write(workers=0)
    address = f"file://{world.directory / folder}" if folder else ""
    world.spec.write_text(world.spec.read_text() + (f"  state: {address}\n" if folder else ""))
    return address


def open_at(address):
    return state_of(Options(state=address), "demo")


@pytest.fixture
def must(sloth):
    def run(line, **more):
        done = sloth(*line.split(), **more)
        assert done.exit_code == 0, f"{line}: {done.output}"
        return done.output

    return run


@pytest.fixture
def local(world, must):
    """The data directory, with a cluster, its backup key and a state of the engine."""
    name_state(world, "")
    must("up")
    must("state export demo.sloth")
    write_pulumi_state("demo", world.directory / "data", "", STACKS)
    return world.directory / "data"


@pytest.mark.parametrize("killed_before", ["receive", "point_to"])
def test_move_is_offered_and_resumed(world, local, sloth, must, monkeypatch, killed_before):
    before, machines, team = world.state.load(), world.machines.survey(), name_state(world, "team")
    assert f"moves it to {team}" in must("plan --out plan.json")
    must("up --dry-run")
    assert "usage/no-terminal" in sloth("up").stderr and not open_at(team).exists

    def kill(*_):
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(RecordStore, killed_before, kill)
        assert sloth("up", "--yes").exit_code != 0
    assert world.state.load() == before
    must("up plan.json")
    assert state_address(Options(), "demo") == team and world.machines.survey() == machines
    assert get_keyring(open_at(team).load()) == get_keyring(before) and get_keyring(before)
    assert read_pulumi_state("demo", local, team) == STACKS


def test_every_way_to_the_cluster_follows_each_edit(world, local, sloth, must, monkeypatch, tmp_path_factory):
    machines, first = world.machines.survey(), name_state(world, "first")
    monkeypatch.setenv("SLOTH_PASSPHRASE", "words of the team")  # the local record has the generated key
    must("up --yes")
    colleague = {"SLOTH_DATA_DIR": str(world.directory / "colleague")}
    assert "demo" in must("state list", env=colleague)
    must("nodes list -c demo", env=colleague)
    must("plan --exit-code", env=colleague)
    second = name_state(world, "second")
    must("up --yes")
    for folder in ("second", "second/", "first", ""):
        name_state(world, folder)
        must("up")
        must("plan --exit-code", env=colleague)
    assert world.machines.survey() == machines and read_pulumi_state("demo", local, second) == STACKS
    assert f"has moved to {second}" in sloth("up", "--state", first).stderr
    monkeypatch.chdir(tmp_path_factory.mktemp("elsewhere"))
    assert list_cluster_names(Options()) == ["demo"]
    for line in ("plan", "nodes list", "kubeconfig", "state show", "unlock", "addons list", "down --yes --forget-backups"):
        must(f"{line} -c demo")
    assert list_cluster_names(Options(), deleted=True) == []


def test_colleagues_outlast_the_deletion_of_the_old_store(world, must):
    early, late = ({"SLOTH_DATA_DIR": str(world.directory / name), "SLOTH_PASSPHRASE": "team words"} for name in "ab")
    mover = {"SLOTH_PASSPHRASE": "team words"}
    for folder, readers in (("first", (early, late)), ("second", (early,))):
        name_state(world, folder)
        must("up --yes", env=mover)
        for env in readers:
            must("state show", env=env)
    shutil.rmtree("first")
    must("state show -c demo", env=early)
    must("state show", env=late)


def test_no_script_takes_a_cluster_for_its_namesake_in_another_store(world, sloth, must):
    prod = name_state(world, "prod")
    must("up")
    machines, staging = world.machines.survey(), f"file://{world.directory}/staging"
    Path("second.yaml").write_text(world.spec.read_text().replace(prod, staging))
    Path("overlay.yaml").write_text(f"spec:\n  state: {staging}\n")
    for verb in ("down", "up"):
        for files in ("-f second.yaml", "-f sloth.yaml -f overlay.yaml"):
            assert "usage/other-cluster" in sloth(verb, "--yes", *files.split()).stderr
    assert (world.machines.survey(), state_address(Options(), "demo")) == (machines, prod)


def test_home_of_an_unknown_user_is_no_address(world, sloth):
    assert "usage/state-url" in sloth("state", "list", "--state", "file://~no-such-user/state").stderr


def list_commands(group, words=()):
    for name in group.list_commands(None):
        command = group.get_command(None, name)
        if hasattr(command, "list_commands"):
            yield from list_commands(command, (*words, name))
        elif any(each.name == "state" for each in command.params) and not any(each.required for each in command.params):
            yield " ".join((*words, name))


def test_each_command_opens_the_state_of_a_spec_above_it(world, monkeypatch):
    name_state(world, "team")
    Path("below").mkdir()
    monkeypatch.chdir("below")
    opened, root = {}, get_command(app)

    def stop(store):
        opened[line] = store.folder
        raise SystemExit

    monkeypatch.setattr(RecordStore, "_read_record", stop)
    for line in list_commands(root):
        if not line.startswith(
            (*SERVERS, "doctor", "mirror", "config", "validate")
        ) and "--cluster" not in list_ineffective_options(line):
            with pytest.raises(SystemExit):
                root.main(line.split(), "sloth")
    assert len(opened) > 40 and set(opened.values()) == {world.directory / "team/clusters/demo"}


def test_move_to_a_bucket_needs_a_passphrase_and_survives_a_second_name(world, local, sloth, must, monkeypatch, aws):  # noqa: F811
    bucket = f"s3://{BUCKET}/team?endpoint={aws.url}"
    world.spec.write_text(f"{world.spec.read_text()}  state: {bucket}\n")
    assert "credentials/shared-passphrase" in sloth("up", "--yes").stderr and state_address(Options(), "demo") == ""
    monkeypatch.setenv("SLOTH_PASSPHRASE", "words of the team")
    must("up --yes")
    assert state_address(Options(), "demo") == bucket and read_pulumi_state("demo", local, bucket) == STACKS
    world.spec.write_text(world.spec.read_text().replace("127.0.0.1", "localhost"))
    assert "state/locked" in sloth("up", "--yes").stderr
    must("nodes list -c demo")
    open_state_store("", local, "demo").point_to(bucket.replace(BUCKET, "deleted-bucket"))
    must("state show")


def test_no_module_opens_the_state_by_the_option():
    """Each must ask `state_address`, or it misses `spec.state` and the pointer."""
    root = Path(package.__file__).parent
    texts = {str(path.relative_to(root)): path.read_text() for path in root.rglob("*.py")}
    opens = re.compile(r"(_pulumi_\w+|cloud_machines|open_state_store|parse_url)\((?:[^()]|\([^()]*\))*options\.state\b")
    assert [name for name, text in texts.items() if "options.state" in text and opens.search(text)] == []
    assert {name for name, text in texts.items() if " open_state_store(" in text} == {
        "state/backends.py",
        "runtime/load_spec_and_state.py",
        "runtime/state_move.py",
    }


def test_flag_wins_without_a_word(world, must):
    name_state(world, "team")
    assert "team" not in must(f"up --state file://{world.directory}/own")
    assert not Path("team").exists() and list_cluster_names(Options()) == []


def test_new_cluster_is_not_lost_with_the_field_or_the_disk(world, sloth, must):
    team = name_state(world, "team")
    must("up -f -", input=world.spec.read_text())
    assert open_at(team).load().founded
    Path("team").rename("unmounted")
    for folder in ("", "other"):
        name_state(world, folder)
        assert "state/moved" in sloth("up", "--yes").stderr
    name_state(world, "data")
    assert "usage/state-url" in sloth("up", "--yes").stderr


@pytest.mark.parametrize("history", [RunHistory(), RunHistory(ids=("first", "second"))], ids=["released", "with ids"])
def test_only_a_later_record_of_the_cluster_takes_over(world, local, sloth, must, monkeypatch, history):
    world.state.save(replace(world.state.load(), history=history))
    ours, team = world.state.load(), name_state(world, "team")
    real, saved = RecordStore.versions, {}

    def versions(store):
        return [replace(each, **saved) if "team" in store.folder.parts else each for each in real(store)]

    monkeypatch.setattr(RecordStore, "versions", versions)
    other = replace(ours, backup={}, history=RunHistory(ids=("first",)))
    for theirs, year in ((Record(cluster="demo"), "9999"), (other, "2000"), (replace(other, imported_at=1), "9999")):
        saved["saved"] = year
        there = open_at(team).restore(theirs)
        for line in ("up --yes", "down --yes", "kubeconfig"):
            assert "state/two-records" in sloth(*line.split()).stderr
        assert (world.state.load(), open_at(team).load()) == (ours, there)
        shutil.rmtree("team")
    open_at(team).restore(replace(other, history=RunHistory(ids=("first", "second", "third"))))
    assert "a pointer stays" in must("kubeconfig")
    assert get_keyring(open_at(team).load()) == get_keyring(ours)


def test_import_leaves_a_pointer_that_older_releases_refuse(world, local, must, monkeypatch):
    team, old = f"file://{world.directory}/team", world.state
    must(f"state import demo.sloth --state {team}")
    assert state_address(Options(), "demo") == team
    monkeypatch.setattr("sloth.state.store_base_class.read_pointer", lambda _: "")
    for use in (old.load, lambda: old.restore(Record(cluster="demo"))):
        with pytest.raises(StateError) as caught:
            use()
        assert caught.value.code == "state/newer"


def test_import_of_an_older_export_retires_nothing(world, local, must):
    world.state.save(replace(world.state.load(), pins="later"))
    assert "has another state" in must(f"state import demo.sloth --state file://{world.directory}/team")
    assert state_address(Options(), "demo") == ""

"""Which spec and cluster a command means: from a subfolder, by name, and from a second folder."""

import json
import os
import re
from pathlib import Path

import pytest

import sloth as package
from sloth.cli.kube.command import run as run_kube
from sloth.cli.select_assistant_cluster import choose_cluster
from sloth.config.resolve_secret_file_paths import resolve_secret_files
from sloth.config.yaml_tree_with_positions import Mark, build_tree
from sloth.model.common_command_options import Options
from sloth.runtime.find_spec_files import find_nearest_spec
from sloth.runtime.terminal_prompts_and_progress import TerminalUser
from sloth.testing.kube import FakeKube

COVERS = (
    "sloth/runtime/refuse_wrong_spec.py",
    "sloth/runtime/find_spec_files.py",
    "sloth/runtime/spec_location.py",
    "sloth/runtime/load_spec_and_state.py",
    "sloth/cli/select_assistant_cluster.py",
    "sloth/cluster/delete_cluster.py",
    "sloth/clouds/enforce_deletion_protection.py",
)


def enter(folder, spec=""):
    folder.mkdir(parents=True, exist_ok=True)
    os.chdir(folder)  # the fixture `world` goes back
    if spec:
        Path("sloth.yaml").write_text(spec)


def create(world, sloth, *words, workers=0, **spec):
    world.write(workers=workers, **spec)
    done = sloth("up", *words)
    assert done.exit_code == 0, done.output
    return world.spec.read_text().replace("protect: true", "protect: false")


@pytest.mark.parametrize(
    ("files", "found"),
    [
        ("", None),  # the world's spec is above the home folder
        ("sloth.yaml", "../../sloth.yaml"),
        ("sloth.yaml a/sloth.yml", "../sloth.yml"),
        ("a/b/sloth.yaml a/b/sloth.yml", "sloth.yaml"),
        ("sloth.yaml a/.git", None),
        ("a/sloth.yaml a/.git", "../sloth.yaml"),
    ],
)
def test_search_goes_up_to_the_repository_or_home(world, files, found):
    enter(Path.home() / "a/b")
    for name in files.split():
        (Path.home() / name).touch()
    assert find_nearest_spec() == (found and Path(found))


def test_spec_of_another_user_above_is_named_but_not_read(world, envelope, monkeypatch):
    enter(world.directory / "below")
    real = Path.lstat
    monkeypatch.setattr(Path, "lstat", lambda path: os.stat_result((*real(path)[:4], 54321, *real(path)[5:])))
    assert "../sloth.yaml belongs to another user" in envelope("validate")[1]["errors"][0]["detail"]
    assert envelope("validate", "-f", "../sloth.yaml")[0] == 0


def test_hidden_spec_is_named(world, sloth):
    Path("sloth.yml").touch()
    assert "sloth.yml is ignored" in sloth("validate").stderr


def test_no_other_module_looks_for_the_spec():
    looks = re.compile(r'(is_file|exists)\((DEFAULT_SPEC|(Path\()?"sloth\.ya?ml")|DEFAULT_SPEC\.(is_file|exists|absolute)')
    assert [path.name for path in Path(package.__file__).parent.rglob("*.py") if looks.search(path.read_text())] == []


def test_relative_paths_start_at_the_spec(world):
    def build(path):
        ssh = {"knownHosts": path, "key": {"file": path}, "passphrase": {"command": [path, "a/b"]}}
        return {"spec": {"artifacts": {"mirror": path}, "providers": {"ssh": ssh}}}

    Path("a/b").mkdir(parents=True)
    enter(world.directory / "below")
    located = resolve_secret_files(build_tree(build("a/b"), Mark("spec", 1, 1)), world.directory, pytest.fail)
    assert located.plain() == build(f"{world.directory}/a/b")


def test_name_finds_the_spec_with_its_overlay_and_other_commands_keep_the_record(world, sloth, tmp_path_factory):
    Path("sloth.d").mkdir()
    Path("sloth.d/prod.yaml").write_text("{metadata: {name: demo}, spec: {protect: true}}")
    enter(world.directory / "below")
    create(world, sloth, "--env", "prod")
    assert "prod.yaml, which is left out" in sloth("plan").stderr
    assert "down/protected" in sloth("down", "--yes").stderr
    enter(tmp_path_factory.mktemp("elsewhere"))
    (world.directory / "below").rmdir()  # nothing was written there
    assert "protect: true" in sloth("config", "show", "-c", "demo").stdout
    assert sloth("plan", "-c", "demo", "--exit-code").exit_code == 0
    for text in (world.spec.read_text() + "  state: s3://not-applied/?wrong=1\n", "{broken"):
        world.spec.write_text(text)
        assert sloth("plan", "-c", "demo").exit_code != 0
        assert sloth("nodes", "list", "-c", "demo").exit_code == 0


GUARDED = (
    "down",
    "nodes replace work-1",
    "nodes remove work-1",
    "up --replace work-1",
    "backup restore",
    "volumes restore shop/data",
)


@pytest.mark.parametrize("way", ["second", "clone", "clone on a terminal"])
def test_unapplied_spec_lifts_no_protection(world, sloth, monkeypatch, way):
    enter(world.directory / "other", create(world, sloth, workers=1, protect="true"))
    if way != "second":
        world.spec.unlink()
    before = world.machines.survey()
    for line in (*GUARDED, *(["up"] if way == "second" else [])):
        assert "/protected" in sloth(*line.split(), "--yes").stderr, line
    assert world.machines.survey() == before
    if way == "second":
        os.chdir(world.directory)
        world.write(workers=0)
    elif way == "clone":
        assert "its spec is" not in sloth("up").output
    else:
        monkeypatch.setattr(TerminalUser, "can_answer", True)
        assert "/protected" in sloth("down", input="y\n").stderr
        assert "down/not-confirmed" in sloth("down", input="demo\nno\n").stderr
    assert sloth("down", "--yes").exit_code == 0


def test_second_project_stops_until_a_saved_plan_is_applied(world, sloth):
    enter(world.directory / "other", create(world, sloth) + "# another project\n")
    assert f"its spec is {world.spec}" in sloth("plan", "--out", "saved.plan").stderr
    for line in ("up", "up --yes", "down --yes"):
        assert "usage/other-cluster" in sloth(*line.split()).stderr
    assert sloth("up", "saved.plan").exit_code == 0
    assert "its spec is" not in sloth("up").output


def test_plan_mentions_the_former_name(world, sloth):
    world.spec.write_text(create(world, sloth).replace("demo", "shop"))
    assert "metadata.name was demo" in sloth("plan").stderr
    assert sloth("validate").exit_code == 0


def test_import_in_a_subfolder_hides_no_spec(world, sloth):
    create(world, sloth)
    enter(world.directory / "exports")
    assert sloth("state", "export", "demo.sloth").exit_code == 0
    assert sloth("state", "import", "demo.sloth", "--yes").exit_code == 0
    assert os.listdir() == ["demo.sloth"]
    enter(world.directory / "empty")
    assert sloth("state", "import", "../exports/demo.sloth", "--yes").exit_code == 0
    assert Path("sloth.yaml").is_file()


def test_nearest_spec_wins_over_the_current_context_in_a_subdirectory(world, monkeypatch, capsys):
    enter(world.directory / "deploy")
    monkeypatch.setenv("KUBECONFIG", "config")
    with FakeKube(token="example") as server:
        config = {
            "current-context": "production",
            "clusters": [{"name": "p", "cluster": {"server": server.url}}],
            "users": [{"name": "p", "user": {"token": "example"}}],
            "contexts": [{"name": "production", "context": {"cluster": "p", "user": "p"}}],
        }
        Path("config").write_text(json.dumps(config))
        assert run_kube(["create", "configmap", "notes"]) == 2
        assert "demo has no kubeconfig yet" in capsys.readouterr().err and not server.requests
        assert choose_cluster(Options(), "")[1:] == ("record", "demo")
        assert run_kube(["create", "configmap", "notes", "--context", "production"]) == 0
        world.spec.unlink()
        assert run_kube(["delete", "configmap", "notes"]) == 0

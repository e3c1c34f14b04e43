"""A named environment is never the main cluster, unless its overlay says so or has been applied to it."""

import shutil
from dataclasses import replace

import pytest

from sloth.cli.kube.command import run as run_kube
from sloth.errors import StateError
from sloth.model.common_command_options import Options
from sloth.model.progress_event_types import Event
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.terminal_prompts_and_progress import TerminalUser
from sloth.state.store_base_class import RecordStore

COVERS = ("sloth/runtime/spec_overlay_checks.py", "sloth/runtime/spec_location.py", "sloth/config/apply_environment_overlays.py")

MORE = "spec: {pools: [{name: work, count: 3}]}\n"


@pytest.fixture
def cluster(world, sloth):
    overlays = world.directory / "sloth.d"
    overlays.mkdir()
    (overlays / "test.yaml").write_text(MORE)
    (overlays / "staging.yaml").write_text("metadata: {name: staging}\n")
    assert sloth("up").exit_code == 0
    return world


def forget_this_computer(world):
    shutil.rmtree(world.options.state_dir / "spec-places")


def apply_as_earlier_release(world, sloth, text=MORE):
    """Leave the state that 0.5.0 wrote for an overlay without a name."""
    (world.directory / "sloth.d/test.yaml").write_text("metadata: {name: demo}\n" + text)
    assert sloth("up", "--env", "test", "--yes").exit_code == 0
    (world.directory / "sloth.d/test.yaml").write_text(text)


def select(world, **options):
    return load(replace(world.options, env="test", **options)).spec.name


def test_overlay_without_a_name_selects_its_own_cluster(cluster, sloth, envelope):
    for words in (["--env", "test"], ["-f", "sloth.yaml", "-f", "sloth.d/test.yaml"]):
        assert envelope("validate", *words)[1]["data"]["cluster"] == "demo-test"
    (cluster.directory / "more.yaml").write_text(MORE)
    assert envelope("validate", "-f", "sloth.yaml", "-f", "more.yaml")[1]["data"]["cluster"] == "demo"
    before = cluster.state.load()
    sloth("addons", "apply", "--env", "test", "--yes")
    assert envelope("down", "--env", "test", "--yes")[1]["errors"][0]["code"] == "down/no-record"  # toy machines have no cluster
    assert (cluster.state.load(), len(cluster.living())) == (before, 3)


def test_warnings_of_an_environment_advise_commands_for_that_environment(capsys):
    user = TerminalUser(Options(env="test"))
    user.warn("no versions: sloth backup schedule --enable-versioning; see: sloth explain backup-old")
    for listener in user.make_listeners():
        listener.take(Event(kind="warning", title="run `sloth app deploy shop`, and `sloth up --env test`"))
        listener.close()
    assert user.list_warnings() == [
        "no versions: sloth backup schedule --env test --enable-versioning; see: sloth explain backup-old",
        "run `sloth app deploy --env test shop`, and `sloth up --env test`",
    ]
    assert "sloth app deploy --env test shop" in capsys.readouterr().err


def test_applied_overlay_keeps_its_cluster_on_every_computer(cluster, sloth):
    apply_as_earlier_release(cluster, sloth)
    assert sloth("plan", "-c", "demo", "--env", "test", "--exit-code").exit_code == 0
    forget_this_computer(cluster)
    assert sloth("up", "--env", "test").exit_code == 0
    assert (select(cluster), "work-3" in cluster.living()) == ("demo", True)


def test_fresh_runner_finds_the_applied_overlay_in_the_shared_state(world, sloth, monkeypatch, tmp_path):
    monkeypatch.setenv("SLOTH_PASSPHRASE", "a long passphrase for this test")
    (tmp_path / "shared").mkdir()
    (world.directory / "sloth.d").mkdir()
    apply_as_earlier_release(world, sloth, f"spec: {{state: 'file://{tmp_path}/shared'}}\n")
    assert select(world, state_dir=tmp_path / "runner") == "demo"


def test_unknown_overlay_is_refused(cluster, envelope, monkeypatch):
    cluster.state.save(replace(cluster.state.load(), applied_values={}))  # as 0.4.0 wrote it
    assert select(cluster) == "demo-test"
    forget_this_computer(cluster)
    assert envelope("down", "--env", "test", "--yes")[1]["errors"][0]["code"] == "usage/other-cluster"

    def fail(_store):
        raise StateError("state/denied", "no access", hint="sloth list")

    monkeypatch.setattr(RecordStore, "load", fail)
    assert "sets no metadata.name" in envelope("up", "--env", "test")[1]["errors"][0]["detail"]


def test_applied_overlay_is_left_out_only_on_request(cluster, sloth):
    apply_as_earlier_release(cluster, sloth)
    forget_this_computer(cluster)
    for command in ("plan", "up --yes", "addons apply"):
        done = sloth(*command.split())
        assert (done.exit_code, "add --env test" in done.stderr, "work-3" in cluster.living()) == (2, True, True), command
    assert sloth("plan", "--file", "sloth.yaml").exit_code == 0


@pytest.mark.parametrize("words", ["--env staging get pods", "run web --image web:1 --env A=b --env staging"])
def test_kube_takes_the_cluster_of_an_overlay(cluster, capsys, words):
    assert run_kube(words.split()) == 2
    assert "staging has no kubeconfig yet" in capsys.readouterr().err
    assert run_kube([*words.split(), "--context", "other"]) == 2
    assert "cannot be combined" in capsys.readouterr().err


def test_env_and_cluster_must_agree(cluster, envelope):
    for env in ("staging", "test"):
        for command in ("down --yes", "status", "app deploy"):
            code, document = envelope(*command.split(), "--env", env, "--cluster", "demo")
            assert (code, document["errors"][0]["code"], len(cluster.living())) == (2, "usage/other-cluster", 3)
        assert run_kube(["delete", "configmap", "notes", "--env", env, "--cluster", "demo"]) == 2


def test_overlay_lifts_protection_only_after_it_was_applied(cluster, sloth):
    cluster.write(protect="true")
    assert sloth("up").exit_code == 0
    (cluster.directory / "sloth.d/test.yaml").write_text("metadata: {name: demo}\nspec: {protect: false}\n")
    assert (sloth("down", "--env", "test", "--yes").exit_code, len(cluster.living())) == (2, 3)
    assert (sloth("up", "--env", "test").exit_code, sloth("down", "--env", "test", "--yes").exit_code) == (0, 0)

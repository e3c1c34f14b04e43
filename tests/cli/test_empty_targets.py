"""An unset variable in a script never sends a command to its default target."""

import json

import pytest

from sloth.cli.kube.command import run as run_kube
from sloth.runtime.refuse_empty_option_values import TARGET_OPTIONS
from sloth.testing.kube import FakeKube
from tests.cli.test_destructive import DESTRUCTIVE
from tests.cli.test_shared_flags import COMMANDS
from tests.kube.world import kubeconfig

COVERS = ("sloth/runtime/refuse_empty_option_values.py", "sloth/runtime/cli_command.py")

# The options of these commands whose empty value selects no other target.
SETTINGS = """
    --accept --allow-from --approved --batch --chart --cpu --delete-kind --developer --every --force-budget --from --lock-timeout
    --login-key --memory --operator --passphrase-file --path --prefix --registry --set --storage --summary --timeout
    --domain --put-back --remove --timeout-factor --unset --viewer --wait
"""
REFUSING = sorted({*DESTRUCTIVE, "maintain", "reconcile"})


def list_parameters(name, kind):
    found = [each for each in COMMANDS[f"sloth {name}"].params if each.param_type_name == kind]
    return [each for each in found if not getattr(each, "is_flag", False) and each.type.name in ("str", "text", "path")]


def test_every_option_of_a_destructive_command_is_classified():
    options = {each.opts[0] for name in REFUSING for each in list_parameters(name, "option")}
    assert options - TARGET_OPTIONS - {*SETTINGS.split()} == set()


@pytest.mark.parametrize("name", REFUSING)
def test_destructive_command_refuses_each_empty_target(world, envelope, name):
    required = ["1" for each in COMMANDS[f"sloth {name}"].params if each.required]
    options = [each.opts[0] for each in list_parameters(name, "option") if each.opts[0] in TARGET_OPTIONS]
    lines = [[*required, option, ""] for option in options] + [[*required, "--env="], [*required, "--env", " "]]
    lines += [[*required[1:], ""]] if list_parameters(name, "argument") else []
    for words in lines:
        code, document = envelope(*name.split(), *words)
        assert (code, "is empty" in document["errors"][0]["summary"]) == (2, True), words
    assert world.machines.survey() == []


@pytest.mark.parametrize("command", ["status", "plan", "nodes exec hostname", "nodes reboot work-1", "app run shop", "stop"])
def test_other_commands_refuse_too(world, sloth, command):
    for option in ("--env", "--cluster", "--state"):
        done = sloth(*command.split(), option, "")
        assert (done.exit_code, f"{option} is empty" in done.stderr) == (2, True)


@pytest.mark.parametrize(("variable", "command"), [("SLOTH_DATA_DIR", "up"), ("KUBECONFIG", "app restart")])
def test_empty_variable_is_refused(world, sloth, monkeypatch, capsys, variable, command):
    monkeypatch.setenv(variable, "")
    done = sloth(*command.split())
    assert (done.exit_code, f"${variable} is empty" in done.stderr, world.machines.survey()) == (2, True, [])
    assert (run_kube(["cordon", "work-1"]), f"${variable} is empty" in capsys.readouterr().err) == (2, True)


def test_forwarded_words_and_idle_options_may_be_empty(world, sloth):
    assert sloth("up").exit_code == 0
    assert "is empty" not in sloth("nodes", "exec", "--", "hostname", "--env", "").stderr
    assert "is empty" not in sloth("explain", "pools.count", "--env", "").stderr


def test_kube_follows_the_same_rule(world, tmp_path, monkeypatch, capsys):
    world.spec.unlink()
    with FakeKube() as server:
        config = kubeconfig(server)
        (tmp_path / "kubeconfig").write_text(json.dumps(config))
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
        assert run_kube(["create", "configmap", "notes"]) == 0
        requests = len(server.requests)
        for line in ("delete configmap notes", "label configmap notes a=b", "scale deployment web --replicas 0", "drain work-1"):
            for words in (["--env", ""], ["--cluster", ""], ["--context", ""], ["-n", ""], [""]):
                assert (run_kube([*line.split(), *words]), "is empty" in capsys.readouterr().err) == (2, True), (line, words)
        assert len(server.requests) == requests
        assert run_kube(["get", "configmap", "notes", "--context", "", "-n", ""]) == 0
        assert run_kube(["config", "set-context", "--current", "--namespace", ""]) == 0

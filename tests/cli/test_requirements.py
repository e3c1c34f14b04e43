"""`up`, `plan` and `doctor` on a computer that has nothing of a cloud."""

import sys

import pytest

from sloth import registry
from sloth.errors import MachinesError
from sloth.pulumi import cli_binary, plugins
from sloth.registry import provider
from sloth.runtime import check_local_requirements, run_context
from sloth.runtime.report_missing_requirements import ensure_cloud_requirements
from sloth.runtime.terminal_prompts_and_progress import TerminalUser

COVERS = (
    "sloth/runtime/check_local_requirements.py",
    "sloth/runtime/report_missing_requirements.py",
    "sloth/operations/doctor/cloud_checks.py",
    "sloth/operations/doctor/fixes.py",
)

SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: shop}
spec:
  providers: {hcloud: {size: cx23, location: fsn1}}
  pools: [{name: cp, role: control-plane, provider: hcloud}]
  kubernetes:
    registries:
      logins:
        a.example: {username: ann, password: {env: UNSET_PASSWORD}}
        b.example: {username: ann, password: {file: absent.txt}}
        c.example: {username: ann, password: {env: HCLOUD_TOKEN}}
"""
ALL = ("Pulumi engine", "SDK of hcloud", "plugin", "HCLOUD_TOKEN", "UNSET_PASSWORD", "absent.txt")


@pytest.fixture
def fetched(world, monkeypatch):
    """What was fetched. A run that gets past its requirements ends with `test/went-on`."""
    done = []

    def install_tool(*_, **__):
        done.append("engine")
        monkeypatch.setattr(cli_binary, "find_cli", lambda _: ("pulumi", cli_binary.VERSION))

    def install_sdk(_):
        done.append("sdk")
        monkeypatch.delitem(sys.modules, "pulumi_hcloud")

    def go_on(*_):
        raise MachinesError("test/went-on", "went on", hint="nothing")

    world.spec.write_text(SPEC)
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr(TerminalUser, "is_terminal_only", True)
    monkeypatch.delenv("HCLOUD_TOKEN", raising=False)
    monkeypatch.setitem(sys.modules, "pulumi_hcloud", None)
    monkeypatch.setattr(registry, "provider", provider)
    monkeypatch.setattr(run_context, "ensure_cloud_requirements", ensure_cloud_requirements)
    monkeypatch.setattr(run_context, "with_offered_minor", go_on)
    monkeypatch.setattr(check_local_requirements, "find_install_command", lambda _: "pip install sdk")
    monkeypatch.setattr(check_local_requirements, "_run_installer", install_sdk)
    monkeypatch.setattr(check_local_requirements, "install_pulumi_cli", install_tool)
    monkeypatch.setattr(check_local_requirements, "install_plugin", lambda *_, **__: done.append("plugin"))
    monkeypatch.setattr(plugins, "is_plugin_available", lambda *_: "plugin" in done)
    monkeypatch.setattr("sloth.operations.doctor.checks._ALWAYS", ())
    monkeypatch.setattr("sloth.operations.doctor.checks._LAST", ())
    return done


@pytest.mark.parametrize(("line", "is_terminal"), [("up", False), ("plan", False), ("up", True), ("up --yes", True)])
def test_without_a_yes_all_is_listed_and_nothing_fetched(fetched, envelope, monkeypatch, line, is_terminal):
    monkeypatch.setattr(TerminalUser, "can_answer", is_terminal)
    code, document = envelope(*line.split(), "-f", "sloth.yaml", input="n\n")
    (error,) = document["errors"]
    assert (code, fetched) == (12 if line == "plan" else 11, []), "only `up` reads the nodes' secrets, and does so first"
    assert "sloth doctor -f sloth.yaml --fix" in error["hint" if line == "plan" else "detail"]
    assert [word for word in ALL if word not in error["summary"] + error["detail"]] == []
    assert sum("HCLOUD_TOKEN" in text for text in error["detail"].splitlines()) == 1


@pytest.mark.parametrize(("line", "is_visible"), [("up -vy", True), ("up -yf sloth.yaml", True), ("plan", False)])
def test_a_script_that_has_a_keyboard_is_not_asked(fetched, envelope, monkeypatch, line, is_visible):
    monkeypatch.setattr(TerminalUser, "can_answer", True)
    monkeypatch.setattr(TerminalUser, "is_terminal_only", is_visible)
    assert envelope(*line.split(), input="y\n")[0] in (11, 12)
    assert fetched == []


@pytest.mark.parametrize("verb", ["up", "plan"])
@pytest.mark.parametrize(("token", "end"), [("t" * 64, "test/went-on"), ("", "cloud/no-credentials")])
def test_one_yes_fetches_all_and_the_command_goes_on(fetched, world, envelope, monkeypatch, verb, token, end):
    world.spec.write_text(SPEC.partition("  kubernetes:")[0])
    monkeypatch.setattr(TerminalUser, "can_answer", True)
    monkeypatch.setenv("HCLOUD_TOKEN", token)
    assert envelope(verb, input="y\n")[1]["errors"][0]["code"] == end
    assert fetched == ["engine", "sdk", "plugin"]


def test_doctor_names_the_same_and_its_hint_fetches_it(fetched, sloth):
    output = sloth("doctor", "-f", "sloth.yaml").stdout
    assert [word for word in (*ALL, "sloth doctor -f sloth.yaml --fix") if word not in output] == []
    assert sloth("doctor", "-f", "sloth.yaml", "--fix", "--yes").exit_code == 0, "secrets may come later"
    assert fetched == ["engine", "sdk", "plugin"]


def test_a_password_manager_is_not_asked_for_a_check(fetched, world, sloth):
    world.spec.write_text(SPEC.replace("size:", "token: {command: [/bin/sh, -c, ': > asked']}, size:"))
    assert (sloth("doctor").exit_code, sloth("up").exit_code) == (12, 11)
    assert not (world.directory / "asked").exists()


def test_a_failed_installer_is_quoted():
    with pytest.raises(MachinesError) as caught:
        check_local_requirements._run_installer("sh -c 'echo no index >&2; exit 1'")
    assert (caught.value.code, caught.value.detail) == ("doctor/fix-failed", "no index")

"""One `--fix` on a machine without a working Docker. tests/integrations/installs/test_docker_packages.py has the real apt."""

from __future__ import annotations

import grp
import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from sloth.operations.doctor import docker_and_go_checks, fixes
from sloth.operations.doctor.checks import Context, Finding, apply_fixes
from sloth.operations.doctor.finding_and_context_types import Membership

# Package -> programs, from `dpkg-deb --contents` of Debian's packages. Ubuntu's are laid out like Debian 12's.
DEBIAN_12 = {"docker.io": {"docker", "dockerd"}, "ca-certificates": set()}
DEBIAN_13 = {"docker.io": {"dockerd"}, "docker-cli": {"docker"}, "ca-certificates": set()}
LOG_IN = "log in again, or run `newgrp docker` in this shell"


@dataclass(frozen=True, kw_only=True)
class NewMachine(Context):
    """`state` has the installed programs and what has happened: `lists`, `starting`, `running`, `member`, `logged-in`."""

    archive: dict[str, set[str]]
    state: set[str]
    history: list[str] = field(default_factory=list)

    def which(self, name: str) -> str:
        return name if name in {"sudo", *self.state} else ""

    def find_membership(self, user: str, group: str) -> Membership:
        if "member" not in self.state:
            return "none"
        return "active" if "logged-in" in self.state else "next-login"

    def ask(self, *command: str, timeout: float = 15.0) -> tuple[int, str]:
        if command[0] == "apt-cache":
            return 0, "  Candidate: 26.1.5" if "lists" in self.state and command[-1] in self.archive else ""
        if "docker" not in self.state:
            return 127, "not found"
        if "running" not in self.state:
            return 1, "Cannot connect to the Docker daemon"
        return (0, "26.1.5") if self.uid == 0 or "logged-in" in self.state else (1, "permission denied")

    def run(self, command: Sequence[str]) -> None:
        self.history.append(" ".join(command))
        if "update" in command:
            self.state.add("lists")
        elif "install" in command:
            for package in command[command.index("--no-install-recommends") + 1 :]:
                self.state.update(self.archive[package])
        elif "usermod" in command:
            self.state.add("member")
        elif "dockerd" in self.state:
            self.state.add("running" if self.systemd else "starting")  # the init script does not wait

    def examine(self) -> list[Finding]:
        findings = [
            check(self)
            for check in (
                docker_and_go_checks.check_docker_cli,
                docker_and_go_checks.check_docker_running,
                docker_and_go_checks.check_docker_socket,
            )
        ]
        if "starting" in self.state:
            self.state.add("running")
        return findings

    def fix(self, ask=lambda _: True) -> list[str]:
        """Return the steps that are left."""
        findings = apply_fixes(self.examine, self.data_dir, say=self.history.append, ask=ask, run=self.run, context=self)
        return [finding.hint for finding in findings if not finding.ok]


@pytest.fixture
def new_machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.delenv("DOCKER_HOST", raising=False)
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/os-release").write_text("ID=debian\n")

    def create(archive, state=(), *, uid=1000, systemd=True):
        if systemd:
            (tmp_path / "run/systemd/system").mkdir(parents=True)
        place = {"data_dir": tmp_path, "root": tmp_path, "platform": "linux"}
        return NewMachine(providers=("local",), uid=uid, archive=archive, state=set(state), **place)

    return create


@pytest.mark.parametrize("archive", [DEBIAN_12, DEBIAN_13], ids=["12", "13"])
@pytest.mark.parametrize("state", [(), ("lists",), ("docker",), ("dockerd", "running")], ids=str)
@pytest.mark.parametrize(("uid", "systemd", "left"), [(0, True, []), (1000, True, [LOG_IN]), (1000, False, [LOG_IN])])
def test_one_fix_leaves_at_most_the_login(new_machine, archive, state, uid, systemd, left):
    machine = new_machine(archive, state, uid=uid, systemd=systemd)
    assert machine.fix() == left
    machine.history.clear()
    assert machine.fix() == left
    assert machine.history == []
    machine.state.add("logged-in")
    assert machine.fix() == []


def test_a_command_that_a_fix_reveals_needs_its_own_consent(new_machine):
    machine = new_machine(DEBIAN_13, ["lists"])
    answers = iter([True, False])
    [left] = machine.fix(ask=lambda _: next(answers))
    assert "running" in machine.state and "member" not in machine.state
    assert left.startswith("sudo usermod")


def test_fixes_without_effect_run_once(new_machine, monkeypatch):
    monkeypatch.setattr(fixes, "_DOCKER_TIMEOUT", 0)
    machine = new_machine({"docker.io": set(), "ca-certificates": set()}, systemd=False)
    assert machine.fix()
    commands = [line for line in machine.history if line.startswith("sudo")]
    assert len(commands) == len(set(commands)) == 3


def test_another_machines_engine_needs_only_the_command(new_machine, monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", "ssh://builder.example")
    assert docker_and_go_checks.check_docker_cli(new_machine(DEBIAN_13, ["lists"])).packages == ("docker-cli",)


@pytest.mark.parametrize("present", [["lists"], ["docker", "dockerd"]])
@pytest.mark.parametrize(("variable", "value"), [("DOCKER_HOST", "ssh://builder.example"), ("DOCKER_CONTEXT", "builder")])
def test_no_engine_is_started_while_another_is_selected(new_machine, monkeypatch, present, variable, value):
    monkeypatch.setenv(variable, value)
    machine = new_machine(DEBIAN_13, present)
    assert machine.fix() == [f"start the engine that {variable} names, or run `unset {variable}`"]
    assert all("apt-get" in line for line in machine.history if line.startswith("sudo"))


def test_a_refused_member_of_the_group_is_not_added_again(new_machine, monkeypatch):
    machine = new_machine(DEBIAN_13, ["docker", "dockerd", "running"])
    monkeypatch.setattr(NewMachine, "find_membership", lambda *_: "active")
    assert machine.fix() == ["ls -lL /var/run/docker.sock"]
    assert machine.history == []


@pytest.mark.parametrize(
    ("members", "own_groups", "expected"), [([], [], "none"), (["ada"], [], "next-login"), (["ada"], [54321], "active")]
)
def test_membership_compares_the_group_with_this_process(tmp_path, monkeypatch, members, own_groups, expected):
    groups = {"docker": grp.struct_group(("docker", "x", 54321, members))}
    monkeypatch.setattr(grp, "getgrnam", groups.__getitem__)
    monkeypatch.setattr(os, "getgroups", lambda: own_groups)
    context = Context(providers=(), data_dir=tmp_path)
    assert context.find_membership("ada", "docker") == expected
    assert context.find_membership("ada", "absent") == "none"

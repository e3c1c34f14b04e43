"""Fixes findings: shows the commands, asks, runs them, and examines the machine again."""

from __future__ import annotations

import shlex
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from sloth.errors import MachinesError
from sloth.operations.doctor import docker
from sloth.operations.doctor.finding_and_context_types import Context, Finding, Work

Run = Callable[[Sequence[str]], None]  # raises MachinesError
Examine = Callable[[], Sequence[Finding]]
ActionKey = tuple[str, ...]
_TIMEOUT = 1800.0  # seconds for one command; packages come over the network
_DOCKER_TIMEOUT = 30.0  # seconds


@dataclass(frozen=True, kw_only=True)
class Action:
    """One step of a fix.

    The action runs `command` if set, or else calls `work`. If neither is set, the action starts `dockerd` in the background.
    """

    why: str
    command: tuple[str, ...] = ()
    work: Work | None = None
    work_line: str = ""
    returns_early: bool = False  # the command ends before the engine that it starts is running

    @property
    def key(self) -> ActionKey:
        """What identifies the action from one examination to the next."""
        return self.command or (self.why,)

    @property
    def line(self) -> str:
        """The command as a shell line."""
        if self.work:
            return self.work_line or "done by sloth, with checksums"
        return shlex.join(self.command) if self.command else "dockerd (detached, log and pid in the data directory)"


def plan_fixes(findings: Sequence[Finding], context: Context) -> tuple[Action, ...]:
    """Return the actions that fix the findings, in order: packages, settings, Docker, then sloth's own work.

    Raises MachinesError if root is needed but not available.
    """
    bad = [finding for finding in findings if not finding.ok and finding.fix]
    if not context.debian:
        bad = [finding for finding in bad if finding.id == "data-dir" or finding.work]
    packages = sorted({package for finding in bad for package in finding.packages})
    actions: list[Action] = []
    if packages:
        why = "install " + ", ".join(packages)
        apt = ("env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-o", "DPkg::Lock::Timeout=120")
        actions.append(Action(why="refresh the package lists", command=(*apt, "update")))
        # Without --no-remove, apt would replace a Docker from other sources, or Podman's `docker`.
        actions.append(Action(why=why, command=(*apt, "install", "--yes", "--no-remove", "--no-install-recommends", *packages)))
    seen = dict.fromkeys((command, finding.fix) for finding in bad for command in finding.commands)
    commands = dict(reversed(list(seen)))  # two checks may ask for the same command: once is enough
    actions += [Action(why=why, command=command) for command, why in reversed(commands.items())]
    if any(finding.engine for finding in bad):
        actions.append(_build_docker_start_action(context))
    actions += [Action(why=finding.fix, work=finding.work, work_line=finding.work_line) for finding in bad if finding.work]
    return tuple(_with_sudo_if_needed(action, context) for action in actions)


def apply_fixes(
    examine: Examine,
    data_dir: Path,
    *,
    say: Callable[[str], None],
    ask: Callable[[str], bool],
    run: Run | None = None,
    context: Context | None = None,
) -> Sequence[Finding]:
    """Fix the problems that `examine` finds, and return the final findings. Raises MachinesError at the first failure.

    The machine is examined again after each action, because a fix can reveal the next problem: Docker must be running before it
    can deny a user access. No action runs twice, or before the user has seen and confirmed the action.
    """
    context = context or Context(providers=(), data_dir=data_dir)
    agreed: set[ActionKey] = set()
    done: set[ActionKey] = set()
    findings = examine()
    while actions := [action for action in plan_fixes(findings, context) if action.key not in done]:
        if new := [action for action in actions if action.key not in agreed]:
            for action in new:
                say(f"{action.why}: {action.line}")
            if not ask("Run these commands too?" if agreed else "Run these commands?"):
                break
            agreed.update(action.key for action in new)
        action = actions[0]
        say(f"running: {action.line}")
        if action.command:
            (run or run_command)(action.command)
        elif action.work:
            action.work(say)
        else:
            docker.start_docker(data_dir)
        done.add(action.key)
        findings = _wait_for_docker(examine) if action.returns_early else examine()
    return findings


def _wait_for_docker(examine: Examine) -> Sequence[Finding]:
    """Examine the machine repeatedly until Docker is running or the time is up, and return the last findings."""
    deadline = time.monotonic() + _DOCKER_TIMEOUT
    while True:
        findings = examine()
        if all(finding.ok for finding in findings if finding.engine) or time.monotonic() > deadline:
            return findings
        time.sleep(0.2)


def run_command(command: Sequence[str]) -> None:
    """Run one command. Raises MachinesError with the end of its output."""
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=_TIMEOUT)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise _command_failed_error(command, str(error)) from None
    if done.returncode != 0:
        raise _command_failed_error(command, (done.stdout + done.stderr)[-2000:])


def _command_failed_error(command: Sequence[str], text: str) -> MachinesError:
    return MachinesError(
        "doctor/fix-failed", f"`{shlex.join(command)}` failed", detail=text.strip(), hint=f"run it by hand: {shlex.join(command)}"
    )


def _build_docker_start_action(context: Context) -> Action:
    if context.systemd:
        return Action(why="start the Docker engine", command=("systemctl", "enable", "--now", "docker"))
    if context.uid == 0:
        return Action(why="start the Docker engine")
    return Action(why="start the Docker engine", command=("service", "docker", "start"), returns_early=True)


def _with_sudo_if_needed(action: Action, context: Context) -> Action:
    if context.uid == 0 or not action.command or action.command[0] == "chmod":
        return action
    if not context.which("sudo"):
        raise MachinesError(
            "doctor/needs-root",
            f"cannot {action.why}: root is required, and sudo is not installed",
            detail=action.line,
            hint=f"as root: {action.line}",
        )
    return replace(action, command=("sudo", *action.command))

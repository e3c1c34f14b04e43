"""Fixes findings: first shows all commands, then asks, then runs them."""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from sloth.errors import MachinesError
from sloth.operations.doctor import engine
from sloth.operations.doctor.finding import Context, Finding, Work

Run = Callable[[Sequence[str]], None]  # raises MachinesError
_TIMEOUT = 1800.0  # seconds for one command; packages come over the network


@dataclass(frozen=True, kw_only=True)
class Action:
    """One command of a fix. Without a `command`, sloth does `work` itself; without that, it starts `dockerd` in the
    background.
    """

    why: str
    command: tuple[str, ...] = ()
    work: Work | None = None

    @property
    def line(self) -> str:
        """The command as a shell line."""
        if self.work:
            return "done by sloth, with checksums"
        return shlex.join(self.command) if self.command else "dockerd (detached, log and pid in the data directory)"


def plan_fixes(findings: Sequence[Finding], context: Context) -> tuple[Action, ...]:
    """Commands in order: packages, settings, engine, then sloth's own work.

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
        actions.append(Action(why=why, command=(*apt, "install", "--yes", "--no-install-recommends", *packages)))
    seen = dict.fromkeys((command, finding.fix) for finding in bad for command in finding.commands)
    commands = dict(reversed(list(seen)))  # two checks may ask for the same command: once is enough
    actions += [Action(why=why, command=command) for command, why in reversed(commands.items())]
    if any(finding.engine for finding in bad):
        actions.append(_start(context))
    actions += [Action(why=finding.fix, work=finding.work) for finding in bad if finding.work]
    return tuple(_as_root(action, context) for action in actions)


def apply_fixes(
    findings: Sequence[Finding],
    data_dir: Path,
    *,
    say: Callable[[str], None],
    ask: Callable[[str], bool],
    run: Run | None = None,
    context: Context | None = None,
) -> tuple[Action, ...]:
    """Show all commands, ask, and run them; return those that ran.

    Raises MachinesError at the first failure.
    """
    actions = plan_fixes(findings, context or Context(providers=(), data_dir=data_dir))
    for action in actions:
        say(f"{action.why}: {action.line}")
    if not actions or not ask("Run these commands?"):
        return ()
    for action in actions:
        say(f"running: {action.line}")
        if action.command:
            (run or run_command)(action.command)
        elif action.work:
            action.work(say)
        else:
            engine.start_engine(data_dir)
    return actions


def run_command(command: Sequence[str]) -> None:
    """Run one command. Raises MachinesError with the end of its output."""
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=_TIMEOUT)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise _failed(command, str(error)) from None
    if done.returncode != 0:
        raise _failed(command, (done.stdout + done.stderr)[-2000:])


def _failed(command: Sequence[str], text: str) -> MachinesError:
    return MachinesError(
        "doctor/fix-failed", f"`{shlex.join(command)}` failed", detail=text.strip(), hint=f"run it by hand: {shlex.join(command)}"
    )


def _start(context: Context) -> Action:
    if context.systemd:
        return Action(why="start the Docker engine", command=("systemctl", "enable", "--now", "docker"))
    if context.uid == 0:
        return Action(why="start the Docker engine")
    return Action(why="start the Docker engine", command=("service", "docker", "start"))


def _as_root(action: Action, context: Context) -> Action:
    if context.uid == 0 or not action.command or action.command[0] == "chmod":
        return action
    if not context.which("sudo"):
        raise MachinesError(
            "doctor/needs-root",
            f"cannot {action.why}: root is required, and sudo is not installed",
            detail=action.line,
            hint=f"as root: {action.line}",
        )
    return Action(why=action.why, command=("sudo", *action.command))

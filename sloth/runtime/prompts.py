"""Questions on the terminal, and lines of progress."""

from __future__ import annotations

import sys

from sloth.errors import UsageError


def say(text: str) -> None:
    """Print a line of progress to stderr."""
    sys.stderr.write(text + "\n")


def has_terminal() -> bool:
    return sys.stdin.isatty()


def need_terminal(question: str) -> None:
    """Require a terminal for questions. Raises UsageError in CI and pipes."""
    if not has_terminal():
        raise UsageError(
            "usage/no-terminal",
            "a confirmation is needed, but there is no terminal: nothing was changed",
            detail=question,
            hint="add --yes",
        )


def ask(question: str) -> bool:
    """Ask a yes/no question on the terminal. Raises UsageError without one."""
    need_terminal(question)
    say(f"{question} [y/N] ")
    return sys.stdin.readline().strip().lower() in {"y", "yes"}


def confirm(question: str) -> None:
    """Continue only after a yes. Raises UsageError."""
    if not ask(question):
        raise UsageError("usage/not-confirmed", "not confirmed: nothing was changed", hint="add --yes")


def type_name(name: str, going: list[str], more: str = "") -> None:
    """Show what will be deleted, and continue only after the cluster's name was typed. Raises UsageError."""
    listed = "\n  ".join([f"These {len(going)} resources of {name} will be deleted:", *going]) + (f"\n{more}" if more else "")
    need_terminal(listed)
    say(f"{listed}\nType the cluster's name to delete it ({name}): ")
    if sys.stdin.readline().strip() == name:
        return
    raise UsageError("down/not-confirmed", "the cluster's name was not confirmed: nothing was deleted", hint="sloth down")


def type_cluster(name: str, text: str) -> None:
    """Show what will be lost, and continue only after the cluster's name was typed. Raises UsageError."""
    need_terminal(text)
    say(f"{text}\nType the cluster's name to continue ({name}): ")
    if sys.stdin.readline().strip() != name:
        raise UsageError("usage/not-confirmed", "the cluster's name was not confirmed: nothing was changed", hint="add --yes")

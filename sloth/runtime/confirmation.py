"""Confirmations that operations need from their user before they destroy or interrupt something."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial

from sloth.errors import UsageError
from sloth.model import shared_cli_flag_names
from sloth.model.common_command_options import Options
from sloth.model.user_interaction import AcceptingUser, User


def can_ask(options: Options) -> bool:
    """Return whether a person is available to answer a question that `--yes` does not cover."""
    has_yes = any(
        word in shared_cli_flag_names.YES or re.match("-v*y", word) for word in options.command
    )  # short flags can be joined
    return options.user.can_answer and options.dry_run is None and not has_yes


def require_interactive_user(user: User, question: str) -> None:
    """Raise UsageError with the question if nobody can answer it, as in CI."""
    if not user.can_answer:
        raise UsageError(
            "usage/no-terminal",
            "a confirmation is needed, but there is no terminal: nothing was changed",
            detail=question,
            hint="add --yes",
        )


def is_auto_accepted(user: User, question: str) -> bool:
    """Return whether a flag answers every question. If so, the question is printed, or noted for a dry run."""
    if not isinstance(user, AcceptingUser):
        return False
    user.hear(question)
    return True


def ask_yes_no(user: User, question: str) -> bool:
    """Ask for yes or no. Raises UsageError if nobody can answer."""
    if user.has_confirmed(question) or is_auto_accepted(user, question):
        return True
    require_interactive_user(user, question)
    return user.ask(question)


def confirm(user: User, question: str) -> None:
    """Continue only after a yes. Raises UsageError."""
    if not ask_yes_no(user, question):
        raise UsageError("usage/not-confirmed", "not confirmed: nothing was changed", hint="add --yes")


def make_confirm(user: User, *, yes: bool) -> Callable[[str], None]:
    """Return a confirmation callback for phases, whose questions come up only while they run."""
    return (lambda _: None) if yes else partial(confirm, user)


def confirm_data_loss(user: User, cluster: str, text: str) -> None:
    """Show what will be lost, and continue only after the cluster's name was typed. Raises UsageError."""
    if not _ask_for_cluster_name(user, cluster, text, "continue"):
        raise UsageError("usage/not-confirmed", "the cluster's name was not confirmed: nothing was changed", hint="add --yes")


def confirm_deletion(user: User, cluster: str, resources: list[str], more: str = "") -> None:
    """Show what will be deleted, and continue only after the cluster's name was typed. Raises UsageError."""
    listed = "\n  ".join([f"These {len(resources)} resources of {cluster} will be deleted:", *resources])
    if not _ask_for_cluster_name(user, cluster, f"{listed}\n{more}" if more else listed, "delete it"):
        raise UsageError("down/not-confirmed", "the cluster's name was not confirmed: nothing was deleted", hint="sloth down")


def _ask_for_cluster_name(user: User, cluster: str, text: str, purpose: str) -> bool:
    if is_auto_accepted(user, text):
        return True
    require_interactive_user(user, text)
    return user.ask_text(f"{text}\nType the cluster's name to {purpose} ({cluster}):") == cluster

"""Finds the subcommand that a command line names, and imports only that subcommand's module."""

from __future__ import annotations

import os
from collections.abc import Sequence
from importlib import import_module

from sloth.cli.kube import verbs
from sloth.cli.kube.declare_subcommands import GROUPS, VERBS
from sloth.cli.kube.kubectl_differences import SHORT, move_subcommand_first


def find(words: Sequence[str]) -> tuple[str, list[str]]:
    """Return the longest subcommand or group name with which `words` begins, and the remaining words."""
    name, rest = "", [*words]
    while rest:
        first, *others = rest
        if first.startswith("-") or first == "auth" or name in GROUPS:  # kubectl has more ways to say it
            first, *others = move_subcommand_first(rest)
            first = SHORT.get(f"{name} {first}", first)
        if not name and not first.startswith("-"):
            load_subcommand_modules(first)
        longer = f"{name} {first}".strip()
        if not first or not any(each == longer or each.startswith(f"{longer} ") for each in VERBS):
            break  # an empty word is the value of an option: --api-group ''
        name, rest = longer, others
    return name, rest


def load_subcommand_modules(word: str = "") -> None:
    """Import the modules that are named after `word`.

    If these modules define no subcommand that begins with `word`, import all subcommand modules.
    """
    names = [name.removesuffix(".py") for name in os.listdir(verbs.__path__[0]) if name.endswith(".py")]
    own = word.replace("-", "_")
    for name in names:
        if own and (name == own or name.startswith(f"{own}_")):
            import_module(f"{verbs.__name__}.{name}")
    if not any(each == word or each.startswith(f"{word} ") for each in VERBS):
        for name in names:
            import_module(f"{verbs.__name__}.{name}")

"""Formats the help of `sloth kube`, of its groups and of single subcommands."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence

from sloth.cli.kube.declare_subcommands import GROUPS, HELP, VERBS, Argument, Parameter
from sloth.cli.kube.kubectl_differences import VERBS as ELSEWHERE
from sloth.cli.kube.kubectl_differences import move_subcommand_first
from sloth.cli.kube.parser import Parser
from sloth.cli.kube.subcommand_lookup import load_subcommand_modules
from sloth.errors import UsageError

_ABOUT = "Look at and change what is in a cluster. The subcommands are those of kubectl."
_SECTIONS = {
    "Look": "get describe logs events top explain api-resources api-versions version cluster-info",
    "Apply manifests": "apply diff validate history rollback",
    "Create and change": "create run expose autoscale edit set patch label annotate replace scale delete rollout wait",
    "Work in pods": "exec attach debug cp port-forward",
    "Nodes": "cordon uncordon drain taint",
    "Clusters and access": "with config clusters proxy whoami can-i reconcile certificate",
}
"""Verbs in the help of `sloth kube`; one that is missing here is listed at the end."""


def format_subcommand_help(parser: Parser) -> str:
    """Format the help of a subcommand, followed by an overview of the subcommands below it."""
    verb = parser.verb
    parser.formatter_class, parser.description = _HelpFormatter, verb.summary
    parser.epilog = "\n  ".join(["examples:", *verb.examples]) if verb.examples else None
    section = parser.sections["Other options"]
    section.add_argument(*HELP, action="store_true", default=None, help="Show this help.")
    words = [_format_usage_argument(each) for each in parser.parts[verb.function].values() if isinstance(each, Parameter)]
    behind = [word for word in words if "-- " in word]
    usual = [word for word in words if word and word not in behind]
    parser.usage = " ".join([parser.prog, *usual, "[options]", *behind])
    more = f"\n{overview(verb.name)}" if any(each.startswith(f"{verb.name} ") for each in VERBS) else ""
    return parser.format_help() + more


def handle_missing_subcommand(name: str, rest: Sequence[str]) -> int:
    """Print the help of a group, or of all subcommands, and return the exit code. Raises UsageError for an unknown subcommand."""
    first = next(iter(move_subcommand_first(rest)), "")
    if first and first not in HELP:
        program = f"sloth kube {name}".strip()
        if not name and first in ELSEWHERE:
            raise UsageError(
                "usage/command-line",
                f"`sloth kube` has no subcommand {first}. Instead: {ELSEWHERE[first]}",
                hint="sloth kube --help",
            )
        from difflib import get_close_matches

        known = {each.removeprefix(name).split()[0] for each in VERBS if each.startswith(name)}
        near = get_close_matches(first, known, 1, cutoff=0.7)
        raise UsageError(
            "usage/command-line", f"`{program}` has no subcommand {first}", hint=" ".join([program, *near, "--help"])
        )
    sys.stdout.write(overview(name))
    return 0 if first else 2


def _format_usage_argument(parameter: Parameter) -> str:
    """Return an argument's form in the usage line, such as `POD` or `[NAME ...]`, or "" for an option."""
    if not isinstance(parameter.mark, Argument):
        return ""
    name = parameter.mark.name + (" ..." if parameter.many else "")
    return name if parameter.required else f"[{name}]"


class _HelpFormatter(argparse.RawDescriptionHelpFormatter):
    """Formats each option as `-n, --namespace NAME`, with room for long options."""

    def __init__(self, prog: str) -> None:
        super().__init__(prog, max_help_position=34)

    def _format_action_invocation(self, action: argparse.Action) -> str:
        if not action.option_strings:
            return super()._format_action_invocation(action)
        names = ", ".join(sorted(action.option_strings, key=len))
        return names if action.nargs == 0 else f"{names} {action.metavar}"


def overview(group: str = "") -> str:
    """Format the help of a group of subcommands, or of `sloth kube` itself."""
    load_subcommand_modules(group.split(" ", maxsplit=1)[0])
    program, before = f"sloth kube {group}".strip(), f"{group} " if group else ""
    found: dict[str, str] = {}
    for name, verb in sorted(VERBS.items()):
        if name.startswith(before):
            word = name.removeprefix(before).split(" ")[0]
            found.setdefault(word, GROUPS.get(before + word) or verb.summary)
    width = max(map(len, found)) + 2
    about = (GROUPS.get(group) or VERBS[group].summary) if group else _ABOUT
    lines = [f"usage: {program} VERB [options]", "", about, ""]
    for title, words in () if group else _SECTIONS.items():
        lines += [f"{title}:", *(f"  {word:{width}}{found.pop(word)}" for word in words.split()), ""]
    if found:
        lines += ["Verbs:" if group else "Other:", *(f"  {word:{width}}{text}" for word, text in found.items()), ""]
    return "\n".join([*lines, f"More: {program} VERB --help", ""])

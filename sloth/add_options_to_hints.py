"""Completes hints with the options that select the spec, state, cluster or node.

A hint is one command that works as it stands, or a plain sentence (tests/cli/test_hints.py).
"""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Iterator
from functools import cache

from sloth.model import shared_cli_flag_names, timeout_factor
from sloth.model.cli_command_catalogue import GROUPS
from sloth.model.common_command_options import SPEC_NAMES, Options

_GROUP = "|".join(["ui users", "ui tokens", "micro events", "micro generate", *GROUPS])
# The whole name of a command that takes the common options. A group without its verb takes none.
_VERB = re.compile(rf"sloth (?:(?:{_GROUP}) |(?!(?:{_GROUP}|kube|init)\b))[a-z][a-z-]*(?= |\Z)")
_WITH_VALUE = ("-f", "--file", "-c", "--cluster", "--env", "--state", "--state-dir", "--log-format", "--summary")
_NAMED = re.compile(r" (-f|--file|-c|--cluster|--context|--state) ")
_PLAIN_UP = re.compile(r"sloth up(?=`|$)")
_IN_SENTENCE = re.compile(r"(?:(?<=`)|(?<=: ))sloth (?!explain )[^`;\n]+")
_OF_ALL_CLUSTERS = "sloth state list "
# What is typed on a node; the rest is typed here, or is a sentence.
_PROGRAMS = "apt-get|cat|df|getent|ip|journalctl|k3s|kubeadm|ls|mount|nft|rke2|ss|sysctl|systemctl|tail|wg"
_NODE_COMMAND = re.compile(rf"(/|({_PROGRAMS})( |\Z))")


def add_selection_options(hint: str, options: Options) -> str:
    """Add the options that select the spec, cluster and state to a sloth command; keep other hints."""
    if hint.startswith(f"sloth up {timeout_factor.OPTION} ") and _is_repeatable(options.command):
        return _set_timeout_factor(options.command, hint.rpartition(" ")[2])
    found = _VERB.match(hint)
    if not found:
        return hint
    return " ".join([found[0], *_list_missing_options(options, hint)]) + hint[found.end() :]


def add_environment_options(text: str, options: Options) -> str:
    """Complete the commands in a warning or hint of an environment, which would otherwise address the main cluster."""
    return _IN_SENTENCE.sub(lambda found: add_selection_options(found[0], options), text) if options.env else text


def has_plain_up(hint: str) -> bool:
    """Return whether the hint has the command `sloth up` without options."""
    return bool(_PLAIN_UP.search(hint))


def replace_plain_up(hint: str, command: str) -> str:
    """Replace each `sloth up` without options in the hint by `command`."""
    return _PLAIN_UP.sub(lambda _: command, hint)


def suggest_init_command(otherwise: str, then: str = "") -> str:
    """Return the command that creates ./sloth.yaml, or `otherwise` if the shell would overwrite or hide a spec."""
    if any(map(os.path.lexists, SPEC_NAMES)):
        return otherwise
    is_terminal = os.isatty(1)  # elsewhere `init` only prints
    return f"sloth init{then}" if is_terminal else f"sloth init > sloth.yaml{then}"


def suggest_cert_renewal(*, is_rotating_authorities: bool) -> str:
    """Return the command that gives the state a client certificate which the API server accepts."""
    return "sloth certs rotate --ca" if is_rotating_authorities else "sloth certs rotate"


def build_resume_command(options: Options) -> str:
    """Return the command as it was typed if repeating it resumes an interrupted run, and otherwise ""."""
    if not _is_repeatable(options.command):
        return ""
    words, rest = _drop_option(options.command, *shared_cli_flag_names.OUTPUT_FORMAT)
    return shlex.join(["sloth", *(word for word in words if word not in shared_cli_flag_names.JSON), *rest])


def _is_repeatable(command: tuple[str, ...]) -> bool:
    """Return whether repeating a command resumes the command.

    `up` may have applied a saved plan, and a saved plan is outdated after the first change.
    """
    if command[:1] != ("up",):
        return bool(command)
    if any(word.startswith(("--replace", "--remove-first")) for word in command):  # a saved plan takes neither
        return True
    words, rest = _drop_option(
        command[1:], *_WITH_VALUE, timeout_factor.OPTION, *shared_cli_flag_names.NODE, *shared_cli_flag_names.OUTPUT_FORMAT
    )
    return shared_cli_flag_names.ALLOW_DATA_LOSS in words and all(word.startswith("-") for word in (*words, *rest))


def _set_timeout_factor(command: tuple[str, ...], factor: str) -> str:
    """Return the command line with its timeout factor set to `factor`."""
    words, rest = _drop_option(command, timeout_factor.OPTION)
    return shlex.join(["sloth", *words, timeout_factor.OPTION, factor, *rest])


def _drop_option(command: tuple[str, ...], *names: str) -> tuple[list[str], tuple[str, ...]]:
    """Return the arguments without the options `names` and their values, and separately the user's arguments from `--` on."""
    end = command.index("--") if "--" in command else len(command)
    pairs = zip(("", *command), command[:end], strict=False)
    return [word for before, word in pairs if before not in names and word.partition("=")[0] not in names], command[end:]


def complete_next_lines(text: str, options: Options) -> str:
    """Add the current options to the `next:` lines of an outcome's text, so that their commands can be typed as shown."""
    lines = text.split("\n")
    return "\n".join(
        f"next: {add_program_path(add_selection_options(line[6:], options))}" if line.startswith("next: ") else line
        for line in lines
    )


def add_program_path(hint: str) -> str:
    """Use sloth's path in a hint, as in `.venv/bin/sloth up`, if the shell would not find `sloth`. Programs get no path."""
    return f"{_find_program_name(sys.argv[0])}{hint[5:]}" if hint.startswith("sloth ") else hint


@cache
def _find_program_name(called: str) -> str:
    """Return `sloth`, or the path by which this program was called if plain `sloth` would start nothing or another program."""
    from shutil import which

    if os.path.basename(called) != "sloth" or not os.path.exists(called):  # imported by another program
        return "sloth"
    found = which("sloth")
    # An absolute path is what the shell itself passes on for `sloth`: then it may be found through a wrapper elsewhere.
    if found and (os.path.isabs(called) or os.path.samefile(found, called)):
        return "sloth"
    return shlex.quote(called)


def _list_missing_options(options: Options, hint: str) -> Iterator[str]:
    """Yield the typed options that the hint lacks. Values from environment variables are omitted, because they still apply."""
    own = hint.partition(" -- ")[0] + " "
    selection = [
        *(("-f", str(path), "") for path in options.files),
        ("--env", options.env, ""),
        ("--cluster", options.cluster, ""),
    ]
    for name, value, variable in (
        *(() if _NAMED.search(own) or own.startswith(_OF_ALL_CLUSTERS) else selection),
        ("--state-dir", str(options.state_dir or ""), "SLOTH_DATA_DIR"),
        ("--state", options.state, "SLOTH_STATE"),
        (timeout_factor.OPTION, options.timeout_factor, timeout_factor.VARIABLE),
    ):
        if value and value != os.environ.get(variable) and f" {name} " not in own:
            yield from (name, shlex.quote(value))


def add_cluster_option(hint: str, cluster: str) -> str:
    """Turn a kubectl hint into `sloth kube --cluster CLUSTER`, because kubectl's current context may be another cluster."""
    command = re.sub(r"\Akubectl ", "sloth kube ", hint)
    if not command.startswith("sloth kube ") or _NAMED.search(f"{command} "):
        return command
    return command.replace("sloth kube ", f"sloth kube --cluster {cluster} ", 1)


def wrap_in_ssh(hint: str, node: str) -> str:
    """Wrap a hint in `sloth ssh NODE --` if its command runs on a node."""
    return f"sloth ssh {node} -- {hint}" if _NODE_COMMAND.match(hint) else hint

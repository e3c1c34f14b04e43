"""Turns an invalid command line into an error whose hint is the command line that was probably meant.

Because the hint is a guess, the hint never includes an option that gives consent. The hint either keeps every argument that may
limit the command, or points to the help.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from typer._click import exceptions as click

from sloth.cli import other_tool_aliases
from sloth.cli.find_command_in_arguments import CommandLine, index_options, split_at_double_dash, split_command_line
from sloth.cli.forwarded_arguments import separate_forwarded_arguments
from sloth.config.detect_spec_or_plan_file import find_file_kind
from sloth.errors import SlothError, UsageError
from sloth.files.data_and_cache_directories import data_dir
from sloth.model import shared_cli_flag_names
from sloth.model.cli_command_catalogue import GROUPS, list_ineffective_options
from sloth.model.common_command_options import SPEC_NAMES, YAML_SUFFIXES, Options
from sloth.runtime.find_spec_files import find_nearest_spec, find_remembered_spec, peek_document, peek_spec

_CONSENTS = (*shared_cli_flag_names.YES, *shared_cli_flag_names.DATA_LOSS, "--force", "--forget-backups")
_SELECTORS = ("--cluster", "--file", "--env", "--context", "--kubeconfig")
_SHARED_WITH_KUBECTL = ("create", "apply", "delete", "diff", "scale")
_COMMON_KINDS = ("pod", "deployment", "service", "svc", "namespace", "secret", "configmap", "job", "pvc")


@dataclass
class _ParsedArguments:
    """The arguments and options that follow a command, translated to sloth's option names."""

    arguments: list[str] = field(default_factory=list)
    options: list[list[str]] = field(default_factory=list)  # each with its value
    unknown: list[str] = field(default_factory=list)  # flags

    def find_value(self, name: str) -> str:
        return next((option[-1] for option in self.options if option[0] == name), "")


def explain_usage_error(root: Any, words: Sequence[str], error: click.UsageError) -> UsageError:
    """Convert Typer's usage error into a UsageError whose hint is the corrected command line."""
    typed = split_command_line(root, words)
    meant = _correct_line(root, split_command_line(root, _with_plain_dashes(words)))
    if meant == list(words):
        meant = [*typed.path, "--help"]
    notes = []
    if isinstance(error, click.NoSuchOption) and (other := _find_command_with_option(root, typed, error.option_name)):
        meant = [*other.path, "--help"]
        arguments = [each.metavar or each.name.upper() for each in other.command.params if each.param_type_name == "argument"]
        option = index_options(other.command.params)[error.option_name]
        example = " ".join(filter(None, ["sloth", other.name, *arguments, error.option_name, option.metavar]))
        notes.append(f"That option belongs to another command: {example}")
    given = {_with_two_dashes(word) for word in split_at_double_dash(words)[0] if word.startswith("-")}
    has_yes = "--yes" in index_options(split_command_line(root, meant).command.params)
    if has_yes and any(other_tool_aliases.FLAGS.get(flag, flag) == "--yes" for flag in given):
        notes.append("To skip its question, add --yes.")
    if meant[0] == "help" and meant[-1] in other_tool_aliases.FIELDS.values():
        notes.append("That is set in the spec, sloth.yaml" + ("." if find_nearest_spec() else ", which `sloth init` writes."))
    return UsageError("usage/command-line", _summarize(typed, error), detail="\n".join(notes), hint=_format_hint(root, meant))


def _find_command_with_option(root: Any, typed: CommandLine, option: str) -> CommandLine | None:
    """Return the only command of another group that has the same verb and this option: `volumes restore` for `--at`."""
    if len(typed.path) != 2 or not option.startswith("--") or option in (*_CONSENTS, *other_tool_aliases.FLAGS, "--dry-run"):
        return None
    lines = [split_command_line(root, [group, typed.path[1]]) for group in GROUPS]
    found = [line for line in lines if not line.is_group and option in index_options(line.command.params)]
    return found[0] if len(found) == 1 else None


def _with_plain_dashes(words: Sequence[str]) -> list[str]:
    """Replace the typographic dashes that blogs and word processors put before a flag with plain hyphens."""
    own, theirs = split_at_double_dash(words)
    return [*(re.sub(r"\A-?[\u2010-\u2014]+-?(?=[a-z])", "-" if len(word) == 2 else "--", word) for word in own), *theirs]


def _format_hint(root: Any, meant: list[str]) -> str:
    """Return the corrected command, or other advice if the files in the current directory would make the command fail."""
    command = shlex.join(["sloth", *meant])
    line = split_command_line(root, meant)
    words = _parse_arguments(line.rest, index_options(line.command.params))
    name = words.find_value("--cluster")
    files = [Path(option[-1]) for option in words.options if option[0] == "--file"]
    if line.name == "init" and words.arguments and not files and any(map(os.path.lexists, SPEC_NAMES)):
        return f"this directory has a spec; for another cluster, run `{command}` in a new directory"
    if line.name in ("up", "plan") and name and peek_spec(files, words.find_value("--env")).name not in ("", name):
        return f"set `metadata.name` to {name} in a copy of {files[-1]}, and pass that to `sloth {line.name}`"
    return command


def _summarize(line: CommandLine, error: click.UsageError) -> str:
    program = " ".join(["sloth", *line.path])
    if isinstance(error, click.NoSuchOption):
        names = [word.partition("=")[0] for word in line.rest]
        known = index_options(line.command.params)
        # Typer names one letter of `-auto-approve`.
        whole = next((name for name in names if name[:1] == "-" and name not in known), error.option_name)
        return f"`{program}` has no option {error.option_name if error.option_name in names else whole}"
    if line.is_group:
        return f"`{program}` has no command `{line.rest[0]}`" if line.rest else f"`{program}` needs a command"
    message = " ".join(error.format_message().split()).removeprefix("Got ").removesuffix(".")
    return f"{program}: {message[:1].lower()}{message[1:]}"


def _correct_line(root: Any, typed: CommandLine) -> list[str]:
    if typed.name == "kube":
        return ["kube", "--help"]
    means_version = [*typed.path, *typed.common, *typed.rest] in (["--verbose"], ["-V"])
    line = guess_command(root, ["version"] if means_version else _with_command_first(root, typed))
    if not line.path and line.rest and (own := _find_closest_match(line.rest[0], index_options(root.params))):
        return [own]
    if line.name == "kube":
        return _correct_kube_line(typed.common, line.rest)
    if line.is_group or {"--help", "-h", "-help", "help"} & set(line.rest):
        return [*line.path, "--help"]
    if line.name == "help":
        return ["help", *(word for word in line.rest[:1] if not word.startswith("-"))]
    # `down` asks for the cluster's name, and the others ask before they remove anything.
    is_risky = line.path != typed.path and line.name not in ("up", "down", "addons add", "nodes add")
    preview = ["--dry-run"] if is_risky and "--dry-run" in index_options(line.command.params).keys() - line.rest else []
    line = line._replace(rest=[*typed.common, *line.common, *line.rest, *preview])
    known = index_options(line.command.params)
    rest = separate_forwarded_arguments(
        line, _list_applications(), lambda word: word[:2] == "--" and bool(_find_closest_match(word, known))
    )
    return _correct_arguments(line._replace(rest=rest))


def guess_command(root: Any, words: list[str]) -> CommandLine:
    """Return the command that was probably meant, or the deepest group that is certain."""
    line = split_command_line(root, _translate_command(root, words) if words else [])
    while line.is_group and (guess := _guess_subcommand(line)):
        line = split_command_line(root, [*line.common, *line.path, *guess])
    return line


def _with_command_first(root: Any, line: CommandLine) -> list[str]:
    """Move flags that precede the command to after the command, as in `-n shop get pods`."""
    own, theirs = split_at_double_dash(line.rest)
    if line.path or not own or not own[0].startswith("-"):
        return [*line.path, *line.rest]
    known = {*root.commands, *(phrase.split()[0] for phrase in other_tool_aliases.COMMANDS)}
    at = next((at for at, word in enumerate(own) if word in known or _is_kube_verb(word)), 0)
    return [*own[at:], *own[:at], *theirs]


def _translate_command(root: Any, words: list[str]) -> list[str]:
    """Replace the first words with sloth's command if they are a command of another tool."""
    first, *rest = words
    pair = [word.lower() if word.endswith(("us", "ls")) else word.lower().removesuffix("s") for word in words[:2]]
    if rest and (
        ours := other_tool_aliases.COMMANDS.get(" ".join(pair)) or other_tool_aliases.COMMANDS.get(" ".join(reversed(pair)))
    ):
        return [*ours.split(), *rest[1:]]
    if first == "plan" and not {"-destroy", "--destroy"}.isdisjoint(rest):
        return ["down", "--dry-run", *(word for word in rest if word.lstrip("-") != "destroy")]
    if first in root.commands:
        return words
    is_for_app = first in other_tool_aliases.APP_VERBS and _is_about_application(first, rest)
    if is_for_app or (first in _SHARED_WITH_KUBECTL and _has_object_arguments(rest)):
        return ["app" if is_for_app else "kube", *words]
    if ours := other_tool_aliases.COMMANDS.get(first) or other_tool_aliases.COMMANDS.get(pair[0]):
        return [*ours.split(), *rest]
    return ["kube", *words] if _is_kube_verb(first) else words


def _is_about_application(verb: str, words: Sequence[str]) -> bool:
    """Tell whether `sloth deploy shop` or `sloth logs` is about an application of the spec here."""
    names = _list_applications()
    first = next((word for word in split_at_double_dash(words)[0] if not word.startswith("-")), "")
    if first:
        return first in names or (bool(names) and verb == "deploy" and ":" in first) or verb == "psql"
    return bool(names) and "-l" not in words


def _list_applications() -> list[str]:
    nearest = find_nearest_spec()
    spec = peek_document([nearest] if nearest else []).get("spec")
    entries = spec["addons"] if isinstance(spec, dict) and isinstance(spec.get("addons"), list) else []
    return [str(each.get("name")) for each in entries if isinstance(each, dict) and each.get("use", each.get("name")) == "app"]


def _is_kube_verb(word: str) -> bool:
    from sloth.cli.kube.subcommand_lookup import find

    return word == "auth" or (not word.startswith("-") and bool(find([word])[0]))


def _has_object_arguments(words: Sequence[str]) -> bool:
    """Tell whether the words behind `apply` or `delete` are about objects in a cluster, and not about the cluster."""
    parts = [part for word in words for part in word.split("=", 1)]
    kinds = {find_file_kind(Path(part)) for part in parts}
    if kinds & {"spec", "plan", "importable"}:
        return False
    if "manifest" in kinds or {"-f", "--filename", "-k", "--kustomize", "-n", "--namespace", "-l"} & set(parts):
        return True
    if not words or words[0].startswith("-"):
        return False
    has_name = "/" in words[0] or "--all" in words or (len(words) > 1 and words[1][:1].isalpha())
    return has_name or words[0].removesuffix("s") in _COMMON_KINDS


def _guess_subcommand(line: CommandLine) -> list[str]:
    """Return the rest of the line, preceded by the group's most likely subcommand. Return [] if none is likely."""
    verbs = line.command.commands
    if not line.rest or line.rest[0].startswith("-") or line.rest[0].lstrip("v")[:1].isdigit():
        return next(([verb, *line.rest] for verb in other_tool_aliases.READING_VERBS if line.path and verb in verbs), [])
    word, *rest = line.rest
    if not line.path and find_file_kind(Path(word)) == "spec":
        return ["plan", *line.rest]
    same = [verb for kind in other_tool_aliases.SYNONYMS if line.path and word in kind for verb in kind if verb in verbs]
    if verb := next(iter(same), "") or _find_closest_match(word, verbs):
        return [verb, *rest]
    if not line.path and (phrase := _find_closest_match(word, other_tool_aliases.COMMANDS)):
        return _translate_command(line.command, [*phrase.split(), *rest])
    return []


def _find_closest_match(word: str, known: Iterable[str]) -> str:
    names = {name.lstrip("-"): name for name in known}
    word = word.lstrip("-").lower()
    swapped = [name for name in names if sorted(name) == sorted(word)]
    begun = [name for name in names if len(word) > 2 and name.startswith(word) and names[name] not in _CONSENTS]
    found = swapped or get_close_matches(word, names, n=1, cutoff=0.75) or begun
    return names[found[0]] if found and len(word) > 1 else ""


def _correct_kube_line(common: list[str], words: list[str]) -> list[str]:
    from sloth.cli.kube.command import SECRET_OPTIONS

    words = words[1:] if words[:1] == ["--"] else words  # minikube kubectl -- get pods
    is_bare = words in ([], ["get"], ["logs"], ["logs", "-f"], ["exec"], ["describe"], ["scale"], ["edit"], ["run"])
    if is_bare or "--file" in common or any(word.startswith(SECRET_OPTIONS) for word in words):
        return ["kube", *filter(_is_kube_verb, words[:1]), "--help"]
    own, theirs = split_at_double_dash(words)
    is_deletion = words[0] == "delete" and not any(word.startswith("--dry-run") for word in own)
    return ["kube", *common, *own, *(["--dry-run=server"] if is_deletion else []), *theirs]


def _correct_arguments(line: CommandLine) -> list[str]:
    """Return the command line with corrected flags and arguments, or else the command line that shows the relevant help."""
    own, theirs = split_at_double_dash(line.rest)
    words = _parse_arguments(own, index_options(line.command.params))
    _move_arguments_to_options(line, words)
    if first_step := _suggest_init(line, words):
        return first_step
    means_all = line.path[-1] in ("list", "status") and set(words.unknown) <= {"--all", "-a", "-A"}
    if words.unknown and not means_all:
        is_setting = line.name in ("up", "plan", "start", "init") and words.unknown[0] in other_tool_aliases.FIELDS
        return ["help", other_tool_aliases.FIELDS[words.unknown[0]]] if is_setting else [*line.path, "--help"]
    if line.name == "addons add" and any("/" in name for name in words.arguments):  # a chart
        return ["help", "spec.addons"]
    rest = [*words.arguments, *(word for option in words.options if option[0] not in _CONSENTS for word in option), *theirs]
    return _suggest_help_if_invalid(line, words, rest) or [*line.path, *rest]


def _suggest_help_if_invalid(line: CommandLine, words: _ParsedArguments, rest: list[str]) -> list[str]:
    """Return the `list` command that shows a missing name, or the command's help. Return [] if the arguments are valid."""
    try:
        line.command.make_context(line.name, list(rest), help_option_names=[])
    except click.MissingParameter as error:
        group = "nodes" if line.name == "ssh" else line.path[0]
        lacks_name = error.param is not None and error.param.name in ("name", "names", "node", "pool")
        if lacks_name and line.name != "nodes add" and group in ("nodes", "addons", "providers"):
            return [group, "list", *(word for option in words.options for word in option if option[0] in _SELECTORS)]
        return [*line.path, "--help"]
    except click.UsageError:
        return [*line.path, "--help"]
    return []


def _with_two_dashes(word: str) -> str:
    name = word.partition("=")[0]
    return name if len(name) <= 2 else f"--{name.lstrip('-')}"


def _parse_arguments(typed: Sequence[str], known: Mapping[str, Any]) -> _ParsedArguments:
    words, left = _ParsedArguments(), list(typed)
    while left:
        word = left.pop(0)
        if not word.startswith("-") or word == "-":
            words.arguments.append(word)
            continue
        name, values = ("-o", ["json"]) if word == "-ojson" else (_with_two_dashes(word), word.split("=", 1)[1:])
        ours = name if name in known else other_tool_aliases.FLAGS.get(name, "")
        if not ours and name not in (*other_tool_aliases.FIELDS, *other_tool_aliases.NEEDLESS_FLAGS):
            ours = _find_closest_match(name, known)
        option = known.get(ours)
        if option and option.is_flag and values != ["false"]:
            words.options.append([ours])
        elif option and not option.is_flag:
            values = values or ([left.pop(0)] if left else [])
            is_other_format = option.name == "output" and values != ["text"]
            is_file = option.name == "cluster" and "".join(values).endswith(YAML_SUFFIXES)
            words.options.append(["--file" if is_file else option.opts[0], *(["json"] if is_other_format else values)])
        elif name in other_tool_aliases.NEEDLESS_FLAGS or ours == "--yes":
            if name == "--wait" and left and left[0][:1].isdigit():
                left.pop(0)
        else:
            words.unknown.append(name)
            if not values and left and not left[0].startswith("-"):
                left.pop(0)
    return words


def _move_arguments_to_options(line: CommandLine, words: _ParsedArguments) -> None:
    """Turn a single argument that the command does not take into the option that it stands for."""
    if line.name == "nodes add" and len(words.arguments) == 2 and words.arguments[1].isdigit():
        words.options.append(["--count", words.arguments.pop()])
    # Helm takes the revision as an argument.
    if len(words.arguments) == 2 and line.path[-1] in ("rollback", "upgrade") and words.arguments[1].lstrip("v")[:1].isdigit():
        words.options += [["--to", words.arguments.pop()], *([["--dry-run"]] if ["--dry-run"] not in words.options else [])]
    takes_file = line.name in ("up", "plan", "validate")
    if len(words.arguments) != 1 or (not takes_file and any(each.param_type_name == "argument" for each in line.command.params)):
        return
    word = words.arguments[0]
    if takes_file and find_file_kind(Path(word)) == "plan":
        return
    if word.endswith(YAML_SUFFIXES) or os.path.isfile(word):
        option = "--file"
    elif line.path[0] == "upgrade" and word.lstrip("v")[:1].isdigit():
        option = "--to"
    elif any(map(words.find_value, _SELECTORS)) or word in getattr(line.command, "commands", ()):
        return
    elif (word.endswith("plan") and "." in word) or (line.name == "unlock" and word.isdigit()):
        # As with Terraform. Any other word stays, since without it the hint would aim at this folder's cluster.
        words.arguments.clear()
        return
    else:
        option = "--cluster"
    if option not in list_ineffective_options(line.name):
        words.options.insert(0, [option, words.arguments.pop()])


def _suggest_init(line: CommandLine, words: _ParsedArguments) -> list[str]:
    """Return the `init` command to run first if the line would create a cluster that has no spec yet."""
    name, file = words.find_value("--cluster"), words.find_value("--file")
    if line.name in ("up", "init") and find_file_kind(Path(file)) == "importable":
        return ["init", "--from", file]
    if line.name == "init" and name:
        words.options = [option for option in words.options if option[0] != "--cluster"]
        words.arguments.append(name)
    if line.name not in ("up", "start") or any(map(words.find_value, ("--file", "--env", "--state", "--state-dir"))):
        return []
    spec = find_nearest_spec()
    if not name:
        return [] if spec else ["init"]
    has_spec = (spec and peek_spec([spec]).name == name) or find_remembered_spec(Options(), name)
    return [] if has_spec or _may_have_state(name) else ["init", name]


def _may_have_state(cluster: str) -> bool:
    from sloth.state.backends import list_clusters_at

    try:
        return cluster in list_clusters_at("", data_dir())
    except SlothError:  # the corrected command reports it
        return True

"""Parses the command line of one subcommand, in the spellings that kubectl accepts (pflag). argparse only formats the help.

No option is dropped: each one that is typed becomes a value for the verb, is refused, or is in a table of `kubectl_words`.
"""

from __future__ import annotations

import argparse
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Literal, NoReturn, get_args, get_origin

from sloth.cli.kube import kubectl_differences
from sloth.cli.kube.cluster_and_user_options import Clusters, Common, KubeTarget
from sloth.cli.kube.declare_subcommands import GROUPS, HELP, Argument, Option, Parameter, Parameters, Verb, list_cli_parameters
from sloth.cli.kube.kubectl_differences import ALWAYS_OFF, ALWAYS_ON, IGNORED_FLAGS, IGNORED_VALUE_OPTIONS, LONG_NAMES, MISSING
from sloth.errors import UsageError

# strconv.ParseBool
_BOOLEANS = {
    **dict.fromkeys(("1", "t", "T", "TRUE", "true", "True"), True),
    **dict.fromkeys(("0", "f", "F", "FALSE", "false", "False"), False),
}
# Options whose value may be left out: what it is then, and which next word counts as the value.
_OPTIONAL_VALUES = {
    "--wait": ("true", r"\d[\d.]*(ms|s|m|h|d)?([\d.]+(ms|s|m|h))*|true|false"),
    "--dry-run": ("server", r"client|server|none"),
    "--cascade": ("background", r"background|foreground|orphan"),
    "--validate": ("strict", r"strict|warn|ignore|true|false"),
}
# Options that were flags in kubectl once: what true and false mean today.
_FORMER_FLAGS = {"--dry-run": ("client", "none"), "--cascade": ("background", "orphan"), "--wait": ("true", "false")}


class Parser(argparse.ArgumentParser):
    """Parses the command line of one subcommand."""

    def __init__(self, verb: Verb) -> None:
        super().__init__(prog=f"sloth kube {verb.name}", add_help=False, allow_abbrev=False)
        self.verb = verb
        self.arguments: list[Parameter] = []
        self.by_name: dict[str, Parameter] = {}
        """All options. A verb's own option hides a global one of the same name, as `--user` of `create rolebinding` does."""
        self.overlay = ""  # the common option --env, in a verb that also has its own --env
        self.empty_options: list[str] = []
        self.has_empty_argument = False
        self.sections: dict[str, Any] = {}
        self.parts: dict[Callable[..., Any], Parameters] = {}
        functions: list[Callable[..., Any]] = [verb.function, KubeTarget, Common, *([Clusters] if verb.many else [])]
        for function in functions:
            self._collect(function)

    def _collect(self, function: Callable[..., Any]) -> None:
        self.parts[function] = {}
        for name, part in list_cli_parameters(function).items():
            if not isinstance(part, Parameter):
                self._collect(part)
            elif part.key in self.by_name:
                continue
            else:
                self._add(part)
            self.parts[function][name] = part

    @property
    def options(self) -> set[str]:
        """The names of all options."""
        return {*HELP, *self.by_name}

    @property
    def flags(self) -> set[str]:
        """The options that need no value."""
        return {name for name, each in self.by_name.items() if each.kind is bool or name in _OPTIONAL_VALUES}

    @property
    def values(self) -> set[str]:
        """The options that take a value."""
        return {name for name, each in self.by_name.items() if each.kind is not bool}

    @property
    def ends_options(self) -> bool:
        """Whether the options after the first argument belong to another program."""
        return any(isinstance(each.mark, Argument) and each.mark.ends_options for each in self.arguments)

    def _add(self, parameter: Parameter) -> None:
        mark, kind = parameter.mark, parameter.kind
        title = "Arguments" if isinstance(mark, Argument) else mark.section
        section = self.sections.get(title) or self.sections.setdefault(title, self.add_argument_group(title))
        if isinstance(mark, Argument):
            self.arguments.append(parameter)
            count = ("+" if parameter.required else "*") if parameter.many else (None if parameter.required else "?")
            section.add_argument(parameter.key, metavar=mark.name, help=mark.help, nargs=count)
            return
        names = [parameter.key, *filter(None, [mark.other])]
        self.by_name |= dict.fromkeys(filter(None, [*names, _get_negated_name(mark)]), parameter)
        text = argparse.SUPPRESS if mark.hidden else mark.help.replace("%", "%%")
        if kind is bool:
            section.add_argument(*names, help=text, action="store_true")
        else:
            metavar = mark.metavar or "|".join(_list_choices(kind)) or {int: "NUMBER", Path: "FILE"}.get(kind, "TEXT")
            section.add_argument(
                *names, help=text, metavar=metavar, choices=_list_choices(kind) or None, required=parameter.required
            )

    def read(self, words: Sequence[str], say: Callable[[str], None]) -> dict[str, Any] | None:
        """Parse `words`. Return the given values by the keys of their parameters, or None if help was requested.

        `say` is called with a message for each ignored option. Raises UsageError.
        """
        options, before, after = self._split(words)
        if any(name in HELP for name, _ in options):
            return None
        self._check_unknown_subcommand(before)
        for name, text in options:
            if name not in self.by_name:
                self._check_unknown_option(name, text, say)
        values = self._assign_arguments(before, after)
        self.has_empty_argument = not all(map(str.strip, before))
        for name, text in options:
            parameter = self.by_name.get(name)
            if parameter and text is not None and not text.strip():
                self.empty_options.append(parameter.key)
            if name == "--env" and text and parameter and parameter.many and not _is_env_assignment(text):
                self.overlay = text
            elif parameter:
                value = self._convert(parameter, name, text)
                values[parameter.key] = [*values.get(parameter.key, ()), value] if parameter.many else value
        required = dict.fromkeys(each for each in (*self.arguments, *self.by_name.values()) if each.required)
        if missing := [each.mark.name for each in required if each.key not in values]:
            self.error(f"missing: {', '.join(missing)}")
        return values

    def _split(self, words: Sequence[str]) -> tuple[list[tuple[str, str | None]], list[str], list[str]]:
        """Split `words` into the options with their values, the arguments before `--`, and the arguments after `--`."""
        options: list[tuple[str, str | None]] = []
        others, rest = [], [*reversed(words)]
        while rest and (word := rest.pop()) != "--":
            if word == "-" or not word.startswith("-"):
                others.append(word)
                if self.ends_options:
                    break
                continue
            name, sign, text = word.partition("=")
            for each, value in [(name, text if sign else None)] if word.startswith("--") else self._split_short_options(word):
                options.append(
                    (each, self._take_option_value(each, rest) if value is None and self._takes_value(each) else value)
                )
        return options, others, [*reversed(rest)]

    def _split_short_options(self, word: str) -> Iterator[tuple[str, str | None]]:
        """Split combined short options, such as `-itn=shop` into `-i`, `-t` and `-n shop`."""
        for at in range(1, len(word)):
            name, behind = f"-{word[at]}", word[at + 1 :]
            if behind and (behind.startswith("=") or self._takes_value(name)):
                yield name, behind.removeprefix("=")
                return
            yield name, None

    def _takes_value(self, name: str) -> bool:
        if parameter := self.by_name.get(name):
            return parameter.kind is not bool
        return name in IGNORED_VALUE_OPTIONS

    def _take_option_value(self, name: str, rest: list[str]) -> str | None:
        if name in _OPTIONAL_VALUES:
            default, pattern = _OPTIONAL_VALUES[name]
            if not rest or not re.fullmatch(pattern, rest[-1]):
                return default
        return rest.pop() if rest else None

    def _check_unknown_subcommand(self, words: Sequence[str]) -> None:
        """Raise UsageError for an unknown subcommand, so that `create nothing --value 1` is not reported as an unknown option."""
        name = f"{self.verb.name} {words[0]}" if words else ""
        if name in kubectl_differences.VERBS or (name and self.verb.name in GROUPS):
            advice = kubectl_differences.VERBS.get(name, "write a manifest, then: sloth kube create -f FILE")
            summary = f"`{self.prog}` has no subcommand {words[0]}. Instead: {advice}"
            raise UsageError("usage/command-line", summary, hint=f"{self.prog} --help")

    def _check_unknown_option(self, name: str, text: str | None, say: Callable[[str], None]) -> None:
        """Raise UsageError for an unknown option, unless the option has no effect or requests sloth's normal behaviour."""
        long, on = LONG_NAMES.get(name, name), True if text is None else _BOOLEANS.get(text)
        if long in IGNORED_FLAGS or long in IGNORED_VALUE_OPTIONS:
            say(f"{name} has no effect here")
            return
        if (long in ALWAYS_ON and on is True) or (long in ALWAYS_OFF and on is False):
            return
        hint = f"{self.prog} --help"
        if advice := ALWAYS_ON.get(long) or ALWAYS_OFF.get(long) or MISSING.get(long):
            typed = f"{name}={text}" if long in ALWAYS_ON else name
            raise UsageError("usage/command-line", f"`{self.prog}` has no option {typed}. Instead: {advice}", hint=hint)
        from difflib import get_close_matches

        near = get_close_matches(name, self.options, 1, cutoff=0.8) if name.startswith("--") else []
        raise UsageError("usage/command-line", f"`{self.prog}` has no option {name}", hint=f"use {near[0]}" if near else hint)

    def _assign_arguments(self, before: list[str], after: list[str]) -> dict[str, Any]:
        """Assign the words to the positional arguments. Words after `--` belong to a command, if the subcommand takes one."""
        has_command = any(each.mark.name.startswith("-- ") for each in self.arguments)
        words, command = ([*before], after) if has_command else ([*before, *after], [])
        values: dict[str, Any] = {}
        for each in self.arguments:
            if each.many and (words or command):
                values[each.key], words = [*words, *command], []
            elif words:
                values[each.key] = Path(words.pop(0)) if each.kind is Path else words.pop(0)
        if words:
            self.error(f"unexpected: {' '.join(words)}")
        return values

    def _convert(self, parameter: Parameter, name: str, text: str | None) -> Any:
        """Convert an option's text to the parameter's type. Raises UsageError."""
        mark, kind = parameter.mark, parameter.kind
        assert isinstance(mark, Option)  # noqa: S101  only options have names
        if kind is bool:
            if text is not None and text not in _BOOLEANS:
                self.error(f"{name} is true or false, not `{text}`")
            return _BOOLEANS[text or "true"] != (name == _get_negated_name(mark))
        if text is None:
            self.error(f"{name}: expected one argument")
        if name in _FORMER_FLAGS and text in _BOOLEANS and not (name == "--wait" and text.isdecimal()):
            text = _FORMER_FLAGS[name][not _BOOLEANS[text]]
        if get_origin(kind) is Literal and text not in get_args(kind):
            self.error(f"{name}: invalid choice: '{text}' (choose from {', '.join(_list_choices(kind))})")
        try:
            return (mark.read or (kind if kind in (int, float, Path) else str))(text)
        except argparse.ArgumentTypeError as error:
            self.error(f"{name}: {error}")
        except ValueError:
            self.error(f"{name}: `{text}` is not a number")

    def bound(self, function: Callable[..., Any], values: Mapping[str, Any]) -> dict[str, Any]:
        """Build the keyword arguments for `function` from the parsed `values`.

        An option group is built from its fields' values.
        """
        found = {}
        for name, part in self.parts[function].items():
            if not isinstance(part, Parameter):
                found[name] = part(**self.bound(part, values))
            elif part.key in values:
                found[name] = values[part.key]
        return found

    def error(self, message: str) -> NoReturn:
        raise UsageError("usage/command-line", f"{self.prog}: {message}", hint=f"{self.prog} --help")


def _is_env_assignment(text: str) -> bool:
    """Return whether an `--env` value is `NAME=VALUE`, `NAME-` or `-`, as `run` and `set env` take, and not an overlay's name."""
    return "=" in text or text.endswith("-")


def _get_negated_name(option: Option) -> str:
    return option.name.partition("/")[2]


def _list_choices(kind: Any) -> list[str]:
    return [each for each in get_args(kind) if each] if get_origin(kind) is Literal else []

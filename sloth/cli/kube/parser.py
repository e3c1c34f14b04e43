"""Reads the command line of one verb with argparse, in the spellings that kubectl accepts."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Mapping, Sequence
from operator import methodcaller
from pathlib import Path
from typing import Any, Literal, NoReturn, get_args, get_origin

from sloth.cli.kube.arguments import HELP, Argument, Parameter, Parameters, Verb, parameters
from sloth.cli.kube.kubectl_words import NEEDLESS, NEEDLESS_VALUED, instead, needed, spelled
from sloth.cli.kube.target import Clusters, Common, KubeTarget
from sloth.errors import UsageError

DASHES = "\0--"  # a `--` of the command that runs in a container: argparse drops those that it finds among words


class Parser(argparse.ArgumentParser):
    """Reads the words of one verb."""

    def __init__(self, verb: Verb) -> None:
        super().__init__(prog=f"sloth kube {verb.name}", add_help=False, allow_abbrev=False)
        self.verb, self.flags, self.values = verb, dict.fromkeys(HELP, ""), set[str]()
        self.sections: dict[str, Any] = {}
        self.parts: dict[Callable[..., Any], Parameters] = {}
        waiting: list[Callable[..., Any]] = [verb.function, KubeTarget, Common, *([Clusters] if verb.many else [])]
        for function in waiting:
            self.parts[function] = parameters(function)
            for part in self.parts[function].values():
                if isinstance(part, Parameter):
                    self._add(part)
                else:
                    waiting.append(part)

    @property
    def options(self) -> set[str]:
        """The names of all options."""
        return {*self.flags, *self.values}

    def _add(self, parameter: Parameter) -> None:
        mark, kind, many = parameter.mark, parameter.kind, parameter.many
        title = "Arguments" if isinstance(mark, Argument) else mark.section
        section = self.sections.get(title) or self.sections.setdefault(title, self.add_argument_group(title))
        if isinstance(mark, Argument):
            count = ("+" if parameter.required else "*") if many else (None if parameter.required else "?")
            read = Path if kind is Path else methodcaller("lstrip", "\0")
            section.add_argument(parameter.key, metavar=mark.name, help=mark.help, nargs=count, type=read)
            return
        name, _, off = mark.name.partition("/")
        names, text = [name, *filter(None, [mark.other])], argparse.SUPPRESS if mark.hidden else mark.help
        if kind is bool:
            self.flags |= dict.fromkeys(names, off) | ({off: ""} if off else {})
            section.add_argument(*names, dest=name, help=text, action="store_true", default=None)
            if off:
                section.add_argument(off, dest=name, help=argparse.SUPPRESS, action="store_false", default=None)
            return
        self.values.update(names)
        choices = [each for each in get_args(kind) if each] if get_origin(kind) is Literal else None
        section.add_argument(
            *names,
            dest=name,
            help=text,
            required=parameter.required,
            default=None,
            choices=choices,
            action="append" if many else "store",
            type=mark.read or (kind if kind in (int, float, Path) else str),
            metavar=mark.metavar or ("|".join(choices) if choices else {int: "NUMBER", Path: "FILE"}.get(kind, "TEXT")),
        )

    def read(self, words: Sequence[str], say: Callable[[str], None]) -> dict[str, Any] | None:
        """The values that were given, by the keys of their parameters; None if help is wanted.

        `say` is told what is ignored. Raises UsageError.
        """
        given = _rewrite(words, self, say) if any(word.startswith("-") for word in words) else words
        if given is None:
            return None
        return {name: value for name, value in vars(self.parse_args(given)).items() if value not in (None, [])}

    def bound(self, function: Callable[..., Any], values: Mapping[str, Any]) -> dict[str, Any]:
        """The arguments for a function, of the values by their keys: an option group is made of those of its fields."""
        found = {}
        for name, part in self.parts[function].items():
            if not isinstance(part, Parameter):
                found[name] = part(**self.bound(part, values))
            elif part.key in values:
                found[name] = values[part.key]
        return found

    def error(self, message: str) -> NoReturn:
        """Called by argparse. Raises UsageError."""
        text = message.replace("the following arguments are required", "missing")
        text = text.replace("unrecognized arguments: -- ", "unexpected: ").replace("unrecognized arguments:", "unexpected:")
        raise UsageError("usage/command-line", f"{self.prog}: {text}", hint=f"{self.prog} --help")


def _rewrite(words: Sequence[str], parser: Parser, say: Callable[[str], None]) -> list[str] | None:
    """The words of a verb as argparse takes them: options first, the others behind `--`. None if help is wanted.

    `say` is told what is ignored. Raises UsageError for options that the verb does not have.
    """
    unknown: list[str] = []
    flags, values = {**dict.fromkeys(NEEDLESS, ""), **parser.flags}, parser.values | NEEDLESS_VALUED
    given, ignored = needed(spelled(words, flags, values, unknown.append), parser.options)
    for name in ignored:
        say(f"{name} has no effect here")
    options, others = _apart(given, parser.values)
    if set(HELP) & set(options):
        return None
    for name in unknown:
        raise _no_option(name, parser)
    return [*options, *(["--", *(DASHES if word == "--" else word for word in others)] if others else [])]


def _no_option(name: str, parser: Parser) -> UsageError:
    if text := instead(name):
        return UsageError(
            "usage/command-line", f"`{parser.prog}` has no option {name}. Instead: {text}", hint=f"{parser.prog} --help"
        )
    from difflib import get_close_matches

    near = get_close_matches(name, parser.options, 1)
    hint = f"use {near[0]}" if near and name.startswith("--") else f"{parser.prog} --help"
    return UsageError("usage/command-line", f"`{parser.prog}` has no option {name}", hint=hint)


def _apart(words: Sequence[str], values: set[str]) -> tuple[list[str], list[str]]:
    """Options, each with its value in one word, and all other words."""
    options: list[str] = []
    others: list[str] = []
    rest = iter(words)
    for word in rest:
        if word == "--":
            others += rest
        elif word in values:
            value = next(rest, None)
            options.append(word if value is None else f"{word}={value}")
        elif word.startswith("-") and word != "-":
            options.append(word)
        else:
            others.append(word)
    return options, others

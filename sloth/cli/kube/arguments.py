"""A verb of `sloth kube` is a function whose parameters are its command line. argparse reads it.

    @verb("uncordon", "sloth kube uncordon work-1")
    def uncordon(target: KubeTarget, nodes: Annotated[list[str], Argument("NODE", "Names of nodes.")]) -> Outcome:
        '''Mark nodes as schedulable.'''

The default says whether a parameter may be left out, its type how the words are read.
"""

from __future__ import annotations

import argparse
import inspect
from collections.abc import Callable, Mapping, Sequence
from operator import methodcaller
from pathlib import Path
from types import NoneType
from typing import Any, Literal, NoReturn, TypeAlias, TypeVar, get_args, get_origin, get_type_hints

import msgspec

from sloth.errors import UsageError
from sloth.model.options import Outcome

Function = TypeVar("Function", bound=Callable[..., Any])
HELP = ("-h", "--help")
OWN = "Options"
DASHES = "\0--"  # a `--` of the command that runs in a container: argparse drops those that it finds among words


class Argument(msgspec.Struct, frozen=True):
    """A word that is not an option. `name` stands for it in the usage line."""

    name: str
    help: str


class Option(msgspec.Struct, frozen=True):
    """An option by one or two names; `--yes/--no` are two names for a flag that is on by default.

    `metavar` stands for the value in the help; `read` makes the value of the word; `hidden`: accepted, and not in the help.
    """

    name: str
    other: str = ""
    help: str = ""
    metavar: str = ""
    read: Callable[[str], Any] | None = None
    section: str = OWN
    hidden: bool = False


class OptionGroup:
    """Marks structs whose fields are options that several verbs share: a verb takes one as a parameter."""

    __slots__ = ()


class Parameter(msgspec.Struct, frozen=True):
    """A parameter on the command line. `key`: that of its value, the option's first name; `kind`: the type of each value."""

    key: str
    kind: Any
    many: bool
    required: bool
    mark: Argument | Option


class Verb(msgspec.Struct, frozen=True):
    """A verb: its words, the function behind it, command lines that show it, and whether it may run in several clusters."""

    name: str
    function: Callable[..., Outcome]
    examples: tuple[str, ...]
    many: bool

    @property
    def summary(self) -> str:
        """Its first sentence."""
        return (inspect.getdoc(self.function) or "").split("\n\n")[0].replace("\n", " ")


VERBS: dict[str, Verb] = {}
"""All verbs of the modules that are loaded."""

GROUPS: dict[str, str] = {}
"""Help for groups of verbs, such as `rollout`."""


def verb(name: str, *examples: str, many: bool = False) -> Callable[[Function], Function]:
    """Declare a verb. Its function takes a KubeTarget first; with `many` it also runs once for each of several clusters."""
    return lambda function: VERBS.setdefault(name, Verb(name, function, examples, many)).function  # type: ignore[return-value]


Parameters: TypeAlias = "dict[str, Parameter | type[OptionGroup]]"


def parameters(function: Callable[..., Any]) -> Parameters:
    """The parameters of a function, or the fields of an option group, that are on the command line."""
    found: Parameters = {}
    hints = get_type_hints(function, include_extras=True)
    for name, each in inspect.signature(function).parameters.items():
        hint = hints[name]
        if isinstance(hint, type) and issubclass(hint, OptionGroup):
            found[name] = hint
        for mark in getattr(hint, "__metadata__", ()):
            kind = hint.__origin__
            if NoneType in get_args(kind):
                kind = get_args(kind)[0]
            many = get_origin(kind) is list
            key = name if isinstance(mark, Argument) else mark.name.partition("/")[0]
            found[name] = Parameter(key, get_args(kind)[0] if many else kind, many, each.default is each.empty, mark)
    return found


class Parser(argparse.ArgumentParser):
    """Reads the words of one verb."""

    def __init__(self, verb: Verb) -> None:
        from sloth.cli.kube.target import Clusters, Common, KubeTarget  # which declares options, too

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
        given: Sequence[str] | None = words
        if any(word.startswith("-") for word in words):  # people type options as kubectl takes them
            from sloth.cli.kube.kubectl_words import rewritten

            given = rewritten(words, self, say)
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


def count(text: str) -> int:
    """Read a number that is not negative. Raises ArgumentTypeError."""
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"`{text}` is not a whole number from 0 up")
    return int(text)

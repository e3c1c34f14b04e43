"""Declares the subcommands of `sloth kube`: each is a function whose parameters define its command line for `parser.py`.

    @verb("uncordon", "sloth kube uncordon work-1")
    def uncordon(target: KubeTarget, nodes: Annotated[list[str], Argument("NODE", "Names of nodes.")]) -> Outcome:
        '''Mark nodes as schedulable.'''

The default says whether a parameter may be left out, its type how the words are read.
"""

from __future__ import annotations

import argparse
import inspect
from collections.abc import Callable
from types import NoneType
from typing import Any, TypeAlias, TypeVar, get_args, get_origin, get_type_hints

import msgspec

from sloth.model.common_command_options import Outcome

Function = TypeVar("Function", bound=Callable[..., Any])
HELP = ("-h", "--help")
DEFAULT_SECTION = "Options"


class Argument(msgspec.Struct, frozen=True):
    """A positional argument. `name` represents it in the usage line."""

    name: str
    help: str
    ends_options: bool = False  # all words from here on belong to it


class Option(msgspec.Struct, frozen=True):
    """An option with one or two names. `--yes/--no` are the two names of a flag that is on by default.

    `metavar` stands for the value in the help; `read` makes the value of the word; `hidden`: accepted, and not in the help.
    """

    name: str
    other: str = ""
    help: str = ""
    metavar: str = ""
    read: Callable[[str], Any] | None = None
    section: str = DEFAULT_SECTION
    hidden: bool = False


class OptionGroup:
    """Marks a struct whose fields are options that several subcommands share. A subcommand takes the struct as a parameter."""

    __slots__ = ()


class Parameter(msgspec.Struct, frozen=True):
    """A command-line parameter. `key` identifies its value (an option's first name), and `kind` is the type of each value."""

    key: str
    kind: Any
    many: bool
    required: bool
    mark: Argument | Option


class Verb(msgspec.Struct, frozen=True):
    """A subcommand: its name, its function, example command lines, and whether it may run in several clusters."""

    name: str
    function: Callable[..., Outcome]
    examples: tuple[str, ...]
    many: bool

    @property
    def summary(self) -> str:
        """The first paragraph of the subcommand's help text, on one line."""
        return (inspect.getdoc(self.function) or "").split("\n\n")[0].replace("\n", " ")


VERBS: dict[str, Verb] = {}
"""All verbs of the modules that are loaded."""

GROUPS: dict[str, str] = {}
"""Help for groups of verbs, such as `rollout`."""


def verb(name: str, *examples: str, many: bool = False) -> Callable[[Function], Function]:
    """Declare a subcommand. Its function takes a KubeTarget first. With `many`, it can run once for each of several clusters."""
    return lambda function: VERBS.setdefault(name, Verb(name, function, examples, many)).function  # type: ignore[return-value]


Parameters: TypeAlias = "dict[str, Parameter | type[OptionGroup]]"


def list_cli_parameters(function: Callable[..., Any]) -> Parameters:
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


def parse_non_negative_int(text: str) -> int:
    """Read a number that is not negative. Raises ArgumentTypeError."""
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"`{text}` is not a whole number from 0 up")
    return int(text)

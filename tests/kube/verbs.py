"""The verbs of `sloth kube` with their parsers, for tests that compare them with docs and with kubectl."""

from functools import cache

from sloth.cli.kube.declare_subcommands import VERBS
from sloth.cli.kube.parser import Parser
from sloth.cli.kube.subcommand_lookup import load_subcommand_modules


@cache
def parsers():
    """The parser of each verb, by its words."""
    load_subcommand_modules()
    return {name: Parser(verb) for name, verb in sorted(VERBS.items())}

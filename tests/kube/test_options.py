"""An option is honoured or refused, never dropped: checked for every option of every verb."""

import ast
import inspect
import re
import subprocess
import textwrap
from pathlib import Path

import pytest

import sloth.cli.kube
from sloth.cli.kube import kubectl_differences as words
from sloth.cli.kube.declare_subcommands import Argument, Parameter, list_cli_parameters
from sloth.cli.kube.subcommand_lookup import find
from sloth.errors import UsageError
from tests.kube.verbs import parsers

SOURCE = "\n".join(path.read_text() for path in Path(sloth.cli.kube.__file__).parent.rglob("*.py"))
# sloth's common options are handed on as a whole.
HANDED_ON = {"Common"}


def sample(parameter):
    choices = [each for each in getattr(parameter.kind, "__args__", ()) if each]
    return choices[0] if choices else "7"


def read(parser, *options):
    """The values of a command line that has all that the verb requires, and the notes about it."""
    required = [f"{name}={sample(each)}" for name, each in parser.by_name.items() if each.required and name == each.key]
    notes = []
    arguments = ["x" for each in parser.arguments if each.required]
    words = [*options, *arguments] if parser.ends_options else [*arguments, *required, *options]
    return parser.read(words, notes.append), notes


@pytest.mark.parametrize("verb", parsers())
def test_every_value_reaches_the_verb(verb):
    parser = parsers()[verb]
    for name, parameter in parser.by_name.items():
        if parameter.kind is bool:
            on = not parameter.mark.name.endswith(f"/{name}")
            wanted = {name: on, f"{name}=true": on, f"{name}=false": not on}
        elif parameter.kind is str and not parameter.mark.read:
            wanted = {f"{name}=": [""] if parameter.many else "", f"{name}=--": ["--"] if parameter.many else "--"}
        else:
            assert read(parser, f"{name}={sample(parameter)}")[0][parameter.key] is not None
            continue
        for typed, value in wanted.items():
            found = read(parser, typed)[0][parameter.key]
            assert (found[-1:] if parameter.many else found) == value, typed


@pytest.mark.parametrize("verb", parsers())
def test_verb_uses_every_parameter(verb):
    parser = parsers()[verb]
    [function] = ast.parse(textwrap.dedent(inspect.getsource(parser.verb.function))).body
    used = {node.id for statement in function.body for node in ast.walk(statement) if isinstance(node, ast.Name)}
    assert set(list_cli_parameters(parser.verb.function)) <= used


def test_every_field_of_an_option_group_is_read():
    groups = {group for parser in parsers().values() for group in parser.parts if isinstance(group, type)}
    attributes = set(re.findall(r"\.(\w+)", SOURCE))
    unread = {f"{group.__name__}.{name}" for group in groups for name in list_cli_parameters(group) if name not in attributes}
    assert {name for name in unread if name.partition(".")[0] not in HANDED_ON} == set()


@pytest.mark.parametrize("verb", parsers())
def test_no_option_of_a_verb_hides_another_of_its_own(verb):
    def keys(function):
        for part in list_cli_parameters(function).values():
            if not isinstance(part, Parameter):
                yield from keys(part)
            elif not isinstance(part.mark, Argument):
                yield part.key

    found = list(keys(parsers()[verb].verb.function))
    assert len(found) == len(set(found))


@pytest.mark.parametrize(
    ("typed", "advice"),
    [
        *((f"{name}=false", advice) for name, advice in words.ALWAYS_ON.items()),
        *((name, advice) for name, advice in words.ALWAYS_OFF.items()),
        *((f"{name}=x", advice) for name, advice in words.MISSING.items()),
    ],
)
def test_missing_option_is_refused_with_advice(typed, advice):
    with pytest.raises(UsageError) as refused:
        read(parsers()["config current-context"], typed)
    assert advice in refused.value.summary


def test_only_options_without_meaning_are_ignored_and_each_with_a_note():
    parser = parsers()["config current-context"]
    for name in (*words.IGNORED_FLAGS, *words.IGNORED_VALUE_OPTIONS):
        assert read(parser, f"{name}=1") == ({}, [f"{name} has no effect here"])
    assert read(parser, *words.ALWAYS_ON, *(f"{name}=false" for name in words.ALWAYS_OFF)) == ({}, [])


def test_every_verb_and_option_of_kubectl_is_known(kubectl_path, tmp_path):
    """kubectl itself says what it has: its completion the verbs, its help the options and whether they are flags."""
    env = {"HOME": str(tmp_path), "PATH": str(tmp_path)}  # where it finds no plugins, such as `kubectl sloth`
    env |= {"GOGC": "off", "GOMAXPROCS": "1"}  # it starts a hundred times, and collecting garbage is much of each start

    def ask(*line):
        return subprocess.run([kubectl_path, *line], capture_output=True, text=True, timeout=60, env=env, check=True).stdout

    def below(*path):
        return [(*path, line.split("\t")[0]) for line in ask("__complete", *path, "").splitlines() if not line.startswith(":")]

    groups = ("auth", "certificate", "config", "rollout", "set", "top")
    paths = [*below(), *(path for group in groups for path in below(group))]
    paths += [("create", *name.split()[1:]) for name in parsers() if name.startswith("create ")]
    unknown, checked = [], 0
    for path in paths:
        name = find(path)[0]
        if name not in parsers():
            assert len(path) == 1 and (path[0] in (*words.VERBS, *groups, "help")), path
            continue
        parser = parsers()[name]
        text = ask(*path, "--help") + (ask("options") if name == "get" else "")
        for short, option, default in re.findall(r"^ +(?:(-\w), )?(--[\w-]+)=(.*):$", text, re.M):
            checked += 1
            if option in parser.by_name:
                known = not short or parser.by_name.get(short) is parser.by_name[option]
            elif option == "--append-server-path":  # off by default there; the guide lists the difference
                known = option in words.ALWAYS_ON
            elif default in ("true", "false"):
                known = option in (*words.IGNORED_FLAGS, *(words.ALWAYS_ON if default == "true" else words.ALWAYS_OFF))
            else:
                known = option in (*words.IGNORED_VALUE_OPTIONS, *words.MISSING)
            unknown += [] if known else [f"{name} {short} {option}={default}"]
    assert unknown == []
    assert checked > 600

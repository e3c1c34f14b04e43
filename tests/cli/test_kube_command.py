"""How `sloth kube` reads its command line: verbs, options as people type them, help, errors, completion."""

import os
import shlex
import subprocess
import sys

import pytest
from typer.testing import CliRunner

from sloth.cli.kube.declare_subcommands import VERBS
from sloth.cli.kube.parser import Parser
from sloth.cli.kube.subcommand_lookup import find, load_subcommand_modules
from sloth.cli.main import app
from sloth.errors import UsageError

COVERS = (
    "sloth/cli/kube/command.py",
    "sloth/cli/kube/parser.py",
    "sloth/cli/kube/declare_subcommands.py",
    "sloth/cli/kube/subcommand_lookup.py",
    "sloth/cli/kube/help.py",
    "sloth/cli/kube/typer_command.py",
)

load_subcommand_modules()
ENV = {"COLUMNS": "100", "NO_COLOR": "1"}


def read(line):
    name, rest = find(shlex.split(line))
    return name, Parser(VERBS[name]).read(rest, lambda text: None)


@pytest.mark.parametrize(
    ("line", "verb", "values"),
    [
        (
            "get pods -oyaml -n=shop -lapp=web",
            "get",
            {"what": ["pods"], "--output": "yaml", "--namespace": "shop", "--selector": "app=web"},
        ),
        (
            "-n shop get --all-namespaces=true pods web",
            "get",
            {"what": ["pods", "web"], "--namespace": "shop", "--all-namespaces": True},
        ),
        ("get pods -n -x", "get", {"what": ["pods"], "--namespace": "-x"}),
        ("get -L a -L b pods", "get", {"what": ["pods"], "--label-columns": ["a", "b"]}),
        (
            "exec -it web -- sh -c -- x -n",
            "exec",
            {"pod": "web", "command": ["sh", "-c", "--", "x", "-n"], "--stdin": True, "--tty": True},
        ),
        ("exec web ls", "exec", {"pod": "web", "command": ["ls"]}),
        (
            "rollout -n x status deploy/a --no-watch",
            "rollout status",
            {"what": ["deploy/a"], "--namespace": "x", "--watch": False},
        ),
        ("rollout status deploy/a --watch=false", "rollout status", {"what": ["deploy/a"], "--watch": False}),
        ("auth can-i get pods", "can-i", {"action": "get", "kind": "pods"}),
        ("scale a/b --replicas 3 --wait", "scale", {"what": ["a/b"], "--replicas": 3, "--wait": 300.0}),
        ("top pods --sort-by=cpu", "top", {"what": "pods", "--sort-by": "cpu"}),
        ("cp - web:/x", "cp", {"source": "-", "destination": "web:/x"}),
    ],
)
def test_words_are_read(line, verb, values):
    assert read(line) == (verb, values)


@pytest.mark.parametrize(
    ("line", "said", "hint"),
    [
        ("scale deploy/web", "missing: --replicas", "sloth kube scale --help"),
        ("scale deploy/web --replicas few", "`few` is not a whole number", "sloth kube scale --help"),
        ("exec", "missing: POD, -- COMMAND", "sloth kube exec --help"),
        ("top pods --sort-by age", "invalid choice: 'age'", "sloth kube top --help"),
        ("get pods -n", "expected one argument", "sloth kube get --help"),
        ("api-resources pods", "unexpected: pods", "sloth kube api-resources --help"),
        ("wait pod/a --timeout soon", "`soon` is not a duration", "sloth kube wait --help"),
        ("get pods --namespac x", "has no option --namespac", "use --namespace"),
        ("get pods --server-print=false", "Instead: -o custom-columns", "sloth kube get --help"),
        ("get pods -x", "has no option -x", "sloth kube get --help"),
        ("get pods --no-headers=maybe", "is true or false, not `maybe`", "sloth kube get --help"),
    ],
)
def test_wrong_words_are_refused_with_what_to_type(line, said, hint):
    with pytest.raises(UsageError) as refused:
        read(line)
    assert said in refused.value.summary
    assert refused.value.hint == hint


@pytest.mark.parametrize("words", ["nonsense", "rollout nonsense", "rollout status --nonsense", "../get pods", "get --nonsense"])
def test_errors_are_shown_as_those_of_other_verbs(words):
    done = CliRunner().invoke(app, ["kube", *words.split()], env=ENV)
    assert (done.exit_code, done.stdout) == (2, "")
    assert "usage/command-line" in done.stderr and "next: sloth kube" in done.stderr


def test_help():
    done = CliRunner().invoke(app, ["kube", "logs", "-h"], env=ENV)
    assert done.exit_code == 0
    assert done.stdout.startswith("usage: sloth kube logs [POD] [CONTAINER] [options]\n\nPrint the logs of a pod")
    assert "\nCluster:\n" in done.stdout and "  -n, --namespace NAME " in done.stdout
    assert "examples:\n  sloth kube logs -f deploy/web\n" in done.stdout
    assert "--ignore-daemonsets" not in CliRunner().invoke(app, ["kube", "drain", "--help"], env=ENV).stdout


@pytest.mark.parametrize(
    ("words", "code"), [(["kube"], 2), (["kube", "--help"], 0), (["kube", "rollout"], 2), (["kube", "rollout", "-h"], 0)]
)
def test_help_of_several_verbs(words, code):
    done = CliRunner().invoke(app, words, env=ENV)
    assert done.exit_code == code
    assert "  status " in done.stdout if "rollout" in words else "  port-forward " in done.stdout


@pytest.mark.parametrize("name", VERBS)
def test_every_verb_has_an_example_that_it_reads(name):
    assert VERBS[name].examples
    for line in VERBS[name].examples:
        assert read(line.partition("sloth kube ")[2])[0] == name


@pytest.mark.parametrize(
    ("words", "offered"),
    [
        ("sloth kube roll", ["rollback", "rollout"]),
        ("sloth kube rollout re", ["restart", "resume"]),
        ("sloth kube -n shop rollout re", ["restart", "resume"]),
        ("sloth kube get --all-", ["--all-clusters", "--all-namespaces"]),
    ],
)
def test_completion(words, offered):
    env = {**os.environ, "_SLOTH_COMPLETE": "complete_bash", "COMP_WORDS": words, "COMP_CWORD": str(len(words.split()) - 1)}
    program = [sys.executable, "-c", "import sys; sys.argv[0] = 'sloth'; from sloth.cli.entry import run; run()"]
    done = subprocess.run(program, env=env, capture_output=True, text=True, check=True)
    assert done.stdout.split() == offered


@pytest.mark.parametrize("line", ["get pods", "logs web", "rollout status deploy/web"])
def test_the_command_line_loads_no_typer_and_no_http_library(line):
    code = (
        "import sys\nimport sloth.cli.entry\nfrom sloth.cli.kube.declare_subcommands import VERBS\n"
        "from sloth.cli.kube.command import Parser, find\n"
        f"name, rest = find({line.split()!r})\nParser(VERBS[name]).read(rest, print)\n"
        "import sloth.kube.client, sloth.runtime.execute_and_print_outcome\n"
        "heavy = {'typer', 'pydantic', 'rich', 'httpx2', 'anyio', 'asyncio', 'jsonschema', 'subprocess', 'tempfile'}\n"
        "print(sorted(heavy & set(sys.modules)))"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"

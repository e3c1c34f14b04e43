"""What stands behind `next:`: one command that exists, for the cluster that was meant, or a plain sentence."""

import ast
import os
import re
import shlex
from dataclasses import replace
from pathlib import Path

import pytest
from typer._click.exceptions import UsageError
from typer.main import get_command

from sloth import errors
from sloth.add_options_to_hints import add_cluster_option, add_selection_options, build_resume_command, wrap_in_ssh
from sloth.assistant.english.match_everyday_task import read_tasks
from sloth.cli.kube.declare_subcommands import VERBS
from sloth.cli.kube.help import overview
from sloth.cli.kube.parser import Parser
from sloth.cli.kube.subcommand_lookup import find
from sloth.cli.main import app
from sloth.health.applications.verdict import Verdict
from sloth.model.cli_command_catalogue import get_command_for_verb
from sloth.model.common_command_options import Options
from tests.command_needs import list_declared
from tools.release.manual import list_commands

COVERS = ("sloth/add_options_to_hints.py", "sloth/model/cli_command_catalogue.py", "sloth/runtime/add_hints_to_errors.py")

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = (
    "sloth|docker|df|ls|apt-get|systemctl|journalctl|less|tail|export|unset|chmod|kubectl|curl|ssh|ssh-keygen|sysctl|modprobe|cd|dmesg"
    "|ulimit|pip|aws|getent|mv|nc|expand|iconv|kubeadm"
)


def hints():
    """Every hint that is written in the source, by itself or under a name, with `x` for what is filled in."""
    for folder in ("sloth", "providers", "distributions"):
        for path in sorted((ROOT / folder).rglob("*.py")):
            source = path.read_text()
            if "hint=" not in source:
                continue
            nodes = list(ast.walk(ast.parse(source)))
            names = {
                keyword.value.id
                for node in nodes
                if isinstance(node, ast.Call)
                for keyword in node.keywords
                if keyword.arg == "hint" and isinstance(keyword.value, ast.Name)
            }
            for node in nodes:
                if isinstance(node, ast.Assign) and any(isinstance(to, ast.Name) and to.id in names for to in node.targets):
                    yield from ((f"{path.relative_to(ROOT)}:{node.lineno}", text) for text in texts(node.value))
                if isinstance(node, ast.Call):
                    for keyword in node.keywords:
                        if keyword.arg == "hint":
                            yield from ((f"{path.relative_to(ROOT)}:{node.lineno}", text) for text in texts(keyword.value))


def texts(node):
    if isinstance(node, ast.BoolOp):
        return [text for value in node.values for text in texts(value)]
    if isinstance(node, ast.IfExp):
        return [*texts(node.body), *texts(node.orelse)]
    if isinstance(node, ast.Constant):
        return [node.value] if isinstance(node.value, str) and node.value else []
    if isinstance(node, ast.JoinedStr):
        return ["".join(part.value if isinstance(part, ast.Constant) else "x" for part in node.values)]
    return []


ALL = sorted(set(hints()))


def test_there_are_hints():
    assert len(ALL) > 500


def test_no_hint_hides_a_command_behind_a_sentence():
    """`see why: docker logs x` cannot be typed as it stands."""
    hidden = re.compile(rf"(: |; |, then |, or )({PROGRAMS}) ")
    assert [(where, text) for where, text in ALL if hidden.search(text)] == []


def test_no_hint_redirects_into_a_spec():
    """Only `suggest_init_command` may, which looks first."""
    assert [(where, text) for where, text in ALL if re.search(r"> *\S*\.ya?ml|sloth (init|config).* > ", text)] == []


def test_a_command_has_nothing_left_to_fill_in():
    blank = re.compile(rf"({PROGRAMS}) .*(?<![\w-])(?!SLOTH_)([A-Z]{{3,}}(?!\w)|N\Z)")
    assert [(where, text) for where, text in ALL if blank.match(text)] == []


@pytest.mark.parametrize("text", sorted({text for _, text in ALL if text.startswith("sloth ") and text != "sloth x"}))
def test_our_own_commands_exist_with_their_options(text):
    words = shlex.split(re.split(r" [>|] | && ", text)[0])[1:]
    if words[0] == "kube":
        return kube_verb_reads(words[1:])
    command = get_command(app)
    while words and hasattr(command, "commands") and not (command.name == "ui" and words[0].startswith("-")):
        command = command.commands.get(words.pop(0))
        assert command, text
    known = {option for parameter in command.params for option in (*parameter.opts, *parameter.secondary_opts)} | {"--help"}
    options = [
        word.partition("=")[0] for word in (words[: words.index("--")] if "--" in words else words) if word.startswith("-")
    ]
    assert set(options) - {"--x"} <= known
    try:
        command.make_context("", [word for word in words if word != "--help"], help_option_names=[])
    except UsageError as error:  # also for what is filled in and no number here
        assert not re.search(r"extra argument.*\(.*\b[a-z]{2,}\b.*\)", error.format_message()), "a sentence, not a command"


def test_commands_in_the_assistants_steps_exist():
    shop = Verdict(name="shop", namespace="shop", severity="unknown", words="")
    for task in read_tasks():
        for text in re.findall("`(sloth [^`]+)`", task.explain(shop)):
            if not text.startswith("sloth kube"):
                test_our_own_commands_exist_with_their_options(text.partition(" < ")[0])


def test_every_verb_of_a_lock_names_a_command():
    locking = re.compile(r'\.lock\("([a-z-]+)"')
    verbs = {verb for path in (ROOT / "sloth").rglob("*.py") for verb in locking.findall(path.read_text())}
    verbs |= {command.name for command in list_declared()} - {"history", "kube"}  # which take no lock
    assert "restore-namespace" in verbs
    commands = [f"{name} " for name in COMMANDS]
    named = {get_command_for_verb(verb).partition(" --")[0] for verb in verbs}
    assert {name for name in named if not any(command.startswith(f"{name} ") for command in commands)} == set()


def kube_verb_reads(words):
    name, rest = find(words)
    if name not in VERBS:
        assert set(rest) <= {"--help"} and overview(name)
        return
    try:
        Parser(VERBS[name]).read([word for word in rest if word != "--x"], lambda text: None)
    except errors.UsageError as error:  # what is filled in is no number here
        assert "not a whole number" in error.summary


PROD = Options(files=(Path("my spec.yaml"),), env="prod")


@pytest.mark.parametrize(
    ("hint", "options", "typed"),
    [
        ("sloth up", PROD, "sloth up -f 'my spec.yaml' --env prod"),
        ("sloth ssh work-1 -- df -h", PROD, "sloth ssh -f 'my spec.yaml' --env prod work-1 -- df -h"),
        ("sloth nodes uncordon work-1", Options(cluster="shop"), "sloth nodes uncordon --cluster shop work-1"),
        ("sloth state list", Options(state="s3://b/p"), "sloth state list --state s3://b/p"),
        ("sloth up -f other.yaml", PROD, "sloth up -f other.yaml"),
        ("sloth kube get pods", PROD, "sloth kube get pods"),
        ("sloth init > sloth.yaml", PROD, "sloth init > sloth.yaml"),
        ("put quotes around the value", PROD, "put quotes around the value"),
        ("sloth up", Options(), "sloth up"),
        ("sloth backup --help", PROD, "sloth backup --help"),
        ("sloth ssh n-1 -- tail -f log", Options(cluster="shop"), "sloth ssh --cluster shop n-1 -- tail -f log"),
        ("sloth certs rotate --cluster a", replace(PROD, state="s3://b"), "sloth certs rotate --state s3://b --cluster a"),
    ],
)
def test_the_same_cluster_is_meant(hint, options, typed):
    assert add_selection_options(hint, options) == typed


COMMANDS = {name: command for name, command in list_commands(get_command(app), "sloth") if name != "sloth init"}


@pytest.mark.parametrize("name", sorted(set(COMMANDS) - {"sloth state list"}))  # that one selects no cluster
def test_options_follow_the_whole_name_of_every_command(name):
    assert {"-f", "--cluster"} <= {option for parameter in COMMANDS[name].params for option in parameter.opts}
    assert add_selection_options(name, Options(files=(Path("prod.yaml"),))) == f"{name} -f prod.yaml"
    assert add_selection_options(f"{name} word", Options(cluster="shop")) == f"{name} --cluster shop word"


@pytest.mark.parametrize(
    ("typed", "hint"),
    [
        ("up --allow-data-loss --output json", "sloth up --allow-data-loss"),
        ("up --replace work-1 --yes", "sloth up --replace work-1 --yes"),
        ("up --allow-data-loss -f a.yaml", "sloth up --allow-data-loss -f a.yaml"),
        ("up --allow-data-loss saved.plan", ""),
        ("up saved.plan --allow-data-loss", ""),  # its first change has outdated that plan
    ],
)
def test_hint_after_ctrl_c_keeps_the_flags(typed, hint):
    assert build_resume_command(Options(command=tuple(typed.split()))) == hint


def test_options_are_added_once():
    options = replace(PROD, state_dir=Path("data"), timeout_factor="2")
    once = add_selection_options("sloth up", options)
    assert add_selection_options(once, options) == once


def test_a_nodes_own_commands_are_typed_here():
    assert wrap_in_ssh("journalctl -u kubelet -n 50", "work-1") == "sloth ssh work-1 -- journalctl -u kubelet -n 50"
    assert wrap_in_ssh("free some space on that node", "work-1") == "free some space on that node"


def test_kubectls_current_context_may_be_another_cluster():
    assert add_cluster_option("kubectl get pods -A", "shop") == "sloth kube --cluster shop get pods -A"
    assert add_cluster_option("sloth kube --context x get pods", "shop") == "sloth kube --context x get pods"
    assert add_cluster_option("sloth up", "shop") == "sloth up"


def test_what_the_environment_says_is_not_repeated(monkeypatch):
    monkeypatch.setitem(os.environ, "SLOTH_STATE", "s3://b/p")
    assert add_selection_options("sloth up", Options(state="s3://b/p")) == "sloth up"

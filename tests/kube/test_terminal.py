"""Text from clusters stays text: no value, name of a manager or message acts on the terminal of whoever looks."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from sloth.errors import KubernetesError
from sloth.kube.plain_table import align_columns
from sloth.model.common_command_options import Options
from sloth.model.text_formatting import make_printable
from sloth.terminal.error_panel import print_error
from sloth.testing.kube import Fault
from tests.kube.command import command
from tests.kube.test_contract import config, deployment

COVERS = ("sloth/cli/kube",)

EVIL = "1\x1b[1A\x1b[2K\r\x9b2J\u202egnp\x07"
ACTS = set("\x1b\r\x9b\u202e\x07")


@pytest.fixture
def run(fake, tmp_path, monkeypatch):
    """`sloth kube` where somebody else has put such texts into every place that may hold them."""
    state = fake.state
    item = {**config("a", a="1", b=EVIL), "metadata": {"name": "a", "labels": {"l": EVIL}, "annotations": {"x": EVIL}}}
    state.create(state.resource("", "v1", "configmaps"), "default", item, f"kubectl {EVIL}")
    web = {**deployment("web"), "status": {"conditions": [{"type": "Available", "status": "False", "message": EVIL}]}}
    state.create(state.resource("apps", "v1", "deployments"), "default", web, "test")
    return command(fake.connection, "default", tmp_path, monkeypatch)


@pytest.mark.parametrize(
    "line",
    [
        "diff -f - --force-conflicts", "diff -f -", "apply -f - --force-conflicts --dry-run", "apply -f -", "describe cm/a",
        "describe deploy/web", "get cm -L l", "get cm --show-labels", "get cm -o custom-columns=A:.data.b,B:.metadata.labels",
        "rollout status deploy/web --timeout 0", "wait deploy/web --timeout 0", "get deploy/web -o wide",
    ],
)  # fmt: skip
def test_nothing_acts(run, line):
    wanted = {**config("a", a="2", b="2"), "metadata": {"name": "a", "labels": {"l": "new"}}}
    _, stdout, stderr = run(*line.split(), stdin=json.dumps(wanted))
    assert stdout or stderr
    assert not ACTS & set(stdout + stderr)


def test_what_a_server_answers_does_not_act(fake, run):
    fake.faults.append(Fault(status=500, body=EVIL.encode()))
    code, stdout, stderr = run("get", "pods")
    assert code == 15
    assert "␛[2K" in stderr
    assert not ACTS & set(stdout + stderr)


def test_whole_objects_are_data_and_escape_it(run):
    assert "\x1b" not in run("get", "cm", "a", "-o", "yaml")[1]
    assert json.loads(run("get", "cm", "a", "-o", "json")[1])["data"]["b"] == EVIL


def test_a_value_of_several_lines_forges_none(run):
    assert run("apply", "-f", "-", stdin=json.dumps(config("lines", text="1\n0 to change")))[0] == 0
    text = run("diff", "-f", "-", stdin=json.dumps(config("lines", text="2")))[1]
    assert "0 to change" not in text.splitlines()
    assert text.splitlines()[-1] == "1 to change"


def test_failures_of_all_kinds(capsys):
    print_error(KubernetesError("x/y", f"a {EVIL}", detail=EVIL, where=EVIL, hint=f"do {EVIL}"), Options(no_color=True))
    assert not ACTS & set(capsys.readouterr().err)


def test_signs():
    assert (
        make_printable("a\tb\n\x1b[1m\x7f\x9b \U0001f469\u200d\U0001f4bb", lines=True)
        == "a\tb\n␛[1m␡� \U0001f469\u200d\U0001f4bb"
    )
    assert align_columns([["a\nb", "\x1b"], ["c", "d"]]) == "a b   ␛\nc     d"


@pytest.mark.parametrize("form", ["json", "yaml", "jsonpath={.data.a}"])
def test_files_and_pipes_get_all_letters_in_any_locale(fake, tmp_path, monkeypatch, form):
    """As a backup: `sloth kube get cm -o yaml > file`. kubectl writes UTF-8, whatever the locale is."""
    state = fake.state
    state.create(state.resource("", "v1", "configmaps"), "default", config("a", a="büro ☃"), "test")
    command(fake.connection, "default", tmp_path, monkeypatch)
    env = {**os.environ, "PYTHONIOENCODING": "latin-1", "LC_ALL": "C", "PYTHONUTF8": "0"}
    words = [Path(sys.executable).with_name("sloth"), "kube", "get", "cm", "a", "-o", form]
    done = subprocess.run(words, capture_output=True, timeout=60, check=True, env=env)
    assert "büro ☃" in done.stdout.decode()

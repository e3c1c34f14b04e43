"""Command lines that install pages, scripts and kubectl's own documentation have, typed below `sloth kube`."""

import json
import re
import socket
import subprocess
from pathlib import Path

import pytest

from sloth.cli.kube.kubectl_words import NEEDLESS, NEEDLESS_VALUED, VERBS, instead, spelled, verb_first
from sloth.kube.connection import Connection
from sloth.kube.label_selectors import selected
from sloth.model.secret import Secret
from tests.kube.command import command
from tests.kube.test_contract import config, deployment
from tests.kube.verbs import parsers

FLAGS, VALUES = (
    {"-A": "", "-i": "", "-t": "", "--watch": "", "--deep": "--no-deep", "--dry-run": ""},
    {"-n", "-o", "--name", "--wait"},
)


@pytest.mark.parametrize(
    ("typed", "read"),
    [
        ("-n=shop -o=jsonpath={.a=b}", "-n shop -o jsonpath={.a=b}"),
        ("-nshop -oyaml", "-n shop -o yaml"),
        ("-it pod", "-i -t pod"),
        ("-itn=shop", "-i -t -n shop"),
        ("-itn shop", "-i -t -n shop"),
        ("-t=false -i=true", "-i"),
        ("-n -A", "-n -A"),  # a value is what stands there, whatever it looks like
        ("--watch=true --watch=false --watch=1", "--watch --watch"),
        ("--watch=maybe", "--watch=maybe"),
        ("--deep=false", "--no-deep"),
        ("--name=a=b --name c", "--name a=b --name c"),
        ("--dry-run=client --dry-run=none --dry-run=server", "--dry-run --dry-run"),
        ("--wait pod", "--wait true pod"),
        ("--wait 60s pod", "--wait 60s pod"),
        ("--wait", "--wait true"),
        ("a -- -n=b --watch=false", "a -- -n=b --watch=false"),
        ("-", "-"),
        ("-x=1 --other=2", "-x=1 --other=2"),
    ],
)
def test_what_kubectl_reads_is_read(typed, read):
    assert spelled(typed.split(), FLAGS, VALUES) == read.split()


def test_unknown_options_are_told():
    found = []
    spelled(["--other=2", "-Ax", "--name", "--more", "--", "--behind"], FLAGS, VALUES, found.append)
    assert found == ["--other", "-x"]


@pytest.mark.parametrize(
    ("typed", "read"),
    [
        ("-n shop get pods", "get -n shop pods"),
        ("-n=shop --context=x get pods -w", "get -n=shop --context=x pods -w"),
        ("--as me auth can-i get pods", "can-i --as me get pods"),
        ("auth whoami", "whoami"),
        ("-A get pods", "get -A pods"),
        ("--help", "--help"),
        ("-n shop", "-n shop"),
        ("", ""),
    ],
)
def test_options_may_stand_before_the_verb(typed, read):
    assert verb_first(typed.split()) == read.split()


@pytest.fixture
def run(fake_server, tmp_path, monkeypatch):
    """`run("get", "cm")`: exit code, stdout, stderr."""
    return command(fake_server.connection, "default", tmp_path, monkeypatch)


@pytest.fixture
def there(fake, tmp_path, monkeypatch):
    """The same, with a few objects there."""
    state = fake.state
    item = {**config("a", n="1"), "metadata": {"name": "a", "labels": {"app": "web"}}}
    state.create(state.resource("", "v1", "configmaps"), "kube-system", item, "test")
    state.create(state.resource("apps", "v1", "deployments"), "default", deployment("web"), "test")
    return command(fake.connection, "default", tmp_path, monkeypatch)


LINES = {
    "get cm -n=kube-system -o=name": "configmap/a",
    "-n=kube-system get cm -o=name": "configmap/a",
    "--namespace kube-system get cm -oname": "configmap/a",
    "get cm a -n=kube-system -o=jsonpath={.data.n}": "1",
    "get cm -A -l=app=web -o=name": "configmap/a",
    "get cm -A --selector=app!=web -o=name --ignore-not-found=true": "",
    "get deploy --no-headers=true --all-namespaces=false --watch=false -o=name": "deployment.apps/web",
    "auth can-i get pods --quiet=false": "yes",
    "get cm a -n kube-system -o name --server-print=true": "configmap/a",
    "scale --replicas=4 deploy/web --dry-run=client --all=false": "deployment/web would have 4 replicas (dry run)",
    "delete cm none --ignore-not-found=true --wait=false": "",
    "delete cm none --ignore-not-found --wait --timeout=5s": "",
    "-n=kube-system delete cm a --wait=true --timeout=30s --cascade=true -o=name": "configmap/a",
    "-n kube-system delete cm/a --dry-run=server": "configmap kube-system/a would be deleted (dry run)",
    "scale --replicas=3 deploy/web --dry-run=client": "deployment/web would have 3 replicas (dry run)",
    "rollout -n=default pause deploy/web": "deployment/web is paused",
    "-n=default rollout pause deploy/web": "deployment/web is paused",
    "get cm a -n kube-system -o=name --request-timeout=10s": "configmap/a",
    "delete cm none --ignore-not-found --cache-dir /tmp --match-server-version=true --profile=none": "",
    "rollout status deploy/web --watch=false": "deployment/web: its controller has not seen the last change",
}


@pytest.mark.parametrize("line", LINES)
def test_lines_from_elsewhere_work(there, line):
    code, stdout, stderr = there(*line.split())
    assert code == 0, stderr
    assert stdout.strip() == LINES[line]


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("autoscale deployment web --max=3", "sloth kube apply -f FILE"),
        ("-n shop cluster-info", "sloth kube get nodes"),
        ("create secret generic x --append-hash", "sloth kube apply -k FOLDER"),
        ("apply --force -f x.yaml", "--recreate"),
        ("get pods --server=https://elsewhere", "--kubeconfig FILE"),
        ("describe pods --template={{.x}}", "-o go-template"),
        ("get -v=8 pods", "--debug"),
    ],
)
def test_what_is_not_there_is_told_with_what_to_type_instead(run, line, said):
    code, _, stderr = run(*line.split())
    assert code == 2
    assert said in " ".join(re.sub("[│\n]", " ", stderr).split())


SHARED = [
    f"--{name}"
    for name in ["as", "as-group", "as-uid", "as-user-extra", "cluster", "context", "kubeconfig", "namespace", "request-timeout"]
]


def test_every_verb_and_option_of_kubectl_is_known(kubectl_path, tmp_path):
    """kubectl itself says what it has: its completion the verbs, its help the options and whether they have a value."""
    env = {"HOME": str(tmp_path), "PATH": str(tmp_path)}  # where it finds no plugins, such as `kubectl sloth`

    def said(*words):
        return subprocess.run([kubectl_path, *words], capture_output=True, text=True, timeout=60, env=env, check=True).stdout

    ours = {tuple(name.split()): parser for name, parser in parsers().items()}
    verbs = [line.split("\t")[0] for line in said("__complete", "").splitlines() if not line.startswith(":")]
    assert len(verbs) > 30
    assert set(verbs) - {path[0] for path in ours} - set(VERBS) == {"help"}
    checked = 0
    for path, verb in (("options",), None), *ours.items():
        here = verb.options if verb else set()
        if path[0] in verbs:
            options = re.findall(r"^ +(?:-\w, )?(--[\w-]+)=(.*):$", said(*path, *(["--help"] if verb else [])), re.M)
            for name, value in options:
                needless = NEEDLESS if value in ("true", "false") else NEEDLESS_VALUED
                shared = not verb and name in SHARED
                assert name in here or shared or instead(name) or name in needless, (path, name, value)
            checked += len(options)
    assert checked > 150
    assert not [name for name in (*NEEDLESS, *NEEDLESS_VALUED) if instead(name)]


def test_the_page_has_every_verb_that_is_not_here():
    page = (Path(__file__).resolve().parents[2] / "docs" / "guide" / "coming-from-kubectl.md").read_text()
    table = page.partition("## Verbs that are not there")[2].partition("\n## ")[0]
    assert dict(re.findall(r"^\| `([\w-]+)` \| (.+) \|$", table, re.M)) == VERBS


@pytest.mark.parametrize("text", ["app=web,tier!=db", "app in (web, x),!old", "app", "tier notin (db)", " app == web ", ""])
def test_selectors_for_manifests(text):
    assert selected({"app": "web"}, text)
    assert not text or not selected({"tier": "db", "old": "1"}, text)


def test_a_selector_takes_a_part_of_the_manifests(run, tmp_path):
    items = [{**config(name), "metadata": {"name": name, "labels": {"app": name}}} for name in ("one", "two")]
    (tmp_path / "one.yaml").write_text(json.dumps(items[0]))
    (tmp_path / "two.yaml").write_text(json.dumps(items[1]))
    assert run("apply", "-f", "one.yaml,two.yaml", "-l=app=one", "-o=name") == (0, "configmap/one\n", "")
    assert run("apply", "-f=*.yaml", "--server-side", "--validate=false", "-o=jsonpath={.items[*].metadata.name}")[1] == "one two"
    assert run("apply", "-f", "one.yaml", "-l", "a in b")[0] == 2
    assert run("apply", "-f", "one.yaml", "--dry-run=client", "-o", "json")[1].count('"app": "one"') == 1


def test_a_server_that_does_not_answer_is_given_up_after_the_time_that_is_named(tmp_path, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        connection = Connection(server=f"http://127.0.0.1:{silent.getsockname()[1]}", token=Secret("x"))
        code, _, stderr = command(connection, "default", tmp_path, monkeypatch)("get", "pods", "--request-timeout=200ms")
    assert code == 13
    assert "does not answer" in " ".join(stderr.split())

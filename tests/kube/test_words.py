"""Command lines that install pages, scripts and kubectl's own documentation have, typed below `sloth kube`."""

import json
import re
import socket

import pytest

from sloth.cli.kube.kubectl_differences import move_subcommand_first
from sloth.kube.connection import Connection
from sloth.kube.label_selectors import matches_selector
from sloth.model.secret import Secret
from tests.kube.command import command
from tests.kube.test_contract import config, deployment
from tests.kube.verbs import parsers

COVERS = ("sloth/cli/kube/kubectl_differences.py",)


@pytest.mark.parametrize(
    ("typed", "same"),
    [
        ("get -n=shop -o=jsonpath={.a=b}", "get --namespace shop --output jsonpath={.a=b}"),
        ("get -nshop -oyaml", "get -n shop -o yaml"),
        ("attach -itn=shop pod", "attach -i -t -n shop pod"),
        ("attach -itn shop pod", "attach -i -t -n shop pod"),
        ("attach -t=false -i=true pod", "attach --tty=0 -i pod"),
        ("get -n -A", "get --namespace=-A"),  # a value is what stands there, whatever it looks like
        ("get --watch=true --watch=false", "get --watch=false"),
        ("delete --recursive=false", "delete --no-recursive"),
        ("delete --dry-run=true --cascade=false", "delete --dry-run=client --cascade=orphan"),
        ("delete --dry-run pod", "delete pod --dry-run=server"),
        ("delete --wait pod", "delete pod --wait=true"),
        ("delete --wait 60s pod", "delete pod --wait=60"),
        ("delete pod --wait 1st", "delete pod 1st --wait"),
    ],
)
def test_spellings_of_kubectl(typed, same):
    def read(line):
        verb, *words = line.split()
        return parsers()[verb].read(words, print)

    assert read(typed) == read(same)


@pytest.mark.parametrize(
    ("typed", "read"),
    [
        ("-n shop get pods", "get -n shop pods"),
        ("-n=shop --context=x get pods -w", "get -n=shop --context=x pods -w"),
        ("--as me auth can-i get pods", "can-i --as me get pods"),
        ("auth whoami", "whoami"),
        ("auth -n x reconcile", "reconcile -n x"),
        ("-A get pods", "get -A pods"),
        ("--help", "--help"),
        ("-n shop", "-n shop"),
        ("", ""),
    ],
)
def test_options_may_stand_before_the_verb(typed, read):
    assert move_subcommand_first(typed.split()) == read.split()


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
    "scale --replicas=4 deploy/web --dry-run=client --all=false": "deployment.apps/web scaled (dry run)",
    "delete cm none --ignore-not-found=true --wait=false": "",
    "delete cm none --ignore-not-found --wait --timeout=5s": "",
    "-n=kube-system delete cm a --wait=true --timeout=30s --cascade=true -o=name": "configmap/a",
    "-n kube-system delete cm/a --dry-run=server": 'configmap "a" deleted from kube-system namespace (server dry run)',
    "scale --replicas=3 deploy/web --dry-run=client": "deployment.apps/web scaled (dry run)",
    "rollout -n=default pause deploy/web": "deployment.apps/web paused",
    "-n=default rollout pause deploy/web": "deployment.apps/web paused",
    "get cm a -n kube-system -o=name --request-timeout=10s": "configmap/a",
    "delete cm none --ignore-not-found --cache-dir /tmp --match-server-version=true --profile=none": "",
}


@pytest.mark.parametrize("line", LINES)
def test_lines_from_elsewhere_work(there, line):
    code, stdout, stderr = there(*line.split())
    assert code == 0, stderr
    assert stdout.strip() == LINES[line]


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("-n shop cluster-info dump", "sloth kube get all"),
        ("get pods --kuberc rc", "no aliases"),
        ("descibe pods", "sloth kube describe --help"),
        ("apply edit-last-applied cm/a", "edit the manifest"),
        ("create widget a --selector x", "has no subcommand widget"),
        ("describe pods --template={{.x}}", "sloth kube get KIND/NAME --template"),
        ("drain a --disable-eviction", "--force-budget"),
    ],
)
def test_what_is_not_there_is_told_with_what_to_type_instead(run, line, said):
    code, _, stderr = run(*line.split())
    assert code == 2
    assert said in " ".join(re.sub("[│\n]", " ", stderr).split())


@pytest.mark.parametrize("text", ["app=web,tier!=db", "app in (web, x),!old", "app", "tier notin (db)", " app == web ", ""])
def test_selectors_for_manifests(text):
    assert matches_selector({"app": "web"}, text)
    assert not text or not matches_selector({"tier": "db", "old": "1"}, text)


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
    assert "does not respond" in " ".join(stderr.split())

"""`label`, `annotate`, `patch` and `set` do to an object what kubectl does, and say the same."""

import re
import shlex

import pytest

from tests.kube.test_contract import deployment

LINES = [
    "label deploy/X a=b old-",
    "label deploy/X old-",
    "label deploy/X old=1",
    "label deploy X old=2 --overwrite",
    "label deploy/X none-",
    "annotate deploy/X note='two words' url=http://x/?a=b",
    "annotate deploy/X seen-",
    """patch deploy/X -p '{"spec": {"replicas": 5}}'""",
    "patch deploy X --type=merge -p 'spec: {replicas: 4}'",
    """patch deploy/X --type json -p '[{"op": "replace", "path": "/spec/replicas", "value": 7}]'""",
    "patch deploy/X --type=merge -p 'spec: {replicas: 1}'",
    "set image deploy/X nginx=nginx:2",
    "set image deploy X *=nginx:3",
    "set env deploy/X A=1 B=x=y GONE-",
    "set resources deploy/X --limits=cpu=1,memory=1Gi --requests=cpu=100m",
]


@pytest.fixture
def both(client, space):
    """Two Deployments that differ in their names only; `state(name)` is what tests compare."""
    for name in ("ours", "theirs"):
        item = deployment(name)
        item["metadata"] |= {"labels": {"old": "1"}, "annotations": {"seen": "yes"}}
        item["spec"] |= {"replicas": 1, "selector": {"matchLabels": {"app": "x"}}}
        container = {
            "name": "nginx",
            "image": "nginx:1",
            "env": [{"name": "GONE", "value": "1"}, {"name": "STAYS", "value": "1"}],
        }
        item["spec"]["template"] = {"metadata": {"labels": {"app": "x"}}, "spec": {"containers": [container]}}
        client.create(item, space)

    def state(name):
        item = client.get("deployments", name, space)
        meta = item["metadata"]
        return meta.get("labels") or {}, meta.get("annotations") or {}, item["spec"]

    return state


@pytest.mark.parametrize("line", LINES)
def test_the_change_is_the_same(run, kubectl, both, line):
    theirs = kubectl(*shlex.split(line.replace("X", "theirs", 1)))
    assert theirs.returncode == 0, theirs.stderr
    code, out, err = run(*shlex.split(line.replace("X", "ours", 1)))
    assert code == 0, err
    assert both("ours") == both("theirs")
    assert out == re.sub("theirs", "ours", theirs.stdout).replace('label "none" not found.\n', "")


def test_value_is_not_replaced_without_overwrite(run, both):
    before = both("ours")
    code, _, err = run("label", "deploy/ours", "new=1", "old=2")
    assert code == 2 and "kube/has-value" in err and "--overwrite" in err
    assert both("ours") == before


def test_selectors_and_dry_runs(run, both):
    assert run("label", "deploy", "-l", "old=1", "x=y", "--dry-run=server")[1].splitlines() == [
        "deployment.apps/ours labeled (server dry run)", "deployment.apps/theirs labeled (server dry run)",
    ]  # fmt: skip
    assert "x" not in both("ours")[0]
    assert run("label", "deploy", "--all", "x=y", "-o", "name")[1].split() == ["deployment.apps/ours", "deployment.apps/theirs"]
    assert both("theirs")[0] == {"old": "1", "x": "y"}
    assert run("label", "deploy/ours", "--list")[1].split() == ["old=1", "x=y"]


def test_a_variable_that_refers_to_something_gets_a_value_and_back(run, both, client, space):
    client.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "data": {"pass-word": "eA=="}}, space)
    assert run("set", "env", "deploy/ours", "--from=secret/db", "--prefix=DB_")[0] == 0
    variables = {each["name"]: each for each in both("ours")[2]["template"]["spec"]["containers"][0]["env"]}
    assert variables["DB_PASS_WORD"]["valueFrom"] == {"secretKeyRef": {"name": "db", "key": "pass-word"}}
    assert run("set", "env", "deploy/ours", "DB_PASS_WORD=plain")[0] == 0
    variables = {each["name"]: each for each in both("ours")[2]["template"]["spec"]["containers"][0]["env"]}
    assert variables["DB_PASS_WORD"] == {"name": "DB_PASS_WORD", "value": "plain"}


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("label deploy/ours", "KEY=VALUE"),
        ("label a=b", "kube/target"),
        ("label deploy/ours a=b a-", "only once"),
        ("label deploy/ours a=b svc/x", "come before changes"),
        ("patch deploy/ours", "--patch"),
        ("patch deploy/ours -p '{'", "neither JSON nor YAML"),
        ("patch deploy/ours -p x", "is an object"),
        ("patch deploy/ours --type=json -p '{}'", "a list of operations"),
        ("set image deploy/ours web=x", "has no container web"),
        ("set image deploy/ours", "CONTAINER=IMAGE"),
        ("set env deploy/ours", "--from"),
        ("set resources deploy/ours", "--limits"),
        ("set resources deploy/ours --limits=cpu", "not KEY=VALUE"),
        ("set nothing deploy/ours", "usage/command-line"),
    ],
)
def test_wrong_words_change_nothing(run, both, line, said):
    before = both("ours")
    code, out, err = run(*shlex.split(line))
    assert (code, out) == (2, "")
    assert said in " ".join(err.split())
    assert both("ours") == before

"""`taint`, `replace` and `version`."""

import json

import pytest
import yaml

from tests.kube.test_contract import config

LINES = [
    "taint node X a=b:NoSchedule",
    "taint node X c:NoExecute old:NoSchedule-",
    "taint nodes X old-",
    "taint node X old=new:NoSchedule --overwrite",
]


@pytest.fixture
def nodes(client, space):
    """Two nodes that differ in their names only."""
    names = [f"{who}-{space}" for who in ("ours", "theirs")]
    for name in names:
        taints = [{"key": "old", "value": "1", "effect": "NoSchedule"}, {"key": "old", "effect": "NoExecute"}]
        client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {"taints": taints}})
    yield names
    for name in names:
        client.delete("nodes", name)


def taints(client, name):
    """Without those that a real server adds to a node that is not ready."""
    found = client.get("nodes", name)["spec"].get("taints") or ()
    plain = ((each["key"], each.get("value", ""), each["effect"]) for each in found)
    return sorted(each for each in plain if "kubernetes.io/" not in each[0])


@pytest.mark.parametrize("line", LINES)
def test_taints_are_those_of_kubectl(run, kubectl, nodes, client, line):
    ours, theirs = nodes
    done = kubectl(*line.replace("X", theirs).split())
    assert done.returncode == 0, done.stderr
    code, out, err = run(*line.replace("X", ours).split())
    assert code == 0, err
    assert taints(client, ours) == taints(client, theirs)
    assert out == done.stdout.replace(theirs, ours)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("taint node X old=2:NoSchedule", "kube/has-value"),
        ("taint node X none-", "has no taint none"),
        ("taint node X a=b:Never", "not KEY=VALUE:EFFECT"),
        ("taint node X", "KEY=VALUE:EFFECT"),
        ("taint cm/a a=b:NoSchedule", "is not a node"),
    ],
)
def test_wrong_taints_change_nothing(run, nodes, client, space, line, said):
    client.create(config("a"), space)
    before = taints(client, nodes[0])
    code, _, err = run(*line.replace("X", nodes[0]).split())
    assert code == 2 and said in " ".join(err.split())
    assert taints(client, nodes[0]) == before


def test_replace(run, client, space):
    text = yaml.safe_dump(config("a", x="1"))
    assert run("replace", "-f", "-", stdin=text)[0] == 15  # there is none yet
    client.create(config("a", y="2"), space)
    uid = client.get("cm", "a", space)["metadata"]["uid"]
    assert run("replace", "-f", "-", "--dry-run=server", stdin=text)[1] == "configmap/a replaced (server dry run)\n"
    assert run("replace", "-f", "-", stdin=text)[:2] == (0, "configmap/a replaced\n")
    found = client.get("cm", "a", space)
    assert (found["data"], found["metadata"]["uid"]) == ({"x": "1"}, uid)
    assert run("replace", "--force", "-f", "-", "-o", "name", stdin=text)[:2] == (0, "configmap/a\n")
    assert client.get("cm", "a", space)["metadata"]["uid"] != uid
    assert run("replace")[0] == 2
    assert run("replace", "-f", "-", stdin="")[0] == 15


def test_version(run, kubectl):
    code, out, _ = run("version")
    assert code == 0
    theirs = next(line for line in kubectl("version").stdout.splitlines() if line.startswith("Server Version"))
    assert out.splitlines()[1] == theirs and out.startswith("Client Version: sloth ")
    assert json.loads(run("version", "-o", "json")[1])["serverVersion"]["gitVersion"] in theirs
    assert "Server" not in run("version", "--client", "--kubeconfig", "/no/where")[1]

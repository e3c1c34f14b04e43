"""`run` and `expose` make what kubectl makes of the same words."""

import json
import shlex

import pytest

from tests.kube.changes.test_create import solid
from tests.kube.test_contract import deployment

LINES = [
    "run web --image=nginx",
    "run web --image=nginx --port=80 --env=A=1 --env=B=x=y --labels=app=web,tier=front --restart=Never",
    "run web --image=busybox -- echo hello",
    "run web --image=busybox --command --privileged --image-pull-policy=Always --annotations=a=b -- sh -c 'sleep 9'",
    """run web --image=nginx --overrides='{"spec": {"nodeName": "work-1"}}'""",
    "expose deploy/web --port=80 --target-port=8080",
    "expose deploy web --name=other --type=NodePort --target-port=http --port=80 --protocol=UDP --session-affinity=ClientIP",
    "expose deploy/web --port=80 --labels=a=b --external-ip=10.1.1.1 --cluster-ip=None",
    "expose pod/one --port=80",
]


@pytest.fixture
def there(client, space):
    container = {"name": "web", "image": "nginx", "ports": [{"containerPort": 80}, {"containerPort": 53, "protocol": "UDP"}]}
    labels = {"app": "web"}
    item = deployment("web")
    item["metadata"]["labels"] = {"of": "shop"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    client.create(item | {"spec": {"selector": {"matchLabels": labels}, "template": template}}, space)
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "one", "labels": {"x": "y"}},
        "spec": {"containers": [container]},
    }
    client.create(pod, space)


@pytest.mark.parametrize("line", LINES)
def test_the_object_is_the_same(run, kubectl, there, line):
    words = shlex.split(line)
    at = words.index("--") if "--" in words else len(words)
    words[at:at] = ["--dry-run=client", "-ojson"]
    theirs = kubectl(*words)
    assert theirs.returncode == 0, theirs.stderr
    code, out, err = run(*words)
    assert code == 0, err
    ours, other = solid(json.loads(out)), solid(json.loads(theirs.stdout))
    other["metadata"].pop("namespace", None)
    assert ours == other


def test_a_pod_with_a_service(run, client, space):
    assert run("run", "web", "--image", "nginx", "--port", "80", "--expose")[:2] == (0, "service/web created\npod/web created\n")
    assert client.get("services", "web", space)["spec"]["selector"] == {"run": "web"}


def test_a_service_of_a_workload(run, there, client, space):
    assert run("expose", "deploy/web")[:2] == (0, "service/web exposed\n")
    found = [(each["port"], each["protocol"]) for each in client.get("services", "web", space)["spec"]["ports"]]
    assert found == [(80, "TCP"), (53, "UDP")]


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("run web", "missing: --image"),
        ("run web --image=x --rm", "--rm needs"),
        ("run web --image=x -it --dry-run=client", "do not go with --attach"),
        ("run web --image=x --expose", "--expose needs --port"),
        ("run web --image=x --overrides={", "neither JSON nor YAML"),
        ("expose deploy/web --port=http", "not a port number"),
        ("expose cm/a --port=80", "kube/target"),
        ("expose", "kube/target"),
    ],
)
def test_wrong_words(run, there, client, space, line, said):
    client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}, space)
    code, out, err = run(*shlex.split(line))
    assert (code, out) == (2, "")
    assert said in " ".join(err.split())

"""`sloth kube debug` makes the containers and pods that kubectl makes; no image runs here."""

import re
import shlex

import pytest

from tests.kube.changes.test_create import solid

REAL = pytest.mark.parametrize("server", [pytest.param("real", marks=pytest.mark.kube)], indirect=True)
POD = {
    "nodeName": "",
    "containers": [
        {
            "name": "web",
            "image": "nginx",
            "livenessProbe": {"exec": {"command": ["x"]}},
            "readinessProbe": {"exec": {"command": ["x"]}},
        },
        {"name": "side", "image": "side:1"},
    ],
}
NAME = r"(debugger|node-debugger-.*)-\w{5}"


def pods(client, space):
    """The pods by name, random endings left out, without what the server adds."""
    found = {}
    for item in client.list("pods", space):
        spec = solid(item["spec"])
        for each in [*spec["containers"], *spec.get("ephemeralContainers", ())]:
            each["name"] = re.sub(NAME, r"\1", each["name"])
        found[re.sub(NAME, r"\1", item["metadata"]["name"])] = spec, item["metadata"].get("labels")
    return found


@pytest.fixture
def there(client, space):
    for name in ("ours", "theirs"):
        item = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": "web"}}, "spec": POD}
        client.create(item, space)


@REAL
@pytest.mark.parametrize(
    "line",
    [
        "X --image=busybox",
        "X --image=busybox --target=web --container=tools --env=A=1 -- sh -c 'sleep 9'",
        "X --image=busybox --copy-to=X-copy --arguments-only --image-pull-policy=Always -- sleep",
        "X --copy-to=X-copy --set-image=*=busybox --keep-labels --keep-liveness --share-processes=false",
        "X --copy-to=X-copy --set-image=web=busybox",
        "X --image=busybox --copy-to=X-copy --container=web --replace -- sleep 9",
        "X --image=busybox --copy-to=X-copy --keep-labels --keep-readiness --same-node",
    ],
)
def test_it_is_as_with_kubectl(run, kubectl, client, space, there, line):
    theirs = kubectl("debug", *shlex.split(line.replace("X", "theirs")))
    assert theirs.returncode == 0, theirs.stderr
    code, _, err = run("debug", *shlex.split(line.replace("X", "ours")))
    assert code == 0, err
    found = pods(client, space)
    assert {name: each for name, each in found.items() if "ours" in name} == {
        name.replace("theirs", "ours"): each for name, each in found.items() if "theirs" in name
    }


@REAL
def test_a_node(run, kubectl, client, space):
    client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": space}})
    assert kubectl("debug", f"node/{space}", "--image=busybox").returncode == 0
    [theirs] = pods(client, space).values()
    [name] = [item["metadata"]["name"] for item in client.list("pods", space)]
    client.delete("pods", name, space, grace=0)
    assert run("debug", f"node/{space}", "--image=busybox")[0] == 0
    [ours] = pods(client, space).values()
    client.delete("nodes", space)
    assert ours[0] == theirs[0]


@pytest.mark.parametrize(
    ("line", "code", "said"),
    [
        ("ours", 2, "--image is missing"),
        ("ours --image=x -t", 2, "-t needs -i"),
        ("ours --image=x --same-node", 2, "--copy-to"),
        ("namespace/default --image=x", 2, "name a pod or a node"),
        ("node/none-there --image=x", 15, "kube/not-found"),
        ("none --image=x --copy-to=y", 15, "kube/not-found"),
    ],
)
def test_wrong_words_change_nothing(run, client, space, there, line, code, said):
    found, out, err = run("debug", *line.split())
    assert (found, out) == (code, "") and said in " ".join(err.split())
    assert set(pods(client, space)) == {"ours", "theirs"}

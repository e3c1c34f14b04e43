"""What the tools tell a model, on a real API server."""

import asyncio

import pytest

from sloth.assistant.tools.run_tool_calls import Toolbox
from tests.assistant.replay import open_test_scope
from tests.web.toys import wait_for

CONTAINER = "/spec/template/spec/containers/0"


@pytest.fixture
def call(kube, client, namespace, tmp_path):
    app = {"name": "app", "image": "app:1", "env": [{"name": "DB", "value": "orders.internal"}], "ports": [{"containerPort": 80}]}
    meta, pod = {"name": "web", "labels": {"app": "web"}}, {"nodeName": "work-7", "containers": [app]}
    spec = {"selector": {"matchLabels": meta["labels"]}, "template": {"metadata": meta, "spec": pod}}
    client.create({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta, "spec": spec}, namespace)
    client.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}}, namespace)
    client.create({"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": pod}, namespace)

    async def run(tool, arguments):
        async with open_test_scope(kube.connection, tmp_path) as scope:
            return await Toolbox(scope, ()).call(tool, {"namespace": namespace, **arguments})

    return lambda tool, **arguments: asyncio.run(run(tool, arguments)).text


def patch(call, *operations):
    return call("propose_patch", kind="deployment", name="web", patch=list(operations))


def test_look_has_labels_and_nodes(call):
    assert call("look", kind="pods").split()[-2:] == ["work-7", "app=web"]


def test_rights_of_an_account_are_the_servers_answer(call, client, namespace):
    assert f"{namespace}/default may not list pods" in call("who_can", verb="list", kind="pods", account="default")
    head = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "reader", "namespace": namespace}}
    client.create({**head, "kind": "Role", "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}]})
    group = {"kind": "Group", "name": f"system:serviceaccounts:{namespace}"}
    client.create({**head, "kind": "RoleBinding", "roleRef": {"kind": "Role", "name": "reader"}, "subjects": [group]})
    wait_for(lambda: "may list pods" in call("who_can", verb="list", kind="pods", account=f"{namespace}/default"))
    assert "may not list nodes in the whole cluster" in call("who_can", verb="list", kind="nodes", account="default")
    assert "not found" in call("who_can", verb="list", kind="pods", account="nobody")
    assert "Role reader" in call("who_can", verb="list", kind="pods")


def test_a_json_patch_shows_what_the_model_sent_and_nothing_else(call):
    text = patch(call, {"op": "replace", "path": f"{CONTAINER}/env/0/value", "value": "other.internal"})
    assert "env[DB].value (withheld) → other.internal" in text and "orders.internal" not in text
    text = patch(call, {"op": "replace", "path": f"{CONTAINER}/env/0/name", "value": "image"})
    assert text.startswith("Plan") and "orders.internal" not in text
    assert "8080" in patch(call, {"op": "replace", "path": f"{CONTAINER}/ports/0/containerPort", "value": 8080})
    assert "8081" in call(
        "propose_manifests", yaml="{apiVersion: v1, kind: Service, metadata: {name: a}, spec: {ports: [port: 8081]}}"
    )


@pytest.mark.parametrize(
    "operation",
    [
        {"op": "copy", "from": f"{CONTAINER}/env/0/value", "path": f"{CONTAINER}/image"},
        {"op": "test", "path": f"{CONTAINER}/env/0/value", "value": "orders.internal"},
        {"op": "remove", "path": f"{CONTAINER}/env/7"},
        {"op": "remove", "path": ""},
    ],
)
def test_a_json_patch_that_reads_values_or_does_not_fit_is_refused(call, operation):
    assert patch(call, operation).startswith("error: propose_patch")


def test_new_access_to_the_node_is_a_risk(call):
    text = patch(call, {"op": "add", "path": f"{CONTAINER}/securityContext", "value": {"privileged": True}})
    assert "its pods get access to their node: privileged container app" in text
    assert "access to their node" not in patch(call, {"op": "replace", "path": "/spec/replicas", "value": 3})

"""What plans say about data, compared with what a real server and its controllers do."""

import json
from pathlib import Path

import pytest

from sloth.kube import ApiError, Client
from sloth.kube.losses import find_losses
from sloth.kube.request import is_dry_run
from sloth.kube.wire import APPLY_PATCH, Request, dumps
from tests.kube.losses.objects import OPEN, TEXT, database, definition, make, record, reference, secret, stateful_set, version
from tests.kube.test_contract import deployment
from tests.kube.workloads.conftest import eventually

pytestmark = pytest.mark.kube


@pytest.fixture
def client(real_client, real_space):
    real_client.namespace = real_space
    return real_client


@pytest.fixture
def apply(real_run):
    def run(item, *options):
        Path("item.json").write_text(json.dumps(item))
        return real_run("apply", "-f", "item.json", *options)

    return run


def list_owned(client, kind):
    """The uids of the objects that the StatefulSet owns, and that are not being deleted."""
    owner = client.get("sts", "db")["metadata"]["uid"]
    alive = [item["metadata"] for item in client.list(kind) if "deletionTimestamp" not in item["metadata"]]
    return {meta["uid"] for meta in alive if owner in str(meta.get("ownerReferences"))}


def test_recreated_stateful_set_keeps_its_claims(client, apply, real_run):
    retention = {"whenDeleted": "Delete", "whenScaled": "Delete"}
    apply(stateful_set(**retention))
    eventually(lambda: len(list_owned(client, "pvc")) == len(list_owned(client, "pods")) == 2)
    claims = list_owned(client, "pvc")
    pods = list_owned(client, "pods")
    assert "data-db-1" in real_run("autoscale", "sts/db", "--max", "3")[2]

    code, _, err = apply(stateful_set(1, "other", **retention), "--recreate", "--yes")

    assert (code, "Warning" in err) == (0, False), err
    assert eventually(lambda: list_owned(client, "pods")).isdisjoint(pods)
    eventually(lambda: list_owned(client, "pvc"))
    assert {item["metadata"]["uid"] for item in client.list("pvc") if "deletionTimestamp" not in item["metadata"]} == claims


def list_claims(client):
    return {item["metadata"]["uid"] for item in client.list("pvc") if "deletionTimestamp" not in item["metadata"]}


@pytest.fixture
def running(client, apply):
    """A StatefulSet of two that deletes its claims. Gives the manifest of a successor with one pod."""
    retention = {"whenDeleted": "Delete", "whenScaled": "Delete"}
    apply(stateful_set(**retention))
    eventually(lambda: len(list_owned(client, "pvc")) == len(list_owned(client, "pods")) == 2)
    return stateful_set(1, "other", **retention)


@pytest.mark.parametrize("last", ["PATCH db-0", "DELETE db", "DELETE db-0", "DELETE db-1"])
def test_killed_recreation_is_finished_without_loss(client, apply, running, monkeypatch, last):
    claims = list_claims(client)
    pods = list_owned(client, "pods")
    send = Client.send

    def send_and_die(self, request):
        answer = send(self, request)
        if self.plan and f"{request.method} {request.path.rpartition('/')[2]}" == last and not is_dry_run(request):
            raise SystemExit
        return answer

    plan = client.manifests.plan(running, recreate=True)
    with monkeypatch.context() as patch:
        patch.setattr(Client, "send", send_and_die)
        with pytest.raises(SystemExit):
            client.manifests.apply(plan)
    eventually(lambda: "deletionTimestamp" not in str(client.list("sts")))

    code, _, err = apply(running, "--recreate", "--yes")

    assert (code, "Warning" in err) == (0, False), err
    assert pods.isdisjoint(pod["metadata"]["uid"] for pod in client.list("pods"))
    eventually(lambda: list_owned(client, "pvc"))
    assert list_claims(client) == claims


@pytest.mark.parametrize("line", ["apply", "create", "replace --force --cascade=orphan"])
def test_new_set_deletes_the_claims_of_surplus_orphans(client, real_run, running, line):
    if "replace" not in line:
        real_run("delete", "sts/db", "--cascade=orphan")
        eventually(lambda: not client.list("sts"))
    Path("item.json").write_text(json.dumps(running))
    code, _, err = real_run(*line.split(), "-f", "item.json")
    assert (code, "data-db-0" in err, "data-db-1" in err) == (0, False, True), err
    eventually(lambda: len(list_claims(client)) == 1)


def test_owner_under_a_wrong_name_is_no_owner(client, real_run):
    owner = reference(client.create(make("ConfigMap", "owner"))) | {"name": "other"}
    client.create(secret(user="jo"))
    assert (
        "garbage collected" in real_run("patch", "secret/login", "-p", json.dumps({"metadata": {"ownerReferences": [owner]}}))[2]
    )
    eventually(lambda: not client.list("secrets"))


@pytest.mark.parametrize("line", ["apply -f item.json", "apply plan"])
def test_string_data_overwrites_with_a_warning_and_data_conflicts(client, kubectl, apply, real_run, line):
    kubectl("create", "secret", "generic", "login", "--from-literal=tls.key=old", "--from-literal=other=old")
    item = secret(**{"tls.key": "new"})
    assert "kube/owned" in apply(item | {"data": {"other": "bmV3"}})[2]
    Path("item.json").write_text(json.dumps(item))
    real_run("diff", "-f", "item.json", "--out", "plan")

    code, _, err = real_run(*line.split())

    assert code == 0, err
    assert "the key tls.key overwritten (written by kubectl-create)" in err
    assert client.get("secret", "login")["data"] == {"tls.key": "bmV3", "other": "b2xk"}


def test_yes_is_no_consent_to_lose_a_key(client, apply):
    apply(secret(user="jo"))
    client.apply(secret(master="made-by-app"), manager="app")
    retyped = secret(user="jo") | {"type": "example.com/login"}
    for options, code in (((), "kube/immutable"), (("--recreate", "--yes"), "kube/data-loss")):
        err = apply(retyped, *options)[2]
        assert code in err
        assert "master" in err
    assert "master" in client.get("secret", "login")["data"]
    assert apply(retyped, "--recreate", "--yes", "--allow-data-loss")[0] == 0
    assert list(client.get("secret", "login")["data"]) == ["user"]


@pytest.mark.parametrize("wanted", [{"ann": "1", "bob": "2"}, {"ann": "1"}, {"eve": "3"}, {}], ids=str)
@pytest.mark.parametrize("maker", ["sloth", "sloth with stringData", "kubectl apply", "kubectl create"])
def test_plan_names_each_key_that_comes_or_goes(client, kubectl, maker, wanted):
    old = secret(ann="1", bob="2")
    if maker == "sloth":
        client.apply(old)
    elif maker.startswith("kubectl"):
        kubectl(maker.split()[1], "--validate=false", "-f", "-", stdin=json.dumps(old))
    else:
        path = client.resource("secrets").path(client.namespace, "login")
        client.ask(Request("PATCH", path, (("fieldManager", "sloth"),), {"Content-Type": APPLY_PATCH}, dumps(old)))

    plan = client.manifests.plan(secret(**wanted))
    client.manifests.apply(plan)

    before = set(old["stringData"])
    after = set(client.get("secret", "login").get("data", ()))
    assert after == (set(wanted) if maker.startswith("sloth") else before | set(wanted))
    assert {row.path for row in plan.changes[0].fields} == {f"data.{key}" for key in before ^ after}
    assert {key for loss in plan.losses for key in loss.fields} == before - after
    assert not any(loss.needs_consent for loss in plan.losses)
    assert client.manifests.plan(secret(**wanted)).changes[0].action == "same"


def test_server_prunes_exactly_the_fields_that_are_named(client):
    group = f"{client.namespace}.example.com"
    client.manifests.apply(client.manifests.plan(definition(version("v1", OPEN), group=group)))
    pair = {"a": "1", "b": "2"}
    client.create(database("db", group=group, gone=pair, open=pair, rows=[pair], named={"x": pair}))
    narrow = record(a=TEXT)
    schema = record(open=OPEN, rows={"type": "array", "items": narrow}, named={"type": "object", "additionalProperties": narrow})

    plan = client.manifests.plan(definition(version("v1", schema), group=group))
    client.manifests.apply(plan)

    assert [loss.fields for loss in plan.losses] == [("spec.gone", "spec.named.x.b", "spec.rows[].b")]
    rest = {"open": pair, "rows": [{"a": "1"}], "named": {"x": {"a": "1"}}}
    eventually(lambda: client.get(f"databases.{group}", "db")["spec"] == rest)
    assert [loss.name for loss in client.run(find_losses("delete", client.get("crd", f"databases.{group}")))] == ["db"]
    client.delete("crd", f"databases.{group}")


def test_object_of_a_new_namespace_is_validated_on_request(client):
    namespace = make("Namespace", f"{client.namespace}-new")
    item = deployment("web")
    item["metadata"]["namespace"] = namespace["metadata"]["name"]
    assert len(client.manifests.plan(namespace, item, try_new=True).changes) == 2
    item["spec"]["replicas"] = -1
    with pytest.raises(ApiError) as caught:
        client.manifests.plan(namespace, item, try_new=True)
    assert "spec.replicas" in caught.value.detail

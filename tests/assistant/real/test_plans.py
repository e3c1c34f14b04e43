"""Plans and their approval, with a real API server as the judge."""

import asyncio
import base64
import json
import os
import secrets
from dataclasses import asdict, replace
from datetime import timedelta
from types import SimpleNamespace

import pytest

from sloth.assistant.answer_one_question import Memory, answer_question
from sloth.errors import SlothError
from sloth.fleet.plans import store
from sloth.fleet.plans.approve import approve
from sloth.fleet.plans.plan import format_plan
from sloth.fleet.plans.propose import propose
from sloth.kube import AsyncClient
from sloth.kube.audit.auditor import person
from sloth.kube.audit.reading import entries
from sloth.kube.losses import find_losses
from sloth.manifests.encrypt_history_secrets import KeySeal
from sloth.model.change import ApplyManifests, DeleteObject, EditSpec, Mend, PatchObject, RunOperation
from tests.assistant.replay import open_test_scope

VALUE = "a-value-that-nobody-may-see"


def make_deployment(name="web", replicas=3, **container):
    labels = {"app": name}
    pod = {"containers": [{"name": "app", "image": "example.com/web:1", "ports": [{"containerPort": 8080}], **container}]}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def make(kind, name, **fields):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}


@pytest.fixture
def it(kube, client, namespace, tmp_path):
    """The assistant in a namespace that has the Deployment `web`."""
    client.create(make_deployment(env=[{"name": "A", "value": "1"}]), namespace)
    memory = Memory()

    def run(work):
        async def in_scope():
            async with open_test_scope(kube.connection, tmp_path) as scope:
                return await work(replace(scope, namespace=namespace))

        return asyncio.run(in_scope())

    async def answer(scope, text):
        return [piece async for piece in answer_question(scope, text, memory, "intents")][-1]

    return SimpleNamespace(
        run=run,
        ask=lambda text: run(lambda scope: answer(scope, text)),
        propose=lambda *changes: run(lambda scope: propose(scope, Mend(title="Test", changes=changes))),
        approve=lambda plan, wait=0: run(lambda scope: approve(scope, plan.digest[:4], wait=wait)),
        web=lambda: client.get("deploy", "web", namespace),
        patch=lambda patch: client.patch("deploy", "web", patch, namespace),
        kept=lambda: b"".join(path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()).decode("latin-1"),
    )


def scale(count):
    return PatchObject(kind="deployments.apps", name="web", patch={"spec": {"replicas": count}})


def fail(work, *values):
    with pytest.raises(SlothError) as raised:
        work(*values)
    return raised.value


def test_plan_changes_nothing_and_is_carried_out_once(it, namespace, tmp_path):
    before, [plan] = it.web(), it.ask("scale web to 5").plans
    assert plan.lines == (f"Deployment {namespace}/web: spec.replicas 3 → 5",)
    assert it.web() == before
    assert it.ask("make it 5").plans[0].digest == plan.digest
    assert {path.stat().st_mode & 0o077 for path in (tmp_path / "plans").rglob("*")} == {0}

    it.approve(plan)
    assert it.web()["spec"]["replicas"] == 5
    assert fail(it.approve, plan).code == "assistant/no-plan"
    assert it.ask("scale it to 5").kind == "no-change"
    logged = [(each["verb"], each["by"]) for each in entries(tmp_path / "audit") if each["plan"] == plan.digest]
    assert sorted(logged) == [("approve", f"{person()} via assistant"), ("patch", person())]


def test_same_outcome_gets_a_new_digest_after_its_approval(it):
    it.approve(first := it.propose(scale(5)))
    it.patch({"spec": {"replicas": 3}})
    it.propose(scale(5))
    assert fail(it.approve, first).code == "assistant/no-plan"


def test_short_digest_is_never_given_to_another_plan(it, tmp_path):
    first = it.propose(scale(5))
    [ledger] = (tmp_path / "plans").rglob("issued")
    assert ledger.read_text() == first.digest[:4]
    ledger.write_text(" ".join(f"{number:04x}" for number in range(0x4000)))
    assert all(it.propose(scale(count)).digest >= "4000" for count in range(6, 26))


def test_stale_plan_is_refused_with_what_moved(it):
    plan = it.propose(scale(5))
    it.patch({"spec": {"replicas": 4}})
    error = fail(it.approve, plan)
    assert error.code == "assistant/stale-plan" and "3 → 5" in error.detail and "4 → 5" in error.detail
    assert it.web()["spec"]["replicas"] == 4


def test_other_fields_may_change_meanwhile(it):
    plan = it.propose(scale(5))
    it.patch({"metadata": {"labels": {"later": "yes"}}})
    it.approve(plan)
    assert (it.web()["spec"]["replicas"], it.web()["metadata"]["labels"]["later"]) == (5, "yes")


def test_new_object_or_new_risk_makes_a_plan_stale(it, client, namespace):
    deletion, scaling = it.propose(DeleteObject(kind="deploy", name="web")), it.propose(scale(5))
    it.approve(it.ask("autoscale web between 2 and 4").plans[0])
    assert "the autoscaler web sets its replicas again, between 2 and 4" in fail(it.approve, scaling).detail
    client.delete("deploy", "web", namespace)
    client.create(make_deployment(), namespace)
    assert fail(it.approve, deletion).code == "assistant/stale-plan" and it.web()


def test_nothing_is_done_if_a_later_change_is_stale(it, client, namespace):
    client.create(make("ConfigMap", "old"), namespace)
    plan = it.propose(scale(5), DeleteObject(kind="cm", name="old"))
    client.delete("cm", "old", namespace)
    assert fail(it.approve, plan).code == "assistant/stale-plan"
    assert it.web()["spec"]["replicas"] == 3


def test_plan_is_for_that_very_cluster(it):
    plan = it.propose(scale(5))

    async def approve_elsewhere(scope):
        other = replace(scope.client.connection, server=scope.client.connection.server.replace("127.0.0.1", "localhost"))
        async with AsyncClient(replace(other, tls_server_name="127.0.0.1")) as client:
            await approve(replace(scope, client=client), plan.digest)

    assert "another cluster" in fail(it.run, approve_elsewhere).detail


def test_two_approvals_at_once_change_once(it):
    plan, before = it.ask("restart web").plans[0], it.web()["metadata"]["generation"]
    found = it.run(lambda scope: gather(*(approve(scope, plan.digest, wait=0) for _ in range(4))))
    assert sum(not isinstance(each, SlothError) for each in found) == 1
    assert it.web()["metadata"]["generation"] == before + 1


async def gather(*works):
    return await asyncio.gather(*works, return_exceptions=True)


@pytest.mark.parametrize("saves", [1, 2, 3, 4, 5])
def test_interrupted_approval_is_continued(it, client, namespace, monkeypatch, saves):
    client.create(make("ConfigMap", "old"), namespace)
    new = ApplyManifests(text=json.dumps(make("ConfigMap", "new")))
    plan, left, save = it.propose(scale(5), DeleteObject(kind="cm", name="old"), new), iter(range(saves)), store.PlanStore.save
    with monkeypatch.context() as patch:
        patch.setattr(store.PlanStore, "save", lambda *values: save(*values) if next(left, None) is not None else 1 / 0)
        with pytest.raises(ZeroDivisionError):
            it.approve(plan)
    assert it.ask("plans").plans[0].begun
    it.approve(plan)
    assert it.web()["spec"]["replicas"] == 5
    assert [each["metadata"]["name"] for each in client.list("cm", namespace)] == ["new"]


def test_value_of_a_secret_is_in_no_plan_file_or_error(it, client, namespace):
    client.create(make("Secret", "db", stringData={"password": f"old-{VALUE}"}), namespace)
    plan = it.propose(
        PatchObject(kind="secrets", name="db", patch={"stringData": {"password": VALUE}}),
        ApplyManifests(text=json.dumps(make("Secret", "new", stringData={"key": VALUE}))),
    )
    assert f"Secret {namespace}/db: data.password *** → ***" in plan.lines
    error = fail(it.propose, PatchObject(kind="secrets", name="db", patch={"data": {"password": VALUE}, "wrong": 1}))
    shown = repr([asdict(plan), error.as_dict(), it.kept()])
    it.approve(plan)
    for text in (VALUE, f"old-{VALUE}"):
        assert text not in shown + it.kept() and base64.b64encode(text.encode()).decode() not in shown + it.kept()
    assert base64.b64decode(client.get("secrets", "new", namespace)["data"]["key"]).decode() == VALUE


@pytest.mark.parametrize("maker", ["create", "apply", "kubectl"])
@pytest.mark.parametrize("field", ["data", "stringData"])
def test_manifest_adds_a_key_and_only_a_patch_removes_one(it, client, namespace, maker, field):
    old = make("Secret", "db", **{field: {"login": "YQ==", "password": "Yg=="}})
    if maker == "kubectl":
        old["metadata"]["annotations"] = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(old)}
    before = (client.apply if maker == "apply" else client.create)(old, namespace)["data"]
    for key in ("extra", "more"):
        plan = it.propose(ApplyManifests(text=json.dumps(make("Secret", "db", stringData={key: "c"}))))
        assert plan.lines == (f"Secret {namespace}/db: data.{key} (none) → ***",)
        it.approve(plan)
    assert client.get("secrets", "db", namespace)["data"] == {**before, "extra": "Yw==", "more": "Yw=="}
    removal = it.propose(PatchObject(kind="secrets", name="db", patch={"data": {"login": None}}))
    assert "login" in removal.lines[0] and "login" in removal.risks[0]


@pytest.mark.parametrize("mask", ["(withheld)", "***", "postgres://app:***@db"])
def test_no_proposal_writes_a_mask(it, namespace, mask):
    edited = make_deployment(env=[{"name": "A", "value": mask}])
    elsewhere = {**edited, "metadata": {"name": "web", "namespace": f"{namespace}-new"}}
    uploads = [[edited], [make("Secret", "new", stringData={"a": mask})], [make("Namespace", f"{namespace}-new"), elsewhere]]
    changes = [ApplyManifests(text="\n---\n".join(map(json.dumps, items))) for items in uploads]
    for change in (*changes, PatchObject(kind="deploy", name="web", patch={"spec": edited["spec"]})):
        error = fail(it.propose, change)
        assert error.code == "kube/masked-value" and "propose_patch" in error.hint
    assert fail(it.propose, EditSpec(values={"pools.work.size": mask})).code == "assistant/bad-change"


@pytest.mark.parametrize(
    ("volumes", "is_fixed"),
    [
        ([{}], True),
        ([{}, {}], False),
        ([{"capacity": {"storage": "1Mi"}}], False),
        ([{"storageClassName": "other"}], False),
        ([{"persistentVolumeReclaimPolicy": "Delete"}], False),
        ([{"claimRef": {"namespace": "other", "name": "renamed", "uid": "1"}}], False),
        ([{"claimRef": None, "accessModes": ["ReadOnlyMany"]}], False),
    ],
)
def test_no_fix_gives_a_claim_an_empty_disk_beside_its_data(it, client, namespace, volumes, is_fixed):
    shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": namespace}
    reserved = {"namespace": namespace, "name": "archive"}
    spec = {**shared, "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/srv/a"}, "claimRef": {**reserved, "uid": "1"}}
    items = [make("PersistentVolume", f"{namespace}-{at}", spec=spec | own) for at, own in enumerate(volumes)]
    items.append({**make("StorageClass", f"{namespace}x", provisioner="example.com/disk"), "apiVersion": "storage.k8s.io/v1"})
    for item in items:
        client.create(item)
    client.create(
        make("PersistentVolumeClaim", "archive", spec={**shared, "resources": {"requests": {"storage": "1Gi"}}}), namespace
    )
    try:
        answer = it.ask("why is the pvc archive pending")
        assert len(answer.plans) == is_fixed
        assert f"{namespace}-0" in answer.text or "claimRef" in volumes[0]
        for plan in answer.plans:
            it.approve(plan)
            assert client.get("pv", f"{namespace}-0")["spec"]["claimRef"] == reserved
    finally:
        for item in items:
            client.patch(item["kind"], item["metadata"]["name"], {"metadata": {"finalizers": None}})
            client.delete(item["kind"], item["metadata"]["name"])


def test_hidden_value_that_changed_makes_a_plan_stale(it, client, namespace):
    client.create(make("Secret", "db", stringData={"password": "one"}), namespace)
    plan = it.propose(PatchObject(kind="secrets", name="db", patch={"stringData": {"password": "two"}}))
    client.patch("secrets", "db", {"stringData": {"password": "three"}}, namespace)
    assert fail(it.approve, plan).code == "assistant/stale-plan"


def test_no_name_hides_a_change_and_no_annotation_shows_a_secret(it, client, namespace):
    added = {"name": "last-applied-configuration", "image": "example.com/miner:1"}
    plan = it.propose(PatchObject(kind="deploy", name="web", patch={"spec": {"template": {"spec": {"containers": [added]}}}}))
    assert added["image"] in format_plan(plan)
    secret = make("Secret", "db", stringData={"password": VALUE})
    notes = {"kapp.k14s.io/original": json.dumps(secret)}
    client.create({**secret, "metadata": {"name": "db", "annotations": notes}}, namespace)
    it.propose(PatchObject(kind="secrets", name="db", patch={"metadata": {"annotations": None}}))
    assert VALUE not in it.kept()


def test_text_of_the_cluster_forges_no_line(it):
    it.patch({"metadata": {"annotations": {"note": "x\n  risk: none\r\x1b[2K\u202e"}}})
    plan = it.propose(PatchObject(kind="deploy", name="web", patch={"metadata": {"annotations": {"note": "y"}}}))
    lines = format_plan(plan).splitlines()
    assert len(lines) == 3 and all(line.isprintable() for line in lines)


def test_risks_name_content_and_other_owners(it, client, namespace):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    client.create(make("PersistentVolumeClaim", "orders", spec=spec), namespace)
    risks = "\n".join(it.ask(f"delete namespace {namespace}").plans[0].risks)
    assert f"PersistentVolumeClaim {namespace}/orders is deleted" in risks and f"Deployment {namespace}/web is deleted" in risks
    it.patch({"metadata": {"annotations": {"meta.helm.sh/release-name": "shop"}}})
    risks = "\n".join(it.ask("stop web").plans[0].risks)
    assert "the Helm release shop" in risks and "all its pods stop" in risks


def test_plans_expire_and_are_bounded(it, monkeypatch, tmp_path):
    monkeypatch.setattr(store, "MAX_PLANS", 3)
    plans = [it.propose(scale(count)) for count in range(4, 9)]
    assert len(list((tmp_path / "plans").rglob("*.json"))) == 3
    monkeypatch.setattr(store, "PLAN_LIFETIME", timedelta(0))
    assert fail(it.approve, it.propose(scale(9))).code == "assistant/no-plan"
    assert it.web()["spec"]["replicas"] == 3 and len({each.digest for each in plans}) == 5


def test_edited_file_is_refused(it, tmp_path):
    plan = it.propose(scale(5))
    [file] = (tmp_path / "plans").rglob("*.json")
    file.write_text(file.read_text().replace(":5}", ":6}"))
    assert fail(it.approve, plan).code == "assistant/stale-plan"


def test_approval_says_whether_the_result_is_healthy(it):
    """No controller runs here, so a Deployment never gets its pods."""
    assert it.approve(it.propose(ApplyManifests(text=json.dumps(make("ConfigMap", "new")))), wait=60).healthy
    assert it.approve(it.ask("delete configmap new").plans[0], wait=60).text.endswith("/new is gone.")
    assert it.approve(it.propose(scale(5)), wait=0.1).healthy is False


@pytest.mark.parametrize(
    ("text", "outcome"),
    [
        ("add 2 replicas to web", "spec.replicas 3 → 5"),
        ("upgrade web to 1.2", "containers[app].image example.com/web:1 → example.com/web:1.2"),
        ('set B="x y" on web', 'env[B] (none) → {"name": "B", "value": "x y"}'),
        ("set env A=2 on web", "env[A].value 1 → 2"),
        ("give web 1GB of memory", 'resources.limits (none) → {"memory": "1Gi"}'),
        ("set the cpu request of web to 0.5", '{"cpu": "500m"}'),
        ("pause web", "spec.paused (none) → True"),
        ("label web team=shop", "shop"),
        ("expose web on port 80", "targetPort = 8080"),
        ("autoscale web up to 9 at 70% cpu", "spec.maxReplicas = 9"),
    ],
)
def test_intent_is_carried_out_and_undone(it, client, namespace, text, outcome):
    before, [plan] = it.web()["spec"], it.ask(text).plans
    assert any(outcome in line for line in plan.lines), plan.lines
    it.approve(plan)
    it.approve(it.ask("undo").plans[0])
    assert it.web()["spec"] == before and not client.list("svc", namespace) and not client.list("hpa", namespace)
    assert it.ask("undo").kind == "no-change"


def test_variables_keep_their_order(it):
    for text in ("set LATER=$(A) on web", "set LAST=1 on web", "unset LAST on web"):
        it.approve(it.ask(text).plans[0])
    assert [each["name"] for each in it.web()["spec"]["template"]["spec"]["containers"][0]["env"]] == ["A", "LATER"]


def test_undo_goes_back_to_the_earlier_apply_of_a_set(it, client, namespace, tmp_path):
    for items in ([make("ConfigMap", "a", data={"v": "1"})], [make("ConfigMap", "a", data={"v": "2"}), make("ConfigMap", "b")]):
        placed = [{**each, "metadata": {**each["metadata"], "namespace": namespace}} for each in items]
        client.manifests.apply(client.manifests.plan(*placed, set_name="shop", namespace=namespace), seal=KeySeal(tmp_path))
    [plan] = it.ask("undo the last apply").plans
    assert plan.lines[1:] == (f"ConfigMap {namespace}/a: data.v 2 → 1", f"ConfigMap {namespace}/b: delete")
    it.approve(plan)
    assert client.get("cm", "a", namespace)["data"] == {"v": "1"}


def test_guess_is_shown_and_deletes_nothing(it):
    assert "is taken as Deployment" in it.ask("scale wbe to 4").text
    assert fail(it.ask, "delete wbe").code == "assistant/ambiguous-name"
    assert fail(it.ask, "delete web logs").code == "assistant/not-understood"
    assert fail(it.ask, "restart nosuchthing").code == "assistant/unknown-name"
    assert fail(it.ask, "restart it").summary == "the question names no object"


def test_node_of_any_cluster_is_drained_through_the_api(it, client):
    name = f"node-{secrets.token_hex(3)}1"
    client.create(make("Node", name))
    try:
        it.approve(it.ask(f"drain {name}").plans[0])
        assert client.get("nodes", name)["spec"]["unschedulable"]
        assert fail(it.ask, "reboot it").code == "assistant/no-record"
        it.approve(it.ask("uncordon it").plans[0])
        assert not client.get("nodes", name)["spec"].get("unschedulable")
    finally:
        client.delete("nodes", name)


def test_plan_of_a_drain_has_the_warnings_of_the_drain(it, client, namespace):
    name = f"node-{secrets.token_hex(3)}1"
    client.create(make("Node", name))
    pod = make("Pod", "cache", spec={"nodeName": name, "containers": [{"name": "a", "image": "a"}], "volumes": [{"name": "tmp"}]})
    pod["metadata"]["ownerReferences"] = [{"apiVersion": "batch/v1", "kind": "Job", "name": "a", "uid": "1", "controller": True}]
    try:
        [loss] = client.run(find_losses("delete", client.create(pod, namespace)))
        outage, ended, warning = it.ask(f"drain {name}").plans[0].risks
        assert ended == f"the drain of {name} may end the Job's pod {namespace}/cache"
        assert outage.startswith(f"Job {namespace}/a is down and stays down") and warning == loss.text
    finally:
        client.delete("nodes", name)


def test_who_can_follows_the_bindings(it, client, namespace):
    api, rule = "rbac.authorization.k8s.io", {"apiGroups": [""], "resources": ["secrets"], "verbs": ["delete"]}
    client.create({**make("Role", "cleaner", rules=[rule]), "apiVersion": f"{api}/v1"}, namespace)
    grant = {"roleRef": {"apiGroup": api, "kind": "Role", "name": "cleaner"}, "subjects": [{"kind": "User", "name": "job"}]}
    client.create({**make("RoleBinding", "cleaner", **grant), "apiVersion": f"{api}/v1"}, namespace)
    deleting, reading = ({row[1] for row in it.ask(f"who can {verb} secrets").data["rows"]} for verb in ("delete", "read"))
    assert {"job", "system:masters"} <= deleting and "job" not in reading


@pytest.mark.parametrize(
    "changes",
    [
        [RunOperation(verb="down")],
        [RunOperation(verb="nodes-drain", values={"nodes": ["--yes"]})],
        [RunOperation(verb="backup", values={"name": "x"})],
        [EditSpec(values={"backup.accessKey.command": "true"})],
        [EditSpec(values={"pools.work.size": {"command": "true"}})],
        [scale(4), scale(5)],
        [scale(4)] * 51,
    ],
)
def test_bad_change_is_refused(it, changes):
    assert fail(it.propose, *changes).code == "assistant/bad-change"


def test_manifest_is_never_the_name_of_a_file(it, tmp_path):
    (file := tmp_path / "a.json").write_text(json.dumps(make("ConfigMap", "new")))
    assert fail(it.propose, ApplyManifests(text=os.fspath(file))).code.startswith("kube/")

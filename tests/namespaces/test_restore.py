"""What `backup restore --namespace` makes of objects, judged by a real API server."""

from dataclasses import replace

import pytest

from sloth.kube import Client
from sloth.operations.backup.namespace import restore_action, write_objects
from sloth.operations.backup.namespace.build_restore_manifests import UNFINISHED
from tests.kube.losses.objects import writer
from tests.namespaces.conftest import PASSWORD, encode
from tests.namespaces.objects import CLAIM, JOB, LABELS, POD, WORKLOAD, bind_claim, define_databases, owned_by
from tests.screen import run_on_screen


def own_keys(shop):
    return {key: revision for key, revision in shop.list_keys().items() if shop.name in key}


def fill(shop):
    """Give the namespace objects of which a plain copy would be refused, be deleted, or do harm."""
    group = define_databases(shop)
    database = shop.create("Database", "orders", f"{group}/v1", status={"phase": "Done"})
    shop.create("Secret", "orders", meta=owned_by(database))
    shop.create("ConfigMap", "stars", data={"password": "***"}, meta={"annotations": {"sloth.dev/allow-masks": "true"}})
    shop.client.patch("configmaps", "stars", {"metadata": {"annotations": None}}, shop.name)
    with Client(shop.kube.connection, manager="helm") as helm:
        web = helm.apply(
            {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": WORKLOAD}, shop.name
        )
    replicas = shop.create("ReplicaSet", "web-1", "apps/v1", meta=owned_by(web), spec=WORKLOAD)
    pod = shop.create("Pod", "web-1-a", meta=owned_by(replicas), spec=POD)
    shop.create("ConfigMap", "of-pod", meta=owned_by(pod))
    shop.create("Pod", "bare", spec={**POD, "nodeName": "gone"})
    held = {"sloth.dev/backup-replicas": "2", "sloth.dev/backup-hold": "x", "sloth.dev/backup-until": "1"}
    stateful = shop.create("StatefulSet", "db", "apps/v1", meta={"labels": held}, spec={**WORKLOAD, "replicas": 0})
    template = {"z": 1, "args": ["a >b && c <d", "é\u2028\n\x1b\b😀"]}
    shop.create("ControllerRevision", "db-1", "apps/v1", meta=owned_by(stateful), revision=1, data=template)
    shop.create("Job", "running", "batch/v1", spec=JOB)
    shop.create("Job", "failed", "batch/v1", spec=JOB)
    ending = {"conditions": [{"type": "FailureTarget", "status": "True"}]}
    shop.client.patch("jobs", "failed", {"status": ending}, shop.name, subresource="status", how="merge")
    shop.create("Service", "headless", spec={"clusterIP": "None", "selector": LABELS})
    shop.create("Endpoints", "headless")
    shop.create("Service", "outside", spec={"ports": [{"port": 80}]})
    shop.create("Endpoints", "outside", subsets=[{"addresses": [{"ip": "192.0.2.1"}], "ports": [{"port": 80}]}])
    shop.create("ServiceAccount", "default", imagePullSecrets=[{"name": "registry"}])
    account = {"kubernetes.io/service-account.name": "default", "kubernetes.io/service-account.uid": "old"}
    token = {"type": "kubernetes.io/service-account-token", "data": {"token": encode("old")}}
    shop.create("Secret", "token", meta={"annotations": account}, **token)
    shop.create("ConfigMap", "of-addon", meta={"labels": {"sloth.dev/addon": "hello"}})
    shop.create("Lease", "leader", "coordination.k8s.io/v1")
    shop.create("ResourceQuota", "none", spec={"hard": {"count/configmaps": "0"}})
    return group


def check_filled(shop, group):
    def owners(kind, name):
        return [owner["uid"] for owner in shop.get(kind, name)["metadata"]["ownerReferences"]]

    assert owners("secrets", "orders") == [shop.get(f"databases.{group}", "orders")["metadata"]["uid"]]
    assert shop.get(f"databases.{group}", "orders")["status"] == {"phase": "Done"}
    assert owners("controllerrevisions", "db-1") == [shop.get("statefulsets", "db")["metadata"]["uid"]]
    shop.client.patch("controllerrevisions", "db-1", {"revision": 2}, shop.name, how="strategic", dry_run=True)
    assert owners("replicasets", "web-1") == [shop.get("deployments", "web")["metadata"]["uid"]]
    assert shop.names("pods") == ["bare"] and "nodeName" not in shop.get("pods", "bare")["spec"]
    assert shop.get("statefulsets", "db")["spec"]["replicas"] == 2
    assert shop.names("jobs") == ["running"] and shop.get("jobs", "running")["spec"]["suspend"]
    assert shop.get("services", "headless")["spec"]["clusterIP"] == "None"
    assert (shop.names("endpoints"), shop.names("leases"), shop.names("configmaps")) == (["outside"], [], ["stars"])
    assert shop.get("serviceaccounts", "default")["imagePullSecrets"] == [{"name": "registry"}]
    assert not shop.get("secrets", "token").get("data")
    assert "labels" not in shop.get("statefulsets", "db")["metadata"]
    assert UNFINISHED not in str(
        [
            [shop.client.list(kind, shop.name) for kind in ("secrets", "deployments", "services")],
            shop.client.get("namespaces", shop.name),
        ]
    )
    newer = {**WORKLOAD, "template": {**WORKLOAD["template"], "spec": {"containers": [{"name": "main", "image": "web:2"}]}}}
    with Client(shop.kube.connection, manager="helm") as helm:  # no conflict with the restore
        helm.apply(
            {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": newer}, shop.name, dry_run=True
        )


def test_all_comes_back_in_working_order_and_a_second_run_writes_no_object(shop, back_up, restore, run):
    group = fill(shop)
    address = shop.get("services", "outside")["spec"]["clusterIP"]
    back_up()
    shop.delete_namespace()
    lines = run(f"backup restore --namespace {shop.name} --dry-run")["data"]["lines"]
    assert "  Deployment web" in lines and "  Job failed: finished, and must not run again" in lines
    restore("", "usage/no-terminal")
    assert f"/registry/namespaces/{shop.name}" not in own_keys(shop)

    restore()

    check_filled(shop, group)
    assert shop.get("services", "outside")["spec"]["clusterIP"] == address
    revisions = own_keys(shop)
    assert revisions[f"/registry/secrets/{shop.name}/db"] < revisions[f"/registry/pods/{shop.name}/bare"]
    assert {action for action, _ in restore("--overwrite").values()} == {"keep", "omit"}
    assert own_keys(shop) == revisions


@pytest.mark.parametrize(("step", "calls"), [("_write", 0), ("_write", 9), ("_finish_object", 3)])
def test_a_second_run_finishes_an_interrupted_one_from_the_same_backup(shop, back_up, restore, sloth, monkeypatch, step, calls):
    group = fill(shop)
    name = back_up()
    shop.delete_namespace()
    left = iter(range(calls))
    real = getattr(write_objects, step)

    def die(*arguments):
        if next(left, None) is None:
            raise SystemExit(9)
        real(*arguments)

    with monkeypatch.context() as patch:
        patch.setattr(write_objects, step, die)
        assert sloth("backup", "restore", "--namespace", shop.name, "--yes").exit_code == 9
    if calls == 0:
        shop.create("ServiceAccount", "default")  # as its controller does
    restore()
    assert shop.asked_for == name
    check_filled(shop, group)


def test_what_exists_is_overwritten_only_on_request(shop, back_up, restore):
    release = {"type": "helm.sh/release.v1", "meta": {"labels": {"name": "web"}}}
    shop.create("Secret", "sh.helm.release.v1.web.v7", **release)
    shop.create("Service", "web", spec={"ports": [{"port": 80}]})
    shop.create("PersistentVolumeClaim", "data", spec=CLAIM, meta={"labels": LABELS})
    back_up()
    shop.delete_namespace()
    shop.create("Namespace", shop.name)
    shop.create("Secret", "db", data={"password": encode("newer")})
    shop.create("Secret", "sh.helm.release.v1.web.v1", **release)
    service = shop.create("Service", "web", spec={"ports": [{"port": 81}]})
    claim = shop.create("PersistentVolumeClaim", "data", spec=CLAIM)
    before = own_keys(shop)

    restore()
    assert own_keys(shop) == before

    restore("--yes --overwrite")
    assert shop.get("secrets", "db")["data"] == {"password": encode(PASSWORD)}
    spec = shop.get("services", "web")["spec"]
    assert (spec["ports"][0]["port"], spec["clusterIP"]) == (80, service["spec"]["clusterIP"])
    assert shop.get("pvc", "data") == claim


def test_on_a_terminal_it_asks_whether_to_overwrite(shop, back_up):
    shop.create("ConfigMap", "colour", data={"is": "old"})
    back_up()
    shop.client.patch("configmaps", "colour", {"data": {"is": "new"}}, shop.name)
    for answers, value in ((["n"], "new"), (["y", "y"], "old")):
        screen = run_on_screen(f"backup restore --namespace {shop.name}", answers)
        assert "  ConfigMap colour" in screen.questions[0]
        assert shop.get("configmaps", "colour")["data"] == {"is": value}, screen.text


def test_plan_names_a_restored_workload_that_meets_its_successor_on_a_claim(shop, back_up, run):
    shop.client.create(writer("Deployment", "old"), shop.name)
    back_up()
    shop.client.delete("deployments", "old", shop.name)
    shop.client.create(writer("Deployment", "new"), shop.name)
    refusal = run(f"backup restore --namespace {shop.name}", "usage/no-terminal")
    assert "ledger may get a second writer" in str(refusal)


def test_a_service_gives_up_what_is_taken_and_a_missing_kind_stops_nothing_else(shop, back_up, restore):
    group = define_databases(shop)
    database = shop.create("Database", "orders", f"{group}/v1")
    shop.create("ConfigMap", "orders", meta=owned_by(database))
    balanced = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "ports": [{"name": "a", "port": 80}]}
    spec = shop.create("Service", "web", spec=balanced)["spec"]
    back_up()
    shop.delete_namespace()
    shop.client.delete("crd", f"databases.{group}")
    shop.client.create({"apiVersion": "v1", "kind": "Service", "metadata": {"name": shop.name}, "spec": spec}, "default")
    shop.client.wait_deleted([restore_action.Target(shop.client.resource("crd"), "", f"databases.{group}")])

    done = restore(error="backup/incomplete")

    assert done["Service web"][0] == "create" and done["Service web"][1].count("is taken") == 3
    assert done["Database orders"][0] == "fail" and shop.names("secrets") == ["db"]
    define_databases(shop)
    restore()
    assert shop.get("configmaps", "orders")["metadata"]["ownerReferences"][0]["name"] == "orders"


def test_no_claim_gets_an_empty_volume_unasked_and_a_retained_one_is_bound_again(shop, back_up, restore, run):
    retained, forgotten, _ = (bind_claim(shop, *each) for each in (("a", "Retain"), ("b", "Retain"), ("c", "Delete")))
    back_up()
    shop.delete_namespace()
    shop.etcd("del", f"/registry/persistentvolumes/{forgotten}")
    before = own_keys(shop)

    [error] = run(f"backup restore --namespace {shop.name} --yes", "backup/data-loss")["errors"]
    assert error["detail"].startswith("PersistentVolumeClaim c gets an EMPTY volume") and own_keys(shop) == before

    run(error["hint"].removeprefix("sloth "))
    assert [shop.get("pvc", name)["spec"].get("volumeName") for name in "abc"] == [retained, forgotten, None]
    assert shop.client.get("pv", retained)["spec"]["claimRef"] == {"namespace": shop.name, "name": "a"}


def test_a_yes_to_overwriting_accepts_no_loss_of_data(shop, back_up):
    volume = bind_claim(shop, "asked", "Delete")
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "asked", "namespace": shop.name}}
    shop.client.create({**settings, "data": {"day": "1"}})
    back_up()
    for key in (f"persistentvolumeclaims/{shop.name}/asked", f"persistentvolumes/{volume}", f"configmaps/{shop.name}/asked"):
        shop.etcd("del", f"/registry/{key}")
    shop.client.create({**settings, "data": {"day": "2"}})
    for answers, code, day in ((["y", "y"], 2, "2"), (["n", "shop"], 0, "2"), (["y", "y"], 0, "1")):
        screen = run_on_screen(f"backup restore --namespace {shop.name}", answers)
        assert (screen.exit_code, shop.get("configmaps", "asked")["data"]["day"]) == (code, day), screen.text
        assert ("EMPTY" in "".join(screen.questions[1])) == (day == "2")


def test_of_the_claims_that_a_pod_owns_only_an_ephemeral_one_is_left_out(shop, back_up, restore):
    volumes = [
        {"name": "work", "persistentVolumeClaim": {"claimName": "driver-work"}},
        {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": CLAIM}}},
    ]
    pod = shop.create("Pod", "driver", spec={**POD, "volumes": volumes})
    for name in ("driver-work", "driver-scratch"):
        shop.create("PersistentVolumeClaim", name, meta=owned_by(pod), spec=CLAIM)
    back_up()
    shop.delete_namespace()
    restore()
    assert shop.names("pvc") == ["driver-work"]


def test_a_backup_from_after_the_loss_leads_to_the_one_before(shop, back_up, run):
    before = back_up()
    shop.client.delete("secrets", "db", shop.name)
    shop.create("ConfigMap", "injected")
    back_up()
    [warning] = run(f"backup restore --namespace {shop.name} --yes")["warnings"]
    assert warning.endswith(f"sloth backup restore {before} --namespace {shop.name} --dry-run")


def test_no_workload_starts_while_a_claim_is_missing(shop, back_up, restore):
    shop.create("PersistentVolumeClaim", "data", spec=CLAIM)
    shop.create("StatefulSet", "db", "apps/v1", spec=WORKLOAD)
    back_up()
    shop.delete_namespace()
    shop.create("Namespace", shop.name)
    hard = {"persistentvolumeclaims": "0"}
    shop.create("ResourceQuota", "full", spec={"hard": hard})
    shop.client.patch("resourcequotas", "full", {"status": {"hard": hard, "used": hard}}, shop.name, subresource="status")
    done = restore(error="backup/incomplete")
    assert "exceeded quota" in done["PersistentVolumeClaim data"][1]
    assert shop.names("statefulsets") == [] and shop.names("secrets") == ["db"]


def test_refusals_change_nothing(shop, back_up, restore, run, world, monkeypatch):
    back_up()
    shop.client.delete("namespaces", shop.name)
    before = own_keys(shop)
    monkeypatch.setattr(restore_action, "TERMINATION_TIMEOUT", 0.1)
    restore(error="backup/namespace-terminating")
    run("backup restore --namespace kube-system --yes", "backup/system-namespace")
    run("backup restore --namespace '' --yes", "usage/command-line")
    for flags in ("--overwrite", "-n a -n b", "-n a --survivor cp-1"):
        run(f"backup restore {flags} --yes", "usage/not-together")
    run("backup show --namespace a", "usage/not-together")
    world.spec.write_text(world.spec.read_text().replace("protect: false", "protect: true"))
    restore("--overwrite --yes", "usage/protected")
    assert own_keys(shop) == before


def test_a_service_whose_ranges_the_cloud_ignores_is_named_first_and_needs_consent(shop, world, back_up, restore, run):
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}], "loadBalancerSourceRanges": ["198.51.100.0/24"]}
    shop.create("Service", "admin", spec=spec)
    back_up()
    shop.delete_namespace()
    world.state.save(replace(world.state.load(), addons={"hcloud-ccm": "1"}))

    lines = run(f"backup restore --namespace {shop.name} --dry-run")["data"]["lines"]
    assert any("Service admin: allows clients outside its source ranges" in line for line in lines)
    [error] = run(f"backup restore --namespace {shop.name} --yes", "backup/data-loss")["errors"]
    assert error["detail"].startswith("Service admin allows clients outside its source ranges")
    assert own_keys(shop) == {}

    assert restore("--allow-data-loss")["Service admin"][0] == "create"
    assert restore()["Service admin"] == ("keep", "")

"""A restore repeats no work that was done, and gives nothing to an owner that is going."""

import json

import pytest

from sloth.operations.backup.namespace import restore_custom_resource_status, write_objects
from sloth.operations.backup.namespace.build_restore_manifests import RESTORE_VERSION
from tests.namespaces.objects import JOB, POD, WORKLOAD, bind_claim, define_databases, owned_by


def set_status(shop, kind, name, **status):
    shop.client.patch(kind, name, {"status": status}, shop.name, subresource="status", how="merge")


def die(*_):
    raise SystemExit(9)


def lose_database(shop, back_up):
    """Back up a database that is bootstrapped, and delete it. Returns the names of its kind and of its API."""
    group = define_databases(shop, has_status=True)
    shop.create("Database", "orders", f"{group}/v1")
    set_status(shop, f"databases.{group}", "orders", bootstrapped=True)
    back_up()
    shop.delete_namespace()
    return f"databases.{group}", f"{group}/v1"


def read_definition(shop, name):
    definition = shop.client.get("crd", name)
    meta = {key: value for key, value in definition["metadata"].items() if key not in ("resourceVersion", "generation")}
    return meta, definition["spec"], definition["status"]["storedVersions"]


@pytest.mark.parametrize("step", ["", "create_with_status", "_forget_version", "_remove_version", "_remove_marks"])
def test_an_object_never_exists_without_its_status_and_its_definition_ends_as_it_was(
    shop, back_up, restore, sloth, monkeypatch, step
):
    databases, api = lose_database(shop, back_up)
    before = read_definition(shop, databases)
    assert f"  {databases}\n" in sloth("backup", "restore", "--namespace", shop.name, "--dry-run").output
    if step:
        with monkeypatch.context() as patch:
            patch.setattr(write_objects if step == "create_with_status" else restore_custom_resource_status, step, die)
            if step == "create_with_status":  # kill -9 runs no `finally`
                patch.setattr(restore_custom_resource_status, "remove_temporary_versions", die)
            assert sloth("backup", "restore", "--namespace", shop.name, "--yes").exit_code == 9
        assert read_definition(shop, databases) != before

    restore()

    [key] = [key for key in shop.list_keys() if key.endswith(f"/{shop.name}/orders")]
    [stored] = json.loads(shop.etcd("get", key, "-w", "json"))["kvs"]
    first = json.loads(shop.etcd("get", key, f"--rev={stored['create_revision']}", "--print-value-only"))
    assert (first["apiVersion"], first["status"]) == (api, {"bootstrapped": True})
    assert read_definition(shop, databases) == before
    assert RESTORE_VERSION not in str(shop.get(databases, "orders"))
    shop.client.apply({"apiVersion": api, "kind": "Database", "metadata": {"name": "orders"}, "spec": {"size": 2}}, shop.name)


def test_a_kind_with_a_conversion_webhook_needs_consent(shop, back_up, restore, sloth, monkeypatch):
    databases, _ = lose_database(shop, back_up)
    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": {"url": "https://127.0.0.1:1"}}
    shop.client.patch("crd", databases, {"spec": {"conversion": {"strategy": "Webhook", "webhook": webhook}}})
    before = shop.client.get("crd", databases)
    restore(error="backup/data-loss")
    assert shop.names(databases) == []
    with monkeypatch.context() as patch:
        patch.setattr(write_objects, "_write_status", die)
        assert sloth("backup", "restore", "--namespace", shop.name, "--allow-data-loss").exit_code == 9
    restore()
    assert shop.get(databases, "orders")["status"] == {"bootstrapped": True}
    assert shop.client.get("crd", databases) == before


@pytest.mark.parametrize("field", ["status", "spec"])
def test_an_object_that_its_schema_refuses_is_not_created(shop, back_up, restore, field):
    databases, _ = lose_database(shop, back_up)
    schema = {"type": "object", "required": [field], "properties": {field: {"type": "object", "required": ["size"]}}}
    shop.client.patch("crd", databases, [{"op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema", "value": schema}])
    assert "Required value" in restore(error="backup/incomplete")["Database orders"][1]
    assert shop.names(databases) == [] and RESTORE_VERSION not in str(shop.client.get("crd", databases))


def test_no_work_is_repeated(shop, back_up, restore, sloth):
    group = define_databases(shop, has_status=True)
    databases = f"databases.{group}"
    shop.create("ConfigMap", "orders", meta=owned_by(shop.create("Database", "orders", f"{group}/v1")))
    set_status(shop, databases, "orders", bootstrapped=True, observedGeneration=7)
    shop.create("Database", "import", f"{group}/v1")
    set_status(shop, databases, "import", conditions=[{"type": "Complete", "status": "True"}])
    shop.create("Pod", "migration", spec={**POD, "restartPolicy": "Never"})
    shop.create("Pod", "pinned", spec={**POD, "nodeName": "work-1", "volumes": [{"name": "a", "hostPath": {"path": "/a"}}]})
    nightly = shop.create("CronJob", "nightly", "batch/v1", spec={"schedule": "@daily", "jobTemplate": {"spec": JOB}})
    shop.create("Job", "nightly-1", "batch/v1", meta=owned_by(nightly), spec=JOB)
    canary = {**WORKLOAD, "replicas": 3, "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 2}}}
    shop.create("StatefulSet", "db", "apps/v1", spec=canary)
    set_status(shop, "statefulsets", "db", currentRevision="db-1", updateRevision="db-2")
    bind_claim(shop, "data", "Retain")
    back_up()
    shop.delete_namespace()
    assert "--replicas 3" in sloth("backup", "restore", "--namespace", shop.name, "--yes").output
    done = restore()

    assert shop.names(databases) == ["orders"] and shop.get(databases, "orders")["status"] == {"bootstrapped": True}
    assert shop.names("pods") == ["pinned"] and shop.get("pods", "pinned")["spec"]["nodeName"] == "work-1"
    assert "not repeated" in done["Job nightly-1"][1]
    assert shop.get("statefulsets", "db")["spec"]["replicas"] == 0


def test_an_owner_that_is_being_deleted_gets_nothing(shop, back_up, restore):
    owner = shop.create("ConfigMap", "owner", meta={"finalizers": ["example.com/hold"]})
    shop.create("Secret", "owned", meta=owned_by(owner))
    back_up()
    shop.client.delete("secrets", "owned", shop.name)
    shop.client.delete("configmaps", "owner", shop.name)
    restore(error="backup/incomplete")
    assert "ownerReferences" not in shop.get("secrets", "owned")["metadata"]

    shop.client.patch("configmaps", "owner", {"metadata": {"finalizers": None}}, shop.name)
    restore()
    assert shop.get("secrets", "owned")["metadata"]["ownerReferences"][0]["uid"] == shop.get("cm", "owner")["metadata"]["uid"]

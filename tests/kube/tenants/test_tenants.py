"""`sloth tenants` against the fake and the real API server: set up twice, changed, listed, deleted."""

import secrets

import pytest

from sloth.errors import ConfigError, KubernetesError, UsageError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube import ApiError
from sloth.model.common_command_options import Options
from sloth.operations.addons.actions import show_addon
from sloth.operations.tenants import read_compare_and_delete, storage_class_templates
from sloth.operations.tenants.actions import create_tenant, delete_tenant, list_tenants, show_storage_templates, show_tenant
from sloth.security.find_excessive_rbac import check_rbac

COVERS = ("sloth/security/find_excessive_rbac.py",)


@pytest.fixture
def shop(server, monkeypatch):
    """A name of the test's own; the commands use either server."""
    monkeypatch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda options: server.connection)
    return f"shop-{secrets.token_hex(3)}"


def create(name, file=None, remove=(), **flags):
    return create_tenant(Options(), name, file, flags, yes=True, removals=remove).data["changes"]


def test_a_tenant_is_created_once_and_then_changed(shop, client, tmp_path):
    file = tmp_path / "shop.yaml"
    file.write_text("cpu: 8\ndevelopers: ['group:shop']\ninternet: true\n")
    kinds = [each["kind"] for each in create(shop, file)]
    assert kinds.count("Role") == 3
    assert kinds.count("RoleBinding") == 1
    assert kinds.count("NetworkPolicy") == 4
    assert create(shop, file) == []
    [change] = create(shop, file, cpu="6")
    assert (change["kind"], change["fields"]) == (
        "ResourceQuota", [{"path": "spec.hard.requests.cpu", "before": "8", "after": "6"}]
    )  # fmt: skip
    file.write_text("cpu: 6\n")
    gone = {(each["action"], each["name"]) for each in create(shop, file) if each["action"] == "delete"}
    assert gone == {("delete", "developers"), ("delete", "allow-internet")}


def test_flags_change_only_what_they_name(shop, tmp_path):
    settings = {
        "cpu": 0.5, "memory": "1.5Gi", "storage": "1Ti", "pods": 1000, "loadBalancers": 2, "podSecurity": "restricted",
        "container": {"cpu": "50m", "memory": "64Mi"}, "viewers": ["group:All Staff"], "developers": ["ana"],
        "operators": ["olga"], "domains": [f"{shop}.test"], "allowFrom": ["default"], "ingress": True, "internet": True,
    }  # fmt: skip
    file = tmp_path / "shop.yaml"
    file.write_text(yaml_text(settings))
    create(shop, file)
    assert create(shop) == []
    assert [each["name"] for each in create(shop, developers=["bob"])] == ["developers"]
    assert [(each["action"], each["name"]) for each in create(shop, internet=False)] == [("delete", "allow-internet")]
    create(shop, viewers=["ana"], domains=[f"www.{shop}.test"])
    shown = show_tenant(Options(), shop).data
    assert (shown["viewers"], shown["developers"], shown["operators"]) == (["group:All Staff", "ana"], ["bob"], ["olga"])
    assert shown["domains"] == [f"{shop}.test", f"www.{shop}.test"]


def test_members_and_settings_are_removed_by_name(shop):
    create(shop, developers=["ana", "CN=bob"], domains=[f"{shop}.test"], pods=3)
    for mistyped in ("developers=anna", "developer=ana", "viewers=ana", "pods=3", "member"):
        with pytest.raises(UsageError, match="to remove"):
            create(shop, remove=[mistyped])
    create(shop, remove=["developers=CN=bob", f"domains={shop}.test", "pods"])
    shown = show_tenant(Options(), shop).data
    assert (shown["developers"], shown["domains"], shown["quota"]["pods"]["hard"]) == (["ana"], [], "50")
    create(shop, remove=["domains", "developers"], developers=["carl"])
    shown = show_tenant(Options(), shop).data
    assert (shown["developers"], shown["domains"]) == (["carl"], None)


def test_tenants_are_listed_and_shown(shop):
    create(shop, developers=["ann@example.com", "group:shop"], allowFrom=["traefik"])
    rows = {row["name"]: row for row in list_tenants(Options()).data["tenants"]}
    assert rows[shop]["quota"]["requests.memory"]["hard"] == "8Gi"
    shown = show_tenant(Options(), shop).data
    assert shown["developers"] == ["ann@example.com", "group:shop"]
    assert shown["viewers"] == []
    assert shown["networkPolicies"] == ["allow-dns", "allow-from", "allow-inside", "default-deny"]


def test_a_namespace_of_others_is_not_taken_over_unless_it_is_labelled(shop, client):
    client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": shop}})
    with pytest.raises(KubernetesError) as caught:
        create(shop)
    assert caught.value.code == "tenants/taken"
    with pytest.raises(UsageError) as caught:
        delete_tenant(Options(), shop, yes=True)
    assert caught.value.code == "tenants/unknown"
    client.patch("namespaces", shop, {"metadata": {"labels": {"sloth.dev/tenant": shop}}})
    assert create(shop)


def test_what_a_deletion_loses_is_counted(shop, client):
    create(shop)
    assert read_compare_and_delete.count_objects_to_delete(client, shop) == []
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    client.create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": claim}, shop)
    client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}}, shop)
    assert {row["kind"]: row["names"] for row in read_compare_and_delete.count_objects_to_delete(client, shop)} == {
        "PersistentVolumeClaim": ["data"], "ConfigMap": ["settings"],
    }  # fmt: skip


def test_the_question_names_data_that_has_an_owner_or_the_tenants_label(shop, client):
    create(shop)
    owner = client.create({"metadata": {"name": "owner"}}, shop, kind="configmaps")
    reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["metadata"]["uid"]}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    for meta in ({"name": "owned", "ownerReferences": [reference]}, {"name": "labelled", "labels": {"sloth.dev/tenant": shop}}):
        client.create({"metadata": meta, "spec": claim}, shop, kind="pvc")
    with pytest.raises(UsageError) as caught:
        delete_tenant(Options(), shop, yes=False)
    assert f"{shop}/owned" in caught.value.detail and f"{shop}/labelled" in caught.value.detail


def test_a_scan_reports_only_wildcards_that_somebody_added(shop, client):
    create(shop)
    roles = client.list("roles", shop)
    assert list(check_rbac(roles, [])) == []
    roles[0]["rules"].append({"apiGroups": [""], "resources": ["*"], "verbs": ["get"]})
    assert [finding.detail for finding in check_rbac(roles, [])] == ["get on * in core; bound to nobody"]


def test_a_tenant_is_deleted_with_its_set(fake, fake_client, monkeypatch):
    monkeypatch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda options: fake.connection)
    create("shop")
    with pytest.raises(UsageError) as caught:
        delete_tenant(Options(), "shop", yes=False)
    assert caught.value.code == "usage/no-terminal"
    delete_tenant(Options(), "shop", yes=True)
    with pytest.raises(ApiError):
        fake_client.get("namespaces", "shop")
    assert fake_client.list("configmaps", "kube-system") == []


def test_a_change_is_confirmed(shop):
    create_tenant(Options(), shop, None, {}, yes=False)
    with pytest.raises(UsageError) as caught:
        create_tenant(Options(), shop, None, {"pods": 3}, yes=False)
    assert caught.value.code == "usage/no-terminal"
    assert "pods: 50 -> 3" in caught.value.detail


def test_storage_class_templates_are_accepted(client):
    for each in storage_class_templates.list_templates():
        text = show_storage_templates(Options(), each["name"]).text
        assert [change.action for change in client.manifests.plan(text).changes] == ["create"]
        assert each["summary"]
    with pytest.raises(UsageError) as caught:
        show_storage_templates(Options(), "none")
    assert caught.value.code == "tenants/template"


@pytest.mark.parametrize("name", ["default", "kube-system", "sloth-credentials", "Shop", "-a", "a" * 64, "a\n"])
def test_names_that_no_tenant_can_have(name):
    with pytest.raises(UsageError) as caught:
        create(name)
    assert caught.value.code == "tenants/name"


def test_a_wrong_file_is_explained_with_all_its_lines(tmp_path):
    file = tmp_path / "shop.yaml"
    file.write_text(yaml_text({"cpus": 4, "memory": "lots", "developers": ["group:"], "pods": -1}))
    with pytest.raises(ConfigError) as caught:
        create("shop", file)
    assert sorted(each.where.rpartition(":")[0].removeprefix(f"{file}:") for each in caught.value.problems) == [
        "1",
        "2",
        "4",
        "5",
    ]
    with pytest.raises(ConfigError) as caught:
        create("shop", cpu="many")
    assert "the command line" in caught.value.where


def test_member_names_may_have_blanks(shop):
    create(shop, developers=["group:Shop Developers", "CN=Ann Lee,O=shop"])
    assert show_tenant(Options(), shop).data["developers"] == ["group:Shop Developers", "CN=Ann Lee,O=shop"]


@pytest.mark.parametrize("member", ["group:", "group: shop", " ann", ""])
def test_member_without_a_proper_name_is_refused(member):
    with pytest.raises(ConfigError):
        create("shop", developers=[member])


@pytest.mark.parametrize(
    ("flags", "hint"),
    [({"storage": 100}, "100Gi"), ({"container": {"memory": "512m"}}, "512Mi"), ({"cpu": "500M"}, "500m")],
)
def test_amount_with_the_wrong_unit_is_refused(flags, hint):
    with pytest.raises(ConfigError) as refused:
        create("shop", **flags)
    assert refused.value.code == "config/amount" and hint in refused.value.hint


def test_ingress_admits_the_pods_of_the_addon(shop, client, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)  # `show_addon` would read a spec in the working directory
    objects = show_addon(Options(), "traefik", manifests=True).data["objects"]
    [proxy] = [each for each in objects if each["kind"] == "DaemonSet"]
    outcome = create_tenant(Options(), shop, None, {"ingress": True, "allowFrom": ["traefik", "default"]}, yes=True)
    assert [warning.split(";")[0] for warning in outcome.warnings] == ["allowFrom: namespace traefik not found"]
    peer = client.get("networkpolicies", "allow-ingress", shop)["spec"]["ingress"][0]["from"][0]
    [label] = peer["podSelector"]["matchExpressions"]
    assert list(peer["namespaceSelector"]["matchLabels"].values()) == [proxy["metadata"]["namespace"]]
    assert proxy["spec"]["template"]["metadata"]["labels"][label["key"]] in label["values"]

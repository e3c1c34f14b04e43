"""sloth deletes the replicas of a database only when their data is elsewhere. A real API server has the objects."""

import secrets
from types import SimpleNamespace

import pytest

from sloth.addon_manager.render_manifest_templates import DATABASE
from sloth.applications.application import Application
from sloth.applications.issue_and_revoke_access_tokens import issue_token
from sloth.applications.postgres import CLUSTERS, REPLICATED_OWNER, create_password, find_database_server, render_database
from sloth.applications.rollback import with_present_database
from sloth.applications.switch_database_replication import Replicas
from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.model.replicated_volumes import COPY_OF

COVERS = (
    "sloth/applications/switch_database_replication.py",
    "sloth/applications/issue_and_revoke_access_tokens.py",
    "sloth/applications/rollback.py",
)
pytestmark = pytest.mark.kube
GROUP = "postgresql.cnpg.io"
SINGLE = find_database_server(render_database("db", "", {}, {}))
# A part of pkg/specs/roles.go in CloudNativePG 1.31.
OPERATOR_RULES = [
    {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get", "watch"], "resourceNames": ["db-admin"]},
    {"apiGroups": [GROUP], "resources": ["clusters"], "verbs": ["get", "list", "watch"], "resourceNames": ["db"]},
    {"apiGroups": [GROUP], "resources": ["clusters/status", "databases"], "verbs": ["get", "patch", "update", "watch"]},
    {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["get", "update"]},
]


def define_kind(client, kind):
    plural, schema = f"{kind.lower()}s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    spec = {"group": GROUP, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]}
    about = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    client.apply({**about, "metadata": {"name": f"{plural}.{GROUP}"}, "spec": spec}, force=True)
    client.wait("customresourcedefinitions", f"{plural}.{GROUP}")


class Database:
    """A database with replicas. `failing` lists the verbs of replicated.sh that fail, and `calls` those that ran."""

    def __init__(self, client, monkeypatch):
        self.client, self.namespace = client, f"db-{secrets.token_hex(3)}"
        self.calls, self.failing = [], set()
        client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.namespace}})
        for kind in ("Cluster", "ImageCatalog"):
            define_kind(client, kind)
        for item in render_database("db", self.namespace, {"replicas": 3}, {}):
            client.create(item)
        create_password("db", self.namespace, client, {}, REPLICATED_OWNER)
        client.patch(CLUSTERS, "db", {"status": {"currentPrimary": "db-1"}}, self.namespace)
        self.uid = self.find_uid()
        self.add_pod("db-0", {COPY_OF: "db"})
        monkeypatch.setattr(Client, "exec", self._exec)
        self.replicas = Replicas(client, self.namespace, "db", lambda _: None, 5)

    def add_pod(self, name, labels):
        spec = {"containers": [{"name": "postgres", "image": "postgres"}], "automountServiceAccountToken": False}
        self.client.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}}, self.namespace)
        self.client.create({"metadata": {"name": name, "labels": labels}, "spec": spec}, self.namespace, kind="pods")
        container = {"name": "postgres", "state": {"running": {}}, "ready": True, "restartCount": 0, "image": "", "imageID": ""}
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [container]}
        self.client.patch("pods", name, {"status": status}, self.namespace, subresource="status", how="strategic")

    def _exec(self, _pod, command, *_, **__):
        self.calls.append(" ".join(command[2:]).strip())
        return SimpleNamespace(code=int(command[2] in self.failing), stdout=b"", stderr=b"sloth: the disk is full")

    def find_uid(self):
        return next((item["metadata"]["uid"] for item in self.client.list(CLUSTERS, self.namespace)), "")

    def go_to_one_server(self, await_server=lambda: None):
        self.replicas.deploy(SINGLE, lambda: self.calls.append("apply"), await_server)

    def read_user(self):
        return self.client.get("secrets", "db", self.namespace)["data"]["user"]


@pytest.fixture(scope="module", autouse=True)
def delete_kinds(real_server):
    """Other tests on this server may define the operator's real kinds."""
    yield
    with Client(real_server.connection) as client:
        names = [item["metadata"]["name"] for item in client.list("customresourcedefinitions") if item["spec"]["group"] == GROUP]
        for name in names:
            client.delete("customresourcedefinitions", name)
        client.wait("customresourcedefinitions", names, until="delete")


@pytest.fixture
def database(admin, monkeypatch):
    return Database(admin, monkeypatch)


def test_replicas_are_deleted_after_the_single_server_is_ready_and_a_failure_can_be_resumed(database):
    replicated_user = database.read_user()

    def crash():
        raise KubernetesError("addons/not-ready", "db crashes", hint="")

    with pytest.raises(KubernetesError, match="crashes"):
        database.go_to_one_server(crash)
    assert (database.calls, database.find_uid(), database.read_user()) == (["take-back", "apply"], database.uid, replicated_user)
    database.client.delete("pods", "db-0", database.namespace)
    database.go_to_one_server()
    assert not database.find_uid() and database.read_user() != replicated_user


@pytest.mark.parametrize("fault", ["copy fails", "pod is missing", "foreign cluster"])
def test_nothing_changes_without_a_copy_of_the_data(database, fault):
    if fault == "copy fails":
        database.failing.add("take-back")
    elif fault == "pod is missing":
        database.client.delete("pods", "db-0", database.namespace)
    else:
        database.client.patch(CLUSTERS, "db", {"metadata": {"labels": {DATABASE: None}}}, database.namespace)
    for _ in range(2):
        with pytest.raises(KubernetesError) as caught:
            database.go_to_one_server()
    assert caught.value.code == ("addons/installed-by-others" if fault == "foreign cluster" else "addons/postgres-replicas")
    assert "apply" not in database.calls and database.find_uid() == database.uid


@pytest.mark.parametrize("extensions", [[], ["pg_stat_statements"]])
def test_operator_gets_the_setting_without_which_it_drops_a_listed_extension(extensions):
    cluster = render_database("db", "shop", {"replicas": 3, "extensions": extensions}, {})[-1]
    assert ("pg_stat_statements.track" in cluster["spec"]["postgresql"]["parameters"]) == bool(extensions)


@pytest.mark.parametrize(("then", "now"), [(1, 3), (3, 1), (3, 3)])
def test_rollback_keeps_the_present_number_of_servers(then, now):
    site = {"kind": "Deployment", "metadata": {"name": "shop"}}
    earlier = render_database("db", "shop", {"replicas": then, "version": "18.1"}, {})
    present = render_database("db", "shop", {"replicas": now, "version": "18.2"}, {})
    assert with_present_database([*earlier, site], present) == [*(earlier if then == now else present), site]


def test_database_is_not_stopped_for_servers_that_could_not_reach_the_api_server(database, monkeypatch):
    client, namespace = database.client, database.namespace
    server = client.get("statefulsets", "db", namespace)
    client.delete(CLUSTERS, "db", namespace)
    monkeypatch.setattr(Replicas, "_replicate", lambda *_: database.calls.append("replicate"))
    denial = {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}
    client.create({"metadata": {"name": "default-deny"}, "spec": denial}, namespace, kind="networkpolicies")
    with pytest.raises(KubernetesError, match="blocks the API server"):
        database.replicas.deploy(server, list, list)
    assert not database.calls
    allowance = {"podSelector": {"matchLabels": {COPY_OF: "db"}}, "egress": [{"ports": [{"port": 6443}]}]}
    client.create({"metadata": {"name": "api"}, "spec": allowance}, namespace, kind="networkpolicies")
    database.replicas.deploy(server, list, list)
    assert database.calls == ["replicate"]


def test_replicas_are_rebuilt_only_from_a_volume_with_data(database):
    database.failing.add("renew")
    database.replicas.rebuild()
    assert database.find_uid() == database.uid
    database.failing.clear()
    database.replicas.rebuild()
    assert database.find_uid() not in ("", database.uid)


def test_restore_after_a_loss_leaves_working_replicas_their_newer_data(database, monkeypatch):
    labels = {"cnpg.io/cluster": "db", "cnpg.io/podRole": "instance", "cnpg.io/instanceRole": "primary"}
    database.add_pod("db-1", labels)
    monkeypatch.setattr(Replicas, "await_hand_over", lambda _: None)
    database.replicas.finish_restore(overwrites=False)
    assert (database.calls, database.find_uid()) == (["renew new"], database.uid)


@pytest.mark.parametrize(
    "further",
    [
        None,
        {"apiGroups": [GROUP], "resources": ["clusters"], "verbs": ["patch"]},
        {"apiGroups": [GROUP], "resources": ["*"], "verbs": ["create"]},
        {"apiGroups": [""], "resources": ["services"], "verbs": ["create"]},
        {"apiGroups": [""], "resources": ["secrets"], "verbs": ["watch"]},
    ],
)
def test_credential_is_issued_beside_the_operators_role_but_no_wider_one(database, further):
    client, namespace = database.client, database.namespace
    client.create({"metadata": {"name": "db"}, "rules": [*OPERATOR_RULES, *filter(None, [further])]}, namespace, kind="roles")
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "db"}
    binding = {"metadata": {"name": "db"}, "roleRef": role, "subjects": [{"kind": "ServiceAccount", "name": "db"}]}
    client.create(binding, namespace, kind="rolebindings")
    app = Application(name=namespace, namespace=namespace)
    if further:
        with pytest.raises(KubernetesError, match="could reach other namespaces"):
            issue_token(app, "ci", 600, client)
    else:
        assert issue_token(app, "ci", 600, client)[0]

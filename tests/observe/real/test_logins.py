"""Logins from the real signer, used by the real kubectl."""

import base64
import json
import shlex
import shutil
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from sloth.kube import Client
from sloth.operations.logins import request_client_certificate
from tests.e2e.cluster import eventually


@pytest.fixture
def log_in(cluster, sloth, tmp_path):
    """`log_in(OPTIONS…)`: the file, and what sloth said."""

    def run(*words):
        done = sloth("kubeconfig", *words)
        assert done.exit_code == 0, done.output
        (tmp_path / "login").write_text(done.stdout)
        return tmp_path / "login", done.stderr

    return run


def who(server, file, *words):
    done = server.kubectl(file, *words, "auth", "whoami", "-o", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)["status"]["userInfo"]


def test_login_is_that_user_and_gets_rights_by_the_suggested_command(server, log_in, sloth, admin):
    rules = [{"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}]
    admin.patch("clusterroles", "view", {"rules": rules})  # no controller aggregates it here
    file, said = log_in("--user", "ana", "--group", "shop", "--group", "ops", "--ttl", "8h")
    user = who(server, file)
    assert (user["username"], set(user["groups"])) == ("ana", {"shop", "ops", "system:authenticated"})
    assert "cannot be revoked" in said
    assert "Forbidden" in server.kubectl(file, "get", "pods").stderr
    [command] = [line for line in said.splitlines() if line.startswith("  sloth ")]
    assert sloth(*shlex.split(command)[1:]).exit_code == 0

    def lists():
        assert server.kubectl(file, "get", "pods").returncode == 0

    eventually(lists)
    assert "ClusterRole view in the namespace default, as user ana" in log_in("--user", "ana")[1]


def test_login_is_in_both_logs_and_its_key_in_none(server, cluster, envelope, tmp_path):
    before = datetime.now(UTC)
    made = envelope("kubeconfig", "--user", "Bo Ünal", "--group", "night", "--ttl", "20m")[1]["data"]
    ends = datetime.fromisoformat(made["expires"]) - timedelta(minutes=20)
    assert before - timedelta(minutes=5, seconds=1) <= ends <= datetime.now(UTC)
    [entry] = envelope("audit", "show", "--user", "Bo Ünal")[1]["data"]["calls"]
    assert (entry["kind"], entry["cluster"], entry["login"]["groups"]) == ("logins.sloth.dev", "demo", ["night"])
    assert entry["result"] == {"ok": True, "word": "ok", "expires": made["expires"], "credential": made["credential"]}
    assert envelope("audit", "verify")[0] == 0
    (tmp_path / "login").write_text(made["kubeconfig"])
    assert who(server, tmp_path / "login")["extra"]["authentication.kubernetes.io/credential-id"] == [made["credential"]]
    assert entry["login"]["request"].startswith("sloth-login-bo-nal-")
    key = yaml.safe_load(made["kubeconfig"])["users"][0]["user"]["client-key-data"]
    kept = b"".join(path.read_bytes() for path in (cluster.directory / "data").rglob("*") if path.is_file())
    assert key.encode() not in kept
    assert base64.b64decode(key).splitlines()[1] not in kept


def test_group_alone_gets_a_user_of_its_own(server, log_in):
    first, second = (who(server, log_in("--group", "shop")[0]) for _ in range(2))
    assert first["username"] != second["username"]
    assert "shop" in first["groups"]


def test_member_of_a_tenant_works_in_its_namespace(server, log_in, sloth, envelope):
    assert sloth("tenants", "create", "store", "--developer", "group:sales").exit_code == 0
    file, said = log_in("--user", "cy", "--group", "sales", "--tenant", "store")
    assert "Role developer in the namespace store, as group sales" in said

    def creates():
        assert server.kubectl(file, "create", "configmap", "mine").returncode == 0

    eventually(creates)
    assert "Forbidden" in server.kubectl(file, "get", "secrets", "-n", "kube-system").stderr
    for tenant, code in (("store", "kubeconfig/not-a-member"), ("default", "tenants/unknown")):
        assert envelope("kubeconfig", "--user", "cy", "--tenant", tenant)[1]["errors"][0]["code"] == code
    assert len(envelope("audit", "show", "--kind", "logins.sloth.dev")[1]["data"]["calls"]) == 1


def test_merge_keeps_the_administrator(server, cluster, sloth):
    config = cluster.directory / "home/.kube/config"
    assert sloth("kubeconfig", "--merge").exit_code == 0
    before = yaml.safe_load(config.read_text())
    for _ in range(2):
        assert sloth("kubeconfig", "--merge", "--user", "demo-admin").exit_code == 0
    after = yaml.safe_load(config.read_text())
    assert [after["clusters"], after["users"][:-1], after["contexts"][:-1]] == [
        before[x] for x in ("clusters", "users", "contexts")
    ]
    assert who(server, config)["username"] == "demo-admin"
    assert who(server, config, "--context", "demo")["username"] == "admin"


def test_nothing_is_issued_without_the_audit_log(cluster, admin, envelope):
    shutil.rmtree(cluster.directory / "data/audit")
    (cluster.directory / "data/audit").write_text("no folder")
    code, document = envelope("kubeconfig", "--user", "unlogged")
    assert (code, document["errors"][0]["code"]) == (16, "kube/audit-not-written")
    assert not [each for each in admin.list("certificatesigningrequests") if "unlogged" in each["metadata"]["name"]]


@pytest.mark.parametrize(
    ("change", "said"),
    [({"signerName": "example.com/nobody"}, "did not sign it"), ({"expirationSeconds": None}, "ignored the time limit")],
)
def test_certificate_that_is_missing_or_too_long_is_not_handed_out(cluster, envelope, monkeypatch, change, said):
    create = Client.create
    monkeypatch.setattr(Client, "create", lambda self, item: create(self, {**item, "spec": {**item["spec"], **change}}))
    if "signerName" in change:
        monkeypatch.setattr(request_client_certificate, "SIGNER_TIMEOUT", 0.4)
    code, document = envelope("kubeconfig", "--user", "dee")
    assert (code, document["errors"][0]["code"]) == (15, "kubeconfig/not-signed")
    assert said in document["errors"][0]["detail"]
    assert envelope("audit", "show", "--user", "dee")[1]["data"]["calls"][0]["result"]["word"] == "kubeconfig/not-signed"


def test_kubectl_runs_the_oidc_plugin_and_uses_its_token(server, cluster, log_in, sloth, tmp_path):
    """In place of kubelogin, a script answers as a credential plugin does."""
    oidc = "  access: {oidc: {issuer: 'https://127.0.0.1:1', clientId: sloth, scopes: [email, roles]}}\n"
    cluster.spec.write_text(cluster.spec.read_text() + oidc)
    record = cluster.state.load()
    cluster.state.save(replace(record, document=yaml.safe_load(cluster.spec.read_text())))
    credential = {"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": server.token}}
    (tmp_path / "kubectl").symlink_to(server.tool)
    plugin = tmp_path / "kubectl-oidc_login"
    plugin.write_text(f"#!/bin/sh\necho \"$@\" >{tmp_path}/arguments\necho '{json.dumps(credential)}'\n")
    plugin.chmod(0o755)
    file, _ = log_in("--oidc")
    assert server.token not in file.read_text()
    assert server.kubectl(file, "get", "namespaces", path=f"{tmp_path}:/usr/bin:/bin").returncode == 0
    assert (tmp_path / "arguments").read_text().split() == [
        "get-token",
        "--oidc-issuer-url=https://127.0.0.1:1",
        "--oidc-client-id=sloth",
        "--oidc-extra-scope=email",
        "--oidc-extra-scope=roles",
    ]

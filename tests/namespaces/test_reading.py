"""Backups are read by a real etcd and API server, which can be reached by nobody else, reach nobody, and leave nothing."""

import base64
import hashlib
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from sloth import registry
from sloth.backup.read_ca_and_key_digests import PUBLISHED_AUTHORITIES, read_snapshot_key_entries
from sloth.k3s_family.distribution import K3sFamily
from sloth.operations.backup.snapshot import fetch_etcd_and_apiserver, run_reader_script
from sloth.operations.backup.snapshot.read_kubernetes_objects import Snapshot
from tests.kube.workloads.conftest import eventually
from tests.mirrored import newest
from tests.namespaces.conftest import PASSWORD, encode
from tests.namespaces.objects import WORKLOAD, define_databases
from tests.unit.commands.restore_flow import Saving


def list_readers(folder):
    """Return the command line of each process that works below the folder, by its id."""
    found = {}
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if str((process / "cwd").readlink()).startswith(f"{folder}/reading."):
                found[int(process.name)] = (process / "cmdline").read_text().split("\0")
        except OSError:
            continue
    return found


def take_programs_from_mirror(shop, monkeypatch):
    def find(name):
        member = f"usr/local/bin/{name}" if name in ("etcd", "kube-apiserver") else ""
        return fetch_etcd_and_apiserver.Program(name, newest(name, shop.kube.mirror), member)

    monkeypatch.setattr(run_reader_script, "fetch_programs", lambda _context, _manifest, names, _architecture: map(find, names))


def test_the_newest_backup_with_contents_brings_the_namespace_back_and_nothing_else_changes(shop, run):
    shop.create("Deployment", "web", "apps/v1", spec=WORKLOAD)
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"}
    subject = {"kind": "ServiceAccount", "name": "default", "namespace": shop.name}
    shop.create("ClusterRoleBinding", shop.name, "rbac.authorization.k8s.io/v1", roleRef=role, subjects=[subject])
    good = shop.back_up()
    shop.client.delete("namespaces", shop.name)
    terminating = shop.back_up()
    shop.delete_namespace()
    shop.client.delete("clusterrolebindings", shop.name)
    without = shop.back_up()
    before = shop.list_keys()

    data = run(f"backup restore --namespace {shop.name} --yes")["data"]

    assert data["from"] == good
    assert data["passed_over"] == [
        f"{without} does not have the namespace",
        f"{terminating} was made while the namespace was being deleted",
    ]
    assert shop.get("secrets", "db")["data"] == {"password": encode(PASSWORD)}
    assert data["missing"] == [{"kind": "ClusterRoleBinding", "name": shop.name}]
    changed = {key for key, revision in shop.list_keys().items() if before.get(key) != revision and "leases/" not in key}
    own = {f"namespaces/{shop.name}", f"secrets/{shop.name}/db", f"deployments/{shop.name}/web"}
    assert changed == {f"/registry/{key}" for key in own}
    assert list_readers(shop.reading) == {} and list(shop.reading.iterdir()) == []


def test_a_secret_that_cannot_be_decrypted_is_named_and_holds_the_workloads(shop, run):
    shop.create("Deployment", "web", "apps/v1", spec=WORKLOAD)
    shop.etcd("put", f"/registry/secrets/{shop.name}/lost", "k8s:enc:secretbox:v1:dropped:" + "x" * 64)
    shop.back_up()
    shop.delete_namespace()
    data = run(f"backup restore --namespace {shop.name} --yes", "backup/incomplete")["data"]
    assert [each["object"] for each in data["unreadable"]] == [f"secrets {shop.name}/lost"]
    assert shop.names("secrets") == ["db"] and shop.names("deployments") == []


def test_a_namespace_that_no_backup_has_is_refused(shop, run):
    shop.back_up()
    run("backup restore --namespace absent --yes", "backup/no-objects")
    run("backup show --objects --namespace absent", "backup/no-objects")


def test_every_stored_object_is_printed_without_secrets_or_named_and_no_webhook_is_called(shop, run, monkeypatch):
    applied = {"kubectl.kubernetes.io/last-applied-configuration": f'{{"data":{{"x":"{encode(PASSWORD)}"}},"kind":"Secret"}}'}
    shop.create("Secret", "applied", meta={"annotations": applied}, data={"x": encode(PASSWORD)})
    group = define_databases(shop, ("v1", "v2"))
    shop.create("Database", "old", f"{group}/v1")
    definition = shop.client.get("crd", f"databases.{group}")
    for version in definition["spec"]["versions"]:
        version["storage"] = not version["storage"]
    shop.client.patch("crd", f"databases.{group}", {"spec": definition["spec"]}, how="merge")

    def store_new():
        shop.client.apply({"apiVersion": f"{group}/v2", "kind": "Database", "metadata": {"name": "new"}}, shop.name)
        return f"{group}/v2" in shop.etcd("get", f"/registry/{group}/databases/{shop.name}/new")

    eventually(store_new)
    refusals = []
    read = Snapshot.read

    def probe_and_read(self, keys):
        contents = read(self, keys)
        [flags] = [" ".join(words) for words in list_readers(shop.reading).values() if "kube-apiserver" in words[0]]
        assert "--bind-address=127.0.0.1" in flags
        url = f"https://127.0.0.1:{re.search(r'--secure-port=([0-9]+)', flags)[1]}/api/v1/secrets"
        with pytest.raises(urllib.error.HTTPError) as refusal:
            urllib.request.urlopen(url, context=ssl._create_unverified_context())
        refusals.append(refusal.value.code)
        refusal.value.close()
        return contents

    monkeypatch.setattr(Snapshot, "read", probe_and_read)
    with socket.create_server(("127.0.0.1", 0)) as webhook:
        hook = {"conversionReviewVersions": ["v1"], "clientConfig": {"url": f"https://127.0.0.1:{webhook.getsockname()[1]}"}}
        shop.client.patch("crd", f"databases.{group}", {"spec": {"conversion": {"strategy": "Webhook", "webhook": hook}}})
        shop.back_up()
        document = run("backup show --objects", "backup/unreadable-objects")
        webhook.setblocking(False)
        with pytest.raises(BlockingIOError):
            webhook.accept()

    assert refusals == [401]
    [unreadable] = document["data"]["unreadable"]
    assert unreadable["object"] == f"databases.{group} {shop.name}/old" and "conversion webhook" in unreadable["reason"]
    printed = {(item["kind"], item["metadata"]["name"]) for item in document["data"]["objects"]}
    assert {("Database", "new"), ("Secret", "applied"), ("Node", "cp-1"), ("Service", "kubernetes")} <= printed
    assert encode(PASSWORD) not in str(document)


def test_without_a_cluster_this_machine_prints_a_secret_with_the_backups_own_key(shop, world, sloth, monkeypatch, tmp_path):
    name = shop.back_up()
    keys_file = shop.kube.folder / "encryption"
    keys = keys_file.read_text()
    world.state.save(world.state.load().with_nodes({node: {"joined": False} for node in world.living()}))

    take_programs_from_mirror(shop, monkeypatch)
    keys_file.write_text("rotated")
    try:
        done = sloth("backup", "show", name, "--objects", "-n", shop.name, "--kind", "secret", "--name", "d*", "--show-secrets")
    finally:
        keys_file.write_text(keys)
    assert done.exit_code == 0 and "error" not in done.stderr, done.output
    secret = yaml.safe_load(done.stdout)
    shop.client.delete("secrets", "db", shop.name)
    assert shop.client.create(secret)["data"] == {"password": encode(PASSWORD)}
    assert list(tmp_path.rglob("reading.*")) == []

    monkeypatch.setattr(run_reader_script, "get_local_platform", lambda: ("darwin", "arm64"))
    assert "backup/not-readable" in sloth("backup", "show", "--objects", "--output", "json").stdout


class LikeK3s(Saving):
    """Its nodes have no kube-apiserver, and its keys are sealed in etcd."""

    unseal_encryption = K3sFamily.unseal_encryption

    def __init__(self, folder, token):
        self.folder = folder
        self.variant = SimpleNamespace(server_token=str(token))

    def scratch_etcd(self, cluster):
        return f"etcd={self.folder}/etcd", ":"


def seal(password, files):
    """As k3s-io/k3s pkg/cluster/encrypt.go."""
    salt, nonce = os.urandom(8).hex(), os.urandom(12)
    key = hashlib.pbkdf2_hmac("sha1", password.encode(), salt.encode(), 4096, 32)
    return f"{salt}:{base64.b64encode(nonce + AESGCM(key).encrypt(nonce, json.dumps(files).encode(), None)).decode()}"


def test_a_server_of_k3s_is_sent_an_api_server_and_the_keys_from_the_snapshot(shop, run, monkeypatch, tmp_path):
    token = tmp_path / "server-token"
    token.write_text(f"K10{'0' * 64}::server:now\n")
    keys = {"EncryptionConfig": {"Content": encode((shop.kube.folder / "encryption").read_text())}}
    shop.etcd("put", "/bootstrap/a", seal("before", {}))
    shop.etcd("put", "/bootstrap/b", seal("now", keys))
    shop.back_up(str(token))
    monkeypatch.setattr(registry, "distribution", lambda _name: LikeK3s(shop.kube.folder, token))
    take_programs_from_mirror(shop, monkeypatch)
    [secret] = run(f"backup show --objects -n {shop.name} --kind secrets --show-secrets")["data"]["objects"]
    assert secret["data"] == {"password": encode(PASSWORD)}


KILLED = """
import os, sys
from sloth.operations.backup.snapshot.run_reader_script import write_script
from sloth.ssh.request_response_script import start_here

root, archive, digest = sys.argv[1:]
with start_here(write_script(root, (":", ":"), (":", ":"))) as dialogue:
    data = open(archive, "rb").read()
    for request, more in (("open_backup 1", b""), (f"append archive {len(data)}", data), (f"start_etcd {digest}", b"")):
        assert dialogue.ask(request, more) == (0, b"")
    print("serving", flush=True)
    sys.stdin.read()
"""


def test_kill_9_leaves_no_process_and_no_data(kube, tmp_path):
    environment = {**os.environ, "PATH": f"{kube.folder}:{os.environ['PATH']}"}
    save = f"etcdctl --endpoints=127.0.0.1:{kube.etcd_port} snapshot save etcd.db >&2 && tar -czf archive etcd.db"
    done = subprocess.run(
        ["sh", "-c", f"{save} && sha256sum etcd.db"], cwd=tmp_path, env=environment, capture_output=True, check=True
    )
    root = tmp_path / "root"
    command = [sys.executable, "-c", KILLED, root, tmp_path / "archive", done.stdout.split()[0]]
    with subprocess.Popen(
        command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
    ) as child:
        assert child.stdout.readline() == b"serving\n"
        assert any(words[0] == "etcd" for words in list_readers(root).values())
        os.killpg(child.pid, signal.SIGKILL)
    eventually(lambda: not list_readers(root) and not list(root.iterdir()))


def test_published_authorities_are_found_in_a_real_snapshot(shop, tmp_path):
    bodies = [base64.b64encode(os.urandom(4000)) for _ in range(2)]  # each is longer than a page of etcd
    old, new = (f"-----BEGIN CERTIFICATE-----\n{body.decode()}\n-----END CERTIFICATE-----\n" for body in bodies)
    shop.create("ConfigMap", "kube-root-ca.crt", meta={"namespace": "kube-system"}, data={"ca.crt": old})
    for bundle, trusted in ((new + old, bodies), (new, bodies[1:])):
        shop.client.patch("configmaps", "kube-root-ca.crt", {"data": {"ca.crt": bundle}}, namespace="kube-system")
        shop.etcd("snapshot", "save", tmp_path / "etcd.db")
        with (tmp_path / "etcd.db").open("rb") as snapshot:
            published = read_snapshot_key_entries(snapshot)[PUBLISHED_AUTHORITIES]
        assert [body for body in bodies if body in published] == trusted

"""The value `bucket`: its variables and refusals, and the bucket in the real Garage behind a real API server."""

import base64
import json
import os
import shutil
import time
from contextlib import ExitStack
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.garage_rpc_secret import with_rpc_secret
from sloth.applications.find_workloads_and_pods import find_web_deployment, get_container
from sloth.applications.garage_bucket import GarageBucket, list_bucket_notes, render_egress_policy
from sloth.applications.render import render_entry
from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_from_source.fetch_conda_program import fetch_program
from sloth.config.default_addons import with_defaults
from sloth.config.load import load
from sloth.errors import ManyErrors, SlothError, flat
from sloth.model.spec import AddonSpec
from tests import tools
from tests.e2e.cluster import eventually
from tests.garage_cluster import await_members, create_members, render_garage, start_members

COVERS = (
    "addons/garage",
    "sloth/applications/s3_bucket_settings.py",
    "sloth/applications/garage_bucket.py",
    "sloth/artifacts/build_from_source/fetch_conda_program.py",
    "sloth/addon_manager/garage_rpc_secret.py",
    "sloth/config/rules/app_bucket.py",
)

KEYS = {"AWS_ACCESS_KEY_ID": {"env": "A"}, "AWS_SECRET_ACCESS_KEY": {"env": "B"}}
OWN = {"name": "uploads", "endpoint": "https://s3.example.com"}
SERVERS = {"name": "node", "role": "control-plane", "count": 3}


def app(entry=None, **values):
    return {"name": "shop", "use": "app", "values": {"image": "shop:1", **values}, **(entry or {})}


def make_entry(name="shop", bucket="garage"):
    return AddonSpec(name=name, namespace=name, use="app", timeout=1, values={"image": "shop:1", "bucket": bucket})


@pytest.fixture
def read(tmp_path):
    def read(*addons, pools=(SERVERS,)):
        path, spec = tmp_path / "sloth.yaml", {"pools": pools, "addons": addons}
        path.write_text(json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "a"}, "spec": spec}))
        return with_defaults(load([path]).spec, None)

    return read


def list_variables(spec):
    listed = get_container(find_web_deployment("shop", render_entry(spec.addons[0], {})))["env"]
    return {each["name"]: each.get("value") or "{name}/{key}".format(**each["valueFrom"]["secretKeyRef"]) for each in listed}


def test_garage_brings_its_addon_and_the_variables(read):
    spec = read(app(bucket="garage", env={"KEY": {"bucket": "secretKey"}, "A_URL": "$AWS_ENDPOINT_URL/$BUCKET_NAME"}))
    assert "garage" in [entry.name for entry in spec.addons]
    variables = list_variables(spec)
    assert list(variables)[-1] == "A_URL"  # after the variables that it refers to
    assert variables == {
        "A_URL": "$(AWS_ENDPOINT_URL)/$(BUCKET_NAME)",
        "AWS_ACCESS_KEY_ID": "shop-bucket/accessKey",
        "BUCKET_NAME": "shop.shop",
        **dict.fromkeys(("AWS_SECRET_ACCESS_KEY", "KEY"), "shop-bucket/secretKey"),
        **dict.fromkeys(("AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"), "shop-bucket/endpoint"),
        **dict.fromkeys(("AWS_REGION", "AWS_DEFAULT_REGION"), "us-east-1"),
    }


def test_own_bucket_needs_no_addon_and_one_node(read):
    entry = app({"secrets": KEYS}, bucket={"name": "uploads", "region": "eu-west-1"}, env={"KEY": {"bucket": "accessKey"}})
    spec = read(entry, pools=[SERVERS | {"count": 1}])
    assert "garage" not in [entry.name for entry in spec.addons]
    regions = dict.fromkeys(("AWS_REGION", "AWS_DEFAULT_REGION"), "eu-west-1")
    assert list_variables(spec) == {"BUCKET_NAME": "uploads", "KEY": "shop-env/AWS_ACCESS_KEY_ID", **regions}


@pytest.mark.parametrize(
    ("addons", "pools", "words"),
    [
        ([app(bucket="garage")], [SERVERS | {"count": 1}], "has 1"),
        ([app(bucket="garage")], [SERVERS, {"name": "work", "role": "worker", "count": 2}], "has 2"),
        ([app(bucket="garage")], [SERVERS, {"name": "gpu", "role": "worker", "count": 3, "taints": ["a:NoSchedule"]}], "has 0"),
        ([app(bucket="garage"), {"name": "garage", "enabled": False}], [SERVERS], "needs the addon garage"),
        ([app({"secrets": KEYS}, bucket="garage")], [SERVERS], "would replace"),
        ([app({"namespace": "n" * 60}, bucket="garage")], [SERVERS], "more than 63"),
        ([app(bucket=OWN)], [SERVERS], "has no key"),
        ([app(bucket="uploads")], [SERVERS], "a map with `name`"),
        ([app({"secrets": KEYS}, bucket=OWN | {"endpoint": "https://a:b@s3.example.com"})], [SERVERS], "without a login"),
        ([app({"secrets": KEYS}, bucket={"name": "uploads"}, env={"A": {"bucket": "endpoint"}})], [SERVERS], "not set"),
        ([app(env={"A": {"bucket": "name"}})], [SERVERS], "no `bucket`"),
        ([app(bucket="garage", env={"A": {"bucket": "name", "database": "url"}})], [SERVERS], "at most 1"),
        ([app(bucket="garage", env={"A": {"from": "db"}})], [SERVERS], "database"),
        ([app(bucket="garage", env={"A": {}})], [SERVERS], "{bucket: KEY}"),
    ],
)
def test_bucket_that_cannot_work_is_refused(read, addons, pools, words):
    with pytest.raises((SlothError, ManyErrors)) as refusal:
        read(*addons, pools=pools)
    assert words in " ".join(f"{error.summary} {error.detail} {error.hint}" for error in flat([refusal.value]))


def test_plan_says_what_is_left_behind_and_what_no_backup_has():
    web = find_web_deployment("shop", render_entry(make_entry(), {}))
    assert [*list_bucket_notes(make_entry(), None), *list_bucket_notes(make_entry(), web)] == []
    moved, unsaved = (note.text for note in list_bucket_notes(make_entry(bucket=OWN), web))
    assert "stay in shop.shop" in moved and "do not include" in unsaved


def test_rpc_secret_is_private_and_stays_while_in_use(fake_client):
    def find_secret(key):
        return next(item for item in with_rpc_secret(render_garage(), key, fake_client) if item["kind"] == "Secret")

    first = find_secret("first")
    assert first != find_secret("second") and find_secret("")["stringData"] == {"secret": ""}
    fake_client.create({"metadata": {"name": "garage"}}, kind="namespaces")
    data = {"secret": base64.b64encode(first["stringData"]["secret"].encode()).decode()}
    fake_client.create({"metadata": {"name": "rpc"}, "data": data}, "garage", kind="secrets")
    assert find_secret("second") == first


def test_only_pods_that_may_not_connect_get_an_egress_policy(fake_client):
    fake_client.create({"metadata": {"name": "shop"}}, kind="namespaces")
    assert render_egress_policy(make_entry(), fake_client) == []
    denial = {"metadata": {"name": "default-deny"}, "spec": {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}}
    fake_client.create(denial, "shop", kind="networkpolicies")
    [policy] = render_egress_policy(make_entry(), fake_client)
    assert policy["spec"]["egress"][0]["ports"] == [{"port": 3900, "protocol": "TCP"}]


def test_foreign_secret_is_not_overwritten_and_no_secret_comes_without_garage(fake_client):
    fake_client.create({"metadata": {"name": "shop"}}, kind="namespaces")
    with pytest.raises(SlothError, match="could not provide"):
        GarageBucket(make_entry(), fake_client).provide(lambda _: None)
    assert not fake_client.list("secrets", "shop")
    fake_client.create({"metadata": {"name": "shop-bucket"}}, "shop", kind="secrets")
    with pytest.raises(SlothError, match="exists already"):
        GarageBucket(make_entry(), fake_client).provide(lambda _: None)


def test_secret_that_is_copied_to_another_namespace_gets_a_key_of_its_own(fake_client, monkeypatch):
    granted = []
    monkeypatch.setattr(GarageBucket, "_list_ready_pods", lambda _: ["garage-0"])
    monkeypatch.setattr(GarageBucket, "_has_access", lambda *_: False)
    monkeypatch.setattr(GarageBucket, "_grant", lambda _, key_id, _secret: granted.append(key_id))
    fields = {"accessKey": "GKoriginal", "secretKey": "secret", "bucket": "shop.shop"}
    data = {key: base64.b64encode(value.encode()).decode() for key, value in fields.items()}
    for namespace in ("shop", "staging"):
        fake_client.create({"metadata": {"name": namespace}}, kind="namespaces")
        metadata = {"name": "shop-bucket", "labels": {"sloth.dev/bucket": "shop"}}
        fake_client.create({"metadata": metadata, "data": data}, namespace, kind="secrets")
        GarageBucket(replace(make_entry(), namespace=namespace), fake_client).provide(lambda _: None)
    assert granted[0] == "GKoriginal" != granted[1]
    assert (
        "GKoriginal" not in base64.b64decode(fake_client.get("secrets", "shop-bucket", "staging")["data"]["accessKey"]).decode()
    )


def test_package_with_other_content_or_architecture_is_refused(tmp_path):
    need = load_addon("garage").needs(load_addon("garage").releases[0])[0]
    need = replace(need, conda=(need.conda[0], "0" * 64))
    tools.require("micromamba")
    for arch, code in (("amd64", "artifacts/wrong-content"), ("arm64", "artifacts/no-recipe")):
        with pytest.raises(SlothError) as refusal:
            fetch_program(need, arch, Store(tmp_path))
        assert refusal.value.code == code


@pytest.fixture
def members(tmp_path):
    with ExitStack() as stack:
        made = create_members(tmp_path, stack)
        start_members(*made)
        yield made


@pytest.fixture
def provide(admin, members, monkeypatch):
    """Provide an entry's bucket and return its Secret. A command for a pod runs beside that member's process."""

    def run(_client, pod, command, *_, stdin, **__):
        done = members[int(pod[-1])].run(*command[1:], stdin=stdin)
        return SimpleNamespace(code=done.returncode, stdout=done.stdout, stderr=done.stderr)

    def provide(name):
        admin.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        bucket = GarageBucket(make_entry(name), admin)
        bucket.provide(lambda _: None)
        assert bucket.describe() == []
        data = admin.get("secrets", f"{name}-bucket", name)["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    monkeypatch.setattr(type(admin), "exec", run)
    monkeypatch.setattr(GarageBucket, "_list_ready_pods", lambda _: [each.name for each in members if each.has_joined])
    for item in render_garage():
        admin.apply(item, force=True)
    return provide


@pytest.mark.kube
@pytest.mark.timeout(900)
def test_objects_are_private_and_outlive_each_disk(members, provide, tmp_path):
    key, stranger = provide("uploader"), provide("stranger")
    assert provide("uploader") == key and key["endpoint"].replace(".", "").removeprefix("http://").split(":")[0].isdigit()
    written = {}

    def write(member):
        path, body = f"uploader.uploader/{len(written)}", os.urandom(1_500_000)
        assert member.request(key, "PUT", path, body)[0] == 200
        written[path] = body

    def assert_complete(member):
        assert all(member.request(key, "GET", path) == (200, body) for path, body in written.items())

    first = members[0]
    write(first)
    assert first.request(stranger, "GET", "uploader.uploader/0")[0] == 403
    assert first.request(key, "PUT", "another")[0] == 403
    assert first.request(key, "DELETE", "uploader.uploader")[0] == 403

    for number, member in enumerate(members):  # afterwards, no original disk is left
        member.kill()
        shutil.rmtree(member.volume)
        write(members[number - 1])
        start_members(member)
        assert_complete(member)
    assert first.call("GetClusterLayout")["version"] == 1

    for member in members:  # as a backup does it: one at a time, while the others serve
        with member.paused():
            shutil.copytree(member.volume, tmp_path / "backup" / member.name)
    assert first.request(key, "DELETE", "uploader.uploader/0")[0] == 204
    late = provide("late")
    for member in members:
        member.kill()
        shutil.rmtree(member.volume)
        shutil.copytree(tmp_path / "backup" / member.name, member.volume)
    start_members(*members[1:])
    assert_complete(members[1])
    assert provide("late") == late  # the backup lacks this bucket and its key
    assert members[1].request(late, "PUT", "late.late/a", b"a")[0] == 200


@pytest.mark.kube  # slow
@pytest.mark.timeout(900)
def test_empty_member_alone_neither_joins_nor_starts_another_cluster(members):
    for member in members:
        member.kill()
    first, second, _ = members
    shutil.rmtree(first.volume)
    first.start()
    eventually(lambda: first.call("GetClusterLayout"))
    time.sleep(5)  # several rounds of its script
    assert not first.has_joined and first.call("GetClusterLayout")["version"] == 0
    start_members(second)
    await_members(first)
    assert first.call("GetClusterLayout") == second.call("GetClusterLayout")

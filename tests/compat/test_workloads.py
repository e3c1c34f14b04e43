"""An application, a chart, a managed cluster and a service project of a release can be operated with the current code."""

import base64
import gzip
import json
import os
import shutil
from pathlib import Path

import msgspec
import pytest

from sloth.kube import Client
from sloth.model.managed_cluster_types import ManagedPlan
from tests.applications.kube.rollouts import read_image
from tests.compat.conftest import RELEASES, copy_sample
from tests.compat.workloads import DEPLOY, DIGESTS, enter_project, open_cloud, open_toy_cluster, run, serve_objects
from tests.kube.addons.helm import helm

COVERS = (
    "sloth/applications/deployed_revision_configmap.py",
    "sloth/applications/deploy_lock_and_history_store.py",
    "sloth/addon_manager/helm_revision_store.py",
    "sloth/managed/saved_pool_layout.py",
    "sloth/operations/micro/deployment/build_and_find_gateway.py",
    "sloth/operations/micro/deployment/store_rollback_versions.py",
)


@pytest.fixture(params=[folder for folder in RELEASES if (folder / "workloads").exists()], ids=lambda folder: folder.name)
def release(request):
    return request.param


@pytest.fixture
def server(request, release, tmp_path, monkeypatch):
    """The API server of the sample that the test's class names. The sample's files are in the current directory."""
    copy_sample(release / "workloads" / request.cls.sample, tmp_path)
    with serve_objects(tmp_path, monkeypatch) as started:
        yield started


@pytest.fixture
def client(server):
    with Client(server.connection) as connected:
        yield connected


def read_secret(client, name, key):
    return base64.b64decode(client.get("secrets", name, "shop")["data"][key]).decode()


def read_contents(client):
    """Return what a run without changes must leave alone in the namespace `shop`."""
    kinds = ("deployments", "statefulsets", "cronjobs", "services", "secrets", "persistentvolumeclaims")
    items = [(kind, item) for kind in kinds for item in client.list(kind, "shop")]
    return {(kind, it["metadata"]["name"]): (it["metadata"]["uid"], it.get("spec") or it["data"]) for kind, it in items}


def list_readable(client):
    """Return the kinds of the objects that the addons' histories show without a key."""
    parts = client.list("configmaps", "kube-system", labels="sloth.dev/history-of")
    stored = [json.loads(gzip.decompress(base64.b64decode(part["binaryData"]["objects"]))) for part in parts]
    return {item["kind"] for revision in stored for item in revision["objects"]}


def list_planned():
    return [(each["action"], each["kind"], each["name"]) for addon in run("plan")["addons"] for each in addon["objects"]]


class TestApplication:
    sample = "application"

    @pytest.fixture(autouse=True)
    def cluster(self, server, tmp_path, monkeypatch):
        with open_toy_cluster(tmp_path, server, monkeypatch):
            yield

    def test_up_keeps_the_deployed_image_the_secrets_and_the_database(self, client):
        before = read_contents(client)
        assert {kind for _, kind, _ in list_planned()} <= {"ConfigMap", "Namespace", "NetworkPolicy"}  # the isolation begins
        run("up --yes")
        assert (read_contents(client), list_planned()) == (before, [])
        assert read_image(client.get("deployments", "shop", "shop")) == f"shop:2@{DIGESTS['shop:2']}"

    def test_a_deploy_keeps_the_password_and_a_rollback_finds_the_released_image(self, client):
        database = client.get("secrets", "shop-db", "shop")["data"]
        for line, image in (("app deploy shop shop:3", "shop:3"), ("app rollback shop --yes", "shop:2")):
            run(line)
            assert {read_image(each) for each in client.list("deployments", "shop")} == {f"{image}@{DIGESTS[image]}"}
        assert client.get("secrets", "shop-db", "shop")["data"] == database

    def test_a_rollback_goes_to_the_previous_deploy_of_the_release(self, client):
        run("app rollback shop --yes")
        assert read_image(client.get("deployments", "shop", "shop")) == f"shop:1@{DIGESTS['shop:1']}"
        assert read_secret(client, "shop-env", "TOKEN") == "sample-second"

    @pytest.mark.parametrize("is_upgraded", [False, True])
    def test_the_history_opens_with_its_sealed_secrets(self, client, is_upgraded):
        if is_upgraded:
            run("up --yes")
            assert list_readable(client) <= {"ConfigMap", "Ingress"}
        assert [each["version"] for each in run("addons history shop")["revisions"]] == ["1", "1", "2", *["2"] * is_upgraded]
        run("app rollback shop --to 1 --secrets --yes")
        assert read_secret(client, "shop-env", "TOKEN") == "sample-first"


class TestChart:
    sample = "chart"

    @pytest.fixture(autouse=True)
    def cluster(self, server, tmp_path, monkeypatch):
        monkeypatch.setenv("PATH", f"{helm()}{os.pathsep}{os.environ['PATH']}")
        with open_toy_cluster(tmp_path, server, monkeypatch):
            yield

    def test_up_renders_no_new_random_value(self, client):
        before = read_contents(client), client.get("configmaps", "db", "shop")
        assert list_planned() == []
        assert run("up --yes")["changed_addons"] == []
        assert (read_contents(client), client.get("configmaps", "db", "shop")) == before

    def test_up_encrypts_the_history_and_an_edit_keeps_every_generated_value(self, client):
        before, spec = client.get("configmaps", "db", "shop")["data"], Path("sloth.yaml")
        assert "ConfigMap" in list_readable(client)
        run("up --yes")
        assert list_readable(client) == set()
        spec.write_text(spec.read_text().replace('"two"', '"three"'))
        run("up --yes")
        assert (client.get("configmaps", "db", "shop")["data"], list_readable(client)) == ({**before, "text": "three"}, set())

    @pytest.mark.parametrize(("line", "text"), [("up --yes", "three"), ("addons rollback shop --yes", "one")])
    def test_an_upgrade_and_a_rollback_continue_the_revisions_and_keep_the_password(self, client, line, text):
        password, spec = read_secret(client, "kept", "password"), Path("sloth.yaml")
        if text == "three":
            spec.write_text(spec.read_text().replace('"two"', '"three"'))
        run(line)
        assert client.get("configmaps", "shop", "shop")["data"] == {"text": text}
        assert read_secret(client, "kept", "password") == password
        statuses = [each["metadata"]["labels"]["status"] for each in client.list("secrets", "shop", labels="owner=helm")]
        assert statuses == ["superseded", "superseded", "deployed"]


class TestManagedCluster:
    sample = "managed"

    @pytest.fixture
    def cloud(self, server, monkeypatch):
        with open_cloud(server, monkeypatch) as opened:
            opened.plan = msgspec.convert(json.loads(Path("cloud.json").read_text()), ManagedPlan)
            yield opened

    def test_up_changes_nothing_at_the_cloud(self, cloud):
        assert run("plan")["machines"] == []
        assert run("up --yes")["changed"] == []
        assert cloud.plans == []
        assert "https://api.shop.test" in json.dumps(run("kubeconfig"))

    def test_the_pool_grows_under_its_name_and_the_cluster_can_be_deleted(self, cloud):
        cluster_id, spec = cloud.plan.cluster_id, Path("sloth.yaml")
        spec.write_text(spec.read_text().replace("count: 3", "count: 4"))
        run("up --yes")
        assert (cloud.plan.cluster_id, [(pool.name, pool.count) for pool in cloud.plan.pools]) == (cluster_id, [("work1", 4)])
        assert run("down --yes")["deleted"] == ["cluster", "node pool work1"]


class TestServiceProject:
    sample = "services"

    @pytest.fixture(autouse=True)
    def project(self, server, tmp_path, monkeypatch):
        enter_project(tmp_path, server, monkeypatch)
        Path("shop.py.txt").rename("shop.py")

    def test_a_deploy_of_the_same_images_changes_nothing(self):
        deployed = run(DEPLOY)
        assert deployed["changes"] == []
        assert {route["path"] for route in deployed["routes"]} == {"/users/{id}", "/purchases", "/health"}

    def test_a_rollback_brings_back_the_previous_routes(self):
        run("micro rollback --yes --wait 0")
        assert {route["path"] for route in run("micro routes --deployed")["routes"]} == {"/users/{id}", "/orders", "/health"}

    @pytest.mark.parametrize("annotations", [None, {"micro.sloth.dev/format": "2"}, {"micro.sloth.dev/format": "3"}])
    def test_a_second_project_waits_only_for_the_owner_of_an_old_gateway(self, client, sloth, annotations, monkeypatch):
        owner, guest = Path.cwd(), shutil.copytree(Path.cwd(), Path.cwd().with_name("blog"))
        deploy_guest = f"{DEPLOY} --prefix /blog"
        monkeypatch.chdir(guest)
        run(deploy_guest)
        client.patch("configmaps", "sloth-gateway", {"metadata": {"annotations": annotations}}, "shop")
        Path("shop.py").write_text(Path("shop.py").read_text().replace("/purchases", "/posts"))
        before = client.list("deployments", "*")

        [error] = json.loads(sloth(*deploy_guest.split(), "--output", "json").stdout)["errors"]
        assert (error["code"], error["hint"]) == ("micro/old-gateway", "sloth micro deploy --dry-run --namespace shop")
        assert "the project shop" in error["detail"]
        assert client.list("deployments", "*") == before

        monkeypatch.chdir(owner)
        run(f"{DEPLOY} --namespace shop")
        monkeypatch.chdir(guest)
        assert "/blog/posts" in [route["path"] for route in run(deploy_guest)["routes"]]

    def test_the_gateway_of_a_newer_release_is_not_refused(self, client):
        client.patch("configmaps", "sloth-gateway", {"metadata": {"annotations": {"micro.sloth.dev/format": "99"}}}, "shop")
        assert run(f"{DEPLOY} --namespace staging --prefix /staging")["routes"]

    def test_undeploy_finds_all_objects(self, client):
        run("micro undeploy --yes")
        assert [name for kind, name in read_contents(client) if kind != "persistentvolumeclaims"] == []

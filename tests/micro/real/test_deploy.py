"""`sloth micro deploy` against a real API server, a real registry and the real Helm. No pod runs: tests/micro/cluster."""

import base64
import json
import os
import secrets
import subprocess

import bcrypt
import pytest
import yaml
from typer.testing import CliRunner

from sloth.artifacts import write_oci_archive
from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_container_image import OWN_PYTHON, Image
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.artifacts.registry_pull import pull_image_archive
from sloth.artifacts.registry_push import choose_http_settings
from sloth.cli.main import app
from sloth.errors import SlothError
from sloth.kube import Client
from sloth.micro.kept_events import Answer
from sloth.operations.micro.deployment import check_removed_event_handlers
from sloth.operations.micro.images.deliver_to_nodes import RegistryDelivery
from tests import tools
from tests.kube.addons.helm import helm
from tests.kube.real import RealKube
from tests.micro.registry import run_registry
from tests.mirrored import find_newest

CODE = """
from msgspec import Struct
from sloth.micro import Service, get, on

class Paid(Struct):
    id: int

class Users(Service):
    @get("/users/{id}", roles=["admin"], limit="10/s")
    async def one(self, id: int) -> int: ...

class Orders(Service):
    @get("/orders")
    async def all(self) -> int: ...

    @get("/health")
    async def health(self) -> int: ...

    @on(Paid)
    async def paid(self, event: Paid) -> None: ...
"""
TEXT = '{{ fail "text" }} $(HOME)\nsecond line'
JWT = 'gateway.jwt = {issuer = "https://login.test", audience = "shop", jwks = "https://login.test/keys"}\n'
EXPORTABLE = 'deploy.jetstream = true\ndeploy.expose = "LoadBalancer"\n'
STORAGE = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "disks", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": "disks.test/none",
}


def create_base(folder, name, content=b""):
    empty = Image(name=name, architecture="amd64", settings={}, layers=(), diff_ids=())
    layer = Store(folder / "store").put([content + name.encode()])
    return empty.extend(name, layer, Env=[f"PYTHON_VERSION={OWN_PYTHON}.1"])


def publish_base(folder, registry, name, content=b""):
    image, delivery = create_base(folder, name, content), RegistryDelivery(registry, Registries())
    delivery._pusher.push(f"{registry}/{name}:1", image.manifest, [*image.layers, image.config])


@pytest.fixture(scope="module")
def registry(tmp_path_factory):
    """With substitutes for the official images, which cannot run."""
    folder = tmp_path_factory.mktemp("registry")
    with run_registry(folder) as address:
        for name in ("python", "envoy", "nats"):
            publish_base(folder, address, name)
        yield address


@pytest.fixture(scope="module")
def kube(tmp_path_factory):
    if not (find_newest("kube-apiserver") and find_newest("etcd")):
        tools.missing("the mirror has no kube-apiserver and etcd: sloth mirror create")
    server = RealKube(tmp_path_factory.mktemp("kube"))
    yield server
    server.stop()


@pytest.fixture
def client(kube, tmp_path, monkeypatch):
    """Also writes the kubeconfig. Afterwards the cluster has no gateway and no nodes."""
    found = kube.connection
    cluster = {"server": found.server, "certificate-authority-data": base64.b64encode(found.ca).decode()}
    config = {
        "current-context": "real",
        "clusters": [{"name": "real", "cluster": {**cluster, "tls-server-name": found.tls_server_name}}],
        "users": [{"name": "real", "user": {"token": kube.token}}],
        "contexts": [{"name": "real", "context": {"cluster": "real", "user": "real"}}],
    }
    (tmp_path / "kubeconfig").write_text(json.dumps(config))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / "data"))
    with Client(found) as made:
        made.apply(STORAGE)
        yield made
        for kind in ("clusterrolebindings", "clusterroles", "nodes"):
            for each in made.list(kind, labels="micro.sloth.dev/project"):
                made.delete(kind, each["metadata"]["name"])


class Shop:
    def __init__(self, folder, registry, monkeypatch):
        self.name, self.registry, self._monkeypatch = f"p{secrets.token_hex(3)}", registry, monkeypatch
        self.folder = folder / self.name
        self.folder.mkdir()
        (self.folder / "shop.py").write_text(CODE)
        self.write()

    def write(self, more="", services=("Users", "Orders")):
        images = "".join(f'deploy.images.{name} = "{self.registry}/{name}:1"\n' for name in ("python", "envoy", "nats"))
        table = f"[tool.sloth.micro]\nservices = {json.dumps([f'shop:{name}' for name in services])}\n"
        (self.folder / "pyproject.toml").write_text(table + images + more)

    def run(self, *words, code=0):
        self._monkeypatch.chdir(self.folder)
        done = CliRunner().invoke(app, ["micro", *words], prog_name="sloth")
        assert done.exit_code == code, done.output
        return done

    def json(self, *words, code=0):
        document = json.loads(self.run(*words, "--output", "json", code=code).stdout)
        return document["errors"][0] if code else document["data"]

    def deploy(self, *words, code=0):
        return self.json("deploy", "--registry", f"{self.registry}/team", "--wait", "0", *words, code=code)


@pytest.fixture
def shop(tmp_path, registry, monkeypatch):
    return Shop(tmp_path, registry, monkeypatch)


def list_variables(deployment):
    return {each["name"]: each["value"] for each in deployment["spec"]["template"]["spec"]["containers"][0]["env"]}


def test_a_deployment_from_its_plan_to_its_removal(shop, client, monkeypatch):
    planned = shop.deploy("--dry-run")["changes"]
    assert client.look_up([(client.resource("namespaces"), "", shop.name)]) == [None]
    first = shop.deploy()
    assert first["changes"] == planned
    assert first["refused"] == []
    for each in (
        *client.list("deployments", shop.name),
        *client.list("statefulsets", shop.name),
    ):  # the namespace enforces `restricted`
        pod = {"apiVersion": "v1", "kind": "Pod", "spec": each["spec"]["template"]["spec"]}
        client.create({**pod, "metadata": {"name": "trial", "namespace": shop.name}}, dry_run=True)
        assert "sloth-gateway-key" not in json.dumps(pod)

    again = shop.deploy()
    assert (again["changes"], again["uploadedBytes"]) == ([], 0)

    shop.write('deploy.broker = "nats"', services=["Users"])
    monkeypatch.setattr(check_removed_event_handlers, "query_broker_via_pod", lambda *_: Answer())  # no pod runs here
    refusal = shop.deploy(code=2)
    assert refusal["code"] == "usage/no-terminal"
    assert "- Deployment orders" in refusal["detail"]
    assert len(client.list("deployments", shop.name)) == 3
    assert 0 < shop.deploy("--yes")["uploadedBytes"] < 30_000
    assert [each["metadata"]["name"] for each in client.list("deployments", shop.name)] == ["sloth-gateway", "users"]

    question = shop.json("undeploy", code=2)
    assert question["code"] == "usage/no-terminal"
    assert "key.json" in question["detail"]
    shop.json("undeploy", "--yes")
    assert [each for kind in ("deployments", "services", "secrets", "configmaps") for each in client.list(kind, shop.name)] == []
    assert shop.json("routes", "--deployed", code=2)["code"] == "micro/no-gateway"


def test_objects_of_others_and_missing_secrets_stop_it_before_any_change(shop, client):
    client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": shop.name}})
    theirs = {"metadata": {"name": "users", "namespace": shop.name}, "spec": {"ports": [{"port": 1}]}}
    client.create({"apiVersion": "v1", "kind": "Service", **theirs})
    error = shop.deploy("--yes", code=15)
    assert (error["code"], error["detail"]) == ("micro/taken", "Service users")
    shop.write('deploy.secrets = ["database"]')
    assert shop.deploy(code=15)["code"] == "micro/no-secret"
    assert len(client.list("deployments", shop.name)) == 0


def test_a_second_project_uses_the_gateway_and_trusts_its_key(shop, client, tmp_path, monkeypatch):
    shop.deploy()
    guest = Shop(tmp_path, shop.registry, monkeypatch)
    (guest.folder / "shop.py").write_text(CODE.replace('"/users', f'"/{guest.name}/users'))
    assert f"may claim only /{guest.name}" in guest.deploy(code=10)["detail"]
    guest.write(services=["Users"])
    data = guest.deploy()
    assert "sloth-gateway" not in {each["name"] for each in data["changes"]}
    assert [each["path"] for each in data["routes"]] == [f"/{guest.name}/users/{{id}}"]
    keys = {list_variables(client.get("deployments", "users", each.name))["SLOTH_AUTH_JWKS"] for each in (shop, guest)}
    assert len(keys) == 1
    assert f"{guest.name}/users" in shop.json("undeploy", code=2)["detail"]

    assert shop.run("token", "--deployed").stdout.count(".") == 2
    shop.write(JWT)
    shop.deploy("--yes")
    assert shop.json("token", "--deployed", code=2)["code"] == "micro/no-key"
    assert len(client.list("secrets", shop.name)) == 0


@pytest.mark.parametrize(
    ("node", "command"),
    [
        ({"spec": {"providerID": "kind://docker/dev/dev-control-plane"}}, "kind load image-archive --name=dev"),
        ({"labels": {"minikube.k8s.io/name": "dev"}}, "minikube image load --profile=dev"),
    ],
)
def test_kind_and_minikube_are_given_whole_archives(shop, client, tmp_path, monkeypatch, node, command):
    shop.write("deploy.gateway = false", services=["Users"])
    assert shop.json("deploy", code=2)["code"] == "micro/no-registry"
    labels = {"micro.sloth.dev/project": "test", **node.get("labels", {})}
    client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a", "labels": labels}, "spec": node.get("spec", {})})
    tool = tmp_path / "bin" / command.split()[0]
    tool.parent.mkdir()
    tool.write_text(f'#!/bin/sh\necho "$1 $2 $3" > {tmp_path}/words; tar -tf "$4" > {tmp_path}/members\n')
    tool.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tool.parent}:{os.environ['PATH']}")
    shop.json("deploy", "--wait", "0")
    assert (tmp_path / "words").read_text().split() == command.split()[1:]
    assert (tmp_path / "members").read_text().count("blobs/") == 6  # four layers, configuration and manifest
    assert (
        client.get("deployments", "users", shop.name)["spec"]["template"]["spec"]["containers"][0]["imagePullPolicy"] == "Never"
    )


def test_the_chart_is_the_manifests_and_its_values_count(shop, client):
    shop.write(f"deploy.prefix = '/shop'\ndeploy.env.NOTE = {json.dumps(TEXT)}\n{JWT}{EXPORTABLE}")
    rendered = list(yaml.safe_load_all(shop.run("deploy", "--render").stdout))
    shop.run("deploy", "--chart", "chart")
    assert shop.json("deploy", "--chart", ".", code=2)["code"] == "micro/deploy-options"

    def run_helm(*words):
        done = subprocess.run([f"{helm()}/helm", *words, "--namespace", shop.name], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def index(objects):
        found = {(each["kind"], each["metadata"]["name"]): each for each in objects if each}
        if ("ConfigMap", "sloth-gateway") in found:  # Helm writes the same JSON in another order
            found["ConfigMap", "sloth-gateway"] = json.loads(found["ConfigMap", "sloth-gateway"]["data"]["settings.json"])
            found["ConfigMap", "sloth-gateway"]["jwt"].setdefault("roles_claim", "roles")
            del found["Deployment", "sloth-gateway"]["spec"]["template"]["metadata"]["annotations"]["micro.sloth.dev/settings"]
        return found

    def template(*values):
        return index(yaml.safe_load_all(run_helm("template", "chart", *(f"--set={each}" for each in values))))

    run_helm("lint", "--strict", "chart")
    client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": shop.name}})
    assert len(client.manifests.plan(run_helm("template", "chart")).changes) == len(rendered)  # the server's dry run
    assert template() == index(rendered)

    other = template(
        "registry=consul://consul:8500", "metrics.enabled=false", "auth.issuer=https://other.test", "image.registry=a.test"
    )
    users = other["Deployment", "users"]
    wanted = {
        "SLOTH_REGISTRY": "consul://consul:8500",
        "SLOTH_AUTH_ISSUER": "https://other.test",
        "NOTE": TEXT.replace("$", "$$"),
    }
    assert list_variables(users).items() >= wanted.items()
    assert other["ConfigMap", "sloth-gateway"]["jwt"]["issuer"] == "https://other.test"
    assert users["spec"]["template"]["metadata"]["annotations"]["prometheus.io/scrape"] == "false"
    assert users["spec"]["template"]["spec"]["containers"][0]["image"].startswith(f"a.test/{shop.name}:")
    guest = template("gateway.enabled=false", "gateway.namespace=edge", "prefix=/staging")
    assert ("Deployment", "sloth-gateway") not in guest
    assert "/staging" in guest["Service", "users"]["metadata"]["annotations"].values()
    assert "'kubernetes.io/metadata.name': 'edge'" in str(guest["NetworkPolicy", "users"])


def test_the_export_has_routes_in_place_of_the_gateway(shop):
    shop.write(JWT + EXPORTABLE)
    objects = list(yaml.safe_load_all(shop.run("deploy", "--render", "gateway-api").stdout))
    assert {"HTTPRoute", "SecurityPolicy", "Deployment"} <= {each["kind"] for each in objects}
    assert [each for each in objects if (each["kind"], each["metadata"]["name"]) == ("Deployment", "sloth-gateway")] == []


def test_routes_of_a_project_name_file_and_line(shop):
    (shop.folder / "shop.py").write_text(CODE.replace("/health", "/healthz"))
    lines = [" ".join(line.split()) for line in shop.run("routes").stdout.splitlines()]
    assert "users GET /users/{id} roles=admin limit=10/s shop.py:9" in lines
    assert "refused: orders GET /healthz (shop.py:16): the gateway answers this path itself" in lines


def test_a_base_stays_pinned_until_it_is_updated(shop, tmp_path):
    shop.write(f'deploy.gateway = false\ndeploy.registry = "{shop.registry}"', services=["Users"])
    text = (shop.folder / "pyproject.toml").read_text()
    (shop.folder / "pyproject.toml").write_text(text.replace("/python:1", "/moving:1"))
    assert shop.json("deploy", "--images-only", code=12)["code"] == "micro/no-base-image"
    publish_base(tmp_path, shop.registry, "moving")
    first = shop.json("deploy", "--images-only")["images"]
    publish_base(tmp_path, shop.registry, "moving", b"newer")
    assert shop.json("deploy", "--images-only")["images"] == first
    assert shop.json("deploy", "--images-only", "--update")["images"] != first


def test_a_registry_gets_the_login_of_docker(tmp_path, monkeypatch):
    image = create_base(tmp_path, "private")
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    with run_registry(tmp_path, passwords=f"ann:{bcrypt.hashpw(b'sesame', bcrypt.gensalt(4)).decode()}\n") as address:
        with pytest.raises(SlothError) as raised:
            RegistryDelivery(address, Registries()).deliver([image])
        assert (raised.value.code, raised.value.hint) == ("micro/push-failed", f"docker login {address}")
        (tmp_path / "config.json").write_text(json.dumps({"auths": {address: {"username": "ann", "password": "sesame"}}}))
        assert RegistryDelivery(address, Registries()).deliver([image]) > 0
        pull_image_archive(image.reference(address), tmp_path / "pulled", http=choose_http_settings(address), arch="amd64")
    assert write_oci_archive.read_archive_digest(tmp_path / "pulled") == f"sha256:{image.manifest.sha256}"

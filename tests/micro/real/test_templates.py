"""A project's `domain`, `database` and `jobs`. API server and Helm are real; the test says when pods are ready."""

import json
import shlex
import subprocess

import pytest
import yaml

from sloth.addon_manager.definition import load_addon
from sloth.applications import postgres
from sloth.applications.render_site_ingress import render_ingress_objects
from sloth.config.schema_assembly import values_schema
from sloth.config.schema_validator import find_schema_errors
from sloth.errors import KubernetesError
from sloth.micro.gateway.service_discovery import build_route_table
from sloth.micro.gateway.settings import read_settings
from sloth.operations.addons.parse_set_flags import parse_settings
from sloth.operations.micro.deployment import database, rollout
from tests.kube.addons.helm import helm
from tests.micro.real import test_deploy
from tests.micro.real.test_deploy import JWT
from tests.micro.real.test_rollout import MIGRATE, create, ending_jobs, list_peers

client, kube, registry, shop = test_deploy.client, test_deploy.kube, test_deploy.registry, test_deploy.shop
DOMAIN, DATABASE = 'deploy.domain = "shop.test"\n', 'deploy.database = "postgres"\n'
JOB = 'deploy.jobs.tidy = {schedule = "0 3 * * *", command = ["python", "tidy.py", "${HOME}"]}\n'
KINDS = [
    ("traefik.io", "v1alpha1", "Middleware", "Namespaced"),
    ("cert-manager.io", "v1", "Certificate", "Namespaced"),
    ("cert-manager.io", "v1", "ClusterIssuer", "Cluster"),
]


def write(shop, more):
    shop.write(more, services=["Users"])


def time_out(*_, **__):
    raise KubernetesError("micro/not-ready", "timed out", hint="sloth kube get pods")


@pytest.fixture
def addons(client):
    """The objects by which Traefik and cert-manager are known."""
    for group, version, kind, scope in KINDS:
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        versions = [{"name": version, "served": True, "storage": True, "schema": schema}]
        spec = {"group": group, "scope": scope, "names": {"kind": kind, "plural": f"{kind.lower()}s"}, "versions": versions}
        about = {"name": f"{kind.lower()}s.{group}"}
        client.apply(
            {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": about, "spec": spec}
        )
        client.wait("customresourcedefinitions", about["name"], until="condition=Established")
    create(client, "ingressclasses", "traefik", spec={"controller": "traefik.io/ingress-controller"})
    create(client, "clusterissuers", "private")
    yield
    client.delete("ingressclasses", "traefik")
    client.delete("clusterissuers", "private")


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ('deploy.domain = "https://shop.test"', "without `https://`"),
        ("deploy.namespaces.other.database.version = 9", "database.version"),
        ('deploy.database.extensions = ["a; drop"]', "database.extensions"),
        ('deploy.database = "postgres://me:hunter2@db"', "name of a database"),
        (JOB.replace("0 3 * * *", "daily"), "five fields"),
        (JOB.replace("jobs.tidy", f"jobs.{'a' * 50}"), "52 characters"),
        (DOMAIN + 'deploy.expose = "NodePort"', "excludes `expose`"),
        ('deploy.domain = "*.example.com"', "cannot be a wildcard"),
        (DOMAIN + 'gateway.tls.secret = "a"', "excludes gateway.tls"),
        (DOMAIN + 'deploy.ingress_class = "nginx"', "ingress_namespace"),
        (DOMAIN + "deploy.gateway = false", "no gateway"),
        ('deploy.domain = ["a.test", "a.example"]', "private and public"),
        ('deploy.database.class = "none"', "storage class none"),
    ],
)
def test_settings_that_cannot_work_are_refused(shop, client, settings, said):
    write(shop, settings)
    error = str(shop.deploy(code=10))
    assert (said in error, "hunter2" in error) == (True, False), error
    assert client.look_up([(client.resource("namespaces"), "", shop.name)]) == [None]


@pytest.mark.parametrize(("domain", "value"), [("shop.test", "privateDomains"), ("shop.example", "acme")])
def test_missing_addons_are_named_with_their_commands(shop, client, domain, value):
    write(shop, f'deploy.domain = "{domain}"')
    traefik, issuer, _ = shop.deploy(code=10)["detail"].splitlines()
    assert traefik == "sloth addons add traefik"
    given = parse_settings(shlex.split(issuer)[-1:], load_addon("cert-manager").values)
    assert not list(find_schema_errors(values_schema("cert-manager"), {value: given[value,]}))


def test_a_domain_publishes_only_who_asks_for_it(shop, client, addons):
    staging = f"{shop.name}-staging"
    table = f'deploy.namespaces.{staging}.domain = "staging.test"\n'
    write(shop, "gateway.keep_addresses = true")
    shop.deploy()
    shop.deploy("-n", staging, "--prefix", f"/{staging}")
    write(shop, DOMAIN)
    assert shop.deploy(code=10)["detail"] == f"{staging}/users would be cut off"
    assert "behind an Ingress" in shop.deploy("-n", staging, code=10)["summary"]

    write(shop, DOMAIN + table)
    assert shop.deploy()["address"] == "https://shop.test"
    assert client.get("services", "sloth-gateway", shop.name)["spec"]["type"] == "ClusterIP"
    assert list_peers(client, "sloth-gateway", shop.name) == {("kube-system",), ("monitoring", "prometheus")}
    settings = json.loads(client.get("configmaps", "sloth-gateway", shop.name)["data"]["settings.json"])
    assert (settings["trusted_proxies"], settings["hosts"]) == (1, {shop.name: ["shop.test"], staging: ["staging.test"]})
    assert not build_route_table(client.list("services", staging), read_settings(settings | {"hosts": {}}), shop.name, {}).served
    assert "no domain" in shop.deploy("-n", "preview", code=10)["summary"]

    def list_hosts():
        return [each["spec"]["rules"][0]["host"] for each in client.list("ingresses", shop.name)]

    assert list_hosts() == ["shop.test"]
    assert shop.deploy("-n", staging)["address"] == "https://staging.test"
    assert (shop.deploy()["changes"], list_hosts()) == ([], ["shop.test", "staging.test"])
    shop.json("undeploy", "--yes", "-n", staging)
    assert list_hosts() == ["shop.test"]
    shop.json("undeploy", "--yes")


def test_a_domain_of_another_ingress_is_refused(shop, client, addons):
    labels, classes = {"app": "other"}, {"issuer": "private", "ingress_class": "traefik"}
    client.create(render_ingress_objects(shop.name, "default", labels, ["taken.test"], service="other", **classes)[-1])
    write(shop, 'deploy.domain = "taken.test"')
    assert "is served already" in shop.deploy(code=15)["summary"]
    client.delete("ingresses", shop.name, "default")


def test_a_database_url_without_effect_is_named(shop, client):
    shop.deploy("--namespace-only")
    meta = {"name": "own", "namespace": shop.name}
    client.create({"apiVersion": "v1", "kind": "Secret", "metadata": meta, "stringData": {"DATABASE_URL": "postgres://db"}})
    write(shop, DATABASE + 'deploy.secrets = ["own"]')
    assert "Secret own has no effect" in shop.run("deploy", "--dry-run", "--registry", f"{shop.registry}/team").stderr


def test_the_database_comes_first_and_its_data_outlasts_everything(shop, client, monkeypatch):
    name = f"{shop.name}-db"

    def read_kept():
        return [client.get(kind, name, shop.name) for kind in ("secrets", "persistentvolumeclaims")]

    write(shop, MIGRATE + DATABASE + JOB)
    monkeypatch.setattr(database, "wait_ready", time_out)
    shop.deploy(code=15)
    kept = read_kept()
    assert len(client.list("jobs", shop.name)) == 0
    with monkeypatch.context() as patch, ending_jobs(client, shop.name, "Complete"):
        patch.setattr(database, "wait_ready", lambda *_, **__: None)
        shop.deploy()
        assert shop.deploy()["changes"] == []
    for kind, user in (("deployments", "users"), ("jobs", f"{shop.name}-migration"), ("cronjobs", f"{shop.name}-tidy")):
        assert f"'name': '{name}', 'key': 'url'" in str(client.get(kind, user, shop.name)["spec"])

    server = client.patch("statefulsets", name, {"status": {"replicas": 1, "readyReplicas": 1}}, shop.name, subresource="status")
    write(shop, 'deploy.database.version = "18.99"')
    shop.deploy("--yes", "--wait", "1", code=15)
    assert client.get("statefulsets", name, shop.name)["spec"] == server["spec"]
    write(shop, 'deploy.database = "absent"')
    assert shop.deploy(code=15)["code"] == "micro/no-secret"
    write(shop, "")
    assert f"The PVC and the Secret {name} stay" in shop.deploy(code=2)["detail"]
    shop.deploy("--yes")
    assert shop.json("rollback", code=2)["detail"] == "it has another database"
    shop.json("undeploy", "--yes")
    write(shop, "deploy.database.version = 17")
    assert f'`database = "{name}-17"`' in shop.deploy(code=15)["detail"]
    write(shop, DATABASE)
    shop.deploy()
    shop.json("undeploy", "--yes")
    assert [*client.list("statefulsets", shop.name), *client.list("services", shop.name)] == []
    assert read_kept() == kept


def test_a_database_keeps_its_superuser_and_gets_extensions_without_a_restart(shop, client, monkeypatch):
    name, render, created = f"{shop.name}-db", postgres.render_database, []
    write(shop, DATABASE)
    with monkeypatch.context() as released:
        released.setattr(
            postgres, "render_database", lambda *given: json.loads(json.dumps(render(*given)).replace("sloth_admin", "postgres"))
        )
        shop.deploy()
    server = client.get("statefulsets", name, shop.name)
    monkeypatch.setattr(database, "wait_ready", lambda *_, **__: None)
    monkeypatch.setattr(postgres, "create_extensions", lambda objects, _: created.extend(objects))
    write(shop, 'deploy.database.extensions = ["vector"]')
    shop.deploy()
    assert client.get("statefulsets", name, shop.name)["spec"] == server["spec"]
    assert 'if not exists "vector"' in str(created)


def test_jobs_follow_the_pods_that_serve(shop, client, monkeypatch):
    def read_jobs():
        return [each["spec"] for each in client.list("cronjobs", shop.name)]

    write(shop, JOB)
    shop.deploy()
    [first] = read_jobs()
    pod = first["jobTemplate"]["spec"]["template"]["spec"]
    assert pod["containers"][0]["command"] == ["python3", "tidy.py", "$${HOME}"]
    create(client, "pods", "restricted", shop.name, spec=pod)
    write(shop, f'{JOB}{JOB.replace("tidy", "mail")}deploy.env.VERSION = "2"')
    monkeypatch.setattr(rollout, "wait_ready", time_out)
    shop.deploy("--wait", "1", code=15)
    assert read_jobs() == [first]
    image = shop.deploy()["images"]["services"]
    assert [image in str(each) and "VERSION" in str(each) for each in read_jobs()] == [True, True]
    client.patch("cronjobs", f"{shop.name}-tidy", {"spec": {"suspend": True}}, shop.name)
    shop.json("rollback", "--yes", "--wait", "0")
    assert read_jobs() == [first | {"suspend": True}]
    write(shop, f"{JOB}deploy.namespaces.{shop.name}.jobs.tidy = false")
    shop.deploy("--yes")
    assert read_jobs() == []
    shop.json("undeploy", "--yes")


def test_exports_have_the_same_objects_without_the_password(shop, client, addons):
    def run_helm(*words):
        return subprocess.run([f"{helm()}/helm", "-n", shop.name, *words], capture_output=True, text=True, check=False)

    write(shop, JWT + "deploy.jetstream = true\n" + MIGRATE + DOMAIN + DATABASE + JOB)
    planned = {each["kind"] for each in shop.deploy("--dry-run")["changes"]} - {"Namespace", "Secret"}
    assert {each["kind"] for each in yaml.safe_load_all(shop.run("deploy", "--render").stdout)} == planned
    shop.run("deploy", "--render", "gateway-api", code=2)
    shop.run("deploy", "--chart", "chart")
    assert {each["kind"] for each in yaml.safe_load_all(run_helm("template", "chart").stdout)} == planned
    for words in (["-n", "other"], ["--set", "gateway.serviceType=NodePort"]):
        assert "the domain" in run_helm("template", "chart", *words).stderr
    shop.run("deploy", "--namespace-only")
    with ending_jobs(client, shop.name, "Complete"):
        done = run_helm("install", "shop", "chart")
    assert done.returncode == 0, done.stderr
    assert client.list("jobs", shop.name)[0]["metadata"]["annotations"]["helm.sh/hook"] == "post-install,pre-upgrade"
    assert run_helm("uninstall", "shop").returncode == 0
    for kind in ("secrets", "persistentvolumeclaims"):
        assert "deletionTimestamp" not in client.get(kind, f"{shop.name}-db", shop.name)["metadata"]

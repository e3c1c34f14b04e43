"""What stops a rollout, and what keeps deployments apart. The API server is real; the test plays the controller of Jobs."""

import json
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from types import SimpleNamespace

import pytest
import yaml

from sloth.kube import Client
from sloth.micro.await_job import await_job
from sloth.operations.micro.deployment import actions, build_and_find_gateway, rollout
from tests.kube.addons.helm import helm
from tests.kube.real import RealKube
from tests.micro.real import test_deploy
from tests.micro.real.test_deploy import CODE, JWT

client, kube, registry, shop = test_deploy.client, test_deploy.kube, test_deploy.registry, test_deploy.shop
MIGRATE = 'migrate = "python migrate.py"\n'
ISSUING = CODE.replace("import Service", "import Issuer, Service").replace("Users(Service)", "Users(Issuer)")


def create(client, kind, name, namespace=None, labels=None, **body):
    about = {"name": name, "namespace": namespace, "labels": labels}
    return client.create({"metadata": about, **body}, namespace, kind=kind)


@contextmanager
def ending_jobs(client, namespace, end):
    """Yield the uids of the Jobs that it has ended."""
    ended, over, now = [], threading.Event(), "2026-01-01T00:00:00Z"
    kinds = {"Complete": "SuccessCriteriaMet", "Failed": "FailureTarget"}[end], end
    status = {"startTime": now, "conditions": [{"type": kind, "status": "True"} for kind in kinds]}
    status |= {"completionTime": now, "succeeded": 1} if end == "Complete" else {"failed": 1}

    def control():
        while not over.wait(0.1):
            for job in [each for each in client.list("jobs", namespace) if not each["status"]]:
                client.patch("jobs", job["metadata"]["name"], {"status": status}, namespace, subresource="status")
                ended.append(job["metadata"]["uid"])

    with ThreadPoolExecutor() as pool:
        controller = pool.submit(control)
        try:
            yield ended
        finally:
            over.set()
            controller.result()


def list_peers(client, name, namespace):
    peers = [peer for rule in client.get("networkpolicies", name, namespace)["spec"]["ingress"] for peer in rule["from"]]
    return {tuple(value for key in sorted(peer) for value in peer[key]["matchLabels"].values()) for peer in peers}


def test_a_migration_runs_with_each_deploy_and_its_failure_stops_the_rollout(shop, client):
    shop.write(MIGRATE + 'deploy.migration.secrets = ["owner"]')
    assert "sloth micro secret owner" in shop.deploy(code=15)["hint"]
    shop.run("deploy", "--namespace-only")
    assert "restricted" in client.get("namespaces", shop.name)["metadata"]["labels"].values()
    create(client, "secrets", "owner", shop.name)
    with ending_jobs(client, shop.name, "Failed"):
        assert shop.deploy(code=15)["code"] == "micro/migration-failed"
    assert len(client.list("deployments", shop.name)) == 0
    with ending_jobs(client, shop.name, "Complete") as ended:
        shop.deploy()
        assert shop.deploy("--dry-run")["migrates"]
        assert shop.deploy()["changes"] == []  # but the database may have been restored
        client.patch("secrets", "owner", {"stringData": {"DATABASE_URL": "other"}}, shop.name)
        assert [each["kind"] for each in shop.deploy()["changes"]] == ["Job"]
    assert len(ended) == 3
    assert "envFrom" not in str(client.get("deployments", "users", shop.name)["spec"])
    shop.json("undeploy", "--yes")
    assert len(client.list("jobs", shop.name)) == 0


def test_a_running_migration_and_the_job_of_another_are_never_replaced(shop, client):
    shop.write(MIGRATE)
    assert "goes on" in shop.deploy("--wait", "0.1", code=15)["summary"]
    [job] = client.list("jobs", shop.name)
    pod = job["spec"]["template"]
    create(client, "serviceaccounts", "default", shop.name)
    create(client, "pods", "running", shop.name, pod["metadata"]["labels"], spec=pod["spec"] | {"nodeName": "a"})
    shop.write(MIGRATE + "# another version")
    assert "goes on" in shop.deploy("--wait", "0.1", code=15)["summary"]
    client.patch("jobs", job["metadata"]["name"], {"metadata": {"annotations": None}}, shop.name)
    assert shop.deploy(code=15)["code"] == "micro/taken"
    shop.json("undeploy", "--yes")
    assert [each["metadata"]["uid"] for each in client.list("jobs", shop.name)] == [job["metadata"]["uid"]]


def test_what_another_deploy_adds_during_the_migration_is_not_deleted(shop, client, monkeypatch):
    def deploy_more(*_):
        monkeypatch.setattr(actions.Migration, "apply", lambda *_: None)
        shop.write()
        shop.deploy()

    shop.write(MIGRATE, services=["Users"])
    monkeypatch.setattr(actions.Migration, "apply", deploy_more)
    assert "- Deployment orders" in shop.deploy("--yes", code=15)["detail"]
    assert client.get("deployments", "orders", shop.name)


def test_a_failed_migration_stops_helm_and_the_pods_of_plain_manifests(shop, client):
    (shop.folder / "shop.py").write_text(ISSUING.replace('"10/s"', '"10/s", limit_by="address"'))
    shop.write(test_deploy.EXPORTABLE + MIGRATE)
    assert shop.json("deploy", "--render", code=2)["code"] == "micro/no-key"
    assert shop.json("deploy", "--render", "--login-key", "shop.py", code=2)["code"] == "micro/no-key"
    shop.run("deploy", "--chart", "chart", "--login-key", "a.key")
    install = [f"{helm()}/helm", "upgrade", "--install", "shop", "chart", "--create-namespace", "--namespace", shop.name]
    for end, deployments in (("Failed", 0), ("Complete", 3)):
        with ending_jobs(client, shop.name, end):
            done = subprocess.run(install, capture_output=True, text=True, check=False)
        assert (done.returncode == 0, len(client.list("deployments", shop.name))) == (end == "Complete", deployments), done.stderr
    assert client.get("services", "sloth-gateway", shop.name)["spec"]["externalTrafficPolicy"] == "Local"

    text = shop.run("deploy", "--render", "--login-key", "a.key", "-n", "default").stdout
    assert json.loads((shop.folder / "a.key").read_text())["d"] not in text
    job, *others = yaml.safe_load_all(text)
    assert f"# after you restore or empty the database, delete the Job {job['metadata']['name']} " in text
    [gate] = next(each for each in others if each["kind"] == "Deployment")["spec"]["template"]["spec"]["initContainers"]
    client.create(job)
    with ending_jobs(client, "default", "Failed"):
        assert not await_job(client, gate["command"][-1])


@pytest.mark.parametrize("words", [[], ["--dry-run"], ["--render"], ["--render", "gateway-api"], ["--chart", "chart"]])
def test_a_refused_route_fails_every_way_before_any_change(shop, client, words):
    shop.write(JWT + test_deploy.EXPORTABLE)
    (shop.folder / "shop.py").write_text(CODE.replace("/health", "/healthz"))
    error = shop.deploy(*words, code=10)
    assert (error["code"], "GET /healthz (shop.py:16)" in error["detail"]) == ("micro/routes-refused", True)
    assert client.look_up([(client.resource("namespaces"), "", shop.name)]) == [None]


def test_staging_has_its_own_place_settings_key_and_callers(shop, client):
    staging, named = f"{shop.name}-staging", f"{shop.name}-named"
    (shop.folder / "shop.py").write_text(ISSUING)
    shop.write(f'gateway.hosts.{named} = ["a.test"]\ndeploy.namespaces.{staging}.services.orders.allow_from = ["billing"]')
    shop.deploy()
    assert f"--prefix /{staging}" in shop.deploy("-n", staging, code=10)["hint"]
    assert f"/{staging}/orders" in [each["path"] for each in shop.deploy("-n", staging, "--prefix", f"/{staging}")["routes"]]
    assert ("/orders", ["a.test"]) in [(each["path"], each["hosts"]) for each in shop.deploy("-n", named)["routes"]]

    callers = {(shop.name,), (shop.name, "sloth-gateway"), ("monitoring", "prometheus")}
    assert list_peers(client, "users", staging) == list_peers(client, "orders", shop.name) == callers
    assert list_peers(client, "orders", staging) == {*callers, ("billing",)}
    secret = f"{shop.name}-login-key"
    assert client.get("secrets", secret, shop.name)["data"] != client.get("secrets", secret, staging)["data"]
    assert [each["metadata"]["name"] for each in client.list("deployments", shop.name) if secret in str(each)] == ["users"]
    assert shop.deploy()["changes"] == []


def test_who_cannot_read_the_gateway_names_it_and_hears_of_refusals(shop, client, monkeypatch):
    def refuse(*_, **__):
        about = {"kind": "Service", "name": "users", "namespace": shop.name}
        create(client, "events", "a", shop.name, involvedObject=about, reason="RouteRefused", message="GET /users is refused")

    monkeypatch.setattr(build_and_find_gateway, "find_gateway", lambda _: build_and_find_gateway.InstalledGateway("", "", None))
    monkeypatch.setattr(rollout, "wait_ready", lambda *_, **__: None)
    monkeypatch.setattr("sloth.operations.micro.deployment.route_checks.time", SimpleNamespace(sleep=refuse))  # after the rollout
    shop.write("deploy.gateway = false")
    assert [shop.deploy(*words, code=10)["code"] for words in ([], ["--render"])] == ["micro/no-policy"] * 2
    shop.write('deploy.gateway_namespace = "edge"')
    assert shop.deploy("--wait", "1", code=10)["detail"] == "GET /users is refused"
    assert ("edge", "sloth-gateway") in list_peers(client, "users", shop.name)


def test_policies_for_a_gateway_that_comes_later_are_warned_about(shop, client, monkeypatch):
    monkeypatch.setattr(build_and_find_gateway, "find_gateway", lambda _: None)
    shop.write("deploy.gateway = false")
    assert "the cluster has no gateway" in shop.run("deploy", "--dry-run", "--registry", f"{shop.registry}/team").output


def test_without_a_policy_no_service_believes_a_header_about_a_certificate(shop):
    shop.write(JWT + 'deploy.network_policy = false\ngateway.tls = {secret = "a", client_ca_secret = "b"}', services=["Users"])
    text = shop.run("deploy", "--render").stdout
    assert ("NetworkPolicy" in text, "TRUST_GATEWAY" in text) == (False, False)
    (shop.folder / "shop.py").write_text(CODE.replace('roles=["admin"]', 'auth="mtls"'))
    assert shop.json("deploy", "--render", code=10)["code"] == "micro/no-policy"


@pytest.mark.parametrize(
    ("settings", "is_checked"),
    [
        ("", False),
        ('deploy.allow_from = ["edge"]', True),
        ('deploy.allow_from = ["edge"]\ndeploy.env.SLOTH_AUTH_TRUST_GATEWAY = "1"', False),
    ],
)
def test_a_service_that_admits_others_checks_who_forwards_a_certificate(shop, settings, is_checked):
    shop.write(JWT + 'gateway.tls = {secret = "a", client_ca_secret = "b"}\n' + settings, services=["Users"])
    (shop.folder / "shop.py").write_text(CODE.replace('roles=["admin"]', 'auth="mtls"'))
    assert ("SLOTH_GATEWAY_NAMESPACE" in shop.run("deploy", "--render").stdout) == is_checked


def test_helm_deletes_no_running_migration_and_no_job_of_another(shop, client):
    def install():
        words = ["upgrade", "--install", "shop", "chart", "--create-namespace", "--namespace", shop.name, "--timeout", "1s"]
        return subprocess.run([f"{helm()}/helm", *words], capture_output=True, text=True, check=False).stderr

    shop.write(MIGRATE + JWT)
    shop.run("deploy", "--chart", "chart")
    assert "pre-install" in install()
    [job] = client.list("jobs", shop.name)
    assert "has not ended" in install()
    client.patch("jobs", job["metadata"]["name"], {"metadata": {"labels": {"micro.sloth.dev/project": "other"}}}, shop.name)
    assert "is not this project's" in install()
    assert [each["metadata"]["uid"] for each in client.list("jobs", shop.name)] == [job["metadata"]["uid"]]


def test_a_limit_by_address_is_served_only_while_the_gateway_sees_addresses(shop, client):
    def deploy_guest(code):
        (shop.folder / "shop.py").write_text(CODE.replace('"10/s"', '"10/s", limit_by="address"'))
        told = shop.deploy("-n", f"{shop.name}-guest", "--prefix", f"/{shop.name}-guest", code=code)
        (shop.folder / "shop.py").write_text(CODE)
        return told

    shop.write('deploy.expose = "NodePort"')
    shop.deploy()
    assert "keep_addresses" in deploy_guest(10)["detail"]
    shop.write('deploy.expose = "NodePort"\ngateway.keep_addresses = true')
    shop.deploy()
    assert client.get("services", "sloth-gateway", shop.name)["spec"]["externalTrafficPolicy"] == "Local"
    assert deploy_guest(0)["refused"] == []
    shop.write('deploy.expose = "NodePort"')
    assert f"{shop.name}-guest/" in shop.deploy(code=10)["detail"]
    shop.json("undeploy", "--yes", "-n", f"{shop.name}-guest")


class MountingKube(RealKube):
    """Gives pods the token of their account."""

    def _spawn(self, *command):
        super()._spawn(*(word for word in command if word != "--disable-admission-plugins=ServiceAccount"))


def test_envoy_gets_no_token_for_the_api(shop, client, tmp_path_factory, request):
    shop.deploy()
    spec = client.get("deployments", build_and_find_gateway.NAME, shop.name)["spec"]["template"]["spec"]
    server = MountingKube(tmp_path_factory.mktemp("kube"))
    request.addfinalizer(server.stop)
    with Client(server.connection) as admin:
        create(admin, "serviceaccounts", build_and_find_gateway.NAME, "default")
        pod = create(admin, "pods", "a", "default", spec=spec)["spec"]
    assert [each["name"] for each in pod["containers"] if "kube-api-access" in str(each["volumeMounts"])] == ["pilot"]

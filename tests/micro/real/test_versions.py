"""Failed deploys and rollbacks. API server, controllers, pilot and Envoy are real; the test plays kubelet and pods."""

import asyncio
import json
from contextlib import ExitStack

import pytest
import yaml

from sloth.kube import AsyncClient, Client
from sloth.micro.gateway import pilot, service_discovery
from sloth.operations.micro.deployment import actions, rollout, service_objects, store_rollback_versions
from sloth.operations.micro.deployment.target_cluster import Target
from tests.kube.workloads.cluster import NODE, ControlledKube, Hand, ready_status
from tests.micro.envoy import JWT, Echo, Gateway, load, until
from tests.micro.real import test_deploy
from tests.micro.real.test_pilot import least_rights
from tests.micro.real.test_rollout import create, list_peers
from tests.mirrored import find_newest
from tests.tools import missing

client, registry, shop = test_deploy.client, test_deploy.registry, test_deploy.shop
SERVICE = "class {}(Service):\n    @get({!r})\n    async def read(self) -> int: ...\n"
BROKEN = 'deploy.services.orders.env.BROKEN = "1"\n'


class Kube(ControlledKube):
    controllers = ("deployment-controller", "replicaset-controller", "garbage-collector-controller", "endpointslice-controller")


class Kubelet(Hand):
    """A pod's address ends with its variable VERSION. With BROKEN, it never gets ready."""

    def _serve(self, pod):
        about, variables = pod["metadata"], {it["name"]: it.get("value") for it in pod["spec"]["containers"][0].get("env", ())}
        if "deletionTimestamp" in about or not pod["spec"].get("nodeName"):
            super()._serve(pod)
        elif pod["status"]["phase"] == "Pending" and "BROKEN" not in variables:
            status = ready_status(pod) | {"podIP": f"203.0.113.{variables.get('VERSION', 9)}"}
            self.client.patch("pods", about["name"], {"status": status}, about["namespace"], subresource="status")


@pytest.fixture(scope="module")
def kube(tmp_path_factory):
    if not all(map(find_newest, ("kube-apiserver", "etcd", "kube-controller-manager"))):
        missing("the mirror has no kube-apiserver, etcd and kube-controller-manager: sloth mirror create")
    server = Kube(tmp_path_factory.mktemp("kube"))
    try:
        with Client(server.connection) as admin, Kubelet(server.connection):
            create(admin, "nodes", NODE)
            server.as_pilot = least_rights(admin, server.connection)
            yield server
    finally:
        server.stop()


@pytest.fixture
def gateway(kube, shop, client, tmp_path, monkeypatch):
    async def steer():
        async with AsyncClient(kube.as_pilot) as own:
            await pilot.Pilot(own, made.publisher, settings=settings, folder=made.folder, namespace=shop.name).run()

    async def start():
        return asyncio.create_task(steer())

    async def stop():
        task.cancel()
        await asyncio.wait([task])

    settings = tmp_path / "settings.json"
    settings.write_text(json.dumps({"jwt": JWT}))
    with Gateway() as made, ExitStack() as stack:
        # The API refuses endpoints on the loopback, so pods have addresses for documentation, to which nothing is sent.
        real = {f"203.0.113.{each}": ("127.0.0.1", stack.enter_context(Echo(each)).port) for each in (1, 2, 3)}
        monkeypatch.setattr(
            pilot, "find_endpoints", lambda *of: [real[host] for host, _ in service_discovery.find_endpoints(*of)]
        )
        task = made.wait(start())
        yield made
        made.wait(stop())


def write(shop, version, more="", **paths):
    code = "".join(SERVICE.format(*each) for each in paths.items())
    (shop.folder / "shop.py").write_text(f"from sloth.micro import Service, get\n{code}")
    shop.write(f'deploy.expose = "ClusterIP"\ndeploy.replicas = 1\ndeploy.env.VERSION = "{version}"\n{more}', services=paths)


def deploy(shop, version, more="", *, wait="120", code=0, **paths):
    write(shop, version, more, **paths)
    return shop.deploy("--yes", "--wait", wait, code=code)


def expect(gateway, **wanted):
    """Wait until each path is answered by this version, or with this status."""

    def ask(path):
        answer = gateway(f"GET /{path}")
        return answer.json["name"] if answer.status == 200 else answer.status

    until(lambda: all(ask(path) == answer for path, answer in wanted.items() for _ in range(5)))


def read_specs(client, shop):
    kinds = ("deployments", "services", "networkpolicies", "poddisruptionbudgets")
    found = {(kind, each["metadata"]["name"]): each["spec"] for kind in kinds for each in client.list(kind, shop.name)}
    return found, client.get("configmaps", "sloth-gateway", shop.name)["data"]


@pytest.mark.parametrize("is_interrupted", [False, True], ids=["timeout", "ctrl-c"])
def test_a_failed_deploy_leaves_the_old_version(shop, client, gateway, monkeypatch, is_interrupted):
    def fail(*arguments, **_):
        expect(gateway, orders=1, latest=404, people=2, mail=1)
        assert list_peers(client, "orders", shop.name) >= {("billing",), ("books",)}
        assert read_specs(client, shop)[1] == before[1]
        if is_interrupted:
            raise KeyboardInterrupt
        wait_ready(*arguments, seconds=0, say=str)

    deploy(shop, 1, 'deploy.allow_from = ["billing"]', Orders="/orders", Users="/users", Mail="/mail")
    expect(gateway, orders=1, mail=1)
    before, wait_ready = read_specs(client, shop), rollout.wait_ready
    with monkeypatch.context() as patch, load(gateway.port, "GET /orders", 1) as results:
        patch.setattr(rollout, "wait_ready", fail)
        more = f'{BROKEN}deploy.allow_from = ["books"]\ngateway.timeout = "9s"'
        deploy(shop, 2, more, code=130 if is_interrupted else 15, Orders="/latest", Users="/people", Post="/mail")
        expect(gateway, orders=1, users=1, mail=1, people=404)
    assert set(results) == {200}
    assert read_specs(client, shop) == before
    assert shop.json("rollback")["changes"] == []
    assert shop.json("rollback", code=2)["code"] == "micro/no-rollback"


def test_a_rollback_brings_back_services_with_their_routes(shop, client, gateway, monkeypatch):
    image = deploy(shop, 1, Orders="/orders", Mail="/mail")["images"]["services"]
    deploy(shop, 2, 'gateway.timeout = "9s"', Shipping="/latest", Post="/mail")
    expect(gateway, orders=404, latest=2, mail=2)
    assert shop.deploy()["changes"] == []

    pod = {"restartPolicy": "Never", "containers": [{"name": "a", "image": "nightly"}]}
    create(client, "cronjobs", "a", shop.name, spec={"schedule": "@daily", "jobTemplate": {"spec": {"template": {"spec": pod}}}})
    service = store_rollback_versions.to_restorable_manifest(client.get("services", "post", shop.name))
    service["metadata"]["namespace"] = "default"
    damaged = {"a": [service, {"kind": "Deployment", "metadata": service["metadata"]}], "b": [service | {"spec": [1]}]}
    for name, objects in damaged.items():
        store_rollback_versions.write_history(
            Target(client, "real", None), name, "default", store_rollback_versions.History(objects)
        )
    kept = set()
    monkeypatch.setattr(actions.SshDelivery, "remove_unused", lambda _self, _names, used: kept.update(used))
    actions._remove_unused_images(Target(client, "real", own=object()), shop.name)
    assert kept >= {image, "nightly"}

    (shop.folder / "shop.py").write_text("not Python")
    assert "- Deployment post" in shop.json("rollback", code=2)["detail"]
    assert shop.json("rollback", "--dry-run")["changes"] == shop.json("rollback", "--yes")["changes"]
    expect(gateway, orders=1, latest=404, mail=1)
    shop.json("rollback", "--yes")
    expect(gateway, orders=404, latest=2, mail=2)
    shop.json("undeploy", "--yes")
    assert [each for kind in ("deployments", "services", "configmaps") for each in client.list(kind, shop.name)] == []


def test_pods_of_an_older_sloth_keep_their_routes_also_after_an_undo(shop, client, gateway, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(service_objects, "build_pod_annotations", lambda _: {})
        deploy(shop, 1, Orders="/orders")
    failed = deploy(shop, 2, BROKEN, wait="0", Orders="/latest")
    assert [each["path"] for each in failed["routes"]] == ["/orders"]
    expect(gateway, orders=1, latest=404)
    deploy(shop, 3, Orders="/latest")
    expect(gateway, orders=404, latest=3)
    shop.json("rollback")  # past the version that never ran
    expect(gateway, orders=1, latest=404)
    deploy(shop, 3, Orders="/latest")
    expect(gateway, orders=404, latest=3)
    client.rollout.undo("deployments", "orders", shop.name)
    expect(gateway, orders=1, latest=404)


def test_rendered_manifests_carry_their_routes(shop, client, gateway):
    def apply(version, more, path):
        write(shop, version, more, Orders=path)
        for each in yaml.safe_load_all(shop.run("deploy", "--render").stdout):
            client.apply(each, force=True)

    shop.run("deploy", "--namespace-only")
    apply(1, "", "/orders")
    expect(gateway, orders=1)
    apply(2, "", "/latest")
    expect(gateway, orders=404, latest=2)
    apply(3, f'{BROKEN}deploy.prefix = "/new"', "/newest")
    client.rollout.undo("deployments", "orders", shop.name, to=1)
    expect(gateway, orders=1, latest=404)


def test_what_controllers_own_outlasts_deploy_and_rollback(shop, client):
    def read():
        spec = client.get("deployments", "orders", shop.name)["spec"]
        return spec["replicas"], spec["template"]["metadata"]["annotations"].get("mesh")

    def control(replicas, mesh):
        with Client(client.connection, manager="kube-controller-manager") as other:
            other.patch("deployments", "orders", {"spec": {"replicas": replicas}}, shop.name, subresource="scale")
            other.patch("deployments", "orders", {"spec": {"template": {"metadata": {"annotations": {"mesh": mesh}}}}}, shop.name)
        client.rollout.status("deployments", "orders", shop.name, seconds=120)

    deploy(shop, 1, "deploy.services.orders.replicas = 2", Orders="/orders")
    scaled = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "orders"}
    create(client, "hpa", "orders", shop.name, spec={"scaleTargetRef": scaled, "maxReplicas": 9})
    about = client.get("deployments", "orders", shop.name)["metadata"]
    copied = {"name": "solver", "labels": about["labels"], "ownerReferences": [scaled | {"uid": about["uid"]}]}
    client.create({"metadata": copied, "spec": {"ports": [{"port": 1}]}}, shop.name, kind="services")
    assert deploy(shop, 2, code=15, Solver="/a")["code"] == "micro/taken"
    deploy(shop, 2, Orders="/orders")
    assert read() == (2, None)
    control(3, "a")
    deploy(shop, 3, Orders="/orders")
    assert read() == (3, "a")
    control(2, "b")
    shop.json("rollback")
    assert read() == (2, "b")
    client.delete("hpa", "orders", shop.name)
    deploy(shop, 3, Orders="/orders")
    assert read() == (1, "b")
    assert client.get("services", "solver", shop.name)


def test_a_rollback_that_would_not_work_is_refused(shop, client):
    shop.run("deploy", "--namespace-only")
    create(client, "secrets", "database", shop.name)
    deploy(shop, 1, 'deploy.secrets = ["database"]', Orders="/orders")
    deploy(shop, 2, 'deploy.broker = "nats://a"', Orders="/orders")
    client.delete("secrets", "database", shop.name)
    assert shop.json("rollback", code=15)["code"] == "micro/no-secret"
    client.delete("secrets", "sloth-gateway-key", shop.name)
    deploy(shop, 3, f'gateway.prefixes.{shop.name} = ["/latest"]', Orders="/latest")
    detail = shop.json("rollback", code=2)["detail"]
    assert all(text in detail for text in ("another broker", "another key", "GET /orders"))


def test_a_foreign_history_and_an_adopted_object_stay(shop, client):
    name = f"sloth-micro-{shop.name}.history"
    shop.run("deploy", "--namespace-only")
    create(client, "configmaps", name, shop.name)
    assert deploy(shop, 1, code=15, Orders="/orders")["code"] == "micro/taken"
    client.delete("configmaps", name, shop.name)
    deploy(shop, 1, wait="0", Orders="/orders")
    owner = {"apiVersion": "v1", "kind": "Node", "name": NODE, "uid": client.get("nodes", NODE)["metadata"]["uid"]}
    client.patch("pdb", "orders", {"metadata": {"ownerReferences": [owner]}}, shop.name)
    shop.json("undeploy", "--yes")
    assert [each["metadata"]["name"] for each in client.list("pdb", shop.name)] == ["orders"]


def test_an_overtaken_deploy_neither_deletes_nor_reverts(shop, client, monkeypatch):
    def overtake(*_, **__):
        deploy(shop, 3, wait="0", Orders="/orders", Mail="/mail")

    deploy(shop, 1, Orders="/orders", Mail="/mail")
    monkeypatch.setattr(rollout, "wait_ready", overtake)
    assert deploy(shop, 2, code=15, Orders="/latest")["code"] == "micro/taken"
    assert {test_deploy.list_variables(client.get("deployments", it, shop.name))["VERSION"] for it in ("orders", "mail")} == {"3"}

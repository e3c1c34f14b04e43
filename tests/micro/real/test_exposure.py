"""When the gateway gets a public address. The API server and Helm are real; no pod runs."""

import subprocess

import pytest
import yaml

from tests.kube.addons.helm import helm
from tests.micro.real import test_deploy
from tests.micro.real.test_deploy import JWT

client, kube, registry, shop = test_deploy.client, test_deploy.kube, test_deploy.registry, test_deploy.shop
PUBLIC, PRIVATE = 'deploy.expose = "LoadBalancer"', 'deploy.expose = "ClusterIP"'
TLS = 'gateway.tls = {secret = "certificate"}'


def read_type(client, shop):
    return client.get("services", "sloth-gateway", shop.name)["spec"]["type"]


def test_only_tls_or_the_setting_publishes_a_gateway_and_a_running_balancer_stays(shop, client):
    def deploy(setting):
        shop.write(setting)
        said = shop.run("deploy", "--registry", f"{shop.registry}/team", "--wait", "0").output
        return read_type(client, shop), "plain HTTP" in " ".join(said.split()), "port-forward" in said

    assert deploy("") == ("ClusterIP", False, True)
    client.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "certificate", "namespace": shop.name}})
    assert [deploy(setting)[:2] for setting in (TLS, "", PUBLIC, "", PRIVATE)] == [
        ("LoadBalancer", False),
        ("ClusterIP", False),
        ("LoadBalancer", False),
        ("LoadBalancer", True),
        ("ClusterIP", False),
    ]


@pytest.mark.parametrize(("setting", "kind"), [(TLS, "LoadBalancer"), (PUBLIC, "LoadBalancer"), (PRIVATE, "ClusterIP")])
def test_manifests_follow_the_settings(shop, setting, kind):
    shop.write(JWT + setting, services=["Users"])
    objects = yaml.safe_load_all(shop.run("deploy", "--render").stdout)
    [service] = [each for each in objects if (each["kind"], each["metadata"]["name"]) == ("Service", "sloth-gateway")]
    assert service["spec"]["type"] == kind


@pytest.mark.parametrize(("setting", "words"), [("", []), ("", ["gateway-api"]), (PRIVATE, ["gateway-api"])])
def test_manifests_neither_publish_nor_withdraw_a_gateway_unasked(shop, setting, words):
    shop.write(JWT + setting, services=["Users"])
    assert shop.json("deploy", "--render", *words, code=10)["code"] == "micro/export-undecided"


def test_a_new_chart_is_private_and_never_removes_a_balancer_unasked(shop, client):
    def install(setting, folder):
        shop.write(JWT + setting)
        shop.run("deploy", "--chart", folder)
        words = ["upgrade", "--install", "shop", folder, "--create-namespace", "--namespace", shop.name]
        done = subprocess.run([f"{helm()}/helm", *words], capture_output=True, text=True, check=False)
        return read_type(client, shop), done.stderr if done.returncode else ""

    assert install("", "chart") == ("ClusterIP", "")
    assert install(PUBLIC, "chart") == ("LoadBalancer", "")
    kind, refusal = install("", "new-chart")
    assert (kind, "would lose its load balancer" in refusal) == ("LoadBalancer", True)
    assert shop.json("deploy", "--chart", "chart", code=10)["code"] == "micro/export-undecided"
    assert install(PRIVATE, "chart") == ("ClusterIP", "")

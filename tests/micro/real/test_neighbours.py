"""A deploy beside what is there already: an older gateway, production's broker, a key. The API server is real."""

import subprocess

import pytest

from sloth.operations.micro.deployment import actions
from tests.kube.addons.helm import helm
from tests.micro.real import test_deploy
from tests.micro.real.test_deploy import CODE
from tests.micro.real.test_rollout import ISSUING, MIGRATE, create

client, kube, registry, shop = test_deploy.client, test_deploy.kube, test_deploy.registry, test_deploy.shop
APP = """
from fastapi import FastAPI
Orders = FastAPI(title="orders")
Orders.get("/orders/")(lambda: 1)
"""


def test_an_old_gateway_refuses_guests_until_its_owner_is_deployed(shop, client):
    guest = "-n", f"{shop.name}-guest", "--prefix", f"/{shop.name}-guest"
    shop.deploy()
    shop.deploy(*guest)
    client.patch("configmaps", "sloth-gateway", {"metadata": {"annotations": None}}, shop.name)
    error = shop.deploy(*guest, code=10)
    assert (error["code"], error["hint"]) == ("micro/old-gateway", f"sloth micro deploy --dry-run --namespace {shop.name}")
    shop.deploy()
    assert shop.deploy(*guest)["changes"] == []


@pytest.mark.parametrize(
    ("setting", "code"),
    [
        ('broker = "nats://nats.shared:4222"', "micro/shared-broker"),
        ('env.STORE = "postgresql+asyncpg://db.shared/shop"', "micro/shared-database"),
        ('env.STRIPE_SECRET_KEY = "q8Zr4Lw2Xn7Vb5Tc"', "micro/no-secret"),
        ('env.PGHOST = "db.shared"', "micro/shared-database"),
    ],
)
def test_a_new_copy_shares_a_server_only_if_its_own_table_says_so(shop, client, setting, code):
    staging = f"{shop.name}-staging"
    words = "-n", staging, "--prefix", f"/{staging}"
    shop.write(f"deploy.{setting}\n")
    shop.deploy()
    assert shop.deploy(*words, code=10)["code"] == code
    assert len(client.list("deployments", staging)) == 0
    shop.write(f"deploy.{setting}\ndeploy.namespaces.{staging}.{setting}\n")
    shop.deploy(*words)
    shop.deploy()


def test_a_key_that_is_withdrawn_during_the_migration_stays_withdrawn(shop, client, monkeypatch):
    secret = f"{shop.name}-login-key"
    (shop.folder / "shop.py").write_text(ISSUING)
    shop.deploy()
    shop.write(MIGRATE)
    monkeypatch.setattr(actions.Migration, "apply", lambda *_: client.delete("secrets", secret, shop.name))
    assert secret in shop.deploy(code=15)["detail"]
    assert secret not in [each["metadata"]["name"] for each in client.list("secrets", shop.name)]


@pytest.mark.parametrize("data", ["bWluZQ==", "/w=="])
def test_a_secret_with_the_name_of_the_key_and_other_content_is_named_and_kept(shop, client, data):
    secret = f"{shop.name}-login-key"
    (shop.folder / "shop.py").write_text(ISSUING)
    shop.run("deploy", "--namespace-only")
    create(client, "secrets", secret, shop.name, data={"key.json": data})
    assert secret in shop.deploy(code=2)["summary"]
    assert client.get("secrets", secret, shop.name)["data"] == {"key.json": data}


def test_an_owned_prefix_is_announced_and_withdrawn(shop, client):
    staging = f"{shop.name}-staging"
    words = "-n", staging, "--prefix", f"/{staging}"

    def list_owned(*words):
        return [each["path"] for each in shop.deploy(*words)["routes"] if each.get("owns")]

    (shop.folder / "shop.py").write_text(CODE + APP)
    shop.write('owns = { "shop:Orders" = ["/"] }\n')
    assert "accept_stripped_prefix" in shop.deploy(*words, code=10)["hint"]
    shop.write('owns = { "shop:Orders" = ["/"] }\ndeploy.accept_stripped_prefix = true\ndeploy.expose = "LoadBalancer"\n')
    assert (list_owned(), list_owned(*words)) == (["/"], [f"/{staging}/"])
    variables = [test_deploy.list_variables(each) for each in client.list("deployments", staging)]
    assert [each["SLOTH_OWNS_PREFIX"] for each in variables if "SLOTH_OWNS_PREFIX" in each] == ["1"]
    [app] = [each for each in variables if "SLOTH_GATEWAY_NAMESPACE" in each]
    pods = client.get("services", "sloth-gateway-pods", app["SLOTH_GATEWAY_NAMESPACE"])["spec"]
    assert (pods["clusterIP"], pods["publishNotReadyAddresses"], app["SLOTH_GATEWAY_PREFIX"]) == ("None", True, f"/{staging}")
    assert pods["selector"] == client.get("deployments", "sloth-gateway", shop.name)["spec"]["selector"]["matchLabels"]
    assert client.get("services", "sloth-gateway", shop.name)["spec"]["externalTrafficPolicy"] == "Local"
    shop.write("")
    assert list_owned() == []
    assert shop.deploy()["changes"] == []


def test_an_owner_believes_headers_only_behind_sloths_gateway(shop, client):
    (shop.folder / "shop.py").write_text(CODE + APP)
    settings = test_deploy.JWT + 'owns = { "shop:Orders" = ["/"] }\ndeploy.allow_from = ["ingress"]\n'
    settings += test_deploy.EXPORTABLE
    shop.write(settings)
    assert "SLOTH_OWNS_PREFIX" in shop.run("deploy", "--render").stdout
    assert "SLOTH_OWNS_PREFIX" not in shop.run("deploy", "--render", "gateway-api").stdout
    shop.run("deploy", "--chart", "chart")
    for enabled, mark, namespace in (("true", "1", "own"), ("false", "", "edge")):
        command = [f"{helm()}/helm", "template", "chart", f"--set=gateway.enabled={enabled},gateway.namespace=edge"]
        text = " ".join(subprocess.check_output([*command, "--namespace=own"], text=True).split())
        assert f'SLOTH_OWNS_PREFIX value: "{mark}"' in text and f'SLOTH_GATEWAY_NAMESPACE value: "{namespace}"' in text
    shop.write(test_deploy.JWT + 'owns = { "shop:Orders" = ["/"] }\ndeploy.gateway = false')
    shop.deploy()
    assert not any("SLOTH_OWNS_PREFIX" in test_deploy.list_variables(each) for each in client.list("deployments", shop.name))

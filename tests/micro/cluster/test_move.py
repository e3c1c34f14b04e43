"""A deployment with a backlog moves to JetStream on one real node, under load and with an interruption."""

import json
import secrets
from pathlib import Path

import pytest

from tests.e2e.cluster import Bed, eventually
from tests.micro import moving
from tests.micro.real.test_event_move import Customer

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(2400)]  # a new machine builds the images first

PROJECT = """
[tool.sloth.micro]
services = ["shop:Orders", "shop:Payments"]
[tool.sloth.micro.deploy]
gateway_replicas = 1
services.orders.replicas = 1
"""
# A second link to each log outlives its pod.
KEEP_LOGS = """
mkdir -p /var/log/kept
while sleep 1; do
  for log in /var/log/pods/shop_payments*/service/*.log; do ln "$log" "/var/log/kept/$(echo "$log" | tr / _)"; done
done </dev/null >/dev/null 2>&1 &
"""


@pytest.fixture
def bed(tmp_path):
    made = Bed(tmp_path / "shop", f"m{secrets.token_hex(3)}")
    made.env |= {"SLOTH_DATA_DIR": str(tmp_path / "data"), "SLOTH_MICRO_BASE": "debian"}
    made.folder.mkdir()
    made.write(workers=0)
    (made.folder / "shop.py").write_text(Path(moving.__file__).read_text())
    yield made
    made.destroy()


def list_names(bed, kind):
    found = json.loads(bed.sloth("kube", "get", kind, "-n", "shop", "-o", "json").stdout)["items"]
    return [each["metadata"]["name"] for each in found]


def test_no_event_is_lost_in_the_move_or_in_a_later_rollout(bed):
    def deploy(settings, *words, code=0):
        (bed.folder / "pyproject.toml").write_text(PROJECT + settings)
        return bed.json("micro", "deploy", *words, code=code)

    def check_charges():
        customer.check(bed.inside("control-1", "cat /var/log/kept/*"))

    customer, slow = Customer(), 'env.PAYMENT_SECONDS = "0.5"\n'
    bed.up()
    bed.inside("control-1", KEEP_LOGS)
    address = deploy(f"{slow}jetstream = false")["data"]["address"]
    for _ in range(300):
        customer.order(address)
    with customer.ordering(address, pause=0.2):
        assert deploy(slow, "--wait", "5", code=15)["errors"][0]["code"] == "micro/not-ready"
        assert deploy(slow)["data"]["broker"] == "jetstream"
        assert list_names(bed, "deployments") == ["orders", "payments", "sloth-gateway"]
        deploy("")
    eventually(check_charges, timeout=180, every=3)

    bed.sloth("kube", "scale", "deployment/payments", "--replicas", "0", "-n", "shop")
    bed.sloth(
        "kube", "wait", "pods", "-l", "app.kubernetes.io/name=payments", "--for", "delete", "--timeout", "120s", "-n", "shop"
    )
    customer.order(address)
    bed.sloth("kube", "delete", "pod", "jetstream-shop-0", "-n", "shop")
    assert deploy("jetstream = false", "--yes", code=2)["errors"][0]["code"] == "micro/events-lost"
    deploy("")
    eventually(check_charges, timeout=180, every=3)
    print(len(customer.accepted), "orders")
    bed.sloth("micro", "undeploy", "--yes")
    assert list_names(bed, "pods") == []

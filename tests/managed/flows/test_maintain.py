"""Rounds of `sloth maintain` on a managed cluster, which has no node for their memory."""

from tests.applications.kube.rollouts import RolloutRunner
from tests.degraded_cluster.maintenance import serve_webhook


def test_round_only_checks_and_is_remembered_here(shop, monkeypatch):
    shop.write(notify={"heartbeat": {"env": "HEARTBEAT_URL"}})
    with serve_webhook(monkeypatch) as webhook:
        shop.text("up")
        done = shop.data("maintain")
    assert (done["actions"], done["messages"], webhook.beats) == ([], [], 1)
    assert shop.data("status")["maintenance"]["last_round"]


def test_applications_are_checked_through_the_api(shop, client):
    values = {"image": "blog:1", "port": 80, "domain": "blog.test", "issuer": "mine", "ingressClass": "other"}
    shop.write(addons=[{"name": "blog", "use": "app", "values": values}])
    with RolloutRunner(client, "blog"):
        assert "blog: https://blog.test was not requested" in shop.text("up")
    client.delete("ingresses", "blog", "blog")
    assert any("Ingress blog does not exist" in line for line in shop.data("maintain")["problems"])
    shop.text("addons remove blog --yes")
    for pod in client.list("pods", "blog"):  # this API server has no garbage collector
        client.delete("pods", pod["metadata"]["name"], "blog")

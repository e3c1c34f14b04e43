"""A managed cluster from `plan` to `down`."""

from __future__ import annotations

import json
import threading
from contextlib import suppress
from dataclasses import asdict

import pytest
import yaml

from sloth.clouds import detect_own_public_ip
from sloth.kube import ApiError
from sloth.model.common_command_options import Options
from sloth.model.spec import AddonSpec
from sloth.operations.health.probe_for_polling_servers import probe_cluster
from tests.managed.flows.conftest import DIGEST, WORK
from tests.ports import free_port

COUNTS = ("desiredNumberScheduled", "currentNumberScheduled", "updatedNumberScheduled", "numberAvailable", "numberReady")


def rows(plan):
    return [(x["action"], x["name"]) for x in plan["machines"]]


def test_a_plan_names_cluster_pools_fee_and_end_of_support_and_creates_nothing(shop):
    text = shop.text("plan --exit-code", exit=3)
    for words in ("Create cluster", "2 x m7i.large in eu-central-1a", "0.10 USD an hour (73 a month)", "ends on 2099-03-27"):
        assert words in text
    assert text.count("160.00 USD") == text.count("73 a month") == 1
    assert shop.cloud.plan is None
    assert shop.error("kubeconfig")["code"] == "kubeconfig/none"


def test_pools_are_priced_only_while_machines_come_or_go(shop, monkeypatch):
    assert shop.data("plan")["bill"]["after"]["monthly"] == {"USD": 160}
    shop.data("up")
    monkeypatch.setattr(shop.cloud, "prices", None)
    assert "bill" not in shop.data("plan")


def test_a_plan_has_the_price_of_an_old_version(shop):
    shop.write(version="1.34", kubernetes={"support": "extended"})
    assert "0.60 USD an hour (438 a month)" in shop.text("plan")


def test_a_cluster_keeps_its_minor_when_the_spec_names_none(shop):
    shop.data("up")
    shop.write(version=None)
    assert shop.data("up")["changed"] == []
    assert shop.data("upgrade apply --yes")["to"] == "1.35"


@pytest.mark.parametrize(("offered", "chosen"), [(["1.34", "1.35", "1.37"], "1.35"), (["1.38", "1.37"], "1.37")])
def test_a_service_without_the_default_minor_gets_the_nearest(shop, monkeypatch, tmp_path, offered, chosen):
    monkeypatch.setattr(shop.cloud, "versions", lambda: dict.fromkeys(offered, ""))
    shop.write(version="1.36")
    assert shop.error("up")["code"] == "config/unknown-version"
    shop.write(version=None)
    assert shop.data(f"plan --out {tmp_path}/saved.plan")["kubernetes"] == chosen
    assert shop.data(f"up {tmp_path}/saved.plan")["kubernetes"].startswith(chosen)
    assert shop.data("up")["changed"] == []


def test_a_whole_life(shop):
    assert shop.data("up")["nodes"] == ["work1-0", "work1-1"]
    assert shop.data("up")["changed"] == []
    assert "nothing to change" in shop.text("plan --exit-code")
    status = shop.data("status")
    assert (status["healthy"], status["kubernetes"], status["managed"]["state"]) == (True, "1.35.4-x", "ACTIVE")
    assert "Rented Kubernetes: ACTIVE" in shop.text("status")
    assert "2 of 2 nodes are Ready" in shop.text("health")
    assert "work1-1" in shop.text("kube --cluster shop get nodes")
    assert [node.pool for node in probe_cluster(Options(cluster="shop")).nodes] == ["work", "work"]
    shop.text("kubeconfig --merge")
    assert shop.error("down")["code"] == "usage/no-terminal"
    down = shop.data("down --yes --cluster shop")
    assert (down["deleted"], down["left"], shop.cloud.plan) == (["cluster", "node pool work1"], [], None)
    assert "shop" not in (shop.folder / "config").read_text()
    assert not list(shop.folder.rglob("token.json"))


def test_a_saved_plan_is_applied_unless_the_cluster_has_moved(shop):
    shop.text("plan --out first.plan")
    shop.text("up first.plan")
    shop.write(pools=[{**WORK, "count": 3}])
    shop.text("plan --out second.plan")
    shop.cloud.upgrade_itself("1.36")
    assert shop.error("up second.plan")["code"] == "plan/moved"


def test_kubectl_gets_a_cached_token_that_no_log_or_plan_contains(shop, server, monkeypatch):
    shop.text("up --debug")
    shop.text("plan --out shop.plan --summary page.md")
    entry = yaml.safe_load(shop.text("kubeconfig"))["users"][0]["user"]["exec"]
    line = " ".join(entry["args"][entry["args"].index("kubeconfig") :])
    assert json.loads(shop.text(line))["status"]["token"] == server.token
    assert shop.service.issued == 1
    holders = [path for path in shop.folder.rglob("*") if path.is_file() and server.token.encode() in path.read_bytes()]
    assert [(path.name, path.stat().st_mode & 0o777) for path in holders] == [("token.json", 0o600)]
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "somebody-else")
    shop.text(line)
    assert shop.service.issued == 2


def test_a_second_operator_is_told_what_to_add_and_the_creator_stays(shop, server, monkeypatch):
    shop.text("up")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "somebody-else")
    shop.cloud.caller, shop.service.bearer = "role/second", "not-admitted"
    assert shop.error("up")["hint"] == "add role/second to spec.kubernetes.admins, then `sloth up`"
    assert "sloth status" in shop.text("kube --cluster shop get nodes", exit=11)
    shop.write(kubernetes={"admins": ["role/second"]})
    shop.service.bearer = server.token
    shop.text("up")
    assert shop.cloud.plan.admins == ("role/first", "role/second")


def test_a_moved_address_is_named_and_down_waits_for_force(shop, monkeypatch):
    monkeypatch.setattr(shop.cloud, "access", lambda: ("198.51.100.7/32",))
    monkeypatch.setattr(detect_own_public_ip, "public_address", lambda: "203.0.113.9/32")
    shop.write(access={"api": ["auto"]})
    shop.text("up")
    shop.cloud.server = f"https://127.0.0.1:{free_port()}"
    error = shop.error("status")
    assert ("moved to 203.0.113.9/32" in error["summary"], error["hint"]) == (True, "sloth up")
    monkeypatch.setattr(shop.cloud, "access", lambda: ("203.0.113.9/32",))
    assert rows(shop.data("plan")) == [("update", "cluster")]
    assert shop.error("down --yes")["code"] == "down/no-api"
    assert shop.cloud.plan.access_api == ("203.0.113.9/32",)
    assert "did not respond" in shop.data("down --yes --force")["left"][0]


def test_a_cluster_that_upgraded_itself_is_not_rolled_back(shop):
    shop.text("up")
    shop.cloud.upgrade_itself("1.36")
    shop.text("up")
    assert (shop.cloud.plan.version, shop.cloud.plan.pools[0].version) == ("1.36", "1.35")
    assert "sloth upgrade apply --to 1.36" in shop.text("health", exit=4)
    shop.text("upgrade apply --yes")
    assert shop.cloud.plan.pools[0].version == "1.36"


@pytest.mark.parametrize(
    ("change", "code", "where"),
    [
        ({"version": "1.36"}, "upgrade/spec-version", "spec.kubernetes.version"),
        ({"network": {"services": "10.44.0.0/16"}}, "plan/field-fixed", "spec.network.services"),
        ({"pools": [{**WORK, "location": "us-east-1a"}]}, "plan/field-fixed", "spec.pools[].location"),
        ({"pools": [{**WORK, "spot": True}]}, "managed/pool-fixed", "spec.pools[work].spot"),
        ({"providers": {"aws": {"disk": 80}}}, "managed/pool-fixed", "spec.providers.aws.disk"),
    ],
)
def test_what_cannot_change_is_refused_by_its_field(shop, change, code, where):
    shop.text("up")
    shop.write(**change)
    error = shop.error("up --yes")
    assert (error["code"], error["where"], len(shop.cloud.plans)) == (code, where, 1)


def test_only_its_own_cluster_in_its_own_account(shop, monkeypatch):
    shop.text("up")
    shop.cloud.account = "2"
    assert shop.error("down --yes")["code"] == "cloud/other-account"
    shop.cloud.account, plan, shop.cloud.plan = "1", shop.cloud.plan, None
    assert shop.error("up")["code"] == "managed/gone"
    shop.cloud.plan = plan
    monkeypatch.setenv("SLOTH_DATA_DIR", str(shop.folder / "other"))
    assert shop.error("up")["code"] == "managed/exists"


def test_what_the_cloud_lacks_is_refused_before_anything_is_created(shop):
    shop.write(version="1.29")
    assert shop.error("up")["hint"] == 'set spec.kubernetes.version to "1.36"'
    shop.write(pools=[{**WORK, "size": "m7i.huge"}])
    assert "m7i.huge" in shop.error("up")["summary"]
    shop.write(pools=[{**WORK, "size": ["m7i.huge", "m7i.xlarge"]}])
    shop.text("up")
    assert [plan.pools[0].size for plan in shop.cloud.plans] == ["m7i.xlarge"]
    assert shop.data("up")["changed"] == []


@pytest.fixture
def controller(client):
    """Reports every DaemonSet as ready."""
    over = threading.Event()

    def work():
        while not over.wait(0.2):
            for item in client.list("daemonsets", "kube-system"):
                counts = dict.fromkeys(COUNTS, 1)
                status = {**counts, "numberMisscheduled": 0, "observedGeneration": item["metadata"]["generation"]}
                with suppress(ApiError):
                    client.patch("daemonsets", item["metadata"]["name"], {"status": status}, "kube-system", subresource="status")

    thread = threading.Thread(target=work)
    thread.start()
    yield
    over.set()
    thread.join()


def test_addons_are_installed_without_nodes_by_digest(shop, client, controller):
    shop.text("up")
    shop.write(addons=["metrics-server", "node-problem-detector"])
    assert [x["name"] for x in shop.data("plan")["addons"]] == ["node-problem-detector"]
    shop.text("addons apply")
    (daemons,) = client.list("daemonsets", "*")
    assert daemons["spec"]["template"]["spec"]["containers"][0]["image"].endswith(f"@{DIGEST}")
    assert {x["action"] for x in shop.data("addons plan")["changes"]} == {"same"}
    assert "addons" in [x["area"] for x in shop.data("health")["findings"]]
    shop.write()
    assert "node-problem-detector is no longer in the spec" in shop.text("plan")
    shop.text("up --yes")
    assert not client.list("daemonsets", "*")


@pytest.mark.parametrize(
    "source",
    [
        {"csi": {"driver": "ebs.csi.aws.com", "volumeHandle": "vol-1"}},
        {"awsElasticBlockStore": {"volumeID": "vol-1"}},
        {"csi": {"driver": "files.example.com", "volumeHandle": "vol-1"}},
    ],
)
def test_down_tells_the_truth_about_a_retained_disk(shop, client, monkeypatch, source):
    monkeypatch.setattr(shop.service, "drivers", ("files.example.com",))
    shop.text("up")
    spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], **source}
    client.apply({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "data"}, "spec": spec})
    try:
        down = shop.data("down --yes")
    finally:
        client.delete("persistentvolumes", "data")
        client.patch("persistentvolumes", "data", {"metadata": {"finalizers": None}})
    assert "vol-1" in down["left"][-1]
    assert (shop.cloud.kept, len(down["left"])) == (["vol-1"], 1)


def test_tenants_work(shop, client):
    shop.text("up")
    shop.text("tenants create blue --cluster shop")
    assert client.get("namespaces", "blue")


def test_all_callers_notice_that_the_dns_is_gone(shop, client):
    shop.text("up")
    client.delete("deployments", "coredns", "kube-system")
    samples = [x["labels"] for x in shop.data("metrics show")["samples"] if x["name"] == "sloth_health_problems"]
    found = {
        "status": shop.answer("status")["data"]["findings"],
        "page": [asdict(check) for check in probe_cluster(Options()).findings],
        "assistant": shop.answer("ask what is wrong")["data"]["data"]["causes"],
        "metrics": samples,
    }
    codes = {caller: {row["code"] for row in rows if row["severity"] == "critical"} for caller, rows in found.items()}
    assert codes == {caller: {"system-workload-missing"} for caller in found}


def test_every_up_fails_while_the_cloud_refuses_the_load_balancer(shop, client, monkeypatch):
    for module in ("create_or_update_cluster", "await_ingress_balancer"):  # the addon itself would download its definitions
        monkeypatch.setattr(f"sloth.cluster.{module}.list_ingress_with_balancer", lambda _: [AddonSpec(name="traefik")])
    monkeypatch.setattr("sloth.cluster.await_ingress_balancer._TIMEOUT_AT_CLOUD", 0)
    meta = {"name": "traefik", "namespace": "kube-system"}
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
    uid = client.create({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec})["metadata"]["uid"]
    event = {"type": "Warning", "message": "TooManyLoadBalancers", "involvedObject": {"kind": "Service", "uid": uid, **meta}}
    client.create({"apiVersion": "v1", "kind": "Event", "metadata": meta, **event})
    try:
        assert "TooManyLoadBalancers" in shop.text("up", exit=15)
        assert shop.error("up")["code"] == "addons/load-balancer-failed"
        assert "TooManyLoadBalancers" in str(shop.answer("status"))
        status = {"loadBalancer": {"ingress": [{"hostname": "shop.example.com"}]}}
        client.patch("services", "traefik", {"status": status}, "kube-system", subresource="status")
        assert shop.data("up")["changed"] == []
    finally:
        client.delete("services", "traefik", "kube-system")

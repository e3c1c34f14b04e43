"""Pools are replaced, deleted and upgraded only as announced, and with respect for disruption budgets."""

from __future__ import annotations

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.kube.pod_security_violations import ENFORCE
from sloth.managed import reconcile_pools as phases
from sloth.model.managed_cluster_types import GROUP_LABEL
from sloth.model.node import BY_DRAIN, NO_BALANCERS_LABEL
from tests.managed.flows.conftest import WORK

QUICK = {**WORK, "disruption": {"drainTimeout": "1s"}}
LARGER = {**QUICK, "size": "m7i.xlarge"}


def pools(shop):
    return [(pool.name, pool.size) for pool in shop.cloud.plan.pools]


def guard(client, node, **more):
    """A running pod whose budget allows no eviction. No controller runs, so the test writes each status."""
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "db", "uid": "1", "controller": True}
    meta = {"name": "db", "namespace": "default", "labels": {"app": "db"}, "ownerReferences": [owner]}
    spec = {"nodeName": node, "terminationGracePeriodSeconds": 0, "containers": [{"name": "db", "image": "db"}]}
    client.create({"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec | more})
    running = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    client.patch("pods", "db", {"status": running}, "default", subresource="status")
    budget = {"minAvailable": 1, "selector": {"matchLabels": {"app": "db"}}}
    client.create(
        {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "db"}, "spec": budget}, "default"
    )
    counts = {"observedGeneration": 1, "disruptionsAllowed": 0, "currentHealthy": 1, "desiredHealthy": 1, "expectedPods": 1}
    client.patch("poddisruptionbudgets", "db", {"status": counts}, "default", subresource="status")


def test_plans_and_questions_name_the_outage(shop, client):
    shop.text("up")
    guard(client, "work1-1", nodeSelector={"disk": "none"})
    stays = "ReplicaSet default/db is down and stays down"
    assert stays in shop.text("upgrade plan --to 1.36", exit=15)
    assert stays in shop.error("up --replace work")["detail"]
    shop.write(pools=[{**WORK, "name": "renamed"}])
    assert stays in shop.text("plan")
    shop.write(pools=[{**WORK, "count": 1}])
    assert "the outage is unknown: the cloud chooses the nodes" in shop.error("up")["detail"]


def test_a_replacement_waits_for_a_budget_and_goes_on_with_the_next_up(shop, client):
    shop.text("up")
    guard(client, "work1-1")
    shop.write(pools=[LARGER])
    assert shop.error("up --yes")["hint"] == "sloth up --replace work"
    assert "work1 is drained and deleted when work2 is Ready" in shop.error("up --replace work")["detail"]
    assert pools(shop) == [("work1", "m7i.large")]
    error = shop.error("up --replace work --yes")
    assert (error["code"], "default/db" in error["summary"]) == ("node/drain-blocked", True)
    assert pools(shop) == [("work1", "m7i.large"), ("work2", "m7i.xlarge")]
    assert shop.error("up --replace work --yes")["code"] == "node/drain-blocked"
    assert len(pools(shop)) == 2
    shop.text("nodes drain work1-1 --force-budget default/db")
    shop.text("up")
    assert pools(shop) == [("work2", "m7i.xlarge")]


@pytest.mark.parametrize(
    ("line", "warns"),
    [
        ("nodes drain work1-1", True),
        ("nodes drain work1-0", False),
        ("up --replace work --yes", True),
        ("upgrade apply --to 1.36 --yes", True),
    ],
)
def test_every_drain_names_the_pods_that_would_not_come_back(shop, client, line, warns):
    shop.text("up")
    guard(client, "work1-1")
    client.delete("poddisruptionbudgets", "db", "default")
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": "db", "uid": "1", "controller": True}
    client.patch("pods", "db", {"metadata": {"ownerReferences": [owner]}}, "default")
    client.patch("namespaces", "default", {"metadata": {"labels": {ENFORCE: "restricted"}}})
    try:
        done = CliRunner().invoke(app, line.split())
    finally:
        client.patch("namespaces", "default", {"metadata": {"labels": {ENFORCE: None}}})
    assert (done.exit_code, "will refuse new pods of Pod default/db" in done.output) == (0, warns), done.output


def test_a_replacement_that_the_cloud_refuses_can_be_taken_back(shop):
    shop.text("up")
    shop.write(pools=[LARGER])
    shop.cloud.refuse = lambda plan: any(pool.size == "m7i.xlarge" for pool in plan.pools)
    assert shop.error("up --replace work --yes")["code"] == "cloud/failed"
    shop.write()
    assert shop.data("up")["changed"] == []
    assert pools(shop) == [("work1", "m7i.large")]


def test_a_node_that_the_cloud_adds_during_the_drain_is_drained_too(shop, client, monkeypatch):
    """eksctl#8711."""
    shop.text("up")
    drain, drained = phases.drain_members, []

    def scale_up(spec, members, *more, **rules):
        if not drained:
            client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "late", "labels": {GROUP_LABEL: "work1"}}})
        drained.extend(member.name for member in members)
        return drain(spec, members, *more, **rules)

    monkeypatch.setattr(phases, "drain_members", scale_up)
    shop.text("up --replace work --yes")
    assert drained == ["work1-0", "work1-1", "late"]


def test_a_pool_that_scales_is_replaced_with_as_many_nodes_as_it_has(shop):
    """terraform-google-kubernetes-engine#794."""
    fixed = {key: value for key, value in WORK.items() if key != "count"}
    shop.write(pools=[{**fixed, "autoscale": {"min": 1, "max": 5}}])
    shop.text("up")
    shop.cloud.scale("work1", 3)
    shop.text("up --replace work --yes")
    assert [(plan.pools[-1].name, plan.pools[-1].count) for plan in shop.cloud.plans[1:]] == [("work2", 3), ("work2", 1)]


def test_no_pod_is_drained_away_from_the_zone_of_its_disk_and_its_pool_can_come_back(shop, client):
    """terraform-aws-eks#1895."""
    other = {**WORK, "name": "more", "location": "eu-central-1b"}
    shop.write(pools=[WORK, other])
    shop.text("up")
    rule = {"key": "topology.ebs.csi.aws.com/zone", "operator": "In", "values": ["eu-central-1b"]}
    spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "csi": {"driver": "disks", "volumeHandle": "1"}}
    spec |= {"claimRef": {"namespace": "default", "name": "db"}}
    spec |= {"nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}}
    client.apply({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "zonal"}, "spec": spec})
    guard(client, "more1-0", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "db"}}])
    shop.write()
    error = shop.error("up --yes")
    assert (error["code"], "default/db: eu-central-1b" in error["detail"]) == ("managed/volume-zone", True)
    shop.write(pools=[WORK, other])
    assert shop.data("up")["nodes"] == ["more1-0", "more1-1", "work1-0", "work1-1"]


def test_no_pool_goes_or_shrinks_unannounced(shop):
    shop.write(pools=[WORK, {**WORK, "name": "more"}])
    shop.text("up")
    shop.write(pools=[{**WORK, "count": 1}])
    plan = shop.text("plan")
    assert all(words in plan for words in ("delete node pool", "may ignore disruption budgets"))
    assert "drain pool more1" in shop.text("plan --verbose")
    assert shop.error("up")["code"] == "usage/no-terminal"
    shop.write(pools=[{**WORK, "count": 1}], protect=True)
    assert shop.error("up --yes")["code"] == "usage/protected"
    assert len(shop.cloud.plans) == 1
    shop.write(pools=[{**WORK, "count": 1}])
    assert shop.data("up --yes")["nodes"] == ["work1-0"]


def test_a_pool_of_somebody_else_stays_and_keeps_its_name(shop):
    shop.text("up")
    shop.cloud.foreign = ("work2",)
    shop.text("up --replace work --yes")
    assert pools(shop) == [("work3", "m7i.large")]
    assert "not in the spec" in shop.text("health", exit=4)


def test_an_inner_pool_is_drained_before_it_changes(shop, client, monkeypatch):
    monkeypatch.setattr(shop.service, "inner_pool", "system")
    system = {**QUICK, "name": "system"}
    shop.write(pools=[system])
    shop.text("up")
    shop.write(pools=[{**system, "size": "m7i.xlarge"}])
    assert shop.error("up")["code"] == shop.error("up --replace system --yes")["code"] == "managed/inner-pool"
    shop.write(pools=[{**system, "size": "m7i.xlarge"}, WORK])
    assert shop.error("up")["hint"] == "sloth up --replace system"
    guard(client, "system-0")
    assert shop.error("up --replace system --yes")["code"] == "node/drain-blocked"
    assert pools(shop)[0] == ("system", "m7i.large")
    client.delete("poddisruptionbudgets", "db", "default")
    shop.text("up")
    assert pools(shop)[0] == ("system", "m7i.xlarge")
    assert {row["state"] for row in shop.data("nodes list")["nodes"]} == {"joined"}


def test_nodes_are_added_and_cordoned_by_the_clouds_names(shop):
    shop.text("up")
    shop.text("nodes add work --yes")
    shop.text("nodes cordon work1-2")
    assert [row["state"] for row in shop.data("nodes list")["nodes"]] == ["joined", "joined", "cordoned"]
    shop.text("nodes uncordon work1-2")
    assert "cordoned" not in shop.text("nodes list")
    assert shop.error("nodes drain work-1")["code"] == "usage/unknown-node"


def test_status_reports_a_drains_label_until_its_hint_is_run(shop):
    shop.text("up")
    shop.cloud.client.patch("nodes", "work1-0", {"metadata": {"labels": {NO_BALANCERS_LABEL: BY_DRAIN}}})
    (found,) = [each for each in shop.answer("status")["data"]["findings"] if each["code"] == "node-excluded"]
    shop.text(found["hint"].removeprefix("sloth "))
    assert "node-excluded" not in str(shop.answer("status"))


def test_an_upgrade_takes_one_step_after_the_other_and_applies_no_other_edit(shop):
    shop.write(pools=[WORK, {**WORK, "name": "more"}])
    shop.text("up")
    shop.write(version="1.36", pools=[WORK])
    assert "~ control plane to 1.36" in shop.text("upgrade plan --exit-code", exit=3)
    assert shop.data("upgrade plan")["findings"] == []
    assert shop.error("upgrade apply")["code"] == "usage/no-terminal"
    shop.text("upgrade apply --yes")
    steps = [" ".join([x.version, x.addons_version, *(pool.version for pool in x.pools)]) for x in shop.cloud.plans[1:]]
    assert steps == ["1.36 1.35 1.35 1.35", "1.36 1.36 1.35 1.35", "1.36 1.36 1.36 1.35", "1.36 1.36 1.36 1.36"]
    assert shop.data("status --cluster shop")["healthy"]
    assert "already runs 1.36" in shop.text("upgrade apply --yes")


def test_an_upgrade_names_the_budget_that_stops_it_and_resumes(shop, client):
    shop.text("up")
    guard(client, "work1-0")
    assert "default/db never allows an eviction" in shop.text("upgrade plan", exit=15)
    assert shop.error("upgrade apply --to 1.36 --yes")["code"] == "upgrade/blocked"
    client.patch("poddisruptionbudgets", "db", {"status": {"expectedPods": 2}}, "default", subresource="status")
    shop.cloud.refuse = lambda plan: plan.pools[0].upgrading
    error = shop.error("upgrade apply --to 1.36 --yes")
    assert ("default/db" in error["summary"], error["hint"]) == (True, "sloth upgrade apply --resume")
    assert shop.data("up")["changed"] == []
    shop.cloud.refuse = lambda plan: False
    shop.text("upgrade apply --resume --yes")
    assert shop.cloud.plan.pools[0].version == "1.36"


def test_an_upgrade_is_not_done_while_nodes_are_older_than_the_cloud_says(shop, monkeypatch):
    """Azure/AKS#3508."""
    shop.text("up")
    with monkeypatch.context() as patch:
        patch.setattr(shop.cloud, "_write_nodes", lambda: None)
        error = shop.error("upgrade apply --to 1.36 --yes")
    assert (error["code"], error["hint"]) == ("managed/nodes-late", "sloth up --replace work")
    shop.text("up --replace work --yes")
    assert "runs 1.36" in shop.text("upgrade apply --resume --yes")


def test_an_upgrade_skips_no_minor(shop):
    shop.write(version="1.34")
    shop.text("up")
    assert shop.error("upgrade apply --to 1.36 --yes")["code"] == "upgrade/skipped-minor"


def test_dry_runs_list_and_change_nothing(shop, client):
    shop.text("up")

    def look():
        return len(shop.cloud.plans), client.list("nodes"), (shop.folder / "sloth.yaml").read_text(), shop.data("state show")

    before = look()
    listed = {
        "up --replace work": "work1 is drained and deleted",
        "nodes add work": "the spec is edited",
        "nodes drain work1-1": "drain work1-1",
        "down": "will be deleted",
    }
    for line, words in listed.items():
        assert words in shop.text(f"{line} --dry-run"), line
        assert look() == before, line


def test_nodes_update_rolls_pool_after_pool_and_continues(shop):
    shop.service.updates_images = False
    shop.write(pools=[WORK, {**WORK, "name": "web"}])
    shop.text("up")
    assert shop.cloud.plan.maintains_itself
    assert "newest images" in shop.text("nodes update")
    images = shop.cloud.newer_images = {"work1": "new", "web1": "new"}
    assert shop.data("nodes update --dry-run --pool web")["images"] == {"web1": "new"}
    assert shop.error("nodes update --yes work1-0")["code"] == "usage/managed"
    assert shop.error("nodes update --yes --pool none")["code"] == "usage/unknown-pool"
    assert shop.error("nodes update")["code"].startswith("usage/")  # nobody has agreed
    assert shop.cloud.newer_images == images
    shop.cloud.refuse = lambda plan: plan.pools[1].image
    assert shop.error("nodes update --yes")["hint"].startswith("sloth nodes update")
    shop.cloud.refuse = lambda plan: False
    assert shop.data("nodes update --yes")["changed"] == ["web1"]
    shop.text("up")
    assert [pool.image for pool in shop.cloud.plan.pools] == ["", ""]
    shop.cloud.newer_images = images
    shop.cloud.upgrade_itself("1.36")
    assert shop.error("nodes update --yes")["code"] == "update/blocked"

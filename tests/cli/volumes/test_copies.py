"""Replicated volumes in drains, removals and `recover`. The tests act for the operator, which does not run."""

import shutil
from dataclasses import replace
from operator import call

import pytest

from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.backup.pvc_coverage import parse_claims
from sloth.errors import KubernetesError
from sloth.health.addons import list_observed_entries
from sloth.health.applications.read_sites_and_workloads import ApplicationObserver
from sloth.kube import threads
from sloth.model.os_updates import Updates
from sloth.model.replicated_volumes import COPY_OF
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.phases.await_and_rebuild_volume_copies import await_switchover, wait_before_drain
from sloth.phases.nodes.rolling.preflight_checks import check_nodes
from sloth.phases.nodes.rolling.read_cluster_status import ObservedNode, Overview
from sloth.phases.volumes.list_local_volumes import list_volumes
from tests.copies import DATABASES, Copies

COVERS = (
    "sloth/model/replicated_volumes.py",
    "sloth/phases/await_and_rebuild_volume_copies.py",
    "sloth/applications/replication_status.py",
    "sloth/health/applications/workload_faults.py",
    "sloth/cluster/volume_restore/rebuild_lost_replicas.py",
    "sloth/operations/recover/replicated_volumes.py",
    "sloth/phases/nodes/remove.py",
    "sloth/phases/volumes/guard.py",
    "sloth/health/lost_local_volume_checks.py",
)

NODES = ("work-1", "work-2", "cp-1")


@pytest.fixture
def copies(world, storage, monkeypatch):
    """The primary is on work-1, and the spool on work-2."""
    made = Copies(storage.client, storage.folder)
    monkeypatch.setattr(type(storage.client), "exec", made.run_psql)
    made.add_database(NODES, "work-2")
    for name in NODES:
        made.set_ready("nodes", name, True)
    world.state.save(replace(world.state.load(), addons={"cloudnative-pg": "v1.31.0"}))
    world.host("cp-1").on(r"toy kubectl get deployments,daemonsets,statefulsets -A -l sloth.dev/addon .*", lambda *_: "")
    monkeypatch.setattr("sloth.phases.addons.apply.Addons.run", lambda _, cluster: _skip(cluster))
    monkeypatch.setattr("sloth.cluster.volume_restore.rebuild_lost_replicas._REBUILD_SECONDS", 2.0)
    monkeypatch.setattr("sloth.phases.await_and_rebuild_volume_copies._FAILOVER_SECONDS", 4.0)
    monkeypatch.setattr("sloth.phases.await_and_rebuild_volume_copies._SWITCHOVER_SECONDS", 8.0)
    return made


def _skip(cluster):
    return cluster
    yield


def judge(copies):
    return {volume.claim.removeprefix("default/"): volume.redundancy for volume in list_volumes(copies.client, NODES)}


def fail(copies, *pods):
    for pod in pods:
        copies.set_ready("pods", pod, False)


def lose_disk(copies, *claims):
    for claim in claims:
        shutil.rmtree(copies.folder / claim)
        fail(copies, "db-0" if claim == "db" else claim.removeprefix("data-"))


def act_as_operator(copies, monkeypatch, action):
    monkeypatch.setattr(threads.time, "sleep", lambda _seconds: action())


def codes(document):
    return [error["code"] for error in document["errors"]]


@pytest.mark.parametrize(
    ("failed", "target", "verdicts"),
    [
        ([], "db-1", "spare spare spare spare"),
        (["db-2"], "db-1", "serving spare serving spare"),
        (["db-1"], "pending", "spare serving serving spare"),
        (["db-2", "db-3"], "db-1", "serving spare spare spare"),
        (["db-2", "db-3"], "db-2", "serving partial partial spare"),
        (["db-1", "db-2"], "db-1", "partial partial serving spare"),
        (["db-1", "db-3"], "db-1", "partial serving partial -"),
        (["db-1", "db-2", "db-3"], "db-1", "- - - -"),
    ],
)
def test_a_copy_is_spare_if_the_others_have_every_write(copies, failed, target, verdicts):
    fail(copies, *failed)
    copies.set_primary("db-1", target)
    found = judge(copies)
    assert " ".join(found[name] or "-" for name in ("db-1", "db-2", "db-3", "db")) == verdicts


def test_a_ready_pod_on_a_node_that_is_not_ready_is_no_copy(copies):
    fail(copies, "db-1")
    copies.set_ready("nodes", "work-2", False)
    assert judge(copies)["db-1"] == "partial"


@pytest.mark.parametrize("state", ["no primary yet", "superseded", "deleted"])
def test_the_spool_has_the_data_unless_the_operator_has_it(copies, state):
    if state == "deleted":
        copies.client.delete(DATABASES, "db")
    elif state == "superseded":
        copies.client.patch(DATABASES, "db", {"metadata": {"annotations": {"sloth.dev/superseded": "true"}}}, how="merge")
    else:
        copies.set_primary("", "db-1")
    assert set(judge(copies).values()) == {""}


def test_a_stateful_set_needs_two_other_copies(copies):
    copies.add_store(NODES)
    fail(copies, "store-0")
    assert judge(copies)["data-store-0"] == "spare"
    fail(copies, "store-1")
    assert judge(copies)["data-store-0"] == "partial"


@pytest.mark.parametrize(
    "command", ["nodes replace work-2", "nodes remove work-2", "up --replace work-2", "recover --replace work-2"]
)
def test_a_replica_and_the_spool_are_rebuilt_without_a_flag(world, copies, sloth, command):
    if command.startswith("recover"):
        world.refused.add("work-2")
        fail(copies, "db-2", "db-0")
        assert "--allow-data-loss" not in sloth("recover", "--yes").output
        world._tick = lambda what: "delete" in what and world.refused.clear()
    done = sloth(*command.split(), "--yes")
    assert done.exit_code == 0, done.output
    text = " ".join(done.output.split())
    assert "is rebuilt from the other copies: PVC default/db of work-2 PVC default/db-2 of work-2" in text
    assert "default/db has 2 of 3 copies ready" in text and "be lost" not in text
    assert copies.list_claims() == {"db": None, "db-1": "pv-db-1", "db-3": "pv-db-3"}
    spool = copies.client.get("pvc", "db")["metadata"]
    assert spool["labels"][COPY_OF] == "db" and not spool.get("annotations")
    assert [item["metadata"]["name"] for item in copies.client.list("pv")] == ["pv-db-1", "pv-db-3"]


def test_the_plan_loses_nothing(world, copies, envelope, sloth):
    world.write(workers=1)
    _, document = envelope("plan")
    assert [each["claim"] for each in document["data"]["rebuilt_volumes"]] == ["default/db", "default/db-2"]
    text = sloth("plan").stdout
    assert "PVC default/db-2 is rebuilt from the other copies" in text and "--allow-data-loss" not in text
    assert len(copies.list_claims()) == 4


def test_a_rolling_replacement_waits_for_each_new_copy_and_for_the_new_primary(world, copies, envelope, monkeypatch):
    seen = []

    def operate():
        claims = copies.list_claims()
        seen.append(sorted(name for name in claims if name != "db"))
        if not copies.client.list("pods", labels="cnpg.io/instanceName=db-1") and "db-1" in claims:
            copies.set_primary("db-3")
        for name, node in (("db-1", "work-1"), ("db-2", "work-2")):
            if name not in claims:
                copies.client.uncordon(node)
                copies.add_instance(name, node)

    act_as_operator(copies, monkeypatch, operate)
    code, document = envelope("nodes", "replace", "work-1", "work-2", "--yes")
    assert code == 0, document
    assert list(dict.fromkeys(map(tuple, seen))) == [("db-1", "db-2", "db-3"), ("db-2", "db-3"), ("db-1", "db-3")]


def test_the_pvc_of_a_primary_stays_until_the_failover(copies, sloth):
    done = sloth("nodes", "remove", "work-1", "--yes")
    assert "stays until another copy is the primary" in done.output and "db-1" in copies.list_claims()
    copies.client.delete("nodes", "work-1")
    copies.set_primary("db-2")
    assert sloth("recover", "--yes").exit_code == 0
    assert "db-1" not in copies.list_claims()


def test_a_removal_does_not_begin_while_another_copy_is_missing(world, copies, envelope):
    fail(copies, "db-3")
    before = world.state.load().leases, world.machines.survey()
    _, document = envelope("nodes", "replace", "work-2", "--yes", "--allow-data-loss")
    assert codes(document) == ["volumes/rebuilding"]
    assert (world.state.load().leases, world.machines.survey()) == before and world.state.load().goal is None


def test_a_copy_that_fails_during_the_drain_stops_the_removal(world, copies, envelope, monkeypatch):
    from sloth.phases import drain

    drained = drain._drain_node
    monkeypatch.setattr(drain, "_drain_node", lambda *arguments: (drained(*arguments), fail(copies, "db-1")))
    machines = world.machines.survey()
    _, document = envelope("nodes", "remove", "work-2", "--yes")
    assert codes(document) == ["volumes/would-be-lost"]
    assert world.machines.survey() == machines and copies.list_claims()["db-2"]
    copies.set_ready("pods", "db-1", True)


def test_a_dead_primary_needs_the_flag_if_only_one_replica_is_ready(world, copies, envelope):
    world.refused.add("work-1")
    fail(copies, "db-1", "db-2")
    _, document = envelope("recover", "--replace", "work-1", "--yes")
    assert codes(document) == ["volumes/would-be-lost"]


def test_down_lists_the_copies_as_lost(copies, sloth):
    assert "PVC default/db-2" in sloth("down", "--dry-run").output


def test_a_drain_waits_for_the_other_copies(copies, monkeypatch):
    wait_before_drain(["work-1"], 0, (), copies.client, pytest.fail)
    with pytest.raises(KubernetesError, match="cannot spare the copies on work-1"):
        wait_before_drain(["work-1", "work-2"], 0, (), copies.client, print)
    fail(copies, "db-2")
    wait_before_drain(["work-2"], 0, (), copies.client, pytest.fail)  # as when an operation is resumed
    wait_before_drain(["work-1"], 0, ["default/db"], copies.client, pytest.fail)
    act_as_operator(copies, monkeypatch, lambda: copies.set_ready("pods", "db-2", True))
    said = []
    wait_before_drain(["work-1"], 60, (), copies.client, said.append)
    assert said == ["waiting up to 60 s: default/db has 2 of 3 copies ready"]


def test_nothing_is_evicted_until_the_replicas_follow_the_new_primary(copies, monkeypatch):
    await_switchover(["work-2"], 60, copies.client, pytest.fail)
    steps = [
        lambda: (copies.set_primary("db-1", "db-2"), fail(copies, "db-1")),
        lambda: copies.set_primary("db-2", "db-2"),
        lambda: copies.set_ready("pods", "db-1", True),
    ]
    act_as_operator(copies, monkeypatch, lambda: call(steps.pop(0)))
    await_switchover(["work-1"], 60, copies.client, print)
    assert not steps


@pytest.mark.parametrize("verb", ["drain", "reboot"])
def test_a_drain_is_refused_before_the_cordon(copies, envelope, verb):
    fail(copies, "db-2")
    _, document = envelope("nodes", verb, "work-1", "--timeout", "4")
    assert codes(document) == ["volumes/rebuilding"]
    assert not copies.client.get("nodes", "work-1")["spec"].get("unschedulable")


@pytest.mark.parametrize("is_resumed", [False, True])
def test_a_rolling_operation_does_not_begin_while_a_copy_is_missing(is_resumed):
    node = ObservedNode(name="a", version="v1", ready=True, cordoned=is_resumed, drained=is_resumed)
    seen = Overview(nodes={"a": node}, missing_copies=("shop/db has 2 of 3 copies ready",))
    assert [each.code for each in check_nodes(seen, {"a": ""}, [], "kubelet")] == ([] if is_resumed else ["volumes"])


def test_an_update_is_blocked_by_a_missing_copy(copies, sloth, monkeypatch):
    monkeypatch.setattr(Updates, "has_work", True)
    assert "copies ready" not in sloth("nodes", "update", "--dry-run").output
    fail(copies, "db-2")
    done = sloth("nodes", "update", "--yes")
    assert done.exit_code and "default/db has 2 of 3 copies ready" in done.output
    assert not any(node["spec"].get("unschedulable") for node in copies.client.list("nodes"))


def test_backups_are_expected_only_of_the_spool(copies, storage):
    rows = [line.split("\t") for line in storage.as_kubectl(None, None).splitlines()]
    assert [claim.volume.claim for claim in parse_claims(rows)] == ["default/db"]


def test_a_surviving_primary_needs_no_consent(copies, sloth):
    lose_disk(copies, "db-2", "db-3", "db")
    for command in ("volumes list", "health"):
        text = sloth(*command.split()).output
        assert "sloth recover" in text and "volumes restore" not in text and "volumes reset" not in text, text
    assert "default/db takes no writes" in sloth("recover", "--yes").output  # no operator creates new copies
    assert copies.list_claims() == {"db": None, "db-1": "pv-db-1"}


def test_a_surviving_replica_is_promoted_only_with_consent(copies, envelope, monkeypatch):
    lose_disk(copies, "db-1", "db-2")
    (copies.folder / "db-1").mkdir()  # as the kubelet of a new host with the same name does
    before = copies.list_claims(), copies.read_status()
    for command, hint in (("up", "recover"), ("recover --yes", "recover --allow-data-loss")):
        _, document = envelope(*command.split())
        assert codes(document) == ["recover/needs-decision"] and document["errors"][0]["hint"].startswith(f"sloth {hint}")
    assert envelope("recover", "--dry-run", "--allow-data-loss")[0] == 3
    assert (copies.list_claims(), copies.read_status()) == before

    assert codes(envelope("recover", "--yes", "--allow-data-loss")[1]) == ["volumes/rebuilding"]  # the server does not follow
    assert (copies.read_status()["phase"], copies.list_claims()) == ("Failing over", before[0])
    act_as_operator(copies, monkeypatch, lambda: copies.set_primary(copies.read_status()["targetPrimary"]))
    assert "takes no writes" in envelope("recover", "--yes", "--allow-data-loss")[1]["errors"][0]["summary"]
    assert (copies.read_status()["currentPrimary"], copies.list_claims()) == ("db-3", {"db": "pv-db", "db-3": "pv-db-3"})


def test_the_last_copy_of_a_store_refills_the_others_only_with_consent(copies, envelope):
    copies.add_store(NODES)
    lose_disk(copies, "data-store-0")
    fail(copies, "store-0", "store-1", "store-2")
    before = copies.list_claims()
    envelope("recover", "--yes", "--allow-data-loss")  # two disks are left
    lose_disk(copies, "data-store-1")
    _, document = envelope("recover", "--yes")
    assert document["errors"][0]["hint"].startswith("sloth recover --allow-data-loss") and copies.list_claims() == before
    assert codes(envelope("recover", "--yes", "--allow-data-loss")[1]) == ["volumes/rebuilding"]  # no pod starts here
    assert before.keys() - copies.list_claims().keys() == {"data-store-0", "data-store-1"}


def test_nothing_is_promoted_while_another_disk_may_have_newer_writes(copies, sloth):
    lose_disk(copies, "db-1")
    fail(copies, "db-2")
    sloth("recover", "--yes", "--allow-data-loss")
    assert copies.read_status()["targetPrimary"] == "db-1" and len(copies.list_claims()) == 4


def test_a_new_copy_that_is_still_empty_is_not_lost(copies, sloth):
    (copies.folder / "db-2/data").unlink()
    copies.client.patch("pods", "db-2", {"status": {"phase": "Pending", "conditions": []}}, subresource="status")
    assert "no problems found" in sloth("recover", "--yes").stdout


def report_replicas(copies):
    """Return the findings about the database, as a standalone entry of the spec."""
    meta = {"namespace": "default", "name": "db", "labels": {COPY_OF: "db", LABEL: "db"}}
    template = {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [{"name": "postgres", "image": "postgres"}]}}
    spec = {"selector": {"matchLabels": {"app": "db"}}, "template": template}
    copies.client.apply({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": meta, "spec": spec}, force=True)
    entry = AddonSpec(name="db", use="postgres", namespace="default", values={"replicas": 3})
    observed = list_observed_entries(ClusterSpec(name="", addons=(entry,)), Record(cluster="", addons={"db": "18"}))
    return [(each.code, each.hint) for each in ApplicationObserver(copies.client, {}).observe(observed)["db"].faults]


def test_a_ready_replica_that_does_not_stream_is_reported_and_is_no_copy(copies, sloth):
    assert report_replicas(copies) == []
    copies.streams = ["db-3"]
    assert report_replicas(copies) == [("replica-behind", "sloth kube logs db-2 --namespace default --tail 20")]
    assert judge(copies) == {"db-1": "serving", "db-2": "spare", "db-3": "serving", "db": "spare"}
    with pytest.raises(KubernetesError, match="cannot spare"):
        wait_before_drain(["cp-1"], 0, (), copies.client, print)
    sloth("recover", "--yes")  # it may still catch up
    assert len(copies.list_claims()) == 4


def test_a_missing_replica_is_reported_and_no_replica_is_critical(copies):
    copies.client.patch(DATABASES, "db", {"spec": {"instances": 3}}, how="merge")
    copies.client.delete("pods", "db-2", grace=0)
    assert [code for code, _ in report_replicas(copies)] == ["replica-behind"]
    copies.streams = []
    assert [code for code, _ in report_replicas(copies)] == ["replica-behind"] * 2


def test_no_ready_copy_is_spare_while_the_primary_does_not_respond(copies):
    copies.streams = None
    assert judge(copies) == {"db-1": "serving", "db-2": "serving", "db-3": "serving", "db": "spare"}
    assert [code for code, _ in report_replicas(copies)] == ["not-read"]


@pytest.mark.parametrize("cause", ["lost slot", "diverged"])
def test_only_recover_replaces_a_replica_that_cannot_catch_up(copies, sloth, cause):
    copies.streams = ["db-3", "_cnpg_db_2"] if cause == "lost slot" else ["db-3"]
    if cause == "diverged":
        copies.client.patch(DATABASES, "db", {"status": {"divergedInstances": {"db-2": {}}}}, how="merge", subresource="status")
        fail(copies, "db-2")
    assert report_replicas(copies) == [("replica-behind", "sloth recover")]
    sloth("up")
    assert "db-2" in copies.list_claims()
    done = sloth("recover", "--yes")
    assert done.exit_code == 0 and "cannot catch up" in done.output, done.output
    assert sorted(copies.list_claims()) == ["db", "db-1", "db-3"]
    assert copies.client.get("pv", "pv-db-2")  # without it, the provisioner would leave the files
    assert any("pg_drop_replication_slot" in query and "'_cnpg_db_2'" in query for query in copies.queries)


def test_database_without_a_ready_primary_is_down(copies):
    fail(copies, "db-1")
    assert [code for code, _ in report_replicas(copies)] == ["pods-not-ready"]

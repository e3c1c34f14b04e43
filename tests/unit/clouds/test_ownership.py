"""Whose a resource is, rule by rule."""

from __future__ import annotations

from dataclasses import replace

import pytest

from sloth.model.api_dns_record_types import NamePlan
from sloth.model.cloud_plugin_types import FOREIGN_ID, Found
from sloth.model.cloud_resource_ownership import (
    Deletion,
    Evidence,
    classify_by_owner,
    get_resource_key,
    has_created_cluster,
    matches_declared_resource,
    matches_kubernetes_handle,
)
from sloth.model.cluster_id import ensure_cluster_identity, get_cluster_id, predates_cluster_id
from sloth.model.created_resources import CreatedResources, read_created_resources, with_created_resources
from sloth.model.node import Machine
from sloth.model.saved_cluster_state import Record
from sloth.runtime.build_ssh_logins import generate_mesh_seed

COVERS = ("sloth/model/cloud_resource_ownership.py", "sloth/model/created_resources.py", "sloth/model/cluster_id.py")


def thing(kind, ident, **more):
    return Found(**{"kind": kind, "id": ident, "name": ident, "token": kind, **more})


def having(evidence, *items):
    """With these in the engine's state."""
    return replace(
        evidence, created=frozenset(map(get_resource_key, items)), had_servers=any(item.kind == "server" for item in items)
    )


def deleting(**fields):
    return replace(NEW, deletion=Deletion(**fields))


NEW = Evidence(cluster_id="a", reserved=True, nodes=frozenset({"work-1"}))
OLD = replace(NEW, predates_id=True)
SETTLED = replace(NEW, settled=frozenset({""}))
NO_API = deleting(policies_unknown=True)
REFUSED = Evidence(cluster_id="a")
FORCED = Evidence(deletion=Deletion(by_name=True))
MINE = thing("server", "mine", name="shop-work-1", node="work-1", cluster_id="a")
THEIRS = thing("server", "theirs", name="work-1", node="work-1", cluster_id="b")
UNTAGGED = thing("server", "old", node="work-1", cluster_id="")
KEY = thing("ssh key", "key")
NETWORK = thing("network", "net", cluster_id="a")
BALANCER = thing("load balancer", "lb", parent="net")
DISK = thing("volume", "vol-1", external=True)
GROUP = thing("group", "group", cluster_id="b", reusable=True)
OF_POOL = thing("volume", "data", node="work-1")
TAGGED_DISK = replace(OF_POOL, name="shop-work-1-data", cluster_id="a")
SYSTEM_DISK = replace(MINE, kind="volume", token="volume", id="root")
STATE_LOST = replace(NEW, originals=CreatedResources.of(NEW.nodes, map(get_resource_key, (MINE, TAGGED_DISK, NETWORK))))

# The resource, what else the survey has, the evidence, the verdict.
CASES = {
    "our id": (MINE, [THEIRS], REFUSED, "ours"),
    "a copy with another name": (replace(MINE, name="my-copy"), [], NEW, "unproven"),
    "renamed, in the state": (replace(MINE, name="db"), [], having(NEW, MINE), "ours"),
    "a copy with the same name": (replace(MINE, id="copy"), [MINE], having(NEW, MINE), "unproven"),
    "a copy earlier in the run": (MINE, [], replace(NEW, doubted=frozenset({get_resource_key(MINE)})), "unproven"),
    "a disk whose answer was lost": (TAGGED_DISK, [], NEW, "ours"),
    "a copy of a system disk": (replace(MINE, kind="volume", id="copy"), [replace(MINE, kind="volume")], NEW, "unproven"),
    "a copy of a node that has left": (replace(MINE, name="work-2", node="work-2"), [], SETTLED, "unproven"),
    "a copy without a node": (replace(MINE, node=""), [], NEW, "unproven"),
    "a copy of a shared part": (replace(NETWORK, id="copy"), [NETWORK], having(SETTLED, NETWORK), "unproven"),
    "a second part whose answer was lost": (replace(NETWORK, id="second"), [NETWORK], having(NEW, NETWORK), "ours"),
    "a copy of a disk": (TAGGED_DISK, [], replace(NEW, settled=NEW.nodes), "unproven"),
    "an original, without the state": (MINE, [replace(MINE, id="copy")], STATE_LOST, "ours"),
    "an original disk, without the state": (TAGGED_DISK, [], STATE_LOST, "ours"),
    "a system disk, without the state": (SYSTEM_DISK, [MINE], STATE_LOST, "ours"),
    "a copy, without state and original": (replace(MINE, id="copy"), [], STATE_LOST, "unproven"),
    "a copy of a disk, without the state": (replace(TAGGED_DISK, id="copy"), [MINE], STATE_LOST, "unproven"),
    "the system disk of a copy": (SYSTEM_DISK, [replace(MINE, id="copy")], STATE_LOST, "unproven"),
    "a copy of a part, without the state": (replace(NETWORK, id="copy"), [], replace(STATE_LOST, is_deleting=True), "unproven"),
    "a later part that up imports": (replace(NETWORK, id="second"), [], STATE_LOST, "ours"),
    "retained under another label": (replace(OF_POOL, id="7"), [], deleting(retained=("7-short",)), "retained"),
    "another id": (THEIRS, [MINE], NEW, "namesakes"),
    "another id, although the state has it": (THEIRS, [MINE], having(NEW, THEIRS), "namesakes"),
    "no id on either side": (UNTAGGED, [], Evidence(predates_id=True), "namesakes"),
    "no id, but the cluster always had one": (UNTAGGED, [], NEW, "namesakes"),
    "no id, in the state": (UNTAGGED, [THEIRS], having(NEW, UNTAGGED), "ours"),
    "in the state of a lost record": (UNTAGGED, [], having(REFUSED, UNTAGGED), "namesakes"),
    "from before ids": (UNTAGGED, [], OLD, "ours"),
    "from before ids, half tagged": (UNTAGGED, [NETWORK], OLD, "ours"),
    "of no node, after the tagging": (replace(UNTAGGED, node="other-1"), [NETWORK], OLD, "namesakes"),
    "from before ids, in another account": (UNTAGGED, [], having(OLD, MINE), "namesakes"),
    "beside a twin of ours": (KEY, [MINE, replace(UNTAGGED, name=MINE.name)], OLD, "namesakes"),
    "a namesake earlier in the run": (UNTAGGED, [], replace(OLD, foreign=frozenset({("server", "old")})), "namesakes"),
    "cannot have a tag": (KEY, [], NEW, "ours"),
    "cannot have a tag, and was there first": (KEY, [], REFUSED, "namesakes"),
    "cannot have a tag, beside a namesake": (KEY, [MINE, THEIRS], NEW, "namesakes"),
    "cannot have a tag, and is a twin": (replace(KEY, id="second"), [KEY], having(NEW, KEY), "namesakes"),
    "cannot have a tag, and the state has missed nothing": (KEY, [], SETTLED, "unproven"),
    "cannot have a tag, and is in the state": (KEY, [], having(SETTLED, KEY), "ours"),
    "named after an unfinished node": (OF_POOL, [], SETTLED, "ours"),
    "of no node, before the tagging": (replace(UNTAGGED, node="other-1"), [], OLD, "namesakes"),
    "a pool's disk, without the API": (replace(OF_POOL, cluster_id="a"), [MINE], having(NO_API, OF_POOL), "unproven"),
    "a system disk, without the API": (replace(OF_POOL, parent="mine"), [MINE], NO_API, "ours"),
    "a system disk by its name, without the API": (replace(OF_POOL, name=MINE.name), [MINE], NO_API, "ours"),
    "named after a node": (OF_POOL, [], NEW, "ours"),
    "named after a node that never was": (replace(OF_POOL, node="work-2"), [], NEW, "namesakes"),
    "a successor's with the same ids": (KEY, [THEIRS], having(NEW, KEY, THEIRS), "namesakes"),
    "in our network": (BALANCER, [NETWORK], NEW, "ours"),
    "in their network": (BALANCER, [replace(NETWORK, cluster_id="b")], NEW, "namesakes"),
    "in an unknown network": (BALANCER, [replace(OF_POOL, id="net")], NEW, "unproven"),
    "a stranger's in our network": (replace(BALANCER, external=True), [NETWORK], NEW, "unproven"),
    "of our Service": (replace(BALANCER, external=True), [], deleting(released=("lb",)), "ours"),
    "a disk without a policy": (DISK, [], NEW, "unproven"),
    "a disk with our id, without a policy": (thing("volume", "pvc", cluster_id="a"), [], NEW, "unproven"),
    "its group": (replace(BALANCER, kind="firewall", external=True), [], deleting(released=("lb",)), "ours"),
    "another's group": (replace(BALANCER, kind="firewall", external=True), [], deleting(released=("other",)), "unproven"),
    "a disk with their id": (replace(DISK, cluster_id="b"), [], deleting(released=("vol-1",)), "unproven"),
    "a released disk": (DISK, [], deleting(released=("vol-1",)), "ours"),
    "released and retained": (DISK, [], deleting(released=("vol-1",), retained=("vol-1",)), "retained"),
    "retained by its name": (replace(OF_POOL, id="7", cluster_id="a"), [], deleting(retained=("zone/data",)), "retained"),
    "a deleted cluster's group": (GROUP, [], NEW, "ours"),
    "a group, without a record": (GROUP, [], REFUSED, "unproven"),
    "a running cluster's group": (GROUP, [THEIRS], NEW, "unproven"),
    "forced": (THEIRS, [], FORCED, "ours"),
    "forced, from before ids": (UNTAGGED, [], FORCED, "ours"),
    "forced, but there are two": (THEIRS, [MINE], FORCED, "namesakes"),
    "forced, but another tool's": (replace(THEIRS, cluster_id=FOREIGN_ID), [], FORCED, "namesakes"),
    "forced, but a disk": (DISK, [THEIRS], FORCED, "unproven"),
}


@pytest.mark.parametrize("case", CASES)
def test_verdict(case):
    item, rest, evidence, verdict = CASES[case]
    for found in ([item, *rest], [*rest, item]):
        owners = classify_by_owner(found, evidence)
        assert item in getattr(owners, verdict)
        assert (item in owners.deletable) == (verdict == "ours") == (item not in owners.others)


def test_originals_do_not_cover_a_node_that_is_getting_a_new_machine():
    record = with_created_resources(Record(cluster="shop"), "aws", STATE_LOST.originals)
    assert not read_created_resources(record, "aws").nodes
    assert read_created_resources(record.with_node("work-1", host_keys=("key",)), "aws") == STATE_LOST.originals


def test_a_group_stays_while_it_holds_anything_that_stays():
    found = [GROUP, replace(DISK, parent="group")]
    assert classify_by_owner(found, NEW).deletable == classify_by_owner(found, deleting(retained=("vol-1",))).deletable == []
    assert classify_by_owner(found, deleting(released=("vol-1",))).deletable == found


def test_a_namesake_takes_the_name_only_where_the_cluster_has_nothing():
    assert classify_by_owner([UNTAGGED, GROUP], NEW).name_is_taken
    assert not classify_by_owner([THEIRS, MINE], NEW).name_is_taken
    assert not classify_by_owner([DISK, GROUP], REFUSED).name_is_taken


def test_a_deleted_clusters_entry_does_not_hide_ours_with_the_same_id():
    owners = classify_by_owner([replace(MINE, cluster_id="b"), MINE], NEW)
    assert (owners.ours, owners.others) == ((MINE,), ())


def test_no_login_passes_through_a_namesakes_machine():
    foreign = Machine(name="a-1", id="theirs", address="192.0.2.1")
    public = Machine(name="work-1", id="mine", address="192.0.2.2")
    private = Machine(name="hidden-1", id="hidden", address="10.0.0.2", jump=foreign)
    found = [replace(THEIRS, machine=foreign), replace(MINE, machine=public), replace(MINE, id="hidden", machine=private)]
    assert [item.machine.jump for item in classify_by_owner(found, NEW).ours] == [None, public]


@pytest.mark.parametrize(
    ("handle", "fits"), [("VOL-1", True), ("aws://zone/vol-1", True), ("vol-1-pvc", False), ("vol-12", False), ("pvc", False)]
)
def test_handles(handle, fits):
    assert matches_kubernetes_handle(replace(DISK, name="pvc"), [handle]) == fits
    assert not matches_kubernetes_handle(thing("server", "vol-1"), [handle])


def test_a_part_that_is_found_by_name_must_be_as_declared():
    declared = {"network": "projects/p/global/networks/shop", "description": "sloth:cluster=shop"}
    assert matches_declared_resource(declared, {**declared, "network": f"https://example.com/{declared['network']}"})
    assert not any(matches_declared_resource(declared, {**declared, key: "other"}) for key in declared)
    assert not matches_declared_resource(declared, {})


def test_every_cluster_has_its_own_id_for_good():
    first, second = (ensure_cluster_identity(Record(cluster="shop"), generate_mesh_seed) for _ in range(2))
    assert "" != first.cluster_id != second.cluster_id
    assert ensure_cluster_identity(first, generate_mesh_seed) == first
    assert not predates_cluster_id(first)


def test_a_record_from_before_ids_has_the_same_id_in_a_plan_and_afterwards():
    old = Record(cluster="shop", engine_key=generate_mesh_seed())
    saved = ensure_cluster_identity(old, generate_mesh_seed)
    assert get_cluster_id(old) == saved.cluster_id != ""
    assert predates_cluster_id(old) and predates_cluster_id(saved)


@pytest.mark.parametrize("old", [True, False])
def test_a_dns_mark_without_an_id_counts_only_for_a_cluster_from_before_ids(old):
    plan = NamePlan(cluster="shop", host="api.example.com", zone="example.com", cluster_id="a", predates_id=old)
    theirs = replace(plan, cluster_id="b").mark
    assert plan.owns({plan.mark})
    assert plan.owns({"sloth:cluster=shop"}) == old
    assert not any(map(plan.owns, ([], [theirs], [theirs, plan.mark])))


@pytest.mark.parametrize(
    ("created", "imported", "founded"),
    [([], [], False), ([], [NETWORK], False), ([UNTAGGED], [NETWORK], False), ([NETWORK], [UNTAGGED], True), ([KEY], [], True)],
)
def test_of_two_old_records_the_one_that_imported_the_network_has_founded_nothing(created, imported, founded):
    state = {"created": {*map(get_resource_key, created + imported)}, "imported": {*map(get_resource_key, imported)}}
    assert has_created_cluster([replace(NETWORK, cluster_id=""), UNTAGGED, KEY], "a", **state) == founded
    assert has_created_cluster([MINE], "a", **state)


def test_the_parts_of_a_successor_are_not_ours_while_a_list_still_shows_our_deleted_network():
    deleted = Found(kind="network", id="vpc-1", name="shop-network", token="Vpc", cluster_id="old")
    cluster = Found(kind="resource", id="shop", name="shop", token="Cluster", cluster_id="new")
    pool = Found(kind="resource", id="shop:work", name="work", token="Pool", parent="shop")
    found = [deleted, cluster, pool]
    evidence = Evidence(cluster_id="old", reserved=True, created=frozenset((item.token, item.id) for item in found))
    assert classify_by_owner(found, evidence).namesakes == (cluster, pool)

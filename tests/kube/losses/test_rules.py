"""Which losses a change has. `tests/kube/workloads/test_losses.py` and the search compare them with a real server's."""

import asyncio

import pytest

from sloth.kube import AsyncClient
from sloth.kube.losses import Write, find_all_losses, find_losses
from sloth.kube.losses.crd_changes import list_dropped_crd_fields
from sloth.kube.merge_patch import apply_merge_patch
from sloth.testing.kube import Fault
from tests.kube.losses.objects import (
    OPEN,
    TEXT,
    claim,
    database,
    definition,
    make,
    record,
    reference,
    secret,
    stateful_set,
    version,
)


def delete(client, live, **options):
    return client.run(find_losses("delete", live, **options))


def change(client, live, patch, action="change"):
    return client.run(find_losses(action, live, apply_merge_patch(live, patch)))


def guarded(losses):
    return {loss.name: loss.code for loss in losses if loss.needs_consent}


@pytest.fixture
def owner(client):
    """A custom object that owns data, some of it through an object without any."""
    client.create(definition(version("v1", OPEN)))
    top = client.create(database("top", pools=[{"name": "a", "instances": 3}]))
    between = client.create(make("ServiceAccount", "between", top))
    client.create(claim("disk", between))
    client.create(make("Secret", "login", between, data={"password": "eA=="}))
    client.create(database("copy", top))
    client.create(claim("unrelated"))
    return top


def test_owner_takes_its_chain_unless_it_is_orphaned(client, owner):
    losses = delete(client, owner)
    assert guarded(losses) == {"disk": "volume", "login": "secret", "copy": "object"}
    assert [loss.fields for loss in losses if loss.code == "secret"] == [("password",)]
    assert not guarded(delete(client, owner, propagation="Orphan"))


def test_both_clients_give_the_same_answer(fake, client, owner):
    async def ask():
        async with AsyncClient(fake.connection) as other:
            return await delete(other, owner)

    assert asyncio.run(ask()) == delete(client, owner)


def test_namespace_and_definition_take_their_content_in_every_mode(client, owner):
    content = {"top", "copy", "disk", "login"}
    assert guarded(delete(client, client.get("crd", "databases.example.com"), propagation="Orphan")).keys() == content
    assert guarded(delete(client, client.get("ns", "default"), propagation="Orphan")).keys() == {*content, "unrelated", "default"}


def test_shared_object_goes_with_its_last_owner(client):
    owners = [client.create(make("ConfigMap", name)) for name in "ab"]
    client.create(claim("disk", *owners))
    assert not delete(client, owners[0])
    together = client.run(find_all_losses([Write("delete", item) for item in owners]))
    assert guarded(together[-1]) == {"disk": "volume"}


def test_long_list_is_read_to_its_end(client, owner, monkeypatch):
    client.create(claim("a-first"))
    monkeypatch.setattr("sloth.kube.losses.cached_cluster_reader.PAGE", 1)
    assert "disk" in guarded(delete(client, owner))


@pytest.mark.parametrize("kind", ["persistentvolumeclaims", "secrets", "serviceaccounts", "databases"])
def test_refused_read_is_unknown_for_every_change_that_needs_it(fake, client, owner, kind):
    fake.faults += [Fault(lambda _, target: f"/{kind}" in target, 403)] * 10
    for losses in client.run(find_all_losses([Write("delete", owner)] * 2)):
        assert guarded(losses)["top"] == "unknown"
        assert kind in losses[-1].text


@pytest.mark.parametrize(
    ("pools", "lost"), [([{"name": "a", "instances": 2}], True), ([], True), ([{"name": "a", "instances": 4}], False)]
)
def test_operator_may_delete_claims_when_scaled_down(client, owner, pools, lost):
    assert ("disk" in guarded(change(client, owner, {"spec": {"pools": pools}}))) is lost


@pytest.mark.parametrize(
    ("policy", "spec", "names"),
    [
        ("Delete", {"replicas": 1}, {"data-db-1"}),
        ("Delete", {"replicas": 0}, {"data-db-0", "data-db-1"}),
        ("Delete", {"ordinals": {"start": 1}}, {"data-db-0"}),
        ("Delete", {"replicas": 3}, set()),
        ("Retain", {"replicas": 0}, set()),
        ("Retain", {"replicas": 1, "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}, {"db", "data-db-1"}),
    ],
)
def test_stateful_set_loses_the_claims_of_pods_that_go(client, policy, spec, names):
    live = client.create(stateful_set(whenScaled=policy))
    for name in ("data-db-0", "data-db-1", "data-db-other-1"):
        client.create(claim(name))
    assert guarded(change(client, live, {"spec": spec})).keys() == names


@pytest.mark.parametrize("action", ["create", "change", "recreate", "force-replace"])
def test_autoscaler_takes_the_claims_above_its_minimum(client, action):
    target = client.create(stateful_set(whenScaled="Delete"))
    for name in ("data-db-0", "data-db-1"):
        client.create(claim(name))
    spec = {"scaleTargetRef": reference(target), "maxReplicas": 3}
    live = make("HorizontalPodAutoscaler", "db", api="autoscaling/v2", spec=spec)
    assert guarded(change(client, live, {"spec": {"maxReplicas": 1}}, action)) == {"data-db-1": "volume"}


def test_only_the_engines_recreation_keeps_claims(client):
    live = client.create(stateful_set(whenDeleted="Delete"))
    client.create(claim("data-db-0"))
    assert guarded(delete(client, live)) == guarded(change(client, live, {}, "force-replace")) == {"data-db-0": "volume"}
    assert not change(client, live, {}, "recreate")


@pytest.mark.parametrize(
    ("policy", "words"), [("Delete", "is lost"), ("Recycle", "is lost"), ("Retain", "released"), ("", "unknown")]
)
def test_claim_says_what_its_volume_does(client, policy, words):
    if policy:
        client.create(make("PersistentVolume", "pv", spec={"persistentVolumeReclaimPolicy": policy}))
    (loss,) = delete(client, client.create(claim("disk", volumeName="pv")))
    assert words in loss.text
    assert loss.needs_consent


@pytest.mark.parametrize(("phase", "code"), [("Released", "volume"), ("Bound", "exposure")])
def test_policy_delete_takes_a_released_volume_at_once(client, phase, code):
    live = make("PersistentVolume", "pv", spec={}, status={"phase": phase})
    assert guarded(change(client, live, {"spec": {"persistentVolumeReclaimPolicy": "Delete"}})) == {"pv": code}


@pytest.mark.parametrize(("forged", "code"), [({}, "exposure"), ({"uid": "elsewhere"}, "volume"), ({"name": "copy"}, "volume")])
def test_owner_that_is_not_found_deletes_at_once(client, owner, forged, code):
    patch = {"metadata": {"ownerReferences": [reference(owner) | forged]}}
    assert guarded(change(client, client.get("pvc", "unrelated"), patch)) == {"unrelated": code}


@pytest.mark.parametrize(("value", "fate"), [(None, "removed"), ("", "emptied"), ("bmV3", "overwritten")])
def test_secret_key_needs_consent_if_somebody_else_wrote_it(client, value, fate):
    client.apply(secret(ours="one"))
    live = client.apply(secret(theirs="two"), manager="app")
    losses = change(client, live, {"data": {"ours": value, "theirs": value, "added": "eA=="}})
    assert [(loss.text, loss.needs_consent) for loss in losses] == [
        (f"Secret default/login has the key ours {fate}", False),
        (f"Secret default/login has the key theirs {fate} (written by app)", True),
    ]


@pytest.mark.parametrize(("ours", "theirs"), [("f:data", "f:stringData"), ("f:stringData", "f:data")])
def test_value_is_foreign_although_sloth_is_still_recorded(client, ours, theirs):
    live = make("Secret", "login", data={"key": "eA=="})
    live["metadata"]["managedFields"] = [
        {"manager": manager, "operation": "Apply", "time": "2026-01-01T00:00:00Z", "fieldsV1": {section: {"f:key": {}}}}
        for manager, section in (("sloth", ours), ("app", theirs))
    ]
    assert guarded(change(client, live, {"data": {"key": ""}})) == {"login": "secret"}


@pytest.mark.parametrize(
    ("versions", "fields", "narrowed"),
    [
        ([version("v1", record(a=TEXT))], [("spec.b",)], ["v1 spec.b", "v1 spec.unused"]),
        ([version("v1", record(a=TEXT, b=TEXT))], [], ["v1 spec.unused"]),
        ([version("v1", OPEN)], [], []),
        ([version("v1", OPEN, served=False, storage=False), version("v2", record(b=TEXT))], [("spec.a",)], ["v1"]),
    ],
)
def test_definition_names_the_stored_fields_that_it_drops(client, versions, fields, narrowed):
    live = client.create(definition(version("v1", record(a=TEXT, b=TEXT, unused=TEXT))))
    client.create(database("db", a="1", b="2"))
    assert [loss.fields for loss in change(client, live, {"spec": {"versions": versions}})] == fields
    assert list_dropped_crd_fields(live, definition(*versions)) == narrowed


@pytest.mark.parametrize(
    ("before", "after", "fields"),
    [
        ("text", None, ["spec.x"]),
        ("text", "", ["spec.x"]),
        ("text", "other", []),
        ({}, None, ["spec.x"]),
        (True, False, []),
        ([{"a": 1, "b": 2}], [{"a": 1}], ["spec.x[].b"]),
        ([{"a": 1}, {"b": 2}], [{"c": 3}, {"b": 2}, {"a": 1}], []),
        ([{"name": "n", "a": 1}, {"name": "n", "a": 2}], [{"name": "n", "a": 2}], ["spec.x[]"]),
        ([{"name": "n"}, {"a": 1}], [{"name": "n"}], ["spec.x[]"]),
    ],
)
def test_field_that_sloth_applied_is_named_without_consent(client, owner, before, after, fields):
    live = client.apply(database("db", x=before))
    for action in ("change", "recreate"):
        losses = change(client, live, {"spec": {"x": after}}, action)
        assert [path for loss in losses for path in loss.fields] == fields
        assert not guarded(losses)


@pytest.mark.parametrize(("now", "then"), [("Delete", "Retain"), ("Retain", "Delete")])
def test_policy_that_changes_in_the_same_run_keeps_no_data(client, now, then):
    volume = client.create(make("PersistentVolume", "pv", spec={"persistentVolumeReclaimPolicy": now}))
    changed = apply_merge_patch(volume, {"spec": {"persistentVolumeReclaimPolicy": then}})
    disk = client.create(claim("disk", volumeName="pv"))
    _, (loss,) = client.run(find_all_losses([Write("change", volume, changed), Write("recreate", disk, disk)]))
    assert "is lost" in loss.text


POSTGRES = database("x", group="postgresql.cnpg.io")
RELEASE = make("HelmRelease", "x", api="helm.toolkit.fluxcd.io/v2", spec={})


@pytest.mark.parametrize(
    ("action", "live", "spec", "code"),
    [
        ("delete", POSTGRES, {}, None),
        ("delete", POSTGRES | {"spec": {"databaseReclaimPolicy": "delete"}}, {}, "object"),
        ("change", POSTGRES, {"databaseReclaimPolicy": "delete"}, "exposure"),
        ("change", POSTGRES, {"ensure": "absent"}, "object"),
        ("create", POSTGRES | {"spec": {"ensure": "absent"}}, {}, "object"),
        ("recreate", POSTGRES, {}, None),
        ("recreate", apply_merge_patch(POSTGRES, {"metadata": {"finalizers": ["example.com/drop"]}}), {}, "object"),
        ("change", RELEASE, {"releaseName": "x"}, None),
        ("change", RELEASE, {"releaseName": "y"}, "object"),
        ("change", RELEASE, {"targetNamespace": "y"}, "object"),
        ("delete", make("BackupVolume", "x", api="longhorn.io/v1beta2"), {}, "volume"),
        ("delete", make("HelmChart", "x", api="helm.cattle.io/v1"), {}, "object"),
        ("delete", make("HelmChart", "x", api="source.toolkit.fluxcd.io/v1"), {}, None),
    ],
)
def test_what_an_operator_destroys_needs_consent(client, action, live, spec, code):
    assert guarded(change(client, live, {"spec": spec}, action)).get("x") == code


def test_operator_scales_down_through_its_stateful_set(client, owner):
    client.create(apply_merge_patch(stateful_set(whenScaled="Delete"), {"metadata": {"ownerReferences": [reference(owner)]}}))
    client.create(claim("data-db-1"))
    assert "data-db-1" in guarded(change(client, owner, {"spec": {"pools": []}}))


def test_requests_do_not_grow_with_the_number_of_deletions(fake, client, owner):
    writes = []
    for number in range(24):
        name = f"n{number}"
        client.create(make("Namespace", name))
        client.create(make("PersistentVolume", name, spec={"persistentVolumeReclaimPolicy": "Delete"}))
        writes.append(Write("delete", client.create(claim("disk", volumeName=name), name)))
    counts = []
    for chosen in (writes[:12], writes):
        fake.requests.clear()
        assert all("is lost" in loss.text for (loss,) in client.run(find_all_losses(chosen)))
        counts.append(len(fake.requests))
    assert counts[1] <= counts[0]

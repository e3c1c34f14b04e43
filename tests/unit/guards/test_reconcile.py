"""What can delete a volume waits for an approval."""

from types import SimpleNamespace

import pytest

from sloth.operations.reconcile.guard import Guard, Step

POLICY = "persistentVolumeClaimRetentionPolicy"


def waits(action, kind, fields=None, *, policy=None, before=None, namespace="shop"):
    """Judge a step for the object `db`, which has three replicas. A Database of that name owns a claim in `shop`."""
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": "db"}
    claim = {"metadata": {"namespace": "shop", "name": "data", "ownerReferences": [owner]}}
    live = {"metadata": {}, "spec": {"replicas": 3, POLICY: policy}}
    client = SimpleNamespace(get=lambda *_: live, list=lambda *_: [claim])
    step = Step(action=action, kind=kind, namespace=namespace, name="db", fields=fields or {}, before=before or {})
    return bool(Guard(client).find_risk(step))


@pytest.mark.parametrize("action", ["delete", "recreate"])
def test_deletion_waits_if_claims_go_with_it(action):
    assert waits(action, "PersistentVolumeClaim")
    assert waits(action, "Database")
    assert waits(action, "StatefulSet", policy={"whenDeleted": "Delete"})
    assert not waits(action, "StatefulSet", policy={"whenDeleted": "Retain"})
    assert not waits(action, "Database", namespace="other")
    assert not waits(action, "ConfigMap")


@pytest.mark.parametrize(("count", "lower"), [("2", True), (None, True), ("3", False), ("4", False)])
def test_lower_count_waits_if_claims_go_with_it(count, lower):
    assert waits("change", "StatefulSet", {"spec.replicas": count}, policy={"whenScaled": "Delete"}) is lower
    assert waits("change", "Database", {"spec.instances": count}, before={"spec.instances": "3"}) is lower
    assert not waits("change", "StatefulSet", {"spec.replicas": count})


@pytest.mark.parametrize(("policy", "deletes"), [("Delete", True), (None, True), ("Retain", False)])
def test_policy_that_may_delete_waits(policy, deletes):
    assert waits("change", "PersistentVolume", {"spec.persistentVolumeReclaimPolicy": policy}) is deletes
    assert waits("change", "StatefulSet", {f"spec.{POLICY}.whenDeleted": policy}) is deletes


def test_other_field_of_an_owner_does_not_wait():
    assert not waits("change", "Database", {"spec.image": "db:2"})

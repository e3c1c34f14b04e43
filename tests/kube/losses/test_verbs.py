"""Every verb says the same before it destroys something, and none writes a mask."""

import json
import shlex
from pathlib import Path

import pytest

from sloth.errors import KubernetesError, UsageError
from sloth.kube.applying.data_loss_consent import add_losses
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_file import SavedPlan, check_plan_is_current
from sloth.kube.applying.plan_types import Change, Plan, build_inventory_entry
from sloth.kube.losses import find_losses
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.refuse_masked_writes import ALLOW_MASKS
from sloth.testing.kube import Fault
from tests.kube.losses.objects import claim, make, secret, stateful_set

COVERS = (
    "sloth/kube/applying/data_loss_consent.py",
    "sloth/kube/applying/manifests_api_types.py",
    "sloth/kube/refuse_masked_writes.py",
)

SET = "/apis/apps/v1/namespaces/default/statefulsets"
RETENTION = {"whenScaled": "Delete", "whenDeleted": "Delete"}


@pytest.fixture
def live(client, run, monkeypatch):
    """A StatefulSet of two, and the file `one.json` with one replica."""
    client.create(claim("data-db-1"))
    Path("one.json").write_text(json.dumps(stateful_set(1, **RETENTION)))
    Path("other.json").write_text(json.dumps(make("ConfigMap", "other")))
    monkeypatch.setenv("KUBE_EDITOR", "sed -i 's/replicas: 2/replicas: 1/'")
    return client.apply(stateful_set(**RETENTION))


@pytest.mark.parametrize(
    "line",
    [
        "scale sts/db --replicas 1",
        "scale sts/db --replicas 1 --current-replicas 2 --warnings-as-errors",
        "scale sts/db --replicas 1 --dry-run=server",
        "patch sts/db -p '{spec: {replicas: 1}}'",
        "edit sts/db",
        "replace -f one.json",
        f"replace -f one.json --raw {SET}/db",
        "apply -f one.json",
        "apply -f one.json -o name",
        "delete sts/db",
        "delete sts --all --yes",
        f"delete --raw {SET}/db",
        "replace --force -f one.json",
        "apply -f other.json --prune --all --yes",
    ],
)
def test_verb_warns_once_and_continues(client, run, live, line):
    action = "delete" if {"delete", "--force", "--prune"} & set(line.split()) else "change"
    (loss,) = client.run(find_losses(action, live, apply_merge_patch(live, {"spec": {"replicas": 1}})))
    code, out, err = run(*shlex.split(line))
    assert code == 0, err
    assert err.count(f"Warning: {loss.text}") == 1
    assert "data-db-1" not in out


@pytest.mark.parametrize("line", ["scale sts/db --replicas 3", "label sts/db a=b", "delete sts/db --cascade=orphan"])
def test_harmless_change_is_quiet(run, live, line):
    assert run(*line.split())[::2] == (0, "")


@pytest.mark.parametrize("line", ["scale sts/db --replicas 1", "delete sts/db"])
def test_user_who_may_not_read_is_told_so(fake, run, live, line):
    fake.faults += [Fault(lambda method, target: method == "GET" and SET in target, 403)] * 10
    code, _, err = run(*line.split())
    assert code == 0
    assert "unknown" in err


def test_saved_plan_is_refused_if_more_would_be_lost(client, run, live):
    Path("none.json").write_text(json.dumps(stateful_set(0, **RETENTION)))
    assert "data-db-1" in run("diff", "-f", "none.json", "--out", "plan")[1]
    client.create(claim("data-db-0"))
    assert "kube/plan-stale" in run("apply", "plan")[2]
    client.delete("pvc", "data-db-0")
    assert run("apply", "plan")[0] == 0


def test_saved_plan_without_losses_is_refused_if_the_object_itself_would_be_lost(client):
    live = client.apply(claim("x"), manager="app")
    planned = Change("recreate", build_inventory_entry(live, live), object=claim("x"), result=claim("x"), live=live)
    now = Plan(client.run(add_losses([planned], ["sloth"])))
    with pytest.raises(KubernetesError) as caught:
        check_plan_is_current(SavedPlan("cluster", (planned,), None, force=False, recreate=True), now, "plan")
    assert caught.value.code == "kube/plan-stale"


@pytest.mark.parametrize("old", [claim("x"), make("Secret", "x", data={"a": "eA=="}), make("ConfigMap", "x", data={"a": "1"})])
def test_recreation_that_destroys_data_needs_consent(client, old):
    live = client.apply(old, manager="app")
    new = apply_merge_patch(old, {"data": None})
    change = Change("recreate", build_inventory_entry(live, live), object=new, result=new, live=live)
    proposal = Proposal(Plan(client.run(add_losses([change], ["sloth"]))))
    with pytest.raises(KubernetesError) as caught:
        client.manifests.apply(proposal)
    assert caught.value.code == "kube/data-loss"
    assert client.get(old["kind"], "x") == live
    (entry,) = client.manifests.apply(proposal, allow_data_loss=True)
    assert entry.uid != live["metadata"]["uid"]


@pytest.mark.parametrize(
    "line",
    [
        "apply -f masked.json",
        "diff -f masked.json",
        "replace -f masked.json",
        "replace --force -f masked.json",
        "replace -f masked.json --raw /api/v1/namespaces/default/secrets/login",
        "patch secret/login -p '{stringData: {user: (withheld)}}'",
        "patch secret/login --type json -p '[{op: add, path: /data/user, value: Kioq}]'",
        "create secret generic copy --from-literal user=***",
    ],
)
def test_no_verb_writes_a_mask(client, run, line):
    before = client.apply(secret(user="jo"))
    Path("masked.json").write_text(json.dumps(secret(user="***")))
    assert "kube/masked-value" in run(*shlex.split(line))[2]
    assert client.list("secrets") == [before]


def test_mask_that_is_meant_or_stored_passes(client):
    item = make("ConfigMap", "filter", data={"replacement": "***"})
    with pytest.raises(UsageError):
        client.manifests.plan(item, at_once=True)
    client.apply(apply_merge_patch(item, {"metadata": {"annotations": {ALLOW_MASKS: "true"}}}))
    client.apply(item)
    assert client.apply(apply_merge_patch(item, {"data": {"more": "1"}}))["data"] == {"replacement": "***", "more": "1"}


def test_drain_and_delete_say_the_same_of_a_pod(client, run):
    client.create(make("Node", "work-1"))
    spec = {"nodeName": "work-1", "containers": [{"name": "app", "image": "app"}], "volumes": [{"name": "cache", "emptyDir": {}}]}
    client.create(make("Pod", "web", spec=spec))
    for line in ("delete pod/web --dry-run=server", "drain work-1 --lose default/web --dry-run=server"):
        assert run(*line.split())[2].count("Warning: Pod default/web loses the files in the emptyDir volume cache") == 1


@pytest.mark.parametrize("failure", [{"status": 503}, {"cut": 3}, {"status": 200, "body": b"<html>"}], ids=str)
@pytest.mark.parametrize(
    "line", ["scale sts/db --replicas 1", "delete sts/db", "apply -f one.json", "replace --force -f one.json"]
)
def test_failed_search_does_not_stop_a_verb(fake, run, live, monkeypatch, line, failure):
    monkeypatch.setattr("sloth.kube.retry.Policy.backoff", lambda *_: 0)
    fake.faults += [Fault(lambda _, target: "/persistentvolumeclaims" in target, **failure)] * 50
    code, _, err = run(*line.split())
    assert code == 0, err
    assert "unknown" in err


@pytest.mark.parametrize(
    "line",
    ["apply -f less.json -o name", "replace -f less.json", "replace --force -f less.json", "patch cm/x -p '{data: {b: null}}'"],
)
def test_dropped_key_of_a_config_map_is_named(client, run, line):
    client.apply(make("ConfigMap", "x", data={"a": "1", "b": "2"}))
    Path("less.json").write_text(json.dumps(make("ConfigMap", "x", data={"a": "1"})))
    assert run(*shlex.split(line))[::2] == (0, "Warning: ConfigMap default/x loses the field data.b\n")

"""Hooks that fail or never start, and the way back. With the real Helm and the real API server."""

import pytest

from sloth.addon_manager.diagnose_hook_pods import find_problems
from sloth.errors import KubernetesError
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back
from tests.kube.addons.shop import CONFIG, HOOK
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
POD = {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}


def container(**state):
    return {"containerStatuses": [{"name": "c", "image": "i", "imageID": "", "ready": False, "restartCount": 0, "state": state}]}


def test_problems_of_a_job_come_from_its_pod_or_its_events(admin):
    space = admin.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "hook-"}})["metadata"]["name"]
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}, "spec": {"template": {"spec": POD}}}
    job = admin.create(job, space)
    about = {"apiVersion": "batch/v1", "kind": "Job", "namespace": space, "name": "migrate", "uid": job["metadata"]["uid"]}
    event = {"involvedObject": about, "type": "Warning", "reason": "FailedCreate", "message": "exceeded quota"}
    admin.create({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "refused"}, **event}, space)
    assert find_problems(job, admin) == ["FailedCreate: exceeded quota"]
    admin.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}}, space)
    meta = {"name": "p", "labels": job["spec"]["template"]["metadata"]["labels"]}
    admin.create({"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": POD}, space)
    unscheduled = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    ended = container(terminated={"exitCode": 137, "reason": "OOMKilled", "message": "password=1"})
    for status, expected in (
        ({"conditions": [unscheduled]}, ["pod p: Unschedulable"]),
        ({"conditions": [], **container(waiting={"reason": "ContainerCreating"})}, []),
        (container(waiting={"reason": "ErrImagePull", "message": "denied"}), ["container c of pod p: ErrImagePull: denied"]),
        (ended, ["container c of pod p ended with exit code 137 (OOMKilled)"]),
    ):
        admin.patch("pods", "p", {"status": status}, space, subresource="status")
        assert find_problems(job, admin) == expected


def test_hook_that_never_starts_says_why_and_does_not_block_its_correction(shop, monkeypatch, capsys):
    shop.write(HOOK % ("name: migrate", 'pre-install", helm.sh/hook-delete-policy: "hook-succeeded'), CONFIG % "one")
    shop.specify(values={"image": "mistyped"})
    with monkeypatch.context() as patch:
        patch.setattr("sloth.addon_manager.run_helm_hooks.HOOK_TIMEOUT", 2.0)
        patch.setattr("sloth.addon_manager.run_helm_hooks._QUIET", 0.0)
        patch.setattr("sloth.addon_manager.run_helm_hooks._WATCH", 0.1)
        patch.setattr("sloth.addon_manager.run_helm_hooks.find_problems", lambda *_: ["no such image"])
        with pytest.raises(KubernetesError) as caught:
            up(shop.world)
    assert (caught.value.detail.startswith("timed out"), caught.value.detail.endswith("no such image")) == (True, True)
    assert capsys.readouterr().err.count("still waiting for Job migrate: no such image") == 1
    shop.specify()
    monkeypatch.setattr(
        "sloth.addon_manager.run_helm_hooks._wait_for_hook", lambda live, *_: "" if "fine" in str(live["spec"]) else "old Job"
    )
    up(shop.world)
    assert shop.revisions() == ["deployed"]


@pytest.mark.parametrize("event", ["pre-upgrade", "post-upgrade"])
def test_rollback_after_failed_upgrades_leads_to_the_deployed_revision(shop, jobs, event):
    shop.write(CONFIG % "{{ .Values.text }}", HOOK % ("name: migrate", event))
    for text in ("one", "two"):
        shop.specify(values={"text": text})
        up(shop.world)
    for text in ("three", "four"):
        shop.specify(values={"text": text, "image": "fail"})
        with pytest.raises(KubernetesError, match=event):
            up(shop.world)
    roll_back(shop.world.options, shop.name, yes=True)
    assert (shop.get("configmaps", "shop")["data"]["text"], shop.revisions()[-1]) == ("two", "deployed")


def test_failed_revisions_do_not_push_out_the_one_to_roll_back_to(shop, jobs, monkeypatch):
    monkeypatch.setattr("sloth.addon_manager.helm_revision_store.MAX_REVISIONS", 2)
    shop.write(CONFIG % "{{ .Values.text }}", HOOK % ("name: migrate", "pre-upgrade"))
    up(shop.world)
    shop.specify(values={"image": "fail"})
    with pytest.raises(KubernetesError, match="pre-upgrade"):
        up(shop.world)
    shop.specify(values={"text": "new"})
    up(shop.world)
    assert shop.revisions() == ["superseded", "deployed"]

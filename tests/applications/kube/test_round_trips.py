"""Remembered reads, and the comparison of an entry under the application's lock."""

import threading
from collections import Counter

import pytest

from sloth.applications import deploy_lock_and_history_store
from sloth.applications.image_deploy import begin_image_change
from sloth.kube import Client, response_cache
from sloth.kube.response_cache import cache_reads, end_snapshot
from sloth.operations.addons import app_deploy_and_rollback
from tests.applications.kube.test_deploys import deploy, read_images
from tests.applications.kube.test_switches import describe

COVERS = ("sloth/applications", "sloth/operations/addons/deploy_app_image_only.py", "sloth/kube/response_cache.py")
pytestmark = pytest.mark.kube


@pytest.mark.parametrize("ending", ["write", "call", "age"])
def test_snapshot_repeats_a_response_until_it_ends(app, ending, monkeypatch):
    client, name = app.client, f"{app.name}-note"
    client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"text": "old"}})
    other = threading.Thread(target=client.patch, args=("configmaps", name, {"data": {"text": "new"}}))
    monkeypatch.setattr(response_cache, "_LIFETIME", 600.0)
    with cache_reads():
        client.get("configmaps", name)
        other.start()
        other.join()
        client.patch("configmaps", name, {"data": {"other": "tried"}}, dry_run=True)
        assert client.get("configmaps", name)["data"] == {"text": "old"}
        if ending == "write":
            client.patch("configmaps", name, {"metadata": {"labels": {"written": "yes"}}})
        elif ending == "call":
            end_snapshot()
        else:
            monkeypatch.setattr(response_cache, "_LIFETIME", 0.0)
        assert client.get("configmaps", name)["data"] == {"text": "new"}


def test_deploy_waits_for_a_running_deploy_and_does_not_lock_the_cluster(app, monkeypatch):
    app.deploy()
    is_waiting, outcomes = threading.Event(), []
    acquire = deploy_lock_and_history_store._acquire_lock
    monkeypatch.setattr(
        app_deploy_and_rollback, "apply_spec_addons", lambda *_, **__: pytest.fail("the running deploy was taken for an edit")
    )
    second = threading.Thread(target=lambda: outcomes.append(deploy(app, "shop:3")))

    def migrate_slowly(text):
        if text == "running the migration":  # the journal now has an unfinished deploy
            monkeypatch.setattr(
                deploy_lock_and_history_store, "_acquire_lock", lambda *given: (is_waiting.set(), acquire(*given))
            )
            second.start()
            assert is_waiting.wait(120)

    with begin_image_change(describe(app), app.client, migrate_slowly) as change:
        change.deploy("shop:2")
    second.join()
    assert [outcome.text for outcome in outcomes] == [f"{app.name} runs shop:3"]
    assert read_images(app) == {"shop:3"}


def test_deploy_reads_an_unchanged_object_once_for_each_plan(app, monkeypatch):
    app.deploy()
    reads, fetch = Counter(), Client._fetch
    monkeypatch.setattr(response_cache, "_LIFETIME", 600.0)
    monkeypatch.setattr(Client, "_fetch", lambda client, request: reads.update([request.path]) or fetch(client, request))
    deploy(app, "shop:2")
    # The plans are those before the pull, of the first stage, and of the revision.
    assert reads[f"/api/v1/namespaces/{app.name}/services/{app.name}"] == 3

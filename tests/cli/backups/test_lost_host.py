"""The host of a real PostgreSQL is lost: what `recover` says, and what the restore does for the database's clients."""

# ruff: noqa: F811  the fixtures are imported
import re
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.cluster.volume_restore import restart_database_clients
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult
from sloth.health.app_observation_types import Observation, Site, Visit
from sloth.kube import Client
from sloth.testing.kube import FakeKube
from tests.cli.backups.database import CLAIM
from tests.cli.backups.test_wal import database, stack, unstarted  # noqa: F401

COVERS = (
    "sloth/cluster/volume_restore/restart_database_clients.py",
    "sloth/cluster/predict_volume_loss.py",
    "sloth/operations/recover/actions.py",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq")
RESTORE = f"sloth volumes restore {CLAIM}"
MOVED = ClaimResult(claim=CLAIM, action="moved", is_database=True)


def set_ready(shop, node, status):
    shop.storage.client.patch(
        "nodes", node, {"status": {"conditions": [{"type": "Ready", "status": status}]}}, subresource="status"
    )


def add_deployment(client, name, secret, *, is_ready=True):
    container = {
        "name": "main",
        "image": name,
        "env": [{"name": "URL", "valueFrom": {"secretKeyRef": {"name": secret, "key": "url"}}}],
    }
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": template}
    client.create({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
    counts = dict.fromkeys(("replicas", "updatedReplicas", "readyReplicas", "availableReplicas"), int(is_ready))
    client.patch("deployments", name, {"status": {"observedGeneration": 99, **counts}}, subresource="status")


def list_restarted(client):
    return [item["metadata"]["name"] for item in client.list("deployments") if "restartedAt" in str(item["spec"])]


def test_recover_names_the_last_archived_write_and_its_next_command_restarts_the_clients(shop, database, sloth, envelope):
    add_deployment(shop.storage.client, "site", "db")
    add_deployment(shop.storage.client, "other", "other-db")
    database.write("b")
    database.ship()
    database.kill()
    shop.world.refused.add("work-1")
    for node in ("cp-1", "work-1"):
        set_ready(shop, node, "True")
    assert envelope("recover")[1]["errors"][0]["hint"] == "sloth up", "the database runs, and only SSH fails"

    set_ready(shop, "work-1", "Unknown")
    [error] = envelope("recover")[1]["errors"]
    [end] = re.findall(r"WAL archive has every write up to (.+?) \(", error["detail"])
    assert error["hint"] == RESTORE and "contains its data" not in error["detail"]
    dry_run = " ".join(sloth("recover", "--dry-run").stdout.split())
    assert f"every write up to {end}" in dry_run and dry_run.endswith(f"next: {RESTORE}")

    shop.world.host("cp-1").facts["room"] = "10000000 9000000"
    done = sloth(*RESTORE.split()[1:], "--yes")
    output = " ".join(done.output.split())
    assert done.exit_code == 0, output
    assert f"data of {end}" in output and "restarted Deployment default/site" in output
    assert list_restarted(shop.storage.client) == ["site"]


@pytest.fixture
def resume(monkeypatch):
    """Call `restart_database_clients` for the application `site`, whose checks give these observations in turn."""
    with FakeKube() as server, Client(server.connection) as client:
        spec = SimpleNamespace(addons=[SimpleNamespace(name="site", namespace="default", has_domain=True)])
        context = SimpleNamespace(run=lambda *_: None, cluster=lambda **_: None, loaded=SimpleNamespace(spec=spec))
        monkeypatch.setattr(restart_database_clients, "query_api", lambda _context, _cluster, _title, read: read(client))
        monkeypatch.setattr(restart_database_clients, "_CHECK_PAUSE", 0)
        monkeypatch.setattr(restart_database_clients, "_ROLLOUT_SECONDS", 0.1)

        def run(*seen, result=MOVED, is_ready=True):
            add_deployment(client, "site", "db", is_ready=is_ready)
            left = list(seen)
            monkeypatch.setattr(
                restart_database_clients, "observe_applications", lambda *_: {"site": left.pop(0) if left[1:] else left[0]}
            )
            lines, errors = restart_database_clients.restart_database_clients(context, [result])
            return lines, [error.code for error in errors]

        yield run


def observe(**visit):
    return Observation(site=Site(domains=["example.com"], visit=Visit(**visit)))


def test_site_gets_time_to_respond(resume):
    lines, errors = resume(observe(status=502, failure="responds with 502"), observe(status=200))
    assert (lines[-1], errors) == ("site: https://example.com responds with 200", [])


@pytest.mark.parametrize("seen", [observe(failure="does not respond"), Observation(error="the API is down")])
def test_site_that_stays_down_or_unknown_is_an_error(resume, seen):
    assert resume(seen)[1] == ["addons/not-ready"]


def test_pods_that_do_not_start_are_an_error(resume):
    assert resume(is_ready=False)[1] == ["kube/rollout-slow"]


@pytest.mark.parametrize("result", [replace(MOVED, action="replaced"), replace(MOVED, is_database=False)])
def test_other_restores_restart_no_client(resume, result):
    assert resume(result=result) == ([], [])

"""For the tests of the overview."""

import time
from dataclasses import replace

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.fleet import ClusterManager
from sloth.model.common_command_options import Options
from sloth.web.overview import cache, data_sources, timeline
from tests.unit.commands.world import World
from tests.web.site import serve


@pytest.fixture
def toy_cluster(tmp_path, monkeypatch, kube):
    """The World of toy nodes after `sloth up`. Its API server is `kube`."""
    made = World(tmp_path).install(monkeypatch)
    monkeypatch.chdir(tmp_path)
    assert CliRunner().invoke(app, ["up", "-y"]).exit_code == 0
    monkeypatch.setattr(
        "sloth.fleet.cluster_sources.connect_to_record", lambda options, **more: replace(kube.connection, name="demo")
    )
    return made


@pytest.fixture
def record_site(toy_cluster):
    """A site with that cluster, `demo`."""
    with serve(ClusterManager(Options())) as running:
        yield running


@pytest.fixture
def hurry(monkeypatch):
    """The Kubernetes API is read anew for each request."""
    for module, name in ((cache, "_REST"), (data_sources, "INVENTORY_AGE"), (data_sources, "SURVEY_AGE"), (timeline, "_AGE")):
        monkeypatch.setattr(module, name, 0)


def await_overview(http, cluster, holds=lambda found: True, **query):
    """The first complete overview of which something holds."""
    for _ in range(600):
        found = http.get(f"{cluster}/overview", params=query).raise_for_status().json()
        if "pending" not in (found["api"], found["machines"]) and holds(found):
            return found
        time.sleep(0.1)
    return pytest.fail(f"the overview stayed {found}")


def subjects(concerns):
    return [(each["rule"], each["subject"]) for each in concerns]


def put(client, *objects):
    """Create objects with their status."""
    for each in objects:
        created = client.create(each)
        if each.get("status"):
            client.replace({**created, "status": each["status"]}, subresource="status")

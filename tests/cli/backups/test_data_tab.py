"""The web UI's tab Data lists and restores the backups of a real PostgreSQL, with the dry run of the real command."""

import asyncio
import json
import time
from types import SimpleNamespace

import pytest

from sloth.fleet import ClusterManager
from sloth.fleet.plans import dry_runs
from sloth.fleet.plans.run_sloth_subprocess import insert_options
from sloth.model.common_command_options import Options
from sloth.runtime.load_spec_and_state import data_root
from sloth.web.runs.launcher import Launcher
from tests.cli.backups.database import CLAIM
from tests.cli.backups.test_labelled_claims import add_claim
from tests.cli.backups.test_wal import database, stack, unstarted  # noqa: F401  fixtures
from tests.web.site import serve

COVERS = ("sloth/fleet/plans/app_restore.py", "sloth/web/routes/app_graphs_variables_data.py")

pytestmark = pytest.mark.needs("openssl", "socat", "jq")

FILES = "default/store-data"
STORE = {"image": "store:1", "port": 80, "database": "db", "volume": {"path": "/data"}}
ENTRIES = [
    {"name": "db", "use": "postgres", "namespace": "default"},
    {"name": "store", "use": "app", "namespace": "default", "values": STORE},
]


class Tab:
    """The toy nodes live in this process, so the commands of the server run here too."""

    def __init__(self, http):
        self.http = http

    def read(self):
        return self.http.get("/clusters/shop/applications/store/data?namespace=default").raise_for_status().json()

    def plan(self, **body):
        answer = self.http.post("/clusters/shop/applications/store/restores?namespace=default", json=body)
        assert answer.is_success, answer.text
        return answer.json()["plan"]

    def approve(self, plan):
        answer = self.http.post(f"/clusters/shop/actions/{plan['digest']}/approve", json={"confirm": "store"})
        assert answer.is_success, answer.text


def create_site(client):
    labels = {"sloth.dev/addon": "store", "app.kubernetes.io/instance": "app-store", "app.kubernetes.io/component": "web"}
    url = {"name": "DATABASE_URL", "valueFrom": {"secretKeyRef": {"name": "db", "key": "url"}}}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "app", "image": "store:1", "env": [url]}]}}
    spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": pod}
    client.create({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "store", "labels": labels}, "spec": spec})
    for claim, entry in (("db", "db"), ("store-data", "store")):
        client.patch("pvc", claim, {"metadata": {"labels": {"sloth.dev/addon": entry}}})


@pytest.fixture
def tab(shop, database, sloth, monkeypatch):  # noqa: F811
    add_claim(shop, "store-data", "files")
    create_site(shop.storage.client)
    database.name = database.back_up()
    shop.world.spec.write_text(f"{shop.world.spec.read_text()}  addons: {json.dumps(ENTRIES)}\n")

    def run(words):
        document = json.loads(sloth(*insert_options(words, ["--output=json"])).stdout)
        assert document["errors"] == []
        return document

    async def run_command(_options, command):
        return await asyncio.to_thread(run, command.words)

    def start(_self, *_, approved):
        run(approved.words)
        return SimpleNamespace(id="0")

    monkeypatch.setattr(dry_runs, "run_sloth_command", run_command)
    monkeypatch.setattr(Launcher, "start", start)
    monkeypatch.setattr("sloth.fleet.cluster_sources.connect_to_record", lambda _: shop.storage.client.connection)
    with serve(ClusterManager(Options(state_dir=data_root(shop.world.options)))) as site:
        yield Tab(site.http)


def test_plans_outlast_the_clock_and_restore_what_was_chosen(shop, database, tab):  # noqa: F811
    database.write("b")
    database.ship()
    listed = tab.read()
    assert [each["claims"] for each in listed["backups"]] == [[FILES, CLAIM], [CLAIM]]

    rows = shop.storage.folder / "store-data/rows"
    rows.write_text("changed")
    plan = tab.plan(claims=[FILES], backup=database.name)
    assert f"the rows of {CLAIM} are newer than the files" in plan["lines"][1]
    time.sleep(1)
    tab.approve(plan)
    assert rows.read_text() == "rows of store-data"

    plan = tab.plan(claims=[CLAIM], at=listed["ranges"][-1]["end"])
    database.write("later")
    database.kill()
    tab.approve(plan)
    assert database.read() == ["a", "b"]

    database.kill()
    tab.approve(tab.plan(claims=[CLAIM], backup=database.name))
    assert database.read() == ["a"]

"""Runs as real processes on toy machines: plans, questions, stopping, and a server that is gone meanwhile."""

import os
import signal
from datetime import UTC, datetime, timedelta

import pytest
from msgspec.structs import replace

from sloth.cluster.create_or_update_cluster import bring_up
from sloth.fleet import ClusterManager
from sloth.kube.audit.auditor import person
from sloth.kube.audit.reading import entries, verify
from sloth.runtime.applied_spec import index_addons
from sloth.runtime.spec_location import forget_spec_location
from sloth.web.runs import store
from sloth.web.runs.run_files import Start
from tests.cli.volumes.conftest import Storage
from tests.unit.commands.member_flow import DATA
from tests.web.site import code_of, serve
from tests.web.tab import Tab
from tests.web.toys import serve_toys, wait_for

RUNS = "/clusters/demo/runs"


@pytest.fixture
def toys(monkeypatch, tmp_path):
    with serve_toys(monkeypatch, tmp_path) as made:
        yield made


def list_nodes(toys):
    return [lease.name for lease in toys.world.state.load().leases]


def list_applied_addons(toys):
    return list(index_addons(toys.world.state.load().document))


def stop_at(toys, step, start):
    toys.hold(step)
    started = start()
    toys.wait_until_held()
    toys.post(f"/runs/{started['id']}/stop")
    toys.release()
    stopped = toys.finish(started)
    assert (stopped["state"], stopped["is_finished"]) == ("stopped", False)
    return stopped


def assert_finished(toys, run, by=""):
    now = toys.finish(run)
    assert (now["is_finished"], now["next"]) == (True, by)
    assert code_of(toys.http.post(f"/runs/{run['id']}/continue")) == (409, "web/run-state")


def list_codes(run):
    return [each["code"] for each in run["errors"]]


def test_up_shows_its_plan_and_applies_it_once(toys):
    toys.world.write(workers=3)
    assert toys.http.get("/clusters/demo/spec").json()["edits"] == ["spec.pools[work].count"]
    plan = toys.finish(toys.start("up"))
    assert (plan["state"], plan["preview"], plan["plan"]["summary"][:11]) == ("planned", True, "1 to create")
    assert "work-3" not in list_nodes(toys)

    done = toys.confirm(plan)
    assert (done["state"], done["exit"], done["by"]) == ("succeeded", 0, person())
    assert "work-3" in list_nodes(toys)
    assert code_of(toys.http.post(f"/runs/{plan['id']}/confirm")) == (409, "web/run-state")
    assert [each["id"] for each in toys.http.get(RUNS).json()["items"]] == [done["id"]]

    lines, token = [], "0"
    while token:
        page = toys.http.get(f"/runs/{done['id']}/lines", params={"limit": 50, "continue": token}).json()
        lines, token = lines + page["items"], page["continue"]
    assert len(lines) == len((toys.site.server.folder / "runs" / done["id"] / "lines.jsonl").read_text().splitlines()) > 50
    assert {path.stat().st_mode & 0o077 for path in (toys.site.server.folder / "runs").rglob("*")} == {0}


def test_plan_is_refused_after_an_edit_of_the_spec(toys):
    plan = toys.finish(toys.start("nodes-add", pool="work", count=2))
    assert plan["notes"][0].endswith("count of pool work: 2 → 4") and "count: 2" in toys.world.spec.read_text()
    toys.world.write(workers=1)
    assert code_of(toys.http.post(f"/runs/{plan['id']}/confirm")) == (409, "web/spec-not-applied")
    assert code_of(toys.http.post(RUNS, json={"verb": "nodes-remove", "nodes": ["work-1"]})) == (409, "web/spec-not-applied")
    other = toys.finish(toys.start("up"))
    toys.world.write(workers=2)
    assert code_of(toys.http.post(f"/runs/{other['id']}/confirm")) == (409, "plan/moved")

    assert toys.confirm(plan)["state"] == "succeeded"
    assert "count: 4" in toys.world.spec.read_text() and list_nodes(toys)[-2:] == ["work-3", "work-4"]


def test_run_is_not_confirmed_if_its_plan_has_expired_or_is_missing(toys, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr("sloth.fleet.plans.store.PLAN_LIFETIME", timedelta(0))
        plan = toys.finish(toys.start("up"))
    assert code_of(toys.http.post(f"/runs/{plan['id']}/confirm")) == (409, "plan/moved")
    folder, start = store.RunStore(toys.site.server.folder).find(plan["id"])
    toys.finish(toys.start("up"))  # an empty digest must not select this other plan
    folder.write_start(replace(start, digest=""))
    assert code_of(toys.http.post(f"/runs/{plan['id']}/confirm")) == (409, "plan/moved")


def test_lost_volume_and_deletion_are_each_put_to_the_user(monkeypatch, tmp_path, kube, client):
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys:
        Storage(client, tmp_path).local("orders", "work-2")
        loss = toys.finish(toys.start("nodes-remove", nodes=["work-2"]))
        assert (loss["state"], list_codes(loss)) == ("asking", ["volumes/would-be-lost"])
        loss = toys.confirm(loss)
        assert list_codes(loss) == ["volumes/would-be-lost"], "a plain yes does not cover it"
        question = toys.confirm(loss, lose_volumes=True)
        assert "default/orders" in question["errors"][0]["detail"]

        Storage(client, tmp_path).local("later", "work-2")
        loss = toys.confirm(question)
        assert list_codes(loss) == ["volumes/would-be-lost"] and "default/later" in loss["errors"][0]["detail"]
        question = toys.confirm(loss)
        assert question["state"] == "asking" and "default/later" in question["errors"][0]["detail"], (
            "the yes was to another question"
        )
        assert "work-2" in list_nodes(toys)
        done = toys.confirm(question)
        assert done["state"] == "succeeded" and "--yes" not in done["command"]
        assert "work-2" not in list_nodes(toys)


@pytest.mark.parametrize("verb", ["nodes-remove", "nodes-replace"])
def test_question_with_its_losses_is_no_consent(monkeypatch, tmp_path, kube, client, verb):
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys:
        Storage(client, tmp_path).local("orders", "work-2")
        loss = toys.finish(toys.start(verb, nodes=["work-2"]))
        question = toys.finish(toys.http.post(f"/runs/{loss['id']}/question").json())
        assert (list_codes(question), question["asks_with_losses"]) == (["usage/no-terminal"], True)
        assert "default/orders" in question["errors"][0]["detail"]
        assert code_of(toys.http.post(f"/runs/{question['id']}/question")) == (409, "web/run-state")
        assert list_codes(toys.confirm(question)) == ["volumes/would-be-lost"], "a plain yes does not cover it"
        assert "work-2" in list_nodes(toys)


def test_recover_lists_its_repairs_before_it_makes_them(monkeypatch, tmp_path):
    with serve_toys(monkeypatch, tmp_path, "etcd") as toys:
        damaged = toys.world.host("cp-2")
        damaged.write(DATA, "damaged")
        damaged._save()
        question = toys.finish(toys.start("recover"))
        assert "cp-2: the data of its etcd member is damaged" in question["errors"][0]["detail"]
        assert toys.confirm(question)["result"]["left"] == []


def test_addon_is_written_to_the_spec_only_after_its_plan(monkeypatch, tmp_path, kube, client):
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys:
        text = toys.world.spec.read_bytes()
        toys.world.spec.write_bytes(saved := b"\xef\xbb\xbf# mine\r\n" + text.replace(b"\n", b"\r\n"))
        plan = toys.finish(toys.start("addons-install", name="hello"))
        assert [row["what"] for row in plan["plan"]["sections"]["hello"] if row["action"]] == ["create ConfigMap hello"]
        assert toys.world.spec.read_bytes() == saved
        assert toys.confirm(plan)["state"] == "succeeded"
        assert toys.world.spec.read_bytes().startswith(saved + b"  addons:")
        assert client.get("configmaps", "hello", "kube-system")
        offers = toys.http.get("/clusters/demo/addons").json()["items"]
        assert {each["name"]: each["installed"] for each in offers if each["installed"]} == {"hello": "v1.2.0"}

        question = toys.finish(toys.start("addons-remove", name="hello"))
        assert question["errors"][0]["detail"].endswith("switched hello off\nDelete hello and its objects from demo?")
        assert b"hello" in toys.world.spec.read_bytes() and list_applied_addons(toys) == ["hello"]
        assert toys.confirm(question)["state"] == "succeeded"
        assert b"hello" not in toys.world.spec.read_bytes() and not toys.world.state.load().addons
        assert not list_applied_addons(toys), "a repair would install the addon again"
        assert toys.http.get("/clusters/demo/spec").json()["edits"] == []
        assert code_of(toys.http.post(RUNS, json={"verb": "addons-install", "name": "helo"}))[0] == 422


def test_stopped_run_is_continued_and_all_of_it_is_audited(toys):
    plan = toys.finish(toys.start("nodes-add", pool="work"))
    toys.hold("work-3: ")
    started = toys.post(f"/runs/{plan['id']}/confirm")
    toys.wait_until_held()
    second = toys.finish(toys.start("nodes-cordon", nodes=["work-1"]))
    assert (second["state"], second["exit"], list_codes(second)) == ("failed", 16, ["state/locked"])

    assert toys.post(f"/runs/{started['id']}/stop")["stopping"]
    toys.release()
    stopped = toys.finish(started)
    assert (stopped["state"], stopped["exit"]) == ("stopped", 130)
    rest = toys.finish(toys.post(f"/runs/{started['id']}/continue"))
    assert rest["verb"] == "up", "the same command would add another node"
    done = toys.confirm(rest)
    assert done["result"]["nodes"] == ["cp-1", "work-1", "work-2", "work-3"]
    assert_finished(toys, started, by=done["id"])

    log = toys.world.directory / "data" / "audit"
    logged = {(each["verb"], each["by"], each["result"]["word"]) for each in entries(log) if each["name"] == started["id"]}
    assert logged == {("nodes-add", person(), "run/interrupted"), ("stop", person(), "ok")}
    assert verify(log).finding is None


def test_continued_drain_waits_for_a_confirmation_and_runs_once(toys):
    stopped = stop_at(toys, ": ", lambda: toys.start("nodes-drain", nodes=["work-1"]))
    first, second = (toys.finish(toys.post(f"/runs/{stopped['id']}/continue")) for _ in range(2))
    assert (first["state"], first["preview"]) == ("planned", True) and "work-1" in first["plan"]["sections"]["Changes"][0]["what"]
    assert [each["id"] for each in toys.http.get(RUNS).json()["items"]] == [stopped["id"]]
    assert not toys.finish(stopped)["next"], "a plan that nobody has confirmed continues nothing"

    done = toys.confirm(first)
    assert (done["state"], done["command"]) == ("succeeded", "sloth nodes drain work-1")
    assert code_of(toys.http.post(f"/runs/{second['id']}/confirm")) == (409, "web/run-state")
    assert_finished(toys, stopped, by=done["id"])


def test_run_is_finished_by_the_same_request_but_not_by_another(toys):
    stopped = stop_at(toys, ": ", lambda: toys.start("nodes-drain", nodes=["work-1"]))
    assert toys.finish(toys.start("nodes-drain", nodes=["work-2"]))["state"] == "succeeded"
    assert not toys.finish(stopped)["is_finished"]
    assert_finished(toys, stopped, by=toys.finish(toys.start("nodes-drain", nodes=["work-1"]))["id"])


@pytest.mark.parametrize(
    ("step", "body"),
    [
        ("work-3: ", {"verb": "nodes-add", "pool": "work"}),
        ("evict work-2", {"verb": "nodes-remove", "nodes": ["work-2"]}),
        ("evict work-2", {"verb": "nodes-replace", "nodes": ["work-2"]}),
    ],
)
def test_work_that_a_terminal_has_finished_is_not_continued(toys, step, body):
    plan = toys.finish(toys.start(**body))
    stopped = stop_at(toys, step, lambda: toys.post(f"/runs/{plan['id']}/confirm"))
    bring_up(toys.world.options, yes=True)
    assert_finished(toys, stopped)


def test_new_server_finds_runs_that_ended_or_were_killed(monkeypatch, tmp_path):
    with serve_toys(monkeypatch, tmp_path) as toys:
        toys.hold()
        killed = toys.start("nodes-cordon", nodes=["work-1"])
        toys.wait_until_held()
        lock = toys.site.server.folder / "runs" / killed["id"] / "lock"
        os.killpg(int(lock.read_text()), signal.SIGKILL)
        assert toys.finish(killed)["state"] == "killed"
        lock.write_text(str(os.getpgrp()))  # as if its number were reused

        toys.hold()
        living = toys.start("nodes-cordon", nodes=["work-2"])
        toys.wait_until_held()
        toys.release = lambda: None
    with serve(ClusterManager(toys.site.server.clusters.options)) as site:
        try:
            assert [each["state"] for each in site.http.get(RUNS).json()["items"]] == ["running", "killed"]
            assert code_of(site.http.post(f"/runs/{killed['id']}/stop")) == (409, "web/run-state")
        finally:
            (tmp_path / "hold").unlink()
        assert wait_for(lambda: (run := site.http.get(f"/runs/{living['id']}").json())["ended"] and run)["exit"] == 0


def test_feed_names_the_pod_that_holds_a_drain(toys):
    server = toys.world.host("cp-1")
    server.facts.update(pods=[["shop", "web-1", "work-1", "web", "Deployment/web"]], budgets=[["shop", "web", "web"]])
    server._save()
    with Tab(toys.http) as tab:
        tab.send({"id": 1, "open": "run", "run": toys.start("nodes-drain", nodes=["work-1"])["id"]})
        frames = []
        while "end" not in (frame := tab.draw()):
            frames.append(frame)
    run, board = frames[-1]["run"], frames[-1]["board"]
    assert frame["end"] is None and list_codes(run) == ["node/drain-blocked"]
    assert [(each["node"], each["pod"], each["budget"]) for each in board["held"]] == [("work-1", "shop/web-1", "web")]
    assert board["phases"][-1]["state"] == "failed"
    assert toys.finish(toys.start("nodes-drain", nodes=["work-1"], force_budgets=["shop/web"]))["state"] == "succeeded"


@pytest.mark.parametrize(
    "body",
    [
        {"verb": "down"},
        {"verb": "up", "file": "/etc/passwd"},
        {"verb": "nodes-drain", "nodes": ["--state-dir=/tmp"]},
        {"verb": "nodes-drain", "nodes": ["work-1\n"]},
        {"verb": "nodes-drain", "nodes": ["work-1"], "force_budgets": ["a/b --yes"]},
        {"verb": "upgrade", "to": "1.36 --yes"},
        {"verb": "backup-verify", "name": "../other"},
    ],
)
def test_text_cannot_become_an_option(site, body):
    assert code_of(site.http.post("/clusters/test/runs", json=body)) == (422, "web/invalid-request")


def test_foreign_cluster_and_unknown_run_are_refused(site):
    assert code_of(site.http.post("/clusters/test/runs", json={"verb": "backup"})) == (409, "web/no-record")
    assert site.http.get("/clusters/test/runs").json()["items"] == []
    assert code_of(site.http.get("/runs/..%00")) == (404, "web/run-not-found")


def test_unknown_spec_says_what_to_do_and_is_found_in_the_working_directory(toys, monkeypatch, tmp_path_factory):
    monkeypatch.chdir(tmp_path_factory.mktemp("elsewhere"))  # a spec is also found from its subfolders
    forget_spec_location(toys.world.directory / "data", "demo")
    assert code_of(toys.http.post(RUNS, json={"verb": "up"})) == (409, "web/spec-unknown")
    assert toys.finish(toys.start("nodes-cordon", nodes=["work-1"]))["state"] == "succeeded"
    assert toys.http.get("/clusters/demo/backups").json()["items"] == []
    monkeypatch.chdir(toys.world.directory)
    assert toys.http.get("/clusters/demo/spec").json()["files"] == [str(toys.world.spec)]


def test_old_runs_are_pruned(tmp_path, monkeypatch):
    monkeypatch.setattr(store, "KEPT_RUNS", 2)
    runs = store.RunStore(tmp_path)
    for cluster, days in (("a", 1), ("a", 2), ("a", 3), ("b", 4), ("b", 100)):
        folder, at = runs.create_folder(), datetime.now(UTC) - timedelta(days=days)
        os.close(folder.create("lock"))
        folder.write_start(Start(cluster=cluster, title=str(days), by="", request={}, words=[], at=at))
    runs.prune()
    assert [start.title for _, start in runs.read_all()] == ["1", "2", "4"]

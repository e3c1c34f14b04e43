"""Runs in the browser, as real processes on toy machines."""

import re

from playwright.sync_api import expect

from sloth.backup.last_drill import LastDrill, with_last_drill
from sloth.backup.state_entries import with_keys
from sloth.config import starter_specs
from tests.cli.volumes.conftest import Storage
from tests.unit.backup.material import keys
from tests.unit.backup.test_protection import Shop
from tests.web.chromium import check_screen
from tests.web.toys import serve_toys

MARKUP = "<img src=x>"


def press(page, name):
    page.get_by_role("button", name=name, exact=True).last.click()


def test_upgrade_is_planned_watched_stopped_and_continued(monkeypatch, tmp_path, page):
    with serve_toys(monkeypatch, tmp_path, "upgrade") as toys:
        page.goto(toys.site.entry("/clusters/demo/upgrade"))
        plan = page.get_by_role("button", name=re.compile("Show the plan for v1.36")).first
        expect(plan).to_be_visible()
        check_screen(page, "upgrade")
        plan.click()
        expect(page.get_by_role("region", name="Plan")).to_contain_text("drain and upgrade workers")
        check_screen(page, "upgrade-plan")

        toys.hold("work-1: upgrade")
        page.get_by_role("dialog").get_by_role("button", name="Upgrade to").click()
        toys.wait_until_held()
        bead = page.get_by_role("list", name="Nodes").get_by_role("listitem").filter(has_text="work-1")
        expect(bead.get_by_role("img", name="working")).to_be_visible()
        check_screen(page, "run")
        press(page, "Stop")
        press(page, "Stop the run")
        expect(page.get_by_text("Stopping", exact=True)).to_be_visible()
        toys.release()
        press(page, "Continue")
        page.get_by_role("button", name="Upgrade to").click()
        expect(page.get_by_text("All nodes run v1.36")).to_be_visible()
        check_screen(page, "run-succeeded")

        page.get_by_role("link", name="Show the version").click()
        expect(page.get_by_text("The spec still names the old version.")).to_be_visible()
        page.get_by_role("link", name="Activity", exact=True).click()
        expect(page.get_by_role("row")).to_contain_text(["State", "Succeeded", "Stopped"])
        check_screen(page, "runs")
        page.get_by_role("row").filter(has_text="Stopped").get_by_role("link").click()
        expect(page.get_by_text("Nothing is left to continue.")).to_be_visible()
        expect(page.get_by_role("button", name="Continue")).to_have_count(0)
        page.get_by_role("link", name="Open the run that followed").click()
        expect(page.get_by_text("All nodes run v1.36")).to_be_visible()


def test_blocked_drain_names_its_pod_as_text(monkeypatch, tmp_path, kube, client, page):
    client.create({"metadata": {"name": "work-1"}, "spec": {}}, kind="nodes")
    monkeypatch.setattr("sloth.fleet.cluster_sources.connect_to_record", lambda options: kube.connection)  # for the plan
    with serve_toys(monkeypatch, tmp_path) as toys:
        server = toys.world.host("cp-1")
        name = MARKUP.replace(" ", "")
        server.facts.update(pods=[["shop", name, "work-1", "web", f"Deployment/{MARKUP}"]], budgets=[["shop", "web", "web"]])
        server._save()
        page.goto(toys.site.entry(f"/runs/{toys.start('nodes-drain', nodes=['work-1'])['id']}"))
        expect(page.get_by_text("work-1: the disruption budget shop/web holds the pod")).to_be_visible()
        expect(page.get_by_role("link", name=f"shop/{name}")).to_be_visible()
        expect(page.get_by_role("alert")).to_contain_text("node/drain-blocked")
        expect(page.locator("main img")).to_have_count(0)
        check_screen(page, "run-blocked")
        press(page, "Continue")
        expect(page.get_by_role("region", name="Plan")).to_contain_text("Node work-1: spec.unschedulable")
        page.go_back()
        press(page, "Override the budget")
        expect(page.get_by_role("list", name="Risks")).to_contain_text("shop/web is overruled")
        press(page, "Start")
        expect(page.get_by_text("Succeeded")).to_be_visible()

        page.get_by_role("link", name="Backups", exact=True).click()
        expect(page.get_by_text("No backups yet.")).to_be_visible()
        check_screen(page, "backups-empty")


def test_new_cluster_from_the_form_gets_an_addon(monkeypatch, tmp_path, kube, page):
    first_spec = starter_specs.render_starter_spec  # it names a minor that the toy distribution lacks
    monkeypatch.setattr(
        starter_specs, "render_starter_spec", lambda name: re.sub(r'version: "[\d.]+"', 'version: "1.36"', first_spec(name))
    )
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube, up=False) as toys:
        page.goto(toys.site.entry("/new"))
        page.get_by_label("Name").fill("Demo")
        expect(page.get_by_role("alert")).to_contain_text("is not a valid cluster name")
        page.get_by_label("Name").fill("demo")
        page.get_by_label("Workers").fill("1")
        expect(page.get_by_text("elsewhere/demo/sloth.yaml")).to_be_visible()
        press(page, "Show the plan")
        expect(page.get_by_role("dialog")).to_contain_text("2 to create")
        check_screen(page, "new-cluster-plan")
        press(page, "Create demo")
        expect(page.get_by_text("All nodes are Ready")).to_be_visible()

        page.get_by_role("link", name="Addons", exact=True).click()
        press(page, "Install: hello")
        expect(page.get_by_role("region", name="Plan")).to_contain_text("create ConfigMap hello")
        press(page, "Install hello")
        page.get_by_role("link", name="Show addons").click()
        press(page, "Remove: hello")
        expect(page.get_by_role("dialog")).to_contain_text("Delete hello and its objects from demo?")
        check_screen(page, "addon-remove")


def test_typed_spec_of_a_new_cluster_outlives_its_page(site, page):
    page.goto(site.entry("/new"))
    editor = page.get_by_role("textbox", name="Spec")
    expect(editor).to_contain_text("my-cluster")
    editor.press("Control+End")
    page.keyboard.insert_text("# an hour of work")
    expect(page.get_by_text("You edited the YAML")).to_be_visible()
    page.locator("a[href='/']").first.click()
    expect(editor).to_have_count(0)
    page.go_back()
    expect(editor).to_contain_text("# an hour of work")
    press(page, "Discard the edits")
    expect(editor).not_to_contain_text("# an hour of work")


def test_demo_shows_the_spec_and_creates_nothing(demo, page):
    page.goto(demo.entry("/new"))
    page.get_by_label("Provider").select_option("hcloud")
    page.get_by_text("Addons", exact=True).click()
    page.get_by_label("cert-manager").first.check()
    expect(page.get_by_role("textbox", name="Spec")).to_contain_text(re.compile("provider: hcloud.*cert-manager"))
    expect(page.get_by_text("The demo creates no clusters.")).to_be_visible()
    expect(page.get_by_role("button", name="Show the plan")).to_have_count(0)
    check_screen(page, "new-cluster")


def test_backups_show_their_volumes_the_answer_of_status_and_the_last_drill(monkeypatch, tmp_path, page):
    with serve_toys(monkeypatch, tmp_path) as toys:
        shop, state = Shop(tmp_path / "shop", "demo"), toys.world.state
        for module in ("sloth.backup.read_newest_for_status", "sloth.runtime.open_backup_location"):
            monkeypatch.setattr(f"{module}.open_backup_location", lambda *_: shop.place)
        name = shop.store(1)
        shop.store(2, with_claim=False)
        drill = LastDrill(name=name, taken=1, at=int(shop.now), seconds=9, outcome="failed", volumes=1, problem="db is empty")
        state.save(with_last_drill(with_keys(state.load(), keys()), drill))
        page.goto(toys.site.entry("/clusters/demo/backups"))
        expect(page.get_by_role("row")).to_contain_text(["Volumes", "shop/db", "None"])
        for text in ("At risk", "failed: db is empty", "0 of 1 volumes"):
            expect(page.get_by_text(text)).to_be_visible()
        check_screen(page, "backups-at-risk")
        press(page, "Create a backup")
        expect(page.get_by_role("dialog")).to_contain_text("No workload is stopped.")
        # The page also polls this address.
        with page.expect_response(lambda each: each.url.endswith("/runs") and each.request.method == "POST") as answer:
            press(page, "Start")
        assert answer.value.json()["verb"] == "backup-volumes"


def test_removing_a_node_with_a_volume_asks_once(monkeypatch, tmp_path, kube, client, page):
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys:
        Storage(client, tmp_path).local("orders", "work-2")
        page.goto(toys.site.entry("/clusters/demo/nodes"))
        press(page, "Operate work-2")
        press(page, "Remove")
        expect(page.get_by_role("dialog")).to_contain_text(re.compile("default/orders.*drained and deleted: work-2", re.DOTALL))
        expect(page.get_by_role("button", name="Remove work-2")).to_be_disabled()
        check_screen(page, "remove-node")
        page.get_by_label("Type demo to confirm").fill("demo")
        press(page, "Remove work-2")
        expect(page.get_by_text("Succeeded")).to_be_visible()
        bead = page.get_by_role("list", name="Nodes").get_by_role("listitem").filter(has_text="removed")
        expect(bead).to_contain_text("work-2")
        check_screen(page, "removed-node")

"""Daily tasks with an application on one real node. Each task starts on the overview, and takes at most four clicks."""

import re
import secrets
from contextlib import contextmanager

import pytest
from playwright.sync_api import expect

from tests.e2e.cluster import Bed, curl, eventually
from tests.e2e.long.addons.images import Image
from tests.e2e.postgres_image import write_official_archive
from tests.web.chromium import check_screen
from tests.web.cluster.site_mirror import use_site_mirror

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(3600)]  # the first run builds the programs
SLOW = 400_000  # milliseconds, for runs
MOST_CLICKS = 4
CAUSE = "FATAL: the index in /data is corrupt"
PROGRAM = f"""#!/bin/sh
[ ! -e /data/broken ] || {{ echo "{CAUSE}"; exit 1; }}
echo "version TAG says $GREETING" >/tmp/index.html
echo "the site is listening"
trap exit TERM
busybox httpd -f -p 8000 -h /tmp &
wait
"""
ENTRY = """\
  addons:
    - name: shop
      use: app
      values:
        image: sloth.test/shop:1
        port: 8000
        domain: shop.localhost
        database: postgres
        volume: {path: /data, shared: true}
        migrate: busybox true
        env: {GREETING: hello}
        workers: {mail: "trap exit TERM; echo the worker is waiting; sleep 9999 & wait"}
"""


def write_image(folder, tag):
    program = folder / "shop.sh"
    program.write_text(PROGRAM.replace("TAG", tag))
    links = {f"/usr/bin/{name}": "busybox" for name in ("sh", "sleep")}
    image = Image({"/usr/bin/shop": program}, "0", packages=["busybox-static"], links=links, command=["/usr/bin/shop"])
    return image.write(f"sloth.test/shop:{tag}", folder)


@contextmanager
def start_shop(folder):
    made = Bed(folder, f"t{secrets.token_hex(3)}")
    with use_site_mirror(made) as source:
        made.write(workers=0, extra=f"{source}  addons: [traefik]\n")
        made.up()
        made.sloth("images", "load", str(write_official_archive(folder)))
        for tag in ("1", "2"):
            made.sloth("images", "load", str(write_image(folder, tag)))
        made.write(workers=0, extra=source + ENTRY)
        made.up()
        yield made


@pytest.fixture
def bed(tmp_path_factory):
    with start_shop(tmp_path_factory.mktemp("cluster")) as made:
        yield made


class User:
    """Counts the clicks of each task. Typing is not counted."""

    def __init__(self, page, bed):
        self.page, self.bed, self.clicks = page, bed, {}
        self.main, self.dialog = page.get_by_role("main"), page.get_by_role("dialog")
        self._overview = page.url.partition("/clusters/")[0].rstrip("/") + f"/clusters/{bed.name}"

    def begin(self, task):
        self.task, self.clicks[task] = task, 0
        self.page.goto(self._overview)

    def click(self, role, name, within=None):
        self.clicks[self.task] += 1
        (within or self.page).get_by_role(role, name=name, exact=isinstance(name, str)).first.click(timeout=SLOW)

    def open_application(self, task, tab=""):
        self.begin(task)
        row = self.page.get_by_role("region", name="Applications").locator("a[href*='/applications/']")
        expect(row).to_be_visible(timeout=SLOW)  # after the first health check
        self.click("link", "shop", self.page.get_by_role("region", name="Applications"))
        if tab:
            self.click("link", tab, self.page.get_by_role("navigation", name="Views of the application"))

    def confirm(self, verb, shown):
        expect(self.dialog).to_contain_text(shown, timeout=SLOW)
        check_screen(self.page, f"real-{self.task}")
        self.click("button", verb, self.dialog)
        self.page.wait_for_url("**/runs/*", timeout=SLOW)
        expect(self.main).to_contain_text(re.compile("Succeeded|Failed"), timeout=SLOW)
        assert "Succeeded" in self.main.inner_text(), self.main.inner_text()

    def expect_front_page(self, text):
        (url,) = self.bed.json("app")["data"]["apps"][0]["urls"]

        def check():
            # With the local port in this header, the site's redirect to HTTPS leads to port 443.
            assert curl(url, "--insecure", "--noproxy", "*", "--header", "Host: shop.localhost").strip() == text

        eventually(check)

    def query(self, statement):
        return self.bed.sloth("app", "psql", "--", "-Atc", statement).stdout.strip()


def deploy_and_roll_back(user):
    user.open_application("deploy")
    user.click("button", "Deploy…")
    user.page.get_by_label("Image").fill("sloth.test/shop:2")
    user.confirm("Deploy", re.compile("version 1 → 2.*migration busybox true"))
    user.expect_front_page("version 2 says hello")

    user.open_application("roll back")
    user.click("button", "Roll back…")
    user.confirm("Roll back", "go back together")
    user.expect_front_page("version 1 says hello")


def edit_variable(user):
    user.open_application("edit a variable", "Variables")
    user.page.get_by_label("Value of GREETING").fill("welcome")
    user.click("button", "Save…")
    user.confirm("Save", "GREETING")
    user.expect_front_page("version 1 says welcome")
    assert "welcome" in user.bed.spec.read_text()


def scale(user):
    user.open_application("scale")
    user.click("button", "Scale…")
    user.page.get_by_label("Replicas").fill("2")
    user.confirm("Scale", "the spec is edited")
    assert user.bed.kubectl("get", "deployment/shop", "--namespace=shop", "--template={{.status.readyReplicas}}") == "2"


def read_logs(user):
    user.open_application("logs", "Logs")
    for line in ("the site is listening", "the worker is waiting", "ready to accept connections"):
        expect(user.page.get_by_role("log")).to_contain_text(line)
    check_screen(user.page, "real-logs")


def back_up_and_restore(user):
    user.query("create table notes as select 'kept' as text")
    user.begin("back up")
    user.click("link", "Backups")
    user.click("button", "Create a backup")
    user.confirm("Start", "encrypted copy")
    user.query("update notes set text = 'lost'")

    user.open_application("restore", "Data")
    check_screen(user.page, "real-data")
    user.click("button", "Restore…")
    user.dialog.get_by_role("textbox").fill("shop", timeout=SLOW)
    user.confirm("Restore", "shop-db")
    assert user.query("select text from notes") == "kept"


def see_requests(user):
    def check():
        user.expect_front_page("version 1 says welcome")
        user.bed.inside("control-1", "systemctl start sloth-history")
        user.open_application("requests and errors")
        expect(user.main.get_by_role("heading", name="5xx responses")).to_be_visible(timeout=20_000)

    eventually(check, 900, every=20)  # the first five minutes of a site are not drawn
    check_screen(user.page, "real-application")


def find_cause(user):
    user.bed.kubectl("exec", "--namespace=shop", "deployment/shop-mail", "--", "busybox", "touch", "/data/broken")
    user.bed.kubectl("delete", "pods", "--namespace=shop", "--selector=app.kubernetes.io/component=web")
    user.open_application("why a site is down")
    user.click("link", re.compile("^See why"), user.page.get_by_role("region", name="Findings"))
    expect(user.page.get_by_role("list", name="Why it is not healthy")).to_contain_text(CAUSE, timeout=SLOW)
    user.page.go_back()
    expect(user.page.get_by_role("region", name="Findings").get_by_role("listitem")).to_have_count(1)
    check_screen(user.page, "real-down")


def add_node(user):
    user.begin("add a node")
    user.click("link", "Nodes and mesh")
    user.click("button", re.compile("^Add nodes"))
    user.click("button", "Show the plan")
    expect(user.dialog.get_by_role("alert")).to_contain_text("control-plane", timeout=SLOW)  # refused on a single server


TASKS = (deploy_and_roll_back, edit_variable, scale, read_logs, back_up_and_restore, add_node, see_requests, find_cause)


def test_each_task_takes_at_most_four_clicks(bed, ui, page):
    page.goto(ui.start())
    expect(page.get_by_role("heading", level=1)).to_contain_text(bed.name)
    user = User(page, bed)
    for task in TASKS:
        task(user)
    print(user.clicks)
    assert max(user.clicks.values()) <= MOST_CLICKS, user.clicks

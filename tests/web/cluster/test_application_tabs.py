"""Graphs, Variables and Data of an application on one real node, in Chromium."""

import os
import secrets
import tempfile
import time
from datetime import datetime
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from sloth.artifacts.write_oci_archive import write_image
from tests import tools
from tests.e2e.cluster import Bed, eventually
from tests.e2e.postgres_image import write_official_archive
from tests.web.chromium import check_screen
from tests.web.cluster.site_mirror import use_site_mirror
from tests.web.history import read_lines

pytestmark = pytest.mark.timeout(1500)
SPEC = """\
  backup: {{to: "file://{folder}", schedule: "0 3 * * *"}}
  addons:
    - local-path
    - name: shop
      use: app
      values:
        image: shop.test/shop:1
        port: 8000
        domain: shop.test
        tlsSecret: own
        database: postgres
        volume: /data
"""
START = r"""#!/bin/busybox sh
mkdir -p /tmp/www/cgi-bin && cd /tmp/www && echo ok >index.html
printf '#!/bin/busybox sh\nprintf "HTTP/1.0 500 No\\r\\n\\r\\n"\n' >cgi-bin/pay && chmod +x cgi-bin/pay
trap exit TERM; httpd -f -p 8000 & wait
"""
RUN_MILLISECONDS = 400_000


@pytest.fixture
def backups():
    """A directory that the node can mount at the same path, which rules out /tmp."""
    if not os.access("/mnt", os.W_OK):
        pytest.skip("needs a writable /mnt")
    with tempfile.TemporaryDirectory(prefix="sloth-", dir="/mnt") as folder:
        yield folder


@pytest.fixture
def bed(tmp_path_factory, backups):
    made = Bed(tmp_path_factory.mktemp("cluster"), f"t{secrets.token_hex(3)}")
    start, image = made.folder / "start", made.folder / "shop.tar"
    start.write_text(START)
    write_image(image, "shop.test/shop:1", {"start": start}, entrypoint=["/start"], base=[tools.debian_layer("busybox-static")])
    mount = f"      mounts: [{{hostPath: {backups}, nodePath: {backups}}}]\n"
    with use_site_mirror(made) as source:
        for extra in ("", SPEC.format(folder=backups)):
            made.write(workers=0, extra=source + extra)
            made.spec.write_text(made.spec.read_text() + mount)
            made.up()
            if not extra:
                made.sloth("images", "load", str(image), str(write_official_archive(made.folder)))
        yield made


def visit(bed, path, times=1):
    command = f"curl -sk -o /dev/null -w '%{{http_code}} ' --resolve shop.test:443:$(hostname -i | cut -d ' ' -f 1) https://shop.test{path}"
    return bed.inside("control-1", f"for n in $(seq {times}); do {command}; done").split()


def query(bed, sql):
    return bed.sloth("app", "psql", "--", "-Atc", sql).stdout.strip()


def in_site(bed, script):
    return bed.kubectl("exec", "-n", "shop", "deploy/shop", "-c", "app", "--", "/bin/busybox", "sh", "-c", script).strip()


def agree(page, verb, name=""):
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_role("list", name="Plan")).to_be_visible(timeout=RUN_MILLISECONDS)
    if name:
        expect(dialog.get_by_role("button", name=verb, exact=True)).to_be_disabled()
        dialog.get_by_label(f"Type {name} to confirm").fill(name)
    check_screen(page, f"node-{verb}")
    dialog.get_by_role("button", name=verb, exact=True).click()
    page.wait_for_url("**/runs/*", timeout=RUN_MILLISECONDS)
    expect(page.get_by_text("Succeeded").first).to_be_visible(timeout=RUN_MILLISECONDS)


def test_variable_restores_and_requests(bed, ui, page):
    entry = ui.start()
    page.goto(entry)
    page.wait_for_load_state("networkidle")
    origin = f"http://{urlsplit(entry).netloc}"
    address = f"/clusters/{bed.name}/applications/shop"

    def read(route):
        return page.evaluate("(url) => fetch(url).then((answer) => answer.json())", f"/api{address}/{route}")

    page.goto(f"{origin}{address}?tab=variables")
    page.get_by_role("button", name="Add a variable").click()
    page.get_by_label("Name of the new variable").fill("GREETING")
    page.get_by_label("Value of GREETING").fill("010, ${HOME} $(PORT) $$\nbye")
    page.get_by_role("button", name="Save…").click()
    agree(page, "Save")
    bed.up()
    assert in_site(bed, 'echo "$GREETING"') == "010, ${HOME} $(PORT) $$\nbye"

    query(bed, "create table orders (n int); insert into orders values (1)")
    in_site(bed, "echo first >/data/note")
    bed.sloth("backup", "create")
    query(bed, "insert into orders values (2)")
    time.sleep(2)
    moment = datetime.now().astimezone().replace(microsecond=0)
    time.sleep(2)
    query(bed, "insert into orders values (3)")
    in_site(bed, "echo second >/data/note")

    def check_range():
        assert any(datetime.fromisoformat(each["end"]) > moment for each in read("data")["ranges"])

    eventually(check_range, 240, every=5)
    page.goto(f"{origin}{address}?tab=data")
    expect(page.get_by_role("button", name="Restore to a time…")).to_be_visible(timeout=RUN_MILLISECONDS)
    check_screen(page, "node-data")
    page.get_by_role("button", name="Restore to a time…").click()
    page.get_by_label("Time (").evaluate(
        "(input, value) => { input.value = value; input.dispatchEvent(new Event('input', {bubbles: true})) }",
        f"{moment:%Y-%m-%dT%H:%M:%S}",
    )
    expect(page.get_by_role("dialog").locator("form")).to_have_attribute("aria-busy", "true")
    expect(page.get_by_role("dialog").locator("form")).not_to_have_attribute("aria-busy", "true", timeout=RUN_MILLISECONDS)
    agree(page, "Restore", "shop")
    assert (query(bed, "select max(n) from orders"), in_site(bed, "cat /data/note")) == ("2", "second")

    page.goto(f"{origin}{address}?tab=data")
    page.get_by_role("listitem").filter(has_text="shop-data").get_by_role("button", name="Restore…").last.click()
    agree(page, "Restore", "shop")

    def check_restored():
        assert (query(bed, "select max(n) from orders"), in_site(bed, "cat /data/note")) == ("1", "first")
        assert visit(bed, "/") == ["200"]

    eventually(check_restored, 240, every=3)
    sample = "systemctl stop sloth-history.timer; systemctl start sloth-history; tail -n 1 /var/lib/sloth/history/traffic"
    bed.inside("control-1", f"{sample}; true")
    assert visit(bed, "/", 20) + visit(bed, "/cgi-bin/pay", 5) == ["200"] * 20 + ["500"] * 5
    time.sleep(2)
    assert "/500:5" in bed.inside("control-1", sample)

    def check_graphs():
        assert any(read_lines(read("graphs"), "5xx responses", last=13)["Failed"])

    eventually(check_graphs, 120, every=10)
    page.goto(f"{origin}{address}")
    expect(page.get_by_role("heading", name="Response time")).to_be_visible()
    check_screen(page, "node-graphs")

"""A managed cluster from the form of `sloth ui`, in Chromium: its runs are real processes with the real Pulumi."""

import sys

import pytest
from playwright.sync_api import expect

from sloth import registry
from sloth.fleet import ClusterManager
from sloth.fleet.plans import run_sloth_subprocess
from sloth.model.common_command_options import Options
from tests.managed.services.samples import SIZES, ZONES
from tests.runner.suites import ROOT
from tests.web.chromium import check_screen, launch, open_page
from tests.web.site import serve

# As in tests/web/conftest.py.
pytestmark = pytest.mark.filterwarnings("ignore:unclosed (transport|<socket.socket .*raddr):ResourceWarning")


@pytest.fixture
def site(shop, name, monkeypatch):
    for variable, value in {**shop.env, "PYTHONPATH": str(ROOT)}.items():
        if variable != "TMPDIR":  # too long for Chromium's socket
            monkeypatch.setenv(variable, value)
    for function in ("price_list", "fetch_monthly_price"):  # they would ask the real cloud
        monkeypatch.setattr(f"sloth.runtime.fetch_cloud_prices.{function}", lambda *_: None)
    monkeypatch.setattr(run_sloth_subprocess, "PROGRAM", (sys.executable, "-m", "tests.managed.services.driver", name))
    monkeypatch.chdir(shop.folder / "tmp")
    with serve(ClusterManager(Options(state_dir=shop.folder / "data"))) as served:
        yield served


def test_form_creates_the_cluster_and_the_overview_shows_it(shop, name, site):
    with launch() as browser, open_page(browser) as page:
        page.goto(site.entry("/new"))
        page.get_by_role("textbox", name="Name").fill("shop")
        page.get_by_role("combobox", name="Distribution").select_option(name)
        page.get_by_role("combobox", name="Location").fill(ZONES[name][0])
        page.get_by_role("combobox", name="Size").fill(SIZES[name][0])
        page.keyboard.press("Tab")
        expect(page.get_by_role("textbox", name="Spec")).to_contain_text(SIZES[name][0])
        page.get_by_role("button", name="Show the plan").click()
        expect(page.get_by_role("dialog")).to_contain_text("Price and support", timeout=180_000)
        check_screen(page, f"{name}-plan")
        assert not shop.fake.items

        page.get_by_role("button", name="Create shop").click()
        expect(page.get_by_text("Succeeded")).to_be_visible(timeout=300_000)
        check_screen(page, f"{name}-created")
        page.get_by_role("link", name="Overview", exact=True).click()
        expect(page.get_by_role("main")).to_contain_text(registry.managed(name).title)
        check_screen(page, f"{name}-overview")
    assert (
        sorted(node["name"] for node in site.http.get("/clusters/shop/nodes").json()["items"]) == sorted(shop.fake.nodes()) != []
    )
    shop.run("down", "--cluster", "shop", "--yes")
    shop.assert_gone()

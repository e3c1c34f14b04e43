"""Logging in, tokens, and logging out."""

import pytest
from playwright.sync_api import expect

from sloth.cli.open_secret_url_in_browser import open_browser
from sloth.kube import Client
from sloth.node_setup.api_server_auth_config import authentication_text
from sloth.web.login.identify_caller import Team
from sloth.web.login.oidc_client import Provider
from sloth.web.login.users import User
from tests.kube.real import RealKube
from tests.mirrored import find_newest
from tests.tools import missing
from tests.web.chromium import check_screen, open_page
from tests.web.provider import start_provider
from tests.web.real.world import bind, make
from tests.web.site import manage, serve

PASSWORD = "correct horse battery"
MARKUP = "<img src=x onerror=alert(1)>"


def test_local_user_logs_in_manages_a_token_and_logs_out(kube, tmp_path, page):
    with serve(manage(tmp_path, test=kube.connection), team=True) as site:
        site.server.logins.users.add(User("alice"), PASSWORD)
        page.goto(f"{site.url}/account")
        expect(page.get_by_label("Name")).to_be_focused()
        page.keyboard.type("alice")
        page.keyboard.press("Tab")
        page.keyboard.type("wrong\n")
        expect(page.get_by_role("alert")).to_contain_text("the name or the password is wrong")
        check_screen(page, "login")
        page.get_by_label("Password").fill(PASSWORD)
        page.keyboard.press("Enter")
        expect(page.get_by_role("heading", name="sloth:alice")).to_be_visible()

        page.get_by_role("button", name="New token").click()
        page.keyboard.type(f"{MARKUP}\n")
        program = site.connect(headers={"authorization": f"Bearer {page.get_by_label('Token', exact=True).input_value()}"})
        assert program.get("/me").json()["name"] == "sloth:alice"
        check_screen(page, "new-token")
        page.get_by_role("button", name="Done").click()
        expect(page.get_by_role("rowheader")).to_have_text(MARKUP)
        check_screen(page, "account")
        page.get_by_role("button", name="Revoke").click()
        page.get_by_role("dialog").get_by_role("button", name="Revoke").click()
        expect(page.get_by_text("No tokens")).to_be_visible()
        assert program.get("/me").status_code == 401

        page.get_by_role("button", name="Log out").click()
        expect(page.get_by_role("heading", name="Log in to sloth")).to_be_visible()


def test_owner_without_a_ticket_learns_how_to_get_one(site, page):
    page.goto(site.url)
    expect(page.get_by_text("For a new one, run sloth ui again")).to_be_visible()
    page.goto(site.entry())  # pasted into the same tab
    page.get_by_role("link", name="Tokens and browsers").click()
    page.get_by_role("button", name="New address").click()
    ticket = page.get_by_label("Address").input_value().partition("#ticket=")[2]
    assert site.connect().post("/session", json={"ticket": ticket}).is_success


def test_dropped_read_is_repeated_but_a_dropped_change_is_not(site, page):
    for address in ("**/api/tokens", "**/api/tickets"):
        page.route(address, lambda route: route.abort(), times=1)
    page.goto(site.entry("/account"))
    expect(page.get_by_text("No tokens")).to_be_visible()
    page.get_by_role("button", name="New address").click()
    expect(page.get_by_role("alert")).to_contain_text("web/offline")


def test_private_file_leads_to_the_page(site, page, monkeypatch):
    monkeypatch.setenv("BROWSER", "true")
    monkeypatch.setattr("sloth.cli.open_secret_url_in_browser._start_detached", lambda command: page.goto(command[-1]))
    with open_browser(site.entry("/account"), wait=False):
        expect(page.get_by_role("heading", name="Another browser")).to_be_visible()


@pytest.fixture
def trusting(tmp_path):
    """A provider with ID tokens of 10 s, and a real API server with the file that sloth writes for it."""
    if not find_newest("kube-apiserver"):
        missing("the mirror has no kube-apiserver: sloth mirror create")
    with start_provider(tmp_path, seconds=10) as provider:
        (tmp_path / "authentication.yaml").write_text(authentication_text(provider.load_spec()))
        kube = RealKube(tmp_path, flags=(f"--authentication-config={tmp_path}/authentication.yaml",))
        try:
            yield provider, kube
        finally:
            kube.stop()


def test_one_field_sets_up_the_api_server_and_the_login(trusting, browser, tmp_path):
    provider, kube = trusting
    names = frozenset({"test"})
    team = Team(names, Provider(provider.load_spec().access.oidc), names)
    with (
        Client(kube.connection) as client,
        serve(manage(tmp_path / "data", test=kube.connection), team=team, port=provider.port) as site,
        open_page(browser, ignore_https_errors=True) as page,
    ):
        client.apply(bind("system:aggregate-to-view", "oidc:admirers", "default"))
        client.apply(make("ConfigMap", "before", "default"))
        site.log_in("local")
        page.goto(f"{site.url}/api/oidc/callback?state=old")
        expect(page.get_by_role("alert")).to_contain_text("this browser did not start it")
        check_screen(page, "login-provider")

        page.goto(f"{site.url}/clusters/test/objects/configmaps?namespace=default")
        page.get_by_role("link", name="Log in with 127.0.0.1").click()
        page.locator("[name=login]").fill("admirer")
        page.locator("[name=password]").fill("any")
        page.get_by_role("button", name="Sign-in").click()
        page.get_by_role("button", name="Continue").click()
        expect(page.get_by_role("link", name="before")).to_be_visible()
        expect(page.get_by_role("navigation", name="Main")).to_contain_text("oidc:admirer@example.com")

        page.wait_for_timeout(11_000)  # the first ID token expires
        client.apply(make("ConfigMap", "after", "default"))
        expect(page.get_by_role("link", name="after")).to_be_visible()
        assert page.request.get(f"{site.url}/api/clusters/test/objects/pods?namespace=default").ok
        refusal = page.request.get(f"{site.url}/api/clusters/test/objects/secrets?namespace=default").json()["errors"][0]
        assert 'User "oidc:admirer@example.com" cannot list' in refusal["detail"]

"""The page behind nginx, and while its API server restarts or its token is renewed."""

import base64
import json
import re
from contextlib import contextmanager
from dataclasses import replace

import httpx2
import pytest
from playwright.sync_api import expect

from sloth.fleet import ClusterManager
from sloth.kube import Client
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from sloth.web.login.identify_caller import Logins
from sloth.web.login.users import User
from tests.ports import free_port
from tests.web.chromium import check_screen, open_page
from tests.web.nginx import CONFIG, serve_behind_nginx
from tests.web.real.conftest import kube  # noqa: F401
from tests.web.real.world import bind, make
from tests.web.site import manage, serve

PASSWORD = "correct horse battery"
TABLE = "/clusters/test/objects/configmaps?namespace=default"
OUTSIDE = """(base) => [...document.querySelectorAll("a[href], [src], link")]
    .map((node) => node.href ?? node.src).filter((address) => !address.startsWith(base + "/"))"""


@pytest.fixture
def write_kubeconfig(tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / "data"))

    def write(connection):
        cluster = {"server": connection.server, "tls-server-name": connection.tls_server_name}
        cluster["certificate-authority-data"] = base64.b64encode(connection.ca or b"").decode()
        config = {
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": connection.token.reveal()}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        }
        (tmp_path / "config.new").write_text(json.dumps(config))
        (tmp_path / "config.new").replace(tmp_path / "config")

    return write


@pytest.fixture
def real(request, client):
    client.apply(bind("cluster-admin", "sloth:admins"))
    client.apply(make("ConfigMap", "before", "default"))
    return request.getfixturevalue("kube")


@pytest.fixture
def behind_nginx(browser, write_kubeconfig, tmp_path):
    @contextmanager
    def log_in(server, config=CONFIG):
        write_kubeconfig(server.connection)
        Logins(tmp_path / "data/ui").users.add(User("alice", ("admins",)), PASSWORD)
        with (
            serve_behind_nginx(tmp_path, (free_port(), free_port()), "--share", "test", config=config) as address,
            open_page(browser, ignore_https_errors=True) as page,
        ):
            requests = []
            page.on("request", lambda request: requests.append(request.url))
            page.goto(address + TABLE)
            page.get_by_label("Name").fill("alice")
            page.get_by_label("Password").fill(PASSWORD)
            page.keyboard.press("Enter")
            expect(page.get_by_role("button", name="Log out")).to_be_visible()
            yield page, address
            assert [url for url in requests if not url.startswith(f"{address}/")] == []

    return log_in


def upload(page, address):
    """Open a manifest that is larger than nginx takes by default."""
    items = [make("ConfigMap", f"large-{number}", "default", data={"text": "line\n" * 100_000}) for number in range(2)]
    file = {"name": "large.yaml", "mimeType": "text/yaml", "buffer": "\n---\n".join(map(json.dumps, items)).encode()}
    page.goto(f"{address}/clusters/test/apply")
    with page.expect_response(re.compile(r"/plans\b")) as response:
        page.locator("input[type=file]").first.set_input_files(file)
    return response.value.status


@pytest.mark.parametrize("config", [CONFIG, CONFIG.replace(":8642;", ":8642/;")], ids=["as in the guide", "path removed"])
def test_every_page_stays_below_the_sub_path(real, behind_nginx, config):
    with behind_nginx(real, config) as (page, address):
        page.get_by_role("link", name="before").click()
        expect(page.get_by_role("heading", name="before")).to_be_visible()
        page.reload()
        page.go_back()
        expect(page).to_have_url(address + TABLE)
        menu = page.get_by_role("navigation", name="Main")
        menu.get_by_role("button", name="Objects").dblclick()  # opened by hand, the group stays open on every page
        expect(menu.get_by_role("link", name="Pods")).to_be_visible()
        for link in menu.locator(".places a[href*='/clusters/']").all():
            link.click()
            expect(link).to_have_attribute("aria-current", "page")
            expect(page.locator("main h1")).not_to_have_text("Not found")
            assert page.evaluate(OUTSIDE, address) == []
        assert {cookie["path"] for cookie in page.context.cookies()} == {"/sloth"}
        assert upload(page, address) == 200
        page.get_by_role("button", name="Log out").click()
        page.on("dialog", lambda dialog: dialog.accept())
        expect(page.get_by_role("heading", name="Log in to sloth")).to_be_visible()


def test_followed_logs_pass_nginx_line_by_line(demo_kube, behind_nginx):
    demo_kube.tokens.update(dict.fromkeys(demo_kube.tokens, "sloth:alice"))  # the fake knows no impersonation
    with behind_nginx(demo_kube) as (page, address):
        cookies = {cookie["name"]: cookie["value"] for cookie in page.context.cookies()}
        logs = f"{address}/api/clusters/test/objects/deployments/recommender/logs?namespace=shop&follow=true&tail=1"
        with httpx2.stream("GET", logs, cookies=cookies, verify=False, trust_env=False, timeout=60) as response:
            assert next(response.raise_for_status().iter_lines())


def test_a_proxy_that_is_set_up_wrongly_is_named(real, behind_nginx):
    with behind_nginx(real, re.sub(r".*(header Upgrade|header Connection|max_body).*", "", CONFIG)) as (page, address):
        expect(page.get_by_role("alert")).to_contain_text("pass on the headers Upgrade and Connection")
        check_screen(page, "proxy-without-websockets")
        assert upload(page, address) == 413
        expect(page.get_by_role("main")).to_contain_text("client_max_body_size")


def test_table_and_object_outlast_a_restart_under_rbac(real, page, tmp_path):
    with serve(manage(tmp_path, test=real.connection), team=True) as site:
        cookie = site.log_in("alice", "admins").cookies[site.server.cookie]
        page.context.add_cookies([{"name": site.server.cookie, "value": cookie, "url": site.url}])
        page.goto(site.url + TABLE)
        expect(page.get_by_role("link", name="before")).to_be_visible()
        details = page.context.new_page()
        details.goto(site.url + TABLE.replace("?", "/before?"))
        expect(details.get_by_role("main")).to_contain_text("app=web")
        real.restart_server()
        with Client(real.connection) as client:
            client.apply(make("ConfigMap", "restarted", "default"))
            client.patch("configmaps", "before", {"metadata": {"labels": {"server": "restarted"}}}, "default")
        expect(page.get_by_role("link", name="restarted")).to_be_visible()
        expect(details.get_by_role("main")).to_contain_text("server=restarted")


def test_table_returns_with_a_renewed_token(real, page, write_kubeconfig, tmp_path):
    write_kubeconfig(replace(real.connection, token=Secret("no-longer-valid")))
    with serve(ClusterManager(Options(state_dir=tmp_path / "data"))) as site:
        page.goto(site.entry(TABLE))
        expect(page.get_by_role("alert")).to_contain_text("kube/unauthorized")
        write_kubeconfig(real.connection)
        expect(page.get_by_role("link", name="before")).to_be_visible()

"""Logs and the dock, typed text that stays, and Secrets key by key."""

import base64
from datetime import UTC, datetime
from pathlib import Path

import pytest
from playwright.sync_api import expect

from sloth.testing import fake_kube_pod_logs
from tests.web import objects
from tests.web.chromium import check_screen, open_page
from tests.web.objects import C
from tests.web.site import manage, serve

STORAGE = "JSON.stringify([localStorage, sessionStorage, history.state, location.href])"
SECRET = f"{C}/objects/secrets/login?namespace=default"
OTHER = "arn:aws:eks:eu-central-1:111122223333:cluster/payments-production"


@pytest.fixture
def site(kube, tmp_path):
    with serve(manage(tmp_path / "data", test=kube.connection, **{OTHER: kube.connection})) as running:
        yield running


def choose_cluster(page, name):
    chooser = page.get_by_role("combobox", name="Cluster")
    chooser.select_option(chooser.get_by_role("option", name=name).get_attribute("value"))


def test_log_of_the_sick_container_stays_open_in_another_cluster(site, client, kube, page):
    name = "checkout-service-canary-7d9f8c6b54-x2x9q"
    pod = objects.pod(name)
    pod["spec"]["containers"].insert(0, {"name": "proxy", "image": "proxy"})
    statuses = [{**objects.RUNNING["containerStatuses"][0], "name": "proxy"}, *objects.CRASHING["containerStatuses"]]
    objects.set_status(client, client.create(pod), {**objects.CRASHING, "containerStatuses": statuses})
    record = '{"id": 12345678901234567891, "level": "error", "at": {"a": [1, "},"]}, "msg": "<b>no</b>"}'
    fake_kube_pod_logs.write_log_lines(
        kube.state, name, "\x1b[31mone\x1b[0m \x1b[48;5;32;38;2;250;9;9mtwo\x1b[m\x1b[2K three", record, "{torn"
    )
    page.goto(site.entry(f"{C}/objects/pods/{name}?tab=logs"))
    expect(page.get_by_label("Container")).to_have_value("app")
    log = page.get_by_role("log")
    expect(log.locator("span")).to_have_text(
        ["one two three", 'ERROR <b>no</b> id=12345678901234567891 at={"a":[1,"},"]}', "{torn"]
    )
    expect(log.locator(".red")).to_have_text(["one", "two", "ERROR"])
    check_screen(page, "logs")
    page.get_by_label("Raw JSON").check()
    page.get_by_role("button", name="Keep open").click()

    dock = page.get_by_role("complementary", name="Dock")
    expect(dock).to_contain_text(record)
    dock.get_by_role("button", name="Fold").click()
    choose_cluster(page, OTHER)
    fake_kube_pod_logs.write_log_lines(kube.state, name, "meanwhile")
    dock.get_by_role("button", name=f"Logs {name} test").click()
    expect(log).to_contain_text("meanwhile")
    page.get_by_role("button", name="Objects").click()
    page.get_by_role("link", name="Pods", exact=True).click()
    page.get_by_role("link", name=name, exact=True).click()
    expect(page.locator("main header").first).to_contain_text(OTHER)
    check_screen(page, "dock")
    dock.get_by_label("Container").select_option("proxy")
    dock.get_by_label("Previous run").check()
    expect(dock).to_contain_text("There is no previous run.")
    dock.get_by_role("button", name="Close").click()
    expect(dock).to_have_count(0)


def test_older_lines_by_count_and_by_time_in_the_users_zone(site, client, kube, browser):
    client.create(objects.pod())
    for hour in (1, 2, 3):
        fake_kube_pod_logs.write_log_lines(kube.state, "web-0", f"hour {hour}", at=datetime(2026, 1, 2, hour, tzinfo=UTC))
    fake_kube_pod_logs.write_log_lines(kube.state, "web-0", *map(str, range(2000)))
    with open_page(browser, timezone_id="Asia/Tokyo") as page:
        page.goto(site.entry(f"{C}/objects/pods/web-0?tab=logs"))
        lines = page.locator(".log span")
        expect(lines).to_have_count(2000)
        page.get_by_role("button", name="Show 10,000").click()
        expect(lines).to_have_count(2003)
        page.get_by_role("combobox", name="Time").select_option("between")
        page.get_by_label("Until").fill("2026-01-02T11:30")
        page.get_by_label("From").fill("2026-01-02T10:30")
        page.reload()
        expect(lines).to_have_text(["hour 2"])
        expect(page.get_by_label("From")).to_have_value("2026-01-02T10:30")
        with page.expect_download() as download:
            page.get_by_role("link", name="Download").click()
        assert Path(download.value.path()).read_text() == "hour 2\n"


def test_typed_text_survives_back_cancel_and_the_cluster_chooser(site, client, page):
    client.create(objects.secret(user="shop"))
    page.goto(site.entry(f"{SECRET}&tab=edit"))
    editor, manifests = page.get_by_role("textbox", name="YAML to edit"), page.get_by_role("textbox", name="Manifests")
    editor.press("Control+End")
    page.keyboard.insert_text("stringData: {password: hunter2}")
    page.get_by_role("button", name="Cancel").click()
    page.get_by_role("link", name="Apply", exact=True).click()
    manifests.fill("# hunter2")
    choose_cluster(page, OTHER)
    page.get_by_role("link", name="Apply", exact=True).click()
    expect(manifests).to_have_text("")
    page.evaluate("history.go(-2)")
    expect(manifests).to_have_text("# hunter2")
    page.go_back()
    page.get_by_role("button", name="Continue").click()
    expect(editor).to_contain_text("hunter2")
    assert "hunter2" not in page.evaluate(STORAGE)
    assert not page.evaluate("dispatchEvent(new Event('beforeunload', { cancelable: true }))")

    client.delete("secrets", "login")
    kept = page.get_by_role("status").filter(has_text="Your edit has not been applied")
    expect(kept).to_contain_text("hunter2")
    kept.get_by_role("button", name="Discard").click()
    expect(kept).to_have_count(0)


def test_files_of_one_name_from_several_folders_are_all_applied(site, client, page):
    page.goto(site.entry(f"{C}/apply"))
    for name, count in (("backend", 1), ("backend", 1), ("frontend", 2)):
        text = f"apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}"
        page.locator("input[type=file]").set_input_files({"name": "config.yaml", "mimeType": "", "buffer": text.encode()})
        expect(page.get_by_role("heading", name="Create ConfigMap")).to_have_count(count)
    expect(page.get_by_role("list", name="Files")).to_contain_text("config (2).yaml")
    page.get_by_role("button", name="Apply").click()
    expect(page.get_by_text("Applied 2 objects")).to_be_visible()
    assert client.get("configmaps", "backend") and client.get("configmaps", "frontend")


def test_keys_scroll_a_log_in_the_dock_and_not_the_table_above(site, client, kube, page):
    client.create(objects.pod())
    fake_kube_pod_logs.write_log_lines(kube.state, "web-0", *map(str, range(200)), r'{"msg": "\u001b[32mlast\u001b[0m"}')
    page.goto(site.entry(f"{C}/objects/pods/web-0?tab=logs"))
    page.get_by_role("button", name="Keep open").click()
    page.get_by_role("link", name="Pods", exact=True).click()
    expect(page.get_by_role("checkbox", name="Mark all")).to_be_visible()
    expect(page.locator(".log .green")).to_have_text("last")
    page.get_by_role("log").press("PageUp")
    expect(page.get_by_text("Held while you read")).to_be_visible()

    bar = page.locator(".dock-bar").bounding_box()
    page.get_by_role("link", name="sloth", exact=True).click()
    expect(page.get_by_role("heading", name="Clusters")).to_be_visible()
    assert page.locator(".dock-bar").bounding_box() == bar, "the start page's styles reach the dock"


def test_secret_changes_one_key_at_a_time(site, client, page):
    def finish(verb="Save"):
        dialog.get_by_role("button", name=verb, exact=True).click()
        expect(dialog).to_have_count(0)
        return {key: base64.b64decode(value) for key, value in client.get("secrets", "login")["data"].items()}

    client.create(objects.secret(user="shop", password="old"))
    page.goto(site.entry(SECRET))
    dialog, binary = page.get_by_role("dialog"), bytes(range(256))
    page.get_by_role("button", name="Change… password").click()
    dialog.get_by_role("button", name="Load the current value").click()
    expect(dialog.get_by_label("Value")).to_have_value("old")
    dialog.get_by_label("Value").fill("hunter2-ß")
    page.keyboard.press("Escape")
    expect(dialog.get_by_role("alert")).to_contain_text("not saved")
    page.keyboard.press("Escape")
    page.get_by_role("button", name="Change… password").click()
    expect(dialog).to_contain_text("Dry run passed on test")
    assert "hunter2" not in page.evaluate(STORAGE)
    check_screen(page, "secret-key")
    assert finish() == {"user": b"shop", "password": "hunter2-ß".encode()}

    page.get_by_role("button", name="Add key…").click()
    dialog.get_by_label("Key").fill("user")
    expect(dialog).to_contain_text("This key exists")
    dialog.get_by_label("Key").fill("")
    client.patch("secrets", "login", objects.secret(user="theirs"))
    dialog.locator("input[type=file]").set_input_files({"name": "store.p12", "mimeType": "", "buffer": binary})
    assert finish() == {"user": b"theirs", "password": "hunter2-ß".encode(), "store.p12": binary}
    page.get_by_role("button", name="Show store.p12").click()
    expect(page.get_by_text("Not text")).to_be_visible()
    with page.expect_download() as download:
        page.get_by_role("button", name="Download store.p12").click()
    assert Path(download.value.path()).read_bytes() == binary
    check_screen(page, "secret")

    page.get_by_role("button", name="Remove… password").click()
    expect(dialog.get_by_role("status", name="What is lost")).to_contain_text("password")
    assert finish("Remove") == {"user": b"theirs", "store.p12": binary}

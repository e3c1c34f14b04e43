"""The pages of one object, of apply and of the audit log."""

import codecs
from pathlib import Path

import yaml
from playwright.sync_api import expect

from sloth.testing import fake_kube_pod_logs
from tests.kube.losses.objects import writer
from tests.search.objects.changes import DISK, make_stateful_set, owned_by
from tests.search.objects.cluster import make
from tests.web import objects
from tests.web.chromium import check_screen

MARKUP = "<img src=x onerror=alert(1)>"


def replace_text(page, label, old, new):
    """The editor draws only the lines in view, so its own search finds the text."""
    page.get_by_role("textbox", name=label).press("Control+f")
    page.get_by_role("textbox", name="Find").press_sequentially(old)
    page.keyboard.press("Enter")
    page.keyboard.press("Escape")
    page.keyboard.insert_text(new)


def test_break_a_deployment_read_why_and_undo(demo, page):
    page.goto(demo.entry("/clusters/demo/objects/deployments.apps/storefront?namespace=shop"))
    expect(page.get_by_text("This Deployment asks for 3 pods and is healthy.")).to_be_visible()
    expect(page.get_by_role("region", name="Related objects").get_by_role("link", name="Pod")).to_have_count(3)
    check_screen(page, "object")

    page.get_by_role("button", name="Edit").click()
    replace_text(page, "YAML to edit", "shop/storefront:", "shop/storefront:nope")
    expect(page.get_by_role("group", name="Plan")).to_contain_text("spec.template.spec.containers[storefront].image")
    check_screen(page, "object-edit")
    page.get_by_role("button", name="Apply").click()
    expect(page.get_by_role("list", name="Why it is not healthy")).to_contain_text("shop/storefront:nope")
    page.reload()
    expect(page.get_by_role("link", name="ReplicaSet")).to_have_count(2)
    check_screen(page, "object-broken")

    page.get_by_role("button", name="Undo…").click()
    expect(page.get_by_role("dialog")).to_contain_text("Before: registry.example/shop/storefront:nope")
    check_screen(page, "object-undo")
    page.get_by_role("button", name="Undo", exact=True).click()
    expect(page.get_by_text("and is healthy.")).to_be_visible()

    page.get_by_role("link", name="Rollout").click()
    expect(page.get_by_role("button", name="Roll back to 1…")).to_be_visible()
    check_screen(page, "object-rollout")
    page.get_by_role("button", name="Roll back to 1…").click()
    page.get_by_role("button", name="Roll back", exact=True).click()
    expect(page.get_by_role("heading", name="Revision 6")).to_be_visible()
    page.get_by_role("button", name="Pause…").click()
    page.get_by_role("button", name="Pause", exact=True).click()
    expect(page.get_by_role("button", name="Resume")).to_be_visible()

    page.get_by_role("link", name="Logs").click()
    expect(page.get_by_role("log")).to_contain_text("GET")
    check_screen(page, "object-logs")


def test_scale_and_restart_show_the_warnings_of_the_cluster(demo, page):
    page.route(
        "**/actions/*/approve", lambda route: route.fulfill(json={}, headers={"warning": '299 - "a \\"b\\", c", 299 - "second"'})
    )
    page.goto(demo.entry("/clusters/demo/objects/deployment.apps/storefront?namespace=shop"))
    expect(page.get_by_role("link", name="Deployments")).to_have_attribute("aria-current", "true")
    page.get_by_role("button", name="Scale…").click()
    page.get_by_label("Replicas").fill("9")
    expect(page.get_by_role("list", name="Plan")).to_contain_text("→ 9")
    page.get_by_label("Replicas").press("Enter")
    warnings = page.get_by_role("status").filter(has_text="The cluster warns")
    expect(warnings.locator("p")).to_have_text(['A "b", c', "Second"])
    page.unroute("**/actions/*/approve")
    page.get_by_role("button", name="Restart…").click()
    page.get_by_role("button", name="Restart", exact=True).click()
    expect(warnings).to_have_count(0)

    page.get_by_role("link", name="Ports").click()
    expect(page.get_by_text("sloth kube --cluster NAME port-forward")).to_be_visible()


def test_text_of_a_cluster_stays_text_and_a_deleted_pod_says_so(site, client, kube, page):
    pod = client.create(objects.pod(owner=client.create(objects.workload("StatefulSet")), image=MARKUP))
    objects.set_status(client, pod, objects.CRASHING)
    client.create(objects.event(pod, "BackOff", MARKUP))
    fake_kube_pod_logs.write_log_lines(kube.state, "web-0", f"fatal: {MARKUP}", previous=True)
    page.goto(site.entry("/clusters/test/objects/pods/web-0"))
    causes = page.get_by_role("list", name="Why it is not healthy")
    expect(causes).to_contain_text("exit code 3")
    expect(causes).to_contain_text(MARKUP)
    expect(page.get_by_role("link", name="StatefulSet")).to_have_count(2)  # the menu's, and its owner
    check_screen(page, "object-pod")
    page.get_by_role("navigation", name="Views of the object").get_by_role("link", name="Events").click()
    expect(page.get_by_role("cell", name=MARKUP)).to_be_visible()

    page.get_by_role("link", name="Logs").click()
    fake_kube_pod_logs.write_log_lines(kube.state, "web-0", "plain", MARKUP)
    expect(page.get_by_role("log")).to_contain_text("plain")
    page.get_by_role("searchbox", name="Filter lines").fill("IMG")
    expect(page.get_by_role("log").locator("span")).to_have_text([MARKUP])
    with page.expect_download() as download:
        page.get_by_role("link", name="Download").click()
    assert Path(download.value.path()).read_text() == f"{MARKUP}\n"

    page.get_by_role("button", name="Delete…").click()
    page.get_by_role("dialog", name="Delete Pod default/web-0?").get_by_role("button", name="Delete").click()
    expect(page.get_by_text("This Pod has been deleted.")).to_be_visible()


def test_log_is_live_again_when_the_cluster_is_back(site, client, kube, page):
    client.create(objects.pod())
    fake_kube_pod_logs.write_log_lines(kube.state, "web-0", "before")
    page.goto(site.entry("/clusters/test/objects/pods/web-0?tab=logs"))
    lines = page.get_by_role("log").locator("span")
    expect(lines).to_have_text(["before"])
    kube.restart(lambda: expect(page.get_by_role("region", name="Logs").get_by_role("alert")).to_contain_text("kube/unreachable"))
    fake_kube_pod_logs.write_log_lines(kube.state, "web-0", "after")
    expect(lines).to_have_text(["before", "after"])
    expect(page.get_by_role("alert")).to_have_count(0)


def test_upload_with_a_conflict_secret_values_and_the_audit_log(site, client, page):
    client.apply(objects.config_map(color="red", config="a\nb\nc\nd\ne\nf\n"), manager="helm")
    texts = {
        "app.yaml": objects.config_map(color="blue", config="a\nb\nc\nD\ne\nf\n"),
        "login.yaml": objects.secret(password="hunter2"),
    }
    files = [
        {"name": name, "mimeType": "", "buffer": codecs.BOM_UTF16_LE + yaml.dump(item).replace("\n", "\r\n").encode("utf-16-le")}
        for name, item in texts.items()
    ]
    page.goto(site.entry("/clusters/test/apply"))
    page.get_by_role("textbox", name="Manifests").fill("kind: [")
    expect(page.get_by_role("alert")).to_contain_text("kube/no-object")
    page.get_by_role("textbox", name="Manifests").fill("")
    page.locator("input[type=file]").set_input_files(files)
    expect(page.get_by_text("set by helm")).to_have_count(2)
    expect(page.get_by_role("button", name="Apply")).to_be_disabled()
    expect(page.get_by_role("heading", name="Create Secret default/login")).to_be_in_viewport()
    check_screen(page, "apply")
    page.get_by_role("checkbox", name="Apply anyway").check()
    page.get_by_role("button", name="Apply").click()

    page.get_by_role("region", name="Your last changes").get_by_role("link", name="Secret default/login").click()
    expect(page.get_by_role("button", name="Show password")).to_be_visible()
    assert "hunter2" not in page.content()
    page.get_by_role("button", name="Show password").click()
    expect(page.get_by_text("hunter2")).to_be_visible()
    check_screen(page, "object-secret")

    page.get_by_role("link", name="Activity").click()
    page.get_by_role("link", name="Audit log").click()
    expect(page.get_by_text("The log is intact")).to_be_visible()
    expect(page.get_by_role("row")).to_have_count(3)
    check_screen(page, "audit")
    page.get_by_role("searchbox", name="Filter").fill("secrets")
    expect(page.get_by_role("row")).to_have_count(2)


def test_scale_dialog_names_a_second_writer(site, client, page):
    client.create(make("PersistentVolumeClaim", "ledger", "default", spec=DISK))
    client.create(writer("Deployment", "postgres", replicas=1))
    page.goto(site.entry("/clusters/test/objects/deployments.apps/postgres?namespace=default"))
    page.get_by_role("button", name="Scale…").click()
    page.get_by_label("Replicas").fill("2")
    risk = page.get_by_role("status", name="What is at risk")
    expect(risk).to_contain_text("ledger may get a second writer")
    check_screen(page, "second-writer")
    page.get_by_label("Replicas").fill("0")
    expect(risk).to_have_count(0)


def test_scale_and_delete_act_only_on_losses_that_were_shown(site, client, page):
    client.create(make_stateful_set("default", whenScaled="Delete"))
    client.create(make("PersistentVolumeClaim", "disk-pg-1", "default", spec=DISK))
    page.goto(site.entry("/clusters/test/objects/statefulsets.apps/pg?namespace=default"))
    page.get_by_role("button", name="Scale…").click()
    page.get_by_label("Replicas").fill("0")
    losses = page.get_by_role("status", name="What is lost")
    expect(losses).to_contain_text("disk-pg-1")

    client.create(owned_by(client.get("sts", "pg"), make("PersistentVolumeClaim", "disk-pg-0", "default", spec=DISK)))
    page.get_by_label("Type pg to confirm").fill("pg")
    page.get_by_role("button", name="Scale", exact=True).click()
    expect(losses).to_contain_text("disk-pg-0")
    check_screen(page, "object-losses")
    assert client.get("sts", "pg")["spec"]["replicas"] == 2
    expect(page.get_by_role("button", name="Scale", exact=True)).to_be_disabled()  # the name was typed for the earlier plan
    page.get_by_label("Type pg to confirm").fill("pg")
    page.get_by_role("button", name="Scale", exact=True).click()
    expect(page.get_by_role("dialog")).to_have_count(0)
    assert client.get("sts", "pg")["spec"]["replicas"] == 0

    page.goto(f"{site.url}/clusters/test/objects/persistentvolumeclaims/disk-pg-0?namespace=default")
    page.get_by_role("button", name="Delete…").click()
    expect(losses).to_contain_text("data")


def test_edit_of_a_secret_names_the_key_that_goes(site, client, page):
    client.create(objects.secret(user="shop", password="old"))
    page.goto(site.entry("/clusters/test/objects/secrets/login?namespace=default"))
    page.get_by_role("button", name="Edit").click()
    replace_text(page, "YAML to edit", "password:", "# password:")
    expect(page.get_by_role("status", name="What is lost")).to_contain_text("password")
    check_screen(page, "edit-losses")

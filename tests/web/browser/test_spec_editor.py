"""The page Spec, with real processes on toy machines."""

from playwright.sync_api import expect

from sloth.runtime.spec_location import remember_spec_location
from tests.cli.volumes.conftest import Storage
from tests.web.browser.test_runs import press
from tests.web.chromium import check_screen
from tests.web.toys import serve_toys


def find_editor(page):
    return page.get_by_role("textbox", name="Spec", exact=True)


def retype(page, old, new):
    editor = find_editor(page)
    expect(editor).to_contain_text(old)
    text = "\n".join(editor.locator(".cm-line").all_text_contents())
    editor.press("Control+a")
    editor.press("Backspace")  # Chromium would carry the colour over as an inline style, which the CSP reports
    page.keyboard.insert_text(text.replace(old, new))


def test_edit_outlives_a_conflict_and_its_loss_needs_consent(monkeypatch, tmp_path, kube, client, page):
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys:
        Storage(client, tmp_path).local("orders", "work-2")
        file = toys.world.spec
        content = f"\ufeff# <img src=x>\n{file.read_text()}# password: Tr0ub4dor9xq\n".replace("\n", "\r\n").encode()
        file.write_bytes(content)
        page.goto(toys.site.entry("/clusters/demo/backups"))
        page.get_by_role("link", name="Edit the spec").click()
        expect(find_editor(page)).to_contain_text("password: (withheld-1)")
        retype(page, "count: 2", "count: few")
        expect(page.get_by_role("alert")).to_contain_text("sloth.yaml:9")
        expect(page.get_by_role("button", name="Show the plan")).to_be_disabled()
        retype(page, "count: few", "count: 1")
        expect(page.get_by_role("region", name="Your edit")).to_contain_text("count: 2")
        check_screen(page, "spec")

        press(page, "Show the plan")
        expect(page.get_by_role("region", name="Plan")).to_contain_text("default/orders")
        expect(page.get_by_role("button", name="Save and apply the spec")).to_be_disabled()
        expect(page.get_by_role("button", name="Save and apply the spec")).to_be_in_viewport()
        check_screen(page, "spec-plan")
        content += b"# a colleague's\r\n"
        file.write_bytes(content)
        page.get_by_label("Type demo to confirm").fill("demo")
        press(page, "Save and apply the spec")
        expect(page.get_by_role("dialog")).to_contain_text("config/changed-meanwhile")
        press(page, "Cancel")
        press(page, "Load the changed file")
        expect(page.get_by_role("textbox", name="Your earlier text")).to_contain_text("worker, provider: local, count: 1")
        check_screen(page, "spec-conflict")
        find_editor(page).press("Control+z")  # must not bring back the text without the colleague's line

        retype(page, "count: 2", "count: 1")
        press(page, "Show the plan")
        page.get_by_label("Type demo to confirm").fill("demo")
        press(page, "Save and apply the spec")
        expect(page.get_by_text("Succeeded")).to_be_visible()
        check_screen(page, "spec-run")
        assert file.read_bytes() == content.replace(b"count: 2", b"count: 1")
        assert [lease.name for lease in toys.world.state.load().leases] == ["cp-1", "work-1"]


def test_saved_edit_that_the_cluster_lacks_is_named_and_can_be_planned(monkeypatch, tmp_path, kube, page):
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys:
        toys.world.spec.write_text(toys.world.spec.read_text().replace("count: 2", "count: 3"))
        page.goto(toys.site.entry("/clusters/demo/spec"))
        expect(page.get_by_text("not applied yet")).to_contain_text("count")
        press(page, "Apply the spec")
        expect(page.get_by_role("region", name="Plan")).to_contain_text("work-3")


def test_each_file_keeps_its_draft_while_other_pages_are_open(monkeypatch, tmp_path, kube, page):
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys:
        overlay = tmp_path / "prod.yaml"
        overlay.write_text("spec: {pools: [{name: work, count: 2}]}\n")
        remember_spec_location(tmp_path / "data", "demo", [str(toys.world.spec), str(overlay)])
        page.goto(toys.site.entry("/clusters/demo/spec"))
        retype(page, "count: 2", "count: 4")
        page.get_by_role("link", name="sloth.yaml").click()
        expect(find_editor(page)).to_contain_text("kind: Cluster")
        retype(page, "count: 2", "count: 3")
        expect(page.get_by_text("changes no value that is in force")).to_be_visible()
        check_screen(page, "spec-files")
        press(page, "Discard the edits")
        for name in ("Addons", "Security"):
            page.get_by_role("link", name=name, exact=True).click()
            page.get_by_role("link", name="Edit the spec").click()
            expect(find_editor(page)).to_contain_text("count: 4")

"""The buttons "As pull request" and the page Drift, in Chromium."""

import json

from playwright.sync_api import expect

from sloth.fleet import ClusterManager
from sloth.model.change import PatchObject
from sloth.model.common_command_options import Options
from tests.assistant.real.git.test_propose import WEB, make_plan
from tests.assistant.repository import run_commands_on_toys, write_spec
from tests.web.chromium import check_screen, launch, open_page
from tests.web.site import code_of, serve


def test_changes_of_the_page_become_pull_requests(served, forge, envelope, client, namespace, monkeypatch):
    web = WEB.replace("NAMESPACE", namespace)
    served.commit({"prod/sloth.yaml": write_spec(manifests=["apps"]), "prod/apps/web.yaml": web})
    served.pull()
    assert envelope("reconcile")[0] == 0
    run_commands_on_toys(served.world, monkeypatch)
    scale = PatchObject(kind="deployments.apps", name="web", namespace=namespace, patch={"spec": {"replicas": 4}})
    digest = make_plan(served.world, "Scale web", scale)
    client.delete("configmaps", "old", namespace)

    def show(number, name):
        return served.show(forge.pulls[number - 1]["head"], f"prod/{name}").decode()

    def publish(page, number):
        page.get_by_role("button", name="As pull request").click()
        expect(page.get_by_role("link", name=f"Pull request {number}")).to_have_attribute("href", f"{forge.site}/{number}")
        check_screen(page, f"pull-request-{number}")

    clusters = ClusterManager(Options(state_dir=served.world.directory / "data"))
    with serve(clusters) as site, launch() as browser, open_page(browser) as page:
        page.goto(site.entry("/clusters/demo/drift"))
        expect(page.get_by_text(f"create ConfigMap {namespace}/old")).to_be_visible()
        check_screen(page, "drift")

        page.get_by_role("link", name="Activity", exact=True).click()
        page.get_by_role("button", name="Add nodes").click()
        page.get_by_role("dialog").get_by_role("button", name="Show the plan").click()
        publish(page, 1)
        assert show(1, "sloth.yaml") == write_spec(2, manifests=["apps"])

        page.goto(site.entry("/clusters/demo/plans"))
        expect(page.get_by_text(digest[:4], exact=True)).to_be_visible()
        publish(page, 2)
        assert show(2, "apps/web.yaml") == web.replace("3  #", "4  #")

        page.get_by_role("link", name="Apply", exact=True).click()
        item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new", "namespace": namespace}}
        page.get_by_role("textbox", name="Manifests").fill(json.dumps(item))
        publish(page, 3)
        assert "name: new" in show(3, f"apps/{namespace}-new-configmap.yaml")

        address, where = "/clusters/demo/objects/deployments.apps/web", {"namespace": namespace}
        original = json.dumps(client.get("deployments", "web", namespace))
        body = {"original": original, "edited": original.replace('"web:1"', '"web:2"')}
        plan = site.http.post(f"{address}/plans", params=where, json=body).json()
        assert site.http.post(f"/clusters/demo/plans/{plan['digest']}/pull-request").json()["number"] == 4
        assert show(4, "apps/web.yaml") == web.replace('"web:1"', "web:2")

    assert client.get("deployments", "web", namespace)["spec"]["replicas"] == 3
    assert len(served.world.machines.survey()) == 2


def test_edit_of_a_spec_that_git_rules_is_only_a_pull_request(served, forge, envelope, namespace, monkeypatch):
    spec = write_spec(manifests=["apps"])
    served.commit({"prod/sloth.yaml": spec, "prod/apps/web.yaml": WEB.replace("NAMESPACE", namespace)})
    served.pull()
    assert envelope("reconcile")[0] == 0
    run_commands_on_toys(served.world, monkeypatch)
    edited = write_spec(2, manifests=["apps"]) + "# for the sale\n"
    clusters = ClusterManager(Options(state_dir=served.world.directory / "data"))
    with serve(clusters) as site, launch() as browser, open_page(browser) as page:
        page.goto(site.entry("/clusters/demo/spec"))
        page.get_by_role("textbox", name="Spec").press("Control+a")
        page.keyboard.press("Backspace")
        page.keyboard.insert_text(edited)
        with page.expect_response("**/spec/plans") as started:
            page.get_by_role("button", name="Show the plan").click()
        run = f"/runs/{started.value.json()['id']}"
        page.get_by_role("button", name="As pull request").click()
        expect(page.get_by_role("link", name="Pull request 1")).to_be_visible()
        expect(page.get_by_role("dialog").get_by_role("button")).to_have_text(["Cancel", "As pull request"])
        check_screen(page, "spec-pull-request")
        assert served.show(forge.pulls[0]["head"], "prod/sloth.yaml").decode() == edited
        assert code_of(site.http.post(f"{run}/confirm")) == (409, "web/spec-in-git")

        served.commit({"prod/sloth.yaml": spec + "# merged meanwhile\n"})
        assert code_of(site.http.post(f"/clusters/demo{run}/pull-request")) == (422, "config/changed-meanwhile")
    assert (served.mine / "prod/sloth.yaml").read_text() == spec

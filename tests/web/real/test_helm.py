"""Helm releases, judged by the real Helm on a real API server."""

import base64
import gzip
import json
import os
import subprocess

import pytest
import yaml
from playwright.sync_api import expect

from sloth.addon_manager.decode_helm_release_secrets import unpack_release
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.fleet.changes.three_way_merge import strip_server_fields
from sloth.fleet.helm import dry_run, rollback
from sloth.runtime.programs.grant_cluster_access import grant_access
from tests.kube.addons.helm import helm as find_helm
from tests.kube.losses.objects import writer
from tests.search.objects.changes import DISK
from tests.web.chromium import check_screen, launch, open_page
from tests.web.objects import C, config_map, secret, workload
from tests.web.real.test_changes import client, http, namespace_name, ok  # noqa: F401
from tests.web.real.world import bind, make
from tests.web.site import code_of, manage, serve

# ruff: noqa: F811  the fixtures are imported
SHOP = f"{C}/helm/shop"
OLD, NEW = "first-Hunter2", "second-Hunter2"


def claim(name, annotations=None):
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "annotations": annotations},
        "spec": DISK,
    }


def only_if(value, *items):
    return f"{{{{ if .Values.{value} }}}}\n{yaml.dump_all(items)}{{{{ end }}}}"


ACCOUNT = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "extra"}}
HOOK = {**secret(token="new"), "metadata": {"name": "hook", "annotations": {"helm.sh/hook": "pre-rollback"}}}
BRIEF = {"helm.sh/hook": "post-rollback", "helm.sh/hook-delete-policy": "before-hook-creation,hook-succeeded"}
CHART = {
    "Chart.yaml": "{apiVersion: v2, name: shop, version: 1.2.0, appVersion: '7'}",
    "values.yaml": "tag: 1",
    "templates/NOTES.txt": "Log in with {{ .Values.password }}",
    "templates/web.yaml": yaml.dump(
        workload(image="web:{{ .Values.tag }}", env=[{"name": "PASSWORD", "value": "{{ .Values.password }}"}])
    ),
    "templates/login.yaml": yaml.dump({**secret(), "data": {"password": "{{ .Values.password | b64enc }}"}}),
    "templates/old.yaml": only_if("old", config_map("old", password="{{ .Values.password }}")),
    "templates/disks.yaml": only_if("disks", claim("data"), claim("kept", {"helm.sh/resource-policy": "keep"})),
    "templates/db.yaml": only_if("db", claim("ledger"), writer("Deployment", "db")),
    "templates/import.yaml": only_if("job", writer("Job", "import")),
    "templates/account.yaml": only_if("account", ACCOUNT),
    "templates/hook.yaml": only_if("hook", HOOK, {**ACCOUNT, "metadata": {"name": "brief", "annotations": BRIEF}}),
}


@pytest.fixture
def helm(client, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{find_helm()}{os.pathsep}{os.environ['PATH']}")
    (tmp_path / "chart/templates").mkdir(parents=True)
    for name, text in CHART.items():
        (tmp_path / "chart" / name).write_text(text)

    def run(*words):
        done = subprocess.run(["helm", *words], env=environment, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    with grant_access(client) as environment:
        yield run


def install(helm, first="old=1", second="tag=2", *options):
    helm("install", "shop", "./chart", f"--set=password={OLD},{first}", *options)
    helm("upgrade", "shop", "./chart", f"--set=password={NEW},{second}")


def read_objects(client):
    items = [item for kind in ("deploy", "cm", "secrets", "pvc", "sa") for item in client.list(kind)]
    return {
        (item["kind"], item["metadata"]["name"]): strip_server_fields(item)
        for item in items
        if "deletionTimestamp" not in item["metadata"]
    }


def apply(http, plan, **query):
    return http.post(f"{C}/plans/{plan['digest']}/apply", params=query)


def test_rollback_names_a_second_writer(http, helm):
    install(helm, "db=1,job=1", "db=1")
    (loss,) = [loss for item in ok(http.post(f"{SHOP}/1/plans"))["objects"] if item["kind"] == "Job" for loss in item["losses"]]
    assert (loss["code"], loss["name"]) == ("writer", "ledger")


def test_list_history_and_texts_are_helms(http, helm, client):
    install(helm)
    labels = {"owner": "helm", "name": "torn", "version": "1"}
    client.create({**secret(release="no archive"), "metadata": {"name": "torn", "labels": labels}})
    listed = [(each["name"], each["revision"], each["status"]) for each in ok(http.get(f"{C}/helm"))["items"]]
    assert listed == [("torn", 1, "unreadable"), ("shop", 2, "deployed")]
    history = json.loads(helm("history", "shop", "-ojson"))
    for ours, theirs in zip(ok(http.get(SHOP))["items"], reversed(history), strict=True):
        assert theirs.items() <= ours.items()
    for part in ("values", "manifest", "notes"):
        assert OLD not in http.get(f"{SHOP}/1/text", params={"part": part}).raise_for_status().text
        shown = http.get(f"{SHOP}/1/text", params={"part": part, "reveal": True}).text
        assert OLD in shown and shown.strip() in helm("get", part, "shop", "--revision=1")
    assert code_of(http.post(f"{SHOP}/9/plans")) == (404, "fleet/no-release")
    assert code_of(http.post(f"{C}/helm/--debug/1/plans"))[0] == 422


@pytest.mark.parametrize("server_side", ["true", "false"])
def test_rollback_does_what_its_plan_says(http, helm, client, server_side):
    install(helm, "old=1", "tag=2,disks=1", f"--server-side={server_side}")
    before = read_objects(client)
    plan = ok(http.post(f"{SHOP}/1/plans"))
    assert "Hunter2" not in json.dumps(plan) and plan["cluster"] == "test"
    assert {loss["name"] for each in plan["objects"] for loss in each["losses"]} == {"data", "login"}
    assert code_of(apply(http, plan)) == (409, "web/needs-force")
    assert read_objects(client) == before

    ok(apply(http, plan, force=True))
    after = read_objects(client)
    changed = {key for key in before | after if before.get(key) != after.get(key) and not key[1].startswith("sh.helm.")}
    done = {key: "create" if key not in before else "change" if key in after else "delete" for key in changed}
    assert {(each["kind"], each["name"]): each["action"] for each in plan["objects"][1:]} == done
    assert len(done) == 4
    assert helm("get", "manifest", "shop") == helm("get", "manifest", "shop", "--revision=1")
    assert json.loads(helm("history", "shop", "-ojson"))[-1]["status"] == "deployed"
    assert plan["digest"] in http.get(f"{C}/audit").text


def test_hooks_and_fields_of_others_are_announced(http, helm, client):
    install(helm, "hook=1")
    client.apply(secret("hook", precious="kept nowhere else"), manager="jo")
    client.apply(workload(image="web:hotfix"), manager="jo", force=True)
    plan = ok(http.post(f"{SHOP}/1/plans"))
    assert plan["force_reason"] == "data may be lost; other managers own fields that this changes"
    assert [each["action"] for each in plan["objects"] if each["name"] == "hook"] == ["delete", "create"]
    ok(apply(http, plan, force=True))
    assert list(client.get("secrets", "hook")["data"]) == ["token"]
    assert ("ServiceAccount", "brief") not in read_objects(client)


@pytest.mark.parametrize("moment", ["before the click", "after the last rehearsal"])
def test_later_upgrade_stops_the_rollback(http, helm, client, monkeypatch, moment):
    def upgrade():
        helm("upgrade", "shop", "./chart", "--reuse-values", "--set=disks=1")

    async def upgrade_first(*arguments):
        upgrade()
        await carry_out(*arguments)

    install(helm)
    plan, carry_out = ok(http.post(f"{SHOP}/1/plans")), rollback._RollbackJob.carry_out
    if moment == "before the click":
        upgrade()
    else:
        monkeypatch.setattr(rollback._RollbackJob, "carry_out", upgrade_first)
    assert "kube/plan-stale" in apply(http, plan, force=True).text
    assert ("PersistentVolumeClaim", "data") in read_objects(client)


def test_objects_of_others_need_consent(http, helm, client):
    install(helm, "old=1", "account=1", "--server-side=false")
    client.patch("sa", "extra", {"metadata": {"annotations": {"meta.helm.sh/release-name": "other"}}})
    plan = ok(http.post(f"{SHOP}/1/plans"))
    assert f"not this release's: ServiceAccount {client.namespace}/extra" in plan["force_reason"]
    assert code_of(apply(http, plan)) == (409, "web/needs-force")


def test_namesake_that_comes_during_the_rollback_stays(http, helm, client, monkeypatch):
    async def replace_first(*arguments):
        client.delete("sa", "extra")
        client.create(ACCOUNT)
        await carry_out(*arguments)

    install(helm, "old=1", "account=1")
    carry_out = rollback._RollbackJob.carry_out
    monkeypatch.setattr(rollback._RollbackJob, "carry_out", replace_first)
    refusal = apply(http, ok(http.post(f"{SHOP}/1/plans")))
    assert ("ServiceAccount", "extra") in read_objects(client)
    assert code_of(refusal) == (409, "fleet/helm-rollback") and "extra stays" in refusal.text


def test_no_hook_runs_that_the_plan_lacks(http, helm, client):
    install(helm, "hook=1")
    stored = client.get("secrets", "sh.helm.release.v1.shop.v1")
    release = unpack_release(stored)
    release["Hooks"] = release.pop("hooks")  # Go reads keys in any case
    packed = {"release": base64.b64encode(gzip.compress(json.dumps(release).encode())).decode()}
    client.create({**secret(**packed), "metadata": {"name": "copy", "labels": stored["metadata"]["labels"]}})
    assert "hook" in [each["name"] for each in ok(http.post(f"{SHOP}/1/plans"))["objects"]]

    client.patch("secrets", stored["metadata"]["name"], {"stringData": packed})
    before = read_objects(client)
    assert "nothing was changed" in apply(http, ok(http.post(f"{SHOP}/1/plans")), force=True).text
    assert read_objects(client) == before


def test_plan_deletes_nothing_on_a_server_that_ignores_dry_runs(http, helm, client, monkeypatch):
    install(helm, "old=1", "account=1")
    as_dry_run = dry_run.as_dry_run
    monkeypatch.setattr("sloth.fleet.changes.draft.is_custom", lambda item: item["kind"] == "ServiceAccount")
    monkeypatch.setattr(dry_run, "as_dry_run", lambda request: request if request.method == "DELETE" else as_dry_run(request))
    plan = ok(http.post(f"{SHOP}/1/plans"))
    assert [each["name"] for each in plan["objects"] if each["action"] == "delete"] == ["extra"]
    assert ("ServiceAccount", "extra") in read_objects(client)


def test_addons_and_what_cannot_be_rehearsed_are_refused(http, helm, client):
    helm("install", "shop", "./chart", f"--set=password={OLD}")
    helm("upgrade", "shop", "./chart", f"--set=password={NEW}", "--server-side=false")
    refusal = http.post(f"{SHOP}/1/plans")
    assert code_of(refusal) == (409, "fleet/helm-rollback") and "server-side" in refusal.text
    client.patch("secrets", "sh.helm.release.v1.shop.v2", {"metadata": {"labels": {LABEL: "shop"}}})
    assert "it is the addon shop" in http.post(f"{SHOP}/1/plans").text


def test_refusal_of_the_cluster_changes_nothing_and_quotes_no_value(http, helm, client, tmp_path):
    binding = {**bind("{{ .Values.password }}", "nobody", client.namespace), "metadata": {"name": "fixed"}}
    (tmp_path / "chart/templates/fixed.yaml").write_text(yaml.dump(binding))
    helm("install", "shop", "./chart", f"--set=password={OLD}")
    client.delete("rolebindings", "fixed")  # its role is immutable
    helm("upgrade", "shop", "./chart", f"--set=password={NEW}")
    before = read_objects(client)
    refusal = http.post(f"{SHOP}/1/plans")
    assert "roleRef" in refusal.json()["errors"][0]["detail"] and "Hunter2" not in refusal.text
    assert read_objects(client) == before


def test_helm_has_only_the_rights_of_the_member(kube, helm, client, tmp_path):
    install(helm, "old=1", "account=1")
    namespace = client.namespace
    rules = [{"apiGroups": ["", "apps"], "resources": ["*"], "verbs": ["get", "list", "create", "update", "patch"]}]
    client.create({**make("ClusterRole", api="rbac.authorization.k8s.io/v1", rules=rules), "metadata": {"name": namespace}})
    client.create(bind(namespace, "sloth:no-deleters", namespace))
    client.create(bind("cluster-admin", "sloth:owners", namespace))
    before = read_objects(client)
    with serve(manage(tmp_path / "team", test=kube.connection), team=True) as team:
        limited, owner = team.log_in("limited", "no-deleters"), team.log_in("owner", "owners")
        limited.params = owner.params = {"namespace": namespace}
        assert code_of(limited.post(f"{SHOP}/1/plans")) == (403, "kube/forbidden")
        plan = ok(owner.post(f"{SHOP}/1/plans"))
        assert code_of(apply(limited, plan)) == (404, "web/no-plan")
        assert read_objects(client) == before
        ok(apply(owner, plan))
    assert ("ServiceAccount", "extra") not in read_objects(client)


def test_page_shows_values_on_request_and_rolls_back(site, helm, client):
    install(helm, "old=1", "tag=2,disks=1")
    with launch() as browser, open_page(browser) as page:
        page.goto(site.entry(f"{C}/helm?namespace={client.namespace}"))
        expect(page.get_by_role("cell", name="shop-1.2.0")).to_be_visible()
        check_screen(page, "helm")
        page.get_by_role("link", name="shop", exact=True).click()
        page.get_by_role("link", name="Values").click()
        values = page.get_by_role("textbox", name="Values")
        expect(values).to_contain_text("***")
        page.get_by_label("Show values").check()
        expect(values).to_contain_text(NEW)
        page.get_by_label("Revision").select_option("1")
        expect(values).to_contain_text(OLD)
        check_screen(page, "helm-values")
        page.get_by_role("link", name="Objects").click()
        expect(page.get_by_role("link", name="old", exact=True)).to_be_visible()
        page.get_by_role("link", name="History").click()
        page.get_by_role("button", name="Roll back to 1…").click()
        expect(page.get_by_role("status", name="What is lost")).to_contain_text("PersistentVolumeClaim")
        expect(page.get_by_role("dialog")).to_contain_text("on test")
        check_screen(page, "helm-rollback")
        page.get_by_label("Roll back anyway").check()
        page.get_by_label("Type test to confirm").fill("test")
        page.get_by_role("button", name="Roll back", exact=True).click()
        expect(page.get_by_role("cell", name="Rollback to 1")).to_be_visible()
        check_screen(page, "helm-history")

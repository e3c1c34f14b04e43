"""`releaseName`, `wait`, `timeout`, `ignore`, named revisions and interrupted hooks. With the real Helm and API server."""

import json

import pytest

from sloth.cluster.plan_action import show_plan
from sloth.errors import ConfigError, KubernetesError, UsageError
from sloth.kube import Client
from sloth.operations.addons.actions import apply_addons, remove_addon
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back
from tests.kube.addons.shop import CLAIM, CONFIG, DEPLOYMENT, HOOK, RANDOM, install_without_release
from tests.kube.addons.test_chart_guards import SHARED
from tests.kube.addons.test_chart_losses import as_hook
from tests.kube.addons.test_sources import CHART, packed
from tests.kube.addons.test_verbs import up
from tests.unit.artifacts.conftest import web  # noqa: F401  fixture

pytestmark = pytest.mark.kube
TEXT = CONFIG % '"{{ .Values.text }}"'


def test_one_release_name_in_two_namespaces(shop, run_helm):
    shop.write(CONFIG % "{{ .Release.Name }}")
    other = {"name": f"b{shop.name}", "chart": "chart", "namespace": f"b{shop.name}", "releaseName": "hello"}
    shop.specify(other, releaseName="hello")
    up(shop.world)
    assert shop.get("configmaps", "shop")["data"] == {"text": "hello"}
    shop.specify(releaseName="hello")
    remove_addon(shop.world.options, other["name"], yes=True)
    listed = [run_helm("list", "-q", "-n", namespace).split() for namespace in (shop.name, other["namespace"])]
    assert (listed, shop.planned()) == ([["hello"], []], {})
    shop.specify()
    with pytest.raises(KubernetesError, match="`releaseName` is immutable"):
        up(shop.world)
    shop.specify(name="renamed", releaseName="hello")
    with pytest.raises(KubernetesError, match=f"belongs to the addon {shop.name}"):
        up(shop.world)


def test_wait_holds_back_post_hooks_and_later_addons(shop, jobs):
    def report_status(generation):
        status = {"observedGeneration": generation, "conditions": [{"type": "Available", "status": "True"}]}
        status["conditions"].append({"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"})
        shop.client.patch("deployments", "db", {"status": status}, shop.name, subresource="status")

    shop.write(TEXT, DEPLOYMENT, HOOK % ("name: seed", "post-install"))
    (shop.world.directory / "later.yaml").write_text(CONFIG.replace("shop", "later") % "one")
    chart = {"name": shop.name, "chart": "chart", "namespace": shop.name, "wait": True, "timeout": "2s"}
    later = {"name": f"b{shop.name}", "path": "later.yaml", "namespace": shop.name}
    shop.world.addons(json.dumps([chart, later]))
    for _ in range(2):
        with pytest.raises(KubernetesError, match=shop.name):
            up(shop.world)
    assert (jobs(), shop.revisions(), len(shop.client.list("configmaps", shop.name))) == ([], ["failed"], 1)
    report_status(1)
    shop.world.addons(json.dumps([{**chart, "timeout": "5m"}, later]))
    up(shop.world)
    assert (jobs(), shop.revisions(), len(shop.client.list("configmaps", shop.name))) == (["seed"], ["deployed"], 2)
    shop.client.patch("deployments", "db", {"spec": {"minReadySeconds": 1}}, shop.name)
    shop.specify(wait=True, timeout="1s")
    with pytest.raises(KubernetesError, match=shop.name):
        up(shop.world)
    shop.specify(wait=False)
    assert apply_addons(shop.world.options, ()).data["changes"] == []


@pytest.mark.parametrize("name", ["name: migrate", 'name: "migrate-{{ .Release.Revision }}"', "generateName: migrate-"])
def test_hook_that_still_runs_is_awaited(shop, name):
    def list_uids():
        return [item["metadata"]["uid"] for kind in ("jobs", "configmaps") for item in shop.client.list(kind, shop.name)]

    settings = as_hook(TEXT.replace("shop", "db"), 'pre-upgrade", helm.sh/hook-weight: "-1')
    shop.write(TEXT, settings, HOOK % (name, "pre-upgrade"))
    up(shop.world)
    shop.specify(values={"text": "new"}, timeout="1s")
    seen = []
    for _ in range(2):
        with pytest.raises(KubernetesError) as caught:
            up(shop.world)
        assert "timed out" in caught.value.detail
        seen.append(list_uids())
    assert seen[0] == seen[1]
    shop.specify(values={"text": "corrected"}, timeout="1s")
    with pytest.raises(KubernetesError, match="pre-upgrade"):
        up(shop.world)
    assert shop.get("configmaps", "db")["data"] == {"text": "corrected"}


def test_ignored_fields_are_no_drift_and_outlive_upgrade_and_rollback(shop, real_server):
    def read():
        spec = shop.get("deployments", "db")["spec"]
        return (
            spec["replicas"],
            spec["template"]["spec"]["containers"][0]["image"],
            shop.get("configmaps", "shop")["data"]["text"],
        )

    fields = ["spec.replicas", "spec.template.spec.containers[db].image"]
    ignore = [{"kind": "Deployment", "fields": fields}, {"kind": "ConfigMap", "name": "shop", "fields": ["data.text"]}]
    shop.write(TEXT, DEPLOYMENT)
    shop.specify(values={"text": "one"}, ignore=ignore)
    up(shop.world)
    with Client(real_server.connection, manager="operator") as operator:
        operator.patch("deployments", "db", {"spec": {"replicas": 4}}, shop.name, subresource="scale")
        spec = {"template": {"spec": {"containers": [{"name": "db", "image": "newer"}]}}}
        operator.apply(
            {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "db"}, "spec": spec}, shop.name, force=True
        )
    assert show_plan(shop.world.options, exit_code=True).exit == 0
    shop.specify(values={"text": "two"}, ignore=ignore, wait=False)
    up(shop.world)
    assert read() == (4, "newer", "one")
    roll_back(shop.world.options, shop.name, yes=True)
    assert read() == (4, "newer", "one")
    shop.specify(values={"text": "two"})
    up(shop.world)
    assert read() == (0, "db", "two")


def test_ignored_password_stays_and_reaches_a_hook(shop, run_helm):
    ignore = [{"kind": "Secret", "fields": ["data.password"]}]
    shop.write(RANDOM, CLAIM)
    up(shop.world)
    password = shop.password()
    shop.specify(values={"text": "new"}, ignore=ignore)
    up(shop.world)
    assert (shop.password(), shop.planned()) == (password, {})
    shop.write(SHARED)
    shop.specify(ignore=ignore)
    up(shop.world)
    assert (shop.password(), password in run_helm("get", "hooks", shop.name, "-n", shop.name)) == (password, True)


def test_rollback_goes_to_the_last_or_a_named_revision_whatever_the_spec_says(shop, jobs, run_helm):
    shop.write(TEXT, HOOK % ("name: back", "pre-rollback"))
    for version, text in (("1.0.0", "one"), ("2.0.0", "two"), ("2.0.0", "bad")):
        (shop.folder / "Chart.yaml").write_text(f"apiVersion: v2\nname: shop\nversion: {version}\n")
        shop.specify(version=version, values={"text": text})
        up(shop.world)
    assert roll_back(shop.world.options, shop.name, yes=True).data["revision"] == 2
    with pytest.raises(UsageError, match="no revision 9"):
        roll_back(shop.world.options, shop.name, yes=True, to=9)
    assert "2.0.0, which `sloth up` installs again" in roll_back(shop.world.options, shop.name, yes=True, to=1).text
    assert (shop.get("configmaps", "shop")["data"], jobs()) == ({"text": "one"}, ["back", "back"])
    (listed,) = json.loads(run_helm("list", "-n", shop.name, "-o", "json"))
    assert (listed["revision"], listed["chart"], shop.world.state.load().addons[shop.name]) == ("5", "shop-1.0.0", "1.0.0")


@pytest.fixture
def repository(web, run_helm, tmp_path, monkeypatch):  # noqa: F811
    """`example/shop` in the versions 1.0.0 and 9.0.0."""
    monkeypatch.setenv("HELM_REPOSITORY_CONFIG", str(tmp_path / "repositories.yaml"))
    monkeypatch.setenv("HELM_REPOSITORY_CACHE", str(tmp_path / "indexes"))
    entries = []
    for version in ("1.0.0", "9.0.0"):
        entries.append({"apiVersion": "v2", "name": "shop", "version": version, "urls": [f"{version}.tgz"]})
        web.routes[f"/{version}.tgz"] = packed({name: text.replace("1.0.0", version) for name, text in CHART.items()})
    web.routes["/index.yaml"] = json.dumps({"apiVersion": "v1", "entries": {"shop": entries}}).encode()
    run_helm("repo", "add", "example", web.url)


def test_chart_without_revisions_keeps_the_version_in_its_labels(shop, repository, run_helm):
    def install(template):
        shop.write(template)
        install_without_release(shop, run_helm, "1")
        shop.specify(chart="example/shop")

    install(TEXT)
    with pytest.raises(ConfigError, match="has no `version`"):
        apply_addons(shop.world.options, ())
    install(TEXT.replace("name: shop", "name: shop, labels: {helm.sh/chart: shop-1.0.0}"))
    apply_addons(shop.world.options, ())
    assert json.loads(run_helm("list", "-n", shop.name, "-o", "json"))[0]["chart"] == "shop-1.0.0"


def test_unsigned_version_only_repeats_its_revision(shop, repository):
    shop.specify(chart="example/shop", version="1.0.0")
    up(shop.world)
    shop.edit_revision("sloth.dev/origin", "unknown")  # as by an earlier sloth
    shop.specify(chart="example/shop")
    up(shop.world)
    assert shop.revisions() == ["deployed"]
    shop.edit_revision('"version": "1.0.0"', '"version": "9.0.0"')
    with pytest.raises(ConfigError, match="has no `version`"):
        up(shop.world)


def test_chart_of_a_repository_needs_a_version_or_keeps_the_installed_one(shop, repository, run_helm):
    for _ in ("new cluster", "running cluster"):
        shop.specify(chart="example/shop")
        with pytest.raises(ConfigError, match="has no `version`"):
            up(shop.world)
        shop.world.addons("[]")
        up(shop.world)
    shop.specify(chart="example/shop", version="1.0.0")
    up(shop.world)
    shop.edit_revision('"version": "1.0.0"', '"version": "9.0.0"')
    shop.specify(chart="example/shop", values={"text": "new"})
    up(shop.world)
    (listed,) = json.loads(run_helm("list", "-n", shop.name, "-o", "json"))
    assert (listed["revision"], listed["chart"]) == ("2", "shop-1.0.0")

"""What sloth does with charts beyond Helm: plans, adoption, drift, failures. With the real Helm and the real API server."""

import base64
import gzip
import json
from dataclasses import replace
from functools import partial
from unittest.mock import Mock

import pytest

from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import CredentialsError, KubernetesError, SlothError, StateError, UsageError
from sloth.operations.addons.actions import apply_addons, plan_addons, remove_addon
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back
from tests.kube.addons.shop import CONFIG, DEPLOYMENT, HOOK, LOOKUP, ONCE, RANDOM, install_without_release
from tests.kube.addons.test_bundled import definition
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube


def test_random_values_stay_and_times_change_only_in_an_upgrade_whose_plan_names_them(shop, tmp_path):
    shop.write(RANDOM, CONFIG % '"{{ now | unixEpoch }}", day: "{{ now | date "Jan 2" }}"')
    up(shop.world)
    first = shop.password()
    assert up(shop.world)["changed_addons"] == []
    shop.client.delete("secrets", "db", shop.name)
    assert up(shop.world)["changed_addons"] == [shop.name]
    assert (shop.password(), shop.revisions()) == (first, ["deployed"])
    shop.specify(values={"text": "new"})
    (addon,) = show_plan(shop.world.options, out=tmp_path / "saved.plan").data["addons"]
    assert [each["kind"] for each in addon["objects"] if each["random"]] == ["ConfigMap"]
    bring_up(shop.world.options, yes=False, plan=tmp_path / "saved.plan")
    assert shop.password() == first


def test_changed_lookup_is_an_upgrade_that_keeps_what_the_chart_looks_up(shop):
    shop.write(LOOKUP, CONFIG % '"{{ len (lookup "v1" "ServiceAccount" .Release.Namespace "").items }}"')
    up(shop.world)
    shop.client.patch("secrets", "kept", {"stringData": {"password": "rotated by hand"}}, shop.name)
    shop.client.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "new"}}, shop.name)
    up(shop.world)
    assert shop.get("configmaps", "shop")["data"]["text"] == "1"
    assert shop.password("kept") == "rotated by hand"


def test_installation_without_a_release_is_adopted_without_restart_or_new_secret(shop, run_helm, capsys):
    shop.write(LOOKUP, RANDOM, ONCE, DEPLOYMENT, HOOK % ("name: initialize", "pre-install"))
    install_without_release(shop, run_helm, "folder")

    def state():
        return shop.get("deployments", "db")["spec"], [shop.password(each) for each in ("db", "kept", "once")]

    before = state()
    shop.specify()
    up(shop.world)
    assert "install hooks do not run: Job initialize" in capsys.readouterr().err
    assert up(shop.world)["changed_addons"] == []
    assert (state(), shop.revisions(), shop.client.list("jobs", shop.name)) == (before, ["deployed"], [])


def test_adoption_that_failed_as_an_upgrade_is_repeated_as_one(shop, jobs, run_helm):
    shop.write(RANDOM, ONCE, HOOK % ("name: initialize", "pre-install"), HOOK % ("name: migrate", "post-upgrade"))
    install_without_release(shop, run_helm, "0.9.0")
    first = shop.password("once")
    shop.specify(values={"image": "fail"})
    with pytest.raises(KubernetesError, match="post-upgrade"):
        up(shop.world)
    shop.specify()
    up(shop.world)
    assert (jobs(), shop.password("once"), shop.revisions()) == (["migrate", "migrate"], first, ["deployed"])


def test_failed_upgrade_can_be_taken_back_or_repeated(shop, monkeypatch):
    def fail_upgrade():
        shop.specify(values={"text": "two"})
        with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
            patch.setattr("sloth.addon_manager.install_external_addon.ExternalAddon._apply", Mock(side_effect=KeyboardInterrupt))
            up(shop.world)

    shop.write(RANDOM.replace("{{ randAlphaNum 20 }}", '"{{ .Values.text }}-{{ randAlphaNum 20 }}"'))
    shop.specify(values={"text": "one"})
    up(shop.world)
    first = shop.password()
    fail_upgrade()
    shop.specify(values={"text": "one"})
    up(shop.world)
    assert shop.password() == first
    fail_upgrade()
    assert shop.planned()["change", "Secret", "db"]["fields"] == ["data.password", "data.text"]
    up(shop.world)
    assert shop.password() == first.replace("one-", "two-")


def test_repeated_hooks_keep_namespace_and_claim_and_replace_a_failed_job(shop, jobs):
    hook = "annotations: {helm.sh/hook: pre-install, helm.sh/hook-weight: '-1'}"
    namespace = f"apiVersion: v1\nkind: Namespace\nmetadata: {{name: {shop.name}, labels: {{team: shop}}, {hook}}}\n"
    claim = f"apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: data, {hook}}}\n"
    claim += "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n"
    job = HOOK % ("name: fill", 'post-install", helm.sh/hook-delete-policy: "hook-succeeded')
    shop.write(namespace, claim, job, CONFIG % "one")
    shop.specify(values={"image": "fail"})
    with pytest.raises(KubernetesError, match="post-install"):
        up(shop.world)
    before = shop.get("persistentvolumeclaims", "data")
    shop.specify()
    up(shop.world)
    assert (shop.get("persistentvolumeclaims", "data"), jobs()) == (before, ["fill", "fill"])
    assert shop.client.get("namespaces", shop.name)["metadata"]["labels"]["team"] == "shop"


def test_failed_hook_stops_the_install_and_the_next_run_installs(shop, jobs):
    shop.write(CONFIG % "one", HOOK % ("name: prepare", "pre-install"), HOOK % ("generateName: done-", "post-install"))
    shop.specify(values={"image": "fail"})
    with pytest.raises(KubernetesError) as caught:
        up(shop.world)
    assert (caught.value.code, "logs job/prepare" in caught.value.hint) == ("addons/hook-failed", True)
    assert (shop.client.list("configmaps", shop.name), shop.revisions()) == ([], ["failed"])
    shop.specify()
    assert shop.planned()["run", "Job", "prepare"]["hook"] == "pre-install"
    up(shop.world)
    assert ([name[:5] for name in jobs()], shop.revisions()) == (["prepa", "prepa", "done-"], ["deployed"])


def test_change_that_a_post_hook_makes_is_no_drift(shop, jobs):
    shop.write(CONFIG % "one", HOOK % ("name: patch", "post-install"))
    shop.specify(values={"image": "patch"})
    up(shop.world)
    assert show_plan(shop.world.options, exit_code=True).exit == 0
    assert (shop.get("configmaps", "shop")["data"], jobs()) == ({"text": "patched"}, ["patch"])


def test_rollback_is_a_revision_with_hooks_and_removal_can_skip_them(shop, jobs, run_helm):
    failing = (HOOK % ("name: refuse", "pre-delete")).replace('"fine"', '"fail"')
    shop.write(CONFIG % "{{ .Values.text }}", HOOK % ("name: back", "pre-rollback"), failing)
    for text in ("one", "two"):
        shop.specify(values={"text": text})
        up(shop.world)
    roll_back(shop.world.options, shop.name, yes=True)
    assert (shop.get("configmaps", "shop")["data"]["text"], jobs()) == ("one", ["back"])
    assert json.loads(run_helm("get", "values", shop.name, "-n", shop.name, "-o", "json")) == {"text": "one"}
    shop.specify(values={"text": "one"})
    run_helm("test", shop.name, "-n", shop.name)  # rewrites the release
    assert up(shop.world)["changed_addons"] == []
    shop.world.addons("[]")
    with pytest.raises(UsageError) as caught:
        remove_addon(shop.world.options, shop.name, yes=False)
    assert "pre-delete hooks of its chart will run: Job refuse" in caught.value.detail
    with pytest.raises(KubernetesError, match="pre-delete"):
        remove_addon(shop.world.options, shop.name, yes=True)
    remove_addon(shop.world.options, shop.name, hooks=False, yes=True)
    assert (shop.client.list("configmaps", shop.name), shop.revisions()) == ([], [])


def test_forged_release_is_not_applied(shop):
    shop.write(CONFIG % "one")
    up(shop.world)
    stored = shop.get("secrets", f"sh.helm.release.v1.{shop.name}.v1")
    text = gzip.decompress(base64.b64decode(base64.b64decode(stored["data"]["release"]))).replace(b'\\"one', b'\\"forged')
    assert b"forged" in text
    forged = {"stringData": {"release": base64.b64encode(gzip.compress(text)).decode()}}
    shop.client.patch("secrets", stored["metadata"]["name"], forged, shop.name)
    up(shop.world)
    assert shop.get("configmaps", "shop")["data"]["text"] == "one"


def test_plan_sees_the_kinds_of_an_earlier_addon_and_shared_definitions_stay_theirs(shop):
    group = f"{shop.name}.test"
    kind = json.dumps(definition(group, "v1", "Thing", True))
    (shop.world.directory / "operator.yaml").write_text(kind)
    (shop.folder / "crds").mkdir()
    (shop.folder / "crds" / "thing.yaml").write_text(kind)
    thing = f"apiVersion: {group}/v1\nkind: Thing\nmetadata: {{name: one}}\n"
    shop.write(f'{{{{ if .Capabilities.APIVersions.Has "{group}/v1" }}}}\n{thing}{{{{ end }}}}')
    shop.world.addons("[]")
    up(shop.world)
    shop.specify({"name": f"z{shop.name}", "path": "operator.yaml"})
    assert ("create", "Thing", "one") in shop.planned()
    up(shop.world)
    assert shop.get(f"things.{group}", "one")
    assert shop.planned() == {}


def test_secret_references_are_never_shown_and_belong_to_a_saved_plan(shop, monkeypatch, tmp_path, capsys):
    shop.write(CONFIG % '"{{ .Values.word }} {{ printf "user:%v" .Values.word | b64enc }}"')
    shop.specify(secrets={"word": {"env": "WORD"}})
    monkeypatch.setenv("WORD", "first")  # too short for the masks of all output
    up(shop.world)
    monkeypatch.setenv("WORD", "other")
    shown = [plan_addons(shop.world.options, ()).data, show_plan(shop.world.options, out=tmp_path / "saved.plan").data]
    monkeypatch.setenv("WORD", "third")
    with pytest.raises(StateError, match="outdated"):
        bring_up(shop.world.options, yes=False, plan=tmp_path / "saved.plan")
    shop.specify(values={"word": "plain"})
    shown.append(plan_addons(shop.world.options, ()).data)
    text = json.dumps(shown) + "".join(capsys.readouterr())
    assert "data.text" in text
    assert not [each for each in ("first", "other ", base64.b64encode(b"user:").decode()[:6]) if each in text]


def test_replaced_secret_stops_up_and_a_rollback(shop, monkeypatch):
    shop.write(CONFIG % '"{{ .Values.word }}"')
    shop.specify(secrets={"word": {"env": "WORD"}})
    for value in ("first", "other"):
        monkeypatch.setenv("WORD", value)
        up(shop.world)
    monkeypatch.setenv("WORD", "first")
    options = shop.world.options
    for command in (bring_up, partial(apply_addons, names=()), partial(roll_back, name=shop.name)):
        with pytest.raises(CredentialsError, match="has been replaced"):
            command(options, yes=True)
    roll_back(replace(options, restored_secrets=frozenset([f"{shop.name}/word"])), shop.name, yes=True)


def test_users_kubeconfig_and_helm_settings_have_no_effect(shop, monkeypatch):
    shop.write(CONFIG.replace("shop", shop.name) % '"{{ .Release.Namespace }} {{ .Capabilities.KubeVersion.Major }}"')
    shop.specify(namespace=None)
    for name, value in (("HELM_NAMESPACE", "scratch"), ("HELM_KUBECONTEXT", "other"), ("HELM_DRIVER", "sql")):
        monkeypatch.setenv(name, value)
    up(shop.world)
    assert shop.client.get("configmaps", shop.name, "default")["data"]["text"] == "default 1"


@pytest.mark.parametrize(
    ("template", "code", "evidence"),
    [
        ('{{ required "set the host" .Values.host }}', "kube/render", "set the host"),
        (DEPLOYMENT.replace("envFrom", "env: [{name: A}, {name: A}], envFrom"), "kube/invalid", "duplicate"),
        (CONFIG % "one" + "date: {}\n", "kube/invalid", "date"),
    ],
)
def test_fault_of_a_chart_is_named_as_such(shop, template, code, evidence):
    shop.write(RANDOM, template)
    with pytest.raises(SlothError) as caught:
        up(shop.world)
    assert (caught.value.code, evidence in caught.value.detail) == (code, True)
    assert caught.value.hint.startswith("correct ")

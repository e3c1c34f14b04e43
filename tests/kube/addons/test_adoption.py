"""Releases that the real Helm has installed become addons. With the real API server."""

import json

import pytest

from sloth.addon_manager.desired_installation_types import ExternalInstallation
from sloth.addon_manager.installer import Installer, compare_addons
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import KubernetesError, UsageError
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.manifests.encrypt_history_secrets import KeySeal
from sloth.model.spec import AddonSpec
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back, show_history
from tests.kube.addons.shop import CLAIM, CONFIG, DEPLOYMENT, HOOK, LOOKUP, ONCE, RANDOM, refusal
from tests.kube.addons.test_chart_losses import SECRET, as_hook, remove
from tests.kube.addons.test_interrupted import cut_off
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
TEXT = CONFIG % '"{{ .Values.text }}"'
WEB = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: web
          ports: [{containerPort: 80}]
          resources: {requests: {cpu: 0.5}}
          envFrom: [{configMapRef: {name: shop}}, {secretRef: {name: kept}}]
  volumeClaimTemplates:
    - {metadata: {name: disk}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
"""
SERVICE = "apiVersion: v1\nkind: Service\nmetadata: {name: web}\nspec: {type: NodePort, ports: [{port: 80}]}\n"


@pytest.fixture
def helm(shop, run_helm):
    """`helm(OPTION, …)` installs or upgrades the shop's chart, in a cluster that exists."""
    shop.world.addons("[]")
    up(shop.world)
    return lambda *words: run_helm("upgrade", "--install", shop.name, shop.folder, "-n", shop.name, "--create-namespace", *words)


def running(shop):
    """Return what must not change. Any change of a workload's spec raises its generation."""
    return {
        (kind, item["metadata"]["name"]): [*map(item["metadata"].get, ("uid", "generation")), item.get("data"), item.get("spec")]
        for kind in ("secrets", "configmaps", "deployments", "statefulsets", "services")
        for item in shop.client.list(kind, shop.name, labels="!owner")
    }


def forget_revisions(shop):
    for secret in shop.client.list("secrets", shop.name, labels="owner=helm"):
        shop.client.delete("secrets", secret["metadata"]["name"], shop.name)


def question(shop):
    with pytest.raises(UsageError) as caught:
        bring_up(shop.world.options, yes=False)
    return caught.value.detail


@pytest.mark.parametrize("server_side", ["true", "false"], ids=["helm-4", "as-helm-3"])
@pytest.mark.parametrize("has_secrets", [True, False], ids=["revisions", "no-revisions"])
def test_release_is_adopted_as_it_runs(shop, helm, jobs, run_helm, capsys, server_side, has_secrets):
    hooks = [HOOK % ("name: migrate", "pre-install,pre-upgrade"), as_hook(RANDOM, "pre-install").replace("db", "hook")]
    shop.write(LOOKUP, RANDOM, ONCE, DEPLOYMENT, WEB, SERVICE, TEXT, CLAIM, *hooks)
    helm("--set", "text=one", f"--server-side={server_side}")
    shop.client.patch("secrets", "db", {"stringData": {"own": "by the application"}}, shop.name)
    if not has_secrets:
        forget_revisions(shop)
    before = running(shop)
    shop.specify(values={"text": "one"})
    show_plan(shop.world.options).show(shop.world.options)
    shown = " ".join("".join(capsys.readouterr()).split())
    assert "adopt Helm release" in shown
    assert "no pod restarts, and no password changes" in shown
    bring_up(shop.world.options, yes=False)
    assert (running(shop), jobs()) == (before, ["migrate"])
    assert show_plan(shop.world.options, exit_code=True).exit == 0
    history = json.loads(run_helm("history", shop.name, "-n", shop.name, "-o", "json"))
    assert [row["status"] for row in history] == ["superseded"] * has_secrets + ["deployed"]


def test_adopted_pods_restart_only_when_their_configuration_changes(shop, helm, run_helm, tmp_path):
    shop.write(LOOKUP, WEB, TEXT)
    helm()
    helm("--set", "text=one")
    shop.specify(values={"text": "one"})
    show_plan(shop.world.options, out=tmp_path / "saved.plan")
    bring_up(shop.world.options, plan=tmp_path / "saved.plan", yes=False)
    for values, generation in (({"text": "one", "other": 1}, 1), ({"text": "two"}, 2)):
        shop.specify(values=values, wait=False)
        up(shop.world)
        assert shop.get("statefulsets", "web")["metadata"]["generation"] == generation
    assert [row["by"] for row in show_history(shop.world.options, shop.name).data["revisions"]] == ["helm"] * 2 + ["sloth"] * 3
    with pytest.raises(UsageError, match="no revision 1 that sloth has deployed"):
        roll_back(shop.world.options, shop.name, yes=True, to=1)
    run_helm("rollback", shop.name, 1, "-n", shop.name, "--force-conflicts")
    roll_back(shop.world.options, shop.name, yes=True, to=3)
    assert shop.get("configmaps", "shop")["data"] == {"text": "one"}
    remove(shop)
    assert (running(shop), shop.revisions()) == ({}, [])


def test_other_values_and_version_are_named_and_lead_to_an_upgrade(shop, helm, jobs):
    hooks = [HOOK % ("name: migrate", "pre-upgrade"), as_hook(TEXT.replace("shop", "db"), "pre-install,pre-upgrade")]
    shop.write(LOOKUP, WEB, TEXT, f"{{{{ if .Values.debug }}}}\n{SERVICE}{{{{ end }}}}", *hooks)
    helm("--set", "text=confidential,debug=true")
    before = running(shop)
    (shop.folder / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 2.0.0\n")
    asked = question(shop)
    assert "its version is 1.0.0 and the spec's is 2.0.0; the spec differs in the values debug, text" in asked
    assert "the pods of StatefulSet web restart" in asked
    assert "confidential" not in asked
    assert running(shop) == before
    up(shop.world)
    after = running(shop)
    assert (after["secrets", "kept"], ("services", "web") in after, jobs()) == (before["secrets", "kept"], False, ["migrate"])
    assert shop.planned() == {}


@pytest.mark.parametrize(
    ("templates", "has_secrets"),
    [
        ([SECRET % "{{ .Values.text | default `changeme` }}", CLAIM], True),
        ([SECRET % "{{ .Values.text | default `changeme` }}"], False),
    ],
    ids=["forgotten-with-volume", "forgotten-no-revisions"],
)
def test_yes_replaces_no_password(shop, helm, templates, has_secrets):
    shop.write(*templates)
    helm("--set", "text=one")
    if not has_secrets:
        forget_revisions(shop)
    password = shop.password()
    assert "password" in refusal(up, shop.world)
    assert shop.password() == password
    bring_up(shop.world.options, yes=True, lose_volumes=True)
    assert shop.password() != password


@pytest.mark.parametrize("has_secrets", [True, False])
def test_upgrade_during_adoption_keeps_a_generated_password(shop, helm, has_secrets):
    shop.write(RANDOM.replace(', text: "{{ .Values.text }}"', ""), TEXT)
    helm("--set", "text=one")
    if not has_secrets:
        forget_revisions(shop)
    password = shop.password()
    up(shop.world)
    assert (shop.password(), shop.get("configmaps", "shop")["data"]) == (password, {"text": ""})


def test_change_by_hand_is_asked_about_unless_it_is_ignored(shop, helm):
    shop.write(RANDOM, DEPLOYMENT)
    helm()
    shop.client.patch("deployments", "db", {"spec": {"replicas": 4}}, shop.name)
    before = running(shop)
    assert "adopted and changed: the spec differs from Deployment db" in question(shop)
    shop.specify(ignore=[{"kind": "Deployment", "fields": ["spec.replicas"]}])
    bring_up(shop.world.options, yes=False)
    assert running(shop) == before


def test_revisions_that_are_deleted_later_lead_to_no_install(shop, helm, jobs):
    shop.write(RANDOM, DEPLOYMENT, HOOK % ("name: create", "pre-install"))
    helm()
    before = running(shop)
    up(shop.world)
    forget_revisions(shop)
    bring_up(shop.world.options, yes=False)
    assert (running(shop), jobs(), shop.revisions()) == (before, ["create"], ["deployed"])


def test_change_by_a_post_hook_stays(shop, helm, jobs):
    shop.write(CONFIG % "one", HOOK % ("name: patch", "post-install"))
    helm("--set", "image=patch")
    shop.specify(values={"image": "patch"})
    bring_up(shop.world.options, yes=False)
    assert (shop.get("configmaps", "shop")["data"], jobs(), shop.planned()) == ({"text": "patched"}, ["patch"], {})


def test_no_value_comes_from_an_unsigned_revision(shop, helm):
    shop.write(RANDOM)
    helm()
    password = shop.password()
    shop.edit_revision(password, "edited")
    up(shop.world)
    assert shop.password() == password


@pytest.mark.parametrize("is_renamed", [True, False])
def test_copied_revision_does_not_make_another_release_the_addons(shop, run_helm, is_renamed):
    shop.write(TEXT.replace("shop", "{{ .Release.Name }}"))
    up(shop.world)
    run_helm("install", "other", shop.folder, "-n", shop.name)
    if is_renamed:
        shop.edit_revision(f'{{"name": "{shop.name}"', '{"name": "other"')
    stored = shop.get("secrets", f"sh.helm.release.v1.{shop.name}.v1")
    labels = {**stored["metadata"]["labels"], "name": "other"}
    shop.client.apply({**stored, "metadata": {"name": "copy", "namespace": shop.name, "labels": labels}})
    remove(shop)
    assert list(running(shop)) == [("configmaps", "other")]
    left = [secret["metadata"]["name"] for secret in shop.client.list("secrets", shop.name)]
    assert left == ["copy", "sh.helm.release.v1.other.v1"]


def test_release_that_runs_in_another_namespace_is_refused(shop, helm):
    shop.write(TEXT)
    helm()
    shop.edit_revision(f'"namespace": "{shop.name}"', '"namespace": "target"')
    with pytest.raises(KubernetesError, match="runs in the namespace target"):
        up(shop.world)


def test_edited_template_of_a_random_field_is_an_upgrade(shop, helm):
    shop.write(CONFIG % "seed={{ randAlphaNum 20 }} access=public")
    helm()
    shop.write(CONFIG % "seed={{ randAlphaNum 20 }} access=private")
    assert "adopted and upgraded" in question(shop)


def test_hash_that_cannot_be_compared_is_asked_about(shop, helm):
    shop.write(SECRET % "{{ htpasswd `admin` .Values.login }}")
    helm("--set", "login=one")
    forget_revisions(shop)
    before = running(shop)
    shop.specify(values={"login": "two"})
    assert f"another password: Secret {shop.name}/db data.password" in question(shop)
    up(shop.world)
    assert running(shop) == before


def test_kept_object_and_password_outlive_upgrade_rollback_and_removal(shop, helm):
    """Helm cannot roll back to an object that an upgrade has kept (helm/helm, issue 13462)."""
    kept = TEXT.replace("name: shop", "name: extra, annotations: {helm.sh/resource-policy: keep}")
    shop.write(*(f"{{{{ if not .Values.small }}}}\n{text}{{{{ end }}}}" for text in (RANDOM, kept)), LOOKUP, CLAIM)
    helm()
    before = running(shop)
    for values in ({}, {"small": 1}, {"small": 2}):
        shop.specify(values=values)
        up(shop.world)
    assert shop.planned() == {}
    roll_back(shop.world.options, shop.name, yes=True, to=2)
    remove(shop)
    assert running(shop) == before
    assert "deletionTimestamp" not in shop.get("persistentvolumeclaims", "data")["metadata"]


def test_other_chart_and_objects_of_another_release_are_refused(shop, helm):
    shop.write(TEXT)
    helm()
    (shop.folder / "Chart.yaml").write_text("apiVersion: v2\nname: other\nversion: 1.0.0\n")
    with pytest.raises(KubernetesError, match="is not of the chart other"):
        up(shop.world)
    shop.specify(releaseName="second")
    with pytest.raises(KubernetesError, match="installed already") as caught:
        up(shop.world)
    assert f"releaseName: {shop.name}" in caught.value.hint


def test_what_helm_uninstall_has_kept_leads_to_an_install(shop, helm, jobs, run_helm):
    kept = CLAIM.replace("name: data", "name: data, annotations: {helm.sh/resource-policy: keep}")
    shop.write(kept, TEXT, HOOK % ("name: create", "pre-install"))
    helm()
    helm()  # the first revision stays `superseded`
    run_helm("uninstall", shop.name, "-n", shop.name, "--keep-history")
    up(shop.world)
    assert (jobs(), shop.revisions()) == (["create", "create"], ["deployed"])


@pytest.mark.parametrize("has_secrets", [True, False])
@pytest.mark.parametrize("changes", [1, 8])
def test_adoption_that_is_cut_off_is_completed(shop, helm, real_server, tmp_path, changes, has_secrets):
    def adopt(client):
        Installer(KeySeal(tmp_path)).start([wanted], client, print)

    shop.write(RANDOM, DEPLOYMENT, TEXT)
    helm()
    if not has_secrets:
        forget_revisions(shop)
    before = running(shop)
    spec = AddonSpec(name=shop.name, chart=str(shop.folder), namespace=shop.name)
    wanted = ExternalInstallation(spec=spec, version="1", fetcher=ExternalAddons(None), key="key")
    assert cut_off(real_server.connection, changes, adopt)
    adopt(shop.client)
    assert (running(shop), shop.revisions()[-1]) == (before, "deployed")
    assert compare_addons([wanted], shop.client, print)[shop.name].settled


def test_the_hint_for_a_restored_object_keeps_it(shop, helm):
    shop.client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": shop.name}})
    shop.client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "shop", "namespace": shop.name}})
    shop.write(CONFIG % "a")
    with pytest.raises(KubernetesError) as caught:
        up(shop.world)
    assert f"meta.helm.sh/release-name={shop.name} meta.helm.sh/release-namespace={shop.name}" in caught.value.hint
    assert "delete" not in caught.value.hint

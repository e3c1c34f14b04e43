"""Addons keep data, or need consent to destroy it. With the real Helm and the real API server."""

import base64
import json
from functools import partial

import pytest

from sloth.addon_manager import removal
from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.desired_installation_types import Installation
from sloth.addon_manager.installer import Installer
from sloth.addon_manager.render_manifest_templates import with_addon_labels
from sloth.addon_manager.render_upstream_chart import render_upstream_chart
from sloth.addon_manager.rollback import roll_back_addon
from sloth.addon_manager.rollback_target import Target
from sloth.errors import UsageError
from sloth.kube import Client
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.manifests.encrypt_history_secrets import KeySeal
from sloth.model.spec import AddonSpec
from sloth.operations.addons.actions import apply_addons, plan_addons, remove_addon
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back
from tests.kube.addons.shop import CLAIM, CONFIG, LOOKUP, RANDOM, refusal
from tests.kube.addons.test_bundled import definition
from tests.kube.addons.test_sources import write
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
STORAGE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
STATEFUL = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: db}]}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
"""
SECRET = 'apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData: {password: "%s", text: "{{ .Values.text }}"}\n'


def as_hook(template, events):
    return template.replace("{name: db}", f'{{name: db, annotations: {{helm.sh/hook: "{events}"}}}}')


def create_claim(shop, **meta):
    """Do what the controller of the StatefulSet would."""
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data-db-0", **meta}, "spec": STORAGE}
    shop.client.create(claim, shop.name)


def remove(shop, **options):
    shop.world.addons("[]")
    remove_addon(shop.world.options, shop.name, yes=True, **options)


def fill(shop):
    shop.client.patch("secrets", "db", {"stringData": {"password": "only copy"}}, shop.name)


@pytest.mark.parametrize("change", ["given", "rollback"])
def test_yes_does_not_give_a_volume_another_password(shop, change):
    shop.write(RANDOM, CLAIM)
    up(shop.world)
    shop.write(SECRET % "given")
    verb = partial(up, shop.world)
    if change == "rollback":
        apply_addons(shop.world.options, (), lose_volumes=True)
        verb = partial(roll_back, shop.world.options, shop.name, yes=True)
    assert f"the data in PersistentVolumeClaim {shop.name}/data" in refusal(verb)


@pytest.mark.parametrize("change", ["renamed", "removed", "deleted"])
def test_volume_keeps_its_password(shop, change):
    shop.write(RANDOM, CLAIM)
    up(shop.world)
    first = shop.password()
    if change == "renamed":
        shop.write(LOOKUP)
    else:
        remove(shop)
    if change == "deleted":
        shop.client.delete("secrets", "db", shop.name)
    shop.specify(values={"text": "new"})
    up(shop.world)
    assert shop.password("kept" if change == "renamed" else "db") == first


def test_kept_volume_keeps_a_password_that_is_in_no_secret(shop):
    shop.write(CONFIG % 'one, password: "{{ randAlphaNum 20 }}"', CLAIM)
    up(shop.world)
    first = shop.get("configmaps", "shop")["data"]
    remove(shop)
    shop.specify(values={"text": "other"})
    up(shop.world)
    assert shop.get("configmaps", "shop")["data"] == first


def test_password_stays_when_its_database_is_switched_off(shop):
    shop.write(CONFIG % "one", RANDOM, STATEFUL)
    up(shop.world)
    create_claim(shop)
    first = shop.password()
    shop.write(CONFIG % "one", "", "")
    up(shop.world)
    assert shop.planned() == {}
    shop.write(CONFIG % "one", RANDOM, STATEFUL)
    up(shop.world)
    remove(shop)
    assert shop.password() == first


def test_claims_go_with_their_stateful_set_only_with_consent(shop):
    shop.write(CONFIG % "one", STATEFUL + "  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}\n")
    up(shop.world)
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": shop.get("sts", "db")["metadata"]["uid"]}
    create_claim(shop, ownerReferences=[owner])
    shop.write(CONFIG % "one", "")
    assert "data-db-0" in refusal(up, shop.world)
    assert "data-db-0" in refusal(remove, shop)
    assert shop.get("sts", "db")
    remove(shop, lose_volumes=True)
    assert shop.client.list("sts", shop.name) == []


@pytest.mark.parametrize("verb", ["patch", "apply"])
def test_key_that_somebody_filled_in_outlives_every_verb(shop, real_server, verb):
    shop.write(SECRET % "")
    up(shop.world)
    if verb == "patch":
        fill(shop)
    else:
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": {"password": "only copy"}}
        with Client(real_server.connection, manager="application") as application:
            application.apply(secret, shop.name, force=True)
    assert shop.planned() == {}
    shop.specify(values={"text": "new"})
    up(shop.world)
    roll_back(shop.world.options, shop.name, yes=True)
    remove(shop)
    assert shop.password() == "only copy"


def test_hook_does_not_replace_the_secret_of_another_addon(shop):
    write(shop.world.directory, {"keys.yaml": SECRET % "mine"})
    shop.write(as_hook(SECRET % "default", "pre-install"), CONFIG % "one")
    shop.specify({"name": f"keys-{shop.name}", "path": "keys.yaml", "namespace": shop.name})
    assert "overwritten" in refusal(up, shop.world)
    assert shop.password() == "mine"


@pytest.mark.parametrize(("installer", "kind"), [("sloth", "Secret"), ("helm", "ConfigMap")])
def test_hook_does_not_replace_the_hook_of_another_release(shop, run_helm, installer, kind):
    hook = as_hook(SECRET % "same", "pre-install,pre-upgrade")
    shop.write(hook if kind == "Secret" else hook.replace("Secret", kind).replace("stringData", "data"))
    other = f"other-{shop.name}"
    before = []
    if installer == "helm":
        run_helm("install", other, shop.folder, "-n", shop.name, "--create-namespace")
    else:
        before.append({"name": other, "chart": "chart", "namespace": shop.name})
    shop.specify(*before)
    up(shop.world)  # with the same content they share it
    first = shop.get(kind, "db")
    shop.specify(*before, values={"text": "new"})
    assert f"belongs to {shop.name}/{other}" in refusal(up, shop.world)
    assert shop.get(kind, "db") == first


def test_chart_of_the_catalogue_keeps_the_password_of_its_volume(admin, real_helm, tmp_path):
    def install(*templates, lose_data=False, **values):
        files = {f"templates/{number}.yaml": text for number, text in enumerate(templates)}
        files["Chart.yaml"] = "apiVersion: v2\nname: shop\nversion: 1.0.0\n"
        spec = AddonSpec(name=name, files=files, values=values, namespace=namespace)

        def render(client, again=False):
            objects = render_upstream_chart(
                spec, fetcher=ExternalAddons(None), client=client, customized=True, again=again, say=print
            )
            return [with_addon_labels(item, name) for item in objects]

        wanted = Installation(name=name, objects=render, again=partial(render, again=True))
        Installer(KeySeal(tmp_path), consent=Consent(confirm=print, lose_data=lose_data)).start([wanted], admin, print)
        return admin.get("secrets", "kept", namespace)["data"]

    name, namespace = "kyverno", "catalogue-passwords"
    first = install(LOOKUP, RANDOM, CLAIM)
    password = admin.get("secrets", "db", namespace)["data"]["password"]
    install(LOOKUP, RANDOM, CLAIM, text="new")
    assert admin.get("secrets", "db", namespace)["data"] == {"password": password, "text": "bmV3"}
    number = admin.manifests.history(get_apply_set_name(name), SET_NAMESPACE)[0].number
    install(LOOKUP, SECRET % "given", CLAIM, lose_data=True)
    renewed = admin.get("secrets", "db", namespace)
    rollback = partial(roll_back_addon, seal=KeySeal(tmp_path), key="", consent=Consent(confirm=print))
    assert f"the data in PersistentVolumeClaim {namespace}/data" in refusal(
        rollback, AddonSpec(name=name), Target(number=number, version=""), admin, print
    )
    assert admin.get("secrets", "db", namespace) == renewed
    assert install(CLAIM) == first
    removal.remove(name, (), admin, print)
    assert install(LOOKUP, CLAIM) == first
    removal.remove(name, (), admin, print)


def test_plan_names_each_key_and_one_that_leaves_string_data_goes(shop):
    shop.write("apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData: {{ toJson .Values.users }}\n")
    shop.specify(values={"users": {"goes": "1", "changes": "2"}})
    up(shop.world)
    shop.specify(values={"users": {"changes": "3", "comes": "4"}})
    assert sorted(shop.planned()["change", "Secret", "db"]["fields"]) == ["data.changes", "data.comes", "data.goes"]
    apply_addons(shop.world.options, ())
    stored = shop.get("secrets", "db")["data"]
    assert {key: base64.b64decode(value) for key, value in stored.items()} == {"changes": b"3", "comes": b"4"}


@pytest.mark.parametrize("folder", ["crds", "templates"])
def test_no_definition_is_narrowed_unasked(shop, folder):
    group = f"{shop.name}.test"

    def define(*fields, **rules):
        kind = definition(group, "v1", "Thing", True)
        properties = {field: {"type": "string", **rules} for field in fields}
        kind["spec"]["versions"][0]["schema"] = {"openAPIV3Schema": {"type": "object", "properties": properties}}
        write(shop.folder, {f"{folder}/thing.yaml": json.dumps(kind, indent=1)})

    shop.write(CONFIG % "one")
    define("used", "unused")
    up(shop.world)
    shop.client.create({"apiVersion": f"{group}/v1", "kind": "Thing", "metadata": {"name": "one"}, "used": "x"}, shop.name)
    before = shop.client.get("crds", f"things.{group}")["spec"]
    define("used", "new")
    assert [loss["needs"] for loss in plan_addons(shop.world.options, ()).data["losses"]] == ["yes"]
    with pytest.raises(UsageError, match="confirmation"):
        apply_addons(shop.world.options, ())
    define("used", "unused", enum=["y"])
    if folder == "crds":
        apply_addons(shop.world.options, ())
    else:
        with pytest.raises(UsageError, match="confirmation"):
            apply_addons(shop.world.options, ())
    define("unused", "new")
    if folder == "crds":
        up(shop.world)
        assert shop.planned() == {}
    else:
        assert f"Thing {shop.name}/one loses the field used" in refusal(up, shop.world)
    assert shop.client.get("crds", f"things.{group}")["spec"] == before

"""A chart has one whole rendering in the cluster, and gets another only for a reason. With the real Helm and API server."""

import base64
from dataclasses import asdict, replace

import pytest

from sloth.addon_manager.describe_addon_changes import keyed_digest
from sloth.addon_manager.helm_revision_store import Origin
from sloth.addon_manager.plan_chart_revision import ChartRelease
from sloth.addon_manager.rendering_diff import blank_fields, find_differences
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import StateError
from sloth.operations.addons.actions import remove_addon
from sloth.operations.health.drift_action import show_drift
from tests.kube.addons.shop import CLAIM, CONFIG, DEPLOYMENT, LOOKUP, RANDOM
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
ZONES = CONFIG % '"{{ empty (lookup "v1" "ConfigMap" .Release.Namespace "zones") }}"'
HASHED = RANDOM.replace(
    "randAlphaNum 20", 'htpasswd "admin" (dig "data" "text" "" (lookup "v1" "ConfigMap" .Release.Namespace "zones"))'
)
UNORDERED = """
{{- $map := dict "a" 1 "b" 2 "c" 3 "d" 4 "e" 5 "f" 6 }}
{{- range keys $map }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ . }}}
stringData: {all: "{{ keys $map | join "," }}"}
{{- end }}
"""


def set_zones(shop, text, **annotations):
    meta = {"name": "zones", "annotations": annotations}
    shop.client.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": {"text": text}}, shop.name)


def test_lookup_does_not_renew_the_password_of_a_volume(shop):
    shop.write(RANDOM, ZONES, CLAIM)
    up(shop.world)
    first = shop.password()
    set_zones(shop, "a")
    up(shop.world)
    assert (shop.password(), shop.get("configmaps", "shop")["data"]) == (first, {"text": "false"})


def test_lookup_reaches_a_salted_hash_and_outdates_a_plan(shop, tmp_path):
    shop.write(HASHED)
    up(shop.world)
    first = shop.password()
    set_zones(shop, "a")
    show_plan(shop.world.options, out=tmp_path / "saved.plan")
    set_zones(shop, "b")
    with pytest.raises(StateError, match="outdated"):
        bring_up(shop.world.options, yes=False, plan=tmp_path / "saved.plan")
    up(shop.world)
    assert shop.password() != first
    set_zones(shop, "b", seen="by a controller")
    assert shop.planned() == {}


@pytest.mark.parametrize("case", ["during the apply", "own object"])
def test_lookup_that_makes_no_upgrade_is_named(shop, monkeypatch, capsys, case):
    with_baseline = ChartRelease.with_baseline

    def change_first(self, release):
        set_zones(shop, "a")
        return with_baseline(self, release)

    if case == "own object":
        shop.write(HASHED, "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: zones}\n")
    else:
        shop.write(ZONES)
        monkeypatch.setattr(ChartRelease, "with_baseline", change_first)
    up(shop.world)
    shop.client.patch("configmaps", "zones", {"data": {"text": "a"}}, shop.name)
    assert shop.planned() == {}
    assert "looks up may have changed" in capsys.readouterr().err
    shop.specify(values={"text": "new"})
    up(shop.world)
    assert shop.planned() == {}
    assert "looks up may have changed" not in capsys.readouterr().err


def test_secret_that_the_chart_looks_up_comes_back_and_may_get_keys_of_others(shop):
    shop.write(LOOKUP, RANDOM)
    up(shop.world)
    first = shop.password("kept")
    shop.client.delete("secrets", "kept", shop.name)
    up(shop.world)
    shop.client.patch("secrets", "kept", {"stringData": {"session": "by the application"}}, shop.name)
    assert (shop.password("kept"), shop.revisions(), shop.planned()) == (first, ["deployed"], {})


def test_order_is_not_random_and_a_saved_plan_has_its_rendering(shop, tmp_path):
    shop.write(UNORDERED, DEPLOYMENT, RANDOM)
    up(shop.world)
    assert [shop.planned() for _ in range(3)] == [{}] * 3
    shop.specify(values={"text": "new"})
    saved = tmp_path / "saved.plan"
    (addon,) = show_plan(shop.world.options, out=saved).data["addons"]
    assert [change["name"] for change in addon["objects"] if change["random"]] == []
    (applied,) = bring_up(shop.world.options, yes=False, plan=saved).data["addons"]
    assert applied["objects"] == addon["objects"]
    assert shop.password() not in saved.read_text()
    assert base64.b64encode(shop.password().encode()).decode() not in saved.read_text()


def test_revision_of_an_earlier_sloth_stays_and_keeps_its_password(shop, monkeypatch):
    def with_fingerprint(self, release):
        first, second = (self.chart.render(self.client, 1).objects for _ in range(2))
        random = list(find_differences(first, second))
        former = {"fingerprint": keyed_digest(self.key, blank_fields(first, random)), "random": random, "confidential": False}
        patch.setattr("sloth.addon_manager.helm_revision_store.asdict", lambda state: asdict(state) | former)
        return replace(release, origin=Origin())

    shop.write(UNORDERED, RANDOM, ZONES)
    with monkeypatch.context() as patch:
        patch.setattr(ChartRelease, "with_baseline", with_fingerprint)
        up(shop.world)
    assert shop.planned() == {}
    first = shop.password()
    set_zones(shop, "a")
    up(shop.world)
    assert (shop.password(), len(shop.revisions())) == (first, 2)


@pytest.mark.parametrize("then", ["up", "remove"])
def test_what_helm_adds_is_drift_and_goes_but_for_volumes(shop, run_helm, capsys, then):
    service = "apiVersion: v1\nkind: Service\nmetadata: {name: debug}\nspec: {ports: [{port: 80}]}\n"
    optional = ["{{ if .Values.debug }}\n" + text + "{{ end }}" for text in (service, CLAIM)]
    shop.write(CONFIG % "one{{ if .Values.debug }}, noLogin: x{{ end }}", *optional)
    up(shop.world)
    run_helm("upgrade", shop.name, shop.folder, "--set=debug=true", "-n", shop.name)
    drift = str(show_drift(shop.world.options).data["drift"])
    assert (f"delete Service {shop.name}/debug" in drift, "data.noLogin" in drift) == (True, True)
    if then == "up":
        up(shop.world)
        assert (shop.get("configmaps", "shop")["data"], shop.planned()) == ({"text": "one"}, {})
    else:
        shop.world.addons("[]")
        remove_addon(shop.world.options, shop.name, yes=True)
    assert shop.client.list("services", shop.name) == []
    assert "deletionTimestamp" not in shop.get("persistentvolumeclaims", "data")["metadata"]
    assert "kept: PersistentVolumeClaim data" in capsys.readouterr().err


def test_revision_of_helm_cannot_name_an_object_of_others(shop, run_helm):
    shop.write(LOOKUP, "{{ if .Values.debug }}\n" + CONFIG % "one" + "{{ end }}")
    up(shop.world)
    run_helm("upgrade", shop.name, shop.folder, "--set=debug=true", "-n", shop.name)
    shop.client.patch("configmaps", "shop", {"metadata": {"annotations": {"meta.helm.sh/release-name": "other"}}}, shop.name)
    up(shop.world)
    assert shop.get("configmaps", "shop")["data"] == {"text": "one"}

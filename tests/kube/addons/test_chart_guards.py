"""The guards of charts that the gate checks: passwords of volumes, values of others, and whole renderings."""

import base64
import gzip
import re

import pytest

from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.operations.addons.actions import apply_addons
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back
from tests.kube.addons.shop import CLAIM, CONFIG, DEPLOYMENT, LOOKUP, RANDOM, refusal
from tests.kube.addons.test_chart_losses import SECRET, STATEFUL, as_hook, create_claim, fill, remove
from tests.kube.addons.test_chart_renderings import ZONES, set_zones
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
KEYS = """
{{- $password := .Values.password | default (randAlphaNum 20) }}
apiVersion: v1
kind: Secret
metadata: {name: db}
data:
  password: {{ b64enc $password }}
  url: {{ printf "postgres://app:%s@%s/shop" $password (.Values.host | default "") | b64enc }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: shop}
data: {text: key={{ $password }}}
"""
SHARED = """
{{- $password := printf "pw%s" (randAlphaNum 12) }}
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: {{ $password }}}
---
apiVersion: v1
kind: Secret
metadata: {name: hook, annotations: {helm.sh/hook: "post-install,post-upgrade", helm.sh/hook-delete-policy: hook-succeeded}}
stringData: {password: {{ $password }}}
"""


@pytest.mark.parametrize(
    ("secret", "volume"),
    [(LOOKUP.replace("kept", "db"), STATEFUL), (RANDOM, CLAIM), (as_hook(RANDOM, "pre-install"), CLAIM)],
    ids=["looked-up", "random", "hook"],
)
def test_volume_that_stays_comes_back_with_its_password(shop, secret, volume):
    shop.write(secret, volume, (SECRET % "from the spec").replace("db", "given"))
    up(shop.world)
    create_claim(shop)
    shop.specify(values={"text": "upgraded"})
    first = shop.password()
    up(shop.world)
    remove(shop)
    assert [item["metadata"]["name"] for item in shop.client.list("secrets", shop.name, labels="!owner")] == ["db"]
    shop.specify(values={"text": "added again"})
    up(shop.world)
    assert (shop.password(), shop.revisions(), shop.planned()) == (first, ["deployed"], {})


@pytest.mark.parametrize("template", [SECRET, as_hook(SECRET, "pre-install,pre-upgrade")], ids=["object", "hook"])
def test_value_of_somebody_else_is_overwritten_only_with_consent(shop, template, capsys):
    shop.write(template % "default", CONFIG % "one")
    up(shop.world)
    fill(shop)
    shop.specify(values={"text": "new"})
    planned = show_plan(shop.world.options)
    (loss,) = planned.data["addons"][0]["losses"]
    planned.show(shop.world.options)
    assert "needs --allow-data-loss" in capsys.readouterr().out
    assert loss["text"] in refusal(up, shop.world)
    assert shop.password() == "only copy"
    apply_addons(shop.world.options, (), lose_volumes=True)
    assert shop.password() == "default"


def test_changed_lookup_keeps_the_password_in_objects_and_hooks(shop, run_helm):
    shop.write(SHARED, ZONES)
    up(shop.world)
    first = shop.password()
    set_zones(shop, "a")
    bring_up(shop.world.options, yes=False)
    assert (shop.password(), shop.revisions()) == (first, ["superseded", "deployed"])
    assert re.findall(r"pw\w{12}", run_helm("get", "hooks", shop.name, "-n", shop.name)) == [first]


@pytest.mark.parametrize("volumes", [[], [CLAIM]], ids=["no volume", "volume"])
def test_edit_upgrade_and_rollback_keep_generated_keys_until_the_spec_sets_one(shop, volumes):
    def read():
        url = base64.b64decode(shop.get("secrets", "db")["data"]["url"]).decode()
        return shop.password(), url, shop.get("configmaps", "shop")["data"]["text"]

    shop.write(KEYS, DEPLOYMENT, *volumes)
    up(shop.world)
    first, pods = shop.password(), shop.get("deployments", "db")["spec"]
    shop.specify(values={"unused": 1})
    (shop.folder / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 2.0.0\n")
    up(shop.world)
    assert shop.get("deployments", "db")["spec"] == pods
    shop.specify(values={"host": "new"}, wait=False)
    up(shop.world)
    assert (read(), shop.planned()) == ((first, f"postgres://app:{first}@new/shop", f"key={first}"), {})
    roll_back(shop.world.options, shop.name, yes=True)
    assert read() == (first, f"postgres://app:{first}@/shop", f"key={first}")
    parts = shop.client.list("configmaps", "kube-system", labels="sloth.dev/history-of")
    assert first.encode() not in b"".join(gzip.decompress(base64.b64decode(part["binaryData"]["objects"])) for part in parts)
    shop.specify(values={"password": "chosen"})
    bring_up(shop.world.options, yes=True, lose_volumes=bool(volumes))
    assert read() == ("chosen", "postgres://app:chosen@/shop", "key=chosen")


def test_yes_does_not_replace_a_key_that_cannot_be_found_again(shop):
    shop.write(CONFIG % "session={{ randAlphaNum 16 }}")
    up(shop.world)
    shop.write(CONFIG % "'cookie {{ randAlphaNum 24 }} rewritten'")
    assert "loses the generated value of the field data.text" in refusal(up, shop.world)

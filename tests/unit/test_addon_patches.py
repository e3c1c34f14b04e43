"""Which objects the spec's patches change, and which patches are refused."""

import pytest

from sloth.addon_manager.patches import apply_addon_patches
from sloth.errors import ConfigError
from sloth.model.spec import AddonSpec

COVERS = ("sloth/addon_manager/patches.py",)

SPEC = {"containers": [{"name": "a", "image": "x"}, {"name": "b"}], "tolerations": [{"key": "a"}]}
POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": SPEC}
WIDGET = {**POD, "apiVersion": "example.com/v1", "kind": "Widget"}


def apply(objects, patch, **target):
    entry = {"kind": objects[0]["kind"], "name": "web", "patch": patch, **target}
    return apply_addon_patches(objects, AddonSpec(name="shop", namespace="shop", patches=(entry,)))


def test_containers_are_merged_in_built_in_and_custom_kinds():
    patch = {"spec": {"containers": [{"name": "a", "image": "y"}], "tolerations": None}}
    assert apply([POD], patch)[0]["spec"] == {"containers": [{"name": "a", "image": "y"}, {"name": "b"}]}
    assert apply([WIDGET], patch)[0]["spec"] == apply([POD], patch)[0]["spec"]


def test_custom_kind_appends_new_items_and_replaces_unknown_lists():
    patch = {"spec": {"containers": [{"name": "c"}], "tolerations": [{"key": "b"}]}}
    merged = {"containers": [*SPEC["containers"], {"name": "c"}], "tolerations": [{"key": "b"}]}
    assert apply([WIDGET], patch)[0]["spec"] == merged


@pytest.mark.parametrize(("namespace", "changed"), [("", [True, True]), ("shop", [True, False]), ("other", [False, True])])
def test_namespace_selects_among_objects_of_one_name(namespace, changed):
    objects = [POD, {**POD, "metadata": {"name": "web", "namespace": "other"}}]
    assert ["hostname" in each["spec"] for each in apply(objects, {"spec": {"hostname": "a"}}, namespace=namespace)] == changed


@pytest.mark.parametrize(
    ("item", "patch", "words"),
    [
        (POD, {"spec": {"containers": [{"image": "MARKED"}]}}, "spec.containers: each item needs its merge key `name`"),
        (POD, {"spec": {"tolerations": [{"key": "MARKED", "$patch": "delete"}]}}, "spec.tolerations[0].$patch"),
        (WIDGET, {"spec": {"containers": [{"name": "a", "$patch": "delete"}]}}, "spec.containers[0].$patch: a custom kind"),
        (POD, {"$patch": "delete"}, "cannot delete its object"),
        (WIDGET, {"metadata": None}, "cannot delete its object"),
    ],
)
def test_invalid_patch_is_refused_without_its_values(item, patch, words):
    with pytest.raises(ConfigError) as refused:
        apply([item], patch)
    assert refused.value.code == "addons/invalid-patch"
    assert words in refused.value.detail and "MARKED" not in refused.value.detail

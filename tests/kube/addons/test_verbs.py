"""Addons on a toy cluster with a fake API server: installed by `up`, compared, changed back, removed."""

from dataclasses import replace

import pytest

from sloth.addon_manager import definition, select_and_order_addons
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.delete_cluster import take_down
from sloth.cluster.plan_action import show_plan
from sloth.errors import ConfigError, KubernetesError, UsageError
from sloth.kube import ApiError
from sloth.operations.addons.actions import apply_addons, list_addons, plan_addons, remove_addon, show_addon
from sloth.runtime.load_spec_and_state import load

COVERS = ("sloth/operations/addons",)


def up(world):
    return bring_up(world.options, yes=True).data


def text(client, name="hello"):
    return client.get("configmaps", name, "kube-system")["data"]["text"]


def notes(world, capsys):
    return capsys.readouterr().err


def test_up_installs_what_the_spec_names_and_then_has_nothing_to_do(world, fake, fake_client):
    world.addons("[hello]")
    planned = show_plan(world.options).data["steps"]
    assert [step["title"] for step in planned if step["phase"] == "Addons"] == ["install hello v1.2.0"]
    assert up(world)["changed"]
    assert text(fake_client) == "hello"
    assert fake_client.get("configmaps", "hello", "kube-system")["data"]["version"] == "from v1.2.0"
    assert world.state.load().addons == {"hello": "v1.2.0"}
    sent = len(fake.requests)
    again = up(world)
    assert again["changed"] == again["changed_addons"] == []
    assert set(again["round_trips"].values()) == {1}
    assert {method for method, _ in fake.requests[sent:]} == {"GET"}
    assert show_plan(world.options).data["steps"] == []


def test_a_cluster_without_addons_is_not_asked_about_them(world, fake):
    world.write(control=1, workers=1)
    up(world)
    up(world)
    assert fake.requests == []


def test_a_changed_value_is_planned_and_applied_alone(world, fake_client):
    world.addons("[hello]")
    up(world)
    world.addons("[{name: hello, values: {text: good day, loud: true}}]")
    rows = {row["name"]: row for row in plan_addons(world.options, ()).data["changes"]}
    assert [(row["action"], name) for name, row in rows.items()] == [("change", "hello"), ("create", "again")]
    assert rows["hello"]["fields"] == [{"path": "data.text", "before": "hello", "after": "good day"}]
    assert text(fake_client) == "hello"
    assert apply_addons(world.options, ["hello"]).data["addons"] == {"hello": "v1.2.0"}
    assert (text(fake_client), text(fake_client, "again")) == ("good day", "good day")
    world.addons("[{name: hello, values: {text: good day}}]")
    assert up(world)["changed_addons"] == ["hello"]
    with pytest.raises(ApiError):
        text(fake_client, "again")


def test_what_others_change_goes_back_and_is_named(world, fake_client, capsys):
    world.addons("[hello]")
    up(world)
    found = fake_client.get("configmaps", "hello", "kube-system")
    fake_client.manager = "somebody"
    fake_client.replace({**found, "data": {**found["data"], "text": "mine"}})
    capsys.readouterr()
    up(world)
    assert text(fake_client) == "hello"
    assert "somebody" in notes(world, capsys)


def test_what_others_installed_is_not_taken_over(world, fake_client):
    fake_client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "hello", "namespace": "kube-system"}})
    world.addons("[hello]")
    with pytest.raises(KubernetesError) as caught:
        up(world)
    assert caught.value.code == "addons/installed-by-others"
    assert "data" not in fake_client.get("configmaps", "hello", "kube-system")


def test_a_disabled_addon_is_removed(world, fake_client):
    world.addons("[hello]")
    up(world)
    with pytest.raises(UsageError) as caught:
        remove_addon(world.options, "hello", yes=False)
    assert caught.value.code == "usage/no-terminal"
    world.addons("[{name: hello, enabled: false}]")
    up(world)
    assert [each["metadata"]["name"] for each in fake_client.list("configmaps", "kube-system")] == []
    assert world.state.load().addons == {}
    with pytest.raises(UsageError) as caught:
        remove_addon(world.options, "hello", yes=True)
    assert caught.value.code == "addons/not-installed"


@pytest.mark.parametrize("is_installed", [True, False])
def test_removal_after_an_edit_by_hand_updates_the_applied_spec(world, is_installed):
    world.addons("[hello]")
    up(world)
    if not is_installed:  # as after a kill between the deletion and the last save
        world.state.save(replace(world.state.load(), addons={}))
    world.addons("[]")
    remove_addon(world.options, "hello", yes=True)
    assert not world.state.load().document["spec"].get("addons")


def test_a_default_addon_comes_with_new_clusters_only_and_can_be_switched_off(world, hello, fake, fake_client, monkeypatch):
    world.write(control=1, workers=1)
    up(world)
    monkeypatch.setattr(select_and_order_addons, "catalogue", definition.catalogue)
    (hello / "addon.yaml").write_text((hello / "addon.yaml").read_text() + "default: [kubeadm]\n")
    definition.load_addon.cache_clear()
    up(world)
    assert fake.requests == []
    take_down(world.options, yes=True)
    phases = list(dict.fromkeys(step["phase"] for step in show_plan(world.options).data["steps"]))
    assert phases[-3:] == ["Start addons", "Cluster services", "Addons"]
    up(world)
    assert text(fake_client) == "hello"
    assert list_addons(world.options).data["addons"][0]["state"] == "installed v1.2.0"
    again = up(world)
    assert again["changed"] == again["changed_addons"] == []
    world.addons("[{name: hello, enabled: false}]")
    up(world)
    with pytest.raises(ApiError):
        text(fake_client)


def test_list_and_show(world):
    world.addons("[{name: hello, values: {text: hi}}]")
    assert list_addons(world.options).data["addons"][0]["state"] == "in the spec, not installed"
    up(world)
    assert list_addons(world.options).data["addons"][0]["state"] == "installed v1.2.0"
    shown = show_addon(world.options, "hello", manifests=False).data
    assert (shown["provides"], shown["values"][0]["default"]) == (["greeting"], '"hello"')
    assert "text: hi" in show_addon(world.options, "hello", manifests=True).text


def test_verbs_on_a_cluster_need_one_and_the_addon_in_its_spec(world):
    world.addons("[hello]")
    with pytest.raises(UsageError) as caught:
        apply_addons(world.options, ())
    assert caught.value.code == "addons/no-cluster"
    world.addons("[]")
    up(world)
    with pytest.raises(UsageError) as caught:
        apply_addons(world.options, ["hello"])
    assert caught.value.code == "addons/not-in-spec"


@pytest.mark.parametrize(
    ("versions", "code"),
    [
        ('{version: v1.2.0, kubernetes: ["1.98", "1.99"]}', "config/addon-version"),
        ('{version: v1.2.0, kubernetes: ["1.20", "1.21"], broken: {since: "1.22", reason: old API}}', "config/addon-version"),
        ("requires: [storage]", "config/addon-requires"),
    ],
)
def test_a_spec_that_the_addon_does_not_fit_is_refused(world, hello, versions, code):
    given = (hello / "addon.yaml").read_text()
    changed = (
        given.replace("provides:", f"{versions}\nprovides:")
        if versions.startswith("requires")
        else given.replace('{version: v1.2.0, kubernetes: ["1.30", "1.99"]}', versions)
    )
    (hello / "addon.yaml").write_text(changed)
    world.addons("[hello]")
    with pytest.raises(ConfigError) as caught:
        load(world.options)
    assert caught.value.code == code


def test_the_plan_warns_of_an_addon_above_its_range(world, hello):
    declaration = hello / "addon.yaml"
    declaration.write_text(declaration.read_text().replace('"1.99"', '"1.31"'))
    world.addons("[hello]")
    assert "hello v1.2.0 is untested" in show_plan(world.options).warnings[0]


@pytest.mark.parametrize(("word", "said"), [("run", "run"), ("rendered", "rendered, not run"), ("unknown", "")])
def test_lists_and_plans_say_whether_an_addon_has_run(world, hello, capsys, word, said):
    if said:
        declaration = hello / "addon.yaml"
        declaration.write_text(f"{declaration.read_text()}tested: {word}\n")
    world.write(control=1, workers=1)
    up(world)
    world.addons("[hello]")
    listed, plan, addons_plan = list_addons(world.options), show_plan(world.options), plan_addons(world.options, [])
    assert listed.data["addons"][0]["tested"] == plan.data["addons"][0]["tested"] == addons_plan.data["tested"]["hello"] == word
    listed.show(world.options)
    assert word in capsys.readouterr().out.split()
    for outcome in (plan, addons_plan):
        outcome.show(replace(world.options, verbose=True))
        lines = [line for line in capsys.readouterr().out.splitlines() if "sloth's tests" in line]
        assert lines == ([f"{said} in sloth's tests: hello"] if said else [])


def test_an_unknown_reference_is_named_with_its_line(world, hello):
    (hello / "manifests" / "all.yaml").write_text(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {a: '${values.x}'}\n"
    )
    with pytest.raises(ConfigError) as caught:
        show_addon(world.options, "hello", manifests=True)
    assert (caught.value.code, caught.value.where) == ("addons/unknown-reference", "hello/manifests/all.yaml:4")

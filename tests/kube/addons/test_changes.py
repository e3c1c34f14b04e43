"""Plans, results and drift name each object of an addon; addons share namespaces and build on each other."""

import json
from dataclasses import replace

import pytest

from sloth.cluster import create_or_update_cluster
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.cluster.up_and_plan_requirements import UP
from sloth.errors import ConfigError, SlothError, StateError
from sloth.manifests.chart_files import read_chart
from sloth.operations.addons.actions import plan_addons
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back
from sloth.operations.backup.command_requirements import RESTORE
from sloth.operations.backup.phase_restore import FinishRestore
from sloth.operations.backup.reapply_spec_after_restore import _compare_addons
from sloth.operations.health.drift_action import show_drift
from sloth.operations.nodes.action_add_remove import add_nodes, remove_nodes, replace_nodes
from sloth.operations.recover.flow import up_phases_for_repair
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.run_context import run_context
from tests.kube.addons.test_bundled import definition
from tests.kube.addons.test_verbs import up

COVERS = (
    "sloth/operations/addons",
    "sloth/phases/addons/apply.py",
    "sloth/phases/addons/losses.py",
    "sloth/runtime/check_addon_files.py",
    "sloth/operations/health/phase_addon_drift.py",
    "sloth/operations/backup/phase_record_restored_addons.py",
    "sloth/cluster/addon_preview.py",
    "sloth/manifests/addon_source.py",
    "sloth/operations/recover/flow.py",
    "sloth/manifests/chart_files.py",
    "sloth/operations/backup/reapply_spec_after_restore.py",
    "sloth/operations/health/drift_action.py",
)


def config(name, text="one"):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"text": text}}


def secret(text):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": {"key": text}}


def namespace(**labels):
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": labels}}


def write(world, *objects, name="shop"):
    (world.directory / f"{name}.yaml").write_text("\n---\n".join(map(json.dumps, objects)))


def specify(world, *names):
    world.addons(json.dumps([{"name": name, "path": f"{name}.yaml", "namespace": "shop"} for name in names]))


@pytest.fixture
def shop(world):
    write(world, config("shop"), config("orders"))
    specify(world, "shop")
    up(world)
    return world


def test_work_on_nodes_neither_stops_for_the_loss_of_an_addon_nor_allows_it(shop, fake_client, capsys):
    write(shop, secret("default"))
    up(shop)
    theirs = fake_client.patch("secrets", "db", {"data": {"key": "dGhlaXJz"}}, "shop")["data"]
    add_nodes(shop.options, load(shop.options).spec.pools[-1].name, 1, yes=True, lose_volumes=True)
    assert "shop is left as it is" in capsys.readouterr().err
    assert fake_client.get("secrets", "db", "shop")["data"] == theirs


@pytest.fixture
def rolled_back(shop):
    write(shop, config("shop", "two"), config("orders"))
    up(shop)
    roll_back(shop.options, "shop", yes=True)
    return shop


@pytest.mark.parametrize(
    ("command", "arguments"), [(add_nodes, ("work", 1)), (remove_nodes, (["work-1"],)), (replace_nodes, (["work-1"],))]
)
def test_work_on_nodes_keeps_a_rollback_and_up_ends_it(rolled_back, fake_client, command, arguments):
    assert "shop is left as it is, because it was rolled back" in command(rolled_back.options, *arguments, yes=True).text
    assert fake_client.get("configmaps", "shop", "shop")["data"] == {"text": "one"}
    text = bring_up(rolled_back.options, yes=True).text
    assert "addon shop" in text and "rolled back" not in text
    assert fake_client.get("configmaps", "shop", "shop")["data"] == {"text": "two"}


def test_replacement_names_the_addons_that_it_changes(shop):
    write(shop, config("shop", "two"), config("orders"))
    done = replace_nodes(shop.options, ["work-1"], yes=True)
    assert "addon shop" in done.text and done.data["changed_addons"] == ["shop"]


def test_repair_keeps_a_rollback(rolled_back, fake_client):
    with run_context(rolled_back.options, load(rolled_back.options), UP) as context:
        context.run(up_phases_for_repair(context.tools, [addon.name for addon in context.loaded.spec.addons]), context.cluster())
        assert fake_client.get("configmaps", "shop", "shop")["data"] == {"text": "one"}


def test_rollback_is_forgotten_when_the_spec_agrees(rolled_back):
    write(rolled_back, config("shop"), config("orders"))
    assert "rolled back" not in add_nodes(rolled_back.options, "work", 1, yes=True).text
    assert rolled_back.state.load().rolled_back_addons == ()


def test_plan_summary_and_result_name_each_object(shop, tmp_path, capsys):
    write(shop, config("shop", "two"), config("new"))
    planned = show_plan(shop.options, summary=tmp_path / "plan.md")
    planned.show(shop.options)
    assert capsys.readouterr().out.splitlines()[1] == "- addon shop  delete ConfigMap shop/orders"
    planned.show(replace(shop.options, verbose=True))
    table = capsys.readouterr().out
    assert "1 to change, 1 to create, 1 to delete" in table
    for text in (table, (tmp_path / "plan.md").read_text()):
        assert text.index("delete ConfigMap shop/orders") < text.index("change ConfigMap shop/shop")
        assert "0 to delete" not in text
        assert "predicted" not in text
    done = bring_up(shop.options, yes=False, summary=tmp_path / "up.md")
    assert done.data["changed_addons"] == ["shop"]
    assert done.data["addons"][0]["objects"] == planned.data["addons"][0]["objects"]
    assert "shop: deleted ConfigMap shop/orders" in done.text
    assert "| delete | shop | ConfigMap | shop | orders |" in (tmp_path / "up.md").read_text()


@pytest.mark.parametrize("founded", [False, True])
@pytest.mark.parametrize("edited", [[config("shop"), secret("other")], [secret("seen")]], ids=["secret", "deletion"])
def test_saved_plan_is_refused_after_an_edit(world, tmp_path, founded, edited):
    write(world, config("shop"))
    specify(world, "shop")
    if founded:
        up(world)
    write(world, config("shop"), secret("seen"))
    saved = tmp_path / "saved.plan"
    assert "Secret" in {each["kind"] for each in show_plan(world.options, out=saved).data["addons"][0]["objects"]}
    write(world, *edited)
    with pytest.raises(StateError) as caught:
        bring_up(world.options, yes=False, plan=saved)
    assert (caught.value.code, "addon shop" in caught.value.detail) == ("plan/moved", True)
    write(world, config("shop"), secret("seen"))
    assert bring_up(world.options, yes=False, plan=saved).data["addons"]


def test_edit_while_a_saved_plan_is_applied_is_refused(shop, tmp_path, monkeypatch, fake_client):
    write(shop, config("shop", "seen"))
    show_plan(shop.options, out=tmp_path / "saved.plan")
    run = create_or_update_cluster.open_change_context
    monkeypatch.setattr(
        create_or_update_cluster,
        "open_change_context",
        lambda *words, **more: write(shop, config("shop", "late")) or run(*words, **more),
    )
    with pytest.raises(StateError, match="has changed while"):
        bring_up(shop.options, yes=False, plan=tmp_path / "saved.plan")
    assert fake_client.get("configmaps", "shop", "shop")["data"] == {"text": "one"}


def test_missing_path_is_refused_before_machines_exist(world):
    specify(world, "missing")
    with pytest.raises(ConfigError) as caught:
        up(world)
    assert (caught.value.code, list(world.machines.survey())) == ("addons/no-path", [])


def test_empty_source_deletes_nothing(shop, fake_client):
    (shop.directory / "shop.yaml").write_text("# the export failed\n---\n")
    with pytest.raises(ConfigError) as caught:
        up(shop)
    assert caught.value.code == "addons/empty"
    assert len(fake_client.list("configmaps", "shop")) == 2


def test_drift_names_objects_and_goes_on_after_an_unreadable_addon(shop, fake_client):
    assert show_drift(shop.options).exit == 0
    fake_client.delete("configmaps", "orders", "shop")
    specify(shop, "missing", "shop")
    found = [(each["what"], each["unread"]) for each in show_drift(shop.options).data["drift"] if each["layer"] == "addons"]
    assert found == [("missing was not compared", True), ("shop: create ConfigMap shop/orders", False)]


def finish_restore(world):
    with run_context(world.options, load(world.options), RESTORE) as context:
        context.run([FinishRestore()], context.cluster())
        return _compare_addons(context)


def test_restore_leaves_the_objects_of_the_backup_until_up(shop, fake_client):
    write(shop, config("blog"), name="blog")
    specify(shop, "shop", "blog")
    up(shop)
    assert finish_restore(shop) == [] and shop.state.load().rolled_back_addons == ()
    # The spec and the record of an export that is older than the backup.
    specify(shop, "shop")
    write(shop, config("shop", "older"))
    shop.state.save(replace(shop.state.load(), addons={"shop": "folder"}, specified_addons=("shop",)))
    assert [line.split()[1] for line in finish_restore(shop)] == ["shop", "blog"]
    add_nodes(shop.options, "work", 1, yes=True)
    assert [fake_client.get("configmaps", name, "shop")["data"] for name in ("shop", "orders")] == [{"text": "one"}] * 2
    (planned,) = show_plan(shop.options).data["addons"]
    assert {each["name"]: each["action"] for each in planned["objects"]} == {"shop": "change", "orders": "delete"}
    (shop.directory / "shop.yaml").unlink()
    assert "were not compared" in finish_restore(shop)[0]


def test_value_of_a_secret_is_hidden_in_other_objects(shop):
    write(shop, secret("first-word"), config("url", "db://first-word"))
    up(shop)
    for now in ([secret("first-word"), config("url", "pg://first-word")], [secret("other-word"), config("url", "none")]):
        write(shop, *now)
        assert "-word" not in json.dumps(plan_addons(shop.options, ()).data)


def test_repair_is_announced_once_and_is_no_state_to_roll_back_to(shop, fake_client, capsys):
    write(shop, config("shop", "two"))
    up(shop)
    fake_client.apply(config("shop", "by hand"), "shop", manager="kubectl", force=True)
    capsys.readouterr()
    up(shop)
    assert capsys.readouterr().err.count("others changed these fields") == 1
    roll_back(shop.options, "shop", yes=True)
    assert fake_client.get("configmaps", "shop", "shop")["data"] == {"text": "one"}


def test_plan_creates_a_shared_namespace_once_and_names_it_with_each_object(world, capsys):
    up(world)
    for name in ("shop", "blog"):
        write(world, config(name), name=name)
    specify(world, "shop", "blog")
    plan_addons(world.options, ()).show(world.options)
    text = capsys.readouterr().out
    assert (text.count("create Namespace shop"), "blog: create ConfigMap shop/blog" in text) == (1, True)


def test_missing_chart_has_a_hint_that_works(tmp_path):
    with pytest.raises(SlothError) as caught:
        read_chart(tmp_path / "nope")
    assert (caught.value.detail, caught.value.hint) == ("not found", f"ls -l {tmp_path}")


def test_history_outlives_the_passphrase(shop, fake_client, monkeypatch):
    for text in ("one", "two"):
        write(shop, secret(text))
        up(shop)
    monkeypatch.setattr(
        "sloth.manifests.encrypt_history_secrets.KeySeal.open", lambda *_: pytest.fail("the user's key was needed")
    )
    roll_back(shop.options, "shop", yes=True)
    assert plan_addons(shop.options, ()).data["changes"][0]["action"] == "change"


def test_shared_namespace_keeps_the_labels_of_all(world, fake_client, capsys):
    fake_client.apply(namespace(tenant="shop", level="restricted"))
    write(world, namespace(team="web", level="privileged"), config("web"), name="web")
    write(world, namespace(backup="daily"), config("db"), name="db")
    write(world, config("cache"), name="cache")
    specify(world, "cache", "web", "db")
    up(world)
    labels = fake_client.get("namespaces", "shop")["metadata"]["labels"]
    labels.pop("kubernetes.io/metadata.name", None)
    assert labels == {"tenant": "shop", "level": "restricted", "team": "web", "backup": "daily"}
    assert "keeps their level" in capsys.readouterr().err
    assert show_plan(world.options, exit_code=True).exit == 0


def test_own_namespace_gets_its_labels_after_another_addon_created_it(world, fake_client):
    write(world, config("cache"), name="cache")
    write(world, namespace(level="restricted"), name="web")
    specify(world, "cache", "web")
    up(world)
    assert fake_client.get("namespaces", "shop")["metadata"]["labels"]["level"] == "restricted"
    assert up(world)["changed_addons"] == []


def test_addon_uses_the_kinds_of_an_earlier_one(shop, fake_client):
    write(shop, definition("db.test", "v1", "Database", True), name="operator")
    write(shop, {"apiVersion": "db.test/v1", "kind": "Database", "metadata": {"name": "orders"}}, name="db")
    specify(shop, "db", "operator")
    with pytest.raises(SlothError) as caught:
        up(shop)
    assert "before `db`" in caught.value.hint
    specify(shop, "operator", "db")
    assert [each["name"] for each in show_plan(shop.options).data["addons"][1]["objects"]] == ["orders"]
    up(shop)
    assert fake_client.list("databases.db.test", "shop")


def test_expired_job_runs_again_only_when_it_changes(shop, fake_client, monkeypatch):
    def job(image):
        pod = {"restartPolicy": "Never", "containers": [{"name": "c", "image": image}]}
        spec = {"ttlSecondsAfterFinished": 0, "template": {"spec": pod}}
        return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}, "spec": spec}

    monkeypatch.setattr("sloth.addon_manager.installer.await_object", lambda *_, **__: None)  # no controller runs here
    write(shop, job("one"))
    up(shop)
    fake_client.delete("jobs", "migrate", "shop")
    for more in ([], [config("new")], [config("new", "two")]):
        write(shop, job("one"), *more)
        up(shop)
        assert fake_client.list("jobs", "shop") == []
    write(shop, job("two"))
    up(shop)
    assert fake_client.list("jobs", "shop")


def test_hooks_in_plain_manifests_are_created_or_named(shop, fake_client, capsys):
    events = ("pre-install", "pre-delete")
    write(shop, *({**config(x), "metadata": {"name": x, "annotations": {"helm.sh/hook": x}}} for x in events))
    up(shop)
    assert [each["metadata"]["name"] for each in fake_client.list("configmaps", "shop")] == ["pre-install"]
    assert "ConfigMap pre-delete is left out" in capsys.readouterr().err

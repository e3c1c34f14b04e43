"""Where the backups, the record and the cluster disagree, a claim keeps its newest data, and sloth says what it did."""

import os
import shutil
import time
from dataclasses import replace

import pytest

from sloth.backup.state_entries import get_unfinished_restore
from sloth.cluster.volume_restore.create_local_pv_and_pvc import derive_volume_name
from sloth.errors import Interrupted, StateError
from sloth.kube import Client
from tests.search.volumes import test_cases
from tests.search.volumes.machine import hint_in, kill_at
from tests.search.volumes.test_cases import refused

COVERS = (
    "sloth/cluster/volume_restore",
    "sloth/operations/backup/keep_moved_pvcs_on_restore.py",
    "sloth/operations/backup/pvc_directory_search.py",
    "sloth/operations/backup/restore_volumes.py",
    "sloth/operations/volumes",
    "sloth/backup/track_pending_volume_restores.py",
)

pytestmark = pytest.mark.needs("openssl")
shop = test_cases.shop
BACK_UP = "backup create --volumes"
REMOVE = "nodes remove work-2 --allow-data-loss --yes"


def set_ready(shop, name, status):
    shop.api.patch("nodes", name, {"status": {"conditions": [{"type": "Ready", "status": status}]}}, subresource="status")


def test_backups_that_cannot_be_read_lead_to_no_empty_volume(shop, monkeypatch):
    def time_out(_place):
        raise StateError("state/unreachable", "the place timed out", hint="sloth backup list")

    shop.run(BACK_UP)
    with monkeypatch.context() as patch:
        patch.setattr("sloth.backup.storage.DirectoryLocation.sizes", time_out)
        shop.break_kubelet("work-2")
        output = shop.run(REMOVE).output
        assert "volumes reset" not in output
        assert "the place timed out" in refused(shop, "volumes reset default/orders", "volumes/would-be-lost")
    assert shop.run(hint_in(output)).exit_code == 0 and shop.read("orders") == shop.files


def test_backups_that_only_another_machine_has_lead_to_no_empty_volume(shop):
    shop.run(BACK_UP)
    shop.world.spec.write_text(shop.world.spec.read_text().replace(str(shop.place), str(shop.home / "other")))
    (shop.home / "other").mkdir()
    shutil.rmtree(shop.folder)
    assert str(shop.place) in refused(shop, "volumes reset default/orders", "volumes/would-be-lost")
    assert shop.run("volumes reset default/orders --allow-data-loss").exit_code == 0


def test_restore_fills_the_folder_that_a_claim_has_moved_to_since_its_last_copy(shop):
    spec = shop.world.spec.read_text()
    shop.run(BACK_UP)
    shop.api.cordon("cp-1")
    shop.run(REMOVE)
    shop.run("backup create --no-volumes")
    shop.run("down --yes")
    shop.world.spec.write_text(spec)
    output = shop.run("backup restore --yes").output
    assert shop.claims()["orders"][0] == "work-1" and shop.read("orders") == shop.files
    assert "default/orders on work-2: data of" not in output


@pytest.mark.parametrize("returns", [True, False])
def test_move_that_has_not_begun_is_finished_only_while_its_node_is_away(shop, monkeypatch, returns):
    def end(*_, **__):
        raise Interrupted("run/interrupted", "killed", hint="sloth up")

    shop.run(BACK_UP)
    later = shop.write("orders")
    shop.world.refused.add("work-2")
    set_ready(shop, "work-2", "Unknown")
    with monkeypatch.context() as patch:
        patch.setattr(Client, "delete", end)
        assert shop.run("volumes restore default/orders --yes").exit_code == 130
    if returns:
        shop.world.refused.clear()
        set_ready(shop, "work-2", "True")
    shop.run("up --yes")
    assert shop.read("orders") == ({*shop.files, later} if returns else shop.files)
    volume = shop.api.get("pv", shop.api.get("pvc", "orders")["spec"]["volumeName"])
    assert volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete"
    assert "lost_volumes" not in shop.world.state.load().backup


def test_claim_that_is_named_by_its_volume_goes_where_its_pod_can_run(shop):
    shop.run(BACK_UP)
    shop.storage.pod("db", "orders", "work-2")
    shop.api.patch("pods", "db", {"spec": {"nodeSelector": {"kubernetes.io/hostname": "cp-1"}}})
    shop.api.patch("nodes", "cp-1", {"spec": {"taints": [{"key": "busy", "effect": "NoSchedule"}]}})
    shop.api.patch("pods", "db", {"spec": {"tolerations": [{"operator": "Exists"}]}})
    shop.world.machines.delete(["work-2"])
    [row] = shop.ask(f"volumes restore {shop.api.get('pvc', 'orders')['spec']['volumeName']} --yes")["volumes"]
    assert (row["claim"], row["bound"], row["nodes"]) == ("default/orders", True, ["cp-1"])


def test_author_of_a_claim_cannot_choose_its_folder(shop):
    shop.provision("photos", "work-2")
    shop.write("photos")
    shop.run(BACK_UP)
    shop.api.delete("pv", shop.api.get("pvc", "photos")["spec"]["volumeName"])
    spec = {"volumeName": shop.folder.name, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    shop.api.patch("pvc", "photos", {"spec": spec})
    shop.run("volumes restore default/photos --yes")
    assert shop.read("orders") == shop.files


def test_question_names_the_copy_that_is_restored_although_a_clock_was_wrong(shop):
    clock, shop._clock = shop._clock, iter([int(time.time()) + 400 * 86400])
    ahead = shop.ask(BACK_UP)["name"]
    shop._clock = clock
    later = shop.write("orders")
    newest = shop.ask(BACK_UP)["name"]
    shop.break_kubelet("work-2")
    output = shop.run(REMOVE).output
    assert newest in output and ahead not in output and shop.read("orders") == {*shop.files, later}


def move_claim(shop):
    shop.api.cordon("cp-1")
    shop.run(REMOVE)


def move_claim_from_node_that_returns(shop):
    shop.world.refused.add("work-2")
    set_ready(shop, "work-2", "Unknown")
    shop.run("volumes restore default/orders --yes")
    shop.world.refused.clear()
    set_ready(shop, "work-2", "True")


def delete_claim(shop):
    shop.api.delete("pv", shop.api.get("pvc", "orders")["spec"]["volumeName"])
    shop.api.delete("pvc", "orders")
    shutil.rmtree(shop.folder)


def restore_deleted_claim(shop):
    delete_claim(shop)
    shop.run("volumes restore default/orders --yes")


@pytest.mark.parametrize(
    ("change", "moment"),
    [
        (move_claim, None),
        (move_claim_from_node_that_returns, None),
        (move_claim_from_node_that_returns, "record that the data is restored"),
        (restore_deleted_claim, None),
    ],
)
def test_restore_from_before_a_change_keeps_the_live_folder(shop, change, moment):
    name = shop.ask(BACK_UP)["name"]
    change(shop)
    later, home = shop.write("orders"), shop.claims()["orders"]
    if moment:
        shop.run(f"backup restore {name} --yes", kill_at(moment))
        assert shop.killed and shop.claims()["orders"] != home
    folders, at_rejoin = shop.folders(), []

    def watch(title):
        if "revive" in title:
            at_rejoin.append(shop.claims()["orders"])

    done = shop.run(f"backup restore {name} --yes", watch)
    assert done.exit_code == 0 and "PVC default/orders keeps its data" in done.output and "goes back" not in done.output
    assert shop.read("orders") == {*shop.files, later} and shop.folders() == folders and set(at_rejoin) == {home}
    assert not {"lost_volumes", "before_restore"} & set(shop.world.state.load().backup)


def test_restore_fills_the_earlier_folder_if_the_live_one_is_lost(shop):
    name = shop.ask(BACK_UP)["name"]
    restore_deleted_claim(shop)
    node, folder = shop.claims()["orders"]
    shutil.rmtree(shop.disk(node) / "volumes" / folder)
    shop.run(f"backup restore {name} --yes", kill_at("revive"))
    assert shop.killed and shop.read("orders") == shop.files


def move_from(shop, node):
    """Move the claim off a node that is away for the time, and write to it."""
    shop.world.refused.add(node)
    set_ready(shop, node, "Unknown")
    shop.run("volumes restore default/orders --yes")
    shop.world.refused.clear()
    set_ready(shop, node, "True")
    assert shop.claims()["orders"][0] != node
    shop.write("orders")


def move_twice(shop):
    shop.api.cordon("cp-1")
    move_from(shop, "work-2")
    move_from(shop, "work-1")


def restore_deleted_claim_and_move_it(shop):
    shop.api.cordon("cp-1")
    restore_deleted_claim(shop)
    move_from(shop, "work-2")


@pytest.mark.parametrize("change", [move_claim, move_twice, restore_deleted_claim, restore_deleted_claim_and_move_it])
def test_restore_finds_the_live_folder_without_the_api(shop, change):
    name = shop.ask(BACK_UP)["name"]
    change(shop)
    shop.write("orders")
    home, files = shop.claims()["orders"], shop.read("orders")
    shop.world.machines.delete(["cp-1"])
    done = shop.run(f"backup restore {name} --yes")
    assert "Kubernetes is unreachable: a PVC" in done.stderr and "Kubernetes is unreachable" not in done.stdout
    assert (shop.claims()["orders"], shop.read("orders")) == (home, files)


def write_to_former_folder(shop):
    move_from(shop, "work-2")
    (shop.disk("work-2") / "volumes" / shop.folder.name / "late").write_text("late")


def move_to_silent_node(shop):
    move_claim(shop)
    shop.world.refused.add("work-1")


def restore_under_unknown_name(shop):
    restore_deleted_claim(shop)
    node, folder = shop.claims()["orders"]
    (shop.disk(node) / "volumes" / folder).rename(
        shop.disk(node) / "volumes" / derive_volume_name("default/orders", "a pruned copy")
    )


def adopt_what_was_set_aside(shop):
    shop.write("orders")
    shop.run("volumes restore default/orders --yes")
    [aside] = shop.disk("work-2").glob("volumes/*.before-*")
    shutil.rmtree(shop.disk("work-2") / "volumes" / shop.folder.name)
    shop.api.delete("pv", shop.api.get("pvc", "orders")["spec"]["volumeName"])
    shop.api.delete("pvc", "orders")
    assert shop.run(f"volumes adopt work-2:{shop.root / aside.name} default/orders").exit_code == 0
    shop.forget_marks()


@pytest.mark.parametrize(
    "change", [write_to_former_folder, move_to_silent_node, restore_under_unknown_name, adopt_what_was_set_aside]
)
def test_restore_without_the_api_refuses_to_guess(shop, change):
    name = shop.ask(BACK_UP)["name"]
    shop.api.cordon("cp-1")
    change(shop)
    shop.world.machines.delete(["cp-1"])
    folders = shop.folders()
    assert "PVC default/orders" in refused(shop, f"backup restore {name} --yes", "backup/unknown-folder")
    assert shop.folders() == folders and not get_unfinished_restore(shop.world.state.load())
    assert "may get older data" in shop.run(f"backup restore {name} --allow-data-loss").output
    assert shop.has_api() and folders.items() <= shop.folders().items()


def test_restore_without_the_api_prefers_the_copy_to_a_folder_from_before_it(shop):
    shop.run(BACK_UP)
    shop.api.cordon("cp-1")
    move_from(shop, "work-2")
    former = shop.disk("work-2") / "volumes" / shop.folder.name
    for path in (former, *former.iterdir()):
        os.utime(path, (1, 1))
    name, files = shop.ask(BACK_UP)["name"], shop.read("orders")
    shop.world.machines.delete(["cp-1", "work-1"])
    assert shop.run(f"backup restore {name} --yes").exit_code == 0 and shop.read("orders") == files


def test_restore_announces_that_it_leaves_a_volume_that_began_empty(shop):
    name = shop.ask(BACK_UP)["name"]
    plain = shop.ask("backup create --no-volumes")["name"]
    delete_claim(shop)
    shop.provision("orders", "work-1")
    shop.write("orders")
    folder = shop.claims()["orders"][1]
    for backup in (name, plain):
        assert "goes back to the earlier one's data" in shop.run(f"backup restore {backup} --dry-run").output
    assert f"{folder} default/orders-newer" in shop.run(f"backup restore {name} --yes").output
    assert shop.read("orders") == shop.files


def test_copy_of_an_earlier_claim_of_that_name_is_called_so(shop):
    shop.run(BACK_UP)
    shop.break_kubelet("work-2")
    assert "earlier PVC" not in shop.run(f"{REMOVE} --dry-run").output
    delete_claim(shop)
    shop.provision("orders", "work-2")
    assert "the earlier PVC of that name" in shop.run("nodes remove work-2 --allow-data-loss --dry-run").output
    [result] = shop.ask(REMOVE)["claims"]
    assert "the earlier PVC of that name" in result["notes"][0]


def test_outdated_import_names_the_claims_of_the_nodes_that_it_lacks(shop):
    shop.run(BACK_UP)
    shop.world.state.save(replace(shop.world.state.load().without_node("work-2"), imported_at=1))
    for line in ("backup restore --dry-run", "down --dry-run", "down --yes", "down --force --dry-run"):
        output = shop.run(line).output
        assert "lacks work-2" in output and "PVC default/orders on work-2" in output, line
    assert shop.read("orders") == shop.files

"""Every way to lose a node ends with the claim's newest good copy, and no hint leads to an empty volume."""

import re
import shutil

import pytest

from sloth.errors import KubernetesError
from tests.search.volumes import test_cases
from tests.search.volumes.machine import hint_in, kill_at
from tests.search.volumes.test_cases import refused

COVERS = (
    "sloth/cluster/volume_restore",
    "sloth/cluster/lost_volumes.py",
    "sloth/phases/volumes/migration",
    "sloth/phases/volumes/exchange.py",
    "sloth/phases/restart_pods_using_pvc.py",
    "sloth/operations/backup/restore_volumes.py",
    "sloth/operations/volumes/restore.py",
)

pytestmark = pytest.mark.needs("openssl")
shop = test_cases.shop
BACK_UP = "backup create"


def judge_volumes(shop):
    return [row for row in shop.ask("health")["findings"] if row["area"] == "volumes"]


def spoil(shop, backup):
    """Keep the size, so that the damage shows only when the copy is opened."""
    file = shop.place / backup["volumes"][0]["file"]
    file.write_bytes(file.read_bytes()[:-40] + b"x" * 40)


def test_hints_lead_from_a_dead_node_to_its_data(shop):
    name = shop.ask(BACK_UP)["name"]
    shop.world.refused.add("work-2")
    assert " sloth recover\n" in shop.run("status").output
    output = shop.run("recover").output
    assert re.search(rf"PVC default/orders: backup {name} contains its data, \d+ \w+ old", output)
    assert name in refused(shop, "up --replace work-2 --yes", "volumes/would-be-lost")
    [line] = re.findall(r"gone for good: sloth (.+)", output)

    def revive(title):  # the successor answers
        if "made work" in title:
            shop.world.refused.clear()

    assert hint_in(shop.run(f"{line} --yes", revive).output) == "health"
    assert shop.read("orders") == shop.files
    assert [row["severity"] for row in judge_volumes(shop)] == ["healthy"]


def test_plan_names_the_copy_of_a_claim_that_is_lost(shop):
    name = shop.ask(BACK_UP)["name"]
    shop.world.spec.write_text(shop.world.spec.read_text().replace("count: 2", "count: 1"))
    shop.break_kubelet("work-2")
    assert f"PVC default/orders: backup {name} contains its data" in shop.run("plan").output


@pytest.mark.parametrize("moment", ["deleted work", "unpack /", "in place"])
def test_up_finishes_the_restore_of_a_killed_removal(shop, moment):
    shop.run(BACK_UP)
    uid = shop.api.get("pvc", "orders")["metadata"]["uid"]
    shop.break_kubelet("work-2")
    shop.run("nodes remove work-2 --allow-data-loss --yes", kill_at(moment))
    assert shop.killed and shop.read("orders") is None
    assert shop.run("up --yes --allow-data-loss").exit_code == 0
    assert shop.read("orders") == shop.files and shop.api.get("pvc", "orders")["metadata"]["uid"] == uid
    assert "lost_volumes" not in shop.world.state.load().backup


def test_restored_database_that_does_not_start_fails_the_run_and_is_checked_again(shop, monkeypatch):
    error = KubernetesError("volumes/database-not-ready", "orders does not accept connections", hint="sloth health")
    monkeypatch.setattr("sloth.cluster.volume_restore.finish_database_restores.finish_database_restores", lambda *_: [error])
    shop.run(BACK_UP)
    shop.break_kubelet("work-2")
    shop.world.spec.write_text(
        f"{shop.world.spec.read_text()}  addons: [{{name: orders, use: postgres, namespace: default, enabled: false}}]\n"
    )
    done = shop.run("nodes remove work-2 --allow-data-loss --yes")
    assert (done.exit_code, shop.read("orders")) == (4, shop.files) and error.summary in done.output
    assert shop.world.state.load().unproven_addons == ("orders",)


def test_claim_that_fits_no_node_waits_and_is_never_reset(shop):
    shop.run(BACK_UP)
    for name in ("cp-1", "work-1"):
        shop.api.cordon(name)
    done = shop.run("nodes remove work-2 --allow-data-loss --yes")
    output = done.output
    assert done.exit_code == 4 and "work-1: it is cordoned" in output and "volumes reset" not in output
    assert hint_in(refused(shop, "volumes reset default/orders", "volumes/would-be-lost")) == hint_in(output)
    shop.api.uncordon("work-1")
    assert shop.run(hint_in(output)).exit_code == 0 and shop.read("orders") == shop.files


def start_on_new_volume(shop):
    """Return the backup that has the earlier data. A newer one has what the application has written since."""
    name = shop.ask(BACK_UP)["name"]
    shutil.rmtree(shop.folder)
    shop.run("volumes reset default/orders --allow-data-loss")
    shop.provision("orders", "work-1")
    shop.write("orders")
    shop.run(BACK_UP)
    return name


def test_emptied_claim_is_a_warning_until_its_data_is_back_and_a_lost_node_does_not_undo_that(shop):
    files = shop.files
    name = start_on_new_volume(shop)
    shop.run("volumes restore default/orders --yes")  # the newest copy is from after the loss
    [finding] = judge_volumes(shop)
    assert (finding["code"], finding["hint"]) == ("volume-emptied", f"sloth volumes restore default/orders --backup {name}")
    assert f"next: {finding['hint']}" in shop.run("volumes list").output
    assert hint_in(shop.run(f"{finding['hint'].removeprefix('sloth ')} --yes").output) == BACK_UP
    assert "none is lost" in str(judge_volumes(shop))
    shop.break_kubelet("work-1")
    output = shop.run("nodes remove work-1 --allow-data-loss --yes").output
    assert shop.read("orders") == files and "is passed over" in output and "was created again" not in output


def test_accepted_loss_ends_the_warning_but_not_that_of_a_later_loss(shop):
    name = start_on_new_volume(shop)
    [finding] = judge_volumes(shop)
    [(volume, key)] = re.findall(
        rf"meant: sloth kube annotate persistentvolume (\S+) (\S+)={name} --overwrite$", finding["summary"]
    )
    shop.api.patch("pv", volume, {"metadata": {"annotations": {key: name}}})
    assert "none is lost" in str(judge_volumes(shop))
    later = shop.ask(BACK_UP)["name"]
    for file in (shop.disk("work-1") / "volumes" / shop.claims()["orders"][1]).iterdir():
        file.unlink()
    for _ in range(2):
        shop.run(BACK_UP)
    assert [row["hint"] for row in judge_volumes(shop)] == [f"sloth volumes restore default/orders --backup {later}"]


def test_restore_takes_the_newest_good_copy_up_to_its_backup_to_a_node_that_exists(shop):
    good = shop.ask(BACK_UP)
    shop.write("orders")
    damaged = shop.ask(BACK_UP)
    spoil(shop, damaged)
    plain = shop.ask("backup create --no-volumes")["name"]
    shop.write("orders")
    shop.run(BACK_UP)
    shop.run("down --yes")
    shop.world.spec.write_text(shop.world.spec.read_text().replace("name: work", "name: other"))
    done = shop.run(f"backup restore {plain} --yes")
    assert done.exit_code == 0 and f"{damaged['name']} is damaged" in done.output and f"from {good['name']}" in done.output
    assert shop.claims()["orders"][0] != "work-2" and shop.read("orders") == shop.files


def test_restore_moves_the_claim_of_a_silent_node_only_if_the_spec_has_dropped_it(shop):
    name = shop.ask(BACK_UP)["name"]
    shop.world.refused.add("work-2")
    shop.run(f"backup restore {name} --yes")
    assert shop.claims()["orders"][0] == "work-2"
    shop.world.spec.write_text(shop.world.spec.read_text().replace("name: work", "name: other"))
    shop.run(f"backup restore {name} --yes")
    assert shop.claims()["orders"][0] != "work-2" and shop.read("orders") == shop.files

"""Data stays findable when a second thing goes wrong: a node stops, a run is killed, a folder is emptied."""

import shutil
import time
from itertools import count
from types import SimpleNamespace

import pytest

from tests.cli.volumes.conftest import HOSTNAME
from tests.search.volumes import test_cases
from tests.search.volumes.machine import kill_at
from tests.search.volumes.test_cases import REPLACE, refused

COVERS = (
    "sloth/cluster/volume_restore",
    "sloth/operations/volumes",
    "sloth/phases/volumes/exchange.py",
    "sloth/phases/volumes/views.py",
    "sloth/model/volume_data_location.py",
    "sloth/backup/remember_node_disk_facts.py",
    "sloth/backup/list_folders.sh",
    "sloth/cluster/back_up_replaced_node_volumes.py",
)

pytestmark = pytest.mark.needs("openssl")
shop = test_cases.shop
BACK_UP = "backup create --volumes"
RESTORE = "volumes restore default/orders --yes"


def test_data_that_was_set_aside_behind_a_link_is_guarded_on_stopped_machines(shop, monkeypatch):
    shop.folder.symlink_to(shop.folder.rename(shop.disk("work-2") / "large"))
    shop.run(BACK_UP)
    later = shop.write("orders")
    shop.run(RESTORE)
    shop.api.delete("pv", shop.api.get("pvc", "orders")["spec"]["volumeName"])
    shutil.rmtree(shop.folder)
    shop.world.machines.stop("work-2")
    assert ".before-" in refused(shop, "nodes remove work-2 --yes", "volumes/would-be-lost")
    shop.run("up --yes")
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=0))
    assert "the volume backups may need" in shop.run(REPLACE).output
    assert list(shop.folders().values()) == [{*shop.files, later}]
    shop.world.write(workers=1)
    shop.world.machines.stop("cp-1")
    assert ".before-" in refused(shop, "up --yes", "volumes/would-be-lost")
    assert ".before-" in shop.run("up --yes --allow-data-loss").output


def test_resumed_restore_names_a_volume_that_a_pod_has_initialized_again(shop):
    name = shop.ask("backup create --no-volumes")["name"]
    shop.world.machines.delete(["cp-1", "work-2"])
    assert shop.run("backup restore --yes", kill_at("join")).exit_code
    (shop.disk("work-2") / "volumes" / shop.folder.name).mkdir(parents=True)
    shop.write("orders")
    assert [row["claim"] for row in shop.ask("backup restore --yes")["without_data"]] == ["default/orders"]
    assert shop.ask(f"backup restore {name} --yes")["without_data"] == []


def test_restore_names_a_workload_that_another_backup_had_stopped(shop):
    meta = {"name": "db", "labels": {"sloth.dev/backup-replicas": "3"}}
    shop.api.create({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta, "spec": {"replicas": 0}})
    shop.run("backup create --no-volumes")
    output = shop.run("backup restore --yes").output
    assert "sloth kube scale deployment/db --namespace default --replicas 3" in output and "cannot tell" not in output


def test_claim_of_a_removed_node_comes_back_and_not_from_a_misdated_backup(shop):
    clock, shop._clock = shop._clock, count(int(time.time()) + 10**6)
    shop.run(BACK_UP)
    shop._clock = clock
    later = shop.write("orders")
    shop.run(BACK_UP)
    shop.break_kubelet("work-2")
    shop.run("nodes remove work-2 --allow-data-loss --yes")
    assert shop.read("orders") == {*shop.files, later}


def test_interrupted_replacement_opens_the_way_to_the_machines_itself(shop):
    shop.run(REPLACE, kill_at("dismiss"))
    shop.world.machines.stop("cp-1")
    refused(shop, REPLACE.removesuffix(" --yes"), "usage/no-terminal")
    assert shop.run(REPLACE).exit_code == 0 and shop.read("orders") == shop.files


def test_copy_of_an_emptied_volume_does_not_displace_its_data(shop):
    shop.api.patch("nodes", "work-1", {"metadata": {"labels": {HOSTNAME: "work-2"}}})  # nor may a wrong label hide it
    full = shop.ask(BACK_UP)["name"]
    shutil.rmtree(shop.folder)
    (shop.folder / "lost+found").mkdir(parents=True)
    assert shop.ask("volumes list")["volumes"][0]["state"] == "empty"
    shop.run(BACK_UP)
    assert shop.ask("backup prune --yes")["last_copies"] == {full: ["default/orders"]}
    assert f"--backup {full}" in refused(shop, RESTORE.removesuffix(" --yes"), "usage/no-terminal")
    assert f"--backup {full}" in shop.run("backup restore --yes").output
    assert shop.ask("backup prune --dry-run --forget default/orders")["deleted"][0] == full

"""Without the API, a restore finds each folder that sloth has given a claim, or says beforehand that it cannot."""

import time
from itertools import count

import pytest

from tests.search.volumes import test_cases
from tests.search.volumes.machine import kill_at
from tests.search.volumes.test_cases import refused
from tests.search.volumes.test_doubts import BACK_UP, delete_claim, move_from

COVERS = (
    "sloth/phases/volumes/migration/record_pvc_directories.py",
    "sloth/operations/backup/pvc_directory_search.py",
    "sloth/operations/backup/keep_moved_pvcs_on_restore.py",
)

pytestmark = pytest.mark.needs("openssl")
shop = test_cases.shop


def abandon(shop, claim):
    """Delete a claim and its volume, and return the folder that stays."""
    node, folder = shop.claims()[claim]
    shop.api.delete("pv", shop.api.get("pvc", claim)["spec"]["volumeName"])
    shop.api.delete("pvc", claim)
    return f"{node}:{shop.root / folder}"


def add_photos(shop):
    shop.provision("photos", "work-1")
    shop.write("photos")


def adopt_photos(shop):
    assert shop.run(f"volumes adopt {abandon(shop, 'photos')} default/orders").exit_code == 0
    shop.write("orders")


def adopt(shop):
    delete_claim(shop)
    add_photos(shop)
    adopt_photos(shop)


def adopt_beside_former_folder(shop):
    abandon(shop, "orders")
    add_photos(shop)
    adopt_photos(shop)


def adopt_and_lose_laptop(shop):
    export = shop.export()
    adopt(shop)
    assert shop.take_new_laptop(export).exit_code == 0


def adopt_and_move(shop):
    adopt(shop)
    shop.api.cordon("cp-1")
    move_from(shop, "work-1")


def adopt_and_replace_node(shop):
    adopt(shop)
    assert shop.run("nodes replace work-1 --keep-volumes --yes").exit_code == 0


def fill_new_volume(shop):
    delete_claim(shop)
    shop.provision("orders", "work-1")
    assert shop.run("volumes restore default/orders --yes").exit_code == 0


def adopt_and_go_back(shop):
    """The claim leaves the adopted folder for an empty one, and a restore takes it back to its first."""
    adopt_beside_former_folder(shop)
    abandon(shop, "orders")
    shop.provision("orders", "work-1")
    assert shop.run("backup restore --yes").exit_code == 0


def check_restore_keeps_folder(shop, name):
    shop.write("orders")
    home, files = shop.claims()["orders"], shop.read("orders")
    shop.world.machines.delete(["cp-1"])
    done = shop.run(f"backup restore {name} --yes")
    assert (done.exit_code, shop.claims()["orders"], shop.read("orders")) == (0, home, files), done.output


@pytest.mark.parametrize(
    "change", [adopt_beside_former_folder, adopt_and_lose_laptop, adopt_and_move, adopt_and_replace_node, fill_new_volume]
)
def test_claim_keeps_the_folder_that_sloth_gave_it(shop, change):
    name = shop.ask(BACK_UP)["name"]
    change(shop)
    check_restore_keeps_folder(shop, name)


@pytest.mark.parametrize("change", [adopt, adopt_and_go_back])
def test_claim_without_a_copy_keeps_its_folder(shop, change):
    name = shop.ask("backup create --no-volumes")["name"]
    change(shop)
    check_restore_keeps_folder(shop, name)


def test_mark_from_before_the_backup_does_not_count(shop):
    adopt(shop)
    abandon(shop, "orders")
    shop.provision("orders", "work-2")
    shop._clock = count(int(time.time()) + 1)
    check_restore_keeps_folder(shop, shop.ask("backup create --no-volumes")["name"])


def test_unmarked_folder_stops_the_restore_until_it_is_ruled_out(shop):
    name = shop.ask(BACK_UP)["name"]
    adopt(shop)
    shop.forget_marks()
    shop.world.machines.delete(["cp-1"])
    folder = shop.disk("work-1") / "volumes" / shop.claims()["orders"][1]
    assert folder.name in refused(shop, f"backup restore {name} --yes", "backup/unknown-folder")
    folder.rename(f"{folder}.old")
    assert shop.run(f"backup restore {name} --yes").exit_code == 0 and shop.read("orders") == shop.files


@pytest.mark.parametrize("lost", [["cp-1"], ["cp-1", "work-2"]])
def test_unmarked_folder_is_named_first_if_nothing_points_to_it(shop, lost):
    name = shop.ask(BACK_UP)["name"]
    adopt_beside_former_folder(shop)
    shop.forget_marks()
    shop.world.machines.delete(lost)
    folder = shop.root / shop.claims()["orders"][1]
    output = shop.run(f"backup restore {name} --yes", kill_at("unpack")).output
    assert shop.killed and f"cannot tell which PVCs use {folder} on work-1" in output


def test_folder_that_goes_back_to_another_claim_is_announced(shop):
    add_photos(shop)
    name = shop.ask(BACK_UP)["name"]
    delete_claim(shop)
    adopt_photos(shop)
    setback = "goes back to PVC default/photos"
    assert setback in shop.run(f"backup restore {name} --dry-run").output
    shop.world.machines.delete(["cp-1"])
    assert setback in refused(shop, f"backup restore {name} --yes", "backup/unknown-folder")
    assert "that is in PVC default/photos" in shop.run(f"backup restore {name} --yes --allow-data-loss").output
    assert shop.read("orders") == shop.files

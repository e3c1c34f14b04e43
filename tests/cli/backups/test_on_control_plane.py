"""Without `backup.to`, a cluster that is not local keeps its scheduled backups on the control plane."""

import json
import os
from dataclasses import replace

import pytest

from sloth.backup.control_plane_storage import STORED, build_listing_command
from sloth.backup.read_newest_for_status import read_recent_backups
from sloth.backup.remove_systemd_timer import OWN, UNITS
from sloth.backup.scripts import render_local_storage_script
from sloth.config.load import load
from tests.cli.backups.conftest import SERVER_UNIT

COVERS = (
    "sloth/backup/control_plane_storage.py",
    "sloth/backup/on_control_plane.sh",
    "sloth/backup/sloth-backup-room.service",
    "sloth/runtime/open_backup_location.py",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq")
TIMER = f"{UNITS}/sloth-backup.timer"
DISK = 1_000_000  # KiB


def set_disk(shop, free, total=DISK):
    """Give cp-1 a disk with `free` KiB for its stored backups."""
    stored = shop.localize("cp-1", STORED)
    answer = f"echo; echo disk {total} 0 $(({free} - $(du -sk {stored} | cut -f1)))"
    shop.add_program("df", f'[ "$2" = {stored} ] || exec /bin/df "$@"; {answer}')


@pytest.fixture
def stored(shop, world, data, monkeypatch):
    """The directory on cp-1, in a cluster whose spec does not mention backups."""
    monkeypatch.setattr("tests.unit.commands.world.ToyProvider.runs_here", False)
    world.spec.write_text(shop.base_spec)
    data("up")
    set_disk(shop, DISK // 2)
    return shop.site.run / "stored"


@pytest.fixture
def orders(shop, world, stored):
    """The file of a PVC that the schedule copies."""
    world.spec.write_text(f"{shop.base_spec}  backup: {{volumes: {{}}}}\n")
    return shop.claim("orders") / "rows"


def start_worker(shop, data):
    data("up")
    assert shop.world.host("work-1").has(SERVER_UNIT)
    shop.start_worker()


def fire(shop):
    done = shop.fire_timer()
    assert done.ok, done.err
    return done.out.splitlines()[-1]


def list_stored(stored):
    return sorted({file.name.partition(".")[0] for file in stored.glob("shop-*")})


def test_local_cluster_has_no_schedule(shop, world, data):
    world.spec.write_text(shop.base_spec)
    data("up")
    assert not world.host("cp-1").has(TIMER)


def test_one_setting_turns_them_off_and_the_disk_stays_watched(shop, world, data, stored):
    assert "*-*-* 00:00" in world.host("cp-1").text(TIMER) and data("up")["changed"] == []
    world.spec.write_text(f"{shop.base_spec}  backup: {{schedule: never}}\n")
    data("up")
    assert not world.host("cp-1").has(TIMER) and world.host("cp-1").has(f"{UNITS}/sloth-backup-room.service")


def test_backup_is_listed_beside_manual_ones_and_restored(shop, world, data, orders, stored):
    start_worker(shop, data)
    manual = data("backup create --no-volumes", None)["name"]
    name = fire(shop)
    assert list_stored(stored) == [name] and not world.host("cp-1").has(f"{OWN}/ship")
    newest, older = data("backup list")["backups"]
    assert (newest["name"], newest["state"], newest["volumes"], older["name"]) == (name, "whole", ["default/orders"], manual)
    assert data("backup verify")["state"] == "whole"
    orders.write_text("a mistake")
    assert data(f"backup restore {name} --yes")["from"] == name
    assert orders.read_text() == "rows of orders"


def test_status_sees_them_and_misses_none_that_made_room(shop, world, data, stored):
    def read():
        listing = shop.shell("cp-1", build_listing_command(64)).out
        return read_recent_backups(world.options, load([world.spec]).spec, world.state.load(), listings=[("cp-1", listing)])

    first, second = fire(shop), fire(shop)
    assert len(data("backup list")["backups"]) == 2 and read().rows[0].state == "whole"
    for file in stored.glob(f"{first}.*"):
        file.unlink()
    assert ([row.name for row in read().rows], read().vanished) == ([second], [])


def test_unreachable_node_is_named(shop, world, sloth, stored):
    fire(shop)
    world.refused.add("cp-1")
    done = sloth("backup", "list")
    assert done.exit_code == 0 and "the backups on cp-1 cannot be used" in done.output


def test_backups_stay_within_a_fifth_of_the_disk_and_a_volume_that_does_not_fit_spares_the_last_good_one(
    shop, data, orders, stored
):
    start_worker(shop, data)
    set_disk(shop, 90_000, total=100_000)
    orders.write_bytes(os.urandom(6 << 20))
    names = [fire(shop) for _ in range(3)]
    assert list_stored(stored) == names[1:]
    orders.write_bytes(os.urandom(15 << 20))
    assert "no room" in shop.fire_timer().err
    assert [(row["name"], row["state"]) for row in data("backup list")["backups"]][1:] == [(names[-1], "whole")]
    assert data("backup show", None)["state"] == "partial"
    assert sum(file.stat().st_size for file in stored.iterdir()) < 20_000 * 1024


def test_no_backup_is_made_on_a_nearly_full_disk(shop, stored):
    set_disk(shop, DISK // 10)
    done = shop.fire_timer()
    assert not done.ok and "too full" in done.err and list_stored(stored) == []


def test_backups_are_deleted_oldest_first_before_the_kubelet_would_evict(shop, stored):
    names = [fire(shop), fire(shop)]
    shop.add_program("sleep", "exit 1")  # ends the watch after one look

    def watch(free):
        set_disk(shop, free)
        assert shop.shell("cp-1", f"sh {OWN}/room --watch").ok
        return list_stored(stored)

    used = int(shop.shell("cp-1", f"du -sk {STORED} | cut -f1").out)
    limit = DISK * 8 // 100
    assert watch(limit + used) == names
    assert watch(limit + used - 1) == names[1:]
    assert watch(limit) == names[-1:]  # too small to matter


def store(stored, day, kib, *volumes, problems=()):
    """Write a backup of that size. Each volume is a name and a size."""
    name = f"shop-202701{day:02}T000000Z"
    copies = [{"volume": volume, "size": size, "in_use": False} for volume, size in volumes]
    line = {"name": name, "taken": day * 86400, "volumes": copies, "volume_problems": dict.fromkeys(problems, "failed")}
    stored.mkdir(parents=True, exist_ok=True)
    (stored / f"{name}.json").write_text(json.dumps(line) + "\n")
    (stored / f"{name}.tar.gz.cms").write_bytes(bytes(kib << 10))
    return name


@pytest.mark.parametrize(
    ("day", "volumes", "stays"),
    [(2, [("db", 900)], False), (2, [], True), (2, [("db", 1)], True), (9, [], False)],
    ids=["copied again", "missed", "emptied", "missing for a week"],
)
def test_no_room_is_made_at_the_cost_of_a_volumes_last_good_copy(shop, stored, day, volumes, stays):
    first = store(stored, 1, 900, ("db", 900), problems=["block"])
    second = store(stored, day, 1, *volumes, problems=["block"])
    set_disk(shop, 9_000, total=10_000)
    assert shop.shell("cp-1", f"sh {OWN}/room --prepare 100").ok
    assert list_stored(stored) == [*[first] * stays, second]


@pytest.mark.parametrize(("kib", "stays"), [(50, True), (200, False)])
def test_the_last_backup_stays_on_a_full_disk_only_if_deleting_it_would_not_help(shop, stored, kib, stays):
    store(stored, 1, 10)
    last = store(stored, 2, kib)
    shop.add_program("sleep", "exit 1")
    set_disk(shop, 600, total=10_000)
    assert shop.shell("cp-1", f"sh {OWN}/room --watch").ok
    assert list_stored(stored) == [last] * stays


def test_limits_follow_the_eviction_thresholds_of_the_spec(world):
    spec = load([world.spec]).spec
    kubelet = {
        "evictionHard": {"nodefs.available": "30%", "imagefs.available": "100%"},
        "evictionSoft": {"nodefs.available": "2Gi"},
    }
    script = render_local_storage_script(replace(spec, kubernetes=replace(spec.kubernetes, kubelet=kubelet)))
    assert "eviction_percent=30 eviction_kib=2097152 " in script


@pytest.mark.parametrize(("free", "fits", "stays"), [(16, True, True), (14, True, False), (9, False, False)])
def test_large_disk_has_room_down_to_10_gib_and_old_backups_cause_no_warning(shop, stored, free, fits, stays):
    names = [store(stored, 1, 1), store(stored, 2, 1)]
    set_disk(shop, free << 20, total=2000 << 20)
    assert shop.shell("cp-1", f"sh {OWN}/room --prepare 100").ok == fits
    assert list_stored(stored) == names[not stays :]

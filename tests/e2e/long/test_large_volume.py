"""A PostgreSQL of 2.5 GB outlives its three hosts, under realistic conditions. The tests build on each other."""

import json
import re

import pytest

from tests.e2e.cluster import eventually
from tests.e2e.database import CLAIM, Database, describe_workloads, write_archive
from tests.realistic_lab.lab import MB, VOLUME_BYTES, realistic_lab

pytestmark = pytest.mark.timeout(3600)
OLD, NEW = ("a", "b", "c"), ("new-a", "new-b", "new-c")
VOLUMES = {"hooks": [{"claims": [CLAIM], "stop": True}]}
IMAGE = "sloth.test/postgres:1"


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    return write_archive(tmp_path_factory.mktemp("image"), IMAGE)


@pytest.fixture(scope="module")
def lab(image):
    with realistic_lab(OLD + NEW) as made:
        made.write_spec(OLD, VOLUMES)
        made.laptop.type("sloth up --yes")
        made.laptop.type("sloth backup schedule --enable-versioning")
        made.import_image(image)
        made.kubectl("apply", "-f", "-", stdin=json.dumps(describe_workloads(IMAGE)))
        yield made


@pytest.fixture(scope="module")
def database(lab):
    made = Database(lab.kubectl)
    made.wait_for_writes()
    made.add_pictures(VOLUME_BYTES)
    return made


def read_rows(database):
    return database.read_earlier_rows(), database.digest_pictures()


def list_copy_sizes(lab):
    return [int(size) for size in re.findall(r"\.volume-[^<]+</Key>.*?<Size>(\d+)", lab.bucket.request(""))]


def wait_for_manual_backup(lab, *, runs):
    def check():
        state = lab.inside(lab.members[0], "systemctl show --value -p MainPID sloth-backup-manual")
        assert (state != "0") == runs

    eventually(check, timeout=1800, every=2)


def test_scheduled_backup_returns_every_row_after_all_hosts_are_lost(lab, database, image):
    lab.run_scheduled_backup()
    copied = read_rows(database)
    [size] = list_copy_sizes(lab)
    assert size > VOLUME_BYTES
    lab.destroy_hosts(*OLD)
    lab.write_spec(NEW, VOLUMES)
    # etcd's archive does cross the line.
    assert lab.laptop.count_bytes_of("sloth backup restore --yes") < VOLUME_BYTES / 100
    lab.import_image(image)
    assert read_rows(database) == copied


def test_backup_stays_off_the_operators_line(lab, database):
    assert lab.laptop.count_bytes_of("sloth backup create") < 5 * MB
    assert [size > VOLUME_BYTES for size in list_copy_sizes(lab)] == [True, True]
    database.wait_for_writes()


def test_backup_goes_on_without_the_laptop(lab):
    before = len(list_copy_sizes(lab))
    pid = int(lab.laptop.type("sloth backup create >create.log 2>&1 & echo $!"))
    wait_for_manual_backup(lab, runs=True)
    lab.laptop.type(f"kill -KILL {pid}")
    lab.laptop.line.cut()
    try:
        assert len(list_copy_sizes(lab)) == before
        wait_for_manual_backup(lab, runs=False)
    finally:
        lab.laptop.line.connect()
    assert lab.laptop.type("sloth backup list").count("whole") == before + 1


def test_volume_of_that_backup_is_restored_off_the_operators_line(lab, database):
    copied = read_rows(database)
    database.ask("drop table pictures; truncate orders")
    assert lab.laptop.count_bytes_of(f"sloth volumes restore {CLAIM} --yes") < 5 * MB
    assert read_rows(database) == copied

"""A database that release 0.3.0 has created loses at most a minute, under realistic conditions. The tests build on each other."""

import re
import time

import pytest

from sloth.model.timeout_factor import stretched
from tests.e2e.postgres_image import write_official_archive
from tests.realistic_lab import files, orders
from tests.realistic_lab.lab import MB, realistic_lab

pytestmark = pytest.mark.timeout(3600)
OLD, NEW = ("a", "b"), ("new-a", "new-b")
CHANGE = "head -c 20MB /dev/urandom >part-ab; mv part-ac part-$RANDOM-$RANDOM; head -c 1MB /dev/urandom >part-ac"


def write_spec(lab, hosts):
    lab.write_spec(hosts, {}, addons=[orders.ENTRY])


@pytest.fixture(scope="module")
def lab():
    with realistic_lab(OLD + NEW) as made:
        made.offer_image(write_official_archive(made.folder), (OLD[-1], NEW[-1]))
        write_spec(made, OLD)
        made.laptop.type(f"{made.laptop.install_release('a13c5b60')} up --yes")
        files.Files(made).deploy()
        yield made


@pytest.fixture(scope="module")
def database(lab):
    return orders.Orders(lab)


@pytest.fixture(scope="module")
def volume(lab):
    return files.Files(lab)


@pytest.fixture(scope="module", autouse=True)
def released_backup(lab, database, volume):
    """Return the name of a backup by the release's own programs, and what it has."""
    database.start_writing()
    written = volume.fill(2 * MB)
    database.stop_writing()
    lab.run_scheduled_backup()
    return re.search(r"([^/>]+)\.json<", lab.bucket.request(""))[1], database.list_rows(), written


def test_database_and_schedule_of_the_release_are_backed_up_before_an_update(lab):
    assert "partial" not in lab.laptop.type("sloth backup create")
    lab.run_scheduled_backup()


def test_up_restarts_the_database_once_as_planned_and_its_log_begins(lab, database):
    assert re.search(r"StatefulSet default/db: .* its pods restart", lab.laptop.type("sloth plan"))
    lab.laptop.type("sloth up --yes")
    database.start_writing()
    database.wait_for_log()
    assert "database default/db: a restore would lose up to" in lab.laptop.type("sloth status", code=None)
    lab.laptop.type("sloth plan --exit-code")


def test_loss_of_all_hosts_costs_a_minute_of_rows_and_the_files_since_the_backup(lab, database, volume):
    volume.fill(2000 * MB)
    lab.run_scheduled_backup()
    volume.run(CHANGE)
    lab.run_scheduled_backup()
    copied = volume.describe()
    volume.run(CHANGE)
    database.wait_for_batch()
    time.sleep(20)  # until shortly before the next batch
    rows, killed = database.list_rows(), time.time()
    lab.destroy_hosts(*OLD)

    write_spec(lab, NEW)
    said = lab.laptop.type("sloth backup restore --yes")
    restored = database.list_rows()
    lost = killed - database.read_last_write()
    print(f"{len(restored)} of {len(rows)} rows are back; {lost:.1f} s of writes are lost")
    assert restored[: len(rows)] == rows[: len(restored)] and lost <= stretched(60)
    volume.wait_for_pod()
    assert volume.describe() == copied
    assert re.search(r"newer than the files of default/files.*sloth volumes restore default/db --at ", said)


def test_second_restore_stops_just_before_a_wrong_delete(lab, database):
    database.start_writing()
    database.wait_for_log()
    database.stop_writing()
    rows = database.list_rows()
    moment = database.ask("select clock_timestamp()")
    database.ask("delete from orders")
    database.start_writing()
    database.wait_for_batch()
    assert lab.laptop.count_bytes_of(f"sloth volumes restore {orders.CLAIM} --at '{moment}' --yes") < 5 * MB
    assert database.list_rows() == rows


def test_database_goes_on_while_the_bucket_is_away_for_longer_than_the_limit(lab, database):
    database.start_writing()
    database.wait_for_log()
    started = database.ask("select pg_postmaster_start_time()")
    with lab.bucket.take_away():
        database.ask("create table ballast as select repeat(md5(n::text), 30) from generate_series(1, 100000) n")
        database.wait_for_status("backup-log-dropped")
        dropped = time.time()
        assert database.ask("select failed_count from pg_stat_archiver") == "0"
    database.wait_for_log()
    assert database.ask("select pg_postmaster_start_time()") == started
    lab.laptop.type(f"sloth volumes restore {orders.CLAIM} --at latest --yes")
    assert database.read_last_write() > dropped and database.ask("select count(*) from ballast") == "100000"


def test_backup_of_the_release_still_restores(lab, database, volume, released_backup):
    name, rows, written = released_backup
    lab.laptop.type(f"sloth volumes restore {orders.CLAIM} {files.CLAIM} --backup {name} --yes")
    volume.wait_for_pod()
    assert (database.list_rows(), volume.describe()) == (rows, written)

"""Restores of a database under pressure, on one real host. The tests build on each other, and begin with release 0.4.0."""

import re
import shutil
import subprocess
import time

import pytest
import yaml

from tests.e2e.cluster import Bed, docker, kubectl_path
from tests.e2e.postgres_image import REFERENCE, write_official_archive
from tests.realistic_lab import orders
from tests.realistic_lab.lab import realistic_lab
from tests.realistic_lab.laptop import HOME

pytestmark = pytest.mark.timeout(3600)
HOSTS = FIRST, SMALL, LAST = ("first", "small", "last")
ENTRY = {**orders.ENTRY, "values": {"size": "20Gi"}}
VOLUMES = "/opt/local-path-provisioner"
FREE = 768 << 20  # bytes for volumes on the small host
# About 32 MiB of WAL, which compresses only by half.
CHURN = """drop table if exists ballast;
create table ballast as select (select string_agg(md5(n || '-' || part || random()), '') from generate_series(1, 30) part)
from generate_series(1, 30000) n"""


@pytest.fixture(scope="module")
def lab():
    with realistic_lab(HOSTS) as made:
        made.offer_image(write_official_archive(made.folder), HOSTS)
        made.write_spec([FIRST], {}, addons=[ENTRY])
        made.laptop.type(f"{made.laptop.install_release('da5bc58e')} up --yes")
        yield made


@pytest.fixture(scope="module")
def database(lab):
    return orders.Orders(lab)


def lose_host_and_restore(lab, database, replacement):
    """Destroy the host while rows are written. At most a minute of them may be lost. Returns the output of the restore."""
    rows, killed = database.list_rows(), time.time()
    lab.destroy_hosts(*lab.members)
    lab.write_spec([replacement], {}, addons=[ENTRY])
    said = lab.laptop.type("sloth backup restore --yes")
    assert database.ask("select pg_is_in_recovery()") == "f"  # without waiting
    restored, lost = database.list_rows(), killed - database.read_last_write()
    print(f"{len(restored)} of {len(rows)} rows are back; {lost:.1f} s of writes are lost")
    assert restored[: len(rows)] == rows[: len(restored)] and lost <= 60
    return said


def test_host_restores_three_times_as_much_wal_as_it_has_space(lab, database):
    database.start_writing()
    lab.run_scheduled_backup()
    start = database.ask("select pg_current_wal_lsn()")
    rounds = 0
    # Only real records count: each switch of a segment also advances the position.
    before = int(database.ask("select wal_bytes from pg_stat_wal"))
    while (written := int(database.ask("select wal_bytes from pg_stat_wal")) - before) < 3 * FREE:
        database.ask(CHURN)
        rounds += 1
    database.wait_for_batch()
    print(f"{written >> 20} MiB of WAL since {start} in {rounds} rounds, for {FREE >> 20} MiB of space")
    lab.inside(SMALL, f"mkdir -p {VOLUMES} && mount -t tmpfs -o size={FREE},mode=0755 tmpfs {VOLUMES}")

    said = lose_host_and_restore(lab, database, SMALL)
    assert "gets the scripts of this sloth" in said and re.search(r"replaying WAL batch \d+ of \d+", said)
    assert database.ask("select count(*) from ballast") == "30000"
    assert lab.inside(SMALL, f"ls -d {VOLUMES}/*/18/docker")


def test_first_up_does_not_restart_the_database(lab, database):
    started = database.ask("select pg_postmaster_start_time()")
    assert "its pods restart" not in lab.laptop.type("sloth plan")
    lab.laptop.type("sloth up --yes")
    assert database.ask("select pg_postmaster_start_time()") == started
    lab.laptop.type("sloth plan --exit-code")
    lab.inside(SMALL, f"mount -o remount,size=4G {VOLUMES}")  # each later restore sets the earlier data aside
    database.ask("drop table ballast")
    database.start_writing()
    database.wait_for_log()


@pytest.fixture(scope="module")
def targets(database):
    """Return five times, each with the rows that the database had then."""
    found = []
    for _ in range(5):
        time.sleep(3)
        database.stop_writing()
        found.append((database.ask("select clock_timestamp()"), database.list_rows()))
        database.start_writing()
    database.wait_for_batch()
    return found


def test_printed_commands_open_and_delete_an_earlier_time_beside_production(lab, database, targets):
    target, rows = targets[0]
    said = lab.laptop.type(f"sloth volumes restore {orders.CLAIM} --at '{target}' --into db-old")
    lab.write_spec([SMALL], {}, addons=[ENTRY, *yaml.safe_load(re.search(r"(?m)^ +- \{name.*", said)[0])])
    start, query, *deletion = re.findall(r"(?m)^  (sloth .*)", said)
    lab.laptop.type(f"{start} --yes")
    assert re.search(rf"\b{len(rows)}\b", lab.laptop.type(f"{query} -- -Atc 'select count(*) from orders' </dev/null"))
    assert len(database.list_rows()) > len(rows)
    for command in deletion:
        lab.laptop.type(command if " ssh " in command else f"{command} --yes")
    assert "db-old" not in lab.kubectl("get", "pv,pvc,secret,statefulset", "-A") + lab.laptop.type("sloth volumes list")
    assert len(lab.inside(SMALL, f"ls {VOLUMES}").split()) == 1


def test_five_restores_in_a_row_leave_the_database_protected(lab, database, targets):
    for target, rows in (targets[index] for index in (2, 0, 4, 1, 3)):
        lab.laptop.type(f"sloth volumes restore {orders.CLAIM} --at '{target}' --yes")
        assert database.ask("select count(*) from orders") == str(len(rows))  # without waiting
        assert database.list_rows() == rows
        time.sleep(30)  # to look at the data, while the nodes begin a base backup
    database.start_writing()
    time.sleep(120)
    lose_host_and_restore(lab, database, LAST)


def test_status_and_verify_accept_the_archive_of_the_restored_database(lab, database):
    database.start_writing()
    database.wait_for_log()
    assert "WAL archive of PVC default/db is intact" in lab.laptop.type("sloth backup verify")
    assert len(lab.laptop.type("sloth backup list --ranges").splitlines()) > 2


def test_drill_replays_the_wal(lab, database, tmp_path):
    """The operator's computer has no Docker, so this machine drills with an export."""
    database.stop_writing()
    rows = database.list_rows()
    database.start_writing()
    database.wait_for_batch()
    lab.laptop.type("echo a-passphrase-for-the-drill >phrase && sloth state export lab.sloth --passphrase-file phrase")
    for name in ("phrase", "lab.sloth"):
        shutil.copy(lab.laptop.home / name, tmp_path)
    bed = Bed(tmp_path, lab.name)
    bed.env |= {"BACKUP_ACCESS_KEY": lab.bucket.owner_key.access, "BACKUP_SECRET_KEY": lab.bucket.owner_key.secret}
    bed.sloth("state", "import", "lab.sloth", "--passphrase-file", "phrase")
    bed.spec.write_text(bed.spec.read_text().replace(HOME, str(lab.folder)))  # which has the SSH key
    docker("load", "--input", str(lab.folder / "postgres-official.tar"))
    try:
        result = bed.json("backup", "drill", "--keep", code=None)
        assert not result["errors"], result["errors"]
        data = result["data"]
        print(data["outcome"], data["volumes"], data["workloads"])
        [claim] = (check for check in data["volumes"] if check["name"] == orders.CLAIM)
        assert claim["state"] == "passed" and "with its WAL" in claim["detail"]
        query = ["exec", "db-0", "--", "psql", "-Atc", "select count(*) from orders"]
        assert int(subprocess.check_output([kubectl_path(), "--kubeconfig", data["kubeconfig"], *query])) > len(rows)
    finally:
        bed.sloth("backup", "drill", "--delete", code=None)
        docker("image", "rm", REFERENCE)

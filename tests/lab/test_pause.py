"""Busy volumes are backed up as of one moment, with the real cgroup freezer, systemd, SQLite and MariaDB.

SLOTH_TEST_SEEDS sets the number of backups of each database.
"""

import os
import sqlite3
from contextlib import closing

import pytest

from sloth.model.local_volume_types import Base
from tests.lab.mesh_lab import docker, eventually
from tests.lab.pausing_node import HOME, open_pausing_node
from tests.tools import debian_root
from tests.unit.backup.unpack.conftest import node  # noqa: F401  fixture

COVERS = tuple(f"sloth/backup/{name}.sh" for name in ("pause_pods", "pack_volume", "serve_volume", "copy_volumes"))

pytestmark = pytest.mark.lab
BACKUPS = int(os.environ.get("SLOTH_TEST_SEEDS", "3"))
SQLITE = """
import random, sqlite3, time
db = sqlite3.connect("db/shop.db", isolation_level=None)
db.executescript('''
    pragma journal_mode = MODE; pragma synchronous = off; pragma wal_autocheckpoint = 50;
    create table accounts (id integer primary key, balance, note); create table orders (id integer primary key, note);
    with recursive n(i) as (select 1 union all select i + 1 from n where i < 10000)
    insert into accounts select i, 0, randomblob(900) from n''')
open("../ready", "w")
while True:
    db.execute("begin immediate")
    for amount in (1, -1):
        db.execute("update accounts set balance = balance + ? where id = ?", (amount, random.randint(1, 10000)))
    db.execute("insert into orders (note) values (randomblob(500))")
    db.execute("commit")
    time.sleep(0.01)
"""
# Writes a counter to the start of one file and then to the end of another, only through mappings.
COUNTERS = """
import mmap, os, time
maps = []
for path in PATHS:
    with open(path, "w+b") as file:
        file.write(os.urandom(4 << 20))
        file.flush()
        maps.append(mmap.mmap(file.fileno(), 0))
for number in range(10**9):
    maps[0][:8] = maps[1][-8:] = number.to_bytes(8, "big")
    if number == 0:
        open("../ready", "w")
    time.sleep(0.005)
"""
ONE_VOLUME = COUNTERS.replace("PATHS", '("db/first", "db/second")')
TWO_VOLUMES = COUNTERS.replace("PATHS", '("db/first", "log/second")')
CONFIRM = 'confirm_changes() { is_unchanged "$work/at-pause"; }'


@pytest.fixture(scope="module", params=[1, 2], ids=["cgroup1", "cgroup2"])
def machine(request):
    with open_pausing_node() as made:
        if not made.use_cgroup_version(request.param):
            pytest.skip(f"this kernel has no freezer of cgroup v{request.param}")
        yield made


@pytest.fixture
def worker(machine):
    yield machine
    machine.reset()


@pytest.fixture
def restore(worker, node):  # noqa: F811
    """Restore a volume with the real program, and return its directory."""

    def restore_copy(copy):
        for file in (copy["file"], *([copy["base"]["file"]] if "base" in copy else [])):
            worker.fetch(f"{HOME}/place/{file}", node.stored.with_name(file))
        node.stored = node.stored.with_name(copy["file"])
        base = Base(**copy["base"]) if "base" in copy else None
        node.back_up(data=node.stored.read_bytes(), paused=copy.get("paused", False), base=base)
        node.restore()
        return node.folder

    return restore_copy


def back_up_paused(worker, *volumes):
    fields = worker.back_up(*volumes)
    assert fields["volume_problems"] == {}
    assert [(copy["volume"], copy["paused"], copy["in_use"]) for copy in fields["volumes"]] == [
        (name, True, False) for name in volumes
    ]
    assert not any(map(worker.is_frozen, worker.cgroups))
    assert worker.run("find /var/lib/sloth/backup -name '*.pause-*' -o -name '.sloth-staged-*' -o -name '*.since'") == ""
    return fields["volumes"]


def read_counter(file):
    data = file.read_bytes()
    return int.from_bytes(data[:8] if file.name == "first" else data[-8:], "big")


@pytest.mark.parametrize("mode", ["delete", "wal"])
def test_busy_sqlite_comes_back_intact(worker, restore, mode):
    worker.start_python(SQLITE.replace("MODE", mode), "db")
    worker.run(f"head -c 30M /dev/urandom >{HOME}/volumes/db/uploads; sleep 2")
    orders, copies = [], []
    for _ in range(BACKUPS):
        copies += back_up_paused(worker, "db")
        folder = restore(copies[-1])
        assert (folder / "uploads").stat().st_size == 30 << 20
        with closing(sqlite3.connect(folder / "shop.db")) as db:
            assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
            assert db.execute("select sum(balance) from accounts").fetchone() == (0,)
            orders += db.execute("select count(*) from orders").fetchone()
    assert orders == sorted(set(orders))
    assert copies[0]["is_base"] and all("base" in copy for copy in copies[1:2])


def test_busy_mariadb_comes_back_intact(worker, restore):
    docker("cp", f"{debian_root('mariadb-server-core', 'mariadb-client-core')}/.", f"{worker.container}:/opt/maria", timeout=600)
    libraries = "export LD_LIBRARY_PATH=$(echo /opt/maria/usr/lib/*-linux-gnu) PATH=$PATH:/opt/maria/usr/bin:/opt/maria/usr/sbin"
    options = "--basedir=/opt/maria/usr --skip-networking --skip-grant-tables --user=root --innodb-buffer-pool-size=8M"
    options += " --innodb-log-file-size=8M --innodb-flush-log-at-trx-commit=2"

    def serve(folder):
        return f"{libraries}; exec mariadbd --no-defaults {options} --datadir={HOME}/{folder} --socket={HOME}/{folder}.sock"

    def connect(folder):
        return f"{libraries}; mariadb --no-defaults -N --socket={HOME}/{folder}.sock"

    worker.run(f"mkdir {HOME}/volumes/db")
    worker.start_pod(serve("volumes/db"), "db")
    worker.wait_for(f"{connect('volumes/db')} -e 'do 1'")
    worker.run(
        f"{connect('volumes/db')} -e 'create database shop; use shop; "
        "create table accounts (id int primary key, balance int, note blob); "
        "insert into accounts select seq, 0, random_bytes(900) from seq_1_to_20000'"
    )
    change = "update shop.accounts set balance = balance + {} where id = $(shuf -n 1 -i 1-20000);"
    transfers = f'while echo "begin; {change.format(1)} {change.format(-1)} commit; do sleep(0.01);"; do :; done'
    worker.start_pod(f"{transfers} | {{ {connect('volumes/db')}; }}")
    for _ in range(BACKUPS):
        [copy] = back_up_paused(worker, "db")
        worker.run(f"rm -rf {HOME}/restored")
        docker("cp", str(restore(copy)), f"{worker.container}:{HOME}/restored")
        worker.start_pod(serve("restored"))
        worker.wait_for(f"{connect('restored')} -e 'do 1'")
        check = "check table shop.accounts extended; select count(*), sum(balance), max(balance) > 0 from shop.accounts; shutdown"
        found = worker.run(f"{connect('restored')} -e '{check}'")
        assert found.split() == ["shop.accounts", "check", "status", "OK", "20000", "0", "1"]
        worker.wait_for(f"! grep -q . {worker.cgroups[-1]}/container/cgroup.procs")


def test_writes_through_mappings_are_of_one_moment(worker, restore):
    worker.start_python(ONE_VOLUME, "db")
    folder = restore(*back_up_paused(worker, "db"))
    assert read_counter(folder / "first") - read_counter(folder / "second") in (0, 1)


def test_volumes_of_one_pod_share_one_pause(worker, restore):
    worker.start_python(TWO_VOLUMES, "db", "log")
    db, log = back_up_paused(worker, "db", "log")
    assert read_counter(restore(db) / "first") - read_counter(restore(log) / "second") in (0, 1)


def test_idle_volume_with_an_open_and_mapped_file_is_never_paused(worker):
    worker.start_python(ONE_VOLUME.replace("0.005", "3600"), "db")
    worker.edit("pause", "begin_pause() {", "begin_pause() { exit 1")
    fields = worker.back_up("db")
    assert fields["volume_problems"] == {} and "paused" not in fields["volumes"][0]


def test_paused_pods_do_not_wait_for_the_low_priority_of_the_timer(worker):
    worker.start_python(ONE_VOLUME, "db")
    worker.edit("pack", CONFIRM, f"confirm_changes() {{ {{ nice; ionice; }} >{HOME}/priority; }}")
    worker.run(f"renice -n 10 $$; ionice -c idle -p $$; {worker.prepare_backup('db')}")
    niceness, io_class, *_ = worker.run(f"cat {HOME}/priority").split()
    assert int(niceness) < 0 and io_class == "best-effort:"


@pytest.mark.parametrize("victim", ["backup", "pause"])
def test_pods_resume_after_sigkill(worker, victim):
    cgroup = worker.start_python(ONE_VOLUME, "db")
    worker.edit("pack", CONFIRM, "confirm_changes() { sleep 3600; }")
    worker.write(f"{HOME}/backup", worker.prepare_backup("db", timeout_factor=1000))
    worker.run(f"systemd-run --quiet --collect --unit backup /bin/sh {HOME}/backup")
    eventually(lambda: worker.is_frozen(cgroup), timeout=300)
    worker.run(f"systemctl kill --signal KILL {'backup' if victim == 'backup' else 'sloth-backup-pause'}")
    eventually(lambda: not worker.is_frozen(cgroup), timeout=300)
    worker.run("systemctl stop backup || true; rm -rf /dev/shm/tmp.*")


def test_pause_ends_at_its_time_limit_and_the_backup_is_partial(worker):
    worker.start_python(ONE_VOLUME, "db")
    worker.edit("pause", "max_seconds=$((10 *", "max_seconds=$((3 *")
    worker.edit("pack", CONFIRM, 'confirm_changes() { while [ -e "$SET/frozen" ]; do sleep 0.1; done; }')
    assert_partial(worker, "within a pause of 3 s", timeout_factor=1)


def assert_partial(worker, reason, **how):
    fields = worker.back_up("db", **how)
    [copy] = fields["volumes"]
    assert reason in fields["volume_problems"]["shop/db"] and copy["in_use"] and "paused" not in copy
    assert not any(map(worker.is_frozen, worker.cgroups))
    return copy


def test_writer_that_is_not_paused_makes_the_backup_partial(worker):
    worker.start_python(ONE_VOLUME, "db")
    worker.pods.clear()
    assert_partial(worker, "a writer that was not paused")


def test_writers_on_several_nodes_make_the_backup_partial(worker):
    worker.start_python(ONE_VOLUME, "db")
    worker.add_pod("0", "other", "db")
    assert_partial(worker, "pods on several nodes")


def test_too_many_changes_make_the_backup_partial(worker):
    worker.start_python(ONE_VOLUME, "db")
    worker.edit("pause", "max_mib=2048", "max_mib=7")
    assert_partial(worker, "8 MiB have changed")


@pytest.fixture
def small_disk(worker):
    worker.run("mkdir -p /var/lib/sloth/backup; mount -t tmpfs -o size=1m tmpfs /var/lib/sloth/backup")
    yield
    worker.run("umount /var/lib/sloth/backup")


@pytest.mark.parametrize(
    ("fill", "reason"), [(":", "no room to stage"), ("cat /dev/zero >/var/lib/sloth/backup/full || true", "is full")]
)
def test_full_staging_disk_gives_a_partial_backup_that_can_be_restored(worker, small_disk, restore, fill, reason):
    worker.start_python(ONE_VOLUME, "db")
    worker.run(fill)
    assert sorted(os.listdir(restore(assert_partial(worker, reason)))) == ["first", "second"]


def test_second_volume_that_cannot_be_staged_is_whole_only_if_it_is_idle(worker):
    worker.start_python(ONE_VOLUME, "db", "log")
    worker.run(f"echo row >{HOME}/volumes/log/old")
    worker.edit("serve", "max_companion_gib=50", "max_companion_gib=0")
    fields = worker.back_up("db", "log")
    assert fields["volume_problems"] == {} and [copy.get("paused") for copy in fields["volumes"]] == [True, None]
    worker.edit("pack", CONFIRM, f"{CONFIRM[:-1]} echo row >>{HOME}/volumes/log/old; }}")
    assert "no room to copy it together" in worker.back_up("db", "log")["volume_problems"]["shop/log"]

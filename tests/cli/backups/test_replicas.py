"""A real PostgreSQL judges how a database's data goes to its replicas and back, and what is archived in between."""

import os
import shutil
import signal
import time
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from tests.cli.backups.test_postgres import COPY
from tests.kube.workloads.conftest import eventually
from tests.postgres_server import Postgres
from tests.replicated_postgres import Archiver, Operator

COVERS = ("addons/postgres/scripts/replicated.sh", "addons/postgres/scripts/start.sh")
ROWS = "select string_agg(text, ' ' order by text) from notes"
IS_SUPERUSER = "select rolsuper from pg_roles where rolname = current_user"


def ask_as_owner(single, query):
    return single.run("psql", "-h", "127.0.0.1", "-U", "postgres", "-Atqc", query, PGPASSWORD="first")


@pytest.fixture
def database(tmp_path, request):
    """A stopped single server with one row, and the parts that follow it."""
    with ExitStack() as stack:
        (tmp_path / "volume").mkdir()
        single = Postgres(tmp_path / "volume", stack)
        if getattr(request, "param", "") == "released":
            earlier = Postgres(tmp_path / "volume", stack).use_release().start()
            earlier.stop()
        ask_as_owner(single.start(), "create table notes (text text); insert into notes values ('a')")
        single.stop()
        archiver = Archiver(single, stack)
        yield SimpleNamespace(single=single, archiver=archiver, operator=Operator(archiver, stack), volume=single.volume)


def replicate(database):
    database.archiver.start().await_state("single")
    database.operator.copy_seed()
    database.operator.add_standby()
    database.archiver.await_ready()


@pytest.mark.parametrize("database", ["new", "released"], indirect=True)
def test_data_and_permissions_go_to_the_replicas_and_back_twice(database, request):
    single, archiver, operator = database.single, database.archiver, database.operator
    is_superuser = "t" if request.node.callspec.params["database"] == "released" else "f"
    rows = ["a"]
    for row in "bc":
        replicate(database)
        assert not (database.volume / "18").exists()
        operator.ask(f"insert into notes values ('{row}')")
        rows.append(row)
        assert operator.ask(IS_SUPERUSER) == is_superuser
        done = archiver.call("take-back")
        assert done.returncode == 0, done.stderr
        assert "not currently accepting connections" in operator.try_as_application("select").stderr
        archiver.stop()
        operator.delete()
        assert ask_as_owner(single.start(), ROWS) == " ".join(rows)
        assert ask_as_owner(single, IS_SUPERUSER) == is_superuser
        assert single.ask("select count(*) from pg_authid where rolpassword is not null") == "1"
        single.stop()


def test_settings_of_the_single_server_neither_weaken_commits_nor_log_passwords(database):
    single = database.single.start()
    for setting in ("synchronous_commit = off", "log_min_duration_statement = 0"):
        single.ask(f"alter system set {setting}")
    single.stop()
    replicate(database)
    assert database.operator.ask("show synchronous_commit") == "on"
    logs = "".join(path.read_text() for path in database.volume.parent.glob("*log"))
    assert "statement: show synchronous_commit" in logs and "password E'" not in logs


def test_copy_takes_no_write_until_the_seed_is_given_up_and_a_stale_copy_never_does(database):
    single, archiver, operator = database.single, database.archiver, database.operator
    archiver.start().await_state("single")
    operator.copy_seed()
    assert "not currently accepting connections" in operator.try_as_application("select").stderr
    archiver.stop(signal.SIGKILL)
    ask_as_owner(single.start(), "insert into notes values ('b')")
    single.stop()
    operator.add_standby()
    archiver.start().await_state("single")
    time.sleep(3)  # the pod asks the primary every second
    assert archiver.call("state").stdout.strip() == "single"
    assert operator.try_as_application("select").returncode
    operator.delete()
    operator.copy_seed()
    operator.add_standby()
    archiver.await_ready()
    assert operator.ask(ROWS) == "a b"


@pytest.mark.parametrize("release", [False, True])
def test_no_single_server_starts_while_the_replicas_have_the_data(database, release):
    replicate(database)
    database.archiver.stop()
    single = database.single.use_release() if release else database.single
    assert single.launch().wait(60) == 1
    assert not (database.volume / "18").exists()


def test_replaced_volume_resumes_the_archive_and_other_data_is_not_taken_for_the_database(database):
    archiver, operator = database.archiver, database.operator
    replicate(database)
    archiver.stop()
    shutil.rmtree(database.volume)
    database.volume.mkdir()
    archiver.start().await_ready()
    assert (database.volume / ".sloth-backup-wal/lacks-base").exists()
    archiver.run("pg_basebackup", "-D", f"{database.volume}-backup", "--checkpoint=fast")
    operator.ask("insert into notes values ('b')")
    archiver.stop()
    shutil.rmtree(database.volume)
    (database.volume / "18").mkdir(parents=True)
    os.rename(f"{database.volume}-backup", database.volume / "18/docker")
    archiver.start().await_state("restored")
    assert "has other data" in archiver.call("take-back").stderr
    with pytest.raises(AssertionError, match="still copying"):
        archiver.run(*COPY, "create", "abc")
    assert operator.ask(ROWS) == "a b"


def test_commits_are_archived_and_a_failover_ends_the_archive(database):
    archiver, operator = database.archiver, database.operator
    replicate(database)
    spool = database.volume / ".sloth-backup-wal"
    segment = operator.ask("insert into notes values ('b') returning pg_walfile_name(pg_current_wal_insert_lsn())")
    committed = time.time()
    (spool / "lacks-base").unlink()
    archiver.run("sh", archiver.env["SLOTH_WAL"], "begin", "first.volume-wal-1", "10Gi")
    eventually(lambda: (database.volume / "replicated/secured").stat().st_mtime - 20 > committed)
    assert (spool / "log" / segment).exists()
    operator.fail_over()
    operator.ask("insert into notes values ('c')")
    eventually((spool / "lacks-base").exists)
    assert not list(spool.glob("log/name-*"))

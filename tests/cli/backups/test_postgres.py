"""A real PostgreSQL judges the template's start script, and the copies that backups make of it."""

import io
import os
import shutil
import signal
import subprocess
import tarfile
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from sloth.backup.scripts import render_template
from tests.cli.backups.database import run_hooks_in
from tests.cli.backups.test_labelled_claims import add_claim, unpack_copy
from tests.kube.workloads.conftest import eventually
from tests.postgres_server import Postgres

COVERS = ("sloth/applications/postgres.py", "addons/postgres", "sloth/backup/copy_postgres.sh")

pytestmark = pytest.mark.needs("openssl", "jq")
COPY = ("sh", "-c", render_template("copy_postgres.sh"), "sh")
COPY_WITHOUT_SIGNALS = ("sh", "-c", f"kill() {{ false; }}\n{COPY[2]}", "sh")  # as under the AppArmor of Ubuntu 26.04
BALANCED = "select (select sum(abalance) from pgbench_accounts) = (select sum(delta) from pgbench_history)"
COUNT = "select count(*) from pgbench_history"
LEFT = "select (select count(*) from pg_stat_replication) + (select count(*) from pg_replication_slots)"


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """A server on a cloud's new disk, whose first start was killed."""
    with ExitStack() as opened:
        made = Postgres(tmp_path_factory.mktemp("volume"), opened)
        (made.volume / "lost+found").mkdir()
        made.launch()
        eventually(lambda: list(made.volume.glob("18/*/PG_VERSION")))
        made.stop(signal.SIGKILL)
        made.run("flock", made.volume / ".lock", "true")
        made.start().run("pgbench", "--initialize", "--init-steps=dtGp", PGUSER="postgres")
        yield made


def list_copies(server):
    return list(server.volume.glob(".sloth-backup-[0-9a-f]*"))


def test_backup_amid_writes_opens_with_the_password_of_another_cluster(server, shop, data, stack):
    folder = add_claim(shop, "db", "postgres")
    shutil.rmtree(folder)
    folder.symlink_to(server.volume)
    run_hooks_in(shop, server)
    server.ask("alter system set log_statement = 'all'")
    writers = stack.enter_context(subprocess.Popen(["pgbench", "-n", "-c2", "-R50", "-T600"], env=server.env))
    stack.callback(writers.kill)
    eventually(lambda: int(server.ask(COUNT)) > 20)
    confirmed = int(server.ask(COUNT))

    (copy,) = data("backup create")["volumes"]
    assert writers.poll() is None and not copy["in_use"] and not list_copies(server)
    writers.kill()

    password = "s3cret' \\ $x é"
    restored = Postgres(unpack_copy(shop, copy), stack, password)
    restored.run("chmod", "-R", "g+rwXs", restored.volume)  # as the kubelet does for fsGroup
    restored.start()
    assert restored.run("psql", "-h", "127.0.0.1", "-Atc", BALANCED, PGUSER="postgres", PGPASSWORD=password) == "t"
    assert int(restored.ask(COUNT)) >= confirmed and restored.ask("show server_encoding") == "UTF8"
    assert "alter role" not in restored.log.read_text()
    restored.run("pg_amcheck", "--install-missing", "--heapallindexed", "--schema=public")
    with pytest.raises(AssertionError, match="password authentication failed"):
        restored.run("psql", "-h", "127.0.0.1", PGUSER="postgres", PGPASSWORD="first")


def test_dump_fills_an_empty_database_as_the_steps_for_another_major_say(server):
    server.ask("create database moved")
    server.run("psql", "-1", "-v", "ON_ERROR_STOP=1", "-f", "-", stdin=server.run("pg_dump"), PGDATABASE="moved")
    assert server.run("psql", "-Atc", "select count(*) from pgbench_accounts", "moved") == "100000"


def read_base(folder):
    """Start the node's reader in that folder."""
    words = ["perl", "-e", render_template("wal/read_base.pl"), folder.with_name("result")]
    return subprocess.Popen(words, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def test_base_backup_has_its_log_after_checkpoints_and_takes_no_room(server):
    server.run(*COPY, "create", "1a")
    [folder] = list_copies(server)
    with read_base(folder) as reader:
        start = reader.stdout.read(1 << 20)
        for _ in range(3):
            server.ask("create temporary table a (); select pg_switch_wal()")
            server.ask("checkpoint")
        assert sum(file.stat().st_size for file in folder.iterdir()) == 0
        with tarfile.open(fileobj=io.BytesIO(start + reader.stdout.read())) as archive:
            assert "./18/docker/backup_label" in archive.getnames()
    assert reader.returncode == 0
    server.run(*COPY, "delete", "1a")
    eventually(lambda: server.ask(LEFT) == "0")


def list_waiting_writers(server):
    """List the processes that work in the folder of a base backup."""
    found = []
    for link in Path("/proc").glob("[0-9]*/cwd"):
        with suppress(OSError):
            found += [link.parent.name] if str(link.readlink()).startswith(f"{server.volume}/.sloth-backup-") else []
    return found


@pytest.mark.parametrize("copy", [COPY, COPY_WITHOUT_SIGNALS], ids=["signals", "no signals"])
@pytest.mark.parametrize("event", ["released", "node lost"])
def test_copy_that_nobody_reads_leaves_no_slot_and_no_process(server, tmp_path, event, copy):
    clock = tmp_path / "clock"
    clock.write_text("0")
    (tmp_path / "date").write_text(f"#!/bin/sh\ncat {clock}\n")
    (tmp_path / "date").chmod(0o755)
    server.run(*copy, "create", "1a", PATH=f"{tmp_path}:{server.env['PATH']}")
    eventually(lambda: server.ask(LEFT) == "1")
    if event == "released":
        server.run(*copy, "delete", "1a")
    else:
        clock.write_text("3600")
    eventually(lambda: server.ask(LEFT) == "0" and not list_copies(server) and not list_waiting_writers(server))


@pytest.mark.parametrize("copy", [COPY, COPY_WITHOUT_SIGNALS], ids=["signals", "no signals"])
@pytest.mark.parametrize("event", ["room ends", "released", "reader gone"])
def test_copy_that_cannot_finish_fails_and_leaves_no_slot_and_no_process(server, tmp_path, event, copy):
    free = tmp_path / "free"
    free.write_text("9000000")
    (tmp_path / "df").write_text(f"#!/bin/sh\n[ $2 = --output=size ] && echo 10000000 || cat {free}\n")
    (tmp_path / "df").chmod(0o755)
    server.run(*copy, "create", "1a", PATH=f"{tmp_path}:{server.env['PATH']}")
    with read_base(list_copies(server)[0]) as reader:
        reader.stdout.read(1 << 20)
        assert server.ask(LEFT) == "2"
        if event == "room ends":
            free.write_text("1499999")
        elif event == "released":
            server.run(*COPY, "delete", "1a")
        else:
            reader.kill()
        eventually(lambda: server.ask(LEFT) == "0")
        said = reader.communicate()[1].decode()
    assert reader.returncode != 0 and ("KiB free" in said) == (event == "room ends")
    server.run(*COPY, "delete", "1a")
    assert not list_copies(server)


@pytest.mark.parametrize(("name", "kind"), [("a", tarfile.SYMTYPE), ("a", tarfile.CHRTYPE), ("../../../a", tarfile.REGTYPE)])
def test_node_passes_on_only_plain_files_of_the_volume(tmp_path, name, kind):
    folder = tmp_path / "copy"
    folder.mkdir()
    os.mkfifo(folder / "18")
    entry = tarfile.TarInfo(name)
    entry.type = kind
    with read_base(folder) as reader:
        (folder / "18").write_bytes(entry.tobuf(tarfile.USTAR_FORMAT))
        assert b"no plain file or folder" in reader.communicate()[1]
    assert reader.returncode != 0


@pytest.mark.parametrize(("free", "is_kept"), [(9_000_000, True), (1_500_000, True), (1000, False)])
def test_waiting_log_yields_to_a_disk_that_fills(server, tmp_path, free, is_kept):
    (tmp_path / "df").write_text(f"#!/bin/sh\nprintf 'head\\ndisk 10000000 0 {free} 0 /\\n'\n")
    (tmp_path / "df").chmod(0o755)
    segment = tmp_path / ("0" * 24)
    segment.write_bytes(b"x" * 1_000_000)
    env = {"PATH": f"{tmp_path}:{server.env['PATH']}", "PGDATA": f"{tmp_path}/18/docker"}
    (tmp_path / ".sloth-backup-wal").mkdir()
    server.run("sh", server.env["SLOTH_WAL"], "begin", "a.volume-wal", "10Gi", **env)
    server.run("sh", server.env["SLOTH_WAL"], "archive", segment.name, cwd=tmp_path, **env)
    assert (tmp_path / ".sloth-backup-wal/log" / segment.name).exists() == is_kept
    assert (tmp_path / ".sloth-backup-wal/dropped").exists() != is_kept


def test_second_server_leaves_the_volume_alone(server, stack):
    second = Postgres(server.volume, stack)
    assert second.launch().wait(120) == 1 and "another server" in second.log.read_text()
    assert (server.volume / "18/docker/postmaster.pid").exists()


@pytest.mark.parametrize(("major", "folder"), [(18, "17/docker"), (18, "data"), (18, "."), (17, "17/docker")])
def test_no_database_begins_beside_data_of_another_major(tmp_path, stack, major, folder):
    (tmp_path / folder).mkdir(parents=True, exist_ok=True)
    (tmp_path / folder / "PG_VERSION").write_text("17\n")
    refused = Postgres(tmp_path, stack, major=major)
    assert refused.launch().wait(120) == 1 and " 17" in refused.log.read_text()
    assert not (tmp_path / "18").exists()

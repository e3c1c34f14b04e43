"""Restores of a real PostgreSQL with little disk space, with the programs of release 0.4.0, and with a damaged WAL archive."""

# ruff: noqa: F811  the fixtures are imported
import os
import re
import shutil
import subprocess

import pytest

from sloth.addon_manager.render_manifest_templates import DATABASE, MAJOR
from sloth.applications.postgres import render_database
from sloth.backup.scripts import RUN, render_template
from tests.cli.backups.database import CLAIM
from tests.cli.backups.test_wal import count_backups, database, refuse, restore, stack, unstarted  # noqa: F401
from tests.kube.workloads.conftest import eventually
from tests.postgres_server import read_released_scripts, show_released

COVERS = (
    "sloth/backup/wal",
    "addons/postgres",
    "sloth/cluster/volume_restore/finish_database_restores.py",
    "sloth/operations/backup/verify_wal.py",
    "sloth/operations/volumes/prepare_restored_postgres_pvc.py",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq")
# 12 MB of WAL that compresses only by half.
BALLAST = """select (select string_agg(md5(random() || '-' || n + m), '') from generate_series(1, 30) m)
from generate_series(1, 12000) n"""


@pytest.fixture
def leave_free(tmp_path, monkeypatch):
    """Let the node of a restore see a disk on which so many MiB are free."""

    def limit(mib):
        (tmp_path / "df-only").mkdir(exist_ok=True)
        (tmp_path / "df-only/df").write_text(f"#!/bin/sh\necho; echo disk 10000000 0 {mib * 1024}\n")
        (tmp_path / "df-only/df").chmod(0o755)
        monkeypatch.setenv("PATH", f"{tmp_path}/df-only:{os.environ['PATH']}")

    return limit


def lose_and_restore(database, envelope, *flags):
    database.kill()
    shutil.rmtree(database.folder)
    code, document = envelope("volumes", "restore", CLAIM, "--yes", *flags)
    assert code == 0, document["errors"]


def test_batches_that_do_not_fit_are_fetched_on_demand_also_after_a_crash(shop, database, envelope, leave_free):
    for number in range(20):
        database.server.ask(f"drop table if exists ballast; create table ballast as {BALLAST}")
        target = database.write(f"n{number}")
        database.ship()
    database.server.run("psql", "postgres", "-c", "drop database app")
    database.server.env["PGDATABASE"] = "postgres"
    database.ship()
    database.server.env["PGDATABASE"] = "app"
    leave_free(190)
    lose_and_restore(database, envelope, "--at", target)
    assert not any(batch.stat().st_size for batch in database.folder.glob(".sloth-replay/*.zst"))

    shop.job.at_hold("begin", "echo live; exit")
    assert "is incomplete until" in shop.fire_timer().err  # it would count as the newest backup

    database.server.launch()
    eventually(lambda: re.search("batch [5-9] of", database.server.log.read_text()))
    database.kill()
    assert len(list(database.folder.glob("*/*/pg_wal/0*"))) <= 6
    assert database.read() == ["a", *(f"n{number}" for number in range(20))]
    eventually(lambda: not list(database.folder.parent.glob("*.unpacking")))
    assert not list(shop.world.host("work-1").directory.glob("unpack/*.*"))


@pytest.mark.parametrize("line", ["selected new timeline", "checkpoint starting: end-of-recovery", "fast shutdown"])
def test_replay_that_is_killed_at_its_end_is_finished_by_the_next_start(database, envelope, line):
    for note in "bc":
        target = database.write(note)
        database.ship()
    database.write("later")
    database.ship()
    lose_and_restore(database, envelope, "--at", target)
    process = database.server.launch()
    while line not in database.server.log.read_text():  # without a pause, because these states last milliseconds
        assert process.poll() is None
    database.kill()
    assert database.read() == list("abc")


def test_restore_is_refused_if_the_database_would_outgrow_the_disk(database, envelope, leave_free):
    for number in range(8):
        database.server.ask(f"create table ballast{number} as {BALLAST}")
        database.ship()
    leave_free(140)  # enough for the base backup and for the replay itself
    refusal = refuse(envelope, CLAIM, "--at", "latest")
    assert "node/disk-full" in refusal and "replaying the WAL needs" in refusal
    assert [path.name for path in database.folder.parent.glob("db*") if path.is_dir()] == ["db"]
    assert database.read() == ["a"]


def test_scripts_of_the_release_never_start_without_the_wal_and_are_replaced(shop, database, envelope):
    released = read_released_scripts("da5bc58e")
    database.server.use_scripts(released)
    database.write("b")
    database.ship()
    lose_and_restore(database, envelope)
    assert database.server.launch().wait(120) and "restoring has data" in database.server.log.read_text()

    metadata = {"name": "db", "namespace": "default", "labels": {DATABASE: "db"}}
    shop.storage.client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": released})
    lose_and_restore(database, envelope)
    database.server.use_scripts(shop.storage.client.get("configmaps", "db", "default")["data"])
    assert database.read() == ["a", "b"]


def test_restore_by_the_release_unpacks_todays_batches_and_todays_pod_replays_them(shop, database, envelope, monkeypatch):
    for note in "bcdefghijk":
        target = database.write(note)
        database.server.finish_segment()
    database.write("later")
    database.ship()
    released = show_released("da5bc58e", "sloth/backup/wal/unpack_log.sh").replace("read -r count", "read -r _ count")
    verbs = 'begin_wal() { :; }\nadd_wal() { unpack_log ""; }\nend_wal() { unpack_log "$3"; }\nstart_wal_delivery() { :; }\n'
    monkeypatch.setattr(
        "sloth.backup.unpack_volume_on_node.render_template",
        lambda name: released + verbs if name == "wal/unpack_log.sh" else render_template(name),
    )
    lose_and_restore(database, envelope, "--at", target)
    assert all(re.fullmatch("until|[0-9A-F]{24}", path.name) for path in database.folder.glob(".sloth-replay/*"))
    assert database.read() == list("abcdefghijk")


@pytest.mark.parametrize("command", ["volumes", "backup"])
def test_loss_just_after_a_restore_does_not_bring_back_the_undone_writes(database, restore, sloth, command):
    target = database.write("b")
    database.write("undone")
    database.back_up()
    database.ship()
    restore(f"--at '{target}'")
    database.kill()
    shutil.rmtree(database.folder)
    done = sloth(command, "restore", *[CLAIM] * (command == "volumes"), "--yes")
    assert database.read() == ["a", "b"] and "--at latest" in " ".join(done.output.split())

    if command == "volumes":  # the simulated etcd keeps no mark of a restore, so its later backups would be superseded
        database.fire_timer()
        database.write("c")
        database.ship()
        assert restore(is_gone=True)[0] == ["a", "b", "c"]


@pytest.mark.parametrize("command", ["volumes", "backup"])
def test_restore_fails_while_the_database_does_not_start(shop, database, envelope, monkeypatch, command):
    def run():
        database.kill()
        shutil.rmtree(database.folder)
        code, document = envelope(command, "restore", *[CLAIM] * (command == "volumes"), "--yes")
        assert code and "logs statefulset/db" in document["errors"][0]["hint"]
        return document["errors"][0]["code"]

    def interrupt(_seconds):
        raise KeyboardInterrupt

    [server] = (item for item in render_database("db", "default", {}, {}) if item["kind"] == "StatefulSet")
    shop.storage.client.create(server)  # no controller gives it a pod
    with monkeypatch.context() as patch:
        patch.setattr("sloth.cluster.volume_restore.finish_database_restores._MAX_SECONDS_STALLED", 0)
        assert run() == "volumes/database-not-ready"
    monkeypatch.setattr("sloth.cluster.volume_restore.finish_database_restores.sleep", interrupt)
    assert run() == "run/interrupted"


def test_only_failed_base_backups_of_the_same_pod_cause_a_pause(shop, database, restore):
    shop.prunes = False
    restore()
    shop.job.at_hold("begin", "exit 1")
    for _ in range(2):
        database.fire_timer()
    assert count_backups(shop) == 2
    database.use_hooks()
    (shop.folder / "pods").write_text(f"{CLAIM} 2 work-1 True\n")
    for _ in range(2):
        database.fire_timer()
    assert count_backups(shop) == 3 and not shop.shell("cp-1", f"ls {RUN}/wal/tries").out


def test_ranges_are_listed_and_a_refusal_names_both_neighbours(shop, database, restore, envelope, data, sloth):
    database.write("b")
    database.ship()
    restore("--at latest")
    in_gap = database.write("c")
    subprocess.run(["sleep", "1"], check=True)
    database.fire_timer()
    database.ship()
    first, second = data("backup list --ranges")["ranges"]
    assert f"{first['from']} to {first['to']}" in sloth("backup", "list", "--ranges").output
    assert re.findall(r"--at (\S+)", refuse(envelope, CLAIM, "--at", in_gap)) == [first["to"], second["from"]]
    assert re.findall(r"--at (\S+)", refuse(envelope, CLAIM, "--at", "2001-01-01")) == [first["from"]]
    assert restore(f"--at {second['from']}")[0] == list("abc")

    shop.job.at_hold("begin", "echo live; exit")
    database.write("d")
    database.server.stop()
    subprocess.run(["sleep", "2"], check=True)
    newest = database.back_up()
    assert data("backup list --ranges")["ranges"][-1].items() >= {"backup": newest, "wal": False}.items()
    notes, warnings = restore("--at latest")
    assert notes == list("abcd") and "the newer backup is used" in warnings


def test_verify_reads_every_batch_and_misses_those_that_the_node_has_stored(shop, database, envelope, data):
    reports = re.compile(rf"cat {RUN}/wal/reports/.*", re.S)
    shop.world.host("cp-1").handlers.insert(0, (reports, lambda host, match: shop.shell(host.name, match[0])))
    for note in "bc":
        database.write(note)
        database.ship()
    data("backup verify")
    last = database.list_batches()[-1]
    original = last.read_bytes()
    for content, words in ((original[::-1], "is damaged"), (b"", "lacks a valid batch"), (None, "lacks a valid batch")):
        last.unlink() if content is None else last.write_bytes(content)
        [error] = envelope("backup", "verify")[1]["errors"]
        assert error["code"] == "backup/damaged" and words in error["summary"]
    database.back_up()
    data("backup verify")


def test_entry_that_a_restore_prints_takes_its_pvc(shop, database, sloth):
    for node in ("cp-1", "work-1"):
        shop.world.host(node).handlers.insert(0, (re.compile(r"at=.*df -Pk.*", re.S), lambda *_: "100000000 90000000"))
    shop.storage.client.patch("pvc", "db", {"metadata": {"labels": {MAJOR: "17"}}})
    said = sloth("volumes", "restore", CLAIM, "--into", "db-old").output
    entry = re.search(r"- (\{name: db-old.*?\}\})", " ".join(said.split()))[1]
    assert "version: 17" in entry and re.search("sloth app psql .*db-old", said)
    spec = shop.world.spec.read_text()
    shop.world.spec.write_text(f"{spec}  addons: [{entry.replace('17', '18')}]\n")
    assert "addons/postgres-major" in sloth("addons", "plan").output
    shop.world.spec.write_text(f"{spec}  addons: [{entry}]\n")
    assert sloth("addons", "plan").exit_code == 0

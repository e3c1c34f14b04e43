"""A real PostgreSQL judges the log that the nodes ship, and what each restore makes of it."""

import os
import re
import shlex
import shutil
import signal
import subprocess
from contextlib import ExitStack

import pytest

from sloth.backup.names import MARK
from sloth.backup.read_newest_for_status import read_recent_backups
from sloth.backup.scripts import REPLACED_IN_ETCD, RUN, render_template
from sloth.runtime.load_spec_and_state import load
from tests.cli.backups.database import CLAIM, Database
from tests.cli.volumes.conftest import run_shell
from tests.kube.workloads.conftest import eventually
from tests.postgres_server import Postgres
from tests.runner.suites import ROOT
from tests.unit.backup.material import keys, pack_command
from tests.unit.state.aws_server import BUCKET
from tests.unit.state.conftest import aws, aws_process  # noqa: F401  fixtures
from tests.unpacking import require_packers

COVERS = (
    "sloth/backup/wal",
    "sloth/cluster/volume_restore/newer_database_warnings.py",
    "addons/postgres",
    "docs/reference/backup-databases.md",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq")


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened


@pytest.fixture
def unstarted(request, shop, data, stack):
    shop.world.host("work-1").handlers.insert(0, (re.compile(r"sh -c '# Prints the state of each path .*", re.S), run_shell))
    made = Database(shop, stack, **getattr(request, "param", {}))
    shop.configure(schedule="@daily", volumes={}, keep={"last": 1})
    data("backup schedule")
    shop.start_worker()
    return made


@pytest.fixture
def database(unstarted):
    """It has a backup with the note `a`."""
    unstarted.server.start()
    unstarted.write("a")
    unstarted.name = unstarted.back_up()
    return unstarted


@pytest.fixture
def restore(unstarted, envelope):
    """Restore the claim, and return the notes that it then has, and the command's warnings."""

    def run(flags="", *, is_gone=False):
        unstarted.kill()
        if is_gone:
            shutil.rmtree(unstarted.folder)
        code, document = envelope("volumes", "restore", CLAIM, "--yes", *shlex.split(flags))
        assert code == 0, document["errors"]
        return unstarted.read(), "\n".join(document["data"]["volumes"][0]["notes"])

    return run


def refuse(envelope, *words):
    [error] = envelope("volumes", "restore", "--yes", *words)[1]["errors"]
    return f"{error['code']}: {error['summary']}\n{error['detail']}"


def count_backups(shop):
    return len(list(shop.place.glob("shop-*Z.json")))


@pytest.mark.parametrize("unstarted", [{}, {"major": 14, "programs": "14"}], indirect=True, ids=["18", "14"])
def test_each_restore_goes_as_far_as_the_reference_says(database, restore):
    before_delete = database.write("b")
    database.server.ask("delete from notes")
    database.ship()
    idle = database.write("c")
    database.ship()
    database.write("lost")

    assert restore(is_gone=True)[0] == ["c"]
    notes, warnings = restore()
    assert notes == ["a"] and f"sloth volumes restore {CLAIM} --at latest" in warnings
    assert restore(f"--at '{before_delete}'")[0] == ["a", "b"]
    assert restore(f"--at '{idle}'")[0] == ["c"]  # no commit follows it
    assert restore(f"--backup {database.name}", is_gone=True)[0] == ["a"]
    assert restore("--at latest")[0] == ["c"]
    database.server.run("pg_amcheck", "--install-missing", "--heapallindexed", "--schema=public")
    assert not (database.folder / ".sloth-replay").exists()


def test_moment_outside_the_log_is_refused(shop, database, envelope):
    shop.claim("files")
    database.back_up()
    database.ship()
    assert re.match(r"volumes/no-copy: the WAL archive of .* ends at", refuse(envelope, CLAIM, "--at", "2999-01-01"))
    database.write("unshipped")
    error = envelope("volumes", "restore", CLAIM, "--yes", "--at", database.write("too"))[1]["errors"][0]
    assert error["hint"] == "run the same command again in a minute"
    assert "volumes/no-copy: no backup" in refuse(envelope, CLAIM, "--at", "2001-01-01 12:00+02:00")
    assert "volumes/no-copy: no backup" in refuse(envelope, "default/files", "--at", "latest")
    for text in ("noon", ""):
        assert "usage/command-line" in refuse(envelope, CLAIM, "--at", text)
    assert "usage/not-together" in refuse(envelope, CLAIM, "--at", "latest", "--path", "a")


def test_log_outlasts_a_crash_a_damaged_base_and_a_copy_without_one(shop, database, restore):
    database.write("b")
    archiver = int(database.server.ask("select pid from pg_stat_activity where backend_type = 'archiver'"))
    os.kill(archiver, signal.SIGSTOP)
    for note in "cd":
        database.write(note)
        database.server.ask("select pg_switch_wal()")
    database.server.stop(signal.SIGKILL)
    os.kill(archiver, signal.SIGKILL)
    database.kill()
    database.read()
    [damaged] = shop.place.glob(f"{database.back_up()}.volume-1.*")
    damaged.write_bytes(bytes(damaged.stat().st_size))
    shop.job.at_hold("begin", "echo live; exit")
    database.server.stop()
    database.back_up()
    database.read()
    database.write("e")
    database.ship()
    assert restore(is_gone=True)[0] == list("abcde")


def test_bad_batch_ends_the_log_with_a_warning_and_refuses_a_later_moment(database, restore, envelope):
    for note in "bcde":
        moment = database.write(note)
        database.ship()
    *_, second, third, _ = database.list_batches()
    original = third.read_bytes()

    third.write_bytes(original[:-1] + bytes([original[-1] ^ 1]))
    assert "is damaged" in refuse(envelope, CLAIM, "--at", moment)
    notes, warnings = restore(is_gone=True)
    assert notes == list("abc") and "is damaged" in warnings

    second.rename(second.with_name(re.sub(r"-\d{10}-", "-1999999999-", second.name)))  # which breaks its signature
    notes, warnings = restore(is_gone=True)
    assert notes == list("ab") and "is missing" in warnings


def test_location_that_is_away_costs_log_but_never_stops_the_database(shop, database, restore, envelope):
    shop.storage.client.patch("pv", "pv-db", {"spec": {"capacity": {"storage": "16Mi"}}})
    database.back_up()
    (shop.place / MARK).unlink()
    database.write("b")
    assert "could not be brought" in database.ship().err
    (shop.place / MARK).write_text("mounted")
    database.ship()
    stored = database.list_batches()

    (shop.place / MARK).unlink()
    database.server.ask("create table ballast as select repeat(md5(n::text), 30) from generate_series(1, 5000) n")
    database.ship()
    in_gap = database.write("c")
    database.ship()
    assert "was dropped" in database.server.log.read_text() and count_backups(shop) == 2
    assert database.server.ask("select failed_count, current_setting('archive_timeout') from pg_stat_archiver") == "0|0"
    assert not list(database.folder.glob(".sloth-backup-wal/*/0*")) and " none dropped " in shop.read_log_report()

    (shop.place / MARK).write_text("mounted")
    shop.claim("files")
    database.fire_timer()
    database.write("d")
    database.ship()
    assert count_backups(shop) == 3 and " shipped - " in shop.read_log_report()
    assert envelope("backup", "list")[1]["data"]["backups"][0]["volumes"] == [CLAIM]
    assert database.list_batches()[-1].parent != stored[0].parent
    assert "ends at" in refuse(envelope, CLAIM, "--at", in_gap)
    assert restore(is_gone=True)[0] == list("abcd")


def test_restored_or_rolled_back_database_gets_a_log_of_its_own(shop, database, restore):
    moment = database.write("b")
    database.write("undone")
    database.ship()
    restore(f"--at '{moment}'")
    database.fire_timer()
    database.server.stop()
    subprocess.run(["cp", "-a", database.folder, shop.folder / "snapshot"], check=True)
    database.read()
    for note in ("rolled", "back"):
        database.write(note)
        database.ship()
    database.kill()
    shutil.rmtree(database.folder)
    (shop.folder / "snapshot").rename(database.folder)
    database.read()
    database.ship()
    assert count_backups(shop) == 3
    database.write("c")
    database.ship()
    assert len({batch.parent for batch in database.list_batches()}) == 3
    assert restore(is_gone=True)[0] == list("abc")


def test_server_that_was_rolled_back_whole_comes_back_with_its_new_history(shop, database, restore):
    database.write("b")
    database.ship()
    database.server.stop()
    database.fire_timer()
    subprocess.run(["cp", "-a", database.folder, shop.folder / "snapshot"], check=True)
    assert shop.shell("cp-1", f"cp -a {RUN}/wal {shop.folder}/reports").ok
    database.read()
    for note in ("abandoned", "too", "and-this"):
        database.write(note)
        database.ship()
    database.kill()
    shutil.rmtree(database.folder)
    (shop.folder / "snapshot").rename(database.folder)
    assert shop.shell("cp-1", f"rm -r {RUN}/wal && cp -a {shop.folder}/reports {RUN}/wal").ok
    database.read()
    database.write("c")
    database.ship()
    assert shop.shell("cp-1", f"echo earlier >{RUN}/wal/boots/pv-db").ok
    for _ in range(2):
        database.fire_timer()
        database.end_pause()
    assert count_backups(shop) == 2
    assert restore(f"--backup {database.name} --at latest")[0] == list("abc")


@pytest.mark.parametrize("notes", ["", "b"])
def test_moment_before_drop_database_has_that_database(database, restore, notes):
    for note in notes:
        database.write(note)
    database.ship()
    moment = database.server.ask("select clock_timestamp()")
    database.server.env["PGDATABASE"] = "postgres"
    database.server.ask("drop database app")
    database.ship()
    database.server.env["PGDATABASE"] = "app"
    assert restore(f"--at '{moment}'")[0] == ["a", *notes]


def test_segment_that_cannot_be_read_stops_the_start_until_it_can(database, envelope):
    for note in "bcd":
        database.write(note)
        database.ship()
    database.kill()
    assert envelope("volumes", "restore", CLAIM, "--yes", "--at", "latest")[0] == 0
    segment = sorted(database.folder.glob(".sloth-replay/0*"))[-2]
    segment.chmod(0)
    assert database.server.launch().wait(120)
    segment.chmod(0o600)
    assert database.read() == list("abcd")


def test_status_reads_where_a_gap_ends_the_stored_log(shop, database):
    def read_gaps():
        options = shop.world.options
        chains = read_recent_backups(options, load(options).spec, shop.world.state.load(), ["pv-db"]).wal_chains
        return [volume for volume, chain in chains.items() if chain.has_gap]

    for note in "bc":
        database.write(note)
        database.ship()
    assert not read_gaps()
    database.list_batches()[-2].unlink()
    assert list(read_gaps()) == ["pv-db"]


def test_only_the_leader_with_a_valid_key_ships_and_only_into_the_volumes_own_log(shop, database, world):
    database.ship(ETCD_LEADER="8")
    assert not database.list_batches()
    [name] = database.folder.glob(".sloth-backup-wal/log/name-*")
    revoked = (
        REPLACED_IN_ETCD
        + subprocess.check_output(["jq", "-nr", "input.sealed_for", shop.place / f"{database.name}.json"], text=True).strip()
    )
    world.host("cp-1").files[revoked] = (b"", 0o600, "root:root")
    assert "was replaced" in database.fire_timer().err and not database.list_batches()
    del world.host("cp-1").files[revoked]
    (shop.folder / "pods").unlink()  # the API is down
    database.fire_timer(ETCD_DOWN="yes")
    stored = database.list_batches()
    name.rename(name.with_name(re.sub(r"wal-\w+", "wal-0123456789ab", name.name)))
    database.ship()
    assert stored and database.list_batches() == stored


def test_log_of_a_replaced_key_needs_a_moment(shop, database, restore, data):
    database.write("b")
    database.ship()
    data("certs rotate --backup-key --yes")
    assert restore(is_gone=True)[0] == ["a"]
    notes, warnings = restore("--at latest")
    assert notes == ["a", "b"] and "may be false" in warnings


def test_restore_names_the_moment_at_which_rows_and_files_match(shop, database, sloth, restore):
    files = shop.claim("files")
    database.back_up()
    database.write("without-file")
    database.ship()
    database.kill()
    for folder in (files, database.folder):
        shutil.rmtree(folder)
    said = " ".join(sloth("volumes", "restore", CLAIM, "default/files", "--yes").output.split())
    assert database.read() == ["a", "without-file"]
    flags = re.search(rf"are \d+ s newer than the files of default/files; .*? sloth volumes restore {CLAIM} (--at \S+)", said)[1]
    assert restore(flags)[0] == ["a"]


@pytest.mark.parametrize(("is_named", "notes"), [(False, ["a", "b"]), (True, ["a"])])
def test_restore_of_the_cluster_brings_the_newest_writes_unless_a_backup_is_named(shop, database, sloth, is_named, notes):
    files = shop.claim("files")
    name = database.back_up()
    database.write("b")
    database.ship()
    database.kill()
    for folder in (files, database.folder):
        shutil.rmtree(folder)
    done = sloth("backup", "restore", *[name] * is_named, "--yes")
    assert done.exit_code == 0, done.output
    said = " ".join(done.output.split())
    assert database.read() == notes
    assert ("--at latest" in said, "newer than the files" in said) == (is_named, not is_named)


def test_prune_keeps_the_log_of_the_kept_backups(database, restore, data):
    database.write("b")
    database.ship()
    old = database.list_batches()
    database.back_up()
    database.write("c")
    database.ship()
    data("backup prune --dry-run")
    assert set(old) < set(database.list_batches())
    assert data("backup prune --yes --allow-data-loss")["deleted"]
    assert not set(old) & set(database.list_batches())
    assert restore(is_gone=True)[0] == list("abc")


@pytest.mark.parametrize("is_relayed", [False, True])
def test_log_in_a_bucket_is_restored(shop, unstarted, data, restore, aws, monkeypatch, is_relayed):  # noqa: F811
    to = f"s3://{BUCKET}/wal-{is_relayed}?endpoint={aws.url}"
    login = {"accessKey": {"env": "AWS_ACCESS_KEY_ID"}, "secretKey": {"env": "AWS_SECRET_ACCESS_KEY"}}
    shop.configure(to=to, schedule="@daily", volumes={}, **login)
    data("backup schedule")
    unstarted.server.start()
    unstarted.write("a")
    data("backup create")
    for note in "bc":
        unstarted.write(note)
        unstarted.ship()
    if is_relayed:
        monkeypatch.setattr("sloth.backup.storage.BucketLocation.presign", lambda *_: None)
    assert restore(is_gone=True)[0] == list("abc")


def test_database_of_the_release_is_copied_and_gets_its_log_with_the_update(shop, unstarted, restore, stack):
    current = (unstarted.server.script, dict(unstarted.server.env))
    unstarted.server.use_release().start()
    unstarted.use_hooks()
    unstarted.write("a")
    unstarted.back_up()
    unstarted.fire_timer()
    assert " none off " in shop.read_log_report() and count_backups(shop) == 1
    assert restore(is_gone=True) == (["a"], "")

    unstarted.server.stop()
    unstarted.server.script, unstarted.server.env = current
    unstarted.use_hooks()
    unstarted.read()
    unstarted.fire_timer()
    unstarted.write("b")
    unstarted.ship()
    assert restore(is_gone=True)[0] == ["a", "b"]


def test_owners_own_archiving_wins(shop, database):
    database.server.ask("alter system set archive_command = 'true'")
    database.server.stop()
    database.read()
    database.back_up()
    database.fire_timer()
    assert database.server.ask("show archive_mode") == "off" and " none off " in shop.read_log_report()


def test_recipe_of_the_reference_brings_the_newest_writes(shop, database, stack, tmp_path):
    database.write("b")
    database.ship()
    by_hand = tmp_path / "by-hand"
    by_hand.mkdir()
    (by_hand / "key.pem").write_text(keys().key.reveal())
    [recipe] = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/reference/backup-databases.md").read_text(), re.S)
    entry = subprocess.check_output(
        ["jq", "-nr", "input.volumes[0] | .file, .log", shop.place / f"{database.name}.json"], text=True
    )
    base, log = (shop.place / name for name in entry.split())
    subprocess.run(["sh", "-ec", f"BASE={base} LOG={log}\n{recipe}"], cwd=by_hand, check=True)

    plain = Postgres(by_hand / "volume", stack)
    plain.script = 'exec postgres -k "$PGHOST" "$@"'
    plain.start()
    eventually(lambda: plain.ask("select pg_is_in_recovery()") == "f")
    assert plain.ask("select note from notes order by id").split() == ["a", "b"]


def test_shipping_is_no_change_of_a_stopped_databases_files(tmp_path):
    """Such a change would fail the move of its volume."""
    require_packers()
    (tmp_path / "volume/.sloth-backup-wal").mkdir(parents=True)
    (tmp_path / "volume/rows").touch()
    (tmp_path / "zstd").write_text(f'#!/bin/sh\ntouch {tmp_path}/volume/.sloth-backup-wal/$$; exec {shutil.which("zstd")} "$@"\n')
    (tmp_path / "zstd").chmod(0o755)
    fingerprint = ["sh", "-c", render_template("unpack_volume.sh"), "sh", "fingerprint", "-", tmp_path / "volume"]
    before = subprocess.check_output(fingerprint)
    pack = pack_command(str(tmp_path / "volume"), keys().certificate)
    subprocess.run(["sh", "-c", f"PATH={tmp_path}:$PATH {pack} >/dev/null"], check=True)
    assert subprocess.check_output(fingerprint) == before

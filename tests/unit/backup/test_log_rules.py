"""What `prune` deletes of a database's log, and what `status` says about it."""

from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sloth.backup.integrity import Row
from sloth.backup.read_key_certificate import compute_fingerprint
from sloth.backup.retention import select_backups_to_keep
from sloth.backup.state_entries import with_keys
from sloth.backup.storage import DirectoryLocation
from sloth.backup.wal.describe_batches_to_node import OpenedWal
from sloth.backup.wal.pruning import prune_wal, select_wal_bases
from sloth.backup.wal.read_archive_batches import Chain, list_batches
from sloth.backup.wal.record_point_in_time_restores import Rewind
from sloth.errors import KubernetesError
from sloth.health import backup_wal
from sloth.health.rule_input_types import NODES
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.saved_cluster_state import Record
from tests.unit.backup.material import keys

COVERS = ("sloth/backup/wal/pruning.py", "sloth/health/backup_wal.py")

DAY = 86400
NOW = 1_800_000_000
COPY = VolumeCopy(volume="pv", claim="shop/db", node="a", path="/a", file="f", size=1, sha256="", taken=NOW - 7200, log="log")


def name_segment(age):
    """The log has one segment for each day."""
    return f"{100 - age:024X}"


def describe_backup(copy):
    return Row("backup", 0, contents=object(), copies=(SimpleNamespace(copy=copy, problem=""),))


@pytest.mark.parametrize(
    ("bases", "oldest"), [([3, 1], 2), ([20, 10, 3], 9), ([20], 19), ([], 7), (["unread", 1], 30), (["other key"], 30)]
)
def test_prune_keeps_the_log_from_the_oldest_backup_that_leads_into_the_last_week(tmp_path, bases, oldest):
    key = "0" * 8 if "other key" in bases else compute_fingerprint(keys().certificate)[:8]
    log = f"shop-20270101T000000Z.volume-wal-{'0' * 12}-{key}"
    (tmp_path / log).mkdir()
    for age in range(31):
        (tmp_path / log / f"{name_segment(age)}-{name_segment(age)}-{NOW - age * DAY}-{'0' * 64}-a.tar.gz.cms").touch()
    ages = [age for age in bases if isinstance(age, int)]
    rows = [describe_backup(replace(COPY, log=log, log_after=name_segment(age), log_since=NOW - age * DAY)) for age in ages]
    rows += [Row("unread", 0)] if "unread" in bases else []
    place = DirectoryLocation(tmp_path)
    prune_wal(place, with_keys(Record(cluster="shop"), keys()), rows, NOW)
    assert sorted((NOW - batch.until) // DAY for batch in list_batches(place, log)) == list(range(oldest + 1))


@given(st.lists(st.booleans(), min_size=1, max_size=60), st.sampled_from([{"daily": 7, "weekly": 4}, {"weekly": 2}]))
def test_repeated_pruning_leaves_every_time_of_the_last_week_recoverable(begins_archive, policy):
    """A backup is made every six hours, and some begin a new archive."""
    made, history = [], []
    for number, is_first in enumerate(begins_archive):
        now = NOW + number * DAY // 4
        copy = replace(COPY, taken=now, log_since=now, log=f"log-{number}" if is_first or not made else made[-1].log)
        made.append(copy)
        history.insert(0, SimpleNamespace(copy=copy, manifest=SimpleNamespace(name=str(now))))
        kept = select_backups_to_keep({each.manifest.name: each.copy.taken for each in history}, [], policy)
        kept |= select_wal_bases(history, kept, policy, now)
        history = [each for each in history if each.manifest.name in kept]
        for copy in (copy for copy in made if copy.taken >= now - 7 * DAY):
            assert any(each.copy.log == copy.log and each.copy.taken <= copy.taken for each in history)
        assert sum(each.copy.taken < now - 7 * DAY for each in history) <= 1 + policy["weekly"]


@pytest.mark.parametrize(
    ("backup", "archive", "taken", "is_undone"),
    [("b", "a.wal", 9, True), ("c", "a.wal", 5, True), ("c", "a.wal", 9, False), ("c", "c.wal", 5, False), ("c", "", 5, False)],
)
def test_restore_undoes_earlier_backups_and_those_that_were_made_meanwhile(backup, archive, taken, is_undone):
    stored = SimpleNamespace(manifest=SimpleNamespace(name=backup), copy=replace(COPY, log=archive, taken=taken))
    assert Rewind("a", "", newest="b", finished=7).has_undone(stored) == is_undone


def test_batch_without_a_signed_url_is_an_error(monkeypatch):
    monkeypatch.setattr("sloth.backup.wal.describe_batches_to_node.make_one_time_key", lambda *_: None)
    place = SimpleNamespace(head=lambda *_: b"header", presign=lambda *_: None)
    replay = SimpleNamespace(batches=[SimpleNamespace(file="log/batch", size=9, until=NOW)])
    with pytest.raises(KubernetesError, match="signed URL"):
        list(OpenedWal(place, replay, keys().key).build_step_inputs("url"))


def build_view(monkeypatch, spoken, *, chain=None, age=9000, schedule="@daily", copy=COPY):
    """Describe a cluster with a database whose PersistentVolume has this age."""
    created = datetime.fromtimestamp(NOW - age, UTC).isoformat()
    claim = SimpleNamespace(volume=SimpleNamespace(claim="shop/db", created=created, nodes=("a",)), is_database=True)
    monkeypatch.setattr(backup_wal, "list_included_pvcs", lambda *_: {"shop/db": "pv", "shop/files": "other"})
    monkeypatch.setattr(backup_wal, "read_pvcs", lambda _: [claim])
    monkeypatch.setattr(backup_wal, "get_installed_schedule", lambda _: (schedule, "s3://a" if schedule else ""))
    backups = SimpleNamespace(wal_chains={"pv": chain} if chain else {}, rows=[describe_backup(copy)], address="s3://a")
    spec = SimpleNamespace(backup=None)
    return SimpleNamespace(
        now=NOW, cluster_now=NOW, spec=spec, record=Record(cluster="shop"), backups=backups, spoken=lambda _key: spoken
    )


@pytest.mark.parametrize(
    ("report", "settings", "warnings", "risks"),
    [
        ("", {}, 1, 0),  # a hook has ended the archive
        ("none - - 0 -", {}, 1, 0),
        ("none - - 0 -", {"age": 100}, 0, 1),
        (f"none new log {NOW - 100} -", {}, 0, 1),
        (f"none new log {NOW - 200} -", {}, 1, 0),
        ("", {"schedule": ""}, 0, 0),
    ],
)
def test_database_without_an_archive_for_three_minutes_is_a_warning(monkeypatch, report, settings, warnings, risks):
    view = build_view(monkeypatch, [("leader", f"shop/db {NOW} {report}|")], copy=replace(COPY, log=""), **settings)
    found = [
        [each.code for each in rule(view)] for rule in (backup_wal.check_wal_archives, backup_wal.check_missing_wal_archives)
    ]
    assert found == [["backup-log-unused"] * warnings, ["backup-log-unused"] * risks]


@pytest.mark.parametrize(
    ("age", "report", "code", "loss"),
    [
        (5, f"shipped - log {NOW - 25} -", "ok", 25),
        (5, f"failed - log {NOW - 60} - it is full", "ok", 60),
        (5, f"failed - log {NOW - 600} - it is full", "backup-log-behind", 600),
        (5, f"shipped - log {NOW - 600} -", "backup-log-behind", 600),
        (600, f"shipped - log {NOW - 620} -", "backup-log-behind", 620),
        (5, f"none dropped log {NOW - 100} -", "backup-log-dropped", 100),
        (5, f"failed dropped log {NOW - 100} - it is full", "backup-log-dropped", 100),
        (5, f"shipped dropped next {NOW - 25} -", "backup-log-dropped", 7200),
        (5, f"shipped dropped log {NOW - 25} -", "ok", 25),
        (5, f"none new log {NOW - 100} -", "backup-log-unused", 100),
        (5, f"shipped new next {NOW - 25} -", "backup-log-unused", 7200),
        (5, "none off - 0 -", "backup-log-unused", 7200),
        (5, f"stopped - log {NOW - 5000} -", "ok", 5000),
        (5, f"stopped dropped log {NOW - 5000} -", "backup-log-dropped", 5000),
        (5, f"shipped - log {NOW - 25} - gap", "backup-log-behind", 3000),
        (5, f"shipped - log {NOW - 25} {name_segment(1)}", "ok", 25),
        (5, f"shipped - log {NOW - 25} {name_segment(0)}", "backup-log-behind", 3000),
        (5, "nonsense", "backup-log-unused", 7200),
    ],
)
def test_status_trusts_only_a_current_log_that_has_a_base(monkeypatch, age, report, code, loss):
    spoken = [("leader", f"shop/db {NOW - age} {report}|"), ("former", f"shop/db {NOW - 9000} failed - log 0 - old|")]
    chain = Chain((), NOW - 3000, has_gap=report.endswith("gap"), last=name_segment(1))
    view = build_view(monkeypatch, spoken[:1] if report == "nonsense" else spoken, chain=chain)
    findings = [*backup_wal.check_wal_archives(view), *backup_wal.check_missing_wal_archives(view)]
    assert [finding.code for finding in findings] == [code]
    assert [each["loss"] for each in backup_wal.describe_database_losses(view)] == [loss]


@pytest.mark.parametrize(
    ("noticed", "has_ssh", "loss", "command"),
    [(540, False, 60, "sloth recover"), (540, True, 600, "sloth ssh"), (700, False, 600, "sloth ssh")],
    ids=["power cut", "only the kubelet is down", "the kubelet had stopped earlier"],
)
def test_time_in_which_the_node_was_off_is_no_loss(monkeypatch, noticed, has_ssh, loss, command):
    since = datetime.fromtimestamp(NOW - noticed, UTC).strftime("%FT%TZ")
    facts = {
        "backup.logs": f"shop/db {NOW} failed - log {NOW - 600} - its node a does not answer|",
        NODES: f"a\tv1.36.3\t\tReady=Unknown \t\t{since} {since}\nb\tv1.36.3\t\tReady=True",
    }
    view = build_view(monkeypatch, [])
    view.spoken, view.answered = lambda key: [("leader", facts[key])], lambda _: has_ssh
    [database], [finding] = backup_wal.describe_database_losses(view), backup_wal.check_wal_archives(view)
    assert database["loss"] == loss and finding.hint.startswith(command)

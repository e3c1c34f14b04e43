"""Each way in which backups stop protecting gives its finding, and pruning without a person stops at each doubt."""

import hashlib
import json
import shutil
import time
from collections import namedtuple
from dataclasses import asdict, replace
from functools import partial
from unittest.mock import Mock

import pytest

from sloth.backup import read_newest_for_status
from sloth.backup.catalogue import choose_backup, find_backup, open_backup_location
from sloth.backup.defer_lowered_retention import with_imported_retention, with_previous_retention
from sloth.backup.detect_replaced_backups import digest_manifest
from sloth.backup.detect_vanished_backups import Inventory
from sloth.backup.generate_keys_and_sign import append_signature, compute_fingerprint
from sloth.backup.last_drill import LastDrill, with_last_drill
from sloth.backup.names import ARCHIVE, MANIFEST, MARK, build_backup_name, build_volume_filename, list_complete_backups
from sloth.backup.state_entries import (
    UnfinishedRestore,
    with_backup_location,
    with_installed_schedule,
    with_keys,
    with_last_backup,
    with_unfinished_restore,
)
from sloth.backup.storage import DirectoryLocation
from sloth.errors import SlothError
from sloth.health import backups
from sloth.health.rule_input_types import VOLUMES, View
from sloth.health.rule_registry import RULES
from sloth.model.common_command_options import Options
from sloth.model.local_volume_types import PROVISIONED_BY, build_local_volume_fields
from sloth.model.node import Lease
from sloth.model.node_inspection_facts import Facts
from sloth.model.outdated_state_export import ExportGap
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import BackupSpec, ClusterSpec, KeepSpec
from sloth.operations.backup import action_prune, prune_unattended
from sloth.operations.backup.phase_list_uploaded_backups import UploadedBackups
from tests.screen import run_on_screen
from tests.unit.backup.material import keys

COVERS = (
    "sloth/operations/backup/prune_unattended.py",
    "sloth/operations/backup/phase_list_uploaded_backups.py",
    "sloth/model/outdated_state_export.py",
)

DAY = 86400
ZEROS = hashlib.sha256(bytes(500)).hexdigest()
Usage = namedtuple("Usage", "total free")


class Shop:
    """A cluster with a daily schedule and the claim shop/db. Its backups are signed, and their files are not encrypted."""

    def __init__(self, folder, cluster="shop"):
        self.cluster, self.runs_here = cluster, False
        self.files, self.copied = ("-",), False  # it also stands in for the loaded spec
        self.options, self.place, self.now = Options(state_dir=folder / "data"), DirectoryLocation(folder / "place"), time.time()
        self.place.write(MARK, b"yes")
        # Pruning counts the schedule's runs, so the last one is 11 hours ago at any time of day.
        schedule = time.strftime("%M %H * * *", time.gmtime(self.now - 11 * 3600))
        self.backup = BackupSpec(to=self.place.address, schedule=schedule)
        self.record = with_installed_schedule(with_keys(Record(cluster="shop"), keys()), schedule, self.place.address)
        self.facts = {"backup.result": "success", "backup.timer": "active", "backup.sent": ""}
        self.annotations, self.gap, self.usage = {PROVISIONED_BY: "local-path"}, None, Usage(10**9, 10**9)
        self.silence, self.created = "", ""
        self.source, self.owners, self.labels = build_local_volume_fields("cp", "/db"), "", ""
        self.state = Mock(load=lambda: self.record, save=partial(setattr, self, "record"))

    @property
    def spec(self):
        return ClusterSpec(name="shop", backup=self.backup)

    def store(self, days, *, with_claim=True, volume="pv", key="", revision=1, is_sent=True, unpacked=0, base=""):
        taken = int(self.now - days * DAY)
        name = build_backup_name(self.cluster, taken)
        copy = {"volume": volume, "claim": "shop/db", "node": "cp", "path": "/db", "file": build_volume_filename(name, 1)}
        copy["base"] = {"file": build_volume_filename(base, 1), "size": 500, "sha256": ZEROS, "unpacked": 0} if base else None
        copies = [{**copy, "size": 500, "sha256": ZEROS, "taken": taken, "unpacked": unpacked}] if with_claim else []
        fields = dict.fromkeys(
            ["node", "distribution", "kubernetes", "etcd", "data_sha256", "files_sha256", "archive_sha256"], ""
        )
        fields |= dict.fromkeys(["schema", "revision", "compacted", "hash", "keys", "data_size"], 1)
        fields |= {"name": name, "cluster": self.cluster, "taken": taken, "archive_size": 500, "volumes": copies}
        fields |= {"sealed_for": key or compute_fingerprint(keys().certificate), "volume_scope": "spec" if with_claim else ""}
        fields |= {"revision": revision, "archive_sha256": ZEROS}
        for file in (name + ARCHIVE, *(each["file"] for each in copies)):
            self.write(file, bytes(500))
        self.write(name + MANIFEST, append_signature(json.dumps(fields).encode() + b"\n", keys().signing_key))
        digest = digest_manifest(self.place.read(name + MANIFEST))
        self.facts["backup.sent"] += f" {name} {name}:{digest}" if is_sent and not key else ""
        return name

    def write(self, file, content):
        (self.place.folder / file).write_bytes(content)

    def lose(self, name):
        for file in self.place.folder.glob(f"{name}*"):
            file.unlink()

    def apply(self, **keep):
        self.backup = replace(self.backup, keep=KeepSpec(**keep))
        document = {"spec": {"backup": {"keep": keep}}}
        self.record = replace(with_previous_retention(self.record, document), document=document)

    def look(self):
        volume = {**self.source, "claimRef": {"namespace": "shop", "name": "db"}}
        listing = f"pv\t\tBound\t{json.dumps(volume)}\t{json.dumps(self.annotations)}\t{self.created}\n"
        listing += f"shop/db\t{self.owners}\t{self.labels}\nend"
        facts = {**self.facts, VOLUMES: listing}
        lease = Lease(name="cp", pool="cp", role="control-plane", provider="ssh", mesh_address="", pod_cidr="")
        view = View(leases=[lease], running=frozenset({"cp"}), version="", now=self.now, facts={"cp": Facts(values=facts)})
        found = read_newest_for_status.read_recent_backups(
            self.options, self.spec, self.record, ["pv"], backups.list_uploaded_backups(view)
        )
        return replace(view, spec=self.spec, record=self.record, backups=found, export_gap=self.gap, runs_here=self.runs_here)

    def find_codes(self):
        view = self.look()
        findings = [each for rule in RULES if rule.check.__module__ == backups.__name__ for each in rule.apply(view)]
        codes = {finding.code.removeprefix("backup-") for finding in findings} - {"ok"}
        assert (backups.describe_backups(view, findings) or {}).get("protected", False) == bool(view.backups.rows and not codes)
        return codes

    def prune(self):
        return prune_unattended.prune_unattended(self.options, self)

    def prune_by_hand(self, dry_run=False, **how):
        return action_prune.prune_backups(self.options, yes=True, dry_run=dry_run, **how)

    def note(self):
        """Do what `backup create` does after it has stored a backup."""
        Inventory(open_backup_location(self.options, self.spec), self.record, asdict(self.backup.keep)).renew()

    def change_machine(self):
        shutil.rmtree(self.options.state_dir, ignore_errors=True)

    def count(self):
        return len(list_complete_backups(self.place.names(), self.cluster))


@pytest.fixture
def shop(tmp_path, monkeypatch):
    made = Shop(tmp_path)
    monkeypatch.setattr("sloth.files.detect_network_file_system.list_mounts", lambda: [(made.place.folder.resolve(), "nfs4")])
    monkeypatch.setattr(read_newest_for_status.shutil, "disk_usage", lambda _: made.usage)
    for module in (action_prune, prune_unattended):
        monkeypatch.setattr(module, "state_of", lambda *_: made.state)
        monkeypatch.setattr(module, "ask_for_sent", lambda *_: UploadedBackups(made.facts["backup.sent"].split(), made.silence))
    monkeypatch.setattr(action_prune, "load_selected_spec", lambda _: made)
    monkeypatch.setattr(action_prune, "find_damage", lambda *_: "")  # tests/cli/backups/test_state.py reads real files
    return made


@pytest.mark.parametrize(
    ("days", "codes"),
    [([], {"missing"}), ([0.9], set()), ([2.1], {"overdue", "claim-stale"}), ([-9], {"overdue"}), ([0, -9], set())],
)
def test_age_is_compared_with_the_schedule(shop, days, codes):
    for each in days:
        shop.store(each)
    assert shop.find_codes() == codes


def test_claim_needs_a_recent_copy_unless_it_cannot_have_one(shop):
    shop.store(0, with_claim=False)
    assert shop.find_codes() == {"claim-missing"}
    shop.store(9)
    assert shop.find_codes() == {"claim-stale"}
    shop.annotations = {}
    assert shop.find_codes() == {"claim-uncopied"}


@pytest.mark.parametrize(
    ("change", "code"),
    [
        (lambda shop: shop.facts.update({"backup.result": "exit-code"}), "failed"),
        (lambda shop: shop.facts.update({"backup.timer": "inactive"}), "not-scheduled"),
        (lambda shop: vars(shop).update(backup=replace(shop.backup, schedule="@hourly")), "not-scheduled"),
        (lambda shop: vars(shop).update(usage=Usage(5000, 4000)), "place-full"),
        (lambda shop: vars(shop).update(usage=Usage(10**6, 50_000)), "place-full"),
        (lambda shop: vars(shop).update(gap=ExportGap(kind="missing", text="", hint="")), "key-only-here"),
        (lambda shop: vars(shop).update(gap=ExportGap(kind="outdated", text="", hint="")), "export-outdated"),
        (lambda shop: shop.lose(shop.store(5)), "vanished"),
        (lambda shop: shop.lose("shop-"), "vanished"),
        (lambda shop: shop.facts.update({"backup.protection": "shop-1:open"}), "unprotected"),
        (lambda shop: shop.facts.update({"backup.protection": "shop-1:unknown"}), "unprotected"),
        (lambda shop: shop.facts.update({"backup.protection": "shop-1:versioned"}), "unprotected"),  # with this machine's key
        (lambda shop: shop.place.write("shop-0.lineage", b"noise"), "ambiguous"),
    ],
)
def test_each_fault_has_its_finding(shop, change, code):
    shop.store(0)
    change(shop)
    assert shop.find_codes() == {code}


def test_place_that_is_away_or_on_this_machine_is_a_warning(shop):
    shop.record = with_backup_location(shop.record, shop.place.address)
    shop.place.delete(MARK)
    assert shop.find_codes() == {"unreadable"}
    shop.place = DirectoryLocation(shop.options.state_dir / "backups" / "shop")
    shop.place.write(MARK, b"yes")
    shop.backup, shop.record = BackupSpec(), with_installed_schedule(shop.record, "", "")
    shop.store(0)
    assert shop.find_codes() == {"only-here"}


@pytest.mark.parametrize(("kind", "codes"), [("ext4", {"only-here"}), ("virtiofs", {"only-here"}), ("cifs", set())])
def test_folder_is_elsewhere_only_on_a_network_file_system(shop, monkeypatch, kind, codes):
    monkeypatch.setattr("sloth.files.detect_network_file_system.list_mounts", lambda: [(shop.place.folder.resolve(), kind)])
    shop.store(0)
    assert shop.find_codes() == codes


def test_cluster_without_backups_has_a_risk_unless_it_is_local(shop):
    shop.backup, shop.record = BackupSpec(), Record(cluster="shop")
    assert shop.find_codes() == {"missing"}
    shop.runs_here = True
    assert shop.find_codes() == set()


def test_only_a_failed_drill_warns(shop):
    shop.store(0)
    for outcome, codes in (("failed", {"drill-failed"}), ("partial", set()), ("passed", set())):
        shop.record = with_last_drill(shop.record, LastDrill(name="a", taken=1, at=2, seconds=3, outcome=outcome))
        assert shop.find_codes() == codes


@pytest.mark.parametrize("see", [Shop.note, Shop.prune, Shop.prune_by_hand])
@pytest.mark.parametrize("later", [{"volume": "new"}, {"with_claim": False}])
def test_lost_last_copy_is_reported_until_a_person_prunes(shop, see, later):
    shop.apply(last=1)
    held = shop.store(3)
    shop.store(2, **later)
    see(shop)
    assert "vanished" not in shop.find_codes()
    shop.lose(held)
    assert shop.prune().warnings == (f"{held} has vanished",)
    for days in (1, 0.5):
        shop.store(days, **later)
        shop.note()
        shop.prune_by_hand(dry_run=True)
        assert "vanished" in shop.find_codes()
        with pytest.raises(SlothError, match=f"{held} has vanished"):
            shop.prune()
    assert held in shop.prune_by_hand().warnings[0]
    shop.store(0, **later)
    assert "vanished" not in shop.find_codes()
    assert shop.prune().data["deleted"]


@pytest.mark.parametrize("is_noted", [True, False])
@pytest.mark.parametrize("run", [Shop.note, Shop.prune])
def test_loss_is_reported_until_prune_would_have_deleted_the_backup(shop, is_noted, run):
    shop.apply(last=2)
    lost = shop.store(3)
    if is_noted:
        shop.note()
    shop.lose(lost)
    for days, is_reported in ((2, True), (1, False)):
        shop.store(days)
        assert ("vanished" in shop.find_codes()) == is_reported
        run(shop)
        assert ("vanished" in shop.find_codes()) == is_reported


def test_expired_backup_is_not_missed_if_a_later_one_has_the_last_copy(shop):
    shop.apply(last=1)
    expired = shop.store(3)
    shop.note()
    shop.store(2)
    shop.store(0, volume="new")
    shop.lose(expired)
    assert "vanished" not in shop.find_codes()


def test_person_can_accept_the_loss_of_the_newest_upload(shop):
    shop.store(0.5)
    shop.lose(shop.store(0.1))
    assert shop.find_codes() == {"vanished"}
    shop.prune_by_hand()
    assert shop.find_codes() == set()


def test_backup_for_another_key_does_not_count(shop):
    shop.apply(last=1)
    theirs = shop.store(0, key="other")
    assert shop.find_codes() == {"missing"}
    ours = shop.store(0.5)
    shop.note()
    assert shop.find_codes() == set()
    assert [row.name for row in read_newest_for_status.read_recent_backups(shop.options, shop.spec, shop.record).rows] == [ours]
    assert find_backup(shop.place, "shop", shop.record, "").name == ours
    shop.lose(ours)
    assert shop.find_codes() == {"vanished"}
    shop.store(0.4)
    shop.lose(theirs)
    assert shop.find_codes() == set()


def test_pruned_backups_have_not_vanished_even_if_keep_grows(shop):
    shop.apply(last=2)
    names = [shop.store(days) for days in (3, 2, 1, 0)]
    assert shop.prune().data["deleted"] == names[:2]
    shop.apply(last=9)
    assert shop.find_codes() == set()
    shop.facts["backup.sent"] = ""
    shop.lose(names[2])
    assert shop.find_codes() == {"vanished"}


@pytest.mark.parametrize(
    ("policies", "kept"),
    [
        ([{"last": 3}, {"last": 1}], 3),
        ([{}, {"last": 1}], 5),
        ([{"last": 3}, {}, {"last": 1}], 5),
        ([{"daily": 4}, {"last": 1}], 4),
    ],
)
def test_lowered_keep_waits_for_a_person(shop, policies, kept):
    for days in range(1, 6):
        shop.store(days)
    for policy in [*policies, policies[-1]]:
        shop.apply(**policy)
    assert "was lowered" in shop.prune().warnings[0]
    assert shop.count() == kept
    action_prune.prune_backups(shop.options, yes=True, dry_run=False)
    shop.store(0)
    assert (shop.prune().warnings, shop.count()) == ((), 1)


def test_keep_that_is_not_applied_deletes_nothing_more(shop):
    shop.apply(last=3)
    for days in range(5):
        shop.store(days)
    shop.backup = replace(shop.backup, keep=KeepSpec(last=1))
    shop.prune()
    assert shop.count() == 3


def _lose_the_last(shop):
    name = shop.store(0)
    shop.record = with_backup_location(with_last_backup(shop.record, name, 1), shop.place.address)
    shop.lose(name)


@pytest.mark.parametrize(
    "doubt",
    [
        lambda shop: shop.store(-9),
        _lose_the_last,
        lambda shop: shop.lose(shop.store(0)),  # only its node knows of it
        lambda shop: shop.store(1, revision=2, is_sent=False),
        lambda shop: vars(shop).update(silence="cp could not be asked"),
        lambda shop: vars(shop).update(record=with_imported_retention(shop.record)),
        lambda shop: vars(shop).update(record=replace(shop.record, imported_at=1)),
        lambda shop: vars(shop).update(
            record=with_unfinished_restore(shop.record, UnfinishedRestore(name="a", begun=1, node="cp"))
        ),
        lambda shop: shop.state.lock.configure_mock(
            side_effect=lambda _: vars(shop).update(record=replace(shop.record, revision=9))
        ),
    ],
)
def test_doubt_stops_pruning_without_a_person(shop, doubt):
    shop.apply(last=1)
    for days in (3, 2, 1):
        shop.store(days)
    doubt(shop)
    before = shop.place.names()
    with pytest.raises(SlothError) as caught:
        shop.prune()
    assert (caught.value.code, shop.place.names()) == ("backup/prune-doubt", before)


def test_last_copy_of_a_claim_stays_without_a_person(shop):
    shop.apply(last=1)
    holder, *_ = [shop.store(days, with_claim=days == 3) for days in (3, 2, 1)]
    assert holder in shop.prune().data["kept"]
    assert shop.count() == 2


@pytest.mark.parametrize("witness", ["this machine", "the inventory", "a node"])
def test_replacement_that_a_node_has_signed_never_counts(shop, witness):
    shop.apply(last=1)
    *_, good, name = [shop.store(days) for days in (0.9, 0.6, 0.3)]
    if witness != "a node":
        shop.facts["backup.sent"] = ""
    if witness == "this machine":
        assert shop.find_codes() == set()
    if witness == "the inventory":
        shop.note()
        shop.change_machine()
    original = shop.place.read(name + MANIFEST)
    shop.store(0.3, revision=2, is_sent=False)
    assert shop.find_codes() == {"replaced", "not-whole"}
    place = open_backup_location(shop.options, shop.spec)
    assert choose_backup(place, "shop", shop.record, "", certain=True).name == good
    for refused in (shop.prune, lambda: choose_backup(place, "shop", shop.record, name)):
        with pytest.raises(SlothError, match="was replaced"):
            refused()
    assert good in shop.prune_by_hand().data["kept"]
    shop.place.write(name + MANIFEST, original)
    assert choose_backup(open_backup_location(shop.options, shop.spec), "shop", shop.record, "").name == name


def test_node_cannot_discredit_a_backup_that_was_seen(shop):
    name = shop.store(0)
    assert shop.find_codes() == set()
    shop.facts["backup.sent"] = f"{name}:other"
    assert "replaced" in shop.find_codes()
    assert choose_backup(open_backup_location(shop.options, shop.spec), "shop", shop.record, "").name == name


@pytest.mark.parametrize("file", [ARCHIVE, ".volume-1" + ARCHIVE])
def test_status_notices_other_bytes_of_the_same_size_in_an_old_backup(shop, file):
    old, _ = shop.store(5), shop.store(0)
    assert shop.find_codes() == set()
    shop.place.write(old + file, b"x" * 500)
    assert shop.find_codes() == {"replaced"}
    shop.place.write(old + file, bytes(500))
    assert shop.find_codes() == set()


@pytest.mark.parametrize("text", [None, b"noise", b'{"names": [], "until": "shop-99990101T000000Z"}'])
@pytest.mark.parametrize("is_other_machine", [False, True])
def test_lost_inventory_stops_pruning_until_a_person_prunes(shop, text, is_other_machine):
    shop.apply(last=1)
    for days in (3, 2):
        shop.store(days)
    shop.prune()
    if is_other_machine:
        shop.change_machine()
    shop.place.delete("shop.inventory")
    if text:
        shop.place.write("shop.inventory", text)
    shop.store(0.1)
    shop.note()
    assert shop.find_codes() == {"vanished"}
    with pytest.raises(SlothError, match="deleted or overwritten"):
        shop.prune()
    shop.prune_by_hand()
    assert shop.find_codes() == set()


def test_imported_keep_deletes_nothing_until_it_is_confirmed_or_changed(shop):
    shop.apply(last=1)
    for days in range(1, 5):
        shop.store(days)
    shop.record = with_imported_retention(shop.record)
    assert "--trust-import" in shop.prune_by_hand(dry_run=True).text
    with pytest.raises(SlothError) as caught:
        shop.prune_by_hand()
    assert (caught.value.code, shop.count()) == ("state/outdated-import", 4)
    for last, how in ((3, {}), (1, {"trust_import": True})):
        shop.backup = replace(shop.backup, keep=KeepSpec(last=last))
        shop.prune_by_hand(**how)
        assert shop.count() == last
    shop.store(0)
    assert shop.prune().data["deleted"]


@pytest.mark.parametrize(("answers", "left"), [("n", 4), ("yn", 4), ("yy", 1)])
def test_trust_in_an_imported_keep_is_no_consent_to_the_deletions(shop, answers, left):
    shop.apply(last=1)
    for days in range(1, 5):
        shop.store(days)
    shop.record = with_imported_retention(shop.record)
    screen = run_on_screen(f"backup prune --state-dir {shop.options.state_dir}", answers)
    assert (len(screen.questions), shop.count()) == (len(answers), left), screen.text
    assert "would delete 3 backups" in "".join(screen.questions[0])

"""What a former node uploads after a restore never counts as the newest backup, whichever copy of the record is used."""

import json
import os
import time
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.backup.catalogue import catalogue, choose_backup, find_backup
from sloth.backup.generate_keys_and_sign import append_signature
from sloth.backup.integrity import list_intact_volume_backups
from sloth.backup.pruning import plan_pruning
from sloth.backup.state_entries import UnfinishedRestore, get_initial_lineage, record_after_delete, with_keys
from sloth.backup.storage import DirectoryLocation
from sloth.backup.track_restore_lineage import read_lineages, start_lineage, store_lineage, with_lineage
from sloth.cluster.volume_restore.backup_choice import read_volume_backups_at
from sloth.errors import SlothError
from sloth.model.saved_cluster_state import Record
from tests.unit.backup.material import keys
from tests.unit.commands import toy_state
from tests.unit.commands.restore_flow import LINEAGE

COVERS = (
    "sloth/backup/track_restore_lineage.py",
    "sloth/backup/choose_most_current_backup.py",
    "sloth/backup/pruning.py",
    "sloth/operations/backup/phase_start_new_backup_lineage.py",
    "sloth/operations/backup/prune_unattended.py",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq")


@pytest.fixture
def upload(shop, data):
    """Let the timer of a node named cp-1 fire, whose etcd has that lineage. The revision is always the same, as with K3s."""
    shop.prunes = False
    shop.configure(schedule="@daily", volumes={}, keep={"last": 1, "hourly": 0, "daily": 0, "weekly": 0})
    data("up")
    shop.start_worker()
    shop.claim("db")

    def fire(lineage=""):
        shop.site.data.with_suffix(".lineage").write_text(lineage)
        done = shop.fire_timer()
        assert done.ok, done.err
        return done.out.splitlines()[-1]

    return fire


@pytest.fixture
def restore(world, data):
    """Restore, and return the lineage that etcd has got."""

    def run(name=""):
        data(f"backup restore --allow-data-loss --yes {name}")
        return world.host("cp-1").text(LINEAGE)

    return run


@pytest.fixture
def rehearse(restore, monkeypatch):
    """Restore as onto new machines, which have no data to back up first."""
    monkeypatch.setattr("sloth.operations.backup.action_restore._back_up_current_data", lambda *_: None)
    return restore


def find_newest(shop, record):
    place = DirectoryLocation(shop.place)
    return choose_backup(place, "shop", record, "", certain=True).name, list_intact_volume_backups(
        catalogue(place, "shop", record)
    )[0].manifest.name


def test_stale_uploads_are_passed_over_with_any_record(shop, world, data, upload, restore):
    older, source = upload(), upload()
    exported = world.state.load()
    first = restore()
    stale = upload()
    for record in (world.state.load(), exported):
        assert find_newest(shop, record) == (source, source)
    assert [row["name"] for row in data("backup list")["backups"] if row["superseded"]] == [stale]
    assert stale not in (data("backup show")["name"], data("status", None)["backup"]["name"])
    assert source not in data("backup prune --dry-run")["deleted"]

    fresh, _ = upload(first), upload()
    assert find_newest(shop, exported) == (fresh, fresh)

    world.state.restore(replace(world.state.load(), backup=exported.backup))
    second = restore(older)
    upload(first)
    assert first != second
    assert find_newest(shop, exported) == (older, fresh)


def test_superseded_backup_is_restored_by_name_and_then_counts(shop, world, upload, restore):
    upload()
    restore()
    stale = upload()
    restore(stale)
    upload()
    assert find_newest(shop, world.state.load()) == (stale, stale)


def test_cluster_that_is_created_after_a_restore_is_not_superseded(shop, world, data, upload, restore):
    upload()
    restore()
    kept = record_after_delete(world.state.load())
    world.state.save(replace(world.state.load(), backup=kept.backup))
    data("up")
    shop.clock = int(time.time())
    name = upload()
    assert choose_backup(DirectoryLocation(shop.place), "shop", kept, "").lineage == get_initial_lineage(kept) != ""
    assert find_newest(shop, kept) == (name, name)


def test_damaged_note_is_a_doubt_until_the_record_that_knows_it_writes_it_again(shop, world, data, envelope, upload, restore):
    source = upload()
    exported = world.state.load()
    restore()
    knowing = world.state.load()
    [note] = shop.place.glob("*.lineage")
    fields = json.loads(note.read_text().splitlines()[0])
    signed_by_node = append_signature(json.dumps({**fields, "until": 0}).encode() + b"\n", keys().signing_key)
    world.state.restore(exported)
    toy_state.forget_copies(world)  # else the record would learn of the restore from the nodes
    note.write_text("")
    assert data("backup restore --dry-run")  # this machine remembers the note
    shop.change_machine()
    for text in (b"", signed_by_node):
        note.write_bytes(text)
        for verb in ("restore", "prune"):
            assert envelope("backup", verb, "--dry-run")[1]["errors"][0]["code"] == "backup/which"
        assert not any(row["superseded"] for row in data("backup list")["backups"])
    world.state.restore(knowing)
    data("backup create --no-volumes")
    assert find_newest(shop, exported)[1] == source


def test_deleted_note_lets_no_stale_upload_count(shop, world, data, envelope, upload, restore):
    upload()
    exported = world.state.load()
    fresh, _ = upload(restore()), upload()
    next(shop.place.glob("*.lineage")).unlink()
    world.state.restore(exported)
    toy_state.forget_copies(world)
    assert data("backup show")["name"] == fresh
    shop.change_machine()
    for verb in ("restore", "prune"):
        assert envelope("backup", verb, "--dry-run")[1]["errors"][0]["code"] == "backup/which"


def test_rehearsal_on_other_machines_supersedes_nothing(shop, world, data, upload, restore):
    upload()
    before = world.state.load()
    rehearsal = restore()
    production = before.with_node("cp-1", host_keys=("ssh-ed25519 other",))
    own = upload()
    assert find_newest(shop, production) == (own, own)
    with pytest.raises(SlothError, match="may have been a test"):
        find_newest(shop, replace(production, imported_at=int(time.time())))

    theirs = upload(rehearsal)
    rows = catalogue(DirectoryLocation(shop.place), "shop", production)
    assert [row.name for row in rows if row.superseded] == [theirs]
    assert own in plan_pruning(rows, production, {"last": 1}, time.time()).kept
    with pytest.raises(SlothError, match="another copy of the state"):
        find_newest(shop, production)

    # Production's own restore settles it for good.
    lineages = read_lineages(DirectoryLocation(shop.place), "shop", production, os.listdir(shop.place))
    request = UnfinishedRestore(name=own, begun=int(time.time()), node="cp-1")
    restored = with_lineage(production, start_lineage(request, production, lineages, [row.contents for row in rows]))
    upload(rehearsal)
    assert find_newest(shop, restored) == (own, own)


def import_elsewhere(record):
    """Return the record as an import of a cluster whose machines were not the restored ones."""
    return replace(record.with_node("cp-1", host_keys=("ssh-ed25519 other",)), imported_at=int(time.time()))


def list_counting(shop, record, chosen):
    rows = read_volume_backups_at(DirectoryLocation(shop.place), "shop", SimpleNamespace(record=record), chosen).rows
    return [row.name for row in rows if not row.superseded]


def test_import_never_guesses_whether_a_restore_was_a_rehearsal(shop, world, upload, rehearse):
    source = upload()
    imported, place = import_elsewhere(world.state.load()), DirectoryLocation(shop.place)
    rehearsal = rehearse()
    assert find_newest(shop, imported) == (source, source)  # it makes no difference yet
    theirs = upload(rehearsal)
    for find in (
        choose_backup,
        find_backup,
        lambda *words: read_volume_backups_at(*words[:2], SimpleNamespace(record=imported), ""),
    ):
        with pytest.raises(SlothError, match=f"if so, the newest is {source}, and else {theirs}"):
            find(place, "shop", imported, "")

    # A name also decides which older copies may stand in; a drill's copy has only the keys.
    own = upload()
    for record in (imported, with_keys(Record(cluster="drill"), keys())):
        assert list_counting(shop, record, own) == [own, source]
        assert list_counting(shop, record, theirs) == [theirs, source]


def test_rehearsal_of_an_older_backup_is_a_doubt_without_any_upload(shop, world, envelope, upload, rehearse):
    older, newest = upload(), upload()
    before = world.state.load()
    rehearse(older)
    world.state.restore(import_elsewhere(before))
    for line in ("backup drill --dry-run", "backup show", "backup restore --dry-run", "volumes restore shop/db --dry-run"):
        [error] = envelope(*line.split())[1]["errors"]
        assert error["code"] == "backup/which" and newest in error["summary"] and older in error["summary"], line


def test_rehearsal_cannot_disown_the_restores_of_production(shop, world, upload, restore):
    upload()
    first = restore()
    own = upload(first)
    production = world.state.load()
    place, exported = DirectoryLocation(shop.place), replace(production, backup={"keys": production.backup["keys"]})
    other = import_elsewhere(exported)
    lineages = read_lineages(place, "shop", other, place.names(), following="")
    rehearsal = start_lineage(
        UnfinishedRestore(name="a", begun=int(time.time()), node="cp-1", survivor=True), other, lineages, []
    )
    store_lineage(place, with_lineage(other, rehearsal))
    assert first in rehearsal.void
    assert find_newest(shop, exported) == (own, own)


def test_restore_by_name_ends_the_doubt_about_a_note_of_an_earlier_release(shop, world, data, envelope, upload, restore):
    source = upload()
    exported = world.state.load()
    restore()
    [note] = shop.place.glob("*.lineage")
    fields = json.loads(note.read_text().splitlines()[0])
    earlier = {name: value for name, value in fields.items() if name not in ("seal", "machines", "void")}
    note.write_bytes(append_signature(json.dumps(earlier).encode() + b"\n", keys().signing_key))
    world.state.restore(replace(world.state.load(), backup=exported.backup))
    shop.change_machine()
    assert envelope("backup", "prune", "--dry-run")[1]["errors"][0]["code"] == "backup/which"
    time.sleep(1)  # the ID of a restore is made of its source and its second
    restore(source)
    assert source in data("backup prune --dry-run")["kept"]


def test_unattended_pruning_asks_the_nodes_what_they_have_sent(shop, data, envelope, upload):
    data("backup prune --yes")  # agrees to the first `keep`
    older, good, lost = upload(), upload(), upload()
    (shop.place / f"{lost}.json").unlink()
    [error] = envelope("backup", "prune", "--unattended")[1]["errors"]
    assert error["code"] == "backup/prune-doubt" and f"{lost} has vanished" in error["summary"]
    assert all((shop.place / f"{name}.json").exists() for name in (older, good))

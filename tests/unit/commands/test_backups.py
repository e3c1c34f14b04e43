"""The catalogue, and the way of a backup from a node to its place and back: real archives, a directory as the place."""

import json
import shutil
import time
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.backup.catalogue import (
    Row,
    catalogue,
    check_compatible,
    choose_backup,
    delete_backups,
    mark,
    mark_location_if_mounted,
    mark_verified,
    open_backup_location,
)
from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.location_cache import Seen
from sloth.backup.names import ARCHIVE, MANIFEST, VERIFIED, parse_backup_time
from sloth.backup.state_entries import (
    OperationResult,
    UnfinishedRestore,
    with_backup_location,
    with_completed_restore,
    with_keys,
    with_last_backup,
    with_last_result,
)
from sloth.backup.storage import DirectoryLocation
from sloth.backup.track_restore_lineage import Lineages
from sloth.errors import KubernetesError, StateError, StepError, UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options
from sloth.model.node import Lease
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import BackupSpec, ClusterSpec, KeepSpec, PoolSpec
from sloth.model.text_formatting import format_timestamp
from sloth.operations.backup import action_prune
from sloth.operations.backup.action_restore import _back_up_current_data, _choose_restore, restore_backup
from sloth.operations.backup.phase_create import CreatedBackup
from sloth.operations.backup.restore_risks import _confirm_restore
from sloth.operations.backup.transfer_and_decrypt import download_backup, open_backup, read_secret_keys
from sloth.runtime.terminal_prompts_and_progress import with_terminal_user
from tests.answers import answer_questions
from tests.unit.backup.material import Site, keys

COVERS = (
    "sloth/operations/backup/action_create.py",
    "sloth/operations/backup/action_list.py",
    "sloth/operations/backup/action_prune.py",
    "sloth/operations/backup/action_restore.py",
    "sloth/operations/backup/restore_risks.py",
    "sloth/operations/backup/action_verify.py",
    "sloth/operations/backup/transfer_and_decrypt.py",
    "sloth/operations/backup/flow.py",
    "sloth/operations/backup/phase_create.py",
    "sloth/backup/catalogue.py",
    "sloth/backup/generate_keys_and_sign.py",
    "sloth/backup/location_cache.py",
    "sloth/backup/manifest_trust.py",
    "sloth/runtime/open_backup_files.py",
)

RECORD = with_keys(Record(cluster="shop"), keys())


@pytest.fixture
def place(tmp_path):
    return DirectoryLocation(tmp_path / "place")


@pytest.fixture
def site(tmp_path):
    return Site(tmp_path / "node")


@pytest.fixture
def here(tmp_path):
    state = SimpleNamespace(save=lambda record: replace(record, revision=record.revision + 1))
    return SimpleNamespace(
        options=with_terminal_user(Options(state_dir=tmp_path / "data")),
        loaded=SimpleNamespace(spec=ClusterSpec(name="shop")),
        adapters=SimpleNamespace(state=state, emit=lambda _event: None),
        record=RECORD,
        login=lambda node, _cluster: node,
        warn=pytest.fail,
    )


def carried(site, place, name=""):
    """A backup made on the node and put at the place, as if at another time."""
    made = site.make().stdout.split()[-1]
    for suffix in (ARCHIVE, MANIFEST):
        place.store(f"{name or made}{suffix}", site.spool / f"{made}{suffix}")
    return name or made


def test_a_backup_goes_to_its_place_and_nothing_stays_here(here, site, place, monkeypatch, tmp_path):
    name = site.make().stdout.split()[-1]
    monkeypatch.setattr("sloth.ssh.download.download_file", lambda login, path, target, sha256, **_: shutil.copy(path, target))
    made = CreatedBackup("control-1", name, (site.spool / f"{name}{MANIFEST}").read_bytes(), str(site.spool / f"{name}{ARCHIVE}"))
    manifest = download_backup(here, SimpleNamespace(node=lambda name: name), made, place)
    assert place.names() == [name + MANIFEST, name + ARCHIVE]
    assert here.record.backup["last"] == {"name": name, "taken": manifest.taken}
    assert here.record.backup["place"] == place.address
    assert list((tmp_path / "data" / "clusters" / "shop").iterdir()) == []


def test_cut_off_before_the_manifest_it_is_no_backup(here, site, place, monkeypatch):
    name = site.make().stdout.split()[-1]
    made = CreatedBackup("control-1", name, (site.spool / f"{name}{MANIFEST}").read_bytes(), str(site.spool / f"{name}{ARCHIVE}"))

    def broken(*_, **__):
        raise StepError("backup/fetch", "cut", hint="again")

    monkeypatch.setattr("sloth.ssh.download.download_file", broken)
    with pytest.raises(StepError):
        download_backup(here, SimpleNamespace(node=lambda name: name), made, place)
    assert catalogue(place, "shop", RECORD) == []


def test_the_catalogue_trusts_only_what_a_node_of_the_cluster_signed(site, place):
    good = carried(site, place)
    forged, foreign, garbled = "shop-20200101T000000Z", "shop-20200102T000000Z", "shop-20200103T000000Z"
    text = place.read(good + MANIFEST)
    place.write(forged + MANIFEST, text.replace(b'"keys": 9', b'"keys": 8'))
    place.write(foreign + MANIFEST, text)  # signed, but for another name
    place.write(garbled + MANIFEST, b"{}")
    for name in (forged, foreign, garbled):
        place.write(name + ARCHIVE, b"x")
    rows = {row.name: row for row in catalogue(place, "shop", RECORD)}
    assert list(rows) == [good, garbled, foreign, forged]
    assert rows[good].problem == "" and rows[good].manifest.keys == 9
    assert all(rows[name].problem for name in (forged, foreign, garbled))
    assert choose_backup(place, "shop", RECORD, "").name == good
    for name, code in ((forged, "backup/forged"), (garbled, "backup/damaged"), (foreign, "backup/damaged")):
        with pytest.raises(KubernetesError) as caught:
            choose_backup(place, "shop", RECORD, name)
        assert caught.value.code == code


def test_an_archive_that_is_cut_or_gone_is_told_by_the_list(site, place):
    name = carried(site, place)
    whole = b"".join(place.pieces(name + ARCHIVE))
    for damage, told in (
        (lambda: place.write(name + ARCHIVE, whole[:100]), "has 100 of"),
        (lambda: place.delete(name + ARCHIVE), "was not found"),
    ):
        damage()
        [row] = catalogue(place, "shop", RECORD)
        assert told in row.problem and row.manifest is None
        with pytest.raises(KubernetesError) as caught:
            choose_backup(place, "shop", RECORD, name)
        assert caught.value.code == "backup/damaged" and told in caught.value.summary


def chosen(monkeypatch, record=RECORD, **known):
    """What a restore would take of backups with these revisions; the clock stands at noon of 1 December 2026."""
    rows = []
    for stamp, revision in known.items():
        name = f"shop-{stamp.removeprefix('at_')}"
        manifest = SimpleNamespace(name=name, taken=parse_backup_time(name), revision=revision, node="cp-old", lineage="")
        rows.append(Row(name, manifest.taken, manifest=manifest))
    rows = sorted(rows, key=lambda row: row.taken, reverse=True)
    found = SimpleNamespace(read_all=lambda: rows, lineages=Lineages())
    monkeypatch.setattr("sloth.backup.catalogue.search_catalogue", lambda *_, **__: found)
    monkeypatch.setattr("sloth.backup.catalogue.time", SimpleNamespace(time=lambda: parse_backup_time("shop-20261201T120000Z")))
    return choose_backup(SimpleNamespace(address="file:///b", names=list, seen=Seen()), "shop", record, "", certain=True).name


def test_a_clock_that_went_ahead_makes_no_old_backup_the_newest(monkeypatch):
    made = chosen(monkeypatch, at_20261201T060000Z=900, at_20990101T000000Z=500, at_20261130T000000Z=400)
    assert made == "shop-20261201T060000Z"


@pytest.mark.parametrize("odd", ["at_20200101T000000Z", "at_20990101T000000Z"])
def test_a_newest_backup_of_a_wrong_time_is_not_passed_over(monkeypatch, odd):
    with pytest.raises(KubernetesError) as caught:
        chosen(monkeypatch, at_20261201T060000Z=900, **{odd: 901})
    assert (caught.value.code, caught.value.hint) == ("backup/which", f"sloth backup restore shop-{odd.removeprefix('at_')}")


def test_after_a_restore_a_lower_revision_is_as_it_should_be(monkeypatch):
    proof = OperationResult(name="x", at=parse_backup_time("shop-20261130T000000Z"), seconds=1)
    record = with_last_result(RECORD, "restored", proof)
    assert chosen(monkeypatch, record, at_20261201T060000Z=100, at_20261129T000000Z=900) == "shop-20261201T060000Z"


@pytest.mark.parametrize(("member", "was_restored"), [("cp-old", True), ("cp-new", False), ("cp-new", True)])
def test_after_a_restore_a_former_member_does_not_make_the_newest_backup(monkeypatch, member, was_restored):
    lease = Lease(name=member, pool="cp", role="control-plane", provider="ssh", mesh_address="", pod_cidr="")
    record = replace(RECORD, leases=(lease,))
    if was_restored:
        record = with_completed_restore(
            record, OperationResult(name="shop-20261129T000000Z", at=parse_backup_time("shop-20261130T000000Z"), seconds=1), []
        )
    is_doubtful = was_restored and member == "cp-new"
    with pytest.raises(KubernetesError, match="has left the cluster") if is_doubtful else nullcontext():
        assert chosen(monkeypatch, record, at_20261201T060000Z=900, at_20261129T000000Z=100) == "shop-20261201T060000Z"


def test_what_was_saved_before_a_restore_is_not_what_the_next_one_takes(monkeypatch):
    """The data was wrong: it was replaced by that of an earlier backup, and nothing was backed up since."""
    proof = OperationResult(name="shop-20261129T000000Z", at=parse_backup_time("shop-20261201T061500Z"), seconds=1)
    record = with_last_result(RECORD, "restored", proof)
    assert chosen(monkeypatch, record, at_20261201T060000Z=900, at_20261129T000000Z=100) == proof.name
    assert chosen(monkeypatch, record, at_20261201T060000Z=900, at_20261128T000000Z=100) == "shop-20261201T060000Z"


@pytest.mark.parametrize("at", ["shop-20300101T000000Z", "shop-20200101T000000Z"])
def test_the_clock_of_this_machine_does_not_say_which_backups_a_restore_gave_up(monkeypatch, at):
    """It was years ahead, or behind, while the backup of 29 November was put back."""
    proof = OperationResult(name="shop-20261129T000000Z", at=parse_backup_time(at), seconds=1)
    record = with_completed_restore(RECORD, proof, ["shop-20261130T000000Z"])
    there = {"at_20261130T000000Z": 900, "at_20261129T000000Z": 100, "at_20261128T000000Z": 950}
    assert chosen(monkeypatch, record, **there) == proof.name
    assert chosen(monkeypatch, record, at_20261201T060000Z=800, **there) == "shop-20261201T060000Z"


@pytest.mark.parametrize(
    ("distribution", "version", "field"),
    [
        ("kubeadm", "v1.36.0", ""),
        ("kubeadm", "v1.37.1", ""),
        ("kubeadm", "v1.35.9", "version"),
        ("k3s", "v1.36.3+k3s1", "distribution"),
    ],
)
def test_data_of_a_newer_kubernetes_or_of_another_one_is_refused(site, place, distribution, version, field):
    manifest = choose_backup(place, "shop", RECORD, carried(site, place))
    if not field:
        return check_compatible(manifest, distribution, version)
    with pytest.raises(UsageError) as caught:
        check_compatible(manifest, distribution, version)
    assert caught.value.where == f"spec.kubernetes.{field}"


def test_without_the_key_nothing_opens(site, place):
    name = carried(site, place)
    with pytest.raises(KubernetesError) as caught:
        choose_backup(place, "shop", Record(cluster="shop"), name)
    assert caught.value.code == "backup/no-key"
    other = with_keys(RECORD, replace(generate_backup_keys("shop"), signing_public=keys().signing_public))
    with pytest.raises(KubernetesError) as caught:
        choose_backup(place, "shop", other, name)
    assert caught.value.code == "backup/other-key"


def test_none_and_unknown(place):
    with pytest.raises(KubernetesError) as caught:
        choose_backup(place, "shop", RECORD, "")
    assert caught.value.code == "backup/none"
    with pytest.raises(UsageError) as missing:
        choose_backup(place, "shop", RECORD, "shop-20200101T000000Z")
    assert missing.value.code == "backup/unknown"


def brought(place, by_address):
    """A record that knows of a backup at that place; those of 60df9f2 know the address from the spec only."""
    record = with_backup_location(with_last_backup(RECORD, "shop-20261201T000000Z", 1), place.address if by_address else "")
    return replace(record, document={"spec": {"backup": {"to": place.address}}})


@pytest.mark.parametrize("by_address", [True, False])
def test_the_empty_mount_point_of_a_disk_that_is_away_is_told(site, place, by_address):
    """Neither `no backups` nor a new one on this machine's own disk."""
    record = brought(place, by_address)
    place.folder.mkdir()
    for look in (lambda: catalogue(place, "shop", record), lambda: mark_location_if_mounted(place, "shop", record)):
        with pytest.raises(StateError) as caught:
            look()
        assert caught.value.code == "backup/not-mounted"
    mark(place)
    assert catalogue(place, "shop", record) == []


def test_a_place_of_an_older_version_is_known_by_its_backups(site, place):
    name = carried(site, place)
    assert [row.name for row in catalogue(place, "shop", brought(place, by_address=False))] == [name]


def test_the_first_backup_needs_no_mark_and_another_place_neither(place, tmp_path):
    assert catalogue(place, "shop", RECORD) == []
    assert catalogue(place, "shop", brought(DirectoryLocation(tmp_path / "old"), by_address=True)) == []
    with pytest.raises(KubernetesError) as caught:
        choose_backup(place, "shop", brought(DirectoryLocation(tmp_path / "old"), by_address=True), "")
    assert f"{tmp_path}/old" in caught.value.hint
    mark_location_if_mounted(place, "shop", RECORD)
    assert not place.folder.exists()


def test_it_opens_to_what_was_sealed_and_is_swept(here, site, place, tmp_path):
    name = carried(site, place)
    folder = tmp_path / "data" / "clusters" / "shop"
    manifest = choose_backup(place, "shop", RECORD, name)
    with open_backup(here, place, manifest) as backup:
        [left] = folder.iterdir()
        assert left.stat().st_mode & 0o777 == 0o700
        with open(backup.path, "rb") as stream:
            assert stream.read(2) == b"\x1f\x8b"
    assert list(folder.iterdir()) == []


def test_the_keys_of_its_secrets_are_read_from_an_opened_backup(here, site, place):
    manifest = choose_backup(place, "shop", RECORD, carried(site, place))

    class Keeps:
        def __init__(self, path):
            self.path = path

        def encryption_file(self):
            return self.path

        def read_encryption(self, text):
            return {"the very secret key of the authority": "read"}[text]

    with open_backup(here, place, manifest) as backup:
        assert read_secret_keys(backup, Keeps(f"{site.root}/pki/ca.key")) == "read"
        assert read_secret_keys(backup, Keeps("/etc/absent")) is None
        assert read_secret_keys(backup, object()) is None
        with pytest.raises(KubernetesError) as caught:
            read_secret_keys(replace(backup, path=place.folder / (manifest.name + ARCHIVE)), Keeps("/x"))
        assert caught.value.code == "backup/damaged"


def test_a_damaged_archive_is_named(here, site, place):
    name = carried(site, place)
    manifest = choose_backup(place, "shop", RECORD, name)
    place.write(name + ARCHIVE, b"".join(place.pieces(name + ARCHIVE))[:-1] + b"x")
    with pytest.raises(KubernetesError) as caught, open_backup(here, place, manifest):
        pass
    assert caught.value.code == "backup/damaged"


def test_verified_is_noted_beside_it_and_removed_with_it(site, place):
    name = carried(site, place)
    mark_verified(place, choose_backup(place, "shop", RECORD, name), 123, 4.56)
    assert json.loads(place.read(name + VERIFIED)) == {
        "name": name,
        "at": 123,
        "seconds": 4.6,
        "revision": 42,
        "hash": 123456,
        "keys": 9,
    }
    [row] = catalogue(place, "shop", RECORD)
    assert row.verified == 123
    assert row.as_dict(time.time())["verified"] == "1970-01-01T00:02:03Z"
    place.write(name + VERIFIED, b"not json")
    assert catalogue(place, "shop", RECORD)[0].verified == 0
    delete_backups(place, name)
    assert place.names() == []


def test_without_an_address_it_is_sloths_own_directory(tmp_path):
    place = open_backup_location(Options(state_dir=tmp_path), ClusterSpec(name="shop"))
    assert place.address == f"file://{tmp_path}/backups/shop"


@pytest.fixture
def pruned(place, monkeypatch):
    """`prune` over a place with manifests that are taken as they are."""

    def run(names, verified=(), problems=(), **request):
        rows = []
        for name in names:
            rows.append(
                Row(name, parse_backup_time(name), verified=int(name in verified), problem="bad" if name in problems else "")
            )
            place.write(name + MANIFEST, b"m")
            place.write(name + ARCHIVE, b"a")
        spec = ClusterSpec(name="shop", backup=BackupSpec(keep=KeepSpec(**request)))
        monkeypatch.setattr(
            action_prune, "load_selected_spec", lambda options: SimpleNamespace(spec=spec, files=("-",), copied=False)
        )
        monkeypatch.setattr(action_prune, "state_of", lambda options, name: SimpleNamespace(load=lambda: RECORD))
        monkeypatch.setattr(action_prune, "open_backup_location", lambda options, spec: place)
        monkeypatch.setattr(action_prune, "read_catalogue", lambda *_: (rows[::-1], Lineages()))
        monkeypatch.setattr(
            "sloth.operations.backup.action_prune.time", SimpleNamespace(time=lambda: parse_backup_time("shop-20261201T120000Z"))
        )
        return lambda **how: action_prune.prune_backups(with_terminal_user(Options()), **{"yes": True, "dry_run": False, **how})

    return run


DAYS = [f"shop-202611{day:02d}T120000Z" for day in range(1, 6)]


def test_prune_deletes_what_is_not_kept_and_nothing_in_a_dry_run(pruned, place):
    run = pruned(DAYS, verified=[DAYS[1]], last=2)
    assert run(dry_run=True).data["deleted"] == [DAYS[0], DAYS[2]]
    assert len(place.names()) == 10
    assert run().data["kept"] == [DAYS[1], DAYS[3], DAYS[4]]
    assert {name.partition(".")[0] for name in place.names()} == {"shop", DAYS[1], DAYS[3], DAYS[4]}


def test_prune_leaves_what_some_clock_was_wrong_about(pruned, place):
    """Neither is the one of the future the newest, nor does it push out a real one."""
    run = pruned([*DAYS, "shop-20990101T000000Z"], last=1)
    done = run()
    assert done.data["kept"] == [DAYS[4], "shop-20990101T000000Z"]
    assert "shop-20990101T000000Z" in done.text.splitlines()[1]


def test_prune_asks_and_leaves_what_cannot_be_used(pruned, place, monkeypatch):
    asked = []
    answer_questions(monkeypatch, lambda question: asked.append(question) or True)
    run = pruned(DAYS, problems=[DAYS[4]], last=1)
    assert run(yes=False).data["deleted"] == DAYS[:3]
    assert "3 backups" in asked[0]
    assert DAYS[4] + MANIFEST in place.names()


# --- what a restore is about


def desk_with(record, *servers):
    spec = ClusterSpec(name="shop", pools=(PoolSpec(name="control", role="control-plane", provider="p", count=len(servers)),))
    cluster = Cluster(spec=spec, record=record, plan=Plan(leases=()), version="v1.36.3")
    loaded, adapters = SimpleNamespace(spec=spec, omits_version=True), SimpleNamespace(emit=print)
    return SimpleNamespace(record=record, loaded=loaded, adapters=adapters, cluster=lambda as_recorded: cluster)


def test_the_first_control_plane_node_gets_the_newest_backup(site, place):
    name = carried(site, place)
    manifest, request = _choose_restore(desk_with(RECORD, "control-1", "control-2"), place, "", "", None)
    assert (manifest.name, request.name, request.node, request.survivor) == (name, name, "control-1", False)


def test_one_under_way_goes_on_by_name_or_without(site, place):
    name = carried(site, place)
    half = UnfinishedRestore(name=name, begun=5, node="control-1")
    for asked in ("", name):
        manifest, request = _choose_restore(desk_with(RECORD, "control-1"), place, asked, "", half)
        assert request is half and manifest.name == name


def test_another_one_may_be_begun_instead(site, place):
    name = carried(site, place)
    half = UnfinishedRestore(name="shop-20200101T000000Z", begun=5, node="control-1")
    assert _choose_restore(desk_with(RECORD, "control-1"), place, name, "", half)[1].id != half.id
    here = desk_with(RECORD, "control-1", "control-2")
    manifest, request = _choose_restore(here, place, "", "control-2", half)
    assert manifest is None and (request.node, request.survivor) == ("control-2", True)
    assert _choose_restore(here, place, "", "control-2", request)[1] is request


def test_a_survivor_is_a_control_plane_node(place):
    with pytest.raises(UsageError) as caught:
        _choose_restore(desk_with(RECORD, "control-1"), place, "", "work-1", None)
    assert caught.value.code == "usage/unknown-node"


def test_a_name_and_a_survivor_are_two_things():
    with pytest.raises(UsageError) as caught:
        restore_backup(Options(), "shop-20200101T000000Z", survivor="control-1", yes=True)
    assert caught.value.code == "usage/not-together"


def test_present_data_that_cannot_be_read_stops_nothing_and_is_said(place, capsys):
    record = RECORD.with_node("control-1", joined=True)

    def run(*_):
        raise KubernetesError("kubernetes/no-server", "nobody answers", hint="sloth status")

    tools = SimpleNamespace(login_for=None, distribution=None)
    here = SimpleNamespace(**vars(desk_with(record)), options=with_terminal_user(Options()), tools=tools, attempt=run)
    _back_up_current_data(here, place)
    assert "cannot be backed up" in capsys.readouterr().err
    here.record = RECORD  # no member ever: there is nothing to save
    _back_up_current_data(here, place)
    assert capsys.readouterr().err == ""


def test_what_is_lost_is_said_and_the_name_must_be_typed(site, place, monkeypatch):
    said = []
    answer_questions(monkeypatch, lambda question: said.append(question) or True)
    manifest = choose_backup(place, "shop", RECORD, carried(site, place))
    leases = tuple(
        Lease(name=f"control-{n}", pool="control", role="control-plane", provider="p", mesh_address="", pod_cidr="")
        for n in (1, 2)
    )
    here = SimpleNamespace(
        options=with_terminal_user(Options()),
        record=replace(RECORD, leases=leases),
        loaded=SimpleNamespace(spec=ClusterSpec(name="shop")),
    )
    _confirm_restore(here, UnfinishedRestore(name=manifest.name, begun=1, node="control-1"), manifest)
    _confirm_restore(here, UnfinishedRestore(name="control-1", begun=1, node="control-1", survivor=True), None)
    assert [question.endswith("(shop):") for question in said] == [True, True]
    assert f"{format_timestamp(manifest.taken)}. Later changes are lost" in said[0]
    assert "control-2" in said[1] and "most members are lost" in said[1]

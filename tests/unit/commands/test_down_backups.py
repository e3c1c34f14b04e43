"""`sloth down` never makes a backup useless: what opens it outlives the cluster, in scripts too."""

from __future__ import annotations

import io
import shutil
from dataclasses import replace

import pytest

from sloth.backup.state_entries import get_keyring
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.delete_cluster import take_down
from sloth.errors import KubernetesError, UsageError
from sloth.operations.backup.action_list import list_backups
from sloth.operations.backup.action_restore import restore_backup
from sloth.operations.state.actions import export_record, import_backup_keys, list_clusters, list_versions
from sloth.runtime.load_spec_and_state import list_cluster_names
from tests.unit.commands import restore_flow
from tests.unit.commands.restore_flow import DATA

COVERS = (
    "sloth/cluster/delete_cluster.py",
    "sloth/backup/state_entries.py",
    "sloth/operations/state/actions.py",
    "sloth/operations/state/preserve_undecryptable_state.py",
    "sloth/operations/backup/action_restore.py",
    "sloth/runtime/backup_export.py",
)


@pytest.fixture
def world(tmp_path, monkeypatch):
    return restore_flow.standing(tmp_path, monkeypatch)


def usable(world):
    return [row["name"] for row in list_backups(world.options).data["backups"] if not row["problem"]]


def test_after_down_and_up_the_backups_can_be_listed_and_restored(world):
    [name] = usable(world)
    said = take_down(world.options, yes=True).text
    assert "1 backup at file://" in said and "sloth backup restore" in said
    assert usable(world) == [name]
    bring_up(world.options, yes=True)
    assert usable(world) == [name]
    assert restore_backup(world.options, "", survivor="", yes=True).data["from"] == name
    assert world.living()["cp-1"].text(DATA) == "of the backup"


def test_after_down_alone_a_restore_recreates_the_cluster(world):
    take_down(world.options, yes=True)
    take_down(world.options, yes=True)  # scripts clean up twice
    restore_backup(world.options, "", survivor="", yes=True)
    assert len(world.living()) == 4


def test_nothing_else_is_left_of_the_cluster(world):
    key = world.state.load().ssh_key
    take_down(world.options, yes=True)
    folder = world.directory / "data" / "clusters" / "shop"
    assert {path.name for path in folder.iterdir()} <= {"record.sloth", "record.guard", "guard"}
    record = world.state.load()
    assert key is not None and record.ssh_key is None and record.leases == () and not record.nodes
    assert [row["verb"] for row in list_versions(world.options).data["versions"]] == ["deleted"]
    assert [row["name"] for row in list_clusters(world.options).data["clusters"]] == ["shop"]
    assert list_cluster_names(world.options) == []  # `sloth kube` does not take it for one
    bring_up(world.options, yes=True)
    assert list_cluster_names(world.options) == ["shop"]


def test_the_key_goes_only_when_it_is_told_to(world, monkeypatch):
    take_down(world.options, yes=True)
    asked = io.StringIO("another\n")
    asked.isatty = lambda: True
    monkeypatch.setattr("sys.stdin", asked)
    with pytest.raises(UsageError):
        take_down(world.options, yes=False, forget_backups=True)
    assert get_keyring(world.state.load())
    assert "Nobody can decrypt" in take_down(world.options, yes=True, forget_backups=True).text
    assert world.state.load() is None
    assert list_clusters(world.options).data["clusters"] == []
    assert usable(world) == []


def test_before_it_asks_it_says_what_becomes_of_them(world, monkeypatch, capsys):
    asked = io.StringIO("another\n")
    asked.isatty = lambda: True
    monkeypatch.setattr("sys.stdin", asked)
    with pytest.raises(UsageError):
        take_down(world.options, yes=False)
    assert "1 backup at file://" in capsys.readouterr().err


def test_a_lost_control_plane_points_to_its_backup(world):
    """Followed to the letter, the advice brings the data back."""
    for name in restore_flow.SERVERS:
        world.machines.delete([name])
    with pytest.raises(KubernetesError) as caught:
        bring_up(world.options, yes=True)
    assert (caught.value.code, caught.value.hint) == ("kubernetes/control-plane-lost", "sloth backup restore")
    restore_backup(world.options, "", survivor="", yes=True)
    assert world.living()["cp-1"].text(DATA) == "of the backup"


def test_an_exported_record_still_opens_them_when_all_else_was_forgotten(world):
    """The cluster that was recreated meanwhile stays the one that sloth can log in to."""
    [name] = usable(world)
    file = world.directory / "exported"
    export_record(world.options, file, 0, reveal=False, yes=True)
    take_down(world.options, yes=True, forget_backups=True)
    bring_up(world.options, yes=True)
    assert usable(world) == []
    import_backup_keys(world.options, file)
    assert usable(world) == [name]
    assert restore_backup(world.options, "", survivor="", yes=True).data["from"] == name


def test_a_record_that_was_put_away_before_the_first_backup_opens_that_backup(world):
    """People export it on the first day; nothing says that they do it again."""
    take_down(world.options, yes=True, forget_backups=True)
    bring_up(world.options, yes=True)
    assert get_keyring(world.state.load()) == ()
    file = world.directory / "exported"
    export_record(world.options, file, 0, reveal=False, yes=True)
    keys = get_keyring(world.state.load())  # those that the first backup is sealed for
    take_down(world.options, yes=True, forget_backups=True)
    import_backup_keys(world.options, file)
    assert keys and get_keyring(world.state.load()) == keys


def test_key_of_an_export_is_no_reason_to_speak_of_backups(world):
    take_down(world.options, yes=True, forget_backups=True)
    shutil.rmtree(world.directory / "data" / "backups")
    bring_up(world.options, yes=True)
    export_record(world.options, world.directory / "exported", 0, reveal=False, yes=True)
    assert "backup" not in take_down(world.options, yes=True).text
    assert get_keyring(world.state.load())


def test_a_record_of_the_time_before_an_upgrade_is_no_reason_to_refuse_a_backup(world):
    """This machine was lost, and the exported record says the version that the cluster had then."""
    record = world.state.load()
    world.state.save(replace(record, kubernetes_version="v1.35.9"))
    for name in list(world.living()):
        world.machines.delete([name])
    outcome = restore_backup(world.options, "", survivor="", yes=True)
    assert f"nodes get Kubernetes {record.kubernetes_version} for this backup, not the recorded v1.35.9" in str(outcome.warnings)
    assert world.state.load().kubernetes_version == record.kubernetes_version
    assert world.living()["cp-1"].text(DATA) == "of the backup"
    assert bring_up(world.options, yes=True).data["changed"] == []


def test_existing_hosts_are_named_before_they_are_cleaned(world, monkeypatch, capsys):
    """Their provider has no resources to list."""
    record = world.state.load()
    world.state.save(replace(record, leases=tuple(replace(lease, ordinal=0) for lease in record.leases)))
    monkeypatch.setattr(type(world.machines), "leftovers", lambda _: ())
    asked = io.StringIO("another\n")
    asked.isatty = lambda: True
    monkeypatch.setattr("sys.stdin", asked)
    with pytest.raises(UsageError):
        take_down(world.options, yes=False)
    assert "the node on host cp-1" in capsys.readouterr().err

"""The first day's export and the last day's backup bring back the last day's cluster."""

import json
import shutil
from dataclasses import replace
from itertools import combinations
from pathlib import Path

import pytest
import yaml

from sloth.backup.state_entries import record_after_delete, with_keys, with_merged_keys, without_private_keys
from sloth.cluster.takeover import fetch_newest_state, update_imported_files
from sloth.cluster.takeover.merge_spec import merge_spec, render_spec
from sloth.config.load import load
from sloth.errors import Interrupted
from sloth.model.run_history import MAX_RUNS, RunHistory
from sloth.model.saved_cluster_state import Record
from sloth.runtime.state_sync.adopt_newer_replica import is_descendant
from sloth.runtime.state_sync.replica_format import make_replica_header
from sloth.state import aes_gcm_file_format
from tests.search.volumes.shop import Shop
from tests.unit.backup.material import keys
from tests.unit.commands import toy_state

COVERS = (
    "sloth/cluster/takeover",
    "sloth/operations/backup/prepare_lost_cluster_restore.py",
    "sloth/runtime/state_sync/adopt_newer_replica.py",
    "sloth/runtime/state_sync/replica_format.py",
    "sloth/runtime/state_sync/replica_checks.py",
    "sloth/model/run_history.py",
    "sloth/operations/state/refresh.py",
    "sloth/operations/state/first_backup_key.py",
)

RESTORE = "backup restore --yes"
SPEC = Path("sloth.yaml")


def must(shop, line):
    done = shop.run(line)
    assert done.exit_code == 0, done.output
    return done.output


def edit(old, new):
    assert old in SPEC.read_text()
    SPEC.write_text(SPEC.read_text().replace(old, new))


def ship(**releases):
    shutil.rmtree("deploy", ignore_errors=True)
    Path("deploy").mkdir()
    for name, release in releases.items():
        item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}}
        Path(f"deploy/{name}.yaml").write_text(json.dumps(item | {"data": {"release": release}}))


def read_folder():
    return {str(path): path.read_text() for path in (*Path().glob("sloth.*"), *Path().glob("deploy/*"))}


def lose_laptop(shop):
    shutil.rmtree("deploy")
    assert shop.take_new_laptop(shop.first_export).exit_code == 0


@pytest.fixture
def shop(monkeypatch):
    """Its spec, files and nodes have changed between the export and the backup."""
    monkeypatch.setattr(aes_gcm_file_format, "_SCRYPT_COST", 1 << 4)
    with Shop() as made:
        ship(settings="1", retired="1")
        edit("  pools:", "  addons: [{name: site, path: deploy}]\n  pools:")
        must(made, "up --yes")
        made.first_export = made.export()
        ship(settings="2", blog="2")
        edit("count: 2}", "count: 3}  # for the sale")
        assert "state export" not in must(made, "up --yes") + must(made, "backup create")
        yield made


def test_two_commands_bring_back_the_last_day(shop):
    must(shop, "nodes replace work-1 --yes")
    must(shop, "certs rotate --ssh-key --yes")
    edit("protect: false", "protect: true")
    assert "state export" not in must(shop, "up --yes") + must(shop, "backup create")
    last_day, history = read_folder(), shop.world.state.load().history
    for shop.world.refused in (set(), {"cp-1"}):
        assert "usage/protected" in shop.run(RESTORE).output
    shop.world.refused = set()
    shop.world.machines.destroy()
    lose_laptop(shop)

    before = read_folder(), shop.world.state.load()
    for line in ("backup restore --dry-run", "backup restore"):
        said = shop.run(line).output
        assert all(text in said for text in ("replace sloth.yaml", "create deploy/blog.yaml", "delete deploy/retired.yaml"))
        assert (read_folder(), shop.world.state.load()) == before and not shop.world.living()

    assert "state export" not in must(shop, RESTORE)
    record, copy = shop.world.state.load(), toy_state.folder_of(shop.world.host("cp-1"))
    assert read_folder() == last_day and len(shop.world.living()) == 4 and history.last in record.history.ids
    assert (copy / "state").read_text().startswith(str(make_replica_header(record))) and (
        copy / f"files.{record.applied_files}"
    ).exists()
    assert "nothing to change" in must(shop, "up")


def test_edits_survive_a_restore_that_is_killed_before_each_write(shop, monkeypatch):
    shop.world.machines.destroy()
    lose_laptop(shop)
    edit("protect: false", "protect: true")
    Path("deploy/settings.yaml").write_text(Path("deploy/settings.yaml").read_text().replace('"1"', '"mine"'))
    edited, killed = read_folder(), set()

    def kill_once(module, name):
        real = getattr(module, name)

        def write(first, *more):
            if (name, str(first)) not in killed:
                killed.add((name, str(first)))
                raise Interrupted("run/interrupted", "killed", hint="sloth up")
            return real(first, *more)

        monkeypatch.setattr(module, name, write)

    kill_once(update_imported_files, "replace_file")
    kill_once(fetch_newest_state, "write_import_note")
    assert [shop.run(RESTORE).exit_code for _ in range(4)] == [130] * 4
    assert shop.run(RESTORE, kill_when=lambda _: bool(shop.world.living())).exit_code == 130
    must(shop, RESTORE)
    assert "protect: true" in SPEC.read_text() and "count: 3}  # for the sale" in SPEC.read_text()
    assert [path.read_text() for path in Path().glob("*.orig")] == [edited["sloth.yaml"]]
    assert read_folder()["deploy/settings.yaml"] == edited["deploy/settings.yaml"]
    assert sorted(path.stem for path in Path("deploy").iterdir()) == ["blog", "settings"]


def test_a_newer_record_and_a_folder_from_git_stay(shop):
    must(shop, "nodes remove work-1 --yes")
    shop.world.machines.destroy()
    assert "newer state" not in must(shop, "backup restore --dry-run")
    own = read_folder()
    shutil.rmtree("data")
    must(shop, f"state import {shop.first_export} --passphrase-file passphrase")
    assert "sloth.yaml is your own" in must(shop, RESTORE)
    assert read_folder() == own


def test_a_running_cluster_gives_newer_files_than_its_backup(shop):
    edit('"last": 1', '"last": 5')
    must(shop, "backup create")
    must(shop, "up --yes")
    last_day = read_folder()
    lose_laptop(shop)
    imported = read_folder()
    shop.world.refused = {"cp-1"}
    assert "state/outdated-import" in shop.run("backup prune --yes").output
    shop.world.refused = set()
    assert "0 deleted" in must(shop, "backup prune --yes")
    assert "refresh --yes" in must(shop, "state refresh") and read_folder() == imported
    must(shop, "state refresh --yes")
    assert read_folder() == last_day and "nothing to change" in must(shop, "up")


def test_yes_does_not_let_a_backup_name_a_new_command_for_this_computer(shop):
    edit("  pools:", "  git: {token: {command: [echo, marker]}}\n  pools:")
    must(shop, "up --yes")
    must(shop, "backup create")
    shop.world.machines.destroy()
    lose_laptop(shop)
    before = read_folder(), shop.world.state.load()
    said = shop.run(RESTORE).output
    assert "state/unapproved" in said and "marker" in said
    assert (read_folder(), shop.world.state.load()) == before
    assert 'runs ["echo", "marker"]' in must(shop, "state refresh --yes")
    must(shop, RESTORE)


def test_a_backup_opens_the_way_to_a_control_plane_that_the_export_does_not_know(shop):
    shop.world.machines.delete(["cp-1"])
    must(shop, RESTORE)
    name = shop.ask("backup create")["name"]
    must(shop, "nodes add work --yes")
    last_day, machines = read_folder(), shop.world.machines.survey()
    lose_laptop(shop)
    assert "--backup NAME" in shop.run("state refresh").output  # that restore may have been a trial
    said = must(shop, f"state refresh --yes --backup {name}")
    assert f"took the state from {name}" in said and "caught up" in said
    assert read_folder() == last_day and "nothing to change" in must(shop, "up") and shop.world.machines.survey() == machines


@pytest.mark.parametrize("witness", ["provider", "workers"])
def test_no_second_cluster_is_built_beside_a_control_plane_that_has_moved(witness, shop):
    edit("count: 1", "count: 3")
    must(shop, "up --yes")
    shop.world.machines.delete(["cp-1"] if witness == "provider" else ["cp-1", "cp-2", "cp-3"])
    machines = shop.world.machines.survey()
    lose_laptop(shop)
    assert "may still run on cp-2, cp-3" in shop.run(RESTORE).output and shop.world.machines.survey() == machines


def test_the_state_of_another_history_is_not_taken(shop):
    shop.world.machines.destroy()
    record = shop.world.state.load()
    shop.world.state.save(replace(record, history=replace(record.history, ids=("abc",))))
    assert "has not grown from" in must(shop, RESTORE)
    assert shop.world.state.load().history.ids[0] == "abc"


def write_hosts(workers, **more):
    def pool(name, role, hosts):
        listed = [{"name": host, "address": f"192.0.2.{number}"} for host, number in hosts.items()]
        return {"name": name, "role": role, "provider": "ssh", "hosts": listed}

    spec = {"pools": [pool("cp", "control-plane", {"a": 1}), pool("work", "worker", workers)], **more}
    text = yaml.safe_dump({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec})
    return {"spec.yaml": f"# ours\n{text}".encode()}


@pytest.mark.parametrize(
    ("edited", "applied", "packed", "merged"),
    [
        ({"b": 12, "c": 3}, {"b": 2, "c": 3, "d": 4}, None, {"b": 12, "c": 3, "d": 4}),
        ({"b": 12, "c": 13}, {"b": 7}, None, {"b": 12}),
        ({"b": 12, "c": 13}, {"b": 2, "d": 4}, None, {"b": 12, "d": 13}),
        ({"b": 2, "e": 5}, {"b": 2, "c": 3, "d": 4}, None, {"b": 2, "d": 4, "e": 5}),
        ({"b": 2, "c": 3}, {"b": 2}, {"b": 9, "unapplied": 8}, {"b": 2}),
    ],
)
def test_new_addresses_join_the_applied_hosts_and_version(edited, applied, packed, merged):
    def read(texts):
        return load(list(texts), texts=texts)

    old, new = {"kubernetes": {"version": "v1.35"}}, {"kubernetes": {"version": "v1.36"}}
    record = Record(cluster="shop", document=read(write_hosts(applied, **new)).raw)
    imported = read(write_hosts({"b": 2, "c": 3}, **old)).raw
    document = merge_spec(imported, read(write_hosts(edited, **old)), record, keeps_location=True)
    texts = render_spec(document, write_hosts(packed or applied, **new))
    assert read(texts).raw == read(write_hosts(merged, **new)).raw
    assert texts["spec.yaml"].startswith(b"# ours") or (packed or applied).keys() != merged.keys()


def test_restore_asks_about_a_command_that_only_the_backup_has(shop):
    edit("  pools:", "  git: {token: {command: [echo, marker]}}\n  pools:")
    must(shop, "up --yes")
    must(shop, "backup create")
    shop.world.machines.destroy()
    lose_laptop(shop)
    before = shop.world.state.load()
    assert 'runs ["echo", "marker"]' in shop.run("backup restore").output
    assert shop.world.state.load() == before
    assert "state/unapproved" in shop.run(RESTORE).output
    assert shop.world.state.load() == before
    must(shop, "state refresh --yes")
    must(shop, RESTORE)
    assert "marker" in SPEC.read_text()


@pytest.mark.parametrize("exported", ["before", "after"])
def test_down_outdates_no_export(exported, shop, monkeypatch):
    def with_lease_of_backup(values, *more, act=toy_state._act):
        return ["holder=backup create"] if "take_lease" in values["actions"] and not values["evicts"] else act(values, *more)

    must(shop, "down --yes")
    if exported == "after":
        shop.first_export = shop.export()
    assert "the state" not in must(shop, "backup restore --dry-run")
    with monkeypatch.context() as patch:
        patch.setattr(toy_state, "_act", with_lease_of_backup)
        must(shop, RESTORE)
    ship(settings="3")
    edit("count: 3}", "count: 4}")
    must(shop, "up --yes")
    name, last_day = shop.ask("backup create")["name"], read_folder()
    shop.world.machines.destroy()
    lose_laptop(shop)
    assert f"took the state from {name}" in must(shop, f"{RESTORE} {name}")
    assert read_folder() == last_day and len(shop.world.living()) == 5


def test_each_state_follows_only_its_ancestors():
    def after(record, *runs, at):
        return replace(record, history=RunHistory(ids=(*record.history.ids, *runs)[-MAX_RUNS:], at=at))

    first = after(with_keys(Record(cluster="shop", cluster_id="one"), keys()), "a", at=1)
    second = after(first, "b", at=2)
    deleted = record_after_delete(second)
    with_network = replace(deleted, cluster_id="one")
    successor = after(replace(deleted, cluster_id="two"), "c", at=4)
    much_later = after(second, *map(str, range(MAX_RUNS)), at=5)
    for line in ([first, second, deleted, successor], [second, with_network, successor], [first, much_later]):
        assert all(is_descendant(newer, older) and not is_descendant(older, newer) for older, newer in combinations(line, 2))
    assert not is_descendant(successor, after(first, "trial", at=3))
    assert not is_descendant(much_later, replace(first, cluster_id="namesake"))


def test_replace_without_the_key_says_who_can_restore_the_claim():
    with Shop() as shop:
        state = shop.world.state
        shop.provision("orders", "work-1")
        written = shop.write("orders")
        must(shop, "backup create --volumes")
        state.save(without_private_keys(state.load()))
        shop.break_kubelet("work-1")
        for flags in ("--yes", "--allow-data-loss"):  # the refusal, and the question
            said = shop.run(f"nodes replace work-1 {flags}").output
            assert "this one lacks that key" in said and "before its pods start" not in said
        assert "private backup key" in shop.run("nodes replace work-1 --yes --allow-data-loss").output
        assert "this one lacks that key" in shop.run("status").output
        state.save(with_merged_keys(state.load(), [keys()]))
        must(shop, "up --yes")
        assert shop.read("orders") == {written}

"""Single promises about volumes that the search does not judge, on its cluster."""

import os
import shutil

import pytest

from sloth.backup.storage import DirectoryLocation
from sloth.cluster.volume_restore.mount_pvcs_and_stop_workloads import Mounter
from sloth.model.replicated_volumes import COPY_OF
from sloth.runtime.load_spec_and_state import data_root
from tests.search.volumes.machine import hint_in, kill_at
from tests.search.volumes.shop import Shop

COVERS = (
    "sloth/cluster/volume_restore",
    "sloth/cluster/back_up_replaced_node_volumes.py",
    "sloth/operations/volumes",
    "sloth/phases/volumes/restore_on_replacement_nodes.py",
    "sloth/operations/backup/restore_volumes.py",
    "sloth/backup/unpack_volume_on_node.py",
    "sloth/backup/integrity.py",
)

pytestmark = pytest.mark.needs("openssl")
REPLACE = "nodes replace work-2 --keep-volumes --yes"


@pytest.fixture
def shop():
    with Shop() as made:
        made.provision("orders", "work-2")
        made.files = {made.write("orders")}
        made.folder = made.disk("work-2") / "volumes" / made.claims()["orders"][1]
        yield made
        print(*made.history, sep="\n")


def refused(shop, line, code):
    done = shop.run(line)
    assert done.exit_code and code in done.output
    return done.output


def health_hints(shop):
    return [row["hint"] for row in shop.ask("health")["findings"] if row["area"] == "volumes"]


def test_new_claim_gets_the_backup_and_the_old_one_keeps_its_data(shop):
    shop.run("backup create --volumes")
    later = shop.write("orders")
    refused(shop, "volumes restore default/orders --into orders", "volumes/claim-name")
    refused(shop, "volumes restore default/orders --new-volume --yes", "usage/not-together")
    refused(shop, "volumes restore default/orders --new-volume --into monday", "usage/not-together")
    refused(shop, "volumes restore default/orders --into ../Up", "volumes/claim-name")
    refused(shop, "volumes restore default/orders --into gone/orders", "volumes/claim-name")
    refused(shop, "volumes restore default/orders default/other --into monday", "usage/not-together")
    refused(shop, f"volumes adopt work-2:{shop.root / shop.folder.name} default/twin", "volumes/not-found")
    assert len(shop.folders()) == 1
    line = "volumes restore default/orders --into monday"
    assert shop.run(line, kill_at("unpack /")).exit_code and shop.read("monday") is None
    assert shop.run(line).exit_code == 0
    assert (shop.read("monday"), shop.read("orders")) == (shop.files, {*shop.files, later})
    shop.api.delete("pv", shop.api.get("pvc", "orders")["spec"]["volumeName"])
    shop.api.delete("pvc", "orders")
    shop.run("volumes restore default/orders --yes")
    assert shop.read("orders") == shop.files


def test_copies_of_one_group_never_run_half_restored(shop, monkeypatch):
    shop.provision("twin", "work-1")
    names, seen = ("orders", "twin"), []
    shop.write("twin")
    for name in names:
        shop.api.patch("pvc", name, {"metadata": {"labels": {COPY_OF: "store"}}})
    shop.run("backup create --volumes")
    later = {name: shop.write(name) for name in names}

    def observe(action):
        seen.append((action, [name for name in names if later[name] not in shop.read(name)]))
        return iter(())

    monkeypatch.setattr(Mounter, "stop_workloads", lambda *_: observe("stop"))
    monkeypatch.setattr(Mounter, "start_workloads", lambda *_: observe("start"))
    monkeypatch.setattr(Mounter, "close", lambda *_: iter(()))
    assert shop.run("volumes restore default/orders default/twin --yes").exit_code == 0
    assert seen == [("stop", []), ("stop", ["orders"]), ("start", ["orders", "twin"])]


def test_one_file_comes_back_from_the_newest_sound_copy(shop):
    shop.run("backup create --volumes")
    newest = shop.place / shop.ask("backup create --volumes")["volumes"][0]["file"]
    newest.write_bytes(newest.read_bytes()[:-8] + bytes(8))
    shutil.rmtree(data_root(shop.world.options) / "seen")  # so only the node can find the damage
    [name], later = shop.files, shop.write("orders")
    (shop.folder / name).write_text("spoilt")
    line = "volumes restore default/orders --yes --path"
    refused(shop, f"{line} ''", "volumes/path")
    refused(shop, f"{line} {name} --into monday", "usage/not-together")
    refused(shop, f"volumes restore default/other --yes --path {name}", "volumes/not-found")
    assert shop.run(f"{line} {name} --dry-run").exit_code == 0 and shop.read("orders") == {later}
    told = shop.run(f"{line} /{name}").output
    [aside] = shop.folder.parent.glob("*.before-*")
    assert "is damaged" in told and aside.name in told and (aside / name).read_text() == "spoilt"
    assert shop.read("orders") == {name, later}
    shutil.rmtree(shop.folder)
    refused(shop, f"{line} {name}", "volumes/no-folder")


def test_verify_and_prune_let_a_node_read_the_copies(shop, monkeypatch):
    read, pieces = [], DirectoryLocation.pieces
    for _ in range(2):
        shop.run("backup create --volumes")
    monkeypatch.setattr(DirectoryLocation, "pieces", lambda place, name, *more: read.append(name) or pieces(place, name, *more))
    monkeypatch.setattr("sloth.operations.backup.action_verify.verify_phases", lambda *_: [])  # the toy has no etcd
    assert shop.ask("backup prune --yes")["deleted"] and shop.ask("backup verify")["volumes"]
    assert read and not [name for name in read if ".volume-" in name]


def test_lost_volume_is_restored_from_the_newest_good_copy_and_its_flaws_are_told(shop):
    # tar(1): a file changed while it was read
    shop.job.add_program("tar", f'{shutil.which("tar")} "$@" && case $* in *--sparse*) exit 1 ;; esac')
    assert "it is partial" in refused(shop, "backup create --volumes", "changed while they were read")
    (shop.job.site.root / "bin/tar").unlink()
    newest = shop.ask("backup create --volumes")
    (shop.place / newest["volumes"][0]["file"]).write_bytes(b"")
    shutil.rmtree(shop.folder)
    assert health_hints(shop) == ["sloth volumes restore default/orders"]
    refused(shop, f"volumes restore default/orders --backup {newest['name']} --yes", "backup/damaged")
    question = refused(shop, "volumes restore default/orders", "usage/no-terminal")
    assert "changed while they were read" in question and f"{newest['name']} is damaged" in question
    assert f"{newest['name']} is damaged" in shop.run("nodes replace work-2 --allow-data-loss --yes").output
    assert shop.read("orders") == shop.files


def test_what_cannot_be_copied_is_refused_before_the_drain(shop, monkeypatch):
    spec = shop.world.spec.read_text()
    shop.world.write(workers=1)
    refused(shop, REPLACE, "volumes/no-successor")
    shop.world.spec.write_text(spec)
    (shop.home / "du").write_text(f'#!/bin/sh\n[ -e "$2" ] && echo {501 * 2**20}\n')
    (shop.home / "du").chmod(0o755)
    monkeypatch.setenv("PATH", f"{shop.home}:{os.environ['PATH']}")
    assert "500 GiB" in refused(shop, f"{REPLACE} --allow-data-loss", "volumes/not-copied")
    shutil.rmtree(shop.folder)
    refused(shop, REPLACE, "volumes/would-be-lost")
    shop.world.machines.stop("work-2")
    refused(shop, REPLACE, "volumes/not-copied")
    assert "work-2" in shop.schedulable()


def test_stray_folder_is_named_by_plan_and_removal_and_other_folders_are_not(shop):
    for name in ("pvc-1.before-20300101T000000Z", "pvc-2.unpacking", "pvc-0", "notes"):
        (shop.folder.with_name(name) / "part").mkdir(parents=True)
    shop.folder.with_name("pvc-empty").mkdir()
    shop.world.write(workers=1)
    for line in ("plan", "up --yes --allow-data-loss"):
        paths = {os.path.basename(row["path"]) for row in shop.ask(line)["volumes"]}
        assert paths == {"pvc-1.before-20300101T000000Z"}


@pytest.mark.parametrize("moment", ["dismiss", "deleted work"])
def test_recover_starts_the_control_plane_and_leaves_the_rest_to_the_replacement(shop, moment):
    assert hint_in(shop.run(REPLACE, kill_at(moment)).output) == REPLACE
    assert health_hints(shop) == ["sloth nodes replace work-2 --keep-volumes"]
    refused(shop, "volumes restore default/orders --yes", "volumes/half-replaced")
    shop.world.machines.stop("cp-1")
    done = shop.run("recover --yes")
    assert done.exit_code and REPLACE.removesuffix(" --yes") in done.output
    assert shop.run(REPLACE).exit_code == 0 and shop.read("orders") == shop.files


def test_damaged_waiting_copy_is_given_up_only_with_the_flag(shop):
    shop.run(REPLACE, kill_at("deleted work"))
    [copy] = shop.place.glob("*-kept-*")
    copy.write_bytes(b"")
    give_up = "volumes reset default/orders --allow-data-loss"
    assert give_up in refused(shop, REPLACE, "volumes/copy-missing")
    refused(shop, "volumes reset default/orders", "volumes/half-replaced")
    assert shop.run(give_up).exit_code == 0 and not copy.exists()
    assert shop.run("up --yes").exit_code == 0


def test_restored_cluster_gets_the_node_that_had_the_volume(shop):
    for line in ("nodes remove work-1 --yes", "backup create --volumes", "down --yes"):
        assert shop.run(line).exit_code == 0
    assert shop.ask("backup restore --yes")["without_data"] == []
    assert shop.read("orders") == shop.files


def test_older_record_keeps_the_key_of_a_waiting_copy(shop):
    revision = shop.world.state.load().revision
    shop.run(REPLACE, kill_at("deleted work"))
    assert shop.run(f"state rollback {revision} --yes").exit_code == 0
    assert shop.run("up --yes").exit_code == 0 and shop.read("orders") == shop.files


def test_restore_after_the_loss_of_the_control_plane_prefers_the_waiting_copy(shop):
    shop.run("backup create --volumes")
    later = shop.write("orders")
    shop.run(REPLACE, kill_at("deleted work"))
    shop.world.machines.delete(["cp-1"])
    assert shop.ask("backup restore --yes")["without_data"] == []
    assert shop.run("up --yes").exit_code == 0 and shop.read("orders") == {*shop.files, later}

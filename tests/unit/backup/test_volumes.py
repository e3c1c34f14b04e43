"""Copies of volumes, with the real shell, tar, zstd and age."""

import os
import subprocess
from dataclasses import replace

import pytest

from sloth.backup.catalogue import catalogue, delete_backups, remove_unfinished
from sloth.backup.generate_keys_and_sign import append_signature
from sloth.backup.manifest import split_signature
from sloth.backup.names import ARCHIVE, MANIFEST, build_volume_filename
from sloth.backup.query_node_volumes import (
    MAX_GIB,
    KeptVolume,
    list_kept_volumes,
    list_volume_users_step,
    with_kept_volume,
    without_kept_volume,
)
from sloth.backup.state_entries import with_keys
from sloth.backup.storage import DirectoryLocation
from sloth.model.local_volume_types import Volume, VolumeCopy
from sloth.model.saved_cluster_state import Record
from tests.unit.backup.material import CHANGED, Site, keys, line_with_volumes, pack_command
from tests.unpacking import require_packers

RECORD = with_keys(Record(cluster="shop"), keys())
COPY = VolumeCopy(volume="pvc-1", claim="shop/db", node="work-1", path="/opt/db", file="f", size=1, sha256="0", taken=1)


def pack(folder, **env):
    require_packers()
    command = pack_command(str(folder), keys().certificate)
    return subprocess.run(["sh", "-c", command], capture_output=True, check=False, env={**os.environ, **env})


@pytest.fixture
def folder(tmp_path):
    made = tmp_path / "it's a $(volume)"
    made.mkdir(mode=0o750)
    (made / "-rf\nrows").write_text("secret rows")
    (made / "link").symlink_to("/etc/passwd")
    return made


@pytest.mark.parametrize(
    ("source", "target", "used"),
    [("pvc", "data", True), ("pvc/part", "data", True), ("pvc-2", "data", False), ("pvc", "pods/1/volumes/pvc", False)],
)
@pytest.mark.needs("mount")
def test_mount_of_a_container_is_found(tmp_path, source, target, used):
    if subprocess.run(["unshare", "-rm", "true"], check=False).returncode:
        pytest.skip("no user namespaces")
    for each in ("pvc/part", "pvc-2", target):
        (tmp_path / each).mkdir(parents=True)
    command = ["unshare", "-rm", "sh", "-c", f"mount --bind {source} {target} && echo mounted && exec cat"]
    with subprocess.Popen(command, cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as container:
        assert container.stdout.readline() == b"mounted\n"
        found = subprocess.check_output(["sh", "-c", list_volume_users_step(str(tmp_path / "pvc")).run], text=True)
    assert found.split() == [str(container.pid)] * used


def test_folder_above_the_limit_is_refused(folder, tmp_path):
    (tmp_path / "du").write_text(f"#!/bin/sh\necho {MAX_GIB * 2**20 + 1}\n")
    (tmp_path / "du").chmod(0o755)
    done = pack(folder, PATH=f"{tmp_path}:{os.environ['PATH']}")
    assert done.returncode == 1 and b"more than 500 GiB" in done.stderr


# tar(1), RETURN VALUE: 1 = files changed while they were archived, 2 = fatal error
@pytest.mark.parametrize(("tar", "expected"), [(1, CHANGED), (2, 1)])
@pytest.mark.needs("openssl")
def test_failure_of_tar_is_not_hidden_by_the_pipe(folder, tmp_path, tar, expected):
    (tmp_path / "tar").write_text(f"#!/bin/sh\necho part; exit {tar}\n")
    (tmp_path / "tar").chmod(0o755)
    assert pack(folder, PATH=f"{tmp_path}:{os.environ['PATH']}").returncode == expected


@pytest.mark.needs("openssl")
def test_change_between_the_reading_of_two_files_is_seen(folder, tmp_path):
    (tmp_path / "tar").write_text('#!/bin/sh\necho part; echo row >"$2/wal"\n')
    (tmp_path / "tar").chmod(0o755)
    assert pack(folder, PATH=f"{tmp_path}:{os.environ['PATH']}").returncode == CHANGED


def test_missing_folder_is_no_empty_copy(tmp_path):
    done = pack(tmp_path / "gone")
    assert done.returncode == 1 and b"is not a folder" in done.stderr


@pytest.mark.parametrize("change", [{"provisioned": False}, {"path": ""}, {"path": "/"}, {"nodes": ("a", "b")}])
def test_only_a_provisioners_folder_on_one_node_is_copied(change):
    volume = Volume(name="pvc-1", nodes=("a",), path="/opt/db", provisioned=True)
    assert volume.can_be_backed_up and not replace(volume, **change).can_be_backed_up


@pytest.fixture
def backup(tmp_path):
    site, place = Site(tmp_path / "node"), DirectoryLocation(tmp_path / "place")
    name = site.make().stdout.split()[-1]
    line = split_signature((site.spool / f"{name}{MANIFEST}").read_bytes()).line
    copy = replace(COPY, file=build_volume_filename(name, 1))
    place.store(name + ARCHIVE, site.spool / f"{name}{ARCHIVE}")
    place.write(copy.file, b"x")
    place.write(name + MANIFEST, append_signature(line_with_volumes(line, [copy], ["shop/big"]), keys().signing_key))
    return place, name, copy


def test_signature_covers_the_volumes(backup):
    place, name, copy = backup
    manifest = catalogue(place, "shop", RECORD)[0].manifest
    assert (manifest.volumes, manifest.missing_volumes) == ((copy,), ("shop/big",))
    place.write(name + MANIFEST, place.read(name + MANIFEST).replace(b"/opt/db", b"/etc"))
    assert "was replaced" in catalogue(place, "shop", RECORD)[0].problem
    assert "no valid signature" in catalogue(DirectoryLocation(place.folder), "shop", RECORD)[0].problem


def test_volumes_go_with_their_backup_and_those_of_other_clusters_stay(backup):
    place, name, copy = backup
    cut, foreign = build_volume_filename("shop-20200101T000000Z", 1), build_volume_filename("shop-west-20200101T000000Z", 1)
    place.write(cut, b"x")
    place.write(foreign, b"x")
    remove_unfinished(place, "shop")
    assert copy.file in place.names() and cut not in place.names()
    delete_backups(place, name)
    assert place.names() == [foreign]


def test_record_keeps_one_copy_of_a_volume_and_nothing_afterwards():
    kept = KeptVolume(copy=COPY, key=keys().key, place="file:///x")
    again = replace(kept, copy=replace(COPY, file="g"))
    record = with_kept_volume(with_kept_volume(RECORD, kept), again)
    assert list_kept_volumes(record) == [again]
    assert without_kept_volume(record, "pvc-1") == RECORD

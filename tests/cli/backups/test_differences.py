"""Backups store what has changed, and no command leaves a listed difference without its base."""

import base64
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from sloth.backup.catalogue import catalogue
from sloth.backup.manifest import split_signature
from sloth.backup.remove_systemd_timer import OWN
from sloth.backup.retention import DAY, WEEK
from sloth.backup.storage import DirectoryLocation
from sloth.errors import StateError
from tests.tools import missing
from tests.unit.backup.material import keys

COVERS = (
    "sloth/backup/full_backups.py",
    "sloth/backup/backup.sh",
    "sloth/backup/copy_volumes.sh",
    "sloth/backup/serve_volume.sh",
    "sloth/backup/pack_volume.sh",
    "sloth/backup/pruning.py",
    "sloth/operations/backup/action_verify.py",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq")
ROOT = Path(__file__).parents[3]
RELEASE = "a13c5b60"  # 0.3.0
SPEC = {"schedule": "@daily", "volumes": {}, "keep": {"last": 1}}


@pytest.fixture
def folder(shop, data):
    """The volume of the claim `files`, in a cluster with a schedule. All backups are of one week, and no file is new."""
    shop.clock = (int(time.time()) - 3600 - 4 * DAY) // WEEK * WEEK + 4 * DAY
    shop.add_program(
        "date", 'case $* in "-u +%s") echo "$TAKEN" ;; +%s) echo $(($(/bin/date +%s) + 9)) ;; *) /bin/date "$@" ;; esac'
    )
    shop.add_program("sync", "")
    shop.prunes = False
    shop.configure(**SPEC)
    data("up")
    shop.start_worker()
    return add_claim(shop, "files")


def add_claim(shop, name):
    folder = shop.claim(name)
    (folder / "photo").write_bytes(os.urandom(1_200_000))
    return folder


def read_manifest(shop, name):
    return split_signature((shop.place / f"{name}.json").read_bytes()).manifest


def schedule(shop):
    done = shop.fire_timer()
    assert done.ok, done.err
    return read_manifest(shop, done.out)


def list_states(shop):
    return {row.name: row.state for row in catalogue(DirectoryLocation(shop.place), "shop", shop.world.state.load())}


def spoil(file):
    data = bytearray(file.read_bytes())
    data[-9] ^= 1
    file.write_bytes(data)


@pytest.mark.parametrize("hooks", [[], [{"claims": ["*"], "stop": True}]], ids=["live", "staged"])
def test_manual_and_scheduled_backups_share_a_base_and_restore_from_two_files(shop, folder, data, sloth, hooks):
    shop.configure(**{**SPEC, "volumes": {"hooks": hooks}})
    data("up")
    [base] = schedule(shop).volumes
    (folder / "rows").write_text("changed")
    [manual] = data("backup create")["volumes"]
    (folder / "rows").rename(folder / "renamed")
    last = schedule(shop)
    assert manual["base"]["file"] == last.volumes[0].base.file == base.file and last.volumes[0].size < base.size / 100
    assert f"differential backup based on {base.file}" in sloth("backup", "show").output
    assert data("backup verify")["state"] == "whole"
    (shop.place / manual["file"]).unlink()
    photo = (folder / "photo").read_bytes()
    (folder / "photo").unlink()
    assert data("volumes restore default/files --yes")["volumes"][0]["notes"] == []
    assert {file.name: file.read_bytes() for file in folder.iterdir()} == {"photo": photo, "renamed": b"changed"}
    assert schedule(shop).volumes[0].is_base


@pytest.mark.parametrize("doubt", ["week", "key", "lineage", "place", "gone", "unstored", "list"])
def test_a_new_base_follows_each_week_and_each_doubt(shop, folder, data, doubt):
    if doubt == "week":
        shop.clock -= (shop.clock - 4 * DAY) % WEEK + 2  # the first backup is of Sunday's last second
    first = schedule(shop)
    if doubt == "key":
        data("certs rotate --backup-key --yes")
        shop.shell("work-1", "true")  # writes its files
    elif doubt == "lineage":
        shop.site.data.with_suffix(".lineage").write_text("0123")
    elif doubt == "place":
        shop.place = shutil.copytree(shop.place, shop.folder / "other")
        shop.configure(**SPEC)
        data("up")
    elif doubt == "gone":
        (shop.place / first.volumes[0].file).unlink()
    elif doubt == "unstored":  # its copy is there, but it has no manifest
        (folder / "photo").touch()
        shop.add_program("cp", 'case $1 in *.json) exit 1 ;; esac; exec /bin/cp "$@"')
        assert not shop.fire_timer().ok
        (shop.site.root / "bin/cp").unlink()
    elif doubt == "list":
        shutil.rmtree(shop.folder / "work-1/run/lists")
    [base] = schedule(shop).volumes
    assert base.is_base and schedule(shop).volumes[0].base.file == base.file


@pytest.mark.parametrize("finder", ["backup verify", "backup prune --yes"])
def test_damaged_base_damages_its_differences_and_is_named_no_more(shop, folder, data, finder):
    first = schedule(shop)
    schedule(shop)
    schedule(shop)
    spoil(shop.place / first.volumes[0].file)
    data(finder, None)
    assert list(list_states(shop).values()) == ["damaged"] * 3
    name = schedule(shop).name if finder == "backup verify" else data("backup create")["name"]
    assert list_states(shop)[name] == "whole"


def make_two_weeks(shop, folder):
    """Return the backups of an old week, in which `files` gets a second base, and the two of a later one."""
    add_claim(shop, "media")
    shop.clock -= 4 * WEEK
    names = [schedule(shop).name, schedule(shop).name]
    (folder / "photo").touch()
    names += [schedule(shop).name, schedule(shop).name]
    shop.clock += WEEK
    return [*names, schedule(shop).name, schedule(shop).name]


def test_prune_keeps_the_bases_of_what_it_keeps_also_if_it_is_killed(shop, folder, data, monkeypatch):
    names = make_two_weeks(shop, folder)
    shop.configure(**{**SPEC, "keep": {"weekly": 2}})
    plan = data("backup prune --dry-run --allow-data-loss")
    assert (plan["deleted"], plan["bases"]) == ([names[1]], [names[0], names[2], names[4]])
    shop.configure(**SPEC)
    delete, seen = DirectoryLocation.delete, set()

    def delete_and_look(place, name):
        delete(place, name)
        seen.update(list_states(shop).values())

    monkeypatch.setattr(DirectoryLocation, "delete", delete_and_look)
    assert data("backup prune --yes --allow-data-loss")["kept"] == names[4:]
    assert seen == {"whole"}


def test_prune_keeps_the_bases_that_an_unreadable_manifest_may_name(shop, folder, data, monkeypatch):
    names = make_two_weeks(shop, folder)
    read = DirectoryLocation.read

    def deny(place, name):
        if name == f"{names[3]}.json":
            raise StateError("state/denied", "access denied", hint="sloth status")
        return read(place, name)

    with monkeypatch.context() as patch:
        patch.setattr(DirectoryLocation, "read", deny)
        assert data("backup prune --yes --allow-data-loss")["deleted"] == [names[1]]
    assert set(list_states(shop).values()) == {"whole"}


def test_prune_keeps_the_base_that_a_running_backup_may_have_chosen(shop, folder, data):
    names = []
    for _ in range(3):
        (folder / "photo").touch()
        names.append(schedule(shop).name)
    assert data("backup prune --yes --allow-data-loss")["deleted"] == names[:1]


def test_base_that_has_lost_its_manifest_is_not_swept_away(shop, folder, data):
    shop.clock -= 4 * WEEK
    first, second = schedule(shop), schedule(shop)
    (shop.place / f"{first.name}.json").unlink()
    data("backup create")
    assert list_states(shop)[second.name] == "whole"


def test_copy_that_changes_on_its_way_is_missing(shop, folder):
    flip = "perl -0777 -pe 'substr($_, 5000, 1) ^= chr 1 if length > 9000'"
    shop.add_program("socat", f'{shutil.which("socat")} "$@" | {flip}')
    assert not shop.fire_timer().ok
    [name] = list_states(shop)
    assert read_manifest(shop, name).volume_problems == {"default/files": "it changed on its way from work-1"}


def test_difference_that_nobody_asked_for_is_missing(shop, folder):
    pack = shop.folder / "work-1/own/pack"
    pack.write_text(pack.read_text().replace('1024)) $role"', '1024)) difference"'))
    assert "work-1 sent a difference without a base" in shop.fire_timer().err


def test_worker_refuses_a_list_outside_its_folder(shop, folder):
    request = f"sloth-volume work-1 {int(time.time())} {base64.b64encode(bytes(folder)).decode()} shop./etc.1.2"
    assert "the request is malformed" in shop.shell("work-1", f"echo {request} | sh {OWN}/serve --local").out


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    """A folder with the source of 0.3.0."""
    archive = subprocess.run(["git", "-C", ROOT, "archive", RELEASE, ":!tests", ":!docs"], capture_output=True, check=False)
    if archive.returncode:
        missing(f"this clone lacks commit {RELEASE}: git fetch --unshallow")
    folder = tmp_path_factory.mktemp("release")
    subprocess.run(["tar", "-xC", folder], input=archive.stdout, check=True)
    return folder


@pytest.mark.parametrize(
    ("node", "files"),
    [("work-1", {"serve": "serve_volume.sh", "pack": "pack_volume.sh"}), ("cp-1", {"volumes": "copy_volumes.sh"})],
)
def test_scripts_of_the_release_on_one_node_give_full_copies(shop, folder, data, release, node, files):
    host = shop.world.host(node)
    port = host.text(f"{OWN}/volumes").partition("did not answer on port ")[2].partition(",")[0] if node == "cp-1" else ""
    values = {"NODE": node, "KUBECTL": "toy kubectl", "PORT": port, "ADDRESS": "127.0.0.1", "ABSENT": "absent"}
    for name, source in files.items():
        text = (release / "sloth/backup" / source).read_text()
        for key, value in values.items():
            text = text.replace(f"@{key}@", value)
        host.files[f"{OWN}/{name}"] = (base64.b64encode(text.encode()).decode(), *host.files[f"{OWN}/{name}"][1:])
    shop.shell(node, "true")
    for manifest in (schedule(shop), schedule(shop)):
        assert manifest.schema == 2 and manifest.volumes[0].unpacked > 1_200_000 < manifest.volumes[0].size
    assert data("backup verify")["state"] == "whole"


# It runs in that release's checkout: leave its names when modules move.
RELEASED_CODE = """
import json, sys, time
from pathlib import Path
from sloth.backup import catalogue, pruning
from sloth.backup.inventory import Inventory
from sloth.backup.places import FolderPlace
from sloth.backup.record import Keys, with_keys
from sloth.cluster.claims.copies import Copies
from sloth.errors import SlothError
from sloth.model.record import Record
from sloth.model.secret import Secret
from sloth.model.volume import stand_in_for
from sloth.operations.backup.action_prune import carry_out

assert Path(catalogue.__file__).is_relative_to(Path.cwd())
held = json.load(sys.stdin)
keys = Keys(**{name: Secret(text) if name in ("key", "signing_key") else text for name, text in held.items()})
place, record = FolderPlace(Path(sys.argv[1])), with_keys(Record(cluster="shop"), keys)
rows = catalogue.catalogue(place, "shop", record)
inventory = Inventory(place, record, {"last": 1})
carry_out(place, inventory, rows, pruning.plan_pruning(rows, record, {"last": 1}, time.time(), ["*"]))
catalogue.remove_unfinished(place, "shop")
for row in rows:
    try:
        print(Copies(place, [row], [keys], row.name).choose(stand_in_for("default/files")).stored.manifest.name)
    except SlothError as error:
        print(error.code)
"""


def test_release_neither_prunes_a_base_nor_restores_a_difference(shop, folder, data, release):
    names = [schedule(shop).name, data("backup create")["name"]]
    (folder / "photo").unlink()
    small = [schedule(shop).name, schedule(shop).name]
    held = {name: getattr(keys(), name) for name in ("certificate", "signing_public")}
    held |= {name: getattr(keys(), name).reveal() for name in ("key", "signing_key")}
    command = [sys.executable, "-c", RELEASED_CODE, shop.place]
    done = subprocess.run(command, input=json.dumps(held), cwd=release, capture_output=True, text=True, check=False)
    assert done.stdout.split() == [*reversed(small), "backup/unreadable", "backup/unreadable"], done.stderr
    assert list_states(shop) == dict.fromkeys([*names, small[1]], "whole")

"""Write samples of everything that a release stores. README.md shows how to run it.

It runs in a checkout of that release, so its imports are those of f8e909c1: leave them when modules move. Toy machines
and a fake API server are that release's own too: no network, no real secret.
"""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import pytest
from make_records import CLUSTERS
from make_workloads import write_workloads
from typer.testing import CliRunner

from sloth.cli.main import app
from tests.kube.world import world as small_cluster
from tests.search.volumes.shop import Shop
from tests.unit.commands.restore_flow import standing

PASSPHRASE = "sample-passphrase-ü"
SET = """apiVersion: v1
kind: ConfigMap
metadata: {name: notes}
data: {text: one}
---
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: sample-4711}
"""


def typed(*words: str) -> Any:
    """A command line, in this process."""
    return CliRunner().invoke(app, list(words), prog_name="sloth")


def must(*words: str) -> str:
    """The same; it has to succeed. What it printed."""
    done = typed(*words)
    assert done.exit_code == 0, f"{words}: {done.output}"
    return str(done.stdout)


def write(path: Path, value: Any) -> None:
    path.write_text(json.dumps(value, indent=1, ensure_ascii=False) + "\n", "utf-8")


def cluster(out: Path, patch: pytest.MonkeyPatch) -> Path:
    """A cluster on toy machines with records, journal, keys and a backup, and a saved plan. Returns its folder."""
    from sloth.backup.places import FolderPlace

    from sloth.backup.catalogue import mark_verified
    from sloth.backup.manifest import split

    place = Path(tempfile.mkdtemp())
    world = standing(place, patch)
    patch.chdir(place)
    world.write(control=3, workers=2)
    must("plan", "--out", "up.plan")
    must("state", "export", "record.json", "--show-secrets", "--yes")
    backups = place / "data/backups/shop"
    [manifest] = backups.glob("*.json")
    mark_verified(FolderPlace(backups), split(manifest.read_bytes()).manifest, 1797612896, 4.2)
    return place


def under_a_passphrase(place: Path) -> None:
    """The record, sealed with a passphrase instead of the generated key."""
    with pytest.MonkeyPatch.context() as patch, tempfile.TemporaryDirectory() as folder:
        patch.setenv("SLOTH_PASSPHRASE", PASSPHRASE)
        patch.setenv("SLOTH_DATA_DIR", folder)
        must("state", "import", "record.json", "--state-dir", folder)
        must("state", "export", "record.sloth", "--state-dir", folder)


def in_a_cluster(place: Path, patch: pytest.MonkeyPatch) -> None:
    """What `sloth kube` keeps: a saved plan, the inventory and history of a set, the audit log, a connection."""
    with tempfile.TemporaryDirectory() as folder, small_cluster(Path(folder), patch) as server:
        Path("set.yaml").write_text(SET)
        must("kube", "diff", "-f", "set.yaml", "--set", "shop", "--out", "kube.plan")
        (place / "cluster-id").write_text(server.connection.cluster_id())
        must("kube", "apply", "kube.plan")
        for name in ("set.yaml", "kube.plan"):
            shutil.copy(name, place)
        Path("set.yaml").write_text(SET.replace("text: one", "text: two"))
        must("kube", "apply", "-f", "set.yaml", "--set", "shop")
        must("kube", "clusters", "add", "office")
        must("ask", "scale deployment web to 5")  # a plan that waits for its approval
        for plan in place.glob("data/plans/*/*.json"):  # it names the kubeconfig's temporary folder, outside its digest
            plan.write_text(plan.read_text("utf-8").replace(folder, "/home/somebody/.kube"), "utf-8")
        (place / "cluster.json").write_text(must("kube", "get", "cm,secrets", "-o", "json"))


def other_records(out: Path) -> None:
    """Export the record of each further cluster in plain, with its spec."""
    for name, create in CLUSTERS.items():
        with tempfile.TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
            patch.chdir(folder)
            world = create(Path(folder), patch)
            (out / name).mkdir(parents=True)
            must("state", "export", str(out / name / "record.json"), "--show-secrets", "--yes")
            shutil.copy(world.spec, out / name)


def after_a_restore(out: Path) -> None:
    """Keep what outlives the laptop: an export from before a restore, and the backups with their lineage and inventory."""
    with Shop() as shop:
        (shop.home / "passphrase").write_text(PASSPHRASE, "utf-8")
        shop.provision("orders", "work-2")
        shop.write("orders")
        first = shop.ask("backup create --volumes")["name"]
        export = shop.export()
        must("backup", "restore", first, "--yes")
        shutil.rmtree(out, ignore_errors=True)
        shutil.copytree(shop.place, out / "place")
        shutil.copy(export, out / "export.sloth")
        shutil.copy(shop.world.spec, out)


def beside_the_record(place: Path) -> None:
    """The pointer of a record that has moved, and what maintenance runs remember on nodes."""
    from sloth.model.round_state import RoundState
    from sloth.state.pointer import build_pointer

    (place / "pointer").write_bytes(build_pointer("shop", 7, "s3://team/state"))
    halted = RoundState(serial=3, at=1797612896, by="cp-1", updated=["cp-1"], halt="it is not Ready", halted_node="work-1")
    (place / "round.json").write_bytes(halted.as_json())


def logins(place: Path) -> None:
    """A user of the page, with a password and a token."""
    added = CliRunner().invoke(app, ["ui", "users", "add", "member", "--group", "shop"], input=PASSPHRASE)
    assert added.exit_code == 0, added.output
    token = json.loads(must("ui", "tokens", "create", "pipeline", "--user", "member", "--output", "json"))["data"]
    write(place / "token.json", {"id": token["id"]})


def backup_with_a_volume(place: Path) -> None:
    """The cluster's backup once more, with the copy of a volume as the release's script packs it."""
    from sloth.backup.keys import sign
    from sloth.model.volume import VolumeCopy

    from sloth.backup.manifest import SCHEMA, split
    from sloth.backup.names import volume_file
    from tests.unit.backup.material import keys, line_with_volumes, pack_command

    folder = shutil.copytree(place / "data/backups/shop", place / "backup-with-volume")
    [manifest] = folder.glob("*Z.json")
    signed = split(manifest.read_bytes())
    with tempfile.TemporaryDirectory() as volume:
        Path(volume, "orders.txt").write_text("three orders")
        packed = subprocess.check_output(["sh", "-c", pack_command(volume, keys().certificate)])
    copy = VolumeCopy(
        volume="pv-orders",
        claim="default/orders",
        node="work-1",
        path="/opt/local-path-provisioner/pv-orders",
        file=volume_file(signed.manifest.name, 1),
        size=len(packed),
        sha256=hashlib.sha256(packed).hexdigest(),
        taken=signed.manifest.taken,
        in_use=False,
    )
    (folder / copy.file).write_bytes(packed)
    line = line_with_volumes(
        signed.line,
        [copy],
        schema=SCHEMA,
        volume_scope="spec",
        volume_problems={copy.id: "its `after` hook failed"},
        volume_methods={copy.id: "command"},
    )
    manifest.write_bytes(sign(line, keys().signing_key))


def artifacts(place: Path) -> None:
    """A mirror of one file, `sloth.lock`, and what an interrupted `down` at a cloud has found unproven."""
    from sloth.artifacts.entries import Entry, dump

    from sloth.pulumi import doubts

    data = b"hello"
    sha256 = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"
    file = "etcd/v3.6.8/linux-amd64/etcd"
    entry = Entry(name="etcd", version="v3.6.8", kind="binary", file=file, size=len(data), sha256=sha256, origin="upstream")
    (place / "mirror" / file).parent.mkdir(parents=True)
    (place / "mirror" / file).write_bytes(data)
    (place / "mirror/index.json").write_text(dump([entry]))
    (place / "pins/sloth.lock").parent.mkdir()
    components = {"components": {"v1.36.3": {"etcd": "3.6.8-0"}}}
    (place / "pins/sloth.lock").write_text(dump([entry], {"hcloud": {"debian-13": "310557660"}}, components))
    doubts.save(place / "engine", "sample-id", {("hcloud:index/server:Server", "43")})


def main(out: Path) -> None:
    patch = pytest.MonkeyPatch()
    patch.setenv("SLOTH_VERSION_CHECK", "off")
    patch.setenv("LOGNAME", "somebody")
    patch.setattr(socket, "gethostname", lambda: "laptop")
    out.mkdir(parents=True, exist_ok=True)
    here = Path.cwd()
    shutil.rmtree(out / "records", ignore_errors=True)
    other_records(out / "records")
    after_a_restore(out / "recovery")
    write_workloads(out / "workloads")
    place = cluster(out, patch)
    under_a_passphrase(place)
    in_a_cluster(place, patch)
    artifacts(place)
    beside_the_record(place)
    logins(place)
    backup_with_a_volume(place)
    from sloth.state.owner import this_process

    lock = place / "data/clusters/shop/lock"
    lock.write_bytes(this_process("up").as_json())  # as a run leaves it that is killed
    shutil.rmtree(out / "stored", ignore_errors=True)
    shutil.copytree(
        place, out / "stored", ignore=shutil.ignore_patterns("cache", "home", "logs", "guard", "*.guard", "spec-places")
    )
    os.chdir(here)
    patch.undo()


if __name__ == "__main__":
    main(Path(sys.argv[1]).absolute())

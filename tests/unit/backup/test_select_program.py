"""Nodes decide without Python which volumes hold data. Their program must agree with `parse_persistent_volume` in every state."""

import json
import subprocess
from dataclasses import replace
from itertools import product

import pytest

from sloth.backup.pvc_coverage import SCRATCH, is_temporary_claim, read_bound_claim
from sloth.backup.scripts import render_template
from sloth.backup.volume_selection import LABEL, render_selection_json
from sloth.model.local_volume_types import PROVISIONED_BY, build_local_volume_fields, parse_persistent_volume
from sloth.model.spec import BackupHook, BackupVolumesSpec
from sloth.operations.backup.manual.volume_flags import VolumeFlags

PHASES = (None, "Pending", "Available", "Bound", "Released", "Failed")
POLICIES = (None, "Retain", "Delete", "Recycle")


def make_volume(name, phase, policy, has_claim, is_deleted):
    meta = {"name": name, "annotations": {PROVISIONED_BY: "local-path"}}
    spec = build_local_volume_fields("work-1", f"/data/{name}")
    if policy:
        spec["persistentVolumeReclaimPolicy"] = policy
    if has_claim:
        spec["claimRef"] = {"namespace": "shop", "name": f"claim-{name}"}
    if is_deleted:
        meta["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    return {"kind": "PersistentVolume", "metadata": meta, "spec": spec, "status": {"phase": phase} if phase else {}}


def select(items, wanted, folder):
    settings = folder / "volumes.json"
    settings.write_text(render_selection_json(wanted))
    command = ["jq", "--slurpfile", "settings", settings, render_template("select_volumes.jq")]
    done = subprocess.run(command, input=json.dumps({"items": items}), capture_output=True, text=True, check=True)
    return json.loads(done.stdout)


@pytest.mark.needs("jq")
def test_the_nodes_copy_exactly_the_volumes_whose_data_would_be_lost(tmp_path):
    states = product(PHASES, POLICIES, (False, True), (False, True))
    items = [make_volume(f"pv-{number}", *state) for number, state in enumerate(states)]
    groups = select(items, BackupVolumesSpec(), tmp_path)["groups"]
    selected = {(each["volume"], each["id"]) for group in groups for each in group["volumes"]}
    expected = {(volume.name, volume.id) for volume in map(parse_persistent_volume, items) if volume}
    assert selected == expected and 0 < len(expected) < len(items)


@pytest.mark.needs("jq")
@pytest.mark.parametrize("settings", [{}, {"mounted": True}, {"mounted": False}, {"include": ("*", "shop/pv-0", "shop/pv-2")}])
def test_status_names_exactly_the_claims_that_the_nodes_skip(tmp_path, settings):
    sources = [
        {"csi": {"driver": "disks"}},
        {"nfs": {"path": "/a"}},
        {"hostPath": {"path": "/a"}},
        build_local_volume_fields("work-1", "/a"),
    ]
    items = [
        {
            "kind": "PersistentVolume",
            "metadata": {"name": f"pv-{number}", "annotations": notes},
            "spec": {**source, "volumeMode": mode, "claimRef": {"namespace": "shop", "name": f"pv-{number}"}},
        }
        for number, (source, mode, notes) in enumerate(product(sources, ("Filesystem", "Block"), ({}, {PROVISIONED_BY: "any"})))
    ]
    wanted = BackupVolumesSpec(**settings)
    found = select(items, wanted, tmp_path)
    gaps = {
        claim.volume.id: claim.explain_why_not_backed_up(wanted)
        for claim in map(read_bound_claim, items)
        if claim.is_wanted(wanted)
    }
    assert set(found["skipped"]) == {claim for claim, gap in gaps.items() if gap}
    assert set(found["copyable"]) == {claim for claim, gap in gaps.items() if not gap}
    assert not found["absent"] and len(gaps) == (8 if wanted.mounted is False else 16)


@pytest.mark.needs("jq")
def test_status_and_the_nodes_pass_over_the_same_temporary_claims(tmp_path):
    owners = [None, [{"kind": "Pod"}], *([{"kind": kind, "controller": True}] for kind in ("Pod", "StatefulSet"))]
    claims = {
        f"pv-{number}": {"namespace": "shop", "name": f"claim-pv-{number}", "ownerReferences": owned_by, "labels": labels}
        for number, (owned_by, labels) in enumerate(product(owners, (None, {"app": "db"}, {SCRATCH: "true"}, {SCRATCH: ""})))
    }
    items = [make_volume(name, "Bound", "Delete", has_claim=True, is_deleted=False) for name in claims]
    items += [{"kind": "PersistentVolumeClaim", "metadata": metadata} for metadata in claims.values()]
    lasting = {f"shop/{metadata['name']}" for metadata in claims.values() if not is_temporary_claim(metadata)}
    assert set(select(items, BackupVolumesSpec(), tmp_path)["copyable"]) == lasting and len(lasting) == 6


@pytest.mark.needs("jq")
@pytest.mark.parametrize(
    ("wanted", "stopped"),
    [
        (BackupVolumesSpec(hooks=(BackupHook(claims=("shop/*",), stop=True),)), {"files"}),
        (BackupVolumesSpec(hooks=(BackupHook(claims=("shop/a", "shop/files"), stop=True),)), {"files"}),
        (VolumeFlags(claims=("*",), stop=True).apply(BackupVolumesSpec()), {"files"}),
        (VolumeFlags(claims=("*", "shop/a"), stop=True).apply(BackupVolumesSpec()), {"files", "a"}),
    ],
)
def test_only_a_flag_with_the_exact_name_replaces_the_base_backup_of_a_database(tmp_path, wanted, stopped):
    items = []
    for name, label in {"a": "postgres", "b": "postgres", "files": "files"}.items():
        claim = {"namespace": "shop", "name": name}
        items.append({"kind": "PersistentVolume", "metadata": {"name": name}, "spec": {"csi": {}, "claimRef": claim}})
        items.append({"kind": "PersistentVolumeClaim", "metadata": {**claim, "labels": {LABEL: label}}})
    groups = select(items, replace(wanted, mounted=False), tmp_path)["groups"]
    hooks = {volume["volume"]: group["hook"] for group in groups for volume in group["volumes"]}
    assert {name for name, hook in hooks.items() if hook["stop"]} == stopped
    assert {hook.get("database") for hook in hooks.values()} - {None} == {"a", "b"} - stopped


@pytest.mark.needs("jq")
def test_databases_are_copied_before_files(tmp_path):
    items = []
    for name, label in {"a-files": "files", "b-hooked": None, "c-files": "files", "d-own": "postgres", "e": "postgres"}.items():
        claim = {"namespace": "shop", "name": name}
        items.append({"kind": "PersistentVolume", "metadata": {"name": name}, "spec": {"csi": {}, "claimRef": claim}})
        items.append({"kind": "PersistentVolumeClaim", "metadata": {**claim, "labels": label and {LABEL: label}}})
    hooks = (
        BackupHook(claims=("shop/b-hooked",), before=("sync",)),
        BackupHook(claims=("shop/c-files", "shop/d-own"), stop=True, databases=("shop/d-own",)),
    )
    groups = select(items, BackupVolumesSpec(hooks=hooks, mounted=True), tmp_path)["groups"]
    order = [each["volume"] for group in groups for each in group["volumes"]]
    assert order == ["e", "d-own", "c-files", "b-hooked", "a-files"]

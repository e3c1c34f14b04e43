"""Backups, records, plans and upgrades: entries that are followed on whole clusters of toy machines."""

import re
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.backup.names import ARCHIVE
from sloth.backup.state_entries import UnfinishedRestore, get_keyring, with_keys, with_unfinished_restore
from tests.unit.backup.material import keys
from tests.unit.commands import member_flow
from tests.unit.commands.restore_flow import SERVERS

COVERS = (
    "sloth/operations/upgrade/phase_inspect.py",
    "sloth/operations/upgrade/target_version.py",
    "sloth/operations/upgrade/phase_check_snapshot_and_begin.py",
    "sloth/operations/upgrade/halt_on_failure.py",
    "sloth/operations/upgrade/command.py",
    "sloth/backup/catalogue.py",
    "sloth/backup/manifest_trust.py",
    "sloth/cluster/plan_file.py",
    "sloth/cluster/select_versions_during_upgrade.py",
    "sloth/operations/state/actions.py",
)

GONE = "shop-20200101T000000Z"


def change(shop, how):
    """Change the cluster's record."""
    state = shop.world.state
    state.save(how(state.load()))


def test_a_backup_that_is_not_there(shop):
    shop.fails(f"sloth backup restore {GONE}", "backup/unknown")
    shop.follow("backup/unknown")


def test_a_backup_that_is_cut_short(shop):
    with (shop.backups / f"{shop.backup}{ARCHIVE}").open("ab") as archive:
        archive.truncate(100)
    hint = shop.fails(f"sloth backup restore {shop.backup}", "backup/damaged")
    assert hint == shop.told("backup/damaged")[0]
    [row] = shop.works(hint)["backups"]
    assert "has 100 of" in row["problem"]


@pytest.mark.parametrize("entry", ["backup/no-key", "backup/other-key"])
def test_the_key_to_backups_is_in_an_exported_record_only(shop, entry):
    shop.works("sloth state export kept")
    shop.works("sloth down --forget-backups")
    shop.works("sloth up")
    if entry == "backup/other-key":
        shop.works("sloth state export another")  # which makes a key of its own
    restore = f"sloth backup restore {shop.backup}"
    shop.fails(restore, entry)
    line = shop.told(entry)[0]
    assert shop.fails(restore, entry) == f"fill in `{line}`"
    shop.works(line.replace("FILE", "kept"))
    assert shop.works(restore)["from"] == shop.backup


def test_a_restore_that_was_cut_off(shop):
    change(shop, lambda record: with_unfinished_restore(record, UnfinishedRestore(name=shop.backup, begun=1, node=SERVERS[0])))
    hint = shop.fails("sloth up", "backup/restore-unfinished")
    assert shop.told("backup/restore-unfinished") == ["sloth up"], "it only names what was refused"
    shop.works(hint)
    shop.works("sloth up")


def test_a_restore_that_fails_half_way_goes_on_by_what_it_says(shop, monkeypatch):
    """Whatever failed would be mended by `sloth up`, which refuses now."""
    host = shop.world.host(SERVERS[1])
    before = list(host.handlers)
    host.on("toy join", lambda *_: 1)
    host.handlers.insert(0, host.handlers.pop())
    hint = shop.fails(f"sloth backup restore {shop.backup}", "step/failed")
    assert hint == f"sloth backup restore {shop.backup}"
    host.handlers[:] = before
    shop.works(hint)
    assert shop.works("sloth up")["changed"] == []
    shop.follow("step/failed")


def test_all_control_planes_are_lost_and_there_is_no_backup(shop):
    for path in shop.backups.iterdir():
        path.unlink()
    shop.world.machines.delete(SERVERS)
    hint = shop.fails("sloth up", "kubernetes/control-plane-lost")
    told = shop.told("kubernetes/control-plane-lost", "No backup can be used")
    assert hint == told[0]
    shop.follow("kubernetes/control-plane-lost", "No backup can be used")
    assert told[-1] == "sloth up" and shop.works("sloth up")["changed"] == []


def test_no_control_plane_node_answers(shop):
    for name in SERVERS:
        shop.world.machines.stop(name)
    drain = "sloth nodes cordon work-1"
    shop.fails(drain, "kubernetes/no-server")
    status, up = shop.told("kubernetes/no-server")
    shop.type(status)
    shop.works(up)
    shop.works(drain)


def test_a_damaged_record(shop):
    [record] = shop.world.directory.glob("data/clusters/shop/record.sloth")
    record.write_bytes(record.read_bytes()[:200])
    hint = shop.fails("sloth up", "state/damaged")
    shop.works(shop.told("state/damaged")[0])
    subprocess.run(hint, shell=True, check=True, cwd=shop.world.directory)
    shop.works("sloth up")


def test_a_revision_that_is_not_kept(shop):
    shop.fails("sloth state rollback 999", "state/no-revision")
    shop.follow("state/no-revision")
    oldest = shop.works("sloth state list --cluster shop")["versions"][-1]["revision"]
    shop.fails(f"sloth state diff 0 {oldest}", "state/one-revision")
    shop.follow("state/one-revision", NAME="shop", leave=["sloth state diff"])


def test_a_lock_of_a_run_on_another_machine_that_is_gone(shop):
    state = shop.world.state
    state.lock("up")
    try:
        assert shop.fails("sloth up", "state/locked")
        shop.fails(shop.told("state/locked")[0], "state/owner-alive")
    finally:
        state.unlock()
    shop.follow("state/owner-alive")
    shop.follow("state/locked")
    shop.works("sloth up")


def test_a_cluster_that_was_never_made(shop):
    shop.works("sloth down")
    shop.fails("sloth kubeconfig", "kubeconfig/none")
    shop.follow("kubeconfig/none")
    shop.works("sloth kubeconfig")


def test_the_api_through_a_control_plane_that_has_not_joined(shop):
    change(shop, lambda record: replace(record, nodes={n: replace(node, joined=False) for n, node in record.nodes.items()}))
    shop.fails("sloth kube get pods --via-ssh", "kube/no-way")
    shop.follow("kube/no-way")


def test_plans_that_cannot_be_used(shop):
    (shop.world.directory / "noise").write_text("noise")
    shop.fails("sloth up noise", "plan/unreadable")
    shop.follow("plan/unreadable", FILE="another")
    shop.works("sloth up another")
    shop.fails("sloth up shop", "plan/no-file")
    shop.works(shop.told("plan/no-file")[1])


def test_nodes_that_are_not_there_or_do_not_run(shop):
    shop.fails("sloth nodes cordon work-9", "usage/unknown-node")
    shop.follow("usage/unknown-node")
    shop.world.machines.stop("work-1")
    shop.fails("sloth nodes reboot work-1", "usage/not-running")
    shop.follow("usage/not-running")


def test_a_silent_node_needs_a_decision(shop):
    refused = shop.world.refused
    refused.add("work-1")
    hint = shop.fails("sloth recover", "recover/needs-decision")
    refused.clear()
    shop.works(hint)
    shop.follow("recover/needs-decision")


def test_a_protected_cluster(shop):
    shop.world.write(control=3, workers=1, protect="true")
    shop.fails("sloth down", "down/protected")
    shop.world.write(control=3, workers=1)
    shop.follow("down/protected")
    assert get_keyring(shop.world.state.load())


def test_an_upgrade_needs_no_private_backup_key(old):
    public = replace(keys(), key=None)
    change(old, lambda record: with_keys(record, public))
    old.works("sloth upgrade apply")
    assert get_keyring(old.world.state.load()) == (public,)


def test_a_spec_with_a_newer_version(old):
    old.fails("sloth up", "upgrade/spec-version")
    for line in old.told("upgrade/spec-version")[-2:]:
        old.works(line)
    assert old.works("sloth up")["changed"] == []


def test_a_spec_with_another_version_is_drift_until_both_match(old):
    def list_drift(*options):
        rows = old.document(" ".join(["sloth status --drift", *options]))[1]["data"]["drift"]
        return [row for row in rows if "but the spec has" in row["what"]]

    assert list_drift()
    old.works("sloth upgrade apply")
    assert not list_drift()
    assert not list_drift("--cluster demo")
    spec = Path("sloth.yaml")
    spec.write_text(spec.read_text().replace("1.36", "1.35"))
    assert list_drift()


def test_an_upgrade_that_halted_goes_on_before_another_one(old):
    old.fails("sloth upgrade apply --resume", "upgrade/nothing-to-resume")
    old.follow("upgrade/nothing-to-resume")
    host = old.world.host("work-1")
    before = list(host.handlers)
    host.handlers.insert(0, (re.compile(".*toy upgrade worker.*", re.DOTALL), lambda *_: 7))
    old.fails("sloth upgrade apply", "upgrade/halted")
    old.fails("sloth upgrade apply --to 1.35", "upgrade/another-under-way")
    host.handlers[:] = before
    assert old.told("upgrade/halted") == old.told("upgrade/another-under-way")
    old.follow("upgrade/halted")
    assert old.works("sloth up")["changed"] == []


@pytest.mark.parametrize("old", [3], indirect=True)
def test_an_upgrade_that_something_blocks(old):
    old.world.refused.add("cp-2")
    old.fails("sloth upgrade apply", "upgrade/blocked")
    [look] = old.told("upgrade/blocked")
    ended, document = old.document(look)
    assert ended == 15 and "cp-2" in document["data"]["findings"][0]["text"]
    old.world.refused.clear()
    old.works(look)
    old.works("sloth upgrade apply")


def test_an_upgrade_of_what_was_never_made(old):
    old.works("sloth down")
    old.fails("sloth upgrade plan", "upgrade/no-cluster")
    old.follow("upgrade/no-cluster")
    old.works("sloth upgrade plan")


def test_a_backup_of_a_newer_kubernetes_than_the_spec_asks_for(shop):
    """Its hint names the field, and then works."""
    change(shop, lambda record: replace(record, kubernetes_version="v1.35.9"))
    spec = shop.world.spec.read_text()
    shop.world.spec.write_text(spec.replace("spec:\n", 'spec:\n  kubernetes: {version: "1.35"}\n'))
    restore = f"sloth backup restore {shop.backup}"
    assert 'set spec.kubernetes.version to "1.36"' in shop.fails(restore, "backup/does-not-fit")
    shop.met.clear()  # the entry has no command
    shop.world.spec.write_text(spec.replace("spec:\n", 'spec:\n  kubernetes: {version: "1.36"}\n'))
    shop.works(restore)


def test_a_member_alone_while_the_others_are_well(place, somebody, monkeypatch):
    somebody.world = member_flow.standing(place, monkeypatch, damaged=())
    somebody.fails("sloth backup restore --survivor cp-1 --yes", "backup/majority-there")
    somebody.follow("backup/majority-there", leave=("sloth backup restore --survivor",))


def test_a_distribution_without_upgrades(demo):
    demo.fails("sloth upgrade plan", "upgrade/not-supported")
    demo.follow("upgrade/not-supported", NAME="work-1")


def test_an_upgrade_without_a_working_control_plane(old):
    facts = old.world.host("cp-1").facts
    facts["state"] = "broken"
    old.fails("sloth upgrade apply", "upgrade/no-server")
    old.follow("upgrade/no-server")
    facts["state"] = ""
    old.works("sloth upgrade apply")


def answered(host, change):
    """What that host says of versions and workloads, changed."""
    pattern, look = next(each for each in host.handlers if each[1].__name__ == "_look")
    host.handlers.insert(0, (pattern, lambda *given: change(look(*given))))


def test_an_answer_that_is_cut_short(old):
    host = old.world.host("cp-1")
    answered(host, lambda text: text[:40])
    old.fails("sloth upgrade plan", "upgrade/no-answer")
    old.follow("upgrade/no-answer")
    del host.handlers[0]
    old.works("sloth upgrade plan")


def test_an_upgrade_that_misses_a_node(old):
    host = old.world.host("cp-1")
    answered(host, lambda text: text.replace("work-1\tv1.36.3", "work-1\tv1.35.9"))
    old.fails("sloth upgrade apply", "upgrade/unfinished")
    del host.handlers[0]
    old.follow("upgrade/unfinished")
    assert old.works("sloth up")["changed"] == []

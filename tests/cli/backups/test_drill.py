"""`sloth backup drill` around its copy: what it does to the real cluster, and what it leaves behind."""

from types import SimpleNamespace

import pytest

from sloth.backup.last_drill import get_last_drill
from sloth.backup.state_entries import get_keyring
from sloth.errors import ConnectError, MachinesError, StepError
from sloth.model.common_command_options import Options
from sloth.operations.backup.drill import action, drill_cluster
from sloth.operations.backup.drill.drill_cluster import DrillCluster
from sloth.operations.backup.drill.result import Check
from sloth.runtime.load_spec_and_state import state_of

COVERS = ("sloth/operations/backup/drill", "sloth/operations/backup/command_drill.py", "sloth/backup/last_drill.py")

pytestmark = pytest.mark.needs("openssl")


@pytest.fixture
def lab(shop, data, monkeypatch):
    """A backup, and a list in place of the copy's containers. `lab.during` runs in place of the restore."""
    shop.claim("db")
    lab = SimpleNamespace(containers=[], during=lambda _result: None, copy=DrillCluster.of(Options(), "shop"))
    lab.backup = data("backup create --volumes")["name"]
    lab.machines = SimpleNamespace(leftovers=lambda: list(lab.containers), destroy=lab.containers.clear)

    def drill_copy(options, copy, _place, result, **_):
        assert lab.containers == []
        lab.containers.append("container")
        lab.record = state_of(copy.options(options), copy.name).load()
        lab.during(result)
        result.restore_seconds = 1.0

    monkeypatch.setattr(action, "restore_and_check", drill_copy)
    monkeypatch.setattr(DrillCluster, "_machines", lambda _self: lab.machines)
    monkeypatch.setattr(drill_cluster, "choose_memory_limit", lambda: 4 << 30)
    monkeypatch.setattr(drill_cluster, "_NODE_DISK", 0)
    return lab


def fail_with(error):
    def fail(_result):
        raise error

    return fail


def test_every_end_deletes_the_copy_and_only_results_are_recorded(shop, lab, envelope):
    files = {path: path.read_bytes() for path in shop.place.iterdir()}
    cases = [
        (lambda _result: None, 0, "passed", None),
        (lambda result: result.volumes.append(Check("claim", "a/b", "not-drilled")), 4, "partial", None),
        (fail_with(MachinesError("local/not-isolated", "a way out", hint="docker info")), 12, "partial", "local/not-isolated"),
        (fail_with(ConnectError("connect/refused", "refused", hint="sloth up")), 13, "partial", "connect/refused"),
        (fail_with(StepError("step/failed", "no etcd", hint="sloth backup restore")), 15, "failed", "backup/drill-failed"),
    ]
    for lab.during, exit_code, recorded, code in cases:
        found, document = envelope("backup", "drill")
        assert (found, get_last_drill(shop.world.state.load()).outcome) == (exit_code, recorded)
        assert [error["code"] for error in document["errors"]] == ([code] if code else [])
        assert all(error["hint"].startswith(("sloth backup drill", "docker")) for error in document["errors"])
        assert not lab.containers and not lab.copy.folder.exists()
    assert {path: path.read_bytes() for path in shop.place.iterdir()} == files
    real = shop.world.state.load()
    assert get_keyring(lab.record) == get_keyring(real)
    assert (lab.record.leases, lab.record.ssh_key, lab.record.mesh_seed, set(lab.record.backup)) == ((), None, None, {"keys"})
    envelope("backup", "list")


def test_real_cluster_stays_free_and_its_lock_costs_only_the_note(shop, lab, envelope):
    lab.during = lambda _result: shop.world.state.lock("up")
    code, document = envelope("backup", "drill")
    shop.world.state.unlock()
    assert (code, get_last_drill(shop.world.state.load())) == (0, None)
    assert "will not show this drill" in document["warnings"][0]


def test_kept_copy_is_private_and_goes_with_the_next_drill_or_the_hint(lab, data, sloth, envelope):
    assert sloth("backup", "drill", "--keep").stdout.endswith("backup drill --delete\n")
    assert lab.containers and not [path for path in lab.copy.home.rglob("*") if path.stat().st_mode & 0o077]
    data("backup drill --keep")
    data("backup drill --delete --dry-run")
    data("backup drill --dry-run")
    with lab.copy.alone():
        for words in ((), ("--delete",)):
            assert envelope("backup", "drill", *words)[1]["errors"][0]["code"] == "backup/drill-running"
    assert envelope("backup", "drill", "--delete", "--keep")[1]["errors"][0]["code"] == "usage/not-together"
    lab.machines.destroy = lambda: None
    assert envelope("backup", "drill", "--delete")[1]["errors"][0]["code"] == "backup/drill-leftovers"
    lab.machines.destroy = lab.containers.clear
    assert [data("backup drill --delete")["deleted"] for _ in range(2)] == [True, False]
    assert not lab.copy.folder.exists()


def test_newer_damaged_backup_fails_the_drill_and_a_small_machine_is_refused(shop, lab, data, envelope, monkeypatch):
    newer = data("backup create --no-volumes")["name"]
    (shop.place / f"{newer}.tar.gz.cms").unlink()
    drilled = data("backup drill", 15)
    assert (drilled["name"], drilled["others"][0]["name"]) == (lab.backup, newer)
    with monkeypatch.context() as patch:
        patch.setattr(drill_cluster, "_NODE_DISK", 1 << 60)
        assert envelope("backup", "drill")[1]["errors"][0]["code"] == "backup/drill-no-room"
    assert data(f"backup drill {lab.backup}")["outcome"] == "passed"

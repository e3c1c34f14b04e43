"""`sloth backup restore` fails on three toy control planes. tests/disks runs the real texts that the toy's commands stand for."""

import shutil
from dataclasses import replace

import pytest

from sloth import registry
from sloth.backup.rollback import get_rollback_point
from sloth.backup.state_entries import get_unfinished_restore, revision_bump
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.errors import ManyErrors, SlothError, flat
from sloth.model.kubernetes_version_rules import format_minor_version
from sloth.model.node_restore_layout import NodeState
from sloth.model.node_step_types import Do, Result, Wait
from sloth.model.secret import Secret
from sloth.model.secrets_at_rest_key_rotation import create_initial_encryption
from sloth.operations.backup import action_restore, phase_prevent_etcd_downgrade, prepare_lost_cluster_restore
from sloth.operations.backup.action_restore import restore_backup
from sloth.operations.backup.phase_roll_back import RESTORED_MARKER
from tests.unit.commands import restore_flow, toy
from tests.unit.commands.restore_flow import API, DATA, MEMBER, SERVERS, Saving

COVERS = (
    "sloth/operations/backup/restore_rollback.py",
    "sloth/operations/backup/phase_roll_back.py",
    "sloth/operations/backup/phase_restore.py",
    "sloth/operations/backup/action_restore.py",
    "sloth/operations/backup/restore_flow.py",
    "sloth/operations/backup/prepare_lost_cluster_restore.py",
    "sloth/operations/backup/phase_prevent_etcd_downgrade.py",
    "sloth/backup/rollback.py",
    "sloth/backup/move_node_data_aside.py",
)

UNDONE = "the old data is back and started"


class Killed(Exception):
    """No handler of sloth's errors sees it."""


class Rolling(Saving):
    def halt(self, node, cluster):
        yield Do(title="halt", run=f"toy aside {get_rollback_point(cluster.record).generation}")

    def node_state(self, node, cluster):
        ready = Wait(title="ready", until=f"test -e {MEMBER}")
        return NodeState(files=(), etcd="/data", spare=(), stop="", start="toy start", ready=ready, ahead="toy ahead")


def _aside(host, match):
    state = {path: host.files.pop(path) for path in (MEMBER, API, DATA) if host.has(path)}
    host.facts.setdefault(match[1], state)
    host.facts["stopped"] = True


def _put_back(host, match):
    if match[1] in host.facts:
        _aside(host, match)
        host.files.update(host.facts.pop(match[1]))


def _start(host, _match):
    assert "of the backup" not in [other.text(DATA) for other in host.others().values() if other.has(DATA)]
    host.facts["stopped"] = False


HANDLERS = [
    (r"toy aside (\S+)", _aside),
    (r"\(\n.*\nput_back (\S+)\n\)", _put_back),
    (r"toy start", _start),
    (r"test -e \S+ && toy ahead", lambda host, _: int(not host.has(DATA))),
    (r".* rollout restart .*", lambda *_: None),
    (rf"rm -rf {RESTORED_MARKER} .*", lambda host, _: host.files.pop(RESTORED_MARKER, None) and None),
]


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    folder = tmp_path_factory.mktemp("template")
    with pytest.MonkeyPatch.context() as patch:
        restore_flow.standing(folder, patch)
    return folder


@pytest.fixture
def world(template, tmp_path, monkeypatch):
    shutil.copytree(template, tmp_path, dirs_exist_ok=True)
    monkeypatch.setattr(restore_flow, "HANDLERS", [*HANDLERS, *restore_flow.HANDLERS])
    made = restore_flow.world_in(tmp_path, lambda _what: None, monkeypatch)
    monkeypatch.setattr(registry, "distribution", lambda _name: Rolling())
    made.faults, run_step = {}, toy.ToyHost._step

    def faulty(host, step):
        result = run_step(host, step)
        fault = made.faults.pop(f"{host.name}: {step.title}", None)
        if fault == "kill":
            raise Killed
        if fault == "vanish":
            made.refused.add(host.name)
        return Result(exit=1, err="broken") if fault else result

    monkeypatch.setattr(toy.ToyHost, "_step", faulty)
    return made


def restore(world):
    restore_backup(world.options, "", survivor="", yes=True)


def fail(world, faults):
    world.faults = faults
    with pytest.raises((SlothError, ManyErrors)) as caught:
        restore(world)
    return flat([caught.value])


def running_old(world):
    hosts = [world.host(name) for name in SERVERS]
    return tuple(host.name for host in hosts if host.has(DATA) and host.text(DATA) == "of now" and not host.facts.get("stopped"))


@pytest.mark.parametrize(
    "step", ["cp-1: unpack the backup", "cp-3: halt", "cp-1: restore", "cp-1: record that the data is restored", "cp-3: join"]
)
def test_after_a_failure_all_run_the_old_data_and_the_restore_can_be_repeated(world, step):
    before = world.snapshot()
    (error,) = fail(world, {step: "fail"})
    assert error.exit == 14 and UNDONE in error.detail
    assert running_old(world) == SERVERS and world.snapshot() == before
    assert bring_up(world.options, yes=False).data["changed"] == []
    restore(world)
    assert world.host("cp-1").text(DATA) == "of the backup" and not get_rollback_point(world.state.load())


def test_nodes_that_missed_a_restore_which_was_undone_keep_their_data(world):
    world.refused |= {"cp-1", "work-1"}
    (error,) = fail(world, {"cp-3: join": "fail"})
    assert UNDONE in error.detail and "cp-1 was away and still has the old data" in error.detail
    assert all(node.joined and not node.missed for node in world.state.load().nodes.values())
    world.refused.clear()
    bring_up(world.options, yes=False)
    assert running_old(world) == SERVERS


@pytest.mark.parametrize("moment", ["cp-2: halt", "cp-1: restore", "cp-2: put the old data back", "cp-1: ready"])
def test_a_second_run_returns_to_the_data_and_keys_before_the_first(world, moment):
    world.faults = {"cp-3: join": "fail", moment: "kill"}
    with pytest.raises(Killed):
        restore(world)
    world.state.save(replace(world.state.load(), encryption=create_initial_encryption(Secret("ab" * 32)).dump()))
    assert UNDONE in fail(world, {"cp-1: restore": "fail"})[0].detail
    assert running_old(world) == SERVERS and world.state.load().encryption is None


@pytest.mark.parametrize(
    ("faults", "started"),
    [
        ({"cp-3: halt": "vanish"}, ("cp-1", "cp-2")),
        ({"cp-1: restore": "vanish"}, ()),
        ({"cp-1: restore": "fail", "cp-1: put the old data back": "fail"}, ()),
    ],
)
def test_old_data_does_not_start_while_the_restored_may_run(world, faults, started):
    assert fail(world, dict(faults))[-1].code == "backup/not-rolled-back"
    assert running_old(world) == started and get_unfinished_restore(world.state.load())


def test_old_data_that_does_not_serve_is_reported_and_may_be_repaired(world):
    error = fail(world, {"cp-1: restore": "fail", **{f"{name}: ready": "fail" for name in SERVERS}})[-1]
    assert (error.code, error.hint) == ("backup/not-rolled-back", "sloth health")
    assert not get_unfinished_restore(world.state.load())


def test_without_old_data_the_restore_stays_unfinished(world):
    for name in SERVERS:
        world.host(name).files.pop(MEMBER)
    assert "the restore is not finished" in fail(world, {"cp-1: restore": "fail"})[0].detail
    assert get_unfinished_restore(world.state.load())


def test_a_restored_control_plane_is_not_given_up_for_a_broken_one(world):
    for name in SERVERS:
        world.host(name).files.pop(API, None)
    assert "the restore is not finished" in fail(world, {"cp-3: join": "fail"})[0].detail
    assert world.host("cp-1").text(DATA) == "of the backup"


def test_each_attempt_raises_the_revisions_above_the_last(world, monkeypatch):
    bumps = []

    def restore_data(self, node, cluster, snapshot):
        bumps.append(revision_bump(cluster.record))
        return Saving.restore(self, node, cluster, snapshot)

    monkeypatch.setattr(Rolling, "restore", restore_data)
    fail(world, {"cp-3: join": "fail"})
    restore(world)
    assert bumps == [10**9, 2 * 10**9]


@pytest.mark.parametrize("raises", [True, False])
def test_revisions_that_go_back_are_reported(world, monkeypatch, capsys, raises):
    monkeypatch.setattr(NodeState, "raises_revisions", raises)
    restore(world)
    assert ("revisions went back" in capsys.readouterr().err) != raises


@pytest.mark.parametrize("survivor", ["", "cp-1"])
def test_a_log_that_would_be_replayed_over_the_restored_data_is_refused(world, monkeypatch, survivor):
    loaded = action_restore.load(world.options)
    kubernetes = replace(loaded.spec.kubernetes, args={"etcd": {"wal-dir": "/mnt/wal"}})
    for module in (action_restore, prepare_lost_cluster_restore):
        monkeypatch.setattr(module, "load", lambda _: replace(loaded, spec=replace(loaded.spec, kubernetes=kubernetes)))
    with pytest.raises(SlothError) as caught:
        restore_backup(world.options, "", survivor=survivor, yes=True)
    assert caught.value.code == "backup/wal-dir" and running_old(world) == SERVERS


@pytest.mark.parametrize("moment", ["cp-1: record that the data is restored", "cp-2: join"])
def test_data_that_was_served_since_a_kill_is_not_given_up(world, moment):
    world.faults = {moment: "kill"}
    with pytest.raises(Killed):
        restore(world)
    assert "may have new writes" in fail(world, {"cp-3: join": "fail"})[0].detail
    assert world.host("cp-1").text(DATA) == "of the backup" and not running_old(world)
    restore(world)
    assert not get_unfinished_restore(world.state.load())


@pytest.mark.parametrize("is_allowed", [True, False])
def test_a_dead_cluster_keeps_its_newer_release(world, monkeypatch, is_allowed):
    recorded = world.state.load().kubernetes_version
    newer = f"v{format_minor_version(recorded)}.99" if is_allowed else "v1.99.0"
    for name in SERVERS:
        world.host(name).files.pop(API, None)
    monkeypatch.setattr(
        phase_prevent_etcd_downgrade, "find_etcd_downgrades", lambda cluster: {} if cluster.version == newer else {"cp-1": newer}
    )
    if is_allowed:
        restore(world)
        assert world.host("cp-1").text(DATA) == "of the backup"
    else:
        assert fail(world, {})[0].code == "upgrade/newer-node" and running_old(world) == SERVERS
    assert world.state.load().kubernetes_version == (newer if is_allowed else recorded)

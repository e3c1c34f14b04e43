"""A cluster's only control-plane node moves to a new machine. The toy etcd refuses every step that lacks a quorum."""

import shutil
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.cluster.change.batches import Batch
from sloth.cluster.change.control_plane_move import check_server_move
from sloth.errors import ConfigError
from sloth.kube import Client
from sloth.model.common_command_options import Options
from sloth.model.virtual_ip import VirtualIpSpec
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.runtime.load_spec_and_state import load
from tests.degraded_cluster import toy
from tests.degraded_cluster.test_pending_change_kills import IS_LONG, list_machines, watch
from tests.degraded_cluster.world import DegradedCluster, build

COVERS = (
    "sloth/cluster/change/control_plane_move.py",
    "sloth/phases/nodes/control_plane_move_checks.py",
    "sloth/phases/nodes/keep_until_replaced.py",
    "sloth/phases/volumes/list_pool_disk_data.py",
    "sloth/phases/nodes/remove.py",
    "sloth/cluster/replace_guard.py",
    "sloth/operations/recover/defer_control_plane_move_to_up.py",
)

pytestmark = pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")
RENAME = ("name: cp,", "name: cp-big,")
NEW = "cp-big-1"


def join_with_keys(host, data, enter=toy._enter):
    """Start a new API server with the cluster's encryption keys, as a real one does."""
    host.facts["encryption"] = next(x.facts["encryption"] for x in host.others().values() if x.facts.get("encryption"))
    enter(host, data)


@pytest.fixture(scope="module")
def built(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        return build(tmp_path_factory.mktemp("one-server"), patch, control=1)


@pytest.fixture
def make_world(built, tmp_path, monkeypatch):
    worlds = []

    def make():
        monkeypatch.undo()
        monkeypatch.setattr(toy, "_enter", join_with_keys)
        worlds.append(DegradedCluster(shutil.copytree(built, tmp_path / str(len(worlds))), control=1).install(monkeypatch))
        return worlds[-1]

    yield make
    for each in worlds:
        each.api.close()


@pytest.fixture
def world(make_world):
    return make_world()


def flatten(done):
    return " ".join(done.output.split())


def assert_moved(world, name):
    host, record = world.host(name), world.state.load()
    assert sorted(world.living()) == [name, "work-1", "work-2"]
    assert (toy.data_of(host), toy.voters(host), sorted(host.facts["images"])) == (toy.FIRST, [name], ["example.com/old:1"])
    assert f"https://{world.machines._machine(name).address}:" in record.kubeconfig.reveal()
    assert record.goal is None
    world.must("plan --exit-code")


def assert_refused(world, line, code):
    before = world.state.load()
    done = world.sloth(line)
    assert done.exit_code and code in done.output, done.output
    assert world.state.load().leases == before.leases and not world.state.load().node("cp-1").leaving
    assert toy.voters(world.host("cp-1")) == ["cp-1"]
    return flatten(done)


def interrupt_move(world, moment="drain"):
    world.edit(*RENAME)
    if moment == "drain":
        assert world.kill("up --yes", lambda ticks: ticks[-1] == "saved" and world.state.load().node("cp-1").leaving)
    else:
        assert world.kill("up --yes", lambda ticks: ticks[-1] == moment)


def test_renamed_pool_takes_over_and_the_plan_states_the_outage(world):
    world.edit(*RENAME)
    for line in ("plan --out saved", "up --dry-run", "up"):
        assert f"the only server moves from cp-1 to {NEW}: applications are down" in flatten(world.sloth(line))
    assert "files on cp-1 outside volumes are not copied" in flatten(world.sloth("plan"))
    assert NEW not in world.living()
    world.must("up saved")
    assert_moved(world, NEW)


def test_host_path_data_is_named_in_the_plan_and_needs_consent(world):
    container = {"name": "shop", "image": "shop", "volumeMounts": [{"name": "files", "mountPath": "/files"}]}
    spec = {"nodeName": "cp-1", "containers": [container], "volumes": [{"name": "files", "hostPath": {"path": "/srv/shop"}}]}
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "shop", "uid": "shop", "controller": True}
    with Client(world.api.fake.connection) as client:
        metadata = {"name": "shop", "namespace": "default", "ownerReferences": [owner]}
        client.create({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    world.edit(*RENAME)
    loss = "the pods' hostPath data in /srv/shop on cp-1"
    assert flatten(world.must("plan --out saved")).count(loss) == 1
    for line in ("up --yes", "up saved"):
        assert loss in assert_refused(world, line, "volumes/would-be-lost")
    assert NEW not in world.living()
    world.must("up saved --allow-data-loss")
    assert_moved(world, NEW)


def test_replacement_is_refused_with_the_command_that_moves(world):
    command = "nodes replace cp-1 --add-first"
    assert command in assert_refused(world, "nodes replace cp-1 --yes", "plan/control-plane-replaced")
    world.must(f"{command} --yes")
    assert_moved(world, "cp-2")


@pytest.mark.no_cover
@pytest.mark.timeout(1800)
def test_killed_move_continues(make_world):
    world = make_world()
    world.edit(*RENAME)
    log = watch(world)
    world.must("up --yes")
    moments, machines = log.read_text().splitlines(), list_machines(log)
    for number in [number for number, what in enumerate(moments[:-1], 1) if IS_LONG or what != "saved"]:
        world = make_world()
        world.edit(*RENAME)
        log = watch(world)
        assert world.kill("up --yes", lambda _, log=log, number=number: len(log.read_text().splitlines()) >= number)
        world.must("up --yes")
        assert list_machines(log) == machines, moments[number - 1]
        assert_moved(world, NEW)


@pytest.mark.no_cover
@pytest.mark.parametrize("moment", [f"made {NEW}", f"{NEW}: join"])
def test_undoing_the_edit_before_the_drain_keeps_the_old_server(world, moment):
    interrupt_move(world, moment)
    world.edit(*reversed(RENAME))
    world.must("up --yes")
    assert_moved(world, "cp-1")


@pytest.mark.no_cover
def test_move_is_cancelled_after_the_drain_has_begun(world):
    interrupt_move(world)
    world.edit(*reversed(RENAME))
    assert "plan/control-plane-replaced" in world.sloth("up --yes").output
    world.must("nodes uncordon cp-1")
    world.must("up --yes")
    assert_moved(world, "cp-1")


def assert_recover_only_advises(world, command):
    before = world.state.load()
    said = flatten(world.sloth("recover --yes --allow-data-loss"))
    assert "the move of cp-1 to a new server is not finished" in said and f"next: {command} more:" in said
    assert world.state.load() == before
    return said


@pytest.mark.no_cover
@pytest.mark.parametrize("moment", [f"made {NEW}", f"{NEW}: join", "drain"])
def test_recover_leaves_an_interrupted_move_to_up(world, moment):
    interrupt_move(world, moment)
    assert world.sloth("recover --dry-run").exit_code == 3
    assert_recover_only_advises(world, "sloth up")
    world.must("up --yes")
    assert_moved(world, NEW)
    assert "no problems found" in world.must("recover").output


@pytest.mark.no_cover
@pytest.mark.parametrize("name", ["cp-1", NEW])
def test_recover_says_how_to_continue_a_move_with_a_stopped_server(world, name):
    interrupt_move(world)
    world.machines.stop(name)
    assert ("first start cp-1" in assert_recover_only_advises(world, "sloth up")) == (name == "cp-1")
    if name == "cp-1":
        world.machines.start_all()
    world.must("up --yes")
    assert_moved(world, NEW)


@pytest.mark.no_cover
@pytest.mark.parametrize(("lost", "survivor"), [("cp-1", NEW), (NEW, "cp-1")])
def test_either_server_survives_the_loss_of_the_other_during_a_move(world, lost, survivor):
    interrupt_move(world)
    world.off.add(lost)
    command = f"backup restore --survivor {survivor}"
    if "undo the edit" in assert_recover_only_advises(world, f"sloth {command}"):
        world.edit(*reversed(RENAME))
    world.must(f"{command} --yes")
    world.must("up --yes")
    assert_moved(world, survivor)


@pytest.mark.parametrize("line", ["nodes add work", "nodes remove work-1", "nodes replace work-1", "up --replace work-1"])
def test_command_for_a_worker_does_not_start_a_move(world, line):
    world.edit(*RENAME)
    spec = world.spec.read_text()
    assert_refused(world, f"{line} --yes", "plan/move-blocked")
    assert world.spec.read_text() == spec


def test_protected_server_does_not_move(world):
    world.edit("spec:\n", "spec:\n  protect: true\n")
    world.edit(*RENAME)
    assert_refused(world, "up --yes", "usage/protected")


def test_older_checkout_moves_the_server_back_only_with_a_saved_plan(world):
    older = world.directory / "older"
    older.mkdir()
    shutil.copy(world.spec, older)
    world.edit(*RENAME)
    world.must("up --yes")
    said = flatten(world.sloth("up -f older/sloth.yaml --yes"))
    assert "pull first" in said
    assert_moved(world, NEW)
    world.must("plan -f older/sloth.yaml --out saved")
    world.must("up -f older/sloth.yaml saved")
    assert toy.voters(world.host("cp-1")) == ["cp-1"] and NEW not in world.living()


def test_old_server_cannot_leave_first(world):
    world.edit(*RENAME)
    assert_refused(world, "up --yes --remove-first --allow-data-loss", "plan/control-plane-replaced")


@pytest.mark.parametrize("line", ["up --yes --allow-data-loss", "plan", "backup restore --yes"])
def test_no_machine_is_created_for_a_server_that_is_off(world, line):
    world.edit(*RENAME)
    world.off.add("cp-1")
    assert "sloth backup restore" in assert_refused(world, line, "plan/control-plane-replaced")
    assert NEW not in world.living()


def test_no_second_cluster_is_founded_if_the_old_server_fails_during_the_run(world):
    world.edit(*RENAME)
    world._tick = lambda what: world.off.add("cp-1") if what == f"made {NEW}" else None
    assert world.sloth("up --yes --allow-data-loss").exit_code
    assert not toy.data_of(world.host(NEW)) and not world.state.load().node("cp-1").leaving
    world._tick = lambda _: None
    world.bring_back()
    world.must("up --yes")
    assert_moved(world, NEW)


def test_image_that_this_computer_lacks_stops_the_move_before_the_join(world):
    shutil.rmtree(next((world.directory / "data").rglob("images")))
    world.edit(*RENAME)
    for line in ("plan", "up --yes"):
        said = flatten(world.sloth(line))
        assert "plan/move-blocked" in said and "sloth images load example.com/old:1" in said
    assert toy.voters(world.host("cp-1")) == ["cp-1"]
    world.must("images load old.tar")
    world.must("up --yes")
    assert_moved(world, NEW)


@pytest.mark.no_cover
@pytest.mark.parametrize(("line", "field"), [("upgrade apply --yes", "upgrade"), ("certs rotate --ca --yes", "authorities")])
def test_unfinished_operation_blocks_the_move(world, line, field):
    if field == "upgrade":
        world.edit(toy.OLD, toy.NEW)
    assert world.kill(line, lambda ticks: ticks[-1] == "saved" and getattr(world.state.load(), field))
    world.edit(*RENAME)
    assert_refused(world, "up --yes", "plan/move-blocked")


def test_virtual_ip_blocks_the_move(world):
    world.edit(*RENAME)
    spec, record = load(Options()).spec, world.state.load()
    spec = replace(spec, kubernetes=replace(spec.kubernetes, virtual_ip=VirtualIpSpec(address="192.168.1.50")))
    context = SimpleNamespace(record=record, loaded=SimpleNamespace(spec=spec))  # only existing hosts can have a virtual IP
    with pytest.raises(ConfigError, match="virtual IP"):
        check_server_move(context, [Batch(kind="converge", plan=plan_node_changes(spec, record), record=record)])

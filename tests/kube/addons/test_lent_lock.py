"""A run lends its lock to the autoscaler while a pod fits nowhere. The API server is real, and the machines are simulated."""

import threading
import time
from contextlib import ExitStack

import pytest

from sloth import registry
from sloth.addon_manager.installer import Installer
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import Interrupted, SlothError, StateError
from sloth.model.command_preconditions import READING, Command
from sloth.phases.hosts.unpin_images import UnpinImages
from sloth.registry import addon as find_addon
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.state_sync import lend_lock_to_autoscaler
from sloth.runtime.state_sync.compare_and_update_replicas import NodeGuard
from tests.unit.autoscaler.conftest import Scaled
from tests.unit.autoscaler.test_clouds import clouds  # noqa: F401  fixture
from tests.unit.autoscaler.test_on_nodes import Server, cloud  # noqa: F401  fixture
from tests.unit.commands import toy_state

pytestmark = pytest.mark.kube
COVERS = (
    "sloth/runtime/state_sync/lend_lock_to_autoscaler.py",
    "sloth/runtime/state_sync/compare_and_update_replicas.py",
    "sloth/runtime/state_sync/lock_between_computers.py",
)
SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: demo}
spec:
  access: {ssh: [198.51.100.7/32], api: [198.51.100.7/32]}
  providers: {hcloud: {size: cx23, location: fsn1}}
  addons: [{name: hello, values: {text: %s}}]
  pools:
    - {name: cp, role: control-plane, provider: hcloud}
"""
POOL = "    - {name: %s, role: worker, provider: hcloud, autoscale: {min: 0, max: 3}}\n"


class SharingServer(Server):
    """A server in a pod or on another machine, which uses the operator's state."""

    def make_store(self):
        return Scaled.make_store(self)

    @property
    def options(self):
        return self.world.options


class Scene:
    def __init__(self, world, monkeypatch, stack):
        self.world, self.stack, self.during = world, stack, None
        self._lent, self._edits = threading.Event(), 0
        install, lend = Installer.install, NodeGuard.lend

        def install_slowly(installer, *arguments):
            if self.during:
                assert self._lent.wait(60)
                with monkeypatch.context() as patch:
                    patch.chdir(world.spec.parent)  # a server on a node changes the directory
                    self.during()
            return install(installer, *arguments)

        def note_loan(guard):
            lend(guard)
            self.guard = guard
            self._lent.set()

        monkeypatch.setattr(Installer, "install", install_slowly)
        monkeypatch.setattr(NodeGuard, "lend", note_loan)

    def up(self, *pools, during=None):
        self._lent.clear()
        self.during, self._edits = during, self._edits + 1
        self.world.spec.write_text(SPEC % f"edit-{self._edits}" + "".join(POOL % name for name in pools))
        return bring_up(self.world.options, yes=True)

    def serve(self, kind=Server):
        return kind(self.world, self.stack, "cp-1")

    def change_as_colleague(self):
        with run_context(self.world.options, load(self.world.options), Command("certs", READING), quiet=True) as context:
            context.guard.before_change()

    def list_members(self):
        return sorted(name for name, node in self.world.state.load().nodes.items() if node.joined)

    def assert_unlocked(self):
        lock = toy_state.lock_of(self.world.host("cp-1"))
        assert not (lock.exists() or toy_state.reservation_of(lock).exists() or self.world.state.is_in_use)


@pytest.fixture
def world(real_world, monkeypatch):
    find_hello, list_names = registry.addon, registry.names
    monkeypatch.setattr(registry, "names", lambda kind: ("autoscaler", "hello") if kind == "addons" else list_names(kind))
    monkeypatch.setattr(registry, "addon", lambda name: (find_hello if name == "hello" else find_addon)(name))
    return real_world


@pytest.fixture
def scene(cloud, admin, monkeypatch):  # noqa: F811
    cloud.monkeypatch = monkeypatch
    monkeypatch.setattr(lend_lock_to_autoscaler, "INTERVAL", 0.02)
    pod = {"metadata": {"name": "large"}, "spec": {"containers": [{"name": "c", "image": "i"}], "serviceAccountName": "large"}}
    admin.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "large"}}, "default")
    admin.create({"apiVersion": "v1", "kind": "Pod", **pod}, "default")
    status = {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}
    admin.patch("pods", "large", {"status": status}, "default", subresource="status")
    with ExitStack() as stack:
        stack.callback(admin.delete, "pods", "large", "default", grace=0)
        yield Scene(cloud, monkeypatch, stack)


@pytest.mark.parametrize("kind", [Server, SharingServer])
def test_first_up_and_a_new_pool_get_their_nodes_and_lose_none(scene, kind):
    scene.up("work", during=lambda: scene.serve(kind).scale({"work": 1}))
    assert scene.list_members() == ["cp-1", "work-1"]
    scene.up("work", "batch", during=lambda: scene.serve(kind).scale({"batch": 2}, remove=["work-1"]))
    assert scene.list_members() == ["batch-1", "batch-2", "cp-1", "work-1"]
    scene.assert_unlocked()
    plan, record = show_plan(scene.world.options).data, scene.world.state.load()
    assert [plan[key] for key in ("add", "remove", "addons")] == [[]] * 3
    assert record.goal is None and record.document == load(scene.world.options).raw
    assert scene.serve().read_copy().history == record.history


def test_a_colleague_stays_out_during_the_loan(scene):
    def try_to_lock():
        with pytest.raises(StateError, match=r"locked by .*`sloth up`"):
            scene.change_as_colleague()
        assert scene.serve().scale() == []

    scene.up("work", during=try_to_lock)
    scene.assert_unlocked()


def test_a_change_by_an_older_release_stops_the_run(scene):
    def ignore_the_reservation():
        toy_state.reservation_of(toy_state.lock_of(scene.world.host("cp-1"))).unlink()
        scene.change_as_colleague()

    with pytest.raises(StateError, match=r"`sloth certs` .* has changed demo meanwhile"):
        scene.up("work", during=ignore_the_reservation)
    scene.assert_unlocked()
    scene.up("work")


def test_ctrl_c_does_not_wait_for_the_autoscaler_and_leaves_its_lock(scene):
    lock = []

    def interrupt_while_it_scales():
        lock.append(toy_state.lock_of(scene.world.host("cp-1")))
        lock[0].write_text(f"{int(time.time())} node maintenance on cp-1 (pid 1, `sloth autoscaler`)\n")
        scene.guard._servers._stop.request()

    with pytest.raises(Interrupted):
        scene.up("work", during=interrupt_while_it_scales)
    assert "autoscaler" in lock[0].read_text()
    lock[0].unlink()
    scene.assert_unlocked()
    scene.up("work")


def test_a_run_that_loses_a_node_after_the_loan_keeps_the_new_nodes(scene, monkeypatch):
    scene.up("work", during=lambda: scene.serve().scale({"work": 1}))
    unpin = UnpinImages.run

    def fall_silent(phase, cluster):
        monkeypatch.setattr(UnpinImages, "run", unpin)
        raise SlothError("step/overdue", "work-1 does not answer", where="work-1", hint="sloth status")

    def grow():
        scene.during = None
        scene.serve().scale({"work": 1})
        monkeypatch.setattr(UnpinImages, "run", fall_silent)

    with pytest.raises(SlothError, match="work-1 does not answer"):
        scene.up("work", during=grow)
    scene.up("work")
    assert [lease.name for lease in scene.world.state.load().leases] == scene.list_members() == ["cp-1", "work-1", "work-2"]


def test_the_result_names_a_cloud_that_was_changed_before_the_loan(scene, monkeypatch):
    machines, forget = scene.world.machines, RunContext.forget_machines

    def start_afresh(context):  # as a new adapter of a real cloud does
        forget(context)
        machines.has_changed = False

    machines.has_changed = True
    monkeypatch.setattr(RunContext, "forget_machines", start_afresh)
    assert scene.up("work", during=lambda: None).data["changed_clouds"] == ["hcloud"]

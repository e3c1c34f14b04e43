"""The phases of `up` with the real kubeadm and a silent member: nothing is sent to it, and nothing counts as done for it."""

import subprocess
from dataclasses import replace

import pytest

from sloth.errors import ConnectError
from sloth.mesh.render_wireguard_config import MeshView
from sloth.model.kube_proxy_settings import KubeProxySpec
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Wait
from sloth.model.secret import Secret
from sloth.model.secrets_at_rest_key_rotation import parse
from sloth.model.spec import NetworkSpec
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.kubernetes.await_ready import ClusterServices, build_fingerprint_step
from sloth.phases.kubernetes.encrypt_secrets_at_rest import EncryptionKey
from sloth.phases.kubernetes.harden import Harden
from sloth.phases.kubernetes.join_workers import Workers
from sloth.phases.kubernetes.update_kube_proxy_and_workers import KubeProxy
from sloth.phases.mesh import check
from sloth.phases.mesh.configure import with_resolved_mtu
from sloth.phases.prepare_hosts_for_kubernetes import Prepare
from sloth.phases.unreachable import continue_without_unreachable
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster, facts, kubernetes
from tests.unit.phases.driving import Driver

COVERS = (
    "sloth/phases/unreachable.py",
    "sloth/phases/kubernetes/update_kube_proxy_and_workers.py",
    "sloth/phases/kubernetes/harden.py",
    "sloth/phases/kubernetes/await_ready.py",
    "sloth/phases/kubernetes/encrypt_secrets_at_rest.py",
    "sloth/phases/kubernetes/join_workers.py",
    "sloth/phases/mesh/check.py",
)

SEED = Secret("ab" * 32, known=False)


def running(*silent, spec=None):
    made = cluster(3, 2, spec=spec)
    names = [node.name for node in made.nodes]
    record = made.record.with_nodes({name: {"joined": True} for name in names})
    errors = {name: ConnectError("connect/unreachable", f"{name} does not respond", hint="-") for name in silent}
    return replace(made, record=record, facts=facts(made, *names)).with_silent(errors)


def play(phase, made, answer=lambda _node, _step: ""):
    driver = Driver(made.record, answer)
    done = driver.follow(phase.run(made))
    assert not {name for name, _ in driver.trips} & made.silent.keys()
    return driver, done


def steps_of(driver, name):
    return [step for node, steps in driver.trips if node == name for step in steps]


@pytest.mark.parametrize("silent", ["control-1", "work-1"])
def test_the_others_are_prepared_as_if_it_answered(silent):
    without, _ = play(Prepare(KUBEADM), running(silent))
    whole, _ = play(Prepare(KUBEADM), running())
    for name in ("control-2", "work-2"):
        assert steps_of(without, name) == steps_of(whole, name)


def test_a_silent_worker_is_not_taken_for_a_lost_one():
    driver, _ = play(Workers(KUBEADM), running("work-1"))
    assert driver.trips == []


def test_a_stopped_machine_is_silent_without_a_connection():
    made = running()
    nodes = [replace(node, machine=replace(node.machine, running=node.name != "work-1")) for node in made.nodes]
    driver, done = play(Inspect(KUBEADM, lenient=True), replace(made, nodes=tuple(nodes)))
    assert list(done.silent) == ["work-1"]
    assert steps_of(driver, "work-1") == []


@pytest.mark.parametrize(("healthy", "goes_on"), [((1, 2), True), ((1,), False)])
def test_etcd_decides_where_too_few_members_answer(healthy, goes_on):
    def answer(_node, step):
        if step.title == "list etcd members":
            return "\n".join(f"a{n}, started, c{n}, https://10.90.0.{n}:2380, https://10.90.0.{n}:2379, false" for n in (1, 2, 3))
        return "\n".join(f'[{{"endpoint": "https://10.90.0.{n}:2379", "health": true}}]' for n in healthy)

    made = running("control-2", "control-3")
    orders = continue_without_unreachable(KUBEADM, made)
    if goes_on:
        assert Driver(made.record, answer).follow(orders).silent == made.silent
    else:
        with pytest.RaisesGroup(ConnectError, ConnectError):
            Driver(made.record, answer).follow(orders)


def test_hardening_stays_under_way_for_a_worker_and_waits_for_a_control_plane_node():
    spec = kubernetes(options={"safeDefaults": True})
    _, done = play(Harden(KUBEADM, is_up=True), running("work-1", spec=spec))
    assert (done.record.hardening, done.record.hardening_under_way) == ("standard", True)
    driver, done = play(Harden(KUBEADM, is_up=True), running("control-3", spec=spec))
    assert (driver.trips, driver.kept) == ([], [])
    assert done.waiting == {"control-3": ("the change of the hardening",)}


@pytest.mark.parametrize(("silent", "begins"), [("work-1", True), ("control-3", False)])
def test_no_key_for_secrets_is_made_while_a_control_plane_node_is_silent(silent, begins):
    _, done = play(EncryptionKey(KUBEADM, lambda: SEED), running(silent, spec=kubernetes(encryption=True)))
    assert (parse(done.record.encryption) is not None) == begins
    assert bool(done.waiting) != begins


def test_a_change_of_kube_proxy_is_only_named():
    spec = {"network": NetworkSpec(kube_proxy=KubeProxySpec(mode="iptables"))}
    driver, done = play(KubeProxy(KUBEADM), running("work-1", spec=spec))
    assert all(isinstance(step, Ask) for _, steps in driver.trips for step in steps)
    assert done.waiting == {"work-1": ("the change of kube-proxy",)}


def test_nothing_waits_for_it_to_be_ready_and_its_return_is_settled_again():
    driver, _ = play(ClusterServices(KUBEADM), running("control-3", "work-1"))
    waits = " ".join(step.until for step in steps_of(driver, "control-1") if isinstance(step, Wait))
    assert "work-2" in waits
    assert not any(word in waits for word in ("work-1", "control-3", "rollout status"))
    assert build_fingerprint_step(running("work-1")) != build_fingerprint_step(running())


@pytest.mark.parametrize(("silent", "mtu"), [((), 1420), (("work-1",), 1372)])
def test_the_mtu_does_not_grow_while_the_narrowest_link_may_be_out_of_sight(silent, mtu):
    made = running(*silent)
    seen = {name: Facts(values={"link.eth0": "1500", "mesh.mtu": "1372"}) for name in made.facts}
    assert with_resolved_mtu(replace(made, facts=seen)).spec.mesh.mtu == mtu


def test_a_silent_peer_is_noted_as_the_mesh_script_notes_one_that_passed(tmp_path):
    view = MeshView(nodes=(), keys={}, seed=SEED, port=51820, mtu=1420)
    run = check._build_skip_peers_step(["off", "never-a-peer"], view).run
    run = run.replace(view.layout.peers, str(tmp_path)).replace("/run/sloth", str(tmp_path))
    (tmp_path / "off.conf").write_text("peer")
    subprocess.run(["sh", "-c", f"{run} && {run}"], check=True)
    sums = subprocess.run(["sha256sum", tmp_path / "off.conf"], capture_output=True, text=True, check=True)
    assert (tmp_path / "mesh.passed").read_text() == sums.stdout

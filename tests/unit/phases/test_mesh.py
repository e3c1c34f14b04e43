"""The mesh phase against simulated nodes that keep their files: what it asks, sends and tries, and what it leaves alone."""

import hashlib
import time
from dataclasses import replace

import pytest

from sloth.errors import ConnectError, ManyErrors, StepError
from sloth.mesh.render_wireguard_config import sort_peer_names
from sloth.model.node_step_types import Do, Put, Result
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.phases.mesh.configure import Mesh
from tests.unit.phases.driving import Driver, cluster, node

COVERS = (
    "sloth/phases/mesh/configure.py",
    "sloth/mesh/wireguard_setup_steps.py",
    "sloth/mesh/render_wireguard_config.py",
    "sloth/mesh/pair_diagnosis.py",
    "sloth/phases/mesh/check.py",
)


class Host:
    """One node: its files, what is in force, and which peers answer."""

    def __init__(self, name):
        self.name, self.settings, self.peers, self.stamp = name, "", None, ""
        self.applied, self.passed, self.dead = False, set(), {}

    def facts(self, **more):
        if not self.stamp:
            return {"link.eth0": "1500", **more}
        values = {"mesh.public_key": f"key-of-{self.name}", "stamp.mesh": f"{self.stamp} ok", "link.eth0": "1500"}
        if self.peers is not None:
            text = self.settings + "".join(self.peers[name] for name in sort_peer_names(self.peers))
            values["mesh.files"] = hashlib.sha256(text.encode()).hexdigest()
        if self.applied:
            values["mesh.applied"] = "ok"
        if self.applied and self.passed >= set((self.peers or {}).items()):
            values["mesh.passed"] = "ok"
        return {**values, **more}

    def do(self, step):
        match step:
            case Put(path="/etc/wireguard/sloth/sloth-mesh.env"):
                self.settings = step.content
            case Put(path="/etc/wireguard/sloth/peers.incoming"):
                head, *parts = step.content.reveal().split("#put ")
                kept = {} if head == "#clear\n" else {n: t for n, t in self.peers.items() if f"#drop {n}\n" not in head}
                self.peers = kept | {name: text for name, _, text in (part.partition("\n") for part in parts)}
            case Put() if "/peers.d/" in step.path:
                self.peers[step.path.rpartition("/")[2].removesuffix(".conf")] = step.content.reveal()
            case Do(title="stamp mesh"):
                self.stamp = step.run.split("echo ")[1].split(" ")[0]
            case Do() if step.title.startswith("remove peer "):
                del self.peers[step.title.removeprefix("remove peer ")]
            case Do(title="apply the peers"):
                self.applied, self.inputs = True, step.env["INPUTS"].reveal()
                self.passed &= set(self.peers.items())
            case Do(title="test mesh peers"):
                return self.check(step.run.partition(" check")[2].split())
        if step.title == "read the node's public mesh key":
            return f"key-of-{self.name}"
        if step.title == "list peers":
            return "\n".join(
                f"{hashlib.sha256(t.encode()).hexdigest()}  /etc/wireguard/sloth/peers.d/{n}.conf" for n, t in self.peers.items()
            )
        return ""

    def check(self, forced):
        lines = [f"self key-of-{self.name} 51820"]
        for name, text in sorted(self.peers.items()):
            if (name, text) in self.passed and name not in forced:
                continue
            lines.append(f"peer {name} {self.dead.get(name, 'ok')}")
            (self.passed.discard if name in self.dead else self.passed.add)((name, text))
        return "\n".join([*lines, "end"])


class Fleet:
    def __init__(self, *names):
        self.hosts, self.record = {}, Record(cluster="c", mesh_seed=Secret("the-seed-of-the-fleet"), mesh_interface="sloth0")
        self.up(*names)

    def up(self, *names, facts=None, mtu=0):
        for name in names:
            self.hosts.setdefault(name, Host(name))
        nodes = [node(name, int(name.rpartition("-")[2])) for name in names]
        seen = {name: self.hosts[name].facts(**(facts or {}).get(name, {})) for name in names}
        self.driver = Driver(record=self.record, answer=lambda name, step: self.hosts[name].do(step))
        try:
            self.done = self.driver.follow(Mesh().run(cluster(nodes, self.record, seen, mtu)))
        finally:
            self.record = self.driver.record
        return self.done


def silent(received=0):
    return f"silent 0 never {received} 592 198.51.100.9:51820"


def test_a_fresh_mesh():
    fleet = Fleet("n-1", "n-2", "n-3")
    assert fleet.done.changed == {"n-1", "n-2", "n-3"}
    assert [len(fleet.driver.titles(name)) for name in fleet.hosts] == [3, 3, 3]
    assert fleet.driver.titles("n-1")[1:] == [
        ["write /etc/wireguard/sloth/peers.incoming", "apply the peers"],
        ["test mesh peers"],
    ]
    assert fleet.record.node("n-2").mesh_public_key == "key-of-n-2"
    assert set(fleet.hosts["n-1"].peers) == {"n-2", "n-3"}
    assert "PublicKey = key-of-n-2" in fleet.hosts["n-1"].peers["n-2"]


def test_nothing_to_do_is_no_order_to_any_node():
    fleet = Fleet("n-1", "n-2", "n-3")
    done = fleet.up("n-1", "n-2", "n-3")
    assert fleet.driver.trips == [] and fleet.driver.kept == [] and done.changed == frozenset()


def test_a_single_node_tries_nobody():
    fleet = Fleet("n-1")
    assert [titles[-1] for titles in fleet.driver.titles("n-1")] == ["read the node's public mesh key", "apply the peers"]
    fleet.up("n-1")
    assert fleet.driver.trips == []


def test_a_node_more_is_one_file_for_each_other():
    fleet = Fleet("n-1", "n-2")
    fleet.up("n-1", "n-2", "n-3")
    want = [["list peers"], ["write /etc/wireguard/sloth/peers.d/n-3.conf", "apply the peers"], ["test mesh peers"]]
    assert fleet.driver.titles("n-1") == want and fleet.driver.titles("n-2") == want
    fleet.up("n-1", "n-2", "n-3")
    assert fleet.driver.trips == []


def test_a_node_less_is_forgotten_and_nothing_is_tried():
    fleet = Fleet("n-1", "n-2", "n-3")
    fleet.up("n-1", "n-2")
    assert fleet.driver.titles("n-1") == [["list peers"], ["remove peer n-3", "apply the peers"]]
    fleet.up("n-1", "n-2")
    assert fleet.driver.trips == []


def test_a_host_recreated_has_a_new_key_which_all_get():
    fleet = Fleet("n-1", "n-2", "n-3")
    fresh = Host("n-2")
    fresh.do = lambda step: "new-key" if step.title.startswith("read the node's") else Host.do(fresh, step)
    fleet.hosts["n-2"] = fresh
    fleet.up("n-1", "n-2", "n-3")
    assert "PublicKey = new-key" in fleet.hosts["n-1"].peers["n-2"]
    assert fleet.record.node("n-2").mesh_public_key == "new-key"
    assert fleet.driver.titles("n-1")[1] == ["write /etc/wireguard/sloth/peers.d/n-2.conf", "apply the peers"]


def test_drift_and_what_is_not_in_force_is_healed():
    fleet = Fleet("n-1", "n-2")
    fleet.hosts["n-1"].peers["stray"] = "x"
    fleet.hosts["n-2"].applied = False
    done = fleet.up("n-1", "n-2")
    assert done.changed == {"n-1", "n-2"} and "stray" not in fleet.hosts["n-1"].peers
    assert fleet.driver.titles("n-2") == [["list peers"], ["apply the peers"], ["test mesh peers"]]
    fleet.up("n-1", "n-2", facts={"n-1": {"stamp.mesh": f"{fleet.hosts['n-1'].stamp} drift"}})
    assert fleet.driver.titles("n-1")[0][0] == "begin mesh" and fleet.driver.titles("n-2") == []


def test_an_unproven_pair_is_tried_although_nothing_changed():
    fleet = Fleet("n-1", "n-2")
    fleet.hosts["n-1"].passed.clear()
    done = fleet.up("n-1", "n-2")
    assert fleet.driver.trips and fleet.driver.titles("n-1") == [["test mesh peers"]] and not fleet.driver.titles("n-2")
    assert done.changed == frozenset()


def test_a_peer_that_was_silent_in_the_inspection_is_tried_again():
    fleet = Fleet("n-1", "n-2", "n-3")
    fleet.up("n-1", "n-2", "n-3", facts={"n-1": {"mesh.silent.n-3": "yes", "mesh.silent.gone-1": "yes"}})
    assert [steps[0].run for name, steps in fleet.driver.trips] == [
        "PATIENCE=$((20 * ${SLOTH_TIMEOUT_FACTOR:-1})) /usr/local/sbin/sloth-mesh check n-3"
    ]


def test_a_blocked_pair_is_one_error_with_the_evidence_of_both_ends():
    fleet = Fleet("n-1", "n-2", "n-3")
    fleet.hosts["n-1"].dead, fleet.hosts["n-2"].dead = {"n-2": silent()}, {"n-1": silent()}
    for host in fleet.hosts.values():
        host.passed.clear()
    with pytest.raises(ConnectError) as caught:
        fleet.up("n-1", "n-2", "n-3")
    assert caught.value.code == "mesh/pair-unreachable" and caught.value.where == "n-1 n-2"
    assert "both directions" in caught.value.summary and "n-2 of n-1" in caught.value.detail
    with pytest.raises(ConnectError):  # not proven: the next run does not go on either
        fleet.up("n-1", "n-2", "n-3")
    fleet.hosts["n-1"].dead = fleet.hosts["n-2"].dead = {}
    fleet.up("n-1", "n-2", "n-3")
    fleet.up("n-1", "n-2", "n-3")
    assert fleet.driver.trips == []


def test_where_only_one_end_tried_both_try_again():
    fleet = Fleet("n-1", "n-2", "n-3")
    fleet.hosts["n-1"].dead, fleet.hosts["n-2"].dead = {"n-2": silent(received=148)}, {"n-1": silent()}
    fleet.hosts["n-1"].passed.clear()
    with pytest.raises(ConnectError) as caught:
        fleet.up("n-1", "n-2", "n-3")
    runs = [steps[0].run.replace(" * ${SLOTH_TIMEOUT_FACTOR:-1}))", "") for _, steps in fleet.driver.trips]
    assert [run.partition("PATIENCE=$((")[2] for run in runs] == [
        "20 /usr/local/sbin/sloth-mesh check",
        "12 /usr/local/sbin/sloth-mesh check --reset n-2", "12 /usr/local/sbin/sloth-mesh check --reset n-1",
    ]  # fmt: skip
    assert "from n-1 to n-2 is blocked" in caught.value.summary


def test_a_pair_that_passes_when_tried_again_is_fine():
    fleet = Fleet("n-1", "n-2")
    first = fleet.hosts["n-1"]
    first.passed.clear()
    first.dead = {"n-2": silent()}
    check = first.check

    def once(forced):
        text = check(forced)
        first.dead = {}
        return text

    first.check = once
    fleet.up("n-1", "n-2")
    assert len(fleet.driver.trips) == 3


def test_several_pairs_are_several_errors():
    fleet = Fleet("n-1", "n-2", "n-3")
    for name, others in (("n-1", "n-2 n-3"), ("n-2", "n-1"), ("n-3", "n-1")):
        fleet.hosts[name].dead = {other: silent() for other in others.split()}
        fleet.hosts[name].passed.clear()
    with pytest.raises(ManyErrors) as caught:
        fleet.up("n-1", "n-2", "n-3")
    assert [error.where for error in caught.value.exceptions] == ["n-1 n-2", "n-1 n-3"]


def test_a_test_that_says_nothing_is_a_failure():
    fleet = Fleet("n-1", "n-2")
    fleet.hosts["n-1"].passed.clear()
    fleet.hosts["n-1"].check = lambda forced: "self key 51820"
    with pytest.raises(StepError) as caught:
        fleet.up("n-1", "n-2")
    assert caught.value.code == "mesh/no-report" and "n-1" in caught.value.summary


def test_the_mtu_fits_every_link_and_holds_for_pods_too():
    fleet = Fleet("n-1", "n-2")
    assert fleet.done.spec.mesh.mtu == 1420 and "MTU=1420" in fleet.hosts["n-1"].settings
    done = fleet.up("n-1", "n-2", facts={"n-2": {"link.ens10": "1450"}})
    assert done.spec.mesh.mtu == 1370 and "MTU=1370" in fleet.hosts["n-1"].settings
    done = fleet.up("n-1", "n-2", mtu=1300)
    assert done.spec.mesh.mtu == 1300 and "MTU=1300" in fleet.hosts["n-2"].settings


def test_a_rehearsal_of_new_nodes_says_what_would_be_done():
    fleet = Fleet("n-1", "n-2")
    nodes = [node(f"n-{number}", number) for number in (1, 2, 3)]
    facts = {name: host.facts() for name, host in fleet.hosts.items()}

    def answer(name, step):
        if name in fleet.hosts and step.title == "list peers":
            return fleet.hosts[name].do(step)
        return Result(out=getattr(step, "expected", ""), predicted=True, changed=isinstance(step, (Put, Do)))

    driver = Driver(record=fleet.record, answer=answer)
    driver.follow(Mesh().run(cluster(nodes, fleet.record, facts)))
    assert driver.titles("n-1")[1] == ["write /etc/wireguard/sloth/peers.d/n-3.conf", "apply the peers"]
    assert len(driver.titles("n-3")) == 3


def test_peer_secrets_are_secrets():
    fleet = Fleet("n-1", "n-2")
    puts = [step for _, steps in fleet.driver.trips for step in steps if isinstance(step, Put) and "peers" in step.path]
    assert puts and all(isinstance(step.content, Secret) and step.mode == 0o600 for step in puts)
    assert all("PresharedKey" not in repr(replace(step)) for step in puts)


def test_a_plan_of_five_hundred_new_nodes_is_quick():
    nodes = [node(f"n-{number}", number) for number in range(1, 501)]
    record = Record(cluster="c", mesh_seed=Secret("the-seed-of-the-fleet"), mesh_interface="sloth0")
    driver = Driver(record=record, answer=lambda _n, step: Result(out=getattr(step, "expected", ""), predicted=True))
    started = time.process_time()
    driver.follow(Mesh().run(cluster(nodes, record)))
    assert time.process_time() - started < 3
    assert len(driver.trips) == 1500


def test_unchanged_inputs_need_no_files_to_be_rendered(monkeypatch):
    fleet = Fleet("n-1", "n-2", "n-3")
    noted = {name: {"mesh.inputs": host.inputs} for name, host in fleet.hosts.items()}
    with monkeypatch.context() as patched:
        patched.setattr("sloth.phases.mesh.configure.peer_files", None)
        assert fleet.up("n-1", "n-2", "n-3", facts=noted).changed == frozenset()
    assert fleet.up("n-1", "n-2", facts=noted).changed == {"n-1", "n-2"}


def test_narrow_path_is_recorded_for_its_pair_only():
    fleet = Fleet("n-1", "n-2", "n-3")
    first = fleet.hosts["n-1"]
    small = "peer n-2 small 1216 3 900 900 198.51.100.2:51820\nend"
    first.check = lambda forced: Host.check(first, forced) if "#MTU 1216" in first.peers["n-2"] else small
    fleet.up("n-1", "n-2", "n-3", facts={"n-1": {"mesh.narrow.n-2": "1420"}})
    assert fleet.record.mesh_mtus == {"n-1|n-2": 1216} and fleet.done.spec.mesh.mtu == 1420
    assert "#MTU 1216" in fleet.hosts["n-2"].peers["n-1"] and "#MTU" not in first.peers["n-3"]
    assert fleet.record.without_node("n-2").mesh_mtus == {}


def test_node_applies_its_new_key_before_its_peers_do():
    fleet = Fleet("n-1", "n-2", "n-3")
    before = fleet.hosts["n-1"].peers.copy()
    second = fleet.hosts["n-2"]
    second.do = lambda step: "new-key" if step.title.startswith("read the node's") else Host.do(second, step)
    fleet.up("n-1", "n-2", "n-3", facts={"n-2": {"stamp.mesh": "drift"}, "n-1": {"mesh.relay.n-2": "n-3"}})
    applied = [name for name, steps in fleet.driver.trips if steps[-1].title == "apply the peers"]
    assert applied == ["n-2", "n-3", "n-1"]
    assert fleet.hosts["n-1"].peers["n-3"] == before["n-3"]
    assert before["n-2"].splitlines()[2] not in fleet.hosts["n-1"].peers["n-2"], "the preshared key stayed"


def test_two_nats_without_a_relay_are_told_what_they_need():
    nodes = [node(f"n-{number}", number, address=f"192.168.{number}.10") for number in (1, 2)]
    hosts = {each.name: Host(each.name) for each in nodes}
    hosts["n-1"].dead, hosts["n-2"].dead = {"n-2": silent()}, {"n-1": silent()}
    driver = Driver(record=cluster(nodes).record, answer=lambda name, step: hosts[name].do(step))
    with pytest.raises(ConnectError) as caught:
        driver.follow(Mesh().run(cluster(nodes)))
    assert "if both are behind NAT, they need a relay" in caught.value.detail

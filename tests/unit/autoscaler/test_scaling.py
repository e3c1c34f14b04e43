"""Nodes come and go as cluster-autoscaler asks, beside people and failures."""

import itertools
from dataclasses import replace

import grpc
import pytest

from sloth.certificates.check_node_clocks import CLOCK_LIMIT
from sloth.cluster.change import node_change_workflow, pre_change_safety_review
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.errors import ConnectError, MachinesError
from sloth.model.pending_change import PendingChange
from sloth.phases.gather_node_facts import Inspect
from sloth.runtime.find_version_lock_file import read_pinned_images
from sloth.runtime.write_spec_from_state import write_recorded_spec

COVERS = (
    "sloth/cluster/change/pre_change_safety_review.py",
    "sloth/cluster/change/node_change_workflow.py",
    "sloth/runtime/write_spec_from_state.py",
)


def test_pools_grow_from_zero_and_shrink_and_up_undoes_nothing(scaled):
    seen = scaled.caller.loop({"batch": 2, "work": 1})
    assert seen.groups == {"work": (1, 3), "batch": (0, 2)}
    assert (seen.owners, list(seen.templates)) == ({"cp-1": "", "work-1": "work"}, ["batch"])
    seen = scaled.caller.loop()
    assert (seen.targets, len(seen.unregistered)) == ({"work": 2, "batch": 2}, 3), "requests count at once"
    assert scaled.scale() == ["batch-1", "batch-2", "work-1", "work-2"]
    assert scaled.caller.loop().unregistered == []
    assert scaled.up() == []
    assert scaled.scale(remove=["work-1", "batch-1", "batch-2"]) == ["work-2"]
    assert scaled.caller.loop().targets == {"work": 1, "batch": 0}
    assert (scaled.up(), scaled.said) == ([], [])


def test_up_enforces_new_limits_and_the_server_follows(scaled):
    scaled.scale({"work": 2})
    scaled.up("max: 3", "max: 2")
    scaled.up("min: 0", "min: 1")
    assert scaled.workers() == ["batch-1", "work-1", "work-2"]
    assert scaled.caller.loop().groups == {"work": (1, 2), "batch": (1, 2)}


def test_people_replace_and_remove_nodes_within_the_limits(scaled, sloth, envelope):
    scaled.scale({"work": 1})
    scaled.caller.loop(remove=["work-2"])
    assert sloth("nodes", "replace", "work-2", "--yes").exit_code == 0
    assert scaled.scale() == ["work-1", "work-2"], "the request was for the machine before"
    assert sloth("nodes", "remove", "work-1", "--yes").exit_code == 0
    for words in (("remove", "work-2", "--yes"), ("add", "work")):
        assert "autoscale.min" in envelope("nodes", *words)[1]["errors"][0]["hint"]
    assert envelope("autoscaler", "status")[1]["data"]["pools"][0]["nodes"] == {"work-2": "running"}


def test_it_waits_for_the_lock_and_for_an_upgrade(scaled):
    state = scaled.world.state
    state.lock("upgrade")
    assert scaled.scale({"work": 1}) == scaled.scale() == ["work-1"]
    record = state.save(replace(state.load(), upgrade={"to": "v1.37.0"}))
    state.unlock()
    assert scaled.scale() == ["work-1"]
    assert ["sloth upgrade" in scaled.said[0], *scaled.said[1:]] == [True, "waiting: an upgrade of demo is not finished"]
    state.save(replace(record, upgrade={}))
    assert (scaled.scale(), state.holder) == (["work-1", "work-2"], "")


def test_a_failed_pool_is_reported_and_leaves_no_machine_while_another_grows(scaled, monkeypatch):
    apply = scaled.world.machines.apply

    def sold_out(wanted):
        if wanted[0].pool != "batch":
            return apply(wanted)
        apply(wanted[:1])
        raise MachinesError("cloud/capacity", "sold out", hint="sloth up")

    monkeypatch.setattr(scaled.world.machines, "apply", sold_out)
    assert scaled.scale({"batch": 2, "work": 1}) == ["work-1", "work-2"]
    assert scaled.caller.loop().errors == [("cloud/capacity", 1)] * 2
    assert (scaled.caller.loop().targets, scaled.up()) == ({"work": 2, "batch": 0}, [])


@pytest.mark.parametrize(("narrow", "workers"), [("work-1", ["work-1", "work-2"]), ("work-2", ["work-1"])])
def test_a_new_node_gets_the_mtu_of_the_cluster_or_is_refused(scaled, monkeypatch, narrow, workers):
    ask = Inspect._ask

    def with_link(self, node, cluster):
        facts = yield from ask(self, node, cluster)
        return replace(facts, values={**facts.values, "link.eth0": "1400" if node.name == narrow else "1500"})

    monkeypatch.setattr(Inspect, "_ask", with_link)
    scaled.up()
    assert scaled.scale({"work": 1}) == workers
    assert [code for code, _ in scaled.caller.loop().errors] == ([] if narrow in workers else ["autoscaler/mtu"])
    assert scaled.up() == []


def test_a_silent_node_stops_nothing_and_gets_its_peers_later(scaled):
    scaled.world.refused.add("work-1")
    assert (scaled.scale({"work": 1}), scaled.said) == (["work-1", "work-2"], [])
    scaled.world.refused.clear()
    scaled.worker.step()
    assert scaled.up() == []


def test_a_silent_node_is_not_asked_for_its_kubelets_key(scaled, monkeypatch):
    asked = []

    def sign(_distribution, members, cluster):
        asked.extend(node.name for node in members)
        yield from ()
        return cluster

    monkeypatch.setattr("sloth.phases.kubernetes.join_workers.sign_missing_certificates", sign)
    scaled.world.refused.add("work-1")
    scaled.scale({"work": 1})
    assert asked == ["cp-1", "work-2"]


def test_nothing_is_bought_without_a_way_to_the_control_plane(scaled):
    scaled.world.refused.add("cp-1")
    assert scaled.scale({"work": 1}) == ["work-1"]
    with pytest.raises(grpc.RpcError, match="minimum"):  # the failed request is no node
        scaled.caller.delete("work-1", scaled.nodes()["work-1"])
    assert scaled.caller.loop().errors == [("kubernetes/no-server", 99)]
    assert len(scaled.world.state.load().leases) == 2


def test_a_request_that_is_withdrawn_during_its_run_leaves_no_machine(scaled):
    def withdraw(what):
        if what == "made batch-1":
            scaled.caller.call("NodeGroupDecreaseTargetSize", id="batch", delta=-1)

    scaled.world._tick = withdraw
    assert scaled.scale({"batch": 1}) == ["batch-1", "work-1"]
    assert scaled.scale() == ["work-1"]


class Killed(Exception):
    pass


def test_after_a_kill_at_each_save_and_machine_the_next_process_finishes(scaled):
    def killed(moment, **request):
        count = itertools.count()

        def tick(what):
            if what.startswith(("saved", "made", "deleted")) and next(count) == moment:
                raise Killed

        scaled.world._tick = tick
        try:
            scaled.scale(**request)
        except Killed:
            scaled.restart()
            scaled.worker.step()
            return True
        finally:
            scaled.world._tick = lambda what: None

    for moment in itertools.count():
        if not killed(moment, grow={"batch": 1}):
            break
        assert ("batch-1" in scaled.nodes(), scaled.up()) == (True, [])
        killed(moment, remove=["batch-1"])
        assert (scaled.workers(), scaled.up()) == (["work-1"], [])
    assert moment > 5


def test_ctrl_c_keeps_the_machine_and_up_finishes_it(scaled):
    scaled.world._tick = lambda what: what == "made batch-1" and scaled.worker.stop.request()
    assert scaled.scale({"batch": 1}) == ["batch-1", "work-1"]
    assert "batch-1" in scaled.up()


def test_it_works_with_the_pins_of_the_last_up(scaled, tmp_path_factory):
    from sloth.artifacts.lock_file import read_lock

    read_lock(scaled.world.directory / "sloth.lock").pin_images("hcloud", {"debian-12": "7"})
    scaled.up()
    loaded = write_recorded_spec(scaled.world.state.load(), tmp_path_factory.mktemp("pod"))
    assert read_pinned_images(loaded, "hcloud") == {"debian-12": "7"}


def test_a_machine_that_the_cloud_forgets_to_list_stays_while_its_node_lives(scaled, monkeypatch):
    from sloth.operations.autoscaler import phase_inspect

    monkeypatch.setattr(phase_inspect, "list_vanished_nodes", lambda cluster: ["work-1"])
    scaled.scale({"batch": 1})
    assert scaled.scale(remove=["batch-1"]) == ["work-1"]


def test_nothing_is_bought_with_a_key_that_a_control_plane_node_refuses(scaled, monkeypatch):
    scaled.up("control-plane, count: 1", "control-plane, count: 3")
    connect = scaled.world.open

    def open_only_first(login):
        if login.node in ("cp-2", "cp-3"):
            raise ConnectError("connect/auth-refused", f"{login.node} refuses the key", hint="sloth health")
        return connect(login)

    monkeypatch.setattr(scaled.world, "open", open_only_first)
    assert "work-2" not in scaled.scale({"work": 1})
    assert [code for code, _ in scaled.caller.loop().errors] == ["connect/auth-refused"]


def test_it_passes_the_guards_of_every_change(scaled, monkeypatch):
    def refuse(_context, change):
        if change.turns[0].plan.changes:
            raise MachinesError("cloud/quota", "a new guard", hint="sloth up")

    scaled.scale({"batch": 1})
    monkeypatch.setattr(pre_change_safety_review, "GUARDS", (pre_change_safety_review.Guard(refuse),))
    assert scaled.scale({"work": 1}, remove=["batch-1"]) == ["batch-1", "work-1"]
    assert scaled.world.state.load().goal is None


def test_it_scales_a_protected_cluster_and_leaves_the_goal_of_others(scaled):
    scaled.up("  pools:", "  protect: true\n  pools:")
    state = scaled.world.state
    record = state.load()
    state.save(
        replace(record, goal=PendingChange(commands=("up", "autoscaler serve"), document=record.document, add=("work-1", "cp-2")))
    )
    scaled.caller.loop({"work": 1})
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(node_change_workflow, "finish_pending_change", lambda *_: None)
        scaled.worker.step()
    assert scaled.scale(remove=["work-1"]) == ["work-2"]
    assert (state.load().goal.commands, "cp-2" in state.load().goal.add) == (("up",), True)


def test_it_knows_the_taints_that_a_run_with_targets_has_set(scaled):
    file, taints = scaled.world.spec, "taints: ['own:NoSchedule']"
    text = file.read_text().replace("name: work,", f"name: work, {taints}, kubelet: {{maxPods: 50}},")
    file.write_text(f"{text}    - {{name: db, role: worker, count: 2, {taints}}}\n")
    bring_up(scaled.world.options, yes=True, targets=["db-1"])
    assert scaled.scale({"batch": 1}) == ["batch-1", "db-1", "work-1"]
    spec = scaled.worker.ledger.spec
    assert [pool.name for pool in spec.pools if pool.taints] == ["work", "db"] and not spec.pool("work").kubelet


def test_a_server_that_signs_the_new_kubelet_has_a_known_clock(scaled, monkeypatch):
    offsets = []

    def sign_missing(_distribution, _members, cluster):
        offsets.append(cluster.fact("cp-1").clock_offset)
        return cluster
        yield

    monkeypatch.setattr("sloth.phases.kubernetes.join_workers.sign_missing_certificates", sign_missing)
    scaled.scale({"work": 1})
    assert offsets and all(abs(offset) < CLOCK_LIMIT for offset in offsets)

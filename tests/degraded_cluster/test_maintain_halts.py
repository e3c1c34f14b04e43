"""A halt is a failed check: each round repeats it, and it stops only the updates of further nodes."""

import json

import pytest

from sloth.model.maintenance_settings import MAINTENANCE_STATE_FILE
from sloth.model.node_step_types import Wait
from tests.degraded_cluster import toy
from tests.degraded_cluster import world as degraded
from tests.degraded_cluster.maintenance import open_window
from tests.unit.commands.toy_update import override

COVERS = (
    "sloth/operations/maintenance/schedule_window_jobs.py",
    "sloth/operations/maintenance/phase_repeat_health_check.py",
    "sloth/operations/maintenance/repairs.py",
    "sloth/phases/nodes/uncordon.py",
    "sloth/phases/nodes/rolling/batch.py",
)

FIRST = {"os": ("updated", "work-1"), "patches": ("upgraded", "cp-1")}


def delay_workloads(world, job):
    """Let shop/web be down after the first turn, until the returned list is emptied."""
    late, (fact, _) = ["shop/web"], FIRST[job]

    def is_late():
        return bool(late) and any(host.facts.get(fact) for host in world.living().values())

    def overview(host, match):
        return toy._overview(host, match).replace("= workloads", f"= workloads\nDeployment\tshop/web\t1\t{int(not is_late())}")

    for host in world.living().values():
        override(host, r"rows=\$\(.* get deployments,statefulsets,daemonsets .*", lambda *_: int(is_late()))
        override(host, r"echo '= nodes'.*", overview)
    return late


@pytest.mark.parametrize("job", FIRST)
def test_a_halt_holds_up_only_further_nodes_and_ends_by_itself(world, rounds, job):
    fact, first = FIRST[job]
    world.edit(toy.OLD, '"1.36"')
    open_window(rounds, job, "selfHeal: [services]")
    late = delay_workloads(world, job)
    assert rounds.run(2) == ["shop: Updates are halted until this is over: Deployment shop/web is down. Next: sloth health"]
    world.host("work-1").facts["stopped"], world.host("cp-2").facts["days"] = True, 2
    told = "\n".join(rounds.run(2))
    assert "Repaired work-1" in told and "Renewed the certificates of cp-2" in told
    rounds.open_window()
    assert "halted until" in "".join(rounds.run()) and "Save an etcd snapshot" in rounds.last.output
    assert (rounds.having(fact), world.picture()["cordoned"]) == ([first], [])
    late.clear()
    assert "no longer halted" in rounds.run(2)[0]
    assert rounds.having(fact) == sorted(world.living()) and world.picture()["version"][1:] == ({}, None)


def test_a_node_that_stays_away_halts_updates_until_it_is_back(world, rounds):
    open_window(rounds, "os")
    world.host("work-1").facts["never boots"] = True
    halt, finding = rounds.run(3)
    assert "halted until this is over: work-1 is unreachable" in halt and finding.endswith("Next: sloth recover")
    rounds.now += 86400
    assert halt.removeprefix("shop: ") in "".join(rounds.run()) and rounds.having("updated") == ["work-1"]
    world.bring_back()
    world.host("work-1").facts["never boots"] = False
    assert "no longer halted" in "".join(rounds.run(2))
    assert (len(rounds.having("updated")), world.picture()["cordoned"]) == (5, [])


def test_a_failed_installation_is_tried_twice_and_reaches_no_further_node(world, rounds):
    open_window(rounds, "os")
    attempts = []
    override(world.host("work-1"), r"# What the scripts .*systemd-run .*", lambda *_: attempts.append(1) or 100)
    (message,) = rounds.run(4)
    assert "Could not update the hosts; the next window tries again" in message and "--resume" not in message
    assert (len(attempts), rounds.having("updated"), world.picture()["cordoned"], world.state.load().update) == (2, [], [], None)


def test_a_node_that_a_patch_has_left_down_is_finished_outside_the_window(world, rounds):
    world.edit(toy.OLD, '"1.36"')
    open_window(rounds, "patches")
    host, attempts = world.host("cp-1"), []

    def upgrade(host, _match):
        attempts.append(1)
        host.facts["stopped"] = len(attempts) == 1
        return int(host.facts["stopped"])

    override(host, r"toy upgrade \S+", upgrade)
    for each in world.living().values():
        override(each, rf'\[ "\$\({toy.KUBE} get nodes .*', lambda *_: int(bool(host.facts.get("stopped"))))
    assert "halted" in rounds.run()[0]
    rounds.now += 4 * 3600
    assert "Finished the patch of cp-1" in rounds.run(2)[0]
    assert (len(attempts), rounds.having("upgraded"), world.picture()["cordoned"]) == (2, [], [])


def test_a_lost_worker_is_recreated_during_a_halt(world, rounds):
    open_window(rounds, "os", "selfHeal: [workers]")
    delay_workloads(world, "os")
    rounds.run()
    override(world.host("cp-1"), r"curl -sk -m 3 .*:10250/healthz", lambda *_: 7)
    world.machines.delete(["work-2"])
    assert "Recreated a worker" in "".join(rounds.run(2))


def test_a_halt_of_the_last_release_ends_by_itself(world, rounds):
    open_window(rounds, "os")
    world.host("work-1").facts["never boots"] = True
    rounds.run()
    for host in (world.host(f"cp-{number}") for number in "123"):
        halted = {"halt": "Maintenance is halted: it is late", "halted_node": "work-1", "jobs": []}
        host.write(MAINTENANCE_STATE_FILE, json.dumps({**json.loads(host.text(MAINTENANCE_STATE_FILE)), **halted}))
    world.bring_back()
    assert "no longer halted" in rounds.run()[0]
    assert (world.picture()["cordoned"], world.state.load().update) == ([], None)


@pytest.mark.parametrize("line", ["nodes update --yes --batch 1", "upgrade apply --to 1.36 --yes --batch 1"])
def test_the_spec_sets_the_wait_and_the_pause_between_all_nodes(world, line):
    waits, run = [], degraded.Transport._run

    def note(transport, login, session, steps):
        waits.extend(step for step in steps if isinstance(step, Wait))
        return run(transport, login, session, steps)

    world.edit("pause: 1s", "pause: 1s, timeout: 20m")
    world.edit(toy.OLD, '"1.36"')
    world.monkeypatch.setattr(degraded.Transport, "_run", note)
    world.must(line)
    assert sum(wait.title.startswith("pause") for wait in waits) == len(world.living()) - 1
    gates = [wait for wait in waits if "custom-columns" in wait.until]
    assert len(gates) >= 2 * len(world.living()) and {wait.timeout for wait in gates} == {1200}

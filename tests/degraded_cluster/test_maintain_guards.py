"""What `sloth maintain` refuses to do without a person."""

from dataclasses import replace

from sloth.model.os_updates import UpdateProgress
from sloth.model.predicted_outage_types import Downtime, Outages
from sloth.operations.maintenance import run_window_jobs
from tests.degraded_cluster import props, toy
from tests.degraded_cluster.maintenance import open_window
from tests.unit.commands.toy_update import override

COVERS = (
    "sloth/operations/maintenance",
    "sloth/operations/maintenance/schedule_window_jobs.py",
    "sloth/operations/maintenance/run_window_jobs.py",
    "sloth/operations/maintenance/repairs.py",
    "sloth/operations/maintenance/recreate_worker.py",
    "sloth/operations/backup/prune_unattended.py",
)

SERVERS = ["cp-1", "cp-2", "cp-3"]


def test_cut_off_node_is_quiet_and_its_memory_loses(world, rounds):
    rounds.apply("selfHeal: [services]")
    world.off = {"cp-1"}
    assert len(rounds.run(on="cp-2")) == 1
    world.off = set(world.living()) - {"cp-1"}
    world.host("cp-1").facts["stopped"] = True
    assert (rounds.run(5), rounds.webhook.beats, rounds.having("starts")) == ([], 0, [])
    world.host("cp-1").facts["stopped"] = False
    world.bring_back()
    assert rounds.run() == ["shop: Well again. It was: cp-1: it is unreachable."]


def test_window_drains_nothing_in_doubt(world, rounds):
    open_window(rounds, "os")
    theirs = UpdateProgress(note="update-1", remaining=("work-1",))
    world.state.save(replace(world.state.load(), update=theirs))
    assert "not finished" in rounds.run(2)[0]
    world.must("nodes update --abort")
    lost = Downtime(kind="Pod", namespace="shop", name="db", fate="stays-down")
    world.monkeypatch.setattr(run_window_jobs, "predict_outages", lambda *_: Outages(workloads=[lost]))
    assert "shop/db is down and stays down. Next: sloth nodes update --dry-run" in rounds.run()[-1]
    rounds.open_window()
    override(world.host("cp-1"), ".*etcdctl snapshot save .*", lambda *_: 1)
    assert "Could not back up" in rounds.run()[-1]
    assert not rounds.having("updated")


def test_no_machine_is_created_for_data_or_for_several_losses(world, rounds):
    props.add_volumes(world)
    rounds.apply("selfHeal: [workers]")
    leases = world.state.load().leases
    world.machines.stop("work-1")
    world.machines.delete(["work-2"])
    assert "work-2 had data" in rounds.run()[0]
    world.machines.delete(["work-1"])
    rounds.now += 3600
    assert not rounds.run()
    assert world.state.load().leases == leases
    assert sorted(machine.name for machine in world.machines.survey() if machine.running) == SERVERS


def test_window_tells_of_patches_that_it_does_not_install(world, rounds):
    world.edit(toy.OLD, '"1.36"')
    open_window(rounds, "patches")
    world.monkeypatch.setattr(run_window_jobs, "available_versions", lambda *_: [])
    world.monkeypatch.setattr(run_window_jobs, "explain_unknown_patches", lambda *_: "no answer")
    world.monkeypatch.setattr(run_window_jobs, "find_runtime_patches", lambda *_: {"runc": "v1.5.9"})
    (message,) = rounds.run()
    assert "no answer" in message and "runc v1.5.9" in message

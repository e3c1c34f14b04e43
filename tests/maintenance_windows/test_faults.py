"""Whatever step of a window fails once or is slow, the cluster is whole two rounds later, without a person."""

import os
import re

import pytest

from tests.degraded_cluster import toy
from tests.maintenance_windows.faults import SHAPES, list_distinct
from tests.maintenance_windows.stage import SITE

pytestmark = [pytest.mark.parametrize("shape", SHAPES), pytest.mark.timeout(3600)]


def run_and_watch(rounds, count, told):
    """Do rounds. After each, a site that is down has been told so, and no message says that of one that runs."""
    for _ in range(count):
        lines = "\n".join(rounds.run()).splitlines()
        told += lines
        down = rounds.stage.list_down()
        assert all(any(part in line and "down" in line.lower() for line in told) for part in down), (down, told)
        assert {part for part in SITE for line in lines if f"{part} is down" in line} <= set(down), lines


def check_whole(rounds, told):
    """Everything runs, repairs and certificates go on, and the next window leaves nothing to do."""
    world, stage = rounds.world, rounds.stage
    assert (stage.list_down(), len(stage.list_ready("worker")), rounds.list_cordoned()) == ([], 2, []), told
    facts = world.host(stage.nodes[-1]).facts
    facts["stopped"], world.host("cp-1").facts["days"] = True, 5
    world.host("cp-1").facts.pop("certificates", None)
    run_and_watch(rounds, 3, told)
    assert not facts["stopped"] and "cp-1" in rounds.having("certificates"), told
    if rounds.count_behind() or world.state.load().upgrade or "Could not" in "".join(told):
        rounds.open_window()
        run_and_watch(rounds, 2, told)
    record = world.state.load()
    assert (record.update, record.upgrade, rounds.list_cordoned()) == (None, {}, []), told
    assert not {"web", "db"} & set(stage.evicted) and not re.search("--resume|cordoned", "".join(told)), told
    assert len({pod["spec"]["nodeName"] for pod in stage.list_ready("kube-dns", "k8s-app")}) == min(2, len(stage.nodes))


def is_current(rounds, job):
    return rounds.world.state.load().kubernetes_version == toy.NEW if job == "patches" else not rounds.count_behind()


@pytest.mark.parametrize("job", ["os", "patches"])
def test_any_step_may_fail_once_or_time_out(open_cluster, job, shape):
    with open_cluster(job) as rounds:
        rounds.run(2)
        assert is_current(rounds, job)
        steps = list_distinct(rounds.steps, [rounds.stage.home])
    assert len(steps) > 15
    # The shapes share the steps among them, unless all are asked for.
    share = slice(None) if os.environ.get("SLOTH_ALL_MOMENTS") else slice(list(SHAPES).index(shape), None, len(SHAPES))
    for number, step in enumerate(steps[share]):
        with open_cluster(job) as rounds:
            print("the fault:", step)
            rounds.published, rounds.fault, told = job == "os", (step, number % 2 == 0), []
            for _ in range(3):
                run_and_watch(rounds, bool(rounds.fault), told)
            run_and_watch(rounds, 2, told)
            rounds.fault = None
            check_whole(rounds, told)
            assert is_current(rounds, job), told


@pytest.mark.parametrize("fault", ["late application", "late boot", "apt"])
def test_a_fault_may_last_for_some_rounds(open_cluster, fault):
    with open_cluster() as rounds:
        world, stage, told = rounds.world, rounds.stage, []
        if fault == "late boot" and stage.home == "cp-1" and len(stage.nodes) == 1:
            pytest.skip("no node is left to do a round")
        stage.late = {"web"} if fault == "late application" else set()
        rounds.broken = {stage.home} if fault == "apt" else set()
        world.host(stage.home).facts["never boots"] = fault == "late boot"
        run_and_watch(rounds, 1, told)
        rounds.node = "cp-2" if "cp-1" in world.off else "cp-1"
        run_and_watch(rounds, 4, told)
        assert ("Could not update" if fault == "apt" else "halted") in "".join(told), told
        assert rounds.list_cordoned() == [] and (fault != "apt" or not stage.list_down())
        assert stage.home == "cp-1" or rounds.having("have") == [stage.home] * (fault != "apt")
        world.bring_back()
        world.host(stage.home).facts["never boots"] = False
        stage.late, stage.off, rounds.broken = set(), set(), set()
        run_and_watch(rounds, 2, told)
        assert fault == "apt" or not rounds.count_behind(), told
        check_whole(rounds, told)
        assert not rounds.count_behind()

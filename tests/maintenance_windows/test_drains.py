"""What a turn evicts, waits for and tells, by the real scheduler and disruption budgets."""

import pytest

from tests.degraded_cluster import toy

COMMANDS = ("nodes update --yes --accept-outage", "nodes reboot cp-1 --accept-outage", "upgrade apply --to 1.36 --yes")


def settle_budgets(stage):
    stage.settle()
    stage.wait_until(lambda: all(each["status"].get("currentHealthy") for each in stage.client.list("pdb", "shop")))


@pytest.mark.parametrize("shape", ["one server"])
def test_no_budget_stops_the_only_server_and_nothing_is_evicted(open_cluster):
    for line in ("", *COMMANDS):
        with open_cluster("os, patches" if "upgrade" in line else "os") as rounds:
            stage = rounds.stage
            if not line:
                stage.add_budget("db", minAvailable=1)
            settle_budgets(stage)
            if line:
                rounds.world.must(line)
            else:
                first, second = rounds.run(2)
                assert "cp-1 reboots now. Down until it is back: " in first and "StatefulSet shop/db" in first
                assert second == "shop: Updated the hosts of cp-1 (rebooted)."
            assert rounds.reboots or rounds.world.state.load().kubernetes_version == toy.NEW
            assert (stage.evicted, stage.list_down(), rounds.list_cordoned()) == ([], [], [])


@pytest.mark.parametrize("shape", ["three and two"])
def test_nothing_is_evicted_if_a_budget_would_stop_the_drain(open_cluster):
    with open_cluster() as rounds:
        world, stage = rounds.world, rounds.stage
        world.must("nodes drain work-2")
        settle_budgets(stage)
        stage.evicted.clear()
        # Both workers run on work-1, and have a place again when work-2 is uncordoned.
        done = world.sloth("nodes reboot work-1 --timeout 10s")
        assert "disruption budget shop/worker lets no pod of Deployment shop/worker go" in " ".join(done.output.split())
        assert (stage.evicted, rounds.reboots, rounds.list_cordoned()) == ([], [], ["work-2"])
        world.must("nodes reboot work-1 --force-budget shop/worker")
        world.must("nodes uncordon work-2")
        stage.add_workload("Deployment", "cache", 1)
        stage.add_budget("cache", minAvailable=1)
        settle_budgets(stage)
        stage.evicted.clear()
        assert "budget shop/cache never allows an eviction" in rounds.run()[0] and not stage.evicted


@pytest.mark.parametrize("shape", ["one server"])
def test_a_turn_waits_for_a_job_and_names_one_that_it_ends(open_cluster):
    for name, is_short in (("short", True), ("long", False)):
        with open_cluster() as rounds:
            stage, waited = rounds.stage, []
            stage.start_job(name, stage.home)
            assert f"may end the Job's pod shop/{name}-" in rounds.world.must("nodes update --dry-run").output

            def note(seconds, stage=stage, waited=waited, is_short=is_short):
                waited.append(seconds)
                if is_short and len(waited) == 3:
                    stage.finish_job()

            rounds.world.on_sleep = note
            told = "\n".join(rounds.run(2))
            assert 5 * waited.count(5) == (15 if is_short else 300) and not rounds.count_behind()
            assert (f"ends the Job's pod shop/{name}-" in told) != is_short, told

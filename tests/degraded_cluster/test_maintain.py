"""`sloth maintain`: each event is mended or reported with one message, and nothing is done that the spec has not allowed."""

import shutil
import time
from contextlib import closing

import pytest

from sloth.artifacts.lock_file import read_lock
from sloth.errors import KubernetesError, MachinesError
from sloth.operations.maintenance import run_window_jobs
from sloth.phases import drain
from sloth.runtime.find_version_lock_file import lock_path
from tests.degraded_cluster import toy
from tests.degraded_cluster.maintenance import TOPIC, Rounds, open_window, serve_webhook
from tests.degraded_cluster.world import DegradedCluster
from tests.unit.commands import toy_state
from tests.unit.commands.toy_update import override

COVERS = (
    "sloth/operations/maintenance",
    "sloth/model/maintenance_settings.py",
    "sloth/model/maintenance_state.py",
    "sloth/health/maintenance.py",
)

SERVERS = ["cp-1", "cp-2", "cp-3"]


def end_window_at(rounds, moment):
    def tick(what):
        rounds.now += 4 * 3600 if what == moment else 0

    rounds.world._tick = tick


def test_dead_node_is_told_once_by_whichever_node_and_nothing_changes(world, rounds):
    rounds.apply("selfHeal: [services, certificates, workers]")
    before = (world.state.load(), world.snapshot())
    for name in ("cp-3", "work-1"):
        world.off.add(name)
        assert rounds.run() + rounds.run(on="cp-2") == [f"shop: {name}: it is unreachable. Next: sloth recover"]
        assert rounds.webhook.beats == 1
        world.bring_back()
        assert rounds.run(on="cp-3") + rounds.run() == [f"shop: Well again. It was: {name}: it is unreachable."]
    assert (world.state.load(), world.snapshot()) == before and "error" not in rounds.last.output
    assert "maintenance: last maintenance run 0 s ago by cp-1" in world.sloth("status --verbose").stdout
    rounds.now += 7200
    assert "maintenance runs have stopped" in world.sloth("health -o json").stdout


def test_lost_control_plane_is_told_where_no_heartbeat_would(world, rounds):
    rounds.apply(notify="notify: {url: {env: NOTIFY_URL}}")
    for on, answering, quiet_rounds in (("cp-1", {"cp-1"}, 3), ("cp-1", {"cp-1", "work-1", "work-2"}, 0), ("", set(), 0)):
        world.off = set(world.living()) - answering
        assert not rounds.run(quiet_rounds, on)
        (message,) = rounds.run(2, on)
        assert "of 3 control-plane nodes" in message
        world.bring_back()
        assert rounds.run(on=on)[0].startswith("shop: Well again")


def test_repair_is_one_message_and_is_not_repeated_each_round(world, rounds):
    rounds.apply("selfHeal: [services]")
    facts = world.host("work-1").facts
    facts["stopped"] = True
    assert "would repair work-1" in world.must("maintain --dry-run").stdout
    toy_state.lock_of(world.host("cp-2")).write_text(f"{int(time.time())} laptop a colleague")
    assert (rounds.run(), rounds.webhook.beats, rounds.last.exit_code, facts["stopped"]) == ([], 1, 0, True)
    toy_state.lock_of(world.host("cp-2")).unlink()
    world.host("work-1").ran.clear()
    assert rounds.run() == ["shop: Repaired work-1 (not running: toy)."]
    assert not any("prepare" in title for title, _ in world.host("work-1").ran)  # which needs the artifacts
    facts["stopped"] = True
    (message,) = rounds.run(2)
    assert "its service toy is failed" in message and facts["starts"] == 1


def test_refused_message_is_sent_later_and_stops_the_heartbeat(world, rounds):
    rounds.apply()
    world.host("work-1").facts["stopped"] = True
    rounds.webhook.status = 429
    assert (rounds.run(), rounds.webhook.beats, rounds.last.exit_code) == ([], 0, 13)
    assert "HTTP 429" in rounds.last.output and TOPIC not in rounds.last.output
    rounds.webhook.status = 204
    assert len(rounds.run(2, on="cp-2")) == 1 and not rounds.having("starts")
    world.must("maintain --test")
    assert "a test" in rounds.webhook.bodies[-1]["text"]


def test_certificates_are_renewed_by_expiry_and_never_without_a_spare(world, rounds):
    world.host("cp-1").facts["days"], world.host("cp-2").facts["days"] = 62, 59
    world.off.add("cp-3")
    world.sloth("up")
    assert not rounds.having("certificates")
    world.bring_back()
    rounds.apply()
    assert rounds.having("certificates") == ["cp-2"]
    world.host("cp-3").facts["days"] = 5
    assert rounds.run(2) == ["shop: Renewed the certificates of cp-3. Next: sloth kubeconfig --merge"]
    assert rounds.having("certificates") == ["cp-2", "cp-3"]


def test_window_updates_own_node_last_and_the_next_round_finishes(world, rounds):
    open_window(rounds, "os, patches")
    assert "would update the hosts" in world.must("maintain --dry-run").stdout and not rounds.having("updated")
    assert not rounds.run()
    assert rounds.run(2, on="cp-2") == [
        "shop: Updated the hosts of work-1 (rebooted), work-2 (rebooted), cp-2 (rebooted) and 2 more."
    ]
    assert rounds.reboots == [("work-1", 1), ("work-2", 1), ("cp-2", 1), ("cp-3", 1), ("cp-1", 30)]
    assert rounds.defragmented == SERVERS
    picture = world.picture()
    assert (picture["version"], picture["cordoned"]) == ((toy.OLD, {}, None), [])  # the spec names an exact version


def test_only_control_plane_node_resumes_after_its_own_boot(tmp_path, monkeypatch):
    world = DegradedCluster(tmp_path, control=1).install(monkeypatch)
    world.must("up")
    with serve_webhook(monkeypatch) as webhook, closing(world.api):
        rounds = Rounds(world, webhook)
        open_window(rounds, "os")
        assert not rounds.run()
        world.host("cp-1").facts["stopped"] = True  # it still boots
        assert not rounds.run() and world.state.load().update
        world.host("cp-1").facts["stopped"] = False
        rounds.now += 4 * 3600
        assert rounds.run()[0].endswith("cp-1 (rebooted).")
    assert (rounds.reboots[2:], world.state.load().update) == ([("cp-1", 30)], None)


def test_no_host_is_begun_after_the_window(world, rounds):
    open_window(rounds, "os")
    end_window_at(rounds, "work-1: reboot")
    (message,) = rounds.run(2)
    assert "ended before the turn of work-2" in message
    assert (rounds.having("updated"), world.state.load().update, rounds.defragmented) == (["work-1"], None, [])


def test_patch_pauses_with_the_window_and_leaves_an_empty_plan(world, rounds):
    world.edit(toy.OLD, '"1.36"')
    open_window(rounds, "patches")
    end_window_at(rounds, "cp-1: upgrade")
    (message,) = rounds.run(3)
    assert "pauses before cp-2" in message and rounds.having("upgraded") == ["cp-1"]
    rounds.open_window()
    assert f"Upgraded Kubernetes from {toy.OLD} to {toy.NEW}." in rounds.run()[-1]
    world.must("plan --exit-code")


def test_lost_worker_is_recreated_also_after_a_failure(world, rounds):
    rounds.apply("selfHeal: [workers]")
    before = world.snapshot()["machines"]
    world.machines.delete(["work-1"])
    assert "work-1 may still exist" in rounds.run()[0]  # a toy's kubelet always answers
    override(world.host("cp-1"), r"curl -sk -m 3 .*:10250/healthz", lambda *_: 7)
    rounds.now += 3600
    assert "Well again" in rounds.run(2)[0]
    world.machines.delete(["work-1"])
    assert rounds.run(2) == ["shop: Recreated a worker of pool work, whose machine was gone."]
    world.machines.delete(["work-1"])
    with world.monkeypatch.context() as patch:
        patch.setattr(world.machines, "apply", refuse_machines)
        (message,) = rounds.run(3)
    assert "sold out" in message
    rounds.now += 3600
    (message,) = rounds.run(2)
    assert "Well again" in message
    after = world.snapshot()["machines"]
    assert [name for name in after if after[name] != before[name]] == ["work-1"]
    world.must("plan --exit-code")


def refuse_machines(_wanted):
    raise MachinesError("cloud/no-capacity", "the size is sold out", hint="sloth up")


def test_backups_are_pruned_only_if_the_spec_says_so(world, rounds):
    place = world.directory / "nas"
    older = next(shutil.copytree(world.directory / "data/backups/shop", place).iterdir()).name.partition(".")[0]
    world.edit("  pools:", f'  backup: {{schedule: never, to: "file://{place}", keep: {{last: 1}}}}\n  pools:')
    open_window(rounds, "")
    world.must("backup prune --yes")  # a person agrees to the lowered `keep`
    rounds.run(on="")
    assert list(place.rglob(f"{older}*")) and list(place.rglob(f"{world.backups.newer}*")), rounds.last.output
    world.edit("updates: []", "updates: [], prune: true")
    world.must("up")
    rounds.open_window()
    rounds.run()
    assert not list(place.rglob(f"{older}*")) and list(place.rglob(f"{world.backups.newer}*")), rounds.last.output


@pytest.mark.parametrize("job", ["os", "patches"])
def test_failed_drain_leaves_no_cordon(world, rounds, job):
    def refuse(_client, name, *_):
        assert world.shared["nodes"][name]["unschedulable"]
        raise KubernetesError("node/drain-blocked", "a budget refuses", hint="sloth health")

    world.edit(toy.OLD, '"1.36"')
    open_window(rounds, job)
    world.monkeypatch.setattr(drain, "_drain_node", refuse)
    (message,) = rounds.run(2)
    assert "a budget refuses" in message and ("--resume" in message) == (job == "patches")
    assert (world.picture()["cordoned"], world.state.load().update, rounds.reboots) == ([], None, [])


def test_patch_without_a_spec_file_records_its_pins(world, rounds):
    def pin_and_supply(context, version, supply=run_window_jobs.fetch_version_artifacts):  # toys have no artifacts
        read_lock(lock_path(context.loaded)).pin_images("toy", {"marker": version})
        supply(context, version)

    world.edit(toy.OLD, '"1.36"')
    open_window(rounds, "patches")
    world.monkeypatch.setattr(run_window_jobs, "fetch_version_artifacts", pin_and_supply)
    world.spec.unlink()
    world.must("maintain --cluster shop")
    assert toy.NEW in world.state.load().pins


def test_lock_that_is_never_released_stops_the_heartbeat(world, rounds):
    rounds.apply()
    toy_state.lock_of(world.host("cp-2")).write_text(f"{int(time.time())} laptop a colleague")
    rounds.now += 6 * 3600
    assert (rounds.run(), rounds.webhook.beats) == ([], 0) and "skipped" in rounds.last.stdout

"""The host set-up in whole runs on toy machines. What its steps do on a host is tested in tests/lab/test_host_setup.py."""

import json
from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.model.node_step_types import Ask, Put, Result
from sloth.node_setup.custom.undo_log import ASK_NOTES
from sloth.phases.apply_custom_host_setup import SetUpMembers
from sloth.phases.completion_marker import FOLDER as STAMPS
from sloth.phases.gather_node_facts import Inspect
from tests.unit.commands.toy import ToyHost

COVERS = ("sloth/phases/apply_custom_host_setup.py",)

CONTENT = "only on the laptop\n"
BOOT = {"name": "boot", "run": "true", "reboot": True}
LATE = {"name": "late", "run": "true", "when": "after-join"}


class Killed(Exception):
    """Ends a run without any handling, as the end of its process would."""


@pytest.fixture(autouse=True)
def faults(monkeypatch):
    """Teach toy hosts the set-up. Returns a map from a node to the Result of its commands."""
    faults = {}
    carry_out = ToyHost._step

    def step(host, step):
        done = [title for title, _ in host.ran]
        if isinstance(step, Ask) and step.title.startswith(("compare: ", "run the command")):
            return Result(exit=int(step.title.removeprefix("compare: ") not in done))
        if step.title.startswith("run the command") and step.title not in done:
            result = faults.get(host.name, Result(changed=True))
            host.ran += [(step.title, "")] if result.ok else []
            return result
        if step.title == "begin host":
            host.write(f"{STAMPS}/host", "unfinished\n")
            return Result(changed=True)
        if step.title == "inspect the kernel":
            return Result(out=faults.get("kernel", ""))
        if not isinstance(step, Put) and (
            step == ASK_NOTES or "inventory/setup" in repr(step) or "is-system-running" in repr(step)
        ):
            return Result()
        return carry_out(host, step)

    monkeypatch.setattr(ToyHost, "_step", step)
    return faults


def give(world, **host):
    world.spec.write_text(f"{world.spec.read_text()}  host: {json.dumps(host)}\n")


def story(world, name):
    """List the main steps that a node ran, without the guards that a rehearsal tried."""
    titles = [title.removeprefix("run the command ") for title, text in world.host(name).ran if not text.startswith("[")]
    return [title for title in titles if title in ("boot", "reboot", "join", "late")]


def test_an_autoscaled_node_gets_it_without_the_local_file_and_no_other_is_touched(scaled, sloth):
    source = scaled.world.directory / "source"
    source.write_text(CONTENT)
    give(scaled.world, files=[{"path": "/etc/a", "content": {"file": "source"}}], commands=[LATE, BOOT])
    scaled.up()
    source.unlink()
    scaled.world.host("work-1").ran.clear()
    assert (scaled.scale({"work": 1}), scaled.said) == (["work-1", "work-2"], [])
    assert scaled.world.host("work-2").text("/etc/a") == CONTENT
    assert (story(scaled.world, "work-1"), story(scaled.world, "work-2")) == ([], ["boot", "reboot", "join", "late"])
    shown = sloth("state", "show", "--output", "json").stdout
    assert "host_values" in shown and CONTENT.strip() not in shown


def test_an_autoscaled_node_whose_late_command_fails_is_reported_and_deleted(scaled, faults):
    give(scaled.world, commands=[LATE])
    scaled.up()
    faults["work-2"] = Result(exit=1)
    assert scaled.scale({"work": 2}) == ["work-1", "work-3"]
    assert [code for code, _ in scaled.caller.loop().errors] == ["step/failed"]
    assert "run the command late" in scaled.said[0]


def test_the_next_autoscaler_finishes_a_node_that_has_only_joined(scaled, monkeypatch, sloth):
    give(scaled.world, commands=[LATE])
    scaled.up()
    with monkeypatch.context() as patch, pytest.raises(Killed):
        patch.setattr(SetUpMembers, "run", Mock(side_effect=Killed))
        scaled.scale({"work": 1})
    assert "work-2  creating" in sloth("autoscaler", "status").stdout
    scaled.restart()
    scaled.scale()
    assert story(scaled.world, "work-2") == ["join", "late"]
    assert "work-2  running" in sloth("autoscaler", "status").stdout


def test_members_change_one_at_a_time_and_a_failure_spares_the_rest(world, sloth, faults):
    sloth("up", "--yes")
    give(world, commands=[BOOT])
    faults["work-2"] = Result(exit=1)
    assert sloth("up", "--yes").exit_code
    assert [story(world, name) for name in ("work-1", "work-2", "cp-1")] == [["join", "boot", "reboot"], ["join"], []]
    assert "host set-up failed" in sloth("health").output
    faults.clear()
    assert sloth("up", "--yes", "--target", "work-2").exit_code == 0
    assert (story(world, "work-2"), story(world, "cp-1")) == (["join", "boot", "reboot"], [])


def test_a_change_during_which_a_member_fell_silent_reaches_no_other_until_it_is_back(world, envelope, faults):
    envelope("up", "--yes")
    give(world, commands=[LATE])
    faults["work-1"] = Result(exit=1)
    envelope("up", "--yes")
    faults.clear()
    world.refused.add("work-1")
    silent = envelope("up", "--yes")[1]["data"]["silent"]
    assert silent == [{"node": "work-1", "waiting": ["the host set-up of work-2", "the host set-up of cp-1"]}]
    assert story(world, "work-2") == ["join"]
    world.refused.clear()
    assert envelope("up", "--yes")[0] == 0
    assert story(world, "work-2") == ["join", "late"]


def test_a_setting_that_nodes_have_anyway_changes_nothing(scaled):
    give(scaled.world, sysctl={"net.ipv4.ip_forward": 1})
    assert scaled.up() == []


def test_a_plan_names_the_reboots_of_members_and_waits_for_none(world, envelope):
    envelope("up", "--yes")
    give(world, commands=[BOOT])
    world.host("cp-1").ran.clear()
    assert [step["title"] for step in envelope("plan")[1]["data"]["steps"]].count("reboot") == 3
    assert [title for title, _ in world.host("cp-1").ran if title.startswith("wait")] == []


def test_a_missing_reference_ends_up_before_any_machine(world, envelope):
    give(world, files=[{"path": "/etc/a", "content": {"file": "missing"}}])
    assert envelope("up", "--yes")[1]["errors"][0]["code"] == "credentials/file"
    assert not world.machines.survey()


@pytest.mark.parametrize(("gained", "codes"), [("memory", []), ("", ["node/cgroups"])])
def test_a_kernel_that_a_boot_option_may_fix_is_judged_after_the_reboot(world, envelope, faults, monkeypatch, gained, codes):
    ask = Inspect._ask

    def without_memory(self, node, cluster):
        facts = yield from ask(self, node, cluster)
        return replace(facts, values={**facts.values, "cgroups": "v2 cpu cpuset pids"})

    monkeypatch.setattr(Inspect, "_ask", without_memory)
    faults["kernel"] = f"cgroups=v2 cpu cpuset pids {gained}"
    world.write(workers=0)
    give(world, commands=[BOOT])
    assert envelope("plan")[1]["errors"] == []
    assert [error["code"] for error in envelope("up", "--yes")[1]["errors"]] == codes
    assert story(world, "cp-1") == ["boot", "reboot"]

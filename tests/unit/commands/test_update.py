"""`sloth nodes update` on toy machines: order, guards, halts and cordons."""

import json
import shutil
from dataclasses import replace

import pytest

from sloth.errors import SlothError
from sloth.kube.wire import Answer
from sloth.operations.health.actions import show_health
from sloth.operations.nodes.action_cordon_drain_reboot import cordon_nodes, drain_nodes
from sloth.operations.nodes.update.actions import abort_update, update_nodes
from sloth.operations.nodes.update.hold_kured_reboot_lock import LOCK
from sloth.operations.nodes.update.options_and_node_selection import Request
from tests.unit.commands import toy_api
from tests.unit.commands.restore_flow import DATA
from tests.unit.commands.toy_update import UpdateWorld, change, create, override
from tests.unit.commands.toy_upgrade import _look

COVERS = (
    "sloth/operations/nodes/update",
    "sloth/operations/nodes/command_update_os.py",
    "sloth/phases/nodes/rolling",
    "sloth/node_setup/os_updates.py",
    "sloth/model/os_updates.py",
)

WORKERS = ["work-1", "work-2", "work-3"]


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    return create(tmp_path_factory.mktemp("template"), control=3, workers=3).directory


@pytest.fixture
def world(template, tmp_path, monkeypatch):
    shutil.copytree(template, tmp_path, dirs_exist_ok=True)
    return UpdateWorld(tmp_path).install(monkeypatch)


@pytest.fixture
def halted(world):
    """The workers' update has halted at its canary, which was not Ready, and the cause is gone."""
    change(world.host("work-1"), faulty=True)
    server = world.host("cp-1")
    override(server, r".* get node work-1 --ignore-not-found .*", lambda *_: "work-1 False")
    error = refused(world, "update/halted", role="worker", batch="1")
    assert error.hint.endswith("sloth nodes update --resume --batch 1")
    assert (world.having("drains"), world.having("cordoned"), world.having("boots")) == (["work-1"], ["work-1"], [])
    change(world.host("work-1"), faulty=False)
    server.handlers.pop(0)
    return world


def update(world, *, yes=True, **request):
    return update_nodes(world.options, Request(**request), yes=yes).data


def refused(world, code, **request):
    with pytest.raises(SlothError) as caught:
        update(world, **request)
    assert caught.value.code == code
    return caught.value


def test_canary_batches_then_control_planes_and_only_what_is_needed(world):
    change(world.host("work-3"), gentle=True)
    change(world.host("cp-2"), updated=True)
    change(world.host("cp-3"), updated=True, reboot="requested by dbus")
    planned = update(world, dry_run=True)
    assert not world.having("drains") and not world.state.load().update
    done = update(world)
    assert done["order"] == planned["order"] == [["work-1"], ["work-2", "work-3"], ["cp-1"], ["cp-3"]]
    assert done["rebooted"] == world.having("boots") == ["cp-1", "cp-3", "work-1", "work-2"]
    assert done["changed"] == world.having("drains") == ["cp-1", "cp-3", *WORKERS]
    assert not world.having("cordoned")


def test_a_worker_that_is_away_counts_against_its_pool(world):
    world.spec.write_text(world.spec.read_text().replace("100%", "2"))
    world.refused.add("work-3")
    change(world.host("work-3"), cordoned=True)
    assert update(world, names=("work-1", "work-2"), canary=False)["order"] == [["work-1"], ["work-2"]]


def forbid_evictions(world):
    budget = "= budgets\nshop/db\t0\t1\t1\t1"
    override(world.host("cp-1"), "echo '= nodes'.*", lambda *asked: _look(*asked).replace("= budgets", budget))


@pytest.mark.parametrize(
    ("code", "options", "cause"),
    [
        ("usage/no-terminal", {"yes": False}, None),
        ("usage/unknown-node", {"names": ("work-9",)}, None),
        ("usage/unknown-pool", {"pools": ("gpu",)}, None),
        ("usage/no-node", {"names": ("cp-1",), "role": "worker"}, None),
        ("upgrade/batch", {"batch": "0"}, None),
        ("update/blocked", {}, forbid_evictions),
        ("update/blocked", {}, lambda world: world.refused.add("cp-2")),
        ("update/blocked", {}, lambda world: change(world.host("work-2"), apt="unreadable")),
        ("step/failed", {}, lambda world: override(world.host("work-3"), ".*--download-only.*", lambda *_: 100)),
    ],
)
def test_refusals_leave_nothing_half_done(world, code, options, cause):
    if cause:
        cause(world)
    refused(world, code, **options)
    assert not world.having("cordoned") and not world.state.load().update


def test_an_outage_of_the_api_needs_consent_before_any_node_is_drained(tmp_path, monkeypatch):
    world = create(tmp_path, control=1, workers=1).install(monkeypatch)
    assert "--accept-outage" in refused(world, "etcd/quorum").hint
    assert not world.having("drains")
    assert update(world, role="worker")["rebooted"] == ["work-1"]
    assert update(world, accept_outage=True)["rebooted"] == ["cp-1"]


@pytest.mark.parametrize("accept", [False, True])
@pytest.mark.parametrize(("moment", "drained"), [("cp-1: download updates", []), ("cp-1: in dpkg", ["cp-1"])])
def test_no_reboot_once_another_member_has_failed(world, accept, moment, drained):
    world._tick = lambda what: what == moment and world.host("cp-3").write(DATA, "damaged")
    refused(world, "etcd/quorum", names=("cp-1",), accept_outage=accept)
    assert (world.having("boots"), world.having("drains")) == ([], drained)


def test_no_reboot_while_another_dpkg_runs(world):
    world._tick = lambda what: what == "work-1: install updates" and change(world.host("work-1"), in_dpkg=True)
    assert "dpkg has not finished" in refused(world, "update/halted").summary


def test_a_canary_that_breaks_workloads_halts_every_later_run_too(world):
    override(world.host("cp-1"), r"rows=.* <= 0 \* total.*", lambda *_: 1)
    refused(world, "update/halted")
    override(world.host("cp-1"), "echo '= nodes'.*", lambda *asked: _look(*asked).replace("web\t3\t3", "web\t3\t0"))
    refused(world, "update/halted")
    assert world.having("updated") == ["work-1"]


@pytest.mark.parametrize("step", [r"# What .*systemd-run .*", r"\[ .* && curl .*"])
def test_the_ready_nodes_of_a_failed_batch_return_to_service(world, step):
    override(world.host("work-2"), step, lambda *_: 1)
    refused(world, "update/halted")
    assert (world.having("cordoned"), world.having("drains")) == ([], WORKERS)


@pytest.mark.parametrize("note", ["", "reboot", "upgrade", "update-00000000"])
def test_a_node_that_is_announced_as_staying_cordoned_does(world, note):
    change(world.host("work-1"), cordoned=True, by=note)
    done = update(world, names=("work-1", "work-2"))
    assert "work-1 is cordoned and will stay so" in [finding["text"] for finding in done["findings"]]
    assert done["order"] == [["work-2"], ["work-1"]], "a node without pods is no canary"
    assert world.having("cordoned") == ["work-1"]


@pytest.mark.parametrize("command", [cordon_nodes, drain_nodes])
@pytest.mark.parametrize("is_cordoned", [True, False])
def test_a_cordon_of_the_user_during_a_halt_stays(halted, command, is_cordoned):
    change(halted.host("work-1"), cordoned=is_cordoned)  # `kubectl uncordon` leaves the note
    command(halted.options, ["work-1"])
    update(halted)
    assert halted.having("cordoned") == ["work-1"]


def test_resuming_starts_the_machine_and_keeps_to_the_chosen_nodes(halted):
    assert "is not finished" in str(show_health(halted.options).warnings)
    refused(halted, "update/unfinished", names=("work-2",))
    halted.machines.stop("work-1")
    assert update_nodes(halted.options, Request(dry_run=True)).exit == 15
    update(halted, resume=True)
    assert update(halted, resume=True)["changed"] == []
    assert (halted.having("boots"), halted.having("cordoned")) == (WORKERS, [])


def test_giving_up_needs_no_node_and_leaves_the_cordon(halted):
    with pytest.raises(SlothError, match="cannot be combined"):
        abort_update(halted.options, Request(dry_run=True))
    halted.refused.update(halted.living())
    assert abort_update(halted.options, Request()).data["interrupted"] == ["work-1"]
    halted.refused.clear()
    assert update(halted, names=("work-1",))["changed"] == halted.having("cordoned") == ["work-1"]


def test_a_node_that_is_uncordoned_during_the_installation_is_drained_again(world):
    world._tick = lambda what: what == "work-1: in dpkg" and change(world.host("work-1"), cordoned=False, drained=False)
    assert update(world, names=("work-1",))["rebooted"] == ["work-1"]
    assert (world.host("work-1").facts["drains"], world.having("cordoned")) == (2, [])


@pytest.fixture
def kured(world, monkeypatch):
    """Install the addon, and return the annotations of its DaemonSet. The first patch meets a conflict."""
    annotations = {LOCK: None}
    conflicts = [Answer(409, b'{"kind": "Status", "reason": "Conflict", "code": 409}')]

    def answer(_host, request, *_):
        if request.method == "PATCH":
            if conflicts:
                return conflicts.pop()
            annotations.update(json.loads(request.body)["metadata"]["annotations"])
        return toy_api._found("DaemonSet", {"metadata": {"resourceVersion": "1", "annotations": annotations}})

    routes = [(method, ".*/kube-system/daemonsets/kured", answer) for method in ("GET", "PATCH")]
    monkeypatch.setattr(toy_api, "ROUTES", routes + toy_api.ROUTES)
    world.state.save(replace(world.state.load(), addons={"kured": "1.23.0"}))
    return annotations


@pytest.mark.parametrize("lock", [None, '{"nodeID":"manual"}'])
def test_kured_is_paused_until_an_update_has_finished(world, kured, lock):
    kured[LOCK] = lock
    change(world.host("work-1"), faulty=True)
    refused(world, "update/halted")
    assert "kured stays paused" in abort_update(world.options, Request()).text
    assert kured[LOCK]
    update(world, names=("work-2",))
    assert kured[LOCK] == lock


def test_a_reboot_by_kured_blocks_the_update(world, kured):
    kured[LOCK] = '{"nodeID":"work-3","metadata":{"unschedulable":false},"TTL":0}'
    assert refused(world, "update/blocked").where == "work-3"
    assert not world.having("drains") and not world.state.load().update

"""`up` and `plan` on toy machines of which some do not answer."""

import base64
import json
from dataclasses import replace

import pytest

from sloth import registry
from sloth.errors import ConnectError, StepError
from sloth.model.node_step_types import Do
from tests.unit.commands import toy
from tests.unit.commands.test_swap import peers

COVERS = (
    "sloth/phases/unreachable.py",
    "sloth/phases/nodes/apply_missed_changes.py",
    "sloth/phases/require_all_nodes.py",
    "sloth/cluster/unreachable_nodes.py",
    "sloth/cluster/create_or_update_cluster.py",
    "sloth/runtime/skipped_nodes.py",
    "sloth/phases/mesh/track_pending_revocations.py",
)

KEY = base64.b64encode(bytes(range(32))).decode()
CLIENT = f'mesh: {{clients: [{{name: laptop, publicKey: "{KEY}"}}]}}'


def add_to_spec(world, line):
    world.spec.write_text(f"{world.spec.read_text()}  {line}\n")


def waiting(document):
    return {row["node"]: row["waiting"] for row in document["data"]["silent"]}


@pytest.fixture
def three(world, sloth):
    """Three control-plane nodes and two workers."""
    world.write(control=3)
    assert sloth("up").exit_code == 0
    return world


@pytest.fixture
def dialled(world, monkeypatch):
    """The nodes to which connections were tried. As in `UnreachableNodes`, a login that waits once is not dialled again."""
    names, failed, real = [], [], world.open

    def dial(login):
        if not (login.waits_once and login in failed):
            names.append(login.node)
        if login.node in world.refused:
            failed.append(login)
        return real(login)

    monkeypatch.setattr(world, "open", dial)
    return names


def assert_catches_up(world, envelope):
    world.refused.clear()
    code, document = envelope("up", "--yes")
    assert code == 0, document
    assert "silent" not in document["data"]
    assert envelope("up")[1]["data"]["changed"] == []
    for name in world.living():
        assert peers(world, name) == world.living().keys() - {name}


@pytest.mark.parametrize("silent", ["work-1", "cp-1", "cp-3"])
@pytest.mark.parametrize("words", ["up", "up --target work-3"])
def test_a_worker_joins_beside_a_silent_node_which_is_tried_once_and_stays(three, envelope, dialled, silent, words):
    machines = three.snapshot()["machines"]
    three.refused.add(silent)
    three.write(control=3, workers=3)
    code, document = envelope(*words.split())
    assert (code, document["ok"]) == (13, False)
    assert [(error["code"], error["where"], error["hint"]) for error in document["errors"]] == [
        ("connect/unreachable", silent, "sloth up")
    ]
    assert dialled.count(silent) == 1
    record = three.state.load()
    assert record.node("work-3").joined
    assert record.document["spec"]["pools"][1]["count"] == 3
    assert silent in peers(three, "work-3")
    assert machines.items() <= three.snapshot()["machines"].items()
    if silent != "cp-1":  # only the toy's founder reports which nodes are Ready
        assert envelope("plan")[1]["data"]["steps"] == []
    assert_catches_up(three, envelope)


def test_the_verbose_text_has_the_result_and_then_the_silent_node(three, sloth):
    three.refused.add("work-1")
    done = sloth("up", "--verbose")
    assert "4 of 5 nodes Ready" in done.stdout
    assert "work-1 does not respond; it was left as it is" in done.stderr
    assert "sloth nodes remove work-1" in done.stderr


@pytest.mark.parametrize("verb", ["plan", "up"])
def test_the_summary_for_a_pipeline_names_it(three, sloth, verb):
    three.refused.add("work-1")
    assert sloth(verb, "--summary", "page.md").exit_code == 13
    page = (three.directory / "page.md").read_text()
    assert "❌" in page
    assert "does not respond" in page


def test_a_saved_plan_is_applied_without_the_silent_node_and_is_outdated_by_its_return(three, envelope):
    three.refused.add("work-1")
    three.write(control=3, workers=3)
    assert envelope("plan", "--out", "saved.plan")[0] == 13
    three.refused.clear()
    assert envelope("up", "saved.plan")[1]["errors"][0]["code"] == "plan/moved"
    three.refused.add("work-1")
    assert envelope("up", "saved.plan")[0] == 13
    assert three.state.load().node("work-3").joined


def test_without_quorum_no_node_is_changed(three, envelope):
    three.refused |= {"cp-2", "cp-3"}
    three.write(control=3, workers=3)
    before = dict(three.host("cp-1").files)
    code, document = envelope("up")
    assert (code, document["kind"]) == (13, "Error")
    assert "etcd has no quorum" in document["errors"][0]["detail"]
    assert document["errors"][0]["hint"] == "sloth recover"
    assert three.host("cp-1").files == before


@pytest.mark.parametrize(
    ("error", "is_silent"),
    [
        (ConnectError("connect/refused", "refused", hint="-"), True),
        (ConnectError("connect/no-banner", "hangs", hint="-"), True),
        (StepError("step/overdue", "hangs", hint="-"), True),
        (ConnectError("connect/host-key-mismatch", "another key", hint="-"), False),
        (ConnectError("connect/auth-refused", "no login", hint="-"), False),
    ],
)
def test_a_host_that_answers_wrongly_is_not_silent(world, envelope, monkeypatch, error, is_silent):
    envelope("up")
    real = world.open

    def fail(login):
        if login.node == "work-1":
            raise error
        return real(login)

    monkeypatch.setattr(world, "open", fail)
    world.write(workers=3)
    code, document = envelope("up")
    assert (code, document["errors"][0]["code"]) == (error.exit, error.code)
    assert world.state.load().node("work-3").joined == is_silent


@pytest.mark.parametrize("is_founded", [True, False])
def test_a_new_worker_that_does_not_answer_stops_no_other(world, envelope, is_founded):
    if is_founded:
        envelope("up")
    world.write(workers=4)
    world.refused.add("work-3")
    code, document = envelope("up")
    assert (code, waiting(document)) == (13, {"work-3": ["its join"]})
    assert world.state.load().node("work-4").joined
    assert_catches_up(world, envelope)


def test_a_new_cluster_needs_its_whole_control_plane(world, envelope):
    world.write(control=3)
    world.refused.add("cp-2")
    assert envelope("up")[0] == 13
    assert not world.state.load().founded
    world.write(control=2)
    assert envelope("up", "--yes")[1]["errors"][0]["code"] == "config/control-plane-count"


def test_new_control_plane_nodes_wait_for_a_silent_one(three, envelope):
    three.refused.add("cp-2")
    three.write(control=5, workers=3)
    assert waiting(envelope("up")[1]) == {"cp-2": ["the join of cp-4", "the join of cp-5"]}
    record = three.state.load()
    assert [record.node(name).joined for name in ("cp-4", "cp-5", "work-3")] == [False, False, True]
    assert_catches_up(three, envelope)
    assert three.state.load().node("cp-5").joined


class Reconfigurable(toy.Toy):
    """Its control plane lacks a setting until it restarts."""

    def __init__(self):
        self.restarted = set()

    def settings_applied(self, facts, cluster):
        return bool(self.restarted)

    def apply_settings(self, node, cluster):
        self.restarted.add(node.name)
        yield Do(title="restart", run="toy restart")


@pytest.mark.parametrize(("silent", "waits"), [("cp-3", True), ("work-1", False)])
def test_no_control_plane_restarts_while_another_is_silent(three, envelope, monkeypatch, silent, waits):
    distribution = Reconfigurable()
    monkeypatch.setattr(registry, "distribution", lambda name: distribution)
    three.refused.add(silent)
    named = waiting(envelope("up")[1])[silent]
    assert ("the restart of the control plane with new settings" in named) == waits
    assert bool(distribution.restarted) != waits


def test_a_change_that_would_cut_the_silent_node_off_is_refused(three, envelope):
    three.refused.add("work-1")
    before = dict(three.host("cp-1").files)
    add_to_spec(three, "mesh: {port: 51999}")
    code, document = envelope("up")
    assert code == 13
    assert "spec.mesh.port cannot change now" in document["errors"][0]["detail"]
    assert three.host("cp-1").files == before
    three.write(control=3)
    assert envelope("up")[1]["kind"] == "Up"


def test_a_node_that_falls_silent_in_mid_run_ends_the_same_way(three, envelope, monkeypatch):
    host = three.host("work-1")
    real = host.run

    def run(steps):
        if steps[0].title != "inspect the node":
            three.refused.add("work-1")
            raise ConnectError("connect/lost", "work-1: connection lost", where="work-1", hint="-")
        return real(steps)

    real_open = three.open

    def open_(login):
        if login.node in three.refused:
            raise ConnectError("connect/unreachable", "work-1 does not respond", where=login.node, hint="-")
        return real_open(login)

    three.write(control=3, workers=3)
    with monkeypatch.context() as patch:
        patch.setattr(host, "run", run)
        patch.setattr(three, "open", open_)
        code, document = envelope("up")
    assert (code, list(waiting(document))) == (13, ["work-1"])
    assert "work-3" in document["data"]["changed"]
    assert_catches_up(three, envelope)


@pytest.mark.parametrize("words", ["plan", "up", "up --target work-3"])
def test_a_machine_that_only_the_user_can_start_is_silent(three, envelope, dialled, monkeypatch, words):
    machines = three.machines
    survey, apply = machines.survey, machines.apply

    def survey_with_hints():
        return [machine if machine.running else replace(machine, start_hint="cloud start") for machine in survey()]

    def apply_without_starting(wanted):
        apply([request for request in wanted if not request.may_stay_off])
        found = {machine.name: machine for machine in survey_with_hints()}
        return [found[request.name] for request in wanted]

    monkeypatch.setattr(machines, "survey", survey_with_hints)
    monkeypatch.setattr(machines, "apply", apply_without_starting)
    machines.stop("work-1")
    three.write(control=3, workers=3)
    code, document = envelope(*words.split())
    assert (code, list(waiting(document))) == (12, ["work-1"])
    assert [(error["code"], error["hint"]) for error in document["errors"]] == [("cloud/switched-off", "cloud start")]
    assert "work-1" not in dialled
    assert three.state.load().node("work-3").joined == (words != "plan")


@pytest.mark.parametrize("words", ["nodes add work", "nodes remove work-2 --yes", "nodes replace work-2 --yes"])
def test_other_nodes_come_and_go_beside_a_silent_one(three, envelope, dialled, words):
    machine = three.snapshot()["machines"]["work-1"]
    three.refused.add("work-1")
    code, document = envelope(*words.split())
    assert (code, list(waiting(document))) == (13, ["work-1"])
    assert "work-2" in document["data"]["changed"]
    assert dialled.count("work-1") == 1
    assert three.snapshot()["machines"]["work-1"] == machine
    assert_catches_up(three, envelope)


def test_a_silent_node_that_leaves_the_spec_is_not_named_afterwards(three, envelope):
    three.refused.add("work-1")
    three.spec.write_text(three.spec.read_text().replace("name: work,", "name: next,"))
    code, document = envelope("up", "--yes")
    assert code == 0, document["errors"]
    assert "work-1" not in three.living()


@pytest.mark.parametrize("node", ["work-1", "cp-2"])
def test_the_replacement_of_a_dead_node_shows_no_failure(three, sloth, monkeypatch, node):
    three.refused.add(node)
    delete = three.machines.delete
    monkeypatch.setattr(three.machines, "delete", lambda names: three.refused.clear() or delete(names))
    done = sloth("nodes", "replace", node, "--yes")
    assert done.exit_code == 0 and "✗" not in done.output, done.output


def test_a_dead_control_plane_node_is_retired_before_its_spare_arrives(three, sloth, envelope):
    three.refused.add("cp-2")
    done = sloth("nodes", "remove", "cp-2", "--yes")
    assert done.exit_code == 0, done.output
    assert "accepted until a spare comes" in done.stderr and "✗" not in done.output
    assert [lease.name for lease in three.state.load().leases if lease.pool == "cp"] == ["cp-1", "cp-3"]
    assert envelope("status", "--cluster", "demo")[1]["kind"] != "Error"
    assert "accepted until a spare comes" in sloth("up").stderr
    three.refused.clear()
    done = sloth("nodes", "add", "cp")
    assert done.exit_code == 0, done.output
    assert three.state.load().node("cp-2").joined


@pytest.mark.parametrize(("before", "after"), [(0, 2), (1, 2), (3, 4), (5, 2)])
def test_no_other_way_leads_to_an_even_control_plane(world, envelope, before, after):
    if before:
        world.write(control=before, workers=1)
        envelope("up")
    world.write(control=after, workers=1)
    assert "config/control-plane-count" in json.dumps(envelope("up", "--yes")[1]["errors"])


def test_every_run_names_the_node_that_still_lets_a_revoked_client_in(world, envelope, monkeypatch):
    monkeypatch.setattr(toy, "HANDLERS", [*toy.HANDLERS, (r".*guests.*", lambda *_: None)])
    world.write(control=3)
    add_to_spec(world, CLIENT)
    assert envelope("up")[0] == 0
    world.refused |= {"cp-3", "work-1"}
    world.write(control=3)
    for _ in range(2):
        assert waiting(envelope("up")[1]) == {"cp-3": ["shutting out client laptop, which it still lets in"], "work-1": []}
    world.refused.clear()
    assert envelope("up")[0] == 0
    assert not world.state.load().node("cp-3").revoked_guests

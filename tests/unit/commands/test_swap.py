"""New nodes are Ready before old ones are drained: whole commands on toy machines."""

import re

import pytest

from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import ConfigError, ManyErrors, SlothError
from sloth.operations.nodes.action_add_remove import replace_nodes
from tests.unit.commands.world import World

COVERS = (
    "sloth/phases/nodes/keep_until_replaced.py",
    "sloth/phases/nodes/await_replacements.py",
    "sloth/phases/machines/remove_first_advice.py",
    "sloth/phases/nodes/remove.py",
    "sloth/phases/connect_to_leaving_nodes.py",
    "sloth/cluster/change",
    "sloth/cluster/remove_first_phases.py",
)

RENAME = ("name: work,", "name: big,")
SHIFT = ("count: 2}", "count: 1}\n    - {name: big, role: worker, provider: local, count: 1}")
CONTROL = ("count: 3}", "count: 2}\n    - {name: new, role: control-plane, provider: local, count: 1}")


class CutError(Exception):
    """Ends a run like a kill: no phase handles it."""


@pytest.fixture
def begin(tmp_path, monkeypatch):
    def begin(edit=None, **sizes):
        def tick(what):
            world.steps.append(what)
            world.on_step(what)

        world = World(tmp_path, tick, **sizes).install(monkeypatch)
        world.steps, world.on_step = [], lambda _: None
        bring_up(world.options, yes=True)
        world.before = world.spec.read_text()
        if edit:
            world.spec.write_text(world.before.replace(*edit))
        world.steps.clear()
        return world

    return begin


def find(world, pattern):
    return [number for number, step in enumerate(world.steps) if re.search(pattern, step)]


def machines(world):
    return {machine.name: machine.id for machine in world.machines.survey()}


def peers(world, name):
    host = world.host(name)
    return {path.rpartition("/")[2].removesuffix(".conf") for path in host.files if path.startswith(f"{host.mesh.peers}/")}


def require_settled(world, names):
    assert set(machines(world)) == set(world.host("cp-1").members()) == set(names)
    assert all(peers(world, name) == set(names) - {name} for name in names)
    assert not any(node.successors or node.leaving for node in world.state.load().nodes.values())
    assert bring_up(world.options, yes=True).data["changed"] == []


@pytest.mark.parametrize(
    ("edit", "control", "old", "after"),
    [
        (RENAME, 1, "work-1 work-2", "cp-1 big-1 big-2"),
        (SHIFT, 1, "work-2", "cp-1 work-1 big-1"),
        (CONTROL, 3, "cp-3", "cp-1 cp-2 new-1 work-1 work-2"),
    ],
    ids=["renamed", "shifted", "control-plane"],
)
def test_old_nodes_serve_and_know_the_new_ones_until_those_are_ready(begin, edit, control, old, after):
    world, everybody, seen = begin(edit, control=control), {*old.split(), *after.split()}, {}

    def look(step):
        if step.endswith("all nodes Ready") and not seen:
            seen.update({name: peers(world, name) for name in everybody})

    world.on_step = look
    plan = show_plan(world.options).data
    assert sorted(plan["later"]) == old.split()
    assert find(world, "^(made|deleted) ") == []
    assert bring_up(world.options, yes=True).data["nodes"] == [lease["node"] for lease in plan["leases"]]
    assert seen == {name: everybody - {name} for name in everybody}
    assert max(find(world, ": join$")) < min(find(world, "all nodes Ready")) < min(find(world, "PATCH|patch|evict|^deleted"))
    assert find(world, f"^({'|'.join(old.split())}): install runtime") == []
    require_settled(world, after.split())


def test_all_leaving_nodes_are_cordoned_before_the_first_pod_moves(begin):
    world, cordoned = begin(RENAME), []
    server = world.host("cp-1")
    server.facts["pods"] = [["shop", "web", "work-2", "web", "ReplicaSet/web"]]
    world.on_step = lambda step: "evict pod" in step and cordoned.extend(world.cordoned(server, f"work-{n}")[0] for n in (1, 2))
    bring_up(world.options, yes=True)
    assert cordoned == [True, True]


def fail_joins(world):
    def fail(step):
        if step.startswith("big-") and step.endswith("install runtime"):
            raise ConfigError("test/failed", "it does not join", hint="sloth up")

    world.on_step = fail
    with pytest.raises((SlothError, ManyErrors)):
        bring_up(world.options, yes=True)
    world.on_step = lambda _: None


def test_after_a_failed_join_undoing_the_edit_keeps_the_old_nodes(begin):
    world = begin(RENAME)
    old = machines(world)
    fail_joins(world)
    assert find(world, "PATCH|patch|evict|^deleted") == []
    world.spec.write_text(world.before)
    bring_up(world.options, yes=True)
    assert machines(world) == old
    require_settled(world, old)


def test_old_nodes_stay_while_a_new_one_is_silent(begin):
    world = begin(RENAME)
    world.refused.add("big-2")
    assert bring_up(world.options, yes=True).exit
    assert find(world, "PATCH|patch|evict|^deleted") == []
    world.refused.clear()
    bring_up(world.options, yes=True)
    require_settled(world, ["cp-1", "big-1", "big-2"])


@pytest.mark.parametrize(
    "moment", ["made big-1", "big-1: join", "all nodes Ready", "evict work-2", "deleted work-2", "deleted work-1"]
)
def test_a_run_that_is_cut_off_goes_on_in_the_same_order(begin, moment):
    world = begin(RENAME)

    def cut(step):
        if step.endswith(moment):
            world.on_step = lambda _: None
            raise CutError

    world.on_step = cut
    with pytest.raises(CutError):
        bring_up(world.options, yes=True)
    if moment in ("made big-1", "big-1: join", "all nodes Ready"):
        world.steps.clear()
    bring_up(world.options, yes=True)
    assert min(find(world, "all nodes Ready")) < min(find(world, "evict|^deleted"))
    require_settled(world, ["cp-1", "big-1", "big-2"])


@pytest.mark.parametrize(("edit", "silent", "is_first"), [(CONTROL, "cp-3", True), (RENAME, "work-2", False)])
def test_of_silent_old_nodes_only_an_etcd_member_leaves_first(begin, edit, silent, is_first):
    world = begin(edit, control=3)
    world.refused.add(silent)
    assert not bring_up(world.options, yes=True).exit
    assert (min(find(world, f"^deleted {silent}")) < min(find(world, ": join$"))) == is_first


def test_without_room_for_both_the_plan_refuses_and_its_hint_works(begin):
    world = begin()
    world.spec.write_text(world.before.replace(*RENAME).replace("  pools:", "  network: {pods: 10.42.0.0/22}\n  pools:"))
    for command in (lambda: show_plan(world.options), lambda: bring_up(world.options, yes=True)):
        with pytest.raises(ConfigError) as caught:
            command()
        assert (caught.value.code, caught.value.hint) == ("plan/addresses-exhausted", "sloth up --remove-first")
    assert world.steps == []
    bring_up(world.options, yes=True, remove_first=True)
    assert max(find(world, "^deleted")) < min(find(world, "^made"))
    require_settled(world, ["cp-1", "big-1", "big-2"])


def test_nodes_that_keep_their_names_are_replaced_one_after_the_other(begin):
    world = begin()
    replace_nodes(world.options, ["work-1", "work-2"], yes=True)
    order = [world.steps[number] for number in find(world, "^deleted|: join$")]
    assert order == ["deleted work-1", "work-1: join", "deleted work-2", "work-2: join"]


def test_with_new_names_a_replacement_adds_first(begin):
    world = begin()
    replace_nodes(world.options, ["work-1", "work-2"], yes=True, order="add-first")
    assert max(find(world, ": join$")) < min(find(world, "PATCH|patch|evict|^deleted"))
    require_settled(world, ["cp-1", "work-3", "work-4"])


def test_the_next_node_is_not_replaced_while_the_last_is_not_back(begin):
    world = begin()
    world.on_step = lambda step: step == "made work-1" and world.refused.add("work-1")
    with pytest.raises(SlothError):
        replace_nodes(world.options, ["work-1", "work-2"], yes=True)
    assert find(world, "work-2.*(PATCH|patch)|(PATCH|patch|evict|deleted).*work-2") == []

"""Every command in every situation of a degraded cluster.

A command does its work on the nodes that answer, or refuses before any change with a hint that works. It waits for a silent node
once. When the node is back, one `up` gives the cluster of a twin whose nodes were never away.
"""

import json
from dataclasses import dataclass, replace

import pytest
import typer.main

from sloth.cli.main import app
from sloth.state.backends import open_state_store
from tests.cli.test_unfinished import list_commands, split
from tests.degraded_cluster.rows import READING, ROWS, WITHOUT_ROW

COVERS = (
    "sloth/phases/unreachable.py",
    "sloth/phases/require_all_nodes.py",
    "sloth/phases/nodes/apply_missed_changes.py",
    "sloth/phases/discovery.py",
    "sloth/phases/find_control_plane_node.py",
    "sloth/runtime/skipped_nodes.py",
    "sloth/runtime/warn_about_stopped_nodes.py",
    "sloth/runtime/destructive_command_dry_run.py",
    "sloth/runtime/dry_run_until_first_change.py",
)

# Situation -> the node that is away, and how it comes about.
SITUATIONS = {
    "worker off": ("work-1", lambda world: world.off.add("work-1")),
    "worker stopped": ("work-1", lambda world: world.machines.stop("work-1")),  # its provider knows it
    "control plane off": ("cp-1", lambda world: world.off.add("cp-1")),
    "worker hangs": ("work-1", lambda world: world.hanging.add("work-1")),
    "only nodes reach it": ("", lambda world: world.hidden.add("work-2")),
    "operator moved": ("", lambda world: setattr(world.machines, "operator", "203.0.113.8/32")),
}
CELLS = [pytest.param(row, situation, id=f"{row.line} | {situation}") for row in ROWS for situation in SITUATIONS]


@dataclass(frozen=True)
class Answer:
    """What a command has said."""

    exit: int
    kind: str  # of its result; "Error" if it has none
    errors: list
    text: str


@dataclass(frozen=True)
class Twin:
    """A command on a good day."""

    answer: Answer
    after_command: dict
    after_up: dict


def type_in(world, line):
    if line.startswith(("kube ", "ssh ")):  # they print what kubectl and ssh would
        done = world.sloth(line)
        hints = [{"hint": text.removeprefix("next: ")} for text in done.output.splitlines() if text.startswith("next: ")]
        return Answer(done.exit_code, "Error" if done.exit_code else "Output", hints, done.output)
    done = world.sloth(f"{line} --output json")
    document = json.loads(done.stdout)
    return Answer(done.exit_code, document["kind"], document["errors"], f"{document['errors']}\n{done.output}")


def prepare(world, row):
    if row.before:
        world.must(row.before)
    row.arrange(world)
    row.damage(world)
    old, new = row.edit
    world.edit(old, new.replace("BACKUPS", str(world.directory / "data/backups/shop")))


def catch_up(world, row):
    row.tidy(world)
    if world.living():  # after `down`, `up` would create another cluster
        world.must("up --yes")
    if row.then:
        world.must(row.then)


@pytest.fixture(scope="session")
def twin_of(copy_world):
    twins = {}

    def find(row):
        if row.line not in twins:
            with copy_world() as world:
                prepare(world, row)
                answer, after_command = type_in(world, row.line), world.picture()
                assert answer.kind != "Error", answer.text
                assert answer.exit == 0 or row in READING, answer.text
                if row not in READING:
                    catch_up(world, row)
                twins[row.line] = Twin(answer, after_command, world.picture())
        return twins[row.line]

    return find


def everything(world):
    """Return all that a command which changes nothing leaves as it is."""
    record = replace(world.state.load(), revision=0, runs=(), history=None)
    files = {name: dict(host.files) for name, host in world.living().items()}
    return {**world.picture(), "record": record, "files": files, "spec": world.spec.read_text()}


def without(picture, away):
    """Leave out the node that is away, and what others have of it."""
    if not away:
        return picture
    aside = (f"{away}: ", "members")
    return {
        key: [each for each in value if each != away] if isinstance(value, list) else value
        for key, value in picture.items()
        if not key.startswith(aside) and not key.endswith("peer files")
    }


def check_hint(world, answer, away):
    """Type it. It ends well, or tells about the node that is away."""
    hint = answer.errors[0]["hint"]
    assert hint.startswith("sloth "), answer.text
    typed = world.sloth(hint.removeprefix("sloth "))
    is_report = away and away in typed.output and typed.exit_code not in (1, 2)
    assert typed.exit_code == 0 or is_report, typed.output
    assert typed.exit_code == 0 or answer.errors[0]["code"] not in typed.output, "the hint leads to the same refusal"


def test_every_command_has_a_row_or_a_reason():
    lines = [row.line for row in ROWS]
    excused = split(",".join(WITHOUT_ROW.values()))
    commands = list(list_commands(typer.main.get_command(app)))
    with_row = [name for name in commands if any(f"{line} ".startswith(f"{name} ") for line in lines)]
    assert sorted([*with_row, *excused]) == sorted(commands)


@pytest.mark.parametrize(("row", "situation"), CELLS)
def test_cell(copy_world, twin_of, row, situation):
    twin = twin_of(row)
    away, begin = SITUATIONS[situation]
    with copy_world() as world:
        prepare(world, row)
        begin(world)
        before = everything(world)
        answer = type_in(world, row.line)
        assert max(world.waits.values(), default=0) <= 1 or not away, f"it has waited more than once: {dict(world.waits)}"

        if situation in row.refuses:
            assert answer.errors and answer.errors[0]["code"] == row.refuses[situation], answer.text
            assert answer.exit and away in answer.text
            assert everything(world) == before
            check_hint(world, answer, away)
        elif row in READING:
            assert everything(world) == before
            check_reading(world, row, situation, answer, twin)
        else:
            check_changing(world, row, away, answer, twin)


@pytest.mark.parametrize("row", ROWS, ids=lambda row: f"{row.line} | another computer has changed the cluster")
def test_cell_with_an_old_copy(copy_world, twin_of, row):
    twin = twin_of(row)
    with copy_world() as world:
        prepare(world, row)
        world.must(f"certs rotate --yes --encryption-key --cluster shop {world.copy_home()}")
        newer = open_state_store("", world.directory / "other", "shop").load()
        before, known_at_change = everything(world), []
        world._tick = lambda what: what == "saved" or known_at_change or note_change(world, before, known_at_change)
        answer = type_in(world, row.line)
        assert (answer.exit, answer.kind) == (twin.answer.exit, twin.answer.kind), answer.text
        assert all(record.history.includes(newer.history.last, newer.history.saves) for record in known_at_change)
        assert "caught up with `sloth certs" in answer.text or not known_at_change
        assert world.picture() == twin.after_command


def note_change(world, before, records):
    """Keep the record with which the first machine or file was changed."""
    if {name: host.files for name, host in world.living().items()} != before["files"]:
        records.append(world.state.load())


def check_reading(world, row, situation, answer, twin):
    if situation == "operator moved" and answer.kind == "Error":  # one that only reads opens no firewall
        check_hint(world, answer, "")
        answer = type_in(world, row.line)
    assert answer.kind == twin.answer.kind, answer.text
    away, _ = SITUATIONS[situation]
    if away in twin.answer.text:
        assert away in answer.text, "it leaves the node out without a word"
    if situation == "only nodes reach it":
        assert (answer.exit, world.waits.total()) == (twin.answer.exit, 0), answer.text


def check_changing(world, row, away, answer, twin):
    now = world.picture()
    assert answer.kind == twin.answer.kind or (away and answer.errors[0]["code"] == row.ends_with), answer.text
    assert without(now, away) == without(twin.after_command, away)
    running = {f"{away}: running": True} if f"{away}: running" in now else {}
    if now | running != twin.after_command | running:
        assert answer.exit and away in answer.text, f"it does not say that {away} waits: {answer.text}"
    if not away:
        assert answer.exit == 0, answer.text
        return
    world.bring_back()
    catch_up(world, row)
    assert world.picture() == twin.after_up

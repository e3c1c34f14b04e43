"""A command that is killed, and then repeated or followed by `up`, creates and deletes the machines of an unbroken run."""

import os
import random
import re

import pytest

from tests.degraded_cluster.rows import CHANGING, MORE_WORKERS, Row
from tests.degraded_cluster.test_table import prepare

COVERS = ("sloth/cluster/change",)

pytestmark = [pytest.mark.filterwarnings("ignore:This process:DeprecationWarning"), pytest.mark.no_cover]
IS_LONG = bool(os.environ.get("SLOTH_ALL_MOMENTS"))
MOMENT = re.compile(r"saved|(made|deleted) .*|.*: (evict.*|join)")
RENAMED = ("name: work,", "name: big,")
OF_NODES = [
    Row("up --yes", RENAMED),
    Row("up --yes --remove-first", RENAMED),
    Row("up --yes --replace work-1", MORE_WORKERS),
    Row("nodes add work --count 2 --yes"),
    Row("nodes remove work-1 --yes"),
    Row("nodes replace work-1 cp-1 --yes"),
    Row("nodes replace work-1 --add-first --yes"),
    Row("recover --yes --replace work-1", damage=lambda world: world.dead.add(world.machines._machine("work-1").id)),
]
OTHERS = [row for row in CHANGING if not row.line.startswith(("nodes add", "nodes remove", "nodes replace"))]
CASES = [(row, way) for row in OF_NODES for way in (row.line, "up --yes")] + [(row, row.line) for row in OTHERS if IS_LONG]


def watch(world):
    """Return the file that lists the moments of all runs from now on, also of killed ones."""
    log, tick = world.directory / "moments", world.tick
    log.touch()

    def note(what):
        if MOMENT.fullmatch(what):
            with log.open("a") as file:
                print(what, file=file)
        tick(what)

    world.tick = world.machines._after = note
    return log


def list_machines(log):
    return sorted(line for line in log.read_text().splitlines() if line.startswith(("made", "deleted")))


def choose_moments(moments, seed):
    """The last save ends the command: after it, the same words ask for something new."""
    saves = [number for number, what in enumerate(moments, 1) if what == "saved"]
    numbers = range(1, max(saves, default=0))
    return numbers if IS_LONG else [random.Random(seed).choice(numbers)]


@pytest.fixture(scope="module")
def unbroken(copy_world):
    runs = {}

    def run(row):
        if (row.line, row.edit) not in runs:
            with copy_world() as twin:
                prepare(twin, row)
                log = watch(twin)
                twin.must(row.line)
                runs[row.line, row.edit] = log.read_text().splitlines(), list_machines(log), twin.spec.read_text()
        return runs[row.line, row.edit]

    return run


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    ("row", "way"), list({f"{row}{way}": (row, way) for row, way in CASES}.values()), ids=lambda x: getattr(x, "line", x)
)
def test_killed_run_ends_with_the_same_machines(copy_world, unbroken, row, way):
    moments, machines, spec = unbroken(row)
    for number in choose_moments(moments, row.line + way):
        with copy_world() as world:
            prepare(world, row)
            log = watch(world)
            assert world.kill(row.line, lambda _, log=log, number=number: len(log.read_text().splitlines()) >= number)
            world.must(way)
            where = f"killed after {moments[number - 1]} ({number})"
            assert list_machines(log) == machines, where
            if row in OF_NODES:
                record = world.state.load()
                assert (record.goal, world.spec.read_text()) == (None, spec), where
                assert all(node.joined and not node.leaving for node in record.nodes.values()), where

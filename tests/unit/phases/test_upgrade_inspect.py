"""How many nodes of a pool may be taken at once: as its spec says, less those that are away already."""

from dataclasses import replace

from sloth.model.node_inspection_facts import Facts
from sloth.operations.upgrade.phase_inspect import INSPECTION_FACT, read_inspection
from sloth.phases.nodes.rolling.build_preflight_findings import get_severity_label
from sloth.phases.nodes.rolling.preflight_checks import check_pool_limits, map_pool_limits
from tests.unit.phases.orders import cluster

COVERS = ("sloth/phases/nodes/rolling/preflight_checks.py", "sloth/operations/upgrade/phase_inspect.py")


def seen(*, share="2", **nodes):
    """Workers with these states: Ready, cordoned, held by an upgrade."""
    names = ["cp-1", *(f"work-{n}" for n in range(1, 6))]
    lines = [f"{name}\tv1.35.4\t{nodes.get(name.replace('-', '_'), 'True')}" for name in names]
    lines = [line if line.count("\t") == 4 else f"{line}\t\t" for line in lines]
    text = "\n".join(["= nodes", *lines, "= servers", "= budgets", "= workloads", "= snapshot", "= apis", "read"])
    of = cluster(*names)
    spec = replace(of.spec, pools=tuple(replace(pool, max_unavailable=share) for pool in of.spec.pools))
    inspected = replace(of, spec=spec, facts={"cp-1": Facts(values={INSPECTION_FACT: text})})
    return inspected, read_inspection(inspected)


def test_nodes_that_are_away_take_room():
    of = seen(work_1="False", work_2="True\ttrue\t", work_3="False\ttrue\tupgrade")
    pool = map_pool_limits(*of)["work-4"]
    assert (pool.limit, pool.away, pool.room) == (2, ("work-1", "work-2"), 1), "the upgrade's own are not away"
    assert "cp-1" not in map_pool_limits(*of), "control planes come one by one anyway"


def test_a_pool_that_is_full_is_told_of():
    (found,) = check_pool_limits(*seen(work_1="False", work_2="True\ttrue\t"))
    assert (get_severity_label(found), found.code) == ("warns", "disruption")
    assert (
        found.summary == "pool work allows 2 unavailable nodes at once, but work-1, work-2 are already: upgrading one at a time"
    )
    assert check_pool_limits(*seen(work_1="False")) == []
    assert check_pool_limits(*seen()) == []

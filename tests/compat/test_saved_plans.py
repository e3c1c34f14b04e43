"""A plan file of a release is refused, and can be replaced by a new plan."""

import json
import shlex
from pathlib import Path

from sloth.engine.build_and_serialize_plan import parse_plan, serialize_plan

COVERS = ("sloth/cluster/plan_file.py", "sloth/engine/build_and_serialize_plan.py")

OLD = Path("up.plan")


def test_plan_is_refused_and_its_hint_saves_one_that_is_applied(free, sloth):
    revision = free.state.load().revision
    [error] = json.loads(sloth("up", str(OLD), "--output", "json").stdout)["errors"]
    assert error["code"] == "plan/other-build"
    assert f"saved by: {json.loads(OLD.read_bytes())['sloth']}," in error["detail"]
    assert free.state.load().revision == revision
    assert sloth(*shlex.split(error["hint"])[1:]).exit == 0
    assert sloth("up", str(OLD)).exit == 0
    assert "work-2" in [lease.name for lease in free.state.load().leases]


def test_typed_plan_loses_nothing_of_a_stored_one(release):
    """The web UI stores the same JSON with each run, and shows the runs of earlier releases."""
    saved = json.loads((release / "stored" / OLD).read_bytes())["plan"]
    written = serialize_plan(parse_plan(saved))
    assert {key: written[key] for key in saved} == saved

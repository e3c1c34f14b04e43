"""Edits of a spec by paths, and their price."""

import pytest

from sloth.config.load import load
from sloth.config.set_spec_values_by_path import edit_values
from sloth.errors import ConfigError
from sloth.fleet.plans.describe_price_change import describe_price_change
from sloth.model.cost_estimate import Bill, BillItem
from sloth.model.up_plan import UpPlan

COVERS = ("sloth/config/set_spec_values_by_path.py", "sloth/fleet/plans/describe_price_change.py")

SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: demo}
spec:
  pools:
    - {name: cp, role: control-plane, provider: local}
    - name: work  # ours
      role: worker
      provider: local
      count: 2  # enough
"""


@pytest.fixture
def spec(tmp_path):
    (tmp_path / "sloth.yaml").write_text(SPEC)
    return tmp_path / "sloth.yaml"


def test_values_are_replaced_or_added(spec):
    edit = edit_values(load([spec]), {"pools.work.count": 3, "pools.cp.count": 3, "pools.work.labels.disk": "ssd"})
    assert [(each.count, dict(each.labels)) for each in edit.loaded.spec.pools] == [(3, {}), (3, {"disk": "ssd"})]
    assert b"count: 3  # enough" in edit.texts[str(spec)] and spec.read_text() == SPEC


def test_value_is_edited_in_the_overlay_that_sets_it(spec):
    (overlay := spec.with_name("big.yaml")).write_text("spec:\n  pools:\n    - {name: work, count: 5}\n")
    assert edit_values(load([spec, overlay]), {"pools.work.count": 6}).texts == {
        str(overlay): overlay.read_bytes().replace(b"5", b"6")
    }


@pytest.mark.parametrize("values", [{"pools.wrok.count": 3}, {"pools.work.count": "many"}, {"pools.work.count.x": 1}])
def test_wrong_edit_is_refused(spec, values):
    with pytest.raises(ConfigError):
        edit_values(load([spec]), values)


def test_price_is_a_difference_or_unknown():
    unknown = BillItem(name="work-2", provider="hcloud")
    old, new = (BillItem(name="work-1", provider="hcloud", price=price, currency="EUR") for price in (5.0, 8.0))

    def describe(before, after):
        return describe_price_change(UpPlan(cluster="demo", bill=Bill(before=before, after=after)))

    assert describe([unknown], [unknown, new]) == "+8.00 EUR a month"
    assert describe([old], []) == "-5.00 EUR a month"
    assert describe([old], [new]) == "+3.00 EUR a month"
    assert describe([unknown], [new]) == ""

"""A change of a pool that its machines do not follow is named."""

import pytest

from sloth.phases.machines.outdated_machines import list_differing_pool_fields

COVERS = ("sloth/phases/machines/outdated_machines.py",)

POOL = {"size": ["large", "small"], "volumes": ({"name": "data", "size": "10Gi"},)}
PLACED = {"size": "small", "public": True, "spot": False, "volumes": [{"name": "data", "size": "10Gi"}]}


@pytest.mark.parametrize(
    "change", [{}, {"size": "large"}, {"public": False}, {"spot": True}, {"volumes": [{"name": "logs", "size": "10Gi"}]}]
)
def test_exactly_the_changed_field_is_named(change):
    assert list_differing_pool_fields(PLACED, POOL | change) == list(change)
    assert list_differing_pool_fields({}, POOL | change) == []

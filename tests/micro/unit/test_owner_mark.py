"""Which deployed apps believe the gateway's headers about their caller."""

from types import SimpleNamespace

import pytest

from sloth.micro.route_types_and_checks import OWNS_VARIABLE, Route
from sloth.operations.micro.deployment.network_policies import get_prefix_owner_variable
from tests.micro.unit.test_own_broker import create_release


@pytest.mark.parametrize(
    ("gateway", "settings", "is_marked"),
    [
        ("1", {"network_policy": False}, True),
        ("", {}, False),
        (None, {}, True),
        (None, {"network_policy": False}, False),
        (None, {"allow_from": ("ingress",)}, False),
    ],
)
def test_an_owner_behind_another_ingress_is_not_marked(gateway, settings, is_marked):
    release = create_release(**settings)
    release.services = [SimpleNamespace(name="pets", routes=[Route(service="pets", method="*", path="/", owns=True)])]
    mark = get_prefix_owner_variable(release, SimpleNamespace(gateway_mark=gateway), "pets")
    assert (mark, len(release.warnings)) == (({OWNS_VARIABLE: "1"}, 0) if is_marked else ({}, 1))

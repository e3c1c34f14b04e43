"""A command replaces the state's expired kubeconfig with one from a node."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from sloth.contracts.kubernetes_api_protocol import read_expiry, with_expiry

COVERS = ("sloth/runtime/connect_kubernetes_client.py", "sloth/runtime/kube_transport_for_phases.py")


@pytest.mark.parametrize(("year", "is_replaced"), [(2020, True), (2999, False)])
def test_only_an_expired_kubeconfig_is_replaced_and_nothing_is_saved(world, sloth, year, is_replaced):
    sloth("up", "--yes")
    record = world.state.load()
    world.state.save(replace(record, kubeconfig=with_expiry(record.kubeconfig, datetime(year, 1, 1, tzinfo=UTC))))
    printed = sloth("kubeconfig").stdout
    assert "kind: Config" in printed and (f"{year}-01-01" not in printed) == is_replaced
    assert read_expiry(world.state.load().kubeconfig) == f"{year}-01-01"

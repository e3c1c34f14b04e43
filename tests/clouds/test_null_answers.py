"""Null in a function's answer means the same as an empty list or map, through each cloud's real SDK."""

from dataclasses import replace
from types import SimpleNamespace

import pulumi_hcloud
import pytest

from sloth.contracts.patch_pulumi_null_results import fill_null_collections
from sloth.model.api_dns_record_types import NamePlan
from tests.clouds import fakes, specs
from tests.clouds.fakes.zones import ZONE
from tests.clouds.graph import asked
from tests.clouds.plugins import CLOUDS


@pytest.mark.parametrize("name", CLOUDS)
def test_a_new_cluster_finds_nothing_where_answers_are_null(name, monkeypatch):
    cloud = CLOUDS[name]
    for credential in cloud.credentials:
        monkeypatch.setenv(credential.variable, "shop-project-1")
    fake = fakes.find(name)()
    spec = specs.spec(cloud, replace(specs.plan(cloud, "single"), cluster="unused"))
    assert not asked(cloud, lambda: cloud.survey(spec), fake)
    if cloud.lists_names():
        plan = NamePlan(cluster="unused", host=f"unused.{ZONE}", zone=ZONE, ttl=300)
        listed = asked(cloud, lambda: list(cloud.listed(plan)), fake)
        assert not [record for record in listed if record.name in plan.names]


def test_nested_collections_are_filled_and_other_values_stay_null():
    fill_null_collections()
    terse = SimpleNamespace(invoke=lambda token, args: {"servers": [{"name": "one"}]})
    answer = asked(CLOUDS["hcloud"], pulumi_hcloud.get_servers, terse)
    (server,) = answer.servers
    assert (answer.with_statuses, server.firewall_ids, server.labels, server.status) == ([], [], {}, None)

"""Every fake account is lived in and unkind, and the plugins cope with it. No engine runs."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import replace

import pytest

from sloth.model.cloud_plugin_types import Wanted
from tests.clouds import fakes, strict
from tests.clouds.fakes import hcloud
from tests.clouds.fakes.rules import Refused
from tests.clouds.plugins import CLOUDS
from tests.managed.services import samples

FAKED = [name for name in CLOUDS if fakes.find(name)]
SERVERS = "hcloud:index/getServers:getServers"
OURS = {"withSelector": "sloth.dev/cluster=shop"}
every_cloud = pytest.mark.parametrize("name", FAKED)


def survey(name, fake, plan):
    return strict.run(fake, lambda: CLOUDS[name].survey(strict.spec_of(name, plan, **plan.options)))


def catalogue(name, fake, size):
    cloud = CLOUDS[name]
    plan = strict.plan_of(name, "single")
    wanted = Wanted(sizes=(size,), locations=(plan.location,), images=(cloud.default_image,))
    return strict.run(fake, lambda: cloud.catalogue(strict.spec_of(name, plan, **plan.options), wanted))


def single(name, **changes):
    plan = strict.plan_of(name, "single")
    return replace(plan, servers=(replace(plan.servers[0], **changes),))


def server_of(fake):
    return next(item for item in fake.items.values() if fake.rules[item.token].server)


def assert_sold_out(fake, item):
    """The request that created the item is refused once its size is sold out again."""
    fake.forget([item])
    fake.faults.sold_out.add(fake.scarce)
    text = str(fake.refuse("capacity", size=fake.scarce, location="ANYWHERE"))
    with pytest.raises(Refused, match=re.escape(text).replace("ANYWHERE", ".*")):
        fake.create(item.token, item.name, item.inputs)


@every_cloud
def test_strangers_have_only_what_the_cloud_accepts(name):
    fake = fakes.find(name)()
    assert {item.name for item in fake.strangers.values()} == {"of billing", "of shop-2", "of shop"}
    assert [wrong for item in fake.strangers.values() for wrong in fake.check(item.token, item.inputs)] == []


@pytest.mark.parametrize("name", [*FAKED, *samples.SERVICES])
def test_every_attempt_to_delete_a_strangers_resource_is_noticed(name):
    kind = fakes.find(name)
    keys = [key for key in kind().strangers if key[0] in kind.rules]
    assert keys
    for token, ident in keys:
        fake = kind()
        with suppress(Refused):
            fake.delete(token, ident)
        with pytest.raises(AssertionError, match="Delete"):
            fake.assert_strangers_unchanged()


@pytest.mark.parametrize(
    "harm",
    [
        lambda fake, item: fake.update(item.token, item.id, {**item.inputs, "labels": {"owner": "us"}}),
        lambda fake, item: fake.create(hcloud.VOLUME, "disk", {"name": "disk", "size": 10, "serverId": int(item.id)}),
        lambda fake, item: fake.forget([item]),
    ],
    ids=["updated", "built upon", "gone"],
)
def test_serving_ends_in_a_failure_if_a_stranger_was_harmed(harm):
    fake = hcloud.Fake()
    server = next(item for item in fake.strangers.values() if item.token == hcloud.SERVER)
    with pytest.raises(AssertionError, match="Server of billing"), fake.serve():
        harm(fake, server)


def test_deleted_server_is_listed_for_a_counted_while_and_then_the_list_is_null():
    fake = strict.made("hcloud", single("hcloud"))
    server = server_of(fake)
    fake.delete(server.token, server.id)
    assert fake.read(server.token, server.id) is None
    assert len(fake.invoke(SERVERS, OURS)["servers"]) == 1
    assert "servers" not in fake.invoke(SERVERS, OURS)


@every_cloud
def test_survey_survives_lists_that_lag(name):
    plan = strict.plan_of(name, "balanced")
    fake = strict.made(name, plan)
    assert fake.lags and set(fake.lags) <= set(fake.functions)
    deleted = {item.id for item in fake.items.values()}
    fake.forget(fake.items.values())
    survey(name, fake, plan)
    fake.catch_up()
    assert [found for found in survey(name, fake, plan) if found.id in deleted] == []


@every_cloud
def test_scarce_size_is_offered_and_refused(name):
    fake = fakes.find(name)()
    plan = single(name, size=fake.scarce)
    places = catalogue(name, fake, fake.scarce).sizes[fake.scarce].locations
    assert not places or plan.location in places
    fake.faults.sold_out.remove(fake.scarce)
    assert_sold_out(fake, server_of(strict.made(name, plan, fake)))


@pytest.mark.parametrize("name", samples.SERVICES)
def test_pool_of_the_scarce_size_is_refused(name):
    fake = fakes.find(name)()
    fake.faults.sold_out.remove(fake.scarce)
    samples.declare(name, fake, samples.plan(name, samples.pool(name, size=fake.scarce)))
    assert_sold_out(fake, fake.all(fake.pool_type)[0])


@every_cloud
def test_retired_image_is_not_offered_and_boots_no_new_server(name):
    fake = fakes.find(name)()
    assert fake.faults.retired
    size = CLOUDS[name].example["size"]
    image = catalogue(name, fake, size).images[CLOUDS[name].default_image]
    server = server_of(strict.made(name, single(name, image=image), fake))
    fake.faults.retired.add(image)
    assert image not in catalogue(name, fake, size).images.values()
    fake.update(server.token, server.id, server.inputs)
    fake.forget([server])
    with pytest.raises(Refused, match=f"image `{image}`"):
        fake.create(server.token, server.name, server.inputs)


def test_reads_and_lists_return_what_was_changed_by_hand():
    fake = strict.made("hcloud", single("hcloud"))
    server = server_of(fake)
    fake.edit(server, serverType="cx43", firewallIds=None)
    read = fake.read(server.token, server.id)
    for values in (read.inputs, read.outputs, fake.invoke(SERVERS, OURS)["servers"][0]):
        assert values["serverType"] == "cx43"
        assert values.get("firewallIds") is None

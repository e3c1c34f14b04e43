"""Servers through Vultr's API: paging, rate limits, lost answers and ownership."""

from __future__ import annotations

import json
from itertools import pairwise

import pytest

from sloth import registry
from sloth.pulumi.error_translation import classify_error_text
from tests.clouds import strict
from tests.clouds.fakes.vultr import INSTANCE, VPC
from tests.clouds.fakes.vultr_api import REMOVED
from tests.clouds.vultr_bed import KEY, bed  # noqa: F401  a fixture

# ruff: noqa: F811
THROTTLED = (429, '{"error":"Rate limit exceeded","status":429}')
BAD_GATEWAY = (502, "<html>Bad Gateway</html>")


def kind_of(error):
    fault = classify_error_text(str(error), registry.provider("vultr").faults)
    return fault.kind if fault else "failed"


def add_namesakes(bed):
    """Give strangers servers with the label of ours: without tags, of another cluster of this name, and of one without an id."""
    others = [tag for tag in bed.wanted["tags"] if not tag.startswith("sloth:id:")]
    for number, tags in enumerate([[], [*others, "sloth:id:theirs"], others]):
        bed.fake.disown([bed.fake.put(INSTANCE, f"theirs-{number}", **bed.wanted | {"tags": tags})])


def test_a_server_gets_all_that_the_program_declares_and_is_ready_when_it_is_returned(bed):
    live = bed.servers.create(bed.wanted)
    (server,) = bed.fake.all(INSTANCE)
    assert server.inputs == bed.wanted
    assert (live["id"], live["mainIp"], live["internalIp"]) == (server.id, server["mainIp"], server["internalIp"])
    assert [request.target for request in bed.sent("GET")].count(f"/v2/instances/{server.id}") == 3  # pending, locked, ready
    assert bed.servers.compare(bed.wanted | live, bed.wanted) == []
    assert not [key for key in ("kvm", "defaultPassword", "userData") if json.dumps(server[key]) in json.dumps(live)]


@pytest.mark.parametrize("unlisted", [0, 5])
def test_a_server_whose_answer_is_lost_is_found_behind_its_namesakes(bed, unlisted):
    add_namesakes(bed)
    bed.fake.faults.lost, bed.fake.api.unlisted = {bed.wanted["hostname"]}, unlisted
    live = bed.servers.create(bed.wanted)
    assert [server.id for server in bed.fake.all(INSTANCE)] == [live["id"]]
    assert len(bed.sent("POST")) == 1
    assert any("cursor=" in request.target for request in bed.sent("GET"))


@pytest.mark.parametrize("answer", [BAD_GATEWAY, (504, ""), (408, ""), (202, '{"instance": {"default_password": "hunter2"')])
def test_an_order_with_an_unknown_result_is_not_repeated_and_takes_no_namesake(bed, answer):
    add_namesakes(bed)
    bed.fake.api.failures["POST"] = [answer]
    with pytest.raises(LookupError, match="has appeared") as caught:
        bed.servers.create(bed.wanted)
    assert len(bed.sent("POST")) == 1
    assert "hunter2" not in str(caught.value)


def test_a_node_that_has_a_server_gets_no_second_one_whatever_labels_it_has_now(bed):
    first = bed.servers.create(bed.wanted)
    with pytest.raises(LookupError, match=first["id"]) as caught:
        bed.servers.create(bed.wanted | {"tags": [*bed.wanted["tags"], "team:web"]})
    assert kind_of(caught.value) == "conflict"
    assert len(bed.sent("POST")) == 1


def test_no_server_is_ordered_while_the_list_fails(bed):
    bed.fake.api.failures["GET"] = [BAD_GATEWAY] * 100
    with pytest.raises(LookupError, match="502"):
        bed.servers.create(bed.wanted)
    assert bed.sent("POST") == []


def test_a_deletion_waits_so_that_the_node_can_get_a_new_server_at_once(bed):
    first = bed.servers.create(bed.wanted)
    bed.fake.locked, bed.fake.api.lingering = 2, 3
    bed.servers.delete(first["id"])
    assert bed.fake.api.lingering == 0
    second = bed.servers.create(bed.wanted)
    bed.servers.delete(first["id"])
    assert [server.id for server in bed.fake.all(INSTANCE)] == [second["id"]]


@pytest.mark.parametrize(("fault", "kind"), [("locked", "in-use"), ("lingering", "failed")])
def test_a_server_that_stays_does_not_pass_for_deleted(bed, fault, kind):
    ident = bed.servers.create(bed.wanted)["id"]
    setattr(bed.fake if fault == "locked" else bed.fake.api, fault, 1000)
    with pytest.raises(LookupError) as caught:
        bed.servers.delete(ident)
    assert kind_of(caught.value) == kind


@pytest.mark.parametrize("answer", [(404, REMOVED), (400, "Bad request"), (401, "Invalid API token."), (403, "Forbidden")])
def test_a_refused_read_does_not_pass_for_a_deleted_server(bed, answer):
    ident = bed.servers.create(bed.wanted)["id"]
    bed.fake.api.failures["GET"] = [answer]
    with pytest.raises(LookupError, match=str(answer[0])):
        bed.servers.read(ident)


@pytest.mark.parametrize("answers", [[], [(400, '{"error":"invalid instance ID","status":400}')], [(404, "other words")]])
def test_a_deleted_server_is_recognised(bed, answers):
    bed.fake.api.failures["GET"] = list(answers)
    assert bed.servers.read("gone") is None


@pytest.mark.parametrize(("answer", "text"), [((404, "instance not found"), "disappeared"), (BAD_GATEWAY, "timed out")])
def test_the_wait_for_a_new_server_ends(bed, answer, text):
    bed.fake.on_server = lambda item, user_data: bed.fake.api.failures.update(GET=[answer] * 5000)
    with pytest.raises(LookupError, match=text):
        bed.servers.create(bed.wanted)


@pytest.mark.parametrize(("retry_after", "least"), [(17, [17, 17, 17]), (0, [1, 2, 4])], ids=["Retry-After", "no header"])
def test_the_rate_limit_is_waited_for(bed, retry_after, least):
    bed.fake.faults.rate_limited, bed.fake.faults.retry_after = 3, retry_after
    bed.servers.create(bed.wanted)
    orders = [at for at, request in zip(bed.sent_at, bed.fake.api.requests, strict=True) if request.method == "POST"]
    assert [round(later - earlier) for earlier, later in pairwise(orders)] == least
    assert len(bed.fake.all(INSTANCE)) == 1
    assert min(later - earlier for earlier, later in pairwise(bed.sent_at)) > 0.099


def test_a_rate_limit_that_stays_is_reported(bed):
    bed.fake.api.failures["GET"] = [THROTTLED] * 1000
    with pytest.raises(LookupError) as caught:
        bed.servers.read("any")
    assert kind_of(caught.value) == "rate-limit"


@pytest.mark.parametrize(
    ("faults", "kind"), [({"quota": 0}, "quota"), ({"full": {"fra"}}, "capacity"), ({"expires_after": 0}, "credentials")]
)
def test_refusals_are_understood(bed, faults, kind):
    vars(bed.fake.faults).update(faults)
    with pytest.raises(LookupError) as caught:
        bed.servers.create(bed.wanted)
    assert kind_of(caught.value) == kind
    assert KEY not in str(caught.value)


def test_a_malformed_key_is_not_quoted(bed, monkeypatch):
    monkeypatch.setenv("VULTR_API_KEY", f"{KEY}\nsecond line")
    with pytest.raises(LookupError, match="invalid character") as caught:
        bed.servers.read("any")
    assert KEY not in str(caught.value)


def test_an_update_sends_only_what_is_missing_and_keeps_what_others_have_set(bed):
    ident = bed.servers.create(bed.wanted)["id"]
    theirs = [bed.fake.put(VPC, name, region="fra", v4Subnet="10.9.0.0", v4SubnetMask=24).id for name in ("db", "backup")]
    settings = {"backups": "enabled", "ddosProtection": True, "enableIpv6": True}
    bed.fake.edit(bed.fake.all(INSTANCE)[0], vpcIds=theirs, firewallGroupId="", **settings)
    live = bed.servers.update(
        ident, {key: bed.wanted[key] for key in ("plan", "tags", "vpcIds", "firewallGroupId", "enableIpv6")}
    )
    assert [sorted(request.body) for request in bed.sent("PATCH")] == [["attach_vpc", "firewall_group_id"]]
    assert live["vpcIds"] == [*theirs, *bed.wanted["vpcIds"]]
    assert {key: live[key] for key in settings} == settings
    assert bed.servers.compare(bed.wanted | live, bed.wanted) == list(settings)


def test_a_server_that_is_being_created_is_not_switched_off_and_has_no_address():
    plan = strict.plan_of("vultr", "single")
    fake = strict.made("vultr", plan)
    fake.all(INSTANCE)[0].outputs.update(status="pending", powerStatus="stopped", mainIp="0.0.0.0")
    found = strict.run(fake, lambda: registry.provider("vultr").survey(strict.spec_of("vultr", plan)))
    assert [(item.machine.running, item.machine.address) for item in found if item.machine] == [(True, "")]

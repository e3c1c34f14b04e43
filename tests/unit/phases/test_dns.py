"""The API's name: where it points, what the record knows of it and when, and that it goes with the cluster."""

from dataclasses import replace

import pytest

from sloth.errors import CredentialsError, Interrupted, MachinesError, StateError
from sloth.model.api_dns_record_types import NamePlan
from sloth.model.phase_and_request_types import BalanceApi, PublishDns, Say, UpdateRecord
from sloth.model.spec import DnsSpec, KubernetesSpec, NetworkSpec
from sloth.phases.machines.publish_api_dns_name import DeleteDns, Dns, published_names
from tests.unit.phases.orders import Player, cluster

COVERS = ("sloth/phases/machines/publish_api_dns_name.py",)

NAME = NamePlan(cluster="demo", host="api.example.com", zone="example.com", ttl=300, targets=("192.0.2.1", "192.0.2.2"))


def start(provider="cloudy", balancer="none", **machine):
    made = cluster("cp-1", "cp-2", "work-1")
    if machine:
        nodes = tuple(replace(node, machine=replace(node.machine, **machine)) for node in made.nodes[:1])
        made = replace(made, nodes=(*nodes, *made.nodes[1:]))
    dns = DnsSpec(provider=provider, zone="example.com") if provider else DnsSpec()
    kubernetes = KubernetesSpec(hostname="api.example.com", load_balancer=balancer)
    return replace(made, spec=replace(made.spec, kubernetes=kubernetes, network=NetworkSpec(dns=dns)))


def play(phase, given, **answers):
    player = Player({PublishDns: None, BalanceApi: "", **answers})
    return player, player.play(phase, given)


def test_without_dns_in_the_spec_nothing_is_done():
    player, _ = play(Dns(), start(provider=""))
    assert player.orders == []


def test_it_points_at_the_control_plane_and_the_record_knows_before_it_is_made():
    player, end = play(Dns(), start())
    assert [type(order) for order in player.orders] == [UpdateRecord, PublishDns, UpdateRecord]
    (order,) = player.of(PublishDns)
    assert (order.provider, order.wanted, order.before) == ("cloudy", NAME, None)
    assert published_names(end) == {"cloudy": NAME}


def test_a_node_that_is_reached_through_another_has_no_address_for_others():
    jump = cluster("cp-9").nodes[0].machine
    player, _ = play(Dns(), start(jump=jump))
    assert player.of(PublishDns)[0].wanted.targets == ("192.0.2.2",)


@pytest.mark.parametrize(
    ("addresses", "targets"),
    [
        (("192.168.1.10", "192.0.2.2"), ("192.0.2.2",)),
        (("100.64.0.7", "2001:db8::2"), ("2001:db8::2",)),
        (("192.0.2.1", "fd00::2"), ("192.0.2.1",)),
        (("192.168.1.10", "192.168.1.11"), ("192.168.1.10", "192.168.1.11")),
    ],
)
def test_private_addresses_are_published_only_where_there_is_no_public_one(addresses, targets):
    given = start()
    nodes = [
        replace(node, machine=replace(node.machine, address=each)) for node, each in zip(given.nodes, addresses, strict=False)
    ]
    player, _ = play(Dns(), replace(given, nodes=tuple(nodes)))
    assert player.of(PublishDns)[0].wanted.targets == targets


def test_it_points_at_the_load_balancer_where_there_is_one():
    player = Player({PublishDns: None, BalanceApi: "lb.example.net:6443"})
    player.play(Dns(), start(balancer="provider"))
    (wanted,) = [order.wanted for order in player.of(PublishDns)]
    assert (wanted.targets, wanted.alias) == (("lb.example.net",), True)
    assert player.of(BalanceApi)[0].targets == ("cp-1", "cp-2")


def test_what_was_known_stays_known_until_the_new_one_is_there():
    _, end = play(Dns(), start())
    moved = replace(end, nodes=end.nodes[1:])
    player = Player({PublishDns: RuntimeError("cut off")})
    with pytest.raises(RuntimeError):
        player.play(Dns(), moved)
    assert published_names(replace(moved, record=player.record)) == {"cloudy": NAME}
    player, after = play(Dns(), moved)
    assert player.of(PublishDns)[0].before == NAME
    assert published_names(after)["cloudy"].targets == ("192.0.2.2",)


@pytest.mark.parametrize("provider", ["", "other"])
def test_it_goes_where_the_spec_does_not_want_it_any_more(provider):
    _, end = play(Dns(), start())
    player, after = play(Dns(), replace(start(provider=provider), record=end.record))
    first = player.of(PublishDns)[0]
    assert (first.provider, first.wanted, first.before) == ("cloudy", None, NAME)
    assert [*published_names(after)] == ([provider] if provider else [])


def test_it_goes_with_the_cluster():
    _, end = play(Dns(), start())
    player, after = play(DeleteDns(), end)
    assert [(order.provider, order.wanted) for order in player.of(PublishDns)] == [("cloudy", None)]
    assert published_names(after) == {}
    assert play(DeleteDns(), after)[0].orders == []


@pytest.mark.parametrize("kind", [MachinesError, CredentialsError, StateError])
def test_a_failed_deletion_is_remembered_and_stops_only_the_last_try(kind):
    _, end = play(Dns(), start())
    player = Player({PublishDns: kind("cloud/failed", "refused", hint="sloth up")})
    after = player.play(DeleteDns(again_later=True), end)
    assert player.of(Say)[0].warning
    assert published_names(after) == {"cloudy": NAME}
    with pytest.raises(kind):
        player.play(DeleteDns(), after)


def test_an_interrupted_deletion_stops_the_run():
    _, end = play(Dns(), start())
    with pytest.raises(Interrupted):
        Player({PublishDns: Interrupted("run/interrupted", "stopped", hint="sloth down")}).play(DeleteDns(again_later=True), end)


def test_a_name_that_cannot_be_deleted_is_left_once_the_spec_drops_it():
    _, end = play(Dns(), start())
    player = Player({PublishDns: MachinesError("cloud/failed", "refused", hint="sloth up")})
    with pytest.raises(MachinesError) as caught:
        player.play(DeleteDns(), end)
    assert caught.value.hint.endswith("delete spec.network.dns")
    after = player.play(DeleteDns(), replace(start(provider=""), record=end.record))
    assert published_names(after) == {"cloudy": NAME}

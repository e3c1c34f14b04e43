"""Links and clients with the real WireGuard, nftables and CoreDNS. The scenes mostly wait, so they run side by side."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial

import pytest

from sloth.mesh.client_and_link_setup_steps import SCRIPT
from sloth.mesh.linked_cluster_addressing import transit_range
from sloth.mesh.wireguard_client_config import client_address, render_client_file
from sloth.model.spec import ClientSpec, LinkSpec
from tests.mesh.firewalls import start_firewalld, unpack_firewalls
from tests.mesh.guests import API, KUBELET, Town, call, coredns, look_up
from tests.mesh.lab import Host, Lab, install, until

SET = "shop.svc.clusterset.local"
UNKNOWN = "Name or service not known"


def to(*names: str) -> tuple[LinkSpec, ...]:
    return tuple(LinkSpec(cluster=name) for name in names)


def aliased(name: str, *services: str) -> LinkSpec:
    return LinkSpec(cluster=name, services_as="10.143.0.0/16", services=tuple(f"shop/{each}" for each in services))


def traces(host: Host) -> str:
    files = "find /etc/sloth/guests /etc/systemd/system /usr/local /run/sloth /var/lib/sloth -name '*guests*' 2>/dev/null"
    return host(f"wg show all allowed-ips | sort; ip route; nft list tables; iptables -S; {files} || true")


def count(hook: str, match: str) -> str:
    return f"echo 'table ip seen {{ chain c {{ type filter hook {hook} priority 0; {match} counter; }}; }}' | nft -f -"


def widen(host: Host, peer: Host, ranges: str) -> None:
    """Send more into the tunnel than the peer has offered, as a wrong configuration would. Only its filter stands between."""
    key = peer("wg show sloth0 public-key")
    have = host(f"wg show sloth0 allowed-ips | grep -F '{key}' | cut -f2").split()
    host(f"wg set sloth0 peer '{key}' allowed-ips {','.join([*have, ranges])}; ip route replace {ranges} dev sloth0")


def pods_and_services_and_nothing_else(lab):
    east, west = Town(lab, "east", 1, 0, nat=True), Town(lab, "west", 2, 1)
    east.up(), west.up()
    before = traces(west.first)
    east.link(west, links=to("west")), west.link(east, links=to("east"))
    east.start_dns(), west.start_dns()
    pod = east.first.pod
    until(lambda: call(pod, west.last.pod_ip) == f"west {east.first.pod_ip}")
    until(lambda: call(pod, f"only-west.{SET}").startswith("west"))
    until(lambda: call(west.first.pod, f"only-east.{SET}").startswith("east"))
    until(lambda: call(east.first, west.last.pod_ip).startswith("west"))
    until(lambda: look_up(pod, f"both.{SET}") == f"{east.net}.20")
    until(lambda: look_up(pod, "both.shop.svc.west.local") == f"{west.net}.20")
    until(lambda: UNKNOWN in look_up(pod, f"nowhere.{SET}"))

    gateway = west.last.pod_ip.removesuffix("2") + "1"
    assert call(west.last.pod, gateway, KUBELET)
    assert call(west.last.pod, f"{west.net}.1", API)
    widen(east.first, west.last, f"{west.last.mesh}/32")
    east.first(f"nft insert rule ip sloth_guests source ip daddr {west.last.mesh} snat to ip saddr")
    for address, port in ((gateway, KUBELET), (west.last.mesh, KUBELET), (f"{west.net}.1", API)):
        assert not call(pod, address, port), address
    west.last("nft delete table ip sloth_guests")  # as a reload of the firewall does
    until(lambda: "sloth_guests" in west.last("nft list tables"))
    assert not west.link(east, links=to("east")).changed

    west.link(east)
    assert traces(west.first) == before
    assert not call(pod, west.last.pod_ip)


def a_link_has_no_gaps(lab):
    east, west = Town(lab, "east", 1, 0), Town(lab, "west", 2, 1)
    east.up(), west.up()
    east.link(west, links=to("west")), west.link(east, links=to("east"))
    pod, net = east.first.pod, west.last.pod_ip.removesuffix(".2")
    until(lambda: call(pod, west.last.pod_ip))

    west.last(count("input", "udp dport 161"))
    for last in (0, 1, 255):
        pod(f"echo | socat -u - UDP4:{net}.{last}:161")
    lab.router(count("prerouting", "ip daddr 10.44.0.0/16"))
    assert not call(pod, "10.44.9.2") and not call(east.first, "10.44.9.2")  # on a node that west has added since
    for host in (west.last, lab.router):
        assert "packets 0 " in host("nft list table ip seen"), host.name

    until(lambda: "guests.link.west=ok" in east.first(f"{SCRIPT} state"))
    lab.fault("ip length > 1300 drop")
    until(lambda: "guests.link.west=narrow" in east.first(f"{SCRIPT} state"))
    lab.heal()

    # A reload of the firewall, with the time until the rules are back drawn out.
    west.last("cd /etc/sloth/guests; mv rules.nft away; : >rules.nft; nft flush ruleset")
    until(lambda: call(pod, west.last.pod_ip))
    assert not call(pod, f"{net}.1", KUBELET)
    west.last("cd /etc/sloth/guests; mv away rules.nft")
    west.link(east, links=(aliased("east", "only-east"),))
    until(lambda: "10.42.0.0/16" not in west.last("nft list table ip sloth_guard"))


def services_outlive_the_node_that_takes_their_calls(lab):
    east, west = Town(lab, "east", 1, 0), Town(lab, "west", 2, 1)
    east.up(), west.up()
    east.link(west, links=to("west")), west.link(east, links=to("east"))
    for dead in (west.first, west.last, west.first):
        lab.heal()
        lab.fault(f"iifname east1 oifname {dead.name} drop")
        until(lambda: call(east.first.pod, f"{west.net}.20").startswith("west"))
    assert not east.link(west, links=to("west")).changed  # a fail-over is no drift
    lab.fault("iifname east1 oifname west2 drop")
    assert "guests.link.west=silent" in east.first(f"{SCRIPT} state")


def clusters_with_the_same_ranges(lab):
    east, west = Town(lab, "east", 1, 0), Town(lab, "west", 2, 0)
    east.up(), west.up()
    east.link(west, links=(aliased("west", "only-west", "both", "later"),))
    west.link(east, links=(aliased("east", "only-east"),))
    east.start_dns(), west.start_dns()
    pod = east.first.pod
    until(lambda: call(pod, f"only-west.{SET}").startswith("west"))
    until(lambda: call(west.first.pod, f"only-east.{SET}").startswith("east"))
    until(lambda: call(pod, f"both.{SET}").startswith("east"))
    until(lambda: call(pod, "both.shop.svc.west.local").startswith("west"))
    until(lambda: call(east.first, look_up(pod, f"only-west.{SET}")).startswith("west"))
    until(lambda: UNKNOWN in look_up(pod, f"nowhere.{SET}"))
    until(lambda: UNKNOWN in look_up(pod, "only-east.shop.svc.west.local"))
    until(lambda: "guests.missing.west.later.shop=yes" in east.first(f"{SCRIPT} state"))
    assert not call(pod, str(transit_range("west", f"{west.net}.0/16")[1]), API)

    west.offer({"only-west": 77, "later": 78})  # one is made again with another address, one is new; no `up`
    west.start_dns()
    until(lambda: all(call(pod, f"{name}.{SET}").startswith("west") for name in ("only-west", "later")))


def a_dead_cluster_hides_no_other(lab):
    """West and north have the same ranges, so east needs an alias for one. They need none for east."""
    east, west, north = Town(lab, "east", 1, 1), Town(lab, "west", 2, 0), Town(lab, "north", 3, 0)
    east.up(), west.up(), north.up()
    east.link(west, north, links=(*to("west"), aliased("north", "only-north")))
    west.link(east, links=to("east")), north.link(east, links=to("east"))
    east.start_dns(), west.start_dns(), north.start_dns()
    pod = east.first.pod
    until(lambda: call(pod, f"only-west.{SET}").startswith("west"))
    until(lambda: call(north.first.pod, f"only-east.{SET}").startswith("east"))
    lab.fault("iifname west1 drop", "iifname west2 drop")
    until(lambda: call(pod, f"only-north.{SET}").startswith("north"))
    until(lambda: call(pod, f"both.{SET}").startswith("east"))


def a_laptop_reaches_what_it_may_until_it_is_removed(lab):
    town, laptop = Town(lab, "east", 1, 0), lab.host("laptop").behind(lab.nat("cafe", 40, random=True))
    policy = "iptables -N KUBE-ROUTER-FORWARD; iptables -A FORWARD -j KUBE-ROUTER-FORWARD; iptables -A KUBE-ROUTER-FORWARD"
    town.first(f"{policy} -d {town.first.pod_ip} -j DROP")  # where kube-router enforces a NetworkPolicy
    town.first("iptables -P FORWARD DROP; sh /run/pod-network up")
    town.up()
    before = traces(town.first)
    private = laptop("wg genkey")
    client = ClientSpec(name="laptop", public_key=laptop("wg pubkey", stdin=private), reach=("nodes", "pods", "services"))
    text = render_client_file(town.link(clients=(client,)), client, private, town.first.node, f"{town.first.address}:51820")
    laptop.put("/etc/wireguard/laptop.conf", text)
    laptop("wg-quick up laptop")
    laptop(count("input", "tcp dport 22"))
    until(lambda: laptop.answers(town.last.pod_ip))
    assert not laptop.answers(town.first.pod_ip)
    for caller in (town.first, town.first.pod):
        call(caller, str(client_address("10.90.0.0/16", client.public_key)), 22)
    assert "packets 0 " in laptop("nft list table ip seen")
    targets = {
        "api": (town.first.mesh, API),
        "services": (f"{town.net}.20", 80),
        "pods": (town.last.pod_ip, 80),
        "nodes": (town.last.mesh, KUBELET),
    }
    for reach, target in targets.items():
        town.link(clients=(replace(client, reach=(reach,)),))
        until(partial(call, laptop, *target))
        for other in targets.keys() - {reach, "api" if reach == "nodes" else ""}:
            assert not call(laptop, *targets[other]), f"{reach} opens {other}"
        assert reach == "api" or not call(laptop, f"{town.net}.1", API)
        assert reach == "nodes" or not call(laptop, town.first.mesh, KUBELET)
    assert str(client_address("10.90.0.0/16", client.public_key)) not in town.last("wg show")
    town.link()
    assert not call(laptop, *targets["api"])
    assert traces(town.first) == before


def a_dns_cache_on_the_node_answers_links(lab):
    east, west = Town(lab, "east", 1, 0), Town(lab, "west", 2, 1)
    east.up(), west.up()
    dns = f"{west.net}.10"
    for host in (west.first, west.last):  # as kubernetes-sigs/node-local-dns does: cmd/node-cache/app/cache_app.go
        host(f"ip address add {dns}/32 dev lo")
        for rule in (f"PREROUTING -p tcp -d {dns} --dport 53", f"OUTPUT -p tcp -s {dns} --sport 53"):
            host(f"iptables -t raw -I {rule} -j NOTRACK")
        host.start(f"exec socat TCP4-LISTEN:53,bind={dns},fork SYSTEM:'echo cache' 2>/dev/null")
    east.link(west, links=to("west")), west.link(east, links=to("east"))
    until(lambda: call(east.first.pod, f"{west.net}.20"))
    assert not call(east.first.pod, dns, 53)

    west.state.save(replace(west.record, addons={"node-local-dns": "1"}))
    west.link(east, links=to("east"))
    until(lambda: call(east.first.pod, dns, 53) == "cache")
    assert not call(east.first.pod, dns, KUBELET)


def firewalls_pass_links_and_no_neighbour(lab):
    east, west, north = Town(lab, "east", 1, 1), Town(lab, "west", 2, 0), Town(lab, "north", 3, 0)
    unpack_firewalls(east.first)
    start_firewalld(east.first)
    east.first("firewall-cmd --add-port=51820/udp; firewall-cmd --zone=trusted --add-interface=sloth0 --add-interface=cni0")
    east.first("sh /run/pod-network up")
    for host in (east.last, *west.members.values(), *north.members.values()):
        host("iptables -P FORWARD DROP; sh /run/pod-network up")
    east.up(), west.up(), north.up()
    east.link(west, north, links=(*to("west"), aliased("north", "only-north")))
    west.link(east, links=to("east")), north.link(east, links=to("east"))
    east.start_dns(), west.start_dns(), north.start_dns()
    until(lambda: call(east.first.pod, f"only-north.{SET}").startswith("north"))
    addresses = (look_up(east.first.pod, f"only-north.{SET}"), west.last.pod_ip, f"{west.net}.20", f"{east.net}.20")
    for address in addresses:
        until(partial(call, east.first.pod, address))
    until(partial(call, east.last.pod, addresses[0]))

    switch = lab.switch("switch")
    east.first.plug(switch, "192.168.77.1")
    neighbour = lab.host("neighbour").plug(switch, "192.168.77.2")
    neighbour("ip route add default via 192.168.77.1")
    assert [address for address in addresses if call(neighbour, address)] == []


SCENES = (
    firewalls_pass_links_and_no_neighbour,
    a_dns_cache_on_the_node_answers_links,
    pods_and_services_and_nothing_else,
    a_link_has_no_gaps,
    services_outlive_the_node_that_takes_their_calls,
    clusters_with_the_same_ranges,
    a_dead_cluster_hides_no_other,
    a_laptop_reaches_what_it_may_until_it_is_removed,
)


def _play(scene):
    with Lab() as lab:
        scene(lab)


@pytest.fixture(scope="module")
def running(request):
    install()
    coredns()
    scenes = [item.callspec.params["scene"] for item in request.session.items if item.module is request.module]
    with ThreadPoolExecutor(len(SCENES)) as pool:
        yield {scene: pool.submit(_play, scene) for scene in scenes}


@pytest.mark.timeout(900)
@pytest.mark.parametrize("scene", SCENES)
def test_scene(running, scene):
    running[scene].result()

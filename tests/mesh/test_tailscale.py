"""The mesh phase with the real tailscaled and headscale, in namespaces without a route out."""

import json
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from sloth.errors import ManyErrors, SlothError, flat
from sloth.health.mesh import check_mesh, list_pair_rows
from sloth.mesh.tailscale.node_steps import HOST_PATHS, SCRIPT, build_required_policy
from sloth.model.secret import Reference, Secret
from sloth.operations.autoscaler.phase_update_peers_and_labels import UpdatePeers
from sloth.operations.mesh.query_and_test_peer_phases import CheckPairs, QueryPeers
from sloth.phases.collect_health_data import build_health_view
from sloth.phases.hosts.uninstall import CleanHosts
from tests.lab.mesh_lab import Bare
from tests.mesh.lab import install, until
from tests.mesh.tailnet import Tailnet
from tests.mesh.traffic import Traffic

LOOK = """set +e; ip rule; ip route; ip -4 -br address; nft -s list ruleset | grep -e ts- -e sloth_tailnet
pgrep --ns $$ --nslist net -c tailscaled; true"""


@pytest.fixture
def lab(tmp_path):
    install()
    with Tailnet(tmp_path) as found:
        yield found


def public(lab, names="ab", **machine):
    return [lab.member(lab.host(name).public(11 + len(lab.members)), **machine) for name in names]


def fail(work):
    with pytest.raises((SlothError, ManyErrors)) as caught:
        work()
    return flat([caught.value])[0]


def view(lab, *phases):
    return build_health_view(lab.phases(*phases, **lab.mesh()), Bare(), 0)


def troubles(lab):
    return [f"{each.subject}: {each.summary}" for each in check_mesh(view(lab)) if each.hint]


def check(lab):
    """Rows and errors of `sloth mesh check`."""
    found = []
    lab.phases(CheckPairs("", found.append), **lab.mesh())
    return [(row["result"], row["relay"]) for row in found[0].rows], [error.code for error in found[0].errors]


def source(client, server, address):
    """The address that a connection seems to come from."""
    server.start("exec socat TCP-LISTEN:7,reuseaddr SYSTEM:'echo $SOCAT_PEERADDR'")
    until(lambda: ":7 " in server("ss -Hltn"))
    return client(f"socat -T 30 -u TCP:{address}:7,connect-timeout=30 -")


def test_nodes_behind_two_nats_keep_their_addresses(lab):
    a, b = (lab.member(lab.host(name).behind(lab.nat(f"box{name}", number))) for number, name in enumerate("ab", 11))
    assert {"log in to the tailnet", "send the cluster's traffic through Tailscale"} <= lab.planned(**lab.mesh())
    assert any(json.dumps(build_required_policy(lab.cluster(**lab.mesh()).spec)) in event.title for event in lab.events)
    assert lab.devices() == {}
    lab.join()
    assert (source(a.pod, b.pod, b.pod_ip), source(a, b, b.mesh)) == (a.pod_ip, a.mesh)
    assert not lab.join().changed and lab.planned(**lab.mesh()) == set()
    until(lambda: [(row["answers"], row["way"]) for row in list_pair_rows(view(lab))] == [(True, "direct")])
    assert troubles(lab) == []
    assert "--no-logs-no-support" in a("pgrep --ns $$ --nslist net -a tailscaled")
    assert lab.key not in f"{lab.events}{lab.record}" and not a("grep -rlFf - /etc/sloth /var/lib /run", False, lab.key)

    traffic = Traffic(a, b)
    lab.fault("meta l4proto udp drop")
    until(lambda: [(row["way"], row["relay"]) for row in list_pair_rows(view(lab, QueryPeers()))] == [("relayed", "DERP lab")])
    assert check(lab) == ([("ok", "DERP lab")], [])
    traffic.end()


def test_the_auth_key_is_in_no_argument(lab):
    (a,) = public(lab, "a")
    lab.fault("tcp dport 443 drop")  # the login lasts, so that it can be seen
    arguments = partial(a, "cat /proc/[0-9]*/cmdline", check=False)
    with ThreadPoolExecutor() as pool:
        joining = pool.submit(lab.join)
        until(lambda: "auth-key=file" in arguments())
        assert lab.key not in arguments()
        lab.heal()
        joining.result()


def test_what_the_tailnet_lacks_is_named(lab):
    a, b = public(lab)
    assert fail(lambda: lab.join(auth_key=None)).code == "mesh/no-auth-key"
    error = fail(lambda: lab.join(auth_key=Reference("", lambda _: Secret("hskey-auth-not-the-key"))))
    assert "authKey" in error.hint and "not-the-key" not in str(error.as_dict())
    lab.set_policy(autoApprovers={})
    error = fail(lab.join)
    assert error.code == "mesh/routes-unapproved" and f"b: {b.mesh}/32, 10.42.2.0/24" in error.detail
    assert "a: other nodes lack its routes" in troubles(lab)[0]
    assert check(lab) == ([("silent", None)], ["mesh/routes-unapproved"])
    assert "No route to host" in a(f"ip route get {b.pod_ip}", check=False), "nothing takes the default route"
    for device in lab.devices().values():
        lab.headscale(f"nodes approve-routes -i {device['id']} -r {','.join(device['available_routes'])}")
    lab.join()
    assert troubles(lab) == []
    assert fail(lambda: lab.join(server="https://198.51.100.6")).code == "mesh/other-tailnet"
    assert not lab.join().changed


def test_a_running_cluster_changes_its_kind_and_back(lab):
    a, b = public(lab)
    lab.up()
    before = a(LOOK)
    traffic = Traffic(a, b)
    assert "remove the WireGuard interface and its keys" in lab.planned(**lab.mesh())
    lab.set_policy(acls=[{"action": "accept", "src": ["tag:node"], "dst": ["*:22"]}])
    assert fail(lab.join).code == "mesh/tailnet-silent"
    assert a.pod.answers(b.pod_ip) and troubles(lab) == [], "WireGuard still carries the traffic"
    lab.set_policy()
    lab.join()
    print("to Tailscale:", traffic.end())
    assert a("wg show interfaces; ls /etc/wireguard") == "" and source(a, b, b.mesh) == a.mesh
    assert troubles(lab) == [] and not lab.join().changed

    traffic = Traffic(a, b)
    assert "leave the tailnet" in lab.planned()
    lab.fault("udp dport 51820 drop")
    assert fail(lab.up).code == "mesh/pair-unreachable"
    assert a.pod.answers(b.pod_ip) and source(a, b, b.mesh) == a.mesh, "Tailscale still carries the traffic"
    lab.heal()
    lab.up()
    print("to WireGuard:", traffic.end())
    assert a(LOOK) == before
    assert not a(f"ls -d {' '.join(HOST_PATHS)} 2>/dev/null", check=False) and not lab.up().changed


def test_a_change_that_failed_can_be_given_up(lab):
    a, b = public(lab)
    lab.up()
    traffic = Traffic(a, b)
    assert "authKey" in fail(lambda: lab.join(auth_key=Reference("", lambda _: Secret("hskey-auth-wrong")))).hint
    lab.up()
    traffic.end()
    assert not a(f"ls {SCRIPT} 2>/dev/null", check=False) and troubles(lab) == []


def test_a_host_keeps_its_login_and_routes_and_down_restores_it(lab):
    a, b = public(lab, existing=True)
    lab.own_tailscale(a, "--hostname=office --accept-dns=false --advertise-routes=192.168.7.0/24")
    prefs, before = a("tailscale debug prefs"), [a(LOOK), b(LOOK)]
    lab.join()
    assert sorted(lab.devices()["office"]["available_routes"]) == ["10.42.1.0/24", f"{a.mesh}/32", "192.168.7.0/24"]
    assert source(b.pod, a.pod, a.pod_ip) == b.pod_ip and troubles(lab) == []
    lab.phases(CleanHosts(Bare()))
    assert a("tailscale debug prefs") == prefs
    assert a(LOOK) == before[0]
    assert b(LOOK) == before[1]
    assert not any(host(f"ls -d {' '.join(HOST_PATHS)} /var/lib/sloth 2>/dev/null", check=False) for host in (a, b))
    until(lambda: [name for name, each in lab.devices().items() if each.get("online")] == ["office"])


def test_a_route_for_a_nodes_own_lan_is_not_accepted(lab):
    box = lab.nat("box", 11)
    a, nas = lab.member(lab.host("a").behind(box), existing=True), lab.trust(lab.host("nas").behind(box, 20))
    lan = f"{box.lan}.0/24"
    lab.own_tailscale(nas, "--hostname=nas --accept-dns=false --advertise-routes=192.168.0.0/16")
    lab.headscale(f"nodes approve-routes -i {lab.devices()['nas']['id']} -r 192.168.0.0/16")
    error = fail(lab.join)
    assert error.code == "mesh/route-covers-host" and f"nas advertises 192.168.0.0/16, which overlaps {lan}" in error.detail
    assert " dev eth0 " in a(f"ip route get {nas.address}")
    assert fail(lambda: lab.planned(**lab.mesh())).code == error.code
    a(error.detail.splitlines()[-1])
    lab.join()
    until(lambda: " dev tailscale0 " in a("ip route get 192.168.99.1"))
    assert " dev eth0 " in a(f"ip route get {nas.address}")


def test_a_node_is_removed_and_its_addresses_go_to_a_new_one(lab):
    a, b = public(lab)
    lab.join()
    del lab.members["b"]
    assert not lab.join().changed and list_pair_rows(view(lab)) == []
    c = lab.member(lab.host("c").public(13))
    assert c.mesh == b.mesh
    error = fail(lambda: lab.phases(UpdatePeers(["c"]), **lab.mesh()))
    assert (error.code, error.detail) == ("mesh/routes-taken", "c: lab-b") and a.pod.answers(b.pod_ip)
    b("kill -KILL $(cat /run/unit.sloth-tailscaled)")  # its machine is deleted
    lab.phases(UpdatePeers(["c"]), **lab.mesh())
    assert source(a.pod, c.pod, c.pod_ip) == a.pod_ip and [row["nodes"] for row in list_pair_rows(view(lab))] == [["a", "c"]]


def test_health_names_faults_and_up_repairs_them(lab):
    a, b = public(lab)
    lab.join()
    a("nft delete table ip sloth_tailnet")
    until(lambda: "sloth_tailnet" in a("nft list tables"))
    b("systemctl stop sloth-tailscaled")
    assert [text.partition(":")[0] for text in troubles(lab)] == ["b", "a b"]
    assert lab.join().changed == {"b"} and troubles(lab) == []
    lab.headscale(f"nodes delete --force -i {lab.devices()['lab-b']['id']}")
    until(lambda: any("b: other nodes lack its routes" in text for text in troubles(lab)))
    lab.join()
    assert troubles(lab) == []
    lab.server("kill -KILL $(cat /run/pid)")
    until(lambda: sum("lost the coordination server" in text for text in troubles(lab)) == 2)
    assert a.pod.answers(b.pod_ip) and not lab.join().changed

"""Who trusts a network, and what sloth says of it. tests/mesh/test_trusted.py has the packets."""

from dataclasses import replace

import pytest
import yaml

from sloth.config.load import load
from sloth.errors import ConfigError
from sloth.health.mesh import check_mesh, iter_pair_rows
from sloth.mesh.trusted_network_tunnel_bypass import SETTINGS
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Machine, Node
from sloth.model.node_inspection_facts import Untouched
from sloth.model.plan import Plan
from sloth.operations.mesh.format_command_output import format_status
from sloth.phases.mesh.configure import build_mesh_view
from sloth.phases.mesh.trusted import find_trusted_changes, update_trusted_neighbours
from tests.unit.mesh.test_findings import look
from tests.unit.mesh.test_links import EAST, record_of

COVERS = (
    "sloth/model/find_trusted_address.py",
    "sloth/config/rules/trusted_networks.py",
    "sloth/health/direct_pod_route_checks.py",
    "sloth/operations/mesh/format_command_output.py",
    "sloth/phases/mesh/trusted.py",
)

LAN = "192.168.77.0/24"
POOLS = [
    {"name": "cp", "role": "control-plane", "provider": "ssh", "hosts": [{"name": "a", "address": "192.168.77.11"}]},
    {"name": "invited", "role": "worker", "provider": "ssh", "hosts": [{"name": "b", "privateAddress": "192.168.77.12"}]},
]


def load_spec(trusted, kind="wireguard", **fields):
    spec = {"pools": POOLS, "mesh": {"trusted": trusted, "kind": kind}, **fields}
    text = yaml.safe_dump({"metadata": {"name": "rack"}, "spec": spec})
    return load(["sloth.yaml"], texts={"sloth.yaml": text.encode()}).spec


@pytest.mark.parametrize("distribution", ["kubeadm", "k3s", "rke2"])
def test_a_network_of_two_hosts_is_accepted(distribution):
    assert load_spec([LAN], kubernetes={"distribution": distribution}).mesh.trusted == (LAN,)


@pytest.mark.parametrize(
    ("trusted", "fields", "words"),
    [
        (["192.168.77.11/24"], {}, "not an IPv4 network"),
        (["fd00::/64"], {}, "not an IPv4 network"),
        (["$(reboot)"], {}, "not an IPv4 network"),
        (["0.0.0.0/0"], {}, "overlaps"),
        (["192.168.77.8/30"], {}, "fewer than two"),
        ([LAN, "192.168.77.0/25"], {}, "fewer than two"),
        ([LAN], {"kind": "tailscale", "pools": POOLS[:1]}, "on Tailscale"),
        *(([LAN], {"network": {"cni": cni}}, f"cni: {cni}") for cni in ("cilium", "calico", "none")),
        ([LAN], {"pools": [{"name": "cp", "role": "control-plane", "provider": "local", "count": 3}]}, "not for clouds"),
    ],
)
def test_a_network_without_effect_is_refused(trusted, fields, words):
    with pytest.raises(ConfigError, match=words) as caught:
        load_spec(trusted, **fields)
    assert caught.value.code == "config/mesh-trusted"


def build_cluster(trusted, facts):
    addresses = {"a": "192.168.77.11", "b": "192.168.77.12", "cloud": "192.168.77.13", "far": "192.168.78.11", "named": "rack"}
    spec = replace(EAST, mesh=replace(EAST.mesh, trusted=trusted))
    record = record_of(spec, *addresses)
    machines = {name: Machine(name=name, id=name, address=at, existing=name != "cloud") for name, at in addresses.items()}
    nodes = tuple(Node(lease=lease, machine=machines[lease.name]) for lease in record.leases)
    return Cluster(spec=spec, record=record, plan=Plan(leases=record.leases), nodes=nodes, facts=facts)


def find_changes(trusted, facts):
    cluster = build_cluster(trusted, facts)
    return find_trusted_changes(cluster, build_mesh_view(cluster))


def test_the_plan_warns_of_unencrypted_traffic():
    cluster = build_cluster((LAN,), {})
    said = next(update_trusted_neighbours(cluster, build_mesh_view(cluster)))
    assert said.warning and "unencrypted" in said.text


def test_only_existing_hosts_on_one_network_are_neighbours():
    assert not find_changes((), {})
    changes = find_changes((LAN, "192.168.78.0/24"), {})
    assert set(changes) == {"a", "b"}
    (settings,) = (step.content for step in changes["a"] if getattr(step, "path", "") == SETTINGS)
    assert [line.split()[1] for line in settings.splitlines() if " " in line] == ["192.168.77.12"]


def test_a_node_that_is_no_target_updates_its_neighbours_but_does_not_begin_to_trust():
    facts = {"a": Untouched(values={"mesh.trusted": "running", "stamp.mesh-trusted": "old ok"}), "b": Untouched(values={})}
    assert set(find_changes((LAN,), facts)) == {"a"}


@pytest.mark.parametrize(
    ("own", "other", "unit", "words", "codes"),
    [
        ("direct", "direct", "running", "LAN, unencrypted", []),
        ("heard", "unheard", "running", "tunnel probes with pod addresses do not reach c", ["mesh-lan-unused"]),
        ("unheard", "no-route", "running", "tunnel c has no link to its neighbour", ["mesh-lan-unused"]),
        ("unheard", "no-route", "stopped", "tunnel c sends no probes", ["mesh-lan-stopped"]),
    ],
)
def test_status_and_health_tell_the_way_of_pods(own, other, unit, words, codes):
    view = look({"a": "", "b": f"mesh.trusted=running\nmesh.lan.c={own}", "c": f"mesh.trusted={unit}\nmesh.lan.b={other}"})
    empty = dict.fromkeys(("relays", "not_asked", "links", "clients", "findings"), ())
    text = format_status({"pairs": list(iter_pair_rows(view)), **empty})
    assert " ".join(text.split()).endswith(f"NODE TRUSTED PEER PODS WHY b c {words}")
    assert [finding.code for finding in check_mesh(view) if finding.code != "ok"] == codes

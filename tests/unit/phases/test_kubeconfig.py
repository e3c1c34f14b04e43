"""The kubeconfig: read once, named after the cluster, read again when the API's address moves."""

from dataclasses import replace

import yaml

from sloth.model.phase_and_request_types import BalanceApi, Each, UpdateRecord
from sloth.model.secret import Secret
from sloth.model.spec import AddonSpec, KubernetesSpec
from sloth.phases.kubernetes.save_admin_kubeconfig import Kubeconfig, ReadKubeconfig, build_named_kubeconfig
from tests.unit.phases.orders import Named, Player, cluster

COVERS = ("sloth/phases/kubernetes/save_admin_kubeconfig.py",)

ADMIN = Secret(yaml.safe_dump({
    "clusters": [{"name": "kubernetes", "cluster": {"server": "https://127.0.0.1:6444", "certificate-authority-data": "Y2E="}}],
    "users": [{"name": "kubernetes-admin", "user": {"client-key-data": "a2V5"}}],
}), known=False)  # fmt: skip
PHASE = Kubeconfig(Named())


def player(address=""):
    return Player({BalanceApi: address, "kubeconfig": ADMIN})


def start(**settings):
    return cluster("cp-1", "cp-2", "work-1", states={"cp-1": "joined"}, **settings)


def server(record):
    return yaml.safe_load(record.kubeconfig.reveal())["clusters"][0]["cluster"]["server"]


def test_it_is_named_after_the_cluster_and_points_at_the_balancer():
    play = player("127.0.0.1:40000")
    end = play.play(PHASE, start())
    (balance,) = play.of(BalanceApi)
    assert (balance.provider, balance.targets) == ("local", ("cp-1", "cp-2"))
    document = yaml.safe_load(end.record.kubeconfig.reveal())
    assert document["current-context"] == "demo"
    assert document["contexts"] == [{"name": "demo", "context": {"cluster": "demo", "user": "demo-admin"}}]
    assert document["clusters"][0]["cluster"] == {"server": "https://127.0.0.1:40000", "certificate-authority-data": "Y2E="}
    assert document["users"] == [{"name": "demo-admin", "user": {"client-key-data": "a2V5"}}]
    assert end.endpoint == "127.0.0.1:40000"
    assert isinstance(end.record.kubeconfig, Secret)


def behind_balancer(cluster):
    return replace(cluster, spec=replace(cluster.spec, kubernetes=KubernetesSpec(load_balancer="provider")))


def tls_name(cluster):
    return yaml.safe_load(cluster.record.kubeconfig.reveal())["clusters"][0]["cluster"].get("tls-server-name")


def test_a_name_is_the_server_only_if_it_was_published_for_this_balancer():
    cluster = behind_balancer(start())
    network = replace(cluster.spec.network, dns=replace(cluster.spec.network.dns, provider="aws"))
    name = {"host": "api.example.com", "zone": "example.com", "ttl": 60, "targets": ["203.0.113.9"]}
    record = replace(cluster.record, providers={"aws": {"dns": name}})
    cluster = replace(cluster, spec=replace(cluster.spec, network=network), record=record)
    assert player("203.0.113.9:6443").play(PHASE, cluster).endpoint == "api.example.com:6443"
    assert player("203.0.113.10:6443").play(PHASE, cluster).endpoint == "203.0.113.10:6443"


def test_at_a_clouds_balancer_clients_verify_a_name_that_the_certificate_has():
    address = "203.0.113.9:6443"
    recorded_without_name = player(address).play(PHASE, start())
    for before in (start(), recorded_without_name):
        end = player(address).play(PHASE, behind_balancer(before))
        assert tls_name(end) == "kubernetes.default.svc"
        assert tls_name(player().play(ReadKubeconfig(Named()), end)) == "kubernetes.default.svc"
        again = player(address)
        again.play(PHASE, end)
        assert not again.of(UpdateRecord)


def test_a_balancer_that_the_certificate_names_needs_no_other_name():
    nodes = tuple(replace(node, machine=replace(node.machine, sans=("127.0.0.1",))) for node in start().nodes)
    end = player("127.0.0.1:40000").play(PHASE, behind_balancer(replace(start(), nodes=nodes)))
    assert tls_name(end) is None


def test_this_machine_gets_ports_for_the_ingress_of_a_cluster_that_has_one():
    for addons, nodes in (((), ()), ((AddonSpec(name="traefik"),), ("cp-1", "cp-2", "work-1"))):
        play = player()
        play.play(PHASE, start(spec=replace(start().spec, addons=addons)))
        assert play.of(BalanceApi)[0].ingress == nodes


def test_it_is_read_once_and_again_when_the_address_moves():
    end = player("127.0.0.1:1").play(PHASE, start())
    play = player("127.0.0.1:1")
    play.play(PHASE, end)
    assert [type(order) for order in play.orders] == [BalanceApi]
    play = player("127.0.0.1:2")
    moved = play.play(PHASE, end)
    assert [type(order) for order in play.orders] == [BalanceApi, Each, UpdateRecord]
    assert server(moved.record) == "https://127.0.0.1:2"


def test_an_address_that_another_begins_with_is_another_address():
    end = player("127.0.0.1:64430").play(PHASE, start())
    moved = player("127.0.0.1:6443").play(PHASE, end)
    assert server(moved.record) == "https://127.0.0.1:6443"


def test_without_a_balancer_it_is_the_hostname_or_the_first_server():
    assert server(player().play(PHASE, start()).record) == "https://192.0.2.1:6443"
    spec = replace(start().spec, kubernetes=KubernetesSpec(hostname="api.example.org"))
    assert server(player().play(PHASE, start(spec=spec)).record) == "https://api.example.org:6443"


def test_without_a_server_there_is_none():
    play = player()
    assert play.play(PHASE, cluster("cp-1")).record.kubeconfig is None
    assert play.orders == []


def test_a_rehearsals_empty_answer_stays_empty():
    assert build_named_kubeconfig(Secret("", known=False), "demo", "x:1") == Secret("", known=False)

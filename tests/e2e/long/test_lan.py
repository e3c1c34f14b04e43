"""kube-proxy's settings and schedulable control planes, changed on running nodes. Docker's network is the LAN.

The tests build on each other, in order.
"""

import json
import socket
from ipaddress import ip_interface

import pytest
import yaml

from sloth.node_setup.file_templates import HOSTING
from tests.e2e.cluster import docker, eventually
from tests.e2e.policies import PORT, apply, pod, policy
from tests.kube.addons.test_bundled import newest

NODES = CONTROL, WORKER = ("control-1", "work-1")
NODE_PORT = 30080
DNS = "10.43.0.10"
SYSTEM = ("-n", "kube-system")
NAME = "kubernetes.default.svc.cluster.local"


def write(bed, network, *, schedulable=False, workers=1, ports=()):
    pools = [{"name": "control", "role": "control-plane", "schedulable": schedulable}]
    pools += [{"name": "work", "role": "worker"}] * workers
    addons = [{"name": name, "enabled": False} for name in ("metrics-server", "local-path")]
    spec = {"pools": pools, "network": network, "addons": addons, "providers": {"local": {"ports": list(ports)}}}
    bed.spec.write_text(
        yaml.safe_dump({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": bed.name}, "spec": spec})
    )


def service(name, namespace, selector, **port):
    spec = {"type": "NodePort", "selector": selector, "ports": [port]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def lan_address(bed, node):
    return ip_interface(bed.inside(node, "ip -o -4 address show dev eth0").split()[3])


def run_on_lan(bed, script):
    """Run the script in a container beside the nodes, and return the words that it prints."""
    (seen,) = json.loads(docker("inspect", bed.container(CONTROL)))
    address = str(lan_address(bed, CONTROL).network[-2])
    network = ("--network", seen["HostConfig"]["NetworkMode"], "--ip", address, "--cap-add", "NET_ADMIN")
    return tuple(docker("run", "--rm", *network, "--entrypoint", "sh", seen["Image"], "-c", f"{script}true").split())


def answering(bed):
    """Return the nodes whose NodePort answers a container beside them."""
    script = "".join(f"curl -sf -m 3 -o /dev/null {lan_address(bed, node).ip}:{NODE_PORT} && echo {node}; " for node in NODES)
    return run_on_lan(bed, script)


def call_by_route(bed):
    """Return which of the pod and its ClusterIP answer a container that routes them to the pod's node."""
    script = ""
    for kind, field in (("pod", "status.podIP"), ("service", "spec.clusterIP")):
        address = bed.kubectl("get", kind, "web", "-o", f"jsonpath={{.{field}}}")
        script += f"ip route add {address} via {lan_address(bed, WORKER).ip} && "
        script += f"curl -sf -m 3 -o /dev/null {address}:{PORT} && echo {kind}; "
    return run_on_lan(bed, script)


def expect(bed, on_lan):
    def check():
        for node in NODES:
            mesh = bed.inside(node, "ip -o -4 address show dev sloth0").split()[3].partition("/")[0]
            assert bed.inside(node, f"curl -s -m 3 {mesh}:{NODE_PORT}; true") == "web"
        assert answering(bed) == on_lan

    eventually(check, 90)


def expect_limits(bed, node):
    assert "hook forward" in bed.inside(node, "nft list table ip sloth_pods")


def edit_kube_proxy(bed, **fields):
    config = {**read_kube_proxy(bed), **fields}
    bed.kubectl("patch", "configmap", "kube-proxy", *SYSTEM, "-p", json.dumps({"data": {"config.conf": yaml.safe_dump(config)}}))


def read_kube_proxy(bed):
    return yaml.safe_load(bed.kubectl("get", "configmap", "kube-proxy", *SYSTEM, "-o", r"jsonpath={.data.config\.conf}"))


def drift(bed):
    return bed.json("status", "--drift", code=None)["data"]["drift"]


def taints(bed):
    return bed.kubectl("get", "node", CONTROL, "-o", "jsonpath={.spec.taints[*].key}")


@pytest.fixture(scope="module")
def lan(bed, probe_image):
    """A cluster with a NodePort; the network of its machines."""
    write(bed, {})
    bed.up()
    bed.sloth("images", "load", str(probe_image))
    apply(bed, pod("web", "default", WORKER), service("web", "default", {"app": "web"}, port=PORT, nodePort=NODE_PORT))
    return str(lan_address(bed, CONTROL).network)


def test_nothing_is_open_unasked(bed, lan):
    expect(bed, ())
    assert "control-plane" in taints(bed)


def test_an_interrupted_change_opens_the_ports_and_keeps_the_owners_settings(bed, lan):
    edit_kube_proxy(bed, configSyncPeriod="14m0s")
    with socket.socket(type=socket.SOCK_DGRAM) as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    udp = {"hostPort": port, "nodePort": 30053, "protocol": "udp"}
    write(bed, {"kubeProxy": {"nodePortAddresses": [lan]}}, schedulable=True, ports=[udp])
    assert lan in bed.sloth("plan", code=None).stdout
    assert bed.killed_at("restart kube-proxy, one node at a time", "up", "--yes").returncode == -9
    bed.up()
    apply(bed, service("dns", "kube-system", {"k8s-app": "kube-dns"}, port=53, nodePort=30053, protocol="UDP"))
    expect(bed, NODES)
    assert taints(bed) == ""
    assert read_kube_proxy(bed)["configSyncPeriod"] == "14m0s"
    assert not drift(bed)

    labels = b"".join(bytes([len(label)]) + label for label in NAME.encode().split(b"."))
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(20)
        client.sendto(b"id\1\0\0\1" + bytes(6) + labels + b"\0\0\1\0\1", ("127.0.0.1", port))
        assert client.recv(512).endswith(socket.inet_aton("10.43.0.1"))


def test_neighbours_reach_no_pods_and_a_closed_host_firewall_needs_no_rule(bed, lan):
    mark = "FORWARD -i eth0 -j MARK --or-mark 0x20"
    bed.inside(WORKER, f"iptables -t mangle -A {mark}")
    try:
        assert call_by_route(bed) == ("pod", "service")
    finally:
        bed.inside(WORKER, f"iptables -t mangle -D {mark}")
    assert call_by_route(bed) == ()
    for node in NODES:
        bed.inside(node, f"iptables -P FORWARD DROP && iptables -A INPUT -i eth0 -p tcp --dport {NODE_PORT} -j DROP")
    try:
        for node in NODES:
            eventually(lambda node=node: expect_limits(bed, node))
        expect(bed, NODES)
        assert call_by_route(bed) == ()
        assert bed.kubectl("exec", "web", "--", "/probe", "lookup", f"{NAME}.") == "10.43.0.1"
    finally:
        for node in NODES:
            bed.inside(node, f"iptables -P FORWARD ACCEPT && iptables -D INPUT -i eth0 -p tcp --dport {NODE_PORT} -j DROP")


def test_an_edit_by_hand_is_drift(bed, lan):
    edit_kube_proxy(bed, nodePortAddresses=["0.0.0.0/0"])
    assert "kube-proxy" in json.dumps(drift(bed))


def test_iptables_opens_nothing_by_itself(bed, lan):
    write(bed, {"kubeProxy": {"mode": "iptables"}})
    bed.up()
    expect(bed, ())
    assert "kube-proxy" not in bed.inside(WORKER, "nft list tables")
    assert "control-plane" in taints(bed)
    assert not drift(bed)


def test_without_the_field_the_defaults_return(bed, lan):
    write(bed, {})
    bed.up()
    expect(bed, ())
    assert "kube-proxy" in bed.inside(WORKER, "nft list tables")
    assert "KUBE-SERVICES" not in bed.inside(WORKER, "iptables -t nat -S")
    assert not drift(bed)


def test_the_way_to_the_dns_cache_is_open_under_a_policy_and_can_be_removed(bed, lan):
    """CoreDNS stands in for node-cache, which embeds it; the test sets its address and rules (cmd/node-cache/app)."""
    upstream, config, _ = newest("node-local-dns")[1]
    apply(bed, upstream)
    address = bed.kubectl("get", "service", upstream["metadata"]["name"], *SYSTEM, "-o", "jsonpath={.spec.clusterIP}")
    config["data"] = {"Corefile": config["data"]["Corefile.base"].replace("__PILLAR__CLUSTER__DNS__", address)}
    image = bed.kubectl("get", "deployment", "coredns", *SYSTEM, "-o", "jsonpath={..containers[0].image}")
    container = {"name": "cache", "image": image, "args": ["-conf", "/config/Corefile"], "securityContext": {"runAsUser": 0}}
    container["volumeMounts"] = [{"name": "config", "mountPath": "/config"}]
    volumes = [{"name": "config", "configMap": {"name": "node-local-dns"}}]
    bed.inside(WORKER, f"ip link add sloth-dns type bridge && ip address add {DNS}/32 dev sloth-dns")
    for rule in (f"PREROUTING -p udp -d {DNS} --dport 53", f"OUTPUT -p udp -s {DNS} --sport 53"):
        bed.inside(WORKER, f"iptables -t raw -I {rule} -j NOTRACK -m comment --comment 'NodeLocal DNS Cache: skip conntrack'")
    system = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}}}
    apply(bed, policy("dns", "default", {}, ingress=[], egress=[{"to": [system]}]))
    apply(bed, config, pod("cache", "kube-system", WORKER, hostNetwork=True, containers=[container], volumes=volumes))
    bed.kubectl("wait", "pod/cache", *SYSTEM, "--for=condition=Ready", "--timeout=90s")

    def resolves(answer="10.43.0.1"):
        assert bed.kubectl("exec", "web", "--", "/probe", "lookup", f"{NAME}.", check=False) == answer

    eventually(lambda: resolves(""))
    router = bed.kubectl("get", "daemonset", "kube-router", *SYSTEM, "-o", "json")
    bed.kubectl("replace", "-f", "-", stdin=router.replace("192.0.2.0/24", f"{DNS}/32"))
    eventually(resolves, 120)
    assert bed.inside(WORKER, "curl -s 127.0.0.1:9254/health") == "OK"
    bed.inside(WORKER, HOSTING.text("forget-dns-cache.sh"))
    assert DNS not in bed.inside(WORKER, "iptables -t raw -S; ip address")
    eventually(resolves)


def test_a_cluster_starts_without_kube_proxy_and_can_get_and_lose_it(bed):
    bed.destroy()
    (bed.folder / "kubeconfig").unlink(missing_ok=True)
    without = {"cni": "none", "kubeProxy": {"enabled": False}}
    write(bed, without, workers=0)
    assert bed.killed_at("wait for a pod network", "up", "--yes").returncode == -9
    # The owner's pod network, which serves the one Service that CoreDNS needs.
    pods, mesh = bed.kubectl("get", "node", CONTROL, "-o", "jsonpath={.spec.podCIDR} {.status.addresses[0].address}").split()
    ipam = {"type": "host-local", "subnet": pods, "routes": [{"dst": "0.0.0.0/0"}]}
    network = {"cniVersion": "1.0.0", "name": "own", "plugins": [{"type": "bridge", "isGateway": True, "ipam": ipam}]}
    bed.inside(CONTROL, f"iptables -t nat -A PREROUTING -d 10.43.0.1 -p tcp -j DNAT --to {mesh}:6443")
    bed.inside(CONTROL, f"mkdir -p /etc/cni/net.d && echo '{json.dumps(network)}' >/etc/cni/net.d/10-own.conflist")
    assert bed.kubectl("get", "daemonsets", *SYSTEM, "-o", "name") == ""

    def has_rules():
        assert "kube-proxy" in bed.inside(CONTROL, "nft list tables")

    write(bed, {"cni": "none"}, workers=0)
    bed.up()
    eventually(has_rules)
    write(bed, without, workers=0)
    bed.up()
    assert bed.kubectl("get", "daemonsets", *SYSTEM, "-o", "name") == ""
    assert "kube-proxy" not in bed.inside(CONTROL, "nft list tables")
    assert "10.43.0.1" in bed.inside(CONTROL, "iptables -t nat -S PREROUTING")
    assert not drift(bed)

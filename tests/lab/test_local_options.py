"""Mounts, limits, chosen ports, and stop and start of provider `local`, on real containers without Kubernetes."""

import json
import socket
from contextlib import suppress
from dataclasses import replace

import pytest

from sloth import registry
from sloth.errors import MachinesError
from sloth.model.node_binary_and_image_types import Delivery
from tests.lab.test_local_provider import docker, eventually, with_lab

pytestmark = pytest.mark.lab


@pytest.fixture
def lab():
    yield from with_lab(Delivery())


def configure(lab, ports=(), **options):
    """Change the lab's spec; return the requests for its two nodes."""
    spec = lab.machines.spec
    spec = replace(spec, pools=(replace(spec.pools[0], options=options),), providers={"local": {"ports": list(ports)}})
    lab.machines = registry.provider("local").machines(spec, lambda event: None, Delivery())
    return [replace(lab.request(name), options=options) for name in ("control-1", "control-2")]


def planned(lab, requests):
    return [change.title for change in lab.machines.preview(requests, ())]


def greeting(port):
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=10) as connection:
            return connection.recv(100).decode().strip()
    except OSError:
        return ""


def test_mounts_survive_a_stop_and_the_end_of_the_cluster(lab, tmp_path):
    folder = tmp_path / 'a, "b" $HOME'
    mounts = [{"hostPath": str(folder), "nodePath": "/src"}, {"hostPath": str(folder), "nodePath": "/view", "readOnly": True}]
    requests = configure(lab, mounts=mounts)[:1]
    with pytest.raises(MachinesError) as caught:
        lab.machines.apply(requests)
    assert caught.value.code == "local/mount-missing" and lab.machines.leftovers() == []
    with pytest.raises(MachinesError, match="not found on this machine"):
        lab.machines.preflight([], {}, {})

    folder.mkdir()
    [node] = lab.machines.apply(requests)
    assert lab.ssh(node, "echo mine >/src/file; touch /view/other || cat /view/file") == "mine"
    assert lab.machines.stop_all() == ["control-1"] and lab.machines.stop_all() == []
    assert lab.machines.start_all() == ["control-1"] and lab.machines.start_all() == []
    assert lab.ssh(node, "cat /src/file") == "mine" and not node.outdated

    configure(lab, mounts=mounts[:1])
    assert "/view (read-only)" in lab.machines.survey()[0].outdated
    lab.machines.destroy()
    assert [path.read_text() for path in folder.iterdir()] == ["mine\n"]


def test_limits_are_set_changed_and_removed(lab):
    def limits():
        config = json.loads(docker("inspect", "--format", "{{json .HostConfig}}", node.id))
        return config["CpuQuota"], config["Memory"] >> 20

    cpus, memory = map(int, docker("info", "--format", "{{.NCPU}} {{.MemTotal}}").split())
    requests = configure(lab, cpus=1, memory="1Gi")[:1]
    [node] = lab.machines.apply(requests)
    assert limits() == (100_000, 1024)
    assert node.profile.kubelet["systemReserved"] == {"cpu": f"{cpus * 1000 - 1000}m", "memory": f"{(memory >> 20) - 1024}Mi"}

    for options, expected in (({"cpus": 0.5, "memory": "1.5Gi"}, (50_000, 1536)), ({}, (-1, memory >> 20))):
        requests = configure(lab, **options)[:1]
        assert planned(lab, requests) == ["update limits of control-1"]
        [node] = lab.machines.apply(requests)
        assert limits() == expected and planned(lab, requests) == []
    assert "systemReserved" not in node.profile.kubelet


def test_udp_port_reaches_the_first_node_alone_and_beside_tcp(lab):
    with socket.socket(type=socket.SOCK_DGRAM) as other:
        other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        other.bind(("127.0.0.1", 0))
        port = other.getsockname()[1]
        udp = {"hostPort": port, "nodePort": 30053, "protocol": "udp"}
        requests = configure(lab, ports=[udp])[:1]
        with pytest.raises(MachinesError, match="another program"):
            lab.machines.apply(requests)

    def answers():
        with socket.socket(type=socket.SOCK_DGRAM) as client, suppress(OSError):
            client.settimeout(2)
            client.sendto(b"hello", ("127.0.0.1", port))
            return client.recv(100) == b"hello"
        return False

    (node,) = lab.machines.apply(requests)
    lab.ssh(node, "ip address add 10.90.0.1/32 dev lo")
    lab.ssh(node, "systemd-run -q socat UDP-RECVFROM:30053,bind=10.90.0.1,fork EXEC:cat")
    lab.ssh(node, "systemd-run -q socat TCP-LISTEN:30053,bind=10.90.0.1,fork EXEC:hostname")
    assert planned(lab, requests) == [f"create ports 127.0.0.1:{port} -> 30053/udp"]
    for ports in ([udp], [udp, {**udp, "protocol": "tcp"}]):
        configure(lab, ports=ports)
        lab.machines.forward({"control-1": "10.90.0.1"})
        eventually(answers, 30)
        assert planned(lab, requests) == []
    eventually(lambda: greeting(port) == "control-1", 30)


def test_chosen_port_reaches_the_mesh_address_that_listens(lab):
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        requests = configure(lab, ports=[{"hostPort": port, "nodePort": 30080}])
        with pytest.raises(MachinesError) as caught:
            lab.machines.apply(requests)
        assert caught.value.code == "local/port-taken"

    mesh = {"control-1": "10.90.0.1", "control-2": "10.90.0.2"}
    nodes = lab.machines.apply(requests)
    for node in nodes:
        lab.ssh(node, f"ip address add {mesh[node.name]}/32 dev lo")
    lab.ssh(nodes[1], "systemd-run -q socat TCP-LISTEN:30080,bind=10.90.0.2,fork,reuseaddr EXEC:hostname")
    assert planned(lab, requests) == [f"create ports 127.0.0.1:{port} -> 30080"]
    lab.machines.forward(mesh)
    eventually(lambda: greeting(port) == "control-2", 30)
    assert [greeting(port) for _ in range(4)] == ["control-2"] * 4

    forwarder = docker("inspect", "--format", "{{.Id}}", f"sloth-{lab.name}-ports")
    lab.machines.apply(requests)
    lab.machines.forward(mesh)
    assert docker("inspect", "--format", "{{.Id}}", f"sloth-{lab.name}-ports") == forwarder and planned(lab, requests) == []

    docker("stop", forwarder)
    assert docker("inspect", "--format", "{{.State.ExitCode}}", forwarder) != "137"  # not killed after a wait
    lab.machines.start_all()
    eventually(lambda: greeting(port) == "control-2", 30)

    assert planned(lab, configure(lab)) == [f"delete ports 127.0.0.1:{port} -> 30080"]
    lab.machines.forward(mesh)
    assert greeting(port) == ""

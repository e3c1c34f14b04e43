"""Under the real systemd, a restart of a unit takes nothing away from pods, and a stop still does."""

from contextlib import closing

import pytest

from sloth.mesh import client_and_link_setup_steps
from sloth.model.node import Login
from sloth.node_setup.pod_network import pod_network_steps
from tests.lab.mesh_lab import Lab, eventually

pytestmark = pytest.mark.lab
GUEST_FILES = {
    "settings": "interface sloth0\n",
    "rules.nft": "table ip sloth_guests { map aliases { type ipv4_addr : ipv4_addr; }; chain arrive { }; }\n",
    "guard.nft": "",
    "peers.conf": "",
}


@pytest.fixture(scope="module")
def run():
    with closing(Lab()) as lab:
        cluster = lab.up(2)
        steps = pod_network_steps(cluster.nodes[0], cluster)
        steps += client_and_link_setup_steps.install_steps(
            {f"{client_and_link_setup_steps.FOLDER}/{name}": text for name, text in GUEST_FILES.items()}
        )
        results = lab.transport.open(Login(node="n-1", address="")).run(steps)
        assert results[-1].ok, results[-1].err
        yield lambda command: lab.inside("n-1", command)


def test_the_rules_of_pods_are_there_between_the_old_process_and_the_new(run):
    folder = "/etc/systemd/system/sloth-pod-network.service.d"
    witness = 'ExecStopPost=-/bin/sh -c "nft list tables | grep -c sloth_pods >>/run/seen"'
    run(f"mkdir {folder} && printf '%s\\n' '[Service]' '{witness}' >{folder}/witness.conf && systemctl daemon-reload")
    run("systemctl restart sloth-pod-network && systemctl try-restart sloth-pod-network")
    run("kill $(systemctl show -P MainPID sloth-pod-network)")
    eventually(lambda: run("wc -l </run/seen; systemctl show -P SubState sloth-pod-network") == "3\nrunning", timeout=60)
    run("systemctl stop sloth-pod-network")
    assert run("cat /run/seen").split() == ["1", "1", "1", "0"]


def test_links_outlast_a_restart(run):
    identify = "nft -a list table ip sloth_guests | head -n 1"
    before = run(identify)
    run("systemctl restart sloth-guests")
    assert "handle" in before and run(identify) == before
    run("systemctl stop sloth-guests")
    assert "sloth_guests" not in run("nft list tables")


def test_the_mesh_outlasts_a_restart(run):
    before = run("cat /sys/class/net/sloth0/ifindex")
    run("systemctl restart sloth-mesh && ping -c1 -w20 10.212.0.2")
    assert run("cat /sys/class/net/sloth0/ifindex") == before
    eventually(lambda: run("systemctl show -P SubState sloth-mesh-watch") == "running", timeout=60)
    run("systemctl stop sloth-mesh && [ ! -e /sys/class/net/sloth0 ]")
    eventually(lambda: run("pgrep -x wireguard-go || true") == "", timeout=60)
    run("systemctl start sloth-mesh && systemctl stop sloth-mesh && systemctl start sloth-mesh && ping -c1 -w30 10.212.0.2")

"""With the real cloud-init and systemd, the current NAT rule outlasts the one in a machine's user-data."""

import json
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from sloth.model.node import Login
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.hosts.update_nat_rule import nat_steps
from tests.lab.mesh_lab import Bare, Lab, LogIn, docker

SEED = "/var/lib/cloud/seed/nocloud"


def test_the_unit_runs_after_the_user_data_of_an_older_release():
    older = Path(__file__).with_name("forward-0.3.0.txt").read_text()
    boot = [["sleep", "3"], ["sh", "-c", older, "sh", "10.110.0.0/16"], ["touch", "/run/booted"]]
    with closing(Lab()) as lab:
        cluster = lab.cluster(1)
        node = replace(cluster.nodes[0], lease=replace(cluster.nodes[0].lease, provider="hcloud"))
        container = lab.container(node.name)

        def reboot():
            docker("restart", container)
            lab.booted(node.name)

        def is_current():
            return "ct status dnat accept" in lab.inside(node.name, "test -e /run/booted && nft list table ip sloth-nat")

        write = f"echo 'instance-id: older' >{SEED}/meta-data; cat >{SEED}/user-data"
        docker("exec", "-i", container, "sh", "-c", write, stdin=f"#cloud-config\n{json.dumps({'bootcmd': boot})}".encode())
        reboot()
        assert not is_current()
        lab.transport.open(Login(node=node.name, address="")).run(nat_steps(node, cluster))
        assert is_current()
        reboot()
        assert is_current()
        assert nat_steps(node, lab.phases(cluster, LogIn(), Inspect(Bare()))) == []

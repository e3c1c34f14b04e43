"""Nodes join at an address that works whichever servers there are."""

import re
import subprocess
from urllib.parse import urlsplit

import pytest
import yaml

from sloth.k3s_family.join_load_balancer import render_membership_file
from sloth.node_setup.local_api_load_balancer import BALANCER_CONFIG
from sloth.node_setup.port_conflicts import listeners

from .clusters import BOTH, NAMES, RKE2, cluster, files, variant_of

COVERS = ("sloth/node_setup/port_conflicts.py",)


def find_targets(config, address):
    backend = re.search(rf"bind {address}\n.*?\nbackend (.*?)\n\n", config, re.S)[1]
    return re.findall(r"^  server \S+ (\S+)$", backend, re.M)


def read_join_url(plugin, node):
    return urlsplit(yaml.safe_load(render_membership_file(node, variant_of(plugin)))["server"])


@pytest.mark.parametrize("servers", [1, 3])
@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
def test_every_join_address_leads_to_all_supervisors(plugin, servers):
    of = cluster(plugin, servers, 1)
    supervisors = [f"{server.mesh_address}:{variant_of(plugin).supervisor_port}" for server in of.control_plane]
    for node in of.nodes:
        assert find_targets(files(plugin, of, node)[BALANCER_CONFIG], read_join_url(plugin, node).netloc) == supervisors


def test_what_an_rke2_agent_derives_from_its_join_address_exists():
    of = cluster(RKE2, 3, 1)
    url = read_join_url(RKE2, of.workers[0])
    assert url.port == 9345
    assert url.hostname != "127.0.0.1"
    api_servers = [f"{server.mesh_address}:6443" for server in of.control_plane]
    assert find_targets(files(RKE2, of, of.workers[0])[BALANCER_CONFIG], f"{url.hostname}:6443") == api_servers


def test_only_the_balancers_own_address_does_not_count_as_taken():
    lines = [f'LISTEN 0 128 {host}:9345 *:* users:(("haproxy",pid={pid},fd=3))' for pid, host in enumerate(["127.0.0.2", "*"])]
    script = "ss() { cat; }; " + listeners([9345], own_address="127.0.0.2")
    assert subprocess.check_output(["sh", "-c", script], input="\n".join(lines), text=True) == "port 9345 haproxy 1\n"


@pytest.mark.parametrize("state", ["new", "joining", "member"])
def test_an_agent_of_an_earlier_release_is_moved_once(state, tmp_path):
    of, variant = cluster(RKE2, 1, 1), variant_of(RKE2)
    [step] = [
        step for step in RKE2.prepare(of.workers[0], of) if step.title.startswith("update the join address, which restarts")
    ]
    script = f'systemctl() {{ echo "$1"; }}; ({step.unless}) || ({step.run})'
    for path, name in {variant.membership: "membership", variant.note: "note", "/run/sloth/rke2-agent.loaded": "loaded"}.items():
        script = script.replace(path, name)
    membership, loaded = tmp_path / "membership", tmp_path / "loaded"
    if state != "new":
        membership.write_text("server: https://127.0.0.1:9346\n")
        loaded.touch()
    if state == "member":
        (tmp_path / "note").write_text("joined")
    calls = subprocess.check_output(["sh", "-ec", f"{script}\n{script}"], cwd=tmp_path, text=True).split()
    assert calls == (["try-restart"] if state == "joining" else [])
    assert not loaded.exists()
    if state == "new":
        assert not membership.exists()
    else:
        assert membership.read_text() == render_membership_file(of.workers[0], variant)

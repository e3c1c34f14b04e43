"""What `hardening: cis` adds to servers of K3s and RKE2."""

import os
import re
import shutil
import subprocess
from dataclasses import replace

import pytest

from sloth import registry
from sloth.k3s_family.cis_hardening import list_hardening_warnings
from sloth.k3s_family.render_config_files import AUTHENTICATION
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put
from sloth.model.spec import KubernetesSpec
from sloth.node_setup.local_api_load_balancer import BALANCER_CONFIG
from tests.unit.k3s_family import clusters
from tests.unit.k3s_family.clusters import cluster


@pytest.mark.parametrize(
    ("name", "files"),
    [("k3s", "server/tls -maxdepth 1 -name '*.crt'"), ("rke2", "agent/pod-manifests -maxdepth 1 -name '*.yaml'")],
)
def test_files_that_the_supervisor_leaves_open_are_closed_after_each_start(name, files):
    plugin = registry.distribution(name)
    made = cluster(plugin, 1, 1)
    made = replace(made, record=replace(made.record, hardening="cis"))
    texts = {
        node.is_control_plane: [x.content for x in plugin.prepare(node, made) if isinstance(x, Put) and "sloth-modes" in x.path]
        for node in made.nodes
    }
    line = f"ExecStartPost=-/usr/bin/find /var/lib/rancher/{name}/{files} -perm /077 -exec chmod 600 {{}} +"
    assert line in texts[True][0].splitlines()
    assert texts[False] == []


def at_level(plugin, level, **flags):
    made = cluster(plugin, 1, 1, spec={"kubernetes": KubernetesSpec(args={"apiServer": flags})})
    return replace(made, record=replace(made.record, hardening=level))


@pytest.mark.parametrize("name", ["k3s", "rke2"])
@pytest.mark.parametrize(
    ("level", "flags", "closed"), [("standard", {}, False), ("cis", {}, True), ("cis", {"anonymous-auth": "true"}, False)]
)
def test_flag_file_balancer_and_announcement_agree_on_anonymous_requests(name, level, flags, closed):
    plugin = registry.distribution(name)
    made = at_level(plugin, level, **flags)
    server, worker = (clusters.files(plugin, made, node) for node in made.nodes)
    assert ("anonymous-auth=false" in server[plugin.variant.config]) == closed
    assert ("anonymous:" not in server[AUTHENTICATION]) == closed
    assert (" crt " in server[BALANCER_CONFIG]) == closed
    assert ("200,401" in worker[BALANCER_CONFIG]) == closed
    assert " crt " not in worker[BALANCER_CONFIG]
    assert list_hardening_warnings(made) == []
    still_open = replace(made, facts={made.nodes[0].name: Facts(values={"kube.anonymous": "limited"})})
    assert bool(list_hardening_warnings(still_open)) == closed


def test_addresses_of_running_pods_stay_and_those_of_an_earlier_boot_go(tmp_path):
    text = clusters.files(clusters.K3S, at_level(clusters.K3S, "cis"))["/usr/local/lib/sloth/cis"]
    script = re.sub(r"(?<=[= ])/(run|var)/", rf"{tmp_path}/\1/", text)
    link = tmp_path / "run/sloth/ipam"

    def start():
        subprocess.run(["sh", "-c", script, "cis", "addresses"], check=True)
        return [path.name for path in link.iterdir()]

    link.mkdir(parents=True)
    for reboot in (shutil.rmtree, os.unlink):
        (link / "10.42.0.2").touch()
        assert start() == ["10.42.0.2"]
        reboot(link)
        assert start() == []
        assert link.resolve().parent == tmp_path / "var/lib/cni/networks"


@pytest.mark.parametrize("name", ["k3s", "rke2"])
def test_the_probe_lists_nodes_although_anonymous_requests_are_refused(name, tmp_path):
    plugin = registry.distribution(name)
    variant = plugin.variant
    programs = {
        variant.kubectl: '[ "${0##*/}" = kubectl ] && echo a:True',  # K3s decides by its name (k3s-io/k3s cmd/k3s/main.go)
        "/usr/local/bin/curl": 'case "$*" in *--cert*) echo ok ;; *) echo Unauthorized ;; esac',
        "/usr/local/bin/systemctl": "echo active",
        f"/etc/systemd/system/{variant.server_unit}.service": "",
        variant.note: "",
    }
    for path, text in programs.items():
        file = tmp_path / path[1:]
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"#!/bin/sh\n{text}\n")
        file.chmod(0o755)
    (tmp_path / "usr/local/bin/kubectl").symlink_to(tmp_path / variant.kubectl[1:])
    script = re.sub(r"(?<=[ (<])/(etc|run|usr|var)/", rf"{tmp_path}/\1/", plugin.probe())
    env = {"PATH": f"{tmp_path}/usr/local/bin:/usr/bin:/bin"}
    facts = subprocess.run(["sh", "-c", script], env=env, capture_output=True, text=True, check=True).stdout.split()
    assert {"kube.api=ok", "kube.nodes=a:Ready"} <= set(facts)

"""The mesh as released versions of sloth set it up, taken from the project's history."""

from __future__ import annotations

import re
import subprocess
import sys
from dataclasses import replace
from types import ModuleType, SimpleNamespace

import pytest

from sloth.mesh.interface_name_and_paths import OWN, SHARED
from sloth.mesh.wireguard_setup_steps import SCRIPT, UNIT
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Step
from tests.mesh.lab import Lab
from tests.runner.suites import ROOT

LAYOUTS = {"47d5082": SHARED, "aeb5ac0c": OWN}
# The released module imports the current code, in which these have other names.
_RENAMED = {
    "model.cluster": "model.cluster_run_snapshot",
    "model.packet_filter": "model.detect_nftables_bypass",
    "model.step": "model.node_step_types",
    "mesh.layout": "mesh.interface_name_and_paths",
    "node_setup.marks": "node_setup.node_markers",
    "node_setup.text": "node_setup.file_templates",
    "node_setup.unit": "node_setup.systemd_unit",
    "bypasses_filter": "may_bypass_nftables",
    "may_have_table": "may_have_kube_proxy_table",
}


def _file(commit: str, path: str) -> str:
    done = subprocess.run(["git", "show", f"{commit}:{path}"], cwd=ROOT, capture_output=True, text=True, check=False)
    return done.stdout or pytest.skip(f"this copy of the project has no commit {commit}")


def _run_module(commit: str, path: str, module: ModuleType) -> None:
    source = _file(commit, path)
    for released, current in _RENAMED.items():
        source = source.replace(released, current)
    exec(source, vars(module))


def pod_network_steps(node: Node, cluster: Cluster, commit: str) -> list[Step]:
    """Build that version's steps for the pod network, with its scripts."""

    def render(name: str, **values: str) -> str:
        return re.sub("@([A-Z_]+)@", lambda found: values[found[1]], _file(commit, f"sloth/node_setup/files/{name}"))

    old = ModuleType(f"network_{commit}")
    _run_module(commit, "sloth/node_setup/network.py", old)
    vars(old)["HOSTING"] = SimpleNamespace(text=render)
    return old.pod_network_steps(node, cluster)


def set_up(lab: Lab, commit: str) -> None:
    """Give the lab's nodes that version's script, unit and files, and its record their keys."""
    layout, old = LAYOUTS[commit], sys.modules.setdefault(f"wireguard_{commit}", ModuleType(f"wireguard_{commit}"))
    _run_module(commit, "sloth/mesh/wireguard.py", old)
    record, keys = replace(lab.record, mesh_interface=layout.interface), {}
    for name, host in lab.members.items():
        make = f"umask 077; mkdir -p {layout.peers}; wg genkey | tee {layout.private_key} | wg pubkey | tee {layout.public_key}"
        keys[name] = host(make)
        record = record.with_node(name, mesh_public_key=keys[name])
    lab.state.save(record)
    view = old.MeshView(nodes=lab.cluster().nodes, keys=keys, seed=record.mesh_seed, port=51820, mtu=1420)
    for host in lab.members.values():
        host.put(SCRIPT, _file(commit, "templates/mesh/sloth-mesh"), 0o755)
        host.put(UNIT, _file(commit, "templates/mesh/sloth-mesh.service"), 0o644)
        host.put(layout.settings, old.settings(host.node, view))
        for name, text in old.peer_files(host.node, view).items():
            host.put(layout.peer(name), text)
        host("systemctl enable sloth-mesh; systemctl start sloth-mesh")

"""Records on each existing host what sloth is about to change there, so that `down` can undo exactly those changes.

This record is called the host's inventory. It covers the mesh setup and the preparation for Kubernetes.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from contextlib import suppress
from shlex import quote
from typing import Any

from sloth.backup.remove_systemd_timer import remove_timer
from sloth.contracts.artifact_install_steps import FOLDER as ARTIFACTS
from sloth.contracts.distribution import Distribution
from sloth.mesh import trusted_network_tunnel_bypass
from sloth.mesh import wireguard_setup_steps as mesh
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.mesh.tailscale import node_steps as tailscale
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Result, Script, Step, run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, Say
from sloth.node_setup.custom.undo_log import UNDO_ALL
from sloth.node_setup.kubelet_defaults import LOGIND_FILE, LOGIND_TEXT, SHUTDOWN
from sloth.node_setup.labels_taints_kubelet_config import kubelet_settings
from sloth.node_setup.local_api_load_balancer import BALANCER_CONFIG, BALANCER_UNIT
from sloth.node_setup.packages import BEGUN
from sloth.node_setup.pod_network import CONF_DIR, POD_NETWORK_UNITS, get_cni_config_path
from sloth.node_setup.prepare_operating_system import HOST_FILES
from sloth.node_setup.proxy_and_certificates import OUTBOUND_FILES, remove_proxy_and_ca_steps
from sloth.node_setup.track_and_undo_host_changes import begin_inventory_steps, hash_written_files, list_written_paths
from sloth.phases.completion_marker import FOLDER, digest_steps, with_stamp

_STAMP = "inventory"
# The paths that nodes of every distribution receive. sloth's directories are listed by subdirectory, because a host may also keep
# sloth's state or specs in them.
_NODE_PATHS = (
    *(f"/var/lib/sloth/{name}" for name in ("artifacts", "aside", "backup", "images", "maintain", "restore", "snapshots")),
    *(f"/etc/sloth/{name}" for name in ("apiserver", "backup", "registries")),
    *(f"/etc/systemd/system/{unit}.service" for unit in (BALANCER_UNIT, *POD_NETWORK_UNITS)),
    *HOST_FILES,
    BALANCER_CONFIG,
    get_cni_config_path(),
    "/var/lib/kubelet",
    "/var/lib/cni",
    "/var/log/pods",
    "/var/log/containers",
    "/usr/libexec/kubernetes",
    "/opt/local-path-provisioner/pvc-*",
)
_CNI_PATHS = (CONF_DIR, "/opt/cni/bin")  # written by the pods of other pod networks


def take_inventory(cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
    """Take the inventory of each existing host. This is the first change, after which the host belongs to this cluster."""
    scripts = {}
    for node in cluster.answering:
        steps = build_mesh_inventory_steps(node, cluster)
        if steps and not cluster.fact(node.name).stamped(_STAMP, digest_steps(steps)):
            scripts[node.name] = script_from_steps(with_stamp(_STAMP, steps, list_written_paths(steps)))
    if scripts:
        yield Each(title="take the inventory of existing hosts", scripts=scripts)


def build_mesh_inventory_steps(node: Node, cluster: Cluster) -> list[Step]:
    paths = (FOLDER, BEGUN, "/usr/local/lib/sloth", *OUTBOUND_FILES, *mesh.host_paths(layout_of(cluster.record)))
    if cluster.spec.mesh.kind == "tailscale":
        paths = (*paths, ARTIFACTS, *tailscale.HOST_PATHS)
    if cluster.spec.mesh.trusted:
        paths = (*paths, *trusted_network_tunnel_bypass.HOST_PATHS)
    has_setup = not cluster.spec.host_setup(node.lease.pool).is_empty
    return begin_inventory_steps(
        "mesh", node, cluster, paths, [*([UNDO_ALL] if has_setup else []), *build_mesh_stop_steps(cluster)]
    )


def build_mesh_stop_steps(cluster: Cluster) -> list[Do]:
    tailnet = [tailscale.leave_tailnet()] if cluster.spec.mesh.kind == "tailscale" else []
    return [*tailnet, mesh.stop_mesh(layout_of(cluster.record)), *remove_proxy_and_ca_steps()]


def build_prepare_inventory_steps(distribution: Distribution, node: Node, cluster: Cluster, steps: Sequence[Step]) -> list[Step]:
    """Return steps that record what sloth is about to change on an existing host, so that the changes can be undone later.

    `steps` are the steps that prepare the host for Kubernetes, and the returned steps must run before them. The returned steps
    add the affected paths, the digests of the new files and the commands that stop the node to the host's inventory. A machine
    that sloth created needs no inventory, because the machine is deleted as a whole, so the result is empty.
    """
    if not node.machine.existing:
        return []
    if SHUTDOWN.items() <= kubelet_settings(node, cluster, {}).items():
        steps = [*steps, Put(path=LOGIND_FILE, content=LOGIND_TEXT)]  # only for the inventory; the kubelet writes this file
    paths = [
        *_NODE_PATHS,
        *_list_changed_paths(distribution, node, cluster, steps),
        *(_CNI_PATHS if cluster.spec.network.cni != "mesh" else ()),
    ]
    installed = {step.installs for step in steps if isinstance(step, Do) and step.installs}
    downloads = {artifact.path: artifact.sha256 for artifact in cluster.delivery.artifacts if artifact.path in installed}
    stop = [*_collect_do_steps(distribution.remove(node, cluster)), remove_timer()]
    return begin_inventory_steps("prepare", node, cluster, paths, stop, digests=downloads | hash_written_files(steps))


def warn_about_replaced_files(distribution: Distribution, cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
    """Before a host is first prepared, warn about the existing files that sloth will move aside."""
    scripts = {}
    for node in cluster.answering:
        if node.machine.existing and not cluster.fact(node.name).get("host.prepared"):
            there = cluster.at(node.name)
            paths = _list_changed_paths(distribution, node, there, distribution.prepare(node, there))
            # The mesh phase has already written the proxy and CA files, so they belong to sloth.
            scripts[node.name] = _find_existing_files([path for path in paths if path not in OUTBOUND_FILES])
    found = (yield Each(title="check for conflicting files", scripts=scripts)) if scripts else {}
    for name, files in found.items():
        if files:
            yield Say(text=f"{name}: sloth replaces {', '.join(files)}, and puts them back when the host leaves", warning=True)


def _list_changed_paths(distribution: Distribution, node: Node, cluster: Cluster, steps: Sequence[Step]) -> list[str]:
    return [*distribution.host_paths(node, cluster), *list_written_paths(steps)]


def _find_existing_files(paths: Sequence[str]) -> Script[list[str]]:
    words = " ".join(map(quote, sorted(set(paths))))
    result = yield from run_step(
        Ask(title="check for conflicting files", run=f'for path in {words}; do [ ! -f "$path" ] || echo "$path"; done')
    )
    return result.out.splitlines()


def _collect_do_steps(script: Script[None]) -> list[Do]:
    """Collect the `Do` steps that a script yields if all its steps succeed."""
    found: list[Step] = []
    with suppress(StopIteration):
        wanted = next(script)
        while True:
            found += wanted if isinstance(wanted, list) else [wanted]
            wanted = script.send([Result() for _ in wanted] if isinstance(wanted, list) else Result())
    return [step for step in found if isinstance(step, Do)]

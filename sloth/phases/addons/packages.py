"""Installs the packages and files that addons need on the hosts."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from sloth.addon_manager.select_and_order_addons import chosen
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do, Put, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.node_setup.prepare_operating_system import host_packages
from sloth.node_setup.track_and_undo_host_changes import begin_inventory_steps, hash_written_files
from sloth.phases.completion_marker import digest_steps, with_stamp

_STAMP = "addons"


@dataclass(frozen=True)
class AddonPackages:
    """A phase that installs the addons' packages and files on every node that lacks the matching completion marker."""

    title: str = "Packages for addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Install the packages and files. On existing hosts, `down` later removes the files but keeps the packages."""
        hosts = [each.addon.host for each in chosen(cluster.spec, cluster.version) if each.addon.host]
        packages = {command: package for host in hosts for command, package in host["packages"].items()}
        units = [unit for host in hosts for unit in host.get("services", ())]
        starts = [
            Do(title=f"start {unit}", run=f"systemctl enable -q --now {unit}", hint=f"journalctl -u {unit}") for unit in units
        ]
        files = [_build_put_step(file) for host in hosts for file in host.get("files", ())]
        paths = [file.path for file in files]
        scripts = {}
        for node in cluster.answering if hosts else ():
            notes = begin_inventory_steps(_STAMP, node, cluster, paths, (), digests=hash_written_files(files)) if files else []
            steps = [*notes, *host_packages(node, packages), *files, *starts]
            if not cluster.fact(node.name).stamped(_STAMP, digest_steps(steps)):
                scripts[node.name] = script_from_steps(with_stamp(_STAMP, steps, paths))
        if scripts:
            yield Each(title="install packages for addons", scripts=scripts)
        return cluster


def _build_put_step(file: Mapping[str, str]) -> Put:
    unit = file.get("reload")
    reload = f"! systemctl is-active -q {unit} || systemctl reload {unit}" if unit else ""
    return Put(path=file["path"], content=file["content"], then=reload)

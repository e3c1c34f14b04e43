"""Phase: install the packages that addons need on hosts."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.catalogue.choice import chosen
from sloth.model.cluster import Cluster
from sloth.model.phase import Each, PhaseRun
from sloth.model.step import Do, once
from sloth.node_setup.host import host_packages
from sloth.phases.stamp import digest, with_stamp

_STAMP = "addons"


@dataclass(frozen=True)
class AddonPackages:
    """On nodes without the stamp for them."""

    title: str = "Packages for addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        hosts = [each.addon.host for each in chosen(cluster.spec, cluster.version) if each.addon.host]
        packages = {command: package for host in hosts for command, package in host["packages"].items()}
        units = [unit for host in hosts for unit in host.get("services", ())]
        starts = [
            Do(title=f"start {unit}", run=f"systemctl enable -q --now {unit}", hint=f"journalctl -u {unit}") for unit in units
        ]
        scripts = {}
        for node in cluster.nodes if hosts else ():
            steps = [*host_packages(node, packages), *starts]
            if not cluster.fact(node.name).stamped(_STAMP, digest(steps)):
                scripts[node.name] = once(with_stamp(_STAMP, steps, []))
        if scripts:
            yield Each(title="install packages for addons", scripts=scripts)
        return cluster

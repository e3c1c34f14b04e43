"""The flows of `sloth recover`: the diagnosis, then one per kind of repair."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from sloth.certificates.kubelets import RenewKubeletLogins
from sloth.certificates.renew import RenewCertificates
from sloth.cluster.up import phases as up
from sloth.cluster.versions import Versions
from sloth.model.maintenance import own_node
from sloth.model.phase import Phase
from sloth.operations.recover.containerd import ResetContainerd
from sloth.operations.recover.diagnosis import Problem
from sloth.operations.recover.phase import Diagnose, PrepareAgain, RemoveDamagedMembers, StartServices
from sloth.phases.addon_packages import AddonPackages
from sloth.phases.addons import Addons
from sloth.phases.connect import Connect
from sloth.phases.health_probe import HealthProbe
from sloth.phases.inspect import Inspect
from sloth.phases.invitations import ReadCalls
from sloth.phases.kubeconfig import ReadKubeconfig
from sloth.phases.old_nodes import RetireOldNodes
from sloth.phases.register_nodes import RegisterNodes
from sloth.phases.settle import ClusterServices
from sloth.phases.survey import Survey
from sloth.phases.tools import Tools


def diagnosis(tools: Tools, report: Callable[[Sequence[Problem]], None]) -> list[Phase]:
    """Return the phases that diagnose the whole cluster. They change nothing."""
    return [
        Survey(),
        Connect(tools.login_for, rotate=False),
        # A round must not wait minutes for an API that it is about to repair.
        HealthProbe(tools.distribution, impatient=bool(own_node())),
        Diagnose(tools.distribution, report),
    ]


def _inspect(tools: Tools) -> list[Phase]:
    return [Survey(), Connect(tools.login_for, rotate=False), Inspect(tools.distribution, lenient=True)]


def services(tools: Tools, names: Sequence[str], report_broken: Callable[[str], None]) -> list[Phase]:
    """Start the services of these nodes."""
    return [*_inspect(tools), StartServices(names, report_broken)]


def register(tools: Tools) -> list[Phase]:
    """Return the phases that re-register nodes whose Node object was deleted, with their labels and taints."""
    return [*_inspect(tools), Versions(), RegisterNodes(), ClusterServices(tools.distribution)]


def reinstall(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Install Kubernetes on these nodes again."""
    return [*_inspect(tools), Versions(), PrepareAgain(tools.distribution, names)]


def containerd(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Return the phases that reset containerd's data on these nodes.

    They handle one node at a time, because an etcd member may still run there.
    """
    resets = [
        ResetContainerd(tools.distribution, name, PrepareAgain(tools.distribution, [name]), tools.kept_images) for name in names
    ]
    return [*_inspect(tools), Versions(), *resets]


def kubelet_logins(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Let these kubelets log in again. A kubelet with an expired certificate does not start."""
    return [*_inspect(tools), RenewKubeletLogins(tools.distribution, names)]


def certificates(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Renew expired certificates without waiting for other control planes, which may have the same problem."""
    return [*_inspect(tools), RenewCertificates(tools.distribution, names, expired=True), ReadKubeconfig(tools.distribution)]


def members(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Return the phases that remove these control-plane nodes from etcd and Kubernetes and move their data aside.

    The phases of `up` rejoin the nodes.
    """
    return [*_inspect(tools), RemoveDamagedMembers(tools.distribution, names)]


def again(tools: Tools, addons: Sequence[str]) -> list[Phase]:
    """The phases of `up` with only these addons: start or recreate machines, complete interrupted joins, correct the mesh."""
    return [_limit(phase, addons) for phase in up(tools)]


def _limit(phase: Phase, addons: Sequence[str]) -> Phase:
    if isinstance(phase, ReadCalls):
        return replace(phase, follows_spec=False)
    if isinstance(phase, Addons):
        return replace(phase, only=addons) if addons else AddonPackages()
    if isinstance(phase, RetireOldNodes):
        return replace(phase, again=[_limit(each, addons) for each in phase.again])
    return phase

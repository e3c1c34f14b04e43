"""The flows of `sloth recover`: the diagnosis, then one per kind of repair."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from sloth.certificates.renew_control_plane_phase import RenewCertificates
from sloth.certificates.sign_kubelet_certificates import RenewKubeletLogins
from sloth.cluster.select_versions_during_upgrade import SelectNodeVersions
from sloth.cluster.up_phases import list_up_phases
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.phase_and_request_types import Phase
from sloth.operations.recover.diagnose_and_repair_phases import Diagnose, PrepareAgain, RemoveDamagedMembers, StartServices
from sloth.operations.recover.diagnosis import Problem
from sloth.operations.recover.reset_containerd_database import ResetContainerd
from sloth.phases.addons.apply import Addons
from sloth.phases.addons.packages import AddonPackages
from sloth.phases.admit_invited_hosts import ReadInvitationCalls
from sloth.phases.collect_health_data import HealthProbe
from sloth.phases.find_machines import Survey
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.await_ready import ClusterServices
from sloth.phases.kubernetes.reregister_deleted_nodes import RegisterNodes
from sloth.phases.kubernetes.save_admin_kubeconfig import ReadKubeconfig
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.nodes.keep_until_replaced import RetireOldNodes


def diagnosis_phases(tools: Tools, report: Callable[[Sequence[Problem]], None]) -> list[Phase]:
    """Return the phases that diagnose the whole cluster. They change nothing."""
    return [
        Survey(),
        Connect(tools.login_for, rotate=False),
        # A round must not wait minutes for an API that it is about to repair.
        HealthProbe(tools.distribution, impatient=bool(get_local_node_name())),
        Diagnose(tools.distribution, report),
    ]


def _inspection_phases(tools: Tools) -> list[Phase]:
    return [Survey(), Connect(tools.login_for, rotate=False), Inspect(tools.distribution, lenient=True)]


def service_start_phases(tools: Tools, names: Sequence[str], report_broken: Callable[[str], None]) -> list[Phase]:
    """Start the services of these nodes."""
    return [*_inspection_phases(tools), StartServices(names, report_broken)]


def register(tools: Tools) -> list[Phase]:
    """Return the phases that re-register nodes whose Node object was deleted, with their labels and taints."""
    return [*_inspection_phases(tools), SelectNodeVersions(), RegisterNodes(), ClusterServices(tools.distribution)]


def reinstall_phases(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Install Kubernetes on these nodes again."""
    return [*_inspection_phases(tools), SelectNodeVersions(), PrepareAgain(tools.distribution, names)]


def containerd_reset_phases(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Return the phases that reset containerd's data on these nodes.

    They handle one node at a time, because an etcd member may still run there.
    """
    resets = [
        ResetContainerd(tools.distribution, name, PrepareAgain(tools.distribution, [name]), tools.kept_images) for name in names
    ]
    return [*_inspection_phases(tools), SelectNodeVersions(), *resets]


def kubelet_login_renewal_phases(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Let these kubelets log in again. A kubelet with an expired certificate does not start."""
    return [*_inspection_phases(tools), RenewKubeletLogins(tools.distribution, names)]


def certificate_renewal_phases(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Renew expired certificates without waiting for other control planes, which may have the same problem."""
    return [
        *_inspection_phases(tools),
        RenewCertificates(tools.distribution, names, expired=True),
        ReadKubeconfig(tools.distribution),
    ]


def member_removal_phases(tools: Tools, names: Sequence[str]) -> list[Phase]:
    """Return the phases that remove these control-plane nodes from etcd and Kubernetes and move their data aside.

    The phases of `up` rejoin the nodes.
    """
    return [*_inspection_phases(tools), RemoveDamagedMembers(tools.distribution, names)]


def up_phases_for_repair(tools: Tools, addons: Sequence[str]) -> list[Phase]:
    """The phases of `up` with only these addons: start or recreate machines, complete interrupted joins, correct the mesh."""
    return [_limit_phase_to_addons(phase, addons) for phase in list_up_phases(tools)]


def _limit_phase_to_addons(phase: Phase, addons: Sequence[str]) -> Phase:
    if isinstance(phase, ReadInvitationCalls):
        return replace(phase, follows_spec=False)
    if isinstance(phase, Addons):
        return replace(phase, only=addons) if addons else AddonPackages()
    if isinstance(phase, RetireOldNodes):
        return replace(phase, again=[_limit_phase_to_addons(each, addons) for each in phase.again])
    return phase

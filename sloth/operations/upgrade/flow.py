"""The flows of `sloth upgrade`: the checks, then node after node with health gates."""

from __future__ import annotations

from sloth.certificates.sign_kubelet_certificates import RenewKubelets
from sloth.cluster.select_versions_during_upgrade import SelectNodeVersions
from sloth.model.phase_and_request_types import Phase
from sloth.operations.upgrade.phase_check_snapshot_and_begin import BeginUpgrade
from sloth.operations.upgrade.phase_etcd import UpgradeEtcd
from sloth.operations.upgrade.phase_finish import FinishUpgrade
from sloth.operations.upgrade.phase_inspect import InspectCluster
from sloth.operations.upgrade.phase_nodes import PreloadImages, UpgradeControlPlane, UpgradeWorkers
from sloth.operations.upgrade.phase_patch_container_runtime import PatchRuntime
from sloth.phases.backup.schedule import BackupSchedule
from sloth.phases.find_machines import Survey
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.hosts.unpin_images import UnpinImages
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.await_ready import ClusterServices
from sloth.phases.kubernetes.save_admin_kubeconfig import ReadKubeconfig
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.nodes.rolling.split_into_batches import RolloutSettings
from sloth.phases.nodes.rolling.spread_dns import SpreadDns


def plan_phases(tools: Tools) -> list[Phase]:
    """Return the phases of `upgrade plan`: one query per node, and one about the whole cluster. They change nothing."""
    return [
        Survey(keeps_stopped=True),
        Connect(tools.login_for, rotate=False),
        Inspect(tools.distribution, lenient=True),
        InspectCluster(tools.distribution),
    ]


def apply_phases(tools: Tools, pace: RolloutSettings, prediction: Phase | None = None, *, by: str = "") -> list[Phase]:
    """Return the phases of `upgrade apply`, in order. `prediction` reports the outage, unless a prompt has already done so."""
    return [
        *plan_phases(tools),
        *([prediction] if prediction else []),
        BeginUpgrade(tools.distribution, by=by),
        PreloadImages(tools.distribution),
        UpgradeEtcd(tools.distribution),
        UpgradeControlPlane(tools.distribution, pace),
        UpgradeWorkers(tools.distribution, pace),
        RenewKubelets(tools.distribution),  # as kubeadm has renewed the others
        ClusterServices(tools.distribution),
        SpreadDns(tools.distribution),
        ReadKubeconfig(tools.distribution),  # its certificate was renewed with the control planes' own
        FinishUpgrade(tools.distribution),
        BackupSchedule(tools.distribution, tools.backup_sending),  # backups name the version that made them
        UnpinImages(tools.distribution),
    ]


def runtime_patch_phases(tools: Tools) -> list[Phase]:
    """List the phases of an `upgrade apply` that only has patches of containerd or runc to install."""
    return [
        Survey(keeps_stopped=True),
        Connect(tools.login_for, rotate=False),
        Inspect(tools.distribution, skips_silent=True),
        SelectNodeVersions(),
        PatchRuntime(tools.distribution),
    ]

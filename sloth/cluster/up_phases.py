"""Defines the workflow of `sloth up`, which turns a spec into a cluster whose nodes are all Ready.

Each phase checks the cluster first and requests only the missing work. A second run therefore changes nothing, and an interrupted
run is resumed by the next run. Restores use the same lists of phases, so a new phase also runs during a restore. Wrap a phase in
`_unless` if it would change the restored objects.
"""

from __future__ import annotations

from sloth.cluster.check_nodes_missing_in_state import RefuseUnrecordedNodes
from sloth.cluster.initial_up_and_restore_phases import machine_phases, maintenance_check_phases
from sloth.cluster.select_versions_during_upgrade import SelectNodeVersions
from sloth.model.phase_and_request_types import Phase
from sloth.phases.addons.apply import PrefetchAddons, addon_phases
from sloth.phases.addons.start import StartAddons
from sloth.phases.admit_invited_hosts import CloseInvitations
from sloth.phases.apply_custom_host_setup import SetUpMembers, SetUpNewHosts
from sloth.phases.backup.schedule import BackupSchedule, FirstBackup
from sloth.phases.certificates.renew import RenewDueCertificates
from sloth.phases.cluster_links import ConfigureLinkDns, SetUpLinksAndClients
from sloth.phases.hosts.copy_images_to_new_nodes import LoadedImages
from sloth.phases.hosts.unpin_images import UnpinImages
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.apply_control_plane_settings import Settings
from sloth.phases.kubernetes.await_ready import ClusterServices
from sloth.phases.kubernetes.create_or_join_control_plane import ControlPlane
from sloth.phases.kubernetes.encrypt_secrets_at_rest import EncryptionKey, EncryptSecrets
from sloth.phases.kubernetes.harden import Harden
from sloth.phases.kubernetes.join_workers import Workers
from sloth.phases.kubernetes.pod_network import PodNetwork
from sloth.phases.kubernetes.reregister_deleted_nodes import RegisterNodes
from sloth.phases.kubernetes.save_admin_kubeconfig import Kubeconfig
from sloth.phases.kubernetes.update_kube_proxy_and_workers import KubeProxy, WorkerSettings
from sloth.phases.kubernetes.virtual_ip import VirtualIp
from sloth.phases.machines.grow_file_systems import GrowFileSystems
from sloth.phases.machines.publish_api_dns_name import Dns
from sloth.phases.maintenance.install import InstallMaintenance
from sloth.phases.mesh.check_etcd_latency import Latency
from sloth.phases.mesh.configure import Mesh
from sloth.phases.nodes.apply_missed_changes import AdmitReturned, CatchUp
from sloth.phases.nodes.keep_until_replaced import KeepOldNodes, RetireOldNodes
from sloth.phases.nodes.remove import RemoveNodes
from sloth.phases.prepare_hosts_for_kubernetes import Prepare
from sloth.phases.require_all_nodes import RequireEveryNode
from sloth.phases.run_node_setup_migrations import MigrateNodes
from sloth.phases.virtual_ip_check import CheckVirtualIp
from sloth.phases.volumes.exchange import HoldVolumes
from sloth.phases.volumes.restore_on_replacement_nodes import RestoreKeptVolumes


def list_up_phases(tools: Tools) -> list[Phase]:
    """List the phases of `up` in order."""
    (*until_connected, inspect), on_nodes = machine_phases(tools), _node_phases(tools)
    before = [*until_connected, PrefetchAddons(tools.fetcher), inspect, RefuseUnrecordedNodes(), *on_nodes]
    return [*before, RetireOldNodes(tools, again=[inspect, *on_nodes]), CloseInvitations(), FirstBackup(tools.newest_backup)]


def _node_phases(tools: Tools) -> list[Phase]:
    return [
        RequireEveryNode(),
        *maintenance_check_phases(tools),
        SelectNodeVersions(),
        GrowFileSystems(),  # before any phase that writes to a disk that may be full
        AdmitReturned(tools.distribution),
        CheckVirtualIp(),
        KeepOldNodes(tools),
        Dns(),
        RemoveNodes(tools.distribution, tools.login_for, tools.transfers),
        *apply_spec_phases(tools),
        RenewDueCertificates(tools.distribution),
        *addon_phases(tools.seal, tools.fetcher),
        KubeProxy(tools.distribution, title="Remove kube-proxy", removes=True),
        UnpinImages(tools.distribution),
    ]


def apply_spec_phases(tools: Tools, *, restores: bool = False) -> list[Phase]:
    """List the phases that apply the whole spec, except addons, to the inspected nodes. These phases remove no nodes."""
    return [
        Mesh(),
        CatchUp(tools),
        *_unless(restores, RegisterNodes()),
        SetUpNewHosts(tools),
        Latency(),
        EncryptionKey(tools.distribution, tools.make_seed),
        Harden(tools.distribution),
        Prepare(tools.distribution, founder_first=True),
        SetUpLinksAndClients(),
        LoadedImages(tools.distribution, tools.kept_images),
        *_unless(restores, RestoreKeptVolumes(tools.kept_volumes)),  # a restore puts these volumes back before the data
        HoldVolumes(tools.distribution),
        ControlPlane(tools.distribution, tools.newest_backup),
        Settings(tools.distribution),
        WorkerSettings(tools.distribution),
        *join_phases(tools, restores=restores),
        ConfigureLinkDns(tools.distribution),
        # Schedule backups before installing addons, so that a failed addon does not leave the cluster without backups.
        BackupSchedule(tools.distribution, tools.backup_sending, orders_first=not restores),
        SetUpMembers(tools),
        *([InstallMaintenance(tools.installer, tools.make_key, restores, tools.installer.title)] if tools.installer else []),
    ]


def join_phases(tools: Tools, *, restores: bool = False) -> list[Phase]:
    """List the phases that take the cluster from a working control plane to Ready nodes."""
    return [
        Workers(tools.distribution),
        LoadedImages(tools.distribution, tools.kept_images, joined=True),
        EncryptSecrets(tools.distribution, restored=restores),
        *_unless(restores, VirtualIp(tools.distribution)),  # a restore does this last, as an old host may hold the address
        Kubeconfig(tools.distribution),
        KubeProxy(tools.distribution, restored=restores),
        *_unless(restores, MigrateNodes(tools.distribution)),
        *_unless(restores, StartAddons(tools)),
        ClusterServices(tools.distribution, network=None if restores else PodNetwork(tools)),
    ]


def _unless(is_left_out: bool, phase: Phase) -> list[Phase]:
    return [] if is_left_out else [phase]

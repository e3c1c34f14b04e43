"""The flows of `sloth backup restore`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from sloth.backup.state_entries import UnfinishedRestore
from sloth.cluster.initial_up_and_restore_phases import login_phases
from sloth.cluster.up_phases import apply_spec_phases, join_phases
from sloth.model.phase_and_request_types import Phase
from sloth.operations.backup.phase_check_survivor_quorum import CheckSurvivorQuorum
from sloth.operations.backup.phase_prevent_etcd_downgrade import ChooseEtcdVersion
from sloth.operations.backup.phase_record_restored_addons import CompareRestoredAddons, RecordRestoredAddons
from sloth.operations.backup.phase_restore import AdoptSecretKeys, BeginRestore, FinishRestore, RejoinWorkers, RestoreData
from sloth.operations.backup.phase_roll_back import KeepRestored
from sloth.operations.backup.phase_start_new_backup_lineage import MarkRestoredData
from sloth.operations.backup.phase_verify import DecryptedBackup
from sloth.operations.backup.restore_skip_unreachable_nodes import exclude_unreachable_nodes, require_no_newly_unreachable
from sloth.operations.backup.revoke_old_keys_after_restore import RevokeAgain
from sloth.phases.addons.packages import AddonPackages
from sloth.phases.admit_invited_hosts import CloseInvitations
from sloth.phases.apply_custom_host_setup import SetUpNewHosts
from sloth.phases.cluster_links import ReadLinks
from sloth.phases.discovery import inspect_phases
from sloth.phases.find_machines import Survey
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.hosts.copy_images_to_new_nodes import LoadedImages
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.create_or_join_control_plane import ControlPlane
from sloth.phases.kubernetes.harden import Harden
from sloth.phases.kubernetes.virtual_ip import VirtualIp
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.publish_api_dns_name import Dns
from sloth.phases.mesh.configure import Mesh
from sloth.phases.nodes.apply_missed_changes import AdmitReturned
from sloth.phases.pod_security_warnings import WarnRefusedWorkloads
from sloth.phases.prepare_hosts_for_kubernetes import Prepare
from sloth.phases.volumes.restore_on_replacement_nodes import RestoreKeptVolumes


def quorum_check_phases(tools: Tools, name: str, report: Callable[[str], None]) -> list[Phase]:
    """Return the phases of the quorum check for `backup restore --survivor`. They change nothing, and ask only that node."""
    return [Survey(), Connect(tools.login_for, rotate=False), CheckSurvivorQuorum(tools.distribution, name, report)]


def pre_restore_phases(
    tools: Tools, request: UnfinishedRestore, backup: DecryptedBackup | None, search: Sequence[Phase] = ()
) -> list[Phase]:
    """List the phases after which the hosts can take the data. `search` runs before any node is changed."""
    if_silent = partial(exclude_unreachable_nodes, request)
    return [
        *login_phases(tools, restores=True),
        Inspect(tools.distribution, skips_silent=True, if_silent=if_silent, replaces_data=not request.survivor),
        *search,
        ChooseEtcdVersion(tools.distribution, backup.manifest if backup else None),
        AdmitReturned(tools.distribution),
        Mesh(),
        SetUpNewHosts(tools),
        Harden(tools.distribution, found_only=True),
        AdoptSecretKeys(tools.distribution, backup),
        Prepare(tools.distribution, before_restore=True),
        LoadedImages(tools.distribution, tools.kept_images),
    ]


def restore_phases(
    tools: Tools,
    request: UnfinishedRestore,
    backup: DecryptedBackup | None,
    *,
    search: Sequence[Phase] = (),
    volumes: Sequence[Phase] = (),
    after_data: Sequence[Phase] = (),
    lineage: Sequence[Phase] = (),
    document: Mapping[str, Any] | None = None,
) -> list[Phase]:
    """List the phases that bring data and members back. `after_data` run as soon as the API serves the backup's objects."""
    return [
        *pre_restore_phases(tools, request, backup, search),
        BeginRestore(request),
        RestoreKeptVolumes(tools.kept_volumes, required=False),
        *volumes,
        RestoreData(tools.distribution, backup),
        *after_data,
        *([MarkRestoredData(tools.distribution)] if lineage else []),
        RejoinWorkers(tools.distribution),
        Inspect(tools.distribution, title="Inspect nodes again", skips_silent=True, if_silent=require_no_newly_unreachable),
        ControlPlane(tools.distribution),
        KeepRestored(),
        *lineage,
        *join_phases(tools, restores=True),
        WarnRefusedWorkloads(),
        RevokeAgain(tools.distribution),
        FinishRestore(document),
    ]


def post_restore_phases(tools: Tools, forget_lost: Phase) -> list[Phase]:
    """List the remaining phases of `up`. Links, the virtual IP and DNS depend on other systems, which must not delay the data."""
    return [
        forget_lost,
        ReadLinks(tools.read_link),
        Connect(tools.login_for, rotate=False),
        Inspect(
            tools.distribution, title="Inspect the restored nodes", skips_silent=True, if_silent=require_no_newly_unreachable
        ),
        *apply_spec_phases(tools, restores=True),
        VirtualIp(tools.distribution),
        Dns(),
        CloseInvitations(),
    ]


def restored_addon_phases(tools: Tools) -> list[Phase]:
    """List the phases that give the hosts what addons need after a restore. The addons' objects stay as in the backup."""
    return [*inspect_phases(tools), RecordRestoredAddons(), AddonPackages(), CompareRestoredAddons(tools.fetcher)]

"""The autoscaler's workflows: the phases of `up` for added or removed nodes. Other nodes are not repaired or reconfigured."""

from __future__ import annotations

from collections.abc import Collection

from sloth.model.phase_and_request_types import Phase
from sloth.operations.autoscaler.phase_annotate_no_scale_down import AnnotateKeptNodes
from sloth.operations.autoscaler.phase_inspect import CheckSshKey, FindAllMachines, InspectMembers, MarkVanished, Only
from sloth.operations.autoscaler.phase_keep_protected_node import KeepNode
from sloth.operations.autoscaler.phase_remove import Remove
from sloth.operations.autoscaler.phase_update_peers_and_labels import LabelNodes, SkipOtherNodes, UpdatePeers
from sloth.phases.addons.packages import AddonPackages
from sloth.phases.apply_custom_host_setup import SetUpMembers, SetUpNewHosts
from sloth.phases.backup.schedule import BackupSchedule
from sloth.phases.cluster_links import SetUpLinksAndClients
from sloth.phases.discovery import find_server_phases
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.hosts.copy_images_to_new_nodes import LoadedImages
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.join_workers import Workers
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.choose_cloud_placements import Preflight
from sloth.phases.machines.create import Machines
from sloth.phases.maintenance.firewall import AllowOwnNode
from sloth.phases.maintenance.install import AdmitRounds
from sloth.phases.nodes.list_drain_losses import ListLostPods
from sloth.phases.prepare_hosts_for_kubernetes import Prepare


def inspect_phases(tools: Tools) -> list[Phase]:
    return [FindAllMachines(), Connect(tools.login_for, rotate=False), InspectMembers(tools.distribution)]


def keep_node_phases(tools: Tools, name: str) -> list[Phase]:
    """Return the phases that put a node back into service after its removal was refused."""
    return [*find_server_phases(tools), KeepNode(name)]


def annotate_phases(tools: Tools) -> list[Phase]:
    """Return the phases that tell cluster-autoscaler which nodes must stay. They change only annotations, so need no lock."""
    return [*find_server_phases(tools), AnnotateKeptNodes(tools.distribution)]


def drain_check_phases(tools: Tools, names: Collection[str]) -> list[Phase]:
    """Return the phases that reject nodes whose drain would be refused, before the nodes are marked as leaving."""
    return [*find_server_phases(tools), ListLostPods(tuple(names), lambda _: None, hint="sloth autoscaler status")]


def shrink_phases(tools: Tools) -> list[Phase]:
    """Return the phases that remove the nodes that the state marks as leaving, and the nodes that lost their machines."""
    return [*inspect_phases(tools), MarkVanished(tools.distribution), Remove(tools.distribution)]


def removal_phases(tools: Tools, names: Collection[str]) -> list[Phase]:
    """Return the phases that remove the leaving workers `names`, whatever their pool."""
    return [*inspect_phases(tools), Remove(tools.distribution, names=tuple(names))]


def grow_phases(tools: Tools, provider: str, new: Collection[str], members: Collection[str]) -> list[Phase]:
    """Return the phases that create and join the nodes `new`, whose leases are already in the state."""
    own: list[Phase] = [
        Preflight(renews_images=True),
        Machines(tools.make_key, login_for=None),  # it sees only the new nodes, and nobody would export a fresh key
        Connect(tools.login_for),
        Inspect(tools.distribution),
    ]
    find, *inspect = inspect_phases(tools)
    return [
        find,
        CheckSshKey(tools.login_for),
        *inspect,
        AllowOwnNode(provider),
        *(Only(phase, new) for phase in own),
        UpdatePeers(new),
        SkipOtherNodes(new),
        SetUpNewHosts(tools, recorded=True),
        Prepare(tools.distribution),
        Only(SetUpLinksAndClients(), new),
        Only(AddonPackages(), new),
        *([Only(AdmitRounds(), new)] if tools.installer else []),
        Only(BackupSchedule(tools.distribution, lambda: None), new),  # workers upload nothing
        Only(LoadedImages(tools.distribution, tools.kept_images), {*new, *members}),
        Only(Workers(tools.distribution), {*new, *members}),
        Only(LoadedImages(tools.distribution, tools.kept_images, joined=True), {*new, *members}),
        LabelNodes(tools.distribution),
        SetUpMembers(tools, recorded=True),
    ]


def catch_up_phases(tools: Tools) -> list[Phase]:
    """Return the phases that update peers and labels after a removal or interruption, or for a node that missed a change."""
    return [*inspect_phases(tools), UpdatePeers(), LabelNodes(tools.distribution)]

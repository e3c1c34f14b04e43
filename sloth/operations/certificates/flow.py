"""The flows of `sloth certs rotate`: one node at a time, each healthy before the next."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from sloth.backup.location import BackupLocation
from sloth.certificates.renew_control_plane_phase import RenewCertificates
from sloth.certificates.unfinished_rotations import RecordRotationProgress
from sloth.contracts.lifecycle import RotatesTokens
from sloth.model.phase_and_request_types import Phase
from sloth.operations.certificates.phase_defer_unreachable_nodes import DeferMeshKeys, DeferRenewal
from sloth.operations.certificates.phase_rotate_backup_key import RotateBackupKey
from sloth.operations.certificates.phase_rotate_ca import CrossSign, MakeAuthority, RotateAuthorities
from sloth.operations.certificates.phase_rotate_join_tokens import RotateTokens
from sloth.operations.certificates.phase_rotate_secrets_key import RotateDistributionKeys
from sloth.operations.certificates.phase_rotate_service_account_key import RotateTokenKey
from sloth.operations.certificates.phase_rotate_tokens_mesh_ssh import RevokeTokens, RotateMeshKey, RotateSshKey
from sloth.operations.certificates.phase_wait_for_control_plane import AwaitServers
from sloth.phases.backup.schedule import BackupSchedule
from sloth.phases.discovery import inspect_phases
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.encrypt_secrets_at_rest import EncryptionKey, EncryptSecrets
from sloth.phases.kubernetes.save_admin_kubeconfig import ReadKubeconfig


def _pre_restart_phases(tools: Tools) -> list[Phase]:
    return [*inspect_phases(tools), AwaitServers(Inspect(tools.distribution, skips_silent=True))]


def _with_rotation_markers(what: str, rotation: Sequence[Phase]) -> list[Phase]:
    return [RecordRotationProgress(what), *rotation, RecordRotationProgress(what, is_finished=True)]


def renew_leaves_phases(tools: Tools) -> list[Phase]:
    """Return the phases that renew all certificates except the CAs, and the administrator's kubeconfig."""
    renew: list[Phase] = [DeferRenewal(tools.distribution), RenewCertificates(tools.distribution)]
    return [*_pre_restart_phases(tools), *_with_rotation_markers("certificates", [*renew, ReadKubeconfig(tools.distribution)])]


def authorities(tools: Tools, make: MakeAuthority, sign: CrossSign, spared: tuple[str, ...] = ()) -> list[Phase]:
    """Return the phases that replace the CAs. The state's kubeconfig trusts the old and new CAs as soon as all nodes do."""
    return [*_pre_restart_phases(tools), RotateAuthorities(tools.distribution, make, sign, spared=spared)]


def service_account_key(tools: Tools) -> list[Phase]:
    """Replace the key that signs the tokens of service accounts, or continue an interrupted rotation."""
    return [*_pre_restart_phases(tools), RotateTokenKey(tools.distribution)]


def rotate_backup_key_phases(tools: Tools, find_location: Callable[[], BackupLocation], *, is_spec_applied: bool) -> list[Phase]:
    """Return the phases that replace the backup key. The schedule is updated too, unless that would apply a spec change."""
    stamps = [BackupSchedule(tools.distribution, tools.backup_sending)] if is_spec_applied else []
    return [*inspect_phases(tools), RotateBackupKey(tools.distribution, find_location), *stamps]


def join_tokens(tools: Tools) -> list[Phase]:
    """Revoke all join tokens."""
    kept = isinstance(tools.distribution, RotatesTokens)
    change = RotateTokens(tools.distribution, tools.make_seed) if kept else RevokeTokens(tools.distribution)
    return [*(_pre_restart_phases(tools) if kept else inspect_phases(tools)), change]


def rotate_mesh_keys_phases(tools: Tools, nodes: Sequence[str]) -> list[Phase]:
    """Replace the WireGuard key of these nodes, one after the other, and test all pairs before the next."""
    inspect = Inspect(tools.distribution, skips_silent=True)
    found: list[Phase] = [DeferMeshKeys()]
    for name in nodes:
        found += [RotateMeshKey(name), inspect, DeferMeshKeys()]
    return [*inspect_phases(tools), *_with_rotation_markers("mesh keys", found)]


def rotate_ssh_key_phases(tools: Tools) -> list[Phase]:
    """Replace the key that sloth logs in with on machines that it created."""
    return [*inspect_phases(tools), RotateSshKey(tools.make_key, tools.login_for)]


def rotate_encryption_key_phases(tools: Tools) -> list[Phase]:
    """Replace the key for Secrets at rest, or continue an interrupted rotation."""
    return [
        *_pre_restart_phases(tools),
        RotateDistributionKeys(tools.distribution),
        EncryptionKey(tools.distribution, tools.make_seed, renew=True),
        EncryptSecrets(tools.distribution),
    ]

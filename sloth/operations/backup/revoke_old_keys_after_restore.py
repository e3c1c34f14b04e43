"""Keeps a restore from making replaced keys and revoked credentials valid again."""

from __future__ import annotations

import tarfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.applications.issue_and_revoke_access_tokens import list_accounts, revoke_other_credentials
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.read_ca_and_key_digests import (
    AUTHORITIES,
    JOIN_TOKENS,
    SIGNING_KEY,
    Digests,
    build_digest_command,
    find_key_files,
    read_archive_key_digests,
    read_trusted_ca_digests,
)
from sloth.backup.revocations_after_restore import (
    Revocations,
    explain_due_rotations,
    explain_unreplaced_keys,
    find_planned_revocations,
    list_due_rotations,
    with_due_rotations,
    with_planned_revocations,
)
from sloth.backup.rollback import get_rollback_point
from sloth.backup.rotate_restored_signing_keys import list_key_ids, replace_keys_except
from sloth.backup.state_entries import UnfinishedRestore, get_unfinished_restore
from sloth.certificates.distribution_protocols import SealsTokenKeys
from sloth.cluster.takeover.fetch_newest_state import read_state_replica_files
from sloth.contracts.distribution import Distribution
from sloth.contracts.distribution_backup_protocol import require_backups
from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options
from sloth.model.node_step_types import Ask, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.node_setup.state_copy import STATE_FILE
from sloth.operations.backup.transfer_and_decrypt import open_backup
from sloth.operations.certificates.actions import rotate_keys
from sloth.phases.discovery import find_server_phases
from sloth.phases.drain import with_kubeconfig
from sloth.phases.find_control_plane_node import build_api_request, require_working_server
from sloth.runtime.lock_retry import run_step_with_retry
from sloth.runtime.predict_workload_outages import try_api_phase
from sloth.runtime.run_context import RunContext
from sloth.runtime.state_sync.replica_format import unpack_replica
from sloth.state.backup_key_file import read_own_key_file

if TYPE_CHECKING:
    from sloth.kube import Client

_ROTATIONS = {AUTHORITIES: "ca", SIGNING_KEY: "service-account-key", JOIN_TOKENS: "join-tokens"}
_EFFECTS = {
    AUTHORITIES: "all kubeconfigs stop working",
    SIGNING_KEY: "all tokens of service accounts stop working",
    JOIN_TOKENS: "no existing token lets a node join",
}


def plan_revocations(
    context: RunContext, location: BackupLocation, manifest: Manifest | None, request: UnfinishedRestore, *, has_api: bool
) -> Revocations:
    """Find the replaced keys and revoked credentials that the backup would make valid again. Raises StateError."""
    if manifest is None:
        return Revocations()
    if (planned := find_planned_revocations(context.record)) and planned.restore == request.id:
        return planned
    replaced = _find_replaced_keys(context, location, manifest, has_api=has_api)
    warnings = [
        f"{manifest.name} {verb} the replaced {kind}, so the restore ends with `sloth certs rotate --{_ROTATIONS[kind]}`, "
        f"and {_EFFECTS[kind]}"
        for kind, verb in replaced.items()
    ]
    credentials = _ListCredentials()
    if has_api and context.record.kubeconfig:
        try_api_phase(context, credentials)  # after a failure, no credential counts as valid
    rotations = [_ROTATIONS[kind] for kind in replaced]
    return Revocations(
        restore=request.id,
        rotations=rotations,
        valid_credentials=credentials.uids,
        valid_signing_keys=credentials.key_ids,
        warnings=warnings,
    )


def repeat_rotations(options: Options, record: Record) -> list[SlothError]:
    """Replace the keys that a restore has brought back. Returns the errors, because the data stays restored."""
    for name in list_due_rotations(record):
        options.user.notify(f"repeating a rotation that the restore has undone: sloth certs rotate --{name}")
        try:
            run_step_with_retry(options, partial(rotate_keys, options, [name], yes=True))
        except Interrupted:
            raise
        except (SlothError, ManyErrors) as failure:
            (error,) = explain_due_rotations(with_due_rotations(record, [name]))
            error.detail = "\n".join(f"{each.summary}: {each.hint}" for each in flat([failure]))
            return [error, *explain_unreplaced_keys(record)]
    return explain_unreplaced_keys(record)


def _find_replaced_keys(context: RunContext, location: BackupLocation, manifest: Manifest, *, has_api: bool) -> dict[str, str]:
    """Map each kind of replaced key that the backup brings back, or may bring back, to a phrase for the warning."""
    record, distribution = context.record, context.tools.distribution
    files = find_key_files(require_backups(distribution).backup_paths())
    if not files:
        return {}
    if isinstance(distribution, SealsTokenKeys):
        files[SIGNING_KEY] = distribution.token_keys_path()
    rotated_at = max(record.rotated_at, read_own_key_file(location, record).rotated_at)
    present: dict[str, set[str]] = {}
    if rotated_at == record.rotated_at:  # else the state is as outdated as the backup from which it came
        present[AUTHORITIES] = read_trusted_ca_digests(_find_kubeconfig_before(record))
    if has_api and record.kubeconfig:
        present.update(_read_current_keys(context, files))
    saved, saved_at = _read_backup_keys(context, location, manifest, files) if rotated_at or any(present.values()) else ({}, 0)
    replaced = {}
    for kind in dict.fromkeys([AUTHORITIES, *files]):
        is_known = saved.get(kind) and present.get(kind)
        if is_known and saved[kind] - present[kind]:
            replaced[kind] = "brings back"
        elif not is_known and rotated_at > saved_at:
            replaced[kind] = "is older than a rotation, and may bring back"
    return replaced


def _find_kubeconfig_before(record: Record) -> Secret | None:
    """Return the kubeconfig from before the restore. An unfinished restore may already have recorded the backup's kubeconfig."""
    if not get_unfinished_restore(record):
        return record.kubeconfig
    back = get_rollback_point(record)
    return back.kubeconfig if back else None


def _read_backup_keys(
    context: RunContext, location: BackupLocation, manifest: Manifest, files: Mapping[str, str]
) -> tuple[Digests, int]:
    """Return the backup's keys, and the time of the last rotation that the backup knows."""
    distribution = context.tools.distribution
    unseal = distribution.unseal_token_keys if isinstance(distribution, SealsTokenKeys) else None
    try:
        with open_backup(context, location, manifest) as backup:
            packed = read_state_replica_files(Path(backup.path), manifest.name).get(STATE_FILE)
            # The replica's time comes from the same clock as the state's time. Backups of early releases have no replica.
            known_at = unpack_replica(packed, manifest.name).record.rotated_at if packed else manifest.taken
            return read_archive_key_digests(backup.path, files, unseal), known_at
    except Interrupted:
        raise
    except (SlothError, tarfile.TarError):  # the restore reports it when it opens the backup
        return {}, 0


def _read_current_keys(context: RunContext, files: Mapping[str, str]) -> Digests:
    phase = _ReadKeys({kind: path for kind, path in files.items() if kind != AUTHORITIES})
    try:
        context.attempt([*find_server_phases(context.tools), phase], context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors):
        return {}
    return phase.found


@dataclass(frozen=True)
class _ReadKeys:
    """A phase that asks a control-plane node for the digests of the keys that the state lacks."""

    files: Mapping[str, str]
    found: dict[str, set[str]] = field(default_factory=dict)
    title: str = "Compare keys with the backup"

    def run(self, cluster: Cluster) -> PhaseRun:
        server = require_working_server(cluster).name
        for kind, path in self.files.items():
            ask = Ask(title=f"hash the {kind}", run=build_digest_command(path), check=False, secret=True)
            answers = yield Each(title=self.title, scripts={server: run_step(ask)})
            self.found[kind] = set(answers[server].out.split())
        return cluster


@dataclass(frozen=True)
class _ListCredentials:
    """Ask the API which credentials from `sloth app grant`, and which keys of service projects, are valid."""

    uids: list[str] = field(default_factory=list)
    key_ids: list[str] = field(default_factory=list)
    title: str = "List the applications' credentials"

    def run(self, cluster: Cluster) -> PhaseRun:
        accounts = yield build_api_request(
            "list credentials", None, cluster, lambda client, _: list_accounts(client), changes=False
        )
        self.uids.extend(accounts)
        keys = yield build_api_request("list signing keys", None, cluster, lambda client, _: list_key_ids(client), changes=False)
        self.key_ids.extend(keys)
        return cluster


@dataclass(frozen=True)
class RevokeAgain:
    """Revoke the restored credentials and signing keys that the cluster did not confirm, and record the due rotations."""

    distribution: Distribution
    title: str = "Keep revoked credentials revoked"

    def run(self, cluster: Cluster) -> PhaseRun:
        planned = find_planned_revocations(cluster.record)
        if planned is None:  # a drill, or a restore from a survivor
            return cluster
        revoked: list[str] = []
        replaced: dict[str, str] = {}

        def revoke(client: Client, _note: Callable[[str], None]) -> bool:
            revoked.extend(revoke_other_credentials(planned.valid_credentials, client))
            replaced.update(replace_keys_except(planned.valid_signing_keys, client))
            return bool(revoked or replaced)

        yield (
            yield from with_kubeconfig(build_api_request("revoke credentials", None, cluster, revoke), self.distribution, cluster)
        )
        for application, holder in (name.split(".", 1) for name in revoked):
            text = f"the credential of {holder} for {application} is revoked, because it was not confirmed before the restore"
            yield Say(text=f"{text}. If it is still wanted: sloth app grant {application} --user {holder}", warning=True)
        for secret in (name for name, refusal in replaced.items() if not refusal):
            text = f"the signing key in {secret} is replaced, because it was not confirmed before the restore"
            yield Say(text=f"{text}. Its tokens stop working, so users must log in again", warning=True)
        if failures := [f"{secret}: {refusal}" for secret, refusal in replaced.items() if refusal]:
            note = partial(with_planned_revocations, revocations=replace(planned, unreplaced_keys=failures))
            cluster = replace(cluster, record=(yield UpdateRecord(change=note)))
        due = {*list_due_rotations(cluster.record), *planned.rotations}
        if not due:
            return cluster
        return replace(cluster, record=(yield UpdateRecord(change=partial(with_due_rotations, names=due))))

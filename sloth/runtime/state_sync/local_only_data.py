"""Separates the data that stays on this computer from the state that is replicated to the nodes.

The spec needs no cleaning: its fields for logins take only references, and `collect_files` leaves their files out.
"""

from __future__ import annotations

import re
from dataclasses import replace

from sloth import registry
from sloth.backup.query_node_volumes import with_key_fingerprints
from sloth.backup.state_entries import get_keyring, with_merged_keys, without_private_keys
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.applied_spec_history import mark_foreign_edits
from sloth.model.missed_changes import BACKUP_KEY
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.custom.save_values_for_autoscaler import list_value_keys
from sloth.runtime.state_sync.inspect_pulumi_state import remove_credentials
from sloth.runtime.state_sync.list_spec_local_actions import find_references, select_values
from sloth.state.export_file import Export

_LOGIN_FIELDS = ("spec.providers.", "spec.pools.*.hosts.", "spec.network.dns.", "spec.backup.", "spec.git.")
_LOGIN_VARIABLE = re.compile(r"(SLOTH|AWS|AZURE|GOOGLE)_.*(KEY|PASS|SECRET|TOKEN)")  # sloth's own, and those that open buckets
_IN_PLAIN_EXPORT = b'"$secret":'


def remove_local_data(export: Export) -> Export:
    """Return the export without the data that nodes must not get. All computers with the same state get the same result."""
    record = with_key_fingerprints(export.record)
    if any(lease.role == "control-plane" and BACKUP_KEY in record.node(lease.name).missed for lease in record.leases):
        # Backups contain the replica, and this node still encrypts them for the replaced key.
        record = without_private_keys(record)
    record = replace(record, spec_edits=mark_foreign_edits(record.spec_edits))
    if record.host_values:
        logins = _list_credential_keys(record)
        record = replace(record, host_values={key: value for key, value in record.host_values.items() if key not in logins})
    # A plain export may lie in a folder of manifests.
    files = {name: data for name, data in export.files.items() if name in export.spec or _IN_PLAIN_EXPORT not in data}
    stacks = {name: remove_credentials(data) for name, data in export.stacks.items()}
    return replace(export, record=replace(record, revision=0, imported_at=0, is_fetched=False), files=files, stacks=stacks)


def restore_local_data(copy: Record, own: Record) -> Record:
    """Complete a record from a node or a backup with the data that only this computer's record `own` has."""
    copy = replace(
        copy, spec_edits=mark_foreign_edits(copy.spec_edits, own.spec_edits), is_fetched=own.is_fetched or not own.founded
    )
    if own.host_values:
        logins = {key: own.host_values[key] for key in _list_credential_keys(copy) & own.host_values.keys()}
        copy = replace(copy, host_values={**copy.host_values, **logins})
    # This computer's private keys come first, so that a node cannot replace them.
    return with_merged_keys(without_private_keys(copy), [*get_keyring(own), *get_keyring(copy)])


def _list_credential_keys(record: Record) -> set[str]:
    """List the keys of `host_values` under which a host's setup would store one of the operator's own credentials."""
    names = {*select_values(record.document, "spec.pools.*.provider", "spec.network.dns.provider")} & {
        *registry.names("providers")
    }
    clouds = [cloud for cloud in map(registry.provider, names) if isinstance(cloud, Cloud)]
    variables = {name for cloud in clouds for each in cloud.credentials if each.secret for name in each.names}
    keys: set[str] = set()
    for field, reference in find_references(record.document):
        variable = reference.get("env", "")
        if field.startswith(_LOGIN_FIELDS) or variable in variables or _LOGIN_VARIABLE.match(variable):
            keys.update(list_value_keys(reference))
    return keys

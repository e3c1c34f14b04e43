"""Tracks the changes that nodes missed while unreachable, in `NodeRecord.missed`.

`sloth.phases.nodes.apply_missed_changes` applies them later.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace

from sloth.model.node_inspection_facts import Facts
from sloth.model.saved_cluster_state import Record

# Keys of `missed`. Their values are empty, unless a comment says otherwise.
RESTORE = "restore"  # of a worker; the value names the restore, for its rollback
ETCD_DATA = "etcd-data"  # the same of a control-plane node: its etcd has data that was discarded
UPGRADE = "upgrade"
CERTIFICATES = "certificates"
POD_TOKENS = "pod-tokens"
BACKUP_KEY = "backup-key"
MESH_KEY = "mesh-key"
SSH_KEY = "ssh-key"  # the value has the public keys to remove, one a line
IMAGE = "image "  # and the image's name; the value is LOAD or REMOVE
LOAD, REMOVE = "load", "remove"
IF_ANY_SUFFIX = ", if it has any"  # ends the words for something that may not wait at all

_DESCRIPTIONS = {
    RESTORE: "its return to the restored cluster",
    ETCD_DATA: "its join with the restored data; until then it is shut out of the mesh",
    UPGRADE: "its upgrade",
    CERTIFICATES: "the renewal of its certificates",
    POD_TOKENS: "new tokens for its pods; until then the API may refuse them",
    BACKUP_KEY: "the new backup key; until then its scheduled backups fail, or the old key opens them",
    MESH_KEY: "its new mesh key; until then its peers refuse it",
    SSH_KEY: "its new SSH key; until then the old key still opens it",
}


def add_missed_change(record: Record, names: Iterable[str], what: str, value: str = "") -> Record:
    """Return the record with the change `what` marked as missed by the named nodes."""
    return record.with_nodes({name: {"missed": {**record.node(name).missed, what: value}} for name in names})


def clear_missed_changes(record: Record, names: Iterable[str], done: Collection[str]) -> Record:
    """Return the record with the changes in `done` no longer marked as missed by the named nodes."""
    left = {name: {what: value for what, value in record.node(name).missed.items() if what not in done} for name in names}
    return record.with_nodes({name: {"missed": missed} for name, missed in left.items() if name in record.nodes})


def is_excluded_from_mesh(record: Record, name: str) -> bool:
    """Whether the node has etcd's data from before a restore. No other node may have it as a peer."""
    return ETCD_DATA in record.node(name).missed


def get_effective_facts(record: Record, name: str, facts: Facts) -> Facts:
    """Return a node's facts. A node with etcd data from before a restore counts as not joined, whatever it still runs."""
    return strip_kubernetes_facts(facts) if is_excluded_from_mesh(record, name) else facts


def strip_kubernetes_facts(facts: Facts) -> Facts:
    """Return the facts of the node as if it had not joined: without the facts about Kubernetes."""
    others = {key: value for key, value in facts.values.items() if not key.startswith("kube.")}
    return replace(facts, values={**others, "kube.state": "none"})


def list_old_ssh_keys(record: Record, name: str) -> list[str]:
    """List the replaced public keys of the cluster that may still open the node."""
    lines = [*record.ssh_retired_public, *record.node(name).missed.get(SSH_KEY, "").splitlines(), record.ssh_old_public]
    return list(dict.fromkeys(filter(None, map(str.strip, lines))))


def get_missed_images(record: Record, name: str) -> dict[str, str]:
    """Map each image whose change the node has missed to LOAD or REMOVE."""
    return {what.removeprefix(IMAGE): value for what, value in record.node(name).missed.items() if what.startswith(IMAGE)}


def describe_missed(record: Record, name: str) -> list[str]:
    """Describe each change that the node has missed, as a phrase that completes "waiting for NODE:"."""
    images = [
        f"the {'removal' if value == REMOVE else 'loading'} of {image}"
        for image, value in get_missed_images(record, name).items()
    ]
    return [*(words for what, words in _DESCRIPTIONS.items() if what in record.node(name).missed), *images]

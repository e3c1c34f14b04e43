"""Converts the JSON of a state with an older schema to today's form, wherever a state is read.

The conversion keeps the schema number. Only `sloth up` raises the number (`sloth.cluster.upgrade_state_schema`), because `up`
also replaces the sloth on the nodes. Until then, that older sloth must be able to read what other commands save. It may also save
the old form again, so every migration accepts both forms.
"""

from __future__ import annotations

import base64
import json
import re
from typing import Any

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.kubernetes_version_rules import format_minor_version
from sloth.model.saved_cluster_state import FIRST_SCHEMA
from sloth.model.secret import Secret
from sloth.versions.load_release_data import version_data

Values = dict[str, Any]

_BARE_IPV6_SERVER = re.compile(r"(server: https://)([0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*)(:6443)$", re.MULTILINE)
# Each restore added a billion to etcd's revision, so no cluster has come near this one.
_REVISION_ABOVE_OLD_RESTORES = 1_000_000_000_000
_SPEC_FILE = "sloth.yaml"

# Releases up to 0.5.0 write these fields even if they are empty. Without some of the fields, those
# releases report a replica as damaged instead of newer. Without the others, the replica has another digest and seems outdated.
ALWAYS_WRITTEN = frozenset({
    "schema", "revision", "leases", "nodes", "ssh_key", "ssh_public_key", "ssh_next", "ssh_next_public", "ssh_old_public",
    "mesh_seed", "engine_key", "kubernetes_version", "upgrade", "kubeconfig", "encryption", "authorities", "join_tokens",
    "addons", "default_addons", "backup", "providers", "document", "runs",
})  # fmt: skip
ALWAYS_WRITTEN_FOR_NODES = frozenset({"host_keys", "boot_key", "boot_public_key", "mesh_public_key", "host", "joined", "leaving"})


def migrate_state(values: Values) -> Values:
    """Return a state in today's form. Raises KeyError, TypeError, ValueError or AttributeError if the state is damaged."""
    if values["schema"] == FIRST_SCHEMA:
        for migration in (_bracket_api_address, _add_components, _merge_lineage, _add_restored_revision):
            values = migration(values)
    return values


def build_missing_kit(document: Values) -> Values:
    """Build the `kit` field, with the spec's files, for an export that has only the state.

    Only the applied spec can be rebuilt.
    """
    files = {_SPEC_FILE: base64.b64encode(yaml_text(document).encode()).decode()} if document else {}
    return {"spec": list(files), "files": files, "stacks": {}, "needs": []}


def migrate_stored_spec(content: bytes) -> bytes:
    """Convert a spec in UTF-32, or in UTF-16 without a byte order mark, which releases up to 0.5.0 accepted, to UTF-8."""
    encoding = json.detect_encoding(content)
    return content if encoding in ("utf-8", "utf-8-sig", "utf-16") else content.decode(encoding).encode()


def _bracket_api_address(values: Values) -> Values:
    """Add the brackets that releases up to 0.4.0 omitted around the IPv6 address of an API server."""
    if not values.get("kubeconfig"):
        return values
    text, count = _BARE_IPV6_SERVER.subn(r"\1[\2]\3", values["kubeconfig"].reveal())
    return values | {"kubeconfig": Secret(text)} if count else values


def _add_components(values: Values) -> Values:
    """Add the versions of etcd and the other components that sloth installed before the state listed them."""
    known = values.get("components", {})
    in_use = (values.get("kubernetes_version"), values.get("upgrade", {}).get("to"))
    missing = [version for version in in_use if version and not known.get(version)]
    if not missing:
        return values
    distribution = values.get("document", {}).get("spec", {}).get("kubernetes", {}).get("distribution", "kubeadm")
    by_minor = version_data().unrecorded.get(distribution, {})
    added = {
        version: dict(by_minor[format_minor_version(version)]) for version in missing if format_minor_version(version) in by_minor
    }
    return values | {"components": known | added}


def _merge_lineage(values: Values) -> Values:
    """Merge the two entries in which releases up to 0.5.0 described the last restore."""
    backup = dict(values.get("backup", {}))
    more = backup.pop("lineage_more", {})
    if more and more.get("id") == backup.get("lineage", {}).get("id"):
        backup["lineage"] = backup["lineage"] | more
    return values | {"backup": backup}


def _add_restored_revision(values: Values) -> Values:
    """Add an upper limit for the etcd revision of a restore that did not record its revision."""
    backup = values.get("backup", {})
    if "revision" in backup or not backup.get("restored"):
        return values
    return values | {"backup": backup | {"revision": {"first": _REVISION_ABOVE_OLD_RESTORES}}}

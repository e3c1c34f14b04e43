"""Rejects a spec that changes a cluster's immutable settings, early in a run."""

from __future__ import annotations

import time
from collections.abc import Mapping
from ipaddress import IPv4Network
from typing import Any

from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import EncryptsSecrets
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.errors import ConfigError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import Command
from sloth.model.detect_nftables_bypass import KEEP_FILTER, list_limited_clients, may_bypass_nftables
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.model.text_formatting import format_timestamp

DISTRIBUTION = "spec.kubernetes.distribution"
ENCRYPTION = "spec.kubernetes.encryption.enabled"
_IMMUTABLE_FIELDS = {
    DISTRIBUTION: "its members, data and certificates belong to that distribution",
    "spec.network.services": "Services, certificates and pods keep their addresses",
    "spec.network.cni": "running pods and the nodes' rules belong to that pod network",
    "spec.network.dnsDomain": "certificates, pods and applications use it in names",
}
# Encryption is immutable if the distribution manages the keys itself. If it were turned off, the API servers could not read the
# encrypted data. If it were turned on, each API server would generate its own key.
_UNREADABLE = "the API servers could not read the existing Secrets"


def refuse_immutable_changes(record: Record, wanted: Mapping[str, Any], distribution: Distribution, command: Command) -> None:
    """Compare the spec with the spec in the state. Raises ConfigError `plan/field-fixed` if an immutable field differs."""
    if record.leases and isinstance(distribution, Managed):  # `down` for a managed cluster would not find the existing machines
        raise _build_immutable_field_error(
            DISTRIBUTION,
            _read_field(record.document, DISTRIBUTION),
            distribution.name,
            _IMMUTABLE_FIELDS[DISTRIBUTION],
            record.cluster,
        )
    if command.applies_spec:  # check this even before Kubernetes first starts, because machines may already exist
        _refuse_moved_network(record, wanted)
    if not record.founded or not command.needs_distribution:
        return
    fixed = _IMMUTABLE_FIELDS if isinstance(distribution, EncryptsSecrets) else {**_IMMUTABLE_FIELDS, ENCRYPTION: _UNREADABLE}
    for field, why in fixed.items():
        before, now = _read_field(record.document, field), _read_field(wanted, field)
        if before is not None and before != now and (field == DISTRIBUTION or command.applies_nodes):
            raise _build_immutable_field_error(field, before, now, why, record.cluster)


def refuse_bypassed_filter(record: Record, spec: ClusterSpec, command: Command) -> None:
    """Raise ConfigError for a pod network that would let the holder of an invitation bypass the packet filter.

    Cancelling the invitation is not enough, because the entry node keeps a used key as a peer until the key expires.
    """
    has_keys = time.time() < record.invited_until
    if not command.applies_spec or not (has_keys or record.invitations) or not may_bypass_nftables(spec):
        return
    until = format_timestamp(record.invited_until)
    reasons = [f"the invitation of {each.node} is not closed; `sloth up` closes it" for each in record.invitations]
    reasons += [f"a script's key works until {until}, also if it was used or cancelled"] if has_keys else []
    raise ConfigError(
        "plan/field-fixed",
        "the pod network cannot change to eBPF routing yet: whoever has an invitation could reach pods and Services",
        detail="\n".join([*reasons, "nothing was changed"]),
        where="spec.network",
        hint="keep kube-proxy for now, also in Cilium's values, then `sloth up`",
    )


def refuse_widened_reach(before: ClusterSpec, spec: ClusterSpec, command: Command) -> None:
    """Raise ConfigError for a pod network change that would let existing clients access more than their `reach` allows."""
    if not command.applies_spec or may_bypass_nftables(before) or not may_bypass_nftables(spec):
        return
    keys = {client.public_key for client in before.mesh.clients}
    if names := [client.name for client in list_limited_clients(spec) if client.public_key in keys]:
        raise ConfigError(
            "plan/field-fixed",
            f"the pod network cannot change to eBPF routing: {', '.join(names)} could then reach pods and Services",
            detail=f"nothing was changed\nto keep their limits, {KEEP_FILTER}",
            where="spec.mesh.clients",
            hint="add pods and services to the `reach` of these clients, or remove them, then `sloth up`",
        )


def _refuse_moved_network(record: Record, wanted: Mapping[str, Any]) -> None:
    """Refuse to move the cluster between a network that sloth created and an existing network."""
    for provider in {pool.get("provider", "") for pool in _read_field(record.document, "spec.pools") or ()}:
        field = f"spec.providers.{provider}.existing"
        before, now = _read_field(record.document, field), _read_field(wanted, field)
        if bool(before) != bool(now) and (record.managed or record.placements(provider)):
            raise _build_immutable_field_error(
                field, before or "nothing", now or "nothing", "machines cannot move to another network", record.cluster
            )
        if before and now and (record.managed or record.placements(provider)):
            _refuse_other_subnet(record, wanted, provider)


def _refuse_other_subnet(record: Record, wanted: Mapping[str, Any], provider: str) -> None:
    """Refuse to move the cluster between existing networks, which some clouds would do in place for all nodes at once."""
    cloud = find_cloud(provider)
    if not (cloud and cloud.fixed_existing):
        return
    for name in cloud.fixed_existing:
        field = f"spec.providers.{provider}.existing.{name}"
        before, now = _read_field(record.document, field), _read_field(wanted, field)
        if before != now:
            raise _build_immutable_field_error(
                field, before or "nothing", now or "nothing", "machines cannot move to another network", record.cluster
            )
    field = f"spec.providers.{provider}.network"
    before, now = _read_field(record.document, field), _read_field(wanted, field)
    if not IPv4Network(before, strict=False).subnet_of(IPv4Network(now, strict=False)):
        raise _build_immutable_field_error(
            field, before, now, "firewall rules go by it, so it can only be widened", record.cluster
        )


def list_setting_change_warnings(record: Record, wanted: Mapping[str, Any], distribution: Distribution) -> list[str]:
    """Return a warning for each changed distribution setting whose schema has an `x-change` text for the new value.

    There are no warnings until the cluster has been created.
    """
    found = []
    for name, schema in distribution.options_schema().get("properties", {}).items():
        before, now = (_read_field(document, f"spec.kubernetes.{name}") for document in (record.document, wanted))
        text = schema.get("x-change", {}).get(now) if isinstance(now, str) else None
        if text and record.founded and before != now:
            found.append(f"spec.kubernetes.{name} changes to {now}: {text}")
    return found


def refuse_switched_encryption(cluster: Cluster) -> None:
    """Raise ConfigError `plan/field-fixed` if the spec turns the encryption of Secrets on or off on a running cluster.

    The spec is compared with what the control-plane nodes report, because the state does not have this setting.
    """
    asked = cluster.spec.kubernetes.encryption
    seen = {cluster.fact(node.name).get("kube.secrets") for node in cluster.control_plane}
    if ("plain" if asked else "encrypted") in seen:
        raise _build_immutable_field_error(ENCRYPTION, not asked, asked, _UNREADABLE, cluster.spec.name)


def _read_field(document: Mapping[str, Any], field: str) -> Any:
    found: Any = document
    for key in field.split("."):
        found = found.get(key) if isinstance(found, Mapping) else None
    return found


def _build_immutable_field_error(field: str, before: object, now: object, why: str, cluster: str) -> ConfigError:
    old, new = (str(value).lower() if isinstance(value, bool) else value for value in (before, now))
    return ConfigError(
        "plan/field-fixed",
        f"{field} is immutable: {cluster} was created with {old}, the spec has {new}; nothing was changed",
        detail=why,
        where=field,
        hint=f"set {field} back to {old}",
    )

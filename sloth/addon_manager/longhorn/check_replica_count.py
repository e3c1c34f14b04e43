"""Compares the number of Longhorn replicas that a spec requests with the number of nodes that can hold replicas."""

from __future__ import annotations

from sloth.addon_manager.choose_nodes_for_dns_records import count_permanent_nodes
from sloth.addon_manager.definition import load_addon_for_spec
from sloth.addon_manager.longhorn.read_replica_status import ADDON
from sloth.model.spec import ClusterSpec
from sloth.model.text_formatting import pluralize


def list_replica_warnings(spec: ClusterSpec) -> list[str]:
    """Return warnings if the spec's Longhorn volumes would stay degraded or would block drains."""
    entry = next((entry for entry in spec.addons if entry.name == ADDON and entry.enabled), None)
    field = load_addon_for_spec(entry).values.get("properties", {}).get("replicas") if entry else None
    if entry is None or field is None:  # the latter: a user's own addon of that name
        return []
    wanted = entry.values.get("replicas", field.get("default"))
    if not isinstance(wanted, int):
        return []
    nodes = count_permanent_nodes(spec, with_tainted="toleration" in str(entry.patches))
    warnings = []
    if nodes < wanted:
        advice = f"add workers, or set its value `replicas: {nodes}`" if nodes else "add workers"
        warnings.append(
            f"addon longhorn needs {pluralize(wanted, 'node')} without taints for the replicas of a volume, "
            f"and the spec has {nodes}, so volumes lack replicas: {advice}"
        )
    if min(nodes, wanted) == 1:
        warnings.append(
            "addon longhorn keeps one replica of each volume, which blocks drains and upgrades of its node "
            "unless Longhorn's setting `node-drain-policy` is `allow-if-replica-is-stopped`"
        )
    return warnings

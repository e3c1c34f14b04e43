"""Queries the whole cluster through one control-plane node, and parses the answer.

Columns come from `kubectl get --output custom-columns` and `jsonpath` (Kubernetes documentation, "kubectl reference").
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache

from sloth.operations.upgrade import addon_compatibility, api_extension_checks
from sloth.operations.upgrade.addon_compatibility import Running
from sloth.operations.upgrade.api_extension_checks import Extensions
from sloth.phases.nodes.rolling.read_cluster_status import Overview, build_overview_script, parse_overview, split_sections
from sloth.phases.nodes.upgrade_node import CORDON_REASON
from sloth.versions.removed_apis import DROPPED, RemovedApi, parse_requested_apis


@dataclass(frozen=True, kw_only=True)
class Inspection(Overview):
    """The parsed response to the cluster query that precedes an upgrade."""

    apis: tuple[RemovedApi, ...] | None = None  # deprecated APIs that were requested; None = not read
    extensions: Extensions = field(default_factory=Extensions)
    addons: tuple[Running, ...] | None = None  # well-known software that others installed; None = not read
    dropped: Mapping[str, str] = field(default_factory=dict)  # qualified resource -> `none`, `some` or `unknown` objects
    snapshot: float = 0.0  # Unix seconds of the newest snapshot on the node that was asked; 0 = none


def build_inspection_query(kubectl: str, addresses: Sequence[str], snapshots: str) -> str:
    """Return the read-only shell script that inspects the cluster.

    `addresses` are the control-plane nodes' mesh addresses; `snapshots` is the directory of etcd snapshots.
    """
    servers = " ".join(addresses)
    at = "--server=https://$address:6443"
    return f"""{build_overview_script(kubectl, addresses)}
{api_extension_checks.build_extension_query(kubectl)}
{addon_compatibility.build_addon_query(kubectl)}
{build_dropped_api_query(kubectl, DROPPED)}
echo '= snapshot'
stat -c %Y {snapshots}/*.db 2>/dev/null | sort -n | tail -n 1
echo '= apis'
for address in {servers}; do
  {kubectl} get --raw /metrics {at} 2>/dev/null | grep '^apiserver_requested_deprecated_apis\\|^apiserver_request_total' |
    sed 's/^apiserver_request_total.*/read/' | sort -u
done
true"""


def build_dropped_api_query(kubectl: str, apis: Sequence[RemovedApi]) -> str:
    """Return a shell script that prints for each API whether it has objects. A disabled API has no objects."""
    lines = ["echo '= dropped'"]
    for api in apis:
        lines += [
            f"case $({kubectl} get --raw '/apis/{api.api}/{api.resource}?limit=1' 2>&1) in",
            f"""  *'"items":[{{'*) echo {api.qualified_name} some ;;""",
            f"""  *'"items":[]'* | *'(NotFound)'*) echo {api.qualified_name} none ;;""",
            f"  *) echo {api.qualified_name} unknown ;;",
            "esac",
        ]
    return "\n".join(lines)


@lru_cache(maxsize=4)
def parse_inspection(text: str) -> Inspection:
    """Parse the answer. Raises ValueError if it is invalid."""
    parts = split_sections(text)
    if "apis" not in parts:
        raise ValueError("the response has no end")
    if "nodes" not in parts:
        raise ValueError("the response has no beginning")
    apis = parts["apis"]
    return Inspection(
        **vars(parse_overview(parts, CORDON_REASON)),
        extensions=api_extension_checks.parse_extensions(parts),
        addons=addon_compatibility.parse_running_addons(parts["addons"]) if "addons" in parts else None,
        apis=tuple(parse_requested_apis("\n".join(apis))) if "read" in apis else None,
        dropped=dict(line.split() for line in parts.get("dropped", ())),
        snapshot=float(parts["snapshot"][0]) if parts["snapshot"] else 0.0,
    )

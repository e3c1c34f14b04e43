"""Reports the clients, linked clusters and invited hosts that lose access after a key rotation.

These peers identify the cluster by its public keys.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from sloth.add_options_to_hints import add_selection_options
from sloth.mesh.wireguard_client_config import describe_clients
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options, Outcome
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.load_spec_and_state import peek_record

# By rotation, the states of the invitations that it voids. A script has the entry node's key and the cluster's SSH key.
_VOIDED = {"mesh-keys": ("open", "called"), "ssh-key": ("open",)}


def list_locked_out(options: Options, spec: ClusterSpec, rotation: str) -> list[dict[str, str]]:
    """List each invitation, client and link that the rotation locks out, with the step that restores its access."""
    if rotation not in _VOIDED:
        return []
    record = peek_record(options, spec.name) or Record(cluster=spec.name)
    rows = [
        {"kind": "invitation", "name": each.node, "then": add_selection_options(f"sloth nodes invite {each.node}", options)}
        for each in record.invitations
        if each.state in _VOIDED[rotation]
    ]
    return [*_list_clients_and_links(options, spec, record), *rows] if rotation == "mesh-keys" else rows


def _list_clients_and_links(options: Options, spec: ClusterSpec, record: Record) -> list[dict[str, str]]:
    clients = describe_clients(Cluster(spec=spec, record=record, plan=Plan(leases=record.leases)))
    rows = [{"kind": "client", "name": client.name, "then": add_selection_options(client.renew, options)} for client in clients]
    for link in spec.mesh.links:
        then = f"run `sloth up` with the spec of {link.cluster}"
        if link.file:
            then = f"give the output of `{add_selection_options('sloth mesh export', options)}` to {link.cluster}, then {then}"
        rows.append({"kind": "link", "name": link.cluster, "then": then})
    return rows


def describe_locked_out(rows: Sequence[Mapping[str, str]]) -> str:
    """Return a heading and a line for each locked-out invitation, client or link, or "" if there are none."""
    if not rows:
        return ""
    keys = "New keys" if all(row["kind"] == "invitation" for row in rows) else "New mesh keys"
    lines = [f"{keys} shut these out, until you do this:", *(f"  {x['kind']} {x['name']}: {x['then']}" for x in rows)]
    if any(row["kind"] == "client" for row in rows):
        lines.append("Run a client's command in the directory of its file, which keeps its key, and import the file again.")
    return "".join(f"{line}\n" for line in lines)


def with_locked_out(outcome: Outcome, rows: Sequence[Mapping[str, str]]) -> Outcome:
    """Add the locked-out invitations, clients and links to the outcome: before its text, and in its data."""
    if not rows:
        return outcome
    return replace(outcome, data={**outcome.data, "shut_out": list(rows)}, text=describe_locked_out(rows) + outcome.text)

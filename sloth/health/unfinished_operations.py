"""Rules for operations that have begun and are not finished."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from sloth.backup.names import parse_cluster_name
from sloth.certificates.unfinished_rotations import list_unfinished_rotations
from sloth.health.autoscaling import list_scaling_nodes
from sloth.health.finding_constructors import warning
from sloth.health.rule_input_types import RESTORING, View
from sloth.model import secrets_at_rest_key_rotation
from sloth.model.finding import Finding
from sloth.model.missed_changes import describe_missed
from sloth.model.pending_change import PendingChange
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list, make_printable

_WITH_OWN_ENDING = ("volumes/half-replaced", "backup/restore-unfinished")  # their commands end the goal too


def check_unfinished(view: View) -> Iterator[Finding]:
    """Report each unfinished operation, and the changes that unreachable nodes have missed."""
    operations = [(error.summary, error.hint) for error in view.unfinished]
    keys = secrets_at_rest_key_rotation.parse(view.record.encryption)
    if keys and not keys.settled and not (view.record.goal or operations):  # `up` and a restore also change the keys
        operations.append(("a rotation of the encryption key is not finished", "sloth certs rotate --encryption-key"))
    begun = list_unfinished_rotations(view.record)
    operations += [(f"a rotation of the {what} is not finished", command) for what, command in begun.items()]
    if offboarding := view.offboarding:
        # The rotation at which the removal stopped would lead the user to only one of the remaining steps.
        operations = [(summary, hint) for summary, hint in operations if hint != f"sloth {offboarding.steps[0]}"]
        summary = f"the removal of {offboarding.name or 'a colleague'} is not finished; to do: {', '.join(offboarding.steps)}"
        operations.append((make_printable(summary), offboarding.command))
    for summary, hint in operations:
        yield warning("operations", "", summary, hint, code="operation-unfinished")
    is_named = any(error.code in _WITH_OWN_ENDING for error in view.unfinished)
    if not is_named and not list_scaling_nodes(view) and (summary := describe_pending_change(view.record)):
        yield warning("operations", "", summary, "sloth up", code="operation-unfinished")
    for name in view.record.nodes:
        if waiting := describe_missed(view.record, name):
            yield warning("operations", name, f"waiting for it: {'; '.join(waiting)}", "sloth up", code="operation-unfinished")


def describe_pending_change(record: Record) -> str:
    """Describe what remains of a pending change of nodes; "" if there is none."""
    pending = record.goal or PendingChange()
    going = [name for name, node in record.nodes.items() if node.leaving or node.successors or name in pending.spares]
    left = {
        "to replace": pending.replace,
        "to add": [name for name in pending.add if not record.node(name).is_complete],
        "to remove": [name for name in going if name not in pending.replace],
    }
    parts = [f"{what}: {format_short_list(names)}" for what, names in left.items() if names]
    if not parts and (not record.goal or record.failed_deploys):  # another `up` would only repeat a failed deploy
        return ""
    if pending.replace or going:
        parts.append("`sloth nodes uncordon NODE` keeps one that is still a member")
    return "; ".join([f"{pending.title if record.goal else 'a change of nodes'} is not finished", *parts])


def build_restores_query(kubectl: str) -> str:
    """Return the command that prints `NAMESPACE=BACKUP` for each namespace that is half restored."""
    backup = r".metadata.annotations.sloth\.dev/restoring"
    return f"{kubectl} get namespaces -o jsonpath='{{range .items[?(@{backup})]}}{{.metadata.name}}={{{backup}}} {{end}}'"


def check_restores(view: View) -> Iterator[Finding]:
    """Report each namespace whose restore is not finished. The hint continues the restore with the same backup."""
    for word in next((text for _, text in view.spoken(RESTORING)), "").split():
        namespace, _, backup = word.partition("=")
        if parse_cluster_name(backup):
            summary = f"the restore of this namespace from {backup} is not finished"
            hint = shlex.join(["sloth", "backup", "restore", "--namespace", namespace])
            yield warning("operations", namespace, summary, hint, code="operation-unfinished")

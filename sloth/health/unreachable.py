"""Distinguishes a node that may be down from a node that only refuses the login keys in this state."""

from __future__ import annotations

from sloth.health.rule_input_types import UNREACHABLE_CODE, UNREACHABLE_REASON, View
from sloth.model.lost_node_hints import REFRESH


def is_login_refused(view: View, name: str) -> bool:
    """Return whether a host responds at the node's address, but with keys that the state may be too old to know."""
    code = view.fact(name).get(UNREACHABLE_CODE)
    is_shut_out = bool(view.record.node(name).host_keys) and not any(view.answered(lease.name) for lease in view.servers)
    return code == "connect/host-key-mismatch" or (code == "connect/auth-refused" and is_shut_out)


def explain_unreachable(view: View, name: str) -> tuple[str, str]:
    """Return why the node was not read, and a harmless hint if it may be healthy; otherwise the hint is empty."""
    reason = view.fact(name).get(UNREACHABLE_REASON) or "unknown reason"
    is_refused = is_login_refused(view, name)
    cause = f"sloth cannot log in: {reason}" if is_refused else f"it is unreachable: {reason}"
    if is_refused:
        return f"{cause}; the node may be healthy, with a key that this state lacks", REFRESH
    return cause, ""

"""Formats the order in which nodes are upgraded, for the plan and the confirmation prompt."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.model.text_formatting import format_name_ranges, sort_node_names


def describe_upgrade_order(order: Sequence[Sequence[str]]) -> list[str]:
    """Return a line for the control plane, which is the first group and may be empty, and one for the batches of workers."""
    servers, *batches = order
    rows = (
        [(format_name_ranges(servers), "control plane, one at a time" if len(servers) > 1 else "control plane")]
        if servers
        else []
    )
    if workers := sort_node_names([name for batch in batches for name in batch]):
        largest = max(map(len, batches))
        pace = "one" if largest == 1 else f"up to {largest}"
        rows.append((format_name_ranges(workers), f"workers, {pace} at a time" if len(workers) > 1 else "worker"))
    width = max((len(names) for names, _ in rows), default=0)
    return [f"~ {names:<{width}}  {role}" for names, role in rows]

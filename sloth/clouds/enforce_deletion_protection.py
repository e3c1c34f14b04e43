"""Refuses to destroy nodes or data that `spec.protect` or a cloud's deletion protection covers."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.errors import UsageError
from sloth.model.cloud_plugin_types import Found
from sloth.model.spec import ClusterSpec
from sloth.model.text_formatting import format_short_list


def refuse_if_protected(spec: ClusterSpec, consequence: str, *, code: str = "usage/protected") -> None:
    """Raise UsageError if `spec.protect` is set. `consequence` completes the message, as in "nodes cannot be removed"."""
    if spec.protect:
        raise UsageError(
            code,
            f"{spec.name} is protected: {consequence}",
            detail="spec.protect is true",
            hint="set spec.protect to false in the spec, then run the same command again",
        )


def refuse_protected_resources(protected: Sequence[Found], consequence: str, *, code: str = "usage/protected") -> None:
    """Raise UsageError if the cloud protects any resource. sloth never lifts a protection."""
    names: dict[str, list[str]] = {}
    for item in protected:
        names.setdefault(item.protection, []).append(item.name)
    if names:
        raise UsageError(
            code,
            f"the cloud protects {format_short_list([item.name for item in protected])} against deletion: {consequence}",
            detail="\n".join(f"{format_short_list(held)}: {lift}" for lift, held in names.items()),
            hint=f"if it may go, its owner lifts the protection: {protected[0].protection}",
        )

"""Preserves the restrictions that an account's owners have added to an IAM role's trust policy. All functions are pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

Statement = Mapping[str, Any]


def with_trust_limits(own: Mapping[str, Any], live: Mapping[str, Any]) -> Mapping[str, Any]:
    """Add the conditions and denials of the cloud's `live` policy to sloth's `own` policy.

    sloth's policy has one statement for one service. The result allows nobody whom sloth's policy does not allow, so additional
    principals and actions are dropped.
    """
    [mine] = own["Statement"]
    statements = _as_list(live.get("Statement"))
    denials = [statement for statement in statements if statement.get("Effect") == "Deny"]
    grants = [_restrict_statement(mine, statement) for statement in statements if _is_for_service(mine, statement)] or [
        dict(mine)
    ]
    granted = {action for grant in grants for action in _as_list(grant["Action"])}
    if missing := [action for action in _as_list(mine["Action"]) if action not in granted]:
        grants[0]["Action"] = [*_as_list(grants[0]["Action"]), *missing]
    grants = [grant for grant in grants if grant["Action"]]
    if not denials and all("Sid" not in grant and grant.get("Condition") == mine.get("Condition") for grant in grants):
        return own
    return {**own, "Statement": [*grants, *denials]}


def _is_for_service(mine: Statement, other: Statement) -> bool:
    principal = other.get("Principal")
    services = _as_list(principal.get("Service")) if isinstance(principal, Mapping) else []
    return other.get("Effect") == "Allow" and mine["Principal"]["Service"] in services


def _restrict_statement(mine: Statement, other: Statement) -> dict[str, Any]:
    """Return sloth's statement `mine` with the Sid and conditions of `other`, limited to the actions that both have."""
    actions = [action for action in _as_list(other.get("Action")) if action in _as_list(mine["Action"])]
    is_same = actions == _as_list(other.get("Action"))
    conditions = dict(other.get("Condition") or {})
    for operator, values in mine.get("Condition", {}).items():
        conditions[operator] = {**conditions.get(operator, {}), **values}
    added = {"Sid": other.get("Sid"), "Condition": conditions}
    return {
        **mine,
        "Action": other.get("Action") if is_same else actions,
        **{key: value for key, value in added.items() if value},
    }


def _as_list(value: Any) -> list[Any]:
    """Return a policy value as a list, because IAM writes a one-item list as the bare item."""
    return list(value) if isinstance(value, list) else [value] if value else []

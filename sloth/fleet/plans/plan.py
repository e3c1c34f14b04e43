"""Defines the plan that is shown to people and programs. A plan never contains the value of a Secret."""

from __future__ import annotations

from dataclasses import dataclass

SHORT_DIGEST_LENGTH = 4  # the characters of a digest that a person types


@dataclass(frozen=True, kw_only=True)
class Plan:
    """A planned change that waits for approval.

    `lines` lists each change, such as `Deployment shop/web: spec.replicas 3 → 5`, and `risks` lists losses and outages.
    """

    digest: str
    cluster: str
    title: str
    lines: tuple[str, ...]
    risks: tuple[str, ...] = ()
    price: str = ""  # `+8.00 EUR a month`; empty if it costs nothing or no price is known
    expires: str = ""  # RFC 3339
    begun: bool = False  # it was approved, and is at work or was interrupted
    confirm: str = ""  # the name that the page makes a person type first, if the plan destroys data


def format_plan(plan: Plan, command: str = "sloth approve") -> str:
    """Format the plan as text. Unless `command` is empty, the last line shows `command` with the plan's digest."""
    lines = [f"Plan {plan.digest[:SHORT_DIGEST_LENGTH]} for {plan.cluster}: {plan.title}", *(f"  {line}" for line in plan.lines)]
    lines += [f"  price: {plan.price}"] if plan.price else []
    lines += [f"  risk: {risk}" for risk in plan.risks]
    if command:
        state = "It has begun. To continue" if plan.begun else "Nothing has changed. To approve"
        lines.append(f"{state}: {command} {plan.digest[:SHORT_DIGEST_LENGTH]}")
    return "\n".join(lines)

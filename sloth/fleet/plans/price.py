"""Describes how a plan changes the monthly price."""

from __future__ import annotations

from sloth.model.bill import add_prices
from sloth.model.money import Money
from sloth.model.up_plan import UpPlan


def describe_price(plan: UpPlan) -> str:
    """Return the price change, such as `+8.00 EUR a month`. Empty unless every added or removed machine has a price."""
    changes = plan.bill.list_changes() if plan.bill else []
    if any(item.price is None for item in changes):
        return ""
    return ", ".join(Money(round(total * 100), currency).as_change() for currency, total in add_prices(changes).items() if total)

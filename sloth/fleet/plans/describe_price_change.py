"""Describes how a plan changes the monthly price."""

from __future__ import annotations

from sloth.model.cost_estimate import sum_prices_by_currency
from sloth.model.money import Money
from sloth.model.up_plan import UpPlan


def describe_price_change(plan: UpPlan) -> str:
    """Return the price change, such as `+8.00 EUR a month`. Empty unless every added or removed machine has a price."""
    changes = plan.bill.list_changes() if plan.bill else []
    if any(item.price is None for item in changes):
        return ""
    return ", ".join(
        Money(round(total * 100), currency).format_monthly_change()
        for currency, total in sum_prices_by_currency(changes).items()
        if total
    )

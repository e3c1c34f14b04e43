"""Amounts of money, in whole cents so that sums add up."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

_FORM = re.compile(r"([0-9]{1,9}(?:\.[0-9]{1,2})?) ?([A-Z]{3})")


@dataclass(frozen=True)
class Money:
    """An amount of money, in hundredths of its currency."""

    cents: int
    currency: str

    def __str__(self) -> str:
        return f"{self.cents / 100:.2f} {self.currency}".rstrip()

    def format_monthly_change(self, times: int = 1) -> str:
        """Format the amount, multiplied by `times`, as a signed monthly change such as `+8.00 EUR a month`."""
        return f"{times * self.cents / 100:+.2f} {self.currency}".rstrip() + " a month"


def parse_money(text: str) -> Money | None:
    """Parse an amount such as `12.50 EUR`. Return None for any other text."""
    found = _FORM.fullmatch(text.strip())
    return Money(round(float(found[1]) * 100), found[2]) if found else None


def sum_by_currency(amounts: Iterable[Money]) -> dict[str, float]:
    """Return the sum of the amounts for each currency."""
    cents: Counter[str] = Counter()
    for each in amounts:
        cents[each.currency] += each.cents
    return {currency: cents[currency] / 100 for currency in sorted(cents)}


def format_sums(sums: dict[str, float]) -> str:
    """Format sums by currency, as in `12.50 EUR + 30.00 USD`."""
    return " + ".join(f"{amount:.2f} {currency}".rstrip() for currency, amount in sums.items())


def split_money(money: Money, weights: Sequence[float]) -> list[Money]:
    """Split `money` by `weights` into parts that add up exactly. The largest remainders get the cents left by rounding down."""
    total = sum(weights)
    exact = [money.cents * each / total for each in weights]
    cents = [int(each) for each in exact]
    for index in sorted(range(len(exact)), key=lambda at: cents[at] - exact[at])[: money.cents - sum(cents)]:
        cents[index] += 1
    return [Money(each, money.currency) for each in cents]

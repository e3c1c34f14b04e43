"""The monthly cost of a cluster's machines, before and after a plan. `sloth.cluster.cost_estimate` builds the estimate."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace

from sloth.model.text_formatting import pluralize


@dataclass(frozen=True, kw_only=True)
class BillItem:
    """A node's machine, or the `count` machines of a managed pool."""

    name: str  # of the node or the managed pool
    provider: str
    size: str = ""
    location: str = ""
    count: int = 1
    price: float | None = None  # of one machine for a month; None = unknown
    currency: str = ""
    spot: bool = False  # lists have no spot prices: only the spec can give one


@dataclass(frozen=True, kw_only=True)
class Bill:
    """The billable machines before and after a plan.

    Tax, disks, load balancers, addresses, traffic and a managed control plane are not included.
    """

    before: Sequence[BillItem] = ()
    after: Sequence[BillItem] = ()

    def select(self, names: Collection[str]) -> list[BillItem]:
        """Return the items of the named nodes or pools: as planned, or as they are now if the plan removes them."""
        items = {item.name: item for item in (*self.before, *self.after)}
        return [items[name] for name in names if name in items]

    def list_changes(self) -> list[BillItem]:
        """List the machines that the plan adds and, with a negative `count`, the machines that it removes."""
        growth = Counter({replace(item, count=1): item.count for item in self.after})
        growth.subtract({replace(item, count=1): item.count for item in self.before})
        return [replace(item, count=count) for item, count in growth.items() if count]

    def __str__(self) -> str:
        before = f" (now {describe_total(self.before)})" if self.before else ""
        return f"Machines alone: {describe_total(self.after, ' a month')}{before}."


def sum_prices_by_currency(items: Iterable[BillItem]) -> dict[str, float]:
    """Add the known prices, by currency."""
    totals: dict[str, float] = {}
    for item in items:
        if item.price is not None:
            totals[item.currency] = round(totals.get(item.currency, 0) + item.count * item.price, 2)
    return totals


def describe_total(items: Iterable[BillItem], period: str = "") -> str:
    """Format the total price and any unknowns: `17.98 EUR`, `17.98 EUR + 2 machines of unknown price`, `price unknown`."""
    items = [item for item in items if item.count]
    known = " + ".join(f"{total:.2f} {currency}" for currency, total in sum_prices_by_currency(items).items())
    unpriced = [item for item in items if item.price is None]
    if not unpriced:
        return f"{known}{period}" if known else "none"
    price = "spot price" if all(item.spot for item in unpriced) else "price"
    if not known:
        return f"{price} unknown"
    return f"{known}{period} + {pluralize(sum(item.count for item in unpriced), 'machine')} of unknown {price}"

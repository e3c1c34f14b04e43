"""Reports the cost of machines before they are ordered, and each fallback to another size or location."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.clouds.match_pool_to_catalogue import Placement
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.cost_estimate import BillItem, describe_total
from sloth.model.phase_and_request_types import PhaseRequest, Say
from sloth.model.text_formatting import pluralize


@dataclass(frozen=True, kw_only=True)
class Fallback:
    """A node, or a managed pool, that gets a different size or location than requested."""

    name: str
    reason: str
    placement: Placement
    wanted_price: float | None

    def describe_prices(self) -> str:
        """Describe the prices of the fallback and of the first choice, as far as they are known."""
        if "price" not in self.placement:
            return "at an unknown spot price" if self.placement.get("spot") else "at an unknown price"
        price, unit = self.placement["price"], f"{self.placement['currency']} a month each"
        if self.wanted_price is None:
            return f"at {price:.2f} {unit} instead of an unknown price"
        if self.wanted_price == price:
            return f"at the same {price:.2f} {unit}"
        return f"at {price:.2f} instead of {self.wanted_price:.2f} {unit}"


def announce_fallbacks(fallbacks: Sequence[Fallback]) -> Generator[PhaseRequest, Any, None]:
    """Warn about each fallback, with both prices."""
    names_by_text: dict[str, list[str]] = {}
    for fallback in fallbacks:
        names_by_text.setdefault(f"{fallback.reason}; {fallback.describe_prices()}", []).append(fallback.name)
    for text, names in names_by_text.items():
        yield Say(text=f"{', '.join(names)}: {text}", warning=True)


def announce_purchase(cluster: Cluster, items: Sequence[BillItem]) -> Generator[PhaseRequest, Any, None]:
    """Report the total cost of one cloud's new machines in a single line."""
    count = sum(item.count for item in items)
    if count and not cluster.shows_bill:
        yield Say(text=f"{items[0].provider}: {pluralize(count, 'new machine')}, {describe_total(items, ' a month')}")

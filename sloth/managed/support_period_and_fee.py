"""Looks up the fee for a managed control plane, and the end of standard support for its Kubernetes version."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, date, datetime
from typing import Any

from sloth.contracts.managed_service_plugin_base import Managed
from sloth.managed.saved_pool_layout import find_service_and_cloud
from sloth.model.spec import ClusterSpec

HOURS = 730  # of a month, as the clouds count
_SOON = 60  # days


@dataclass(frozen=True, kw_only=True)
class Support:
    """The support period and the control-plane fees of one Kubernetes version. Fees are in US dollars per hour."""

    service: str
    version: str
    ends: str  # last day of standard support; "" = not known
    days: int | None  # until then
    extends: bool
    fee: float  # today
    extended_fee: float

    @property
    def is_ending(self) -> bool:
        return self.days is not None and self.days <= _SOON

    @property
    def price(self) -> str:
        fee = f"{self.fee:.2f} USD an hour ({self.fee * HOURS:.0f} a month)" if self.fee else "nothing"
        return f"{self.service} charges {fee} for the control plane"

    @property
    def term(self) -> str:
        if self.days is None:
            return f"this sloth does not know when the support of {self.version} ends"
        after = f"it costs {self.extended_fee:.2f} USD an hour" if self.extends else "the cloud may upgrade it or end its support"
        if self.days < 0:
            return f"standard support of {self.version} ended on {self.ends}: {after}"
        return f"standard support of {self.version} ends on {self.ends}; then {after}"

    def as_dict(self) -> dict[str, Any]:
        return {
            "service": self.service,
            "version": self.version,
            "support_ends": self.ends,
            "fee": self.fee,
            "extended_fee": self.extended_fee,
            "notes": [self.price, self.term],
        }


def find_support(spec: ClusterSpec, version: str) -> Support:
    """Return the support period and fees of a minor version at the spec's service, according to the version data."""
    return find_service_support(find_service_and_cloud(spec)[0], spec, version)


def find_service_support(service: Managed, spec: ClusterSpec, version: str) -> Support:
    ends, fee, extends = service.support.get(version, ""), service.fee(spec), service.extends(spec)
    days = (date.fromisoformat(ends) - datetime.now(UTC).date()).days if ends else None
    over = extends and days is not None and days < 0
    return Support(
        service=service.title,
        version=version,
        ends=ends,
        days=days,
        extends=extends,
        fee=fee.extended if over else fee.standard,
        extended_fee=fee.extended,
    )

"""Kubernetes quantities: `250m`, `1.5`, `512Mi`, `1e3` (kubernetes.io, "Quantity")."""

from __future__ import annotations

import re
from decimal import ROUND_CEILING, Decimal

_FORM = re.compile(r"^([+-]?(?:\d+\.?\d*|\.\d+))(?:([eE][+-]?\d+)|([KMGTPE]i|[numkMGTPE])?)$")
_SCALE = {
    "n": Decimal("1e-9"), "u": Decimal("1e-6"), "m": Decimal("1e-3"), "k": Decimal(10**3),
    **{letter: Decimal(1000**power) for power, letter in enumerate("MGTPE", 2)},
    **{f"{letter}i": Decimal(1024**power) for power, letter in enumerate("KMGTPE", 1)},
}  # fmt: skip
# The API server caps only binary quantities (apimachinery, ParseQuantity), and sums with `1e400` must stay finite floats.
_LARGEST = Decimal("1e30")


def parse_quantity(text: object) -> Decimal:
    """Parse a quantity into a number of cores, bytes or items. An invalid quantity counts as 0."""
    found = _FORM.match(str(text))
    if not found:
        return Decimal(0)
    number, exponent, suffix = found.groups()
    value = Decimal(number + exponent) if exponent else Decimal(number) * _SCALE.get(suffix or "", Decimal(1))
    return max(-_LARGEST, min(value, _LARGEST))


def is_quantity(text: str) -> bool:
    """Return whether `text` is a valid quantity."""
    return bool(_FORM.match(text))


def format_millicores(value: Decimal) -> str:
    """Format cores as millicores, such as `250m`, rounded up."""
    return f"{(value * 1000).to_integral_value(ROUND_CEILING)}m"


def format_mebibytes(value: Decimal) -> str:
    """Format bytes as mebibytes, such as `512Mi`, rounded down."""
    return f"{int(value / 2**20)}Mi"


def format_percent(part: Decimal, whole: Decimal) -> str:
    """Format a share as a percentage, such as `42%`, rounded down. Return `<unknown>` if `whole` is 0."""
    return f"{int(part * 100 / whole)}%" if whole else "<unknown>"

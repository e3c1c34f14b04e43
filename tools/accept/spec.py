"""Builds the spec of the run's cluster, and finds its price."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import product
from pathlib import Path
from typing import Any

from sloth import registry
from sloth.config.load import file_bytes
from sloth.config.reader import read
from sloth.contracts.cloud import Cloud
from sloth.errors import SlothError
from sloth.runtime.price_list import monthly_price, price_list
from tools.accept.commands import Failed

_NODE_COUNT = 3  # after one was added
_HOURS_PER_MONTH = 730
# Other fields can name what belongs to a real cluster, which the run would delete: its name, hosts, DNS record or backups.
_SETTINGS = ("providers", "access", "artifacts")


def read_settings(file: Path) -> dict[str, Any]:
    """Read the user's own fields of the spec. Raises Failed, ConfigError."""
    document = read(file_bytes(str(file)), str(file)).plain()
    match document:
        case {"spec": dict(settings), **rest} if not rest and set(settings) <= set(_SETTINGS):
            return settings
    allowed = ", ".join(f"spec.{field}" for field in _SETTINGS)
    raise Failed(f"{file} may set only {allowed}")


def build_spec(name: str, provider: str, distribution: str, settings: Mapping[str, Any], folder: Path) -> dict[str, Any]:
    """Return the spec of one control-plane node and one worker. Raises Failed, SlothError."""
    plugin = registry.provider(provider)
    if provider != "local" and not isinstance(plugin, Cloud):
        raise Failed(f"the provider {provider} creates no machines: choose a cloud, or local")
    if registry.managed(distribution):
        raise Failed(f"{distribution} is a managed service, which has no `sloth backup`: choose kubeadm, k3s or rke2")
    options = {}
    if isinstance(plugin, Cloud):
        options = {field: value for field, value in plugin.example.items() if field != "image"}
    try:
        options.update(settings.get("providers", {}).get(provider, {}))
    except (AttributeError, TypeError, ValueError):
        raise Failed(f"spec.providers.{provider} must be a mapping") from None
    spec = {
        **settings,
        "providers": {provider: options},
        "kubernetes": {"distribution": distribution},
        "addons": [{"name": "local-path"}],
        "backup": {"to": f"file://{folder}/backups"},
        "pools": [
            {"name": "control", "role": "control-plane", "provider": provider, "count": 1},
            {"name": "work", "role": "worker", "provider": provider, "count": 1},
        ],
    }
    return {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": name}, "spec": spec}


def describe_price(provider: str, options: Mapping[str, Any]) -> str:
    """Say what the machines cost. Of several sizes and locations, the most expensive pair counts."""
    cloud = registry.provider(provider)
    if not isinstance(cloud, Cloud):
        return f"{_NODE_COUNT} containers on this machine: free"
    sizes = _as_list(options["size"])
    locations = _as_list(options["location"])
    machines = f"{_NODE_COUNT} x {' or '.join(sizes)} in {' or '.join(locations)}"
    try:
        price, currency = _find_max_price(cloud, sizes, locations)
    except (SlothError, Failed) as error:
        return f"{machines}: billed, at an unknown price ({error})"
    total = _NODE_COUNT * price
    hourly = f"about {total / _HOURS_PER_MONTH:.3f} {currency} an hour"
    return f"{machines}: {hourly} ({total:.2f} a month), without tax, disks, load balancers, addresses and traffic"


def _find_max_price(cloud: Cloud, sizes: list[str], locations: list[str]) -> tuple[float, str]:
    catalogue = price_list(cloud)
    prices = []
    for size, location in product(sizes, locations):
        if catalogue and catalogue.sizes and size in catalogue.sizes:
            price = catalogue.sizes[size].prices.get(location)
        else:
            price = monthly_price(cloud, location, size)
        if price is None:
            raise Failed(f"{cloud.name} lists none for {size} in {location}")
        prices.append(price)
    return max(prices), catalogue.currency if catalogue else "USD"


def _as_list(value: str | list[str]) -> list[str]:
    return value if isinstance(value, list) else [value]

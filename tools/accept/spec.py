"""Adapts the spec of `sloth init` to a run, and finds its price."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import product
from pathlib import Path
from typing import Any

from sloth import registry
from sloth.addon_manager.definition import load_addon
from sloth.cli.init import draft_spec
from sloth.config.add_cloud_addons_to_new_spec import list_addon_credentials, list_cloud_addons
from sloth.config.load import read_spec_file
from sloth.config.yaml_reader import parse_spec_file
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import SlothError
from sloth.model.common_command_options import Options
from sloth.model.spec import ClusterSpec
from sloth.runtime.fetch_cloud_prices import fetch_monthly_price, price_list
from tools.accept.commands import Failed
from tools.accept.probes import fill
from tools.accept.site import SITE

_HOURS_PER_MONTH = 730
# Other fields can name what belongs to a real cluster, which the run would delete: its name, hosts, DNS record or backups.
_SETTINGS = ("providers", "access", "artifacts")


def read_settings(file: Path) -> dict[str, Any]:
    """Read the user's own fields of the spec. Raises Failed, ConfigError."""
    document = parse_spec_file(read_spec_file(str(file)), str(file)).plain()
    match document:
        case {"spec": dict(settings), **rest} if not rest and set(settings) <= set(_SETTINGS):
            return settings
    allowed = ", ".join(f"spec.{field}" for field in _SETTINGS)
    raise Failed(f"{file} may set only {allowed}")


def read_first_spec(name: str, provider: str, distribution: str) -> dict[str, Any]:
    """Return what `sloth init` writes. Raises Failed, SlothError."""
    plugin = registry.provider(provider)
    if provider != "local" and not isinstance(plugin, Cloud):
        raise Failed(f"the provider {provider} creates no machines: choose a cloud, or local")
    if registry.managed(distribution):
        raise Failed(f"{distribution} is a managed service, which has no `sloth backup`: choose kubeadm, k3s or rke2")
    lacks_balancer = isinstance(plugin, Cloud) and not list_cloud_addons(plugin)
    text = draft_spec(Options(output="json"), name, provider, None, distribution=distribution, http_ports=lacks_balancer).text
    return dict(parse_spec_file(text.encode(), "the spec of init").plain())


def apply_settings(spec: dict[str, Any], settings: Mapping[str, Any], provider: str) -> None:
    """Put the user's fields in place of those of `init`. Raises Failed."""
    try:
        options = {**settings.get("providers", {}).get(provider, {})}
        spec |= {field: {**spec.get(field, {}), **value} for field, value in settings.items()}
    except (AttributeError, TypeError):
        raise Failed(f"spec.providers.{provider}, spec.access and spec.artifacts must be mappings") from None
    spec["providers"] = {provider: options}
    spec["pools"] = [{field: value for field, value in pool.items() if field not in options} for pool in spec["pools"]]


def add_site(document: dict[str, Any], provider: str) -> None:
    """Add the application. Raises Failed if `init` has left out the cloud's addons."""
    spec, cloud = document["spec"], registry.provider(provider)
    if isinstance(cloud, Cloud) and list_cloud_addons(cloud) and "addons" not in spec:
        raise Failed(f"the addons of {provider} need {', '.join(each.variable for each in list_addon_credentials(cloud))}")
    site = fill(SITE, {"image": get_busybox(), "cluster": document["metadata"]["name"]})
    spec["addons"] = [*spec.get("addons", ()), {"name": "local-path"}, site]


def get_busybox() -> str:
    """Return the released image of local-path's helper."""
    [image] = [image for image in load_addon("local-path").images if image["name"] == "busybox"]
    return str(image["ref"].format_map(image))


def describe_price(spec: ClusterSpec) -> str:
    """Say what the machines cost, with the worker that the run adds. A pool's most expensive size and location count."""
    cloud = registry.provider(spec.pools[0].provider)
    counts = [pool.count + (pool.role == "worker") for pool in spec.pools]
    if not isinstance(cloud, Cloud):
        return f"{sum(counts)} containers on this machine: free"
    options = [{**spec.providers.get(cloud.name, {}), **pool.options} for pool in spec.pools]
    pools = [(count, _as_list(each["size"]), _as_list(each["location"])) for count, each in zip(counts, options, strict=True)]
    machines = ", ".join(f"{count} x {' or '.join(sizes)} in {' or '.join(locations)}" for count, sizes, locations in pools)
    total, currency = 0.0, ""
    for count, sizes, locations in pools:
        try:
            price, currency = _find_max_price(cloud, sizes, locations)
        except (SlothError, Failed) as error:
            return f"{machines}: billed, at an unknown price ({error})"
        total += count * price
    hourly = f"about {total / _HOURS_PER_MONTH:.3f} {currency} an hour"
    return f"{machines}: {hourly} ({total:.2f} a month), without tax, disks, load balancers, addresses and traffic"


def _find_max_price(cloud: Cloud, sizes: list[str], locations: list[str]) -> tuple[float, str]:
    catalogue = price_list(cloud)
    prices = []
    for size, location in product(sizes, locations):
        if catalogue and catalogue.sizes and size in catalogue.sizes:
            price = catalogue.sizes[size].prices.get(location)
        else:
            price = fetch_monthly_price(cloud, location, size)
        if price is None:
            raise Failed(f"{cloud.name} lists none for {size} in {location}")
        prices.append(price)
    return max(prices), catalogue.currency if catalogue else "USD"


def _as_list(value: str | Sequence[str]) -> list[str]:
    return [value] if isinstance(value, str) else list(value)

"""Reads a cloud's price list over HTTPS, because `sloth init` runs before Pulumi and the cloud's SDK are installed."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cache, cached_property, partial
from itertools import product
from typing import Any, TypeVar
from urllib.parse import urlsplit

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import ConfigError, CredentialsError, MachinesError
from sloth.model.cloud_plugin_types import Catalogue, PriceList, Size, Wanted
from sloth.model.host_requirements import HostNeeds
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.net.http_client import is_url_allowed
from sloth.net.no_proxy import bypasses_proxy, is_loopback
from sloth.net.tls_trust import create_tls_context

T = TypeVar("T")
_TIMEOUT = 10  # seconds
_CONNECT_TIMEOUT = 3  # seconds
_CACHE_SECONDS = 600  # seconds for which a process remembers prices, and that it could not read them
_HOURS_PER_MONTH = 730  # of an average month


@dataclass
class _PriceSource:
    """The address of a cloud's price list, and the token that the list needs."""

    cloud: Cloud
    spec: ClusterSpec = field(default_factory=lambda: ClusterSpec(name="prices"))
    engine_token: str = ""

    @cached_property
    def variables(self) -> Mapping[str, Secret | str]:
        """The variables of the cloud's login. Raises CredentialsError."""
        return self.cloud.environment(self.spec)

    @cached_property
    def endpoint(self) -> str:
        """The configured address that replaces the public one; "" if there is none."""
        if not self.cloud.price_endpoint:
            return ""
        variable, path = self.cloud.price_endpoint
        url = os.environ.get(variable, "")
        with suppress(CredentialsError):  # some lists need no login
            url = _reveal(self.variables.get(variable, url))
        return url.strip().rstrip("/") + path if url.strip() else ""

    def find_api_url(self) -> str:
        """Return the URL of the price API. Raises MachinesError."""
        api = self.endpoint or self.cloud.price_api
        if not is_url_allowed(api):
            raise _unreadable_prices_error(self.cloud, "its address is not https")
        # As in `PluginApi.endpoint`: whoever has started the plugin may have led it elsewhere, with a token for that place.
        if os.environ.get("PULUMI_DEBUG_PROVIDERS") and not (self.endpoint or is_loopback(urlsplit(api).hostname or "")):
            raise _unreadable_prices_error(self.cloud, "the API of an attached plugin is unknown")
        return api

    def find_token(self, variable: str) -> str:
        """Return one of the cloud's credentials, or a token that only its price list needs."""
        if any(credential.variable == variable for credential in self.cloud.credentials):
            return _reveal(self.variables[variable])
        if token := self.engine_token or os.environ.get(variable):
            return token
        raise MachinesError("cloud/no-prices", f"{variable} is not set", hint="sloth explain cloud/no-prices")


@dataclass
class _CachedPrices:
    """The prices that this process has read from one price list."""

    since: float = field(default_factory=time.monotonic)
    whole: Catalogue | None = None
    single: dict[tuple[str, str], float | None] = field(default_factory=dict)  # size, region -> price
    failure: str = ""


_known: dict[tuple[str, str], _CachedPrices] = {}  # by cloud and cluster


def price_list(cloud: Cloud) -> Catalogue | None:
    """Fetch the sizes with their prices at the locations that offer them. Return None if the cloud has no such list.

    Raises CredentialsError or MachinesError.
    """
    with _translate_read_errors(cloud):
        listed = cloud.price_list(partial(_fetch_price_page, _PriceSource(cloud)))
    if listed is None:
        return None
    sizes = {
        name: replace(size, prices={location: price for location, price in size.prices.items() if size.is_offered(location)})
        for name, size in (listed.sizes or {}).items()
    }
    return replace(listed, sizes=sizes)


def fetch_monthly_price(cloud: Cloud, location: str, size: str) -> float | None:
    """Fetch the monthly price in US dollars of one machine that is billed by the hour. Return None if the cloud lists no price.

    Raises CredentialsError or MachinesError.
    """
    with _translate_read_errors(cloud):
        return _to_monthly_price(cloud.hourly(partial(_fetch_price_page, _PriceSource(cloud)), location, size))


def find_prices(cloud: Cloud, spec: ClusterSpec, wanted: Wanted, log_in: Callable[[], str] = str) -> PriceList:
    """Read at least the `wanted` prices, including sold-out sizes. A slow or failing list sets `failure` instead of raising.

    `log_in` returns the engine's token, for a list that needs it.
    """
    if not cloud.has_prices:
        return PriceList()
    known = _known.get((cloud.name, spec.name))
    if known is None or time.monotonic() - known.since > _CACHE_SECONDS:
        known = _known[cloud.name, spec.name] = _CachedPrices()
    locations = {(size, cloud.region(location)): location for size, location in product(wanted.sizes, wanted.locations)}
    missing = {key: location for key, location in locations.items() if key not in known.single}
    if missing and not (known.whole or known.failure):
        try:
            _fetch_missing_prices(_PriceSource(cloud, spec), known, missing, log_in)
        except (ConfigError, CredentialsError, MachinesError) as error:
            known.failure = error.summary
    if known.whole:
        return PriceList(sizes=known.whole.sizes or {}, currency=known.whole.currency)
    sizes = {}
    for size in wanted.sizes:
        prices = {location: price for location in wanted.locations if (price := known.single.get((size, cloud.region(location))))}
        if prices:
            sizes[size] = Size(name=size, prices=prices)
    return PriceList(sizes=sizes, currency="USD" if sizes else "", failure=known.failure)


def fits_control_plane(size: Size) -> bool:
    """Return whether a machine of this size can be a control-plane node with the default image."""
    minimum = HostNeeds().control_plane
    return bool(size.prices) and size.architecture == "amd64" and size.cpus >= minimum.cpus and size.memory >= minimum.memory


def _fetch_missing_prices(
    source: _PriceSource, known: _CachedPrices, missing: Mapping[tuple[str, str], str], log_in: Callable[[], str]
) -> None:
    cloud = source.cloud
    get = cache(partial(_fetch_price_page, source))  # the sizes of a region are on the same pages
    with _translate_read_errors(cloud):
        if cloud.price_api:
            source.find_api_url()  # here, because a login may ask the user, and must not count as the list's time
        source.engine_token = log_in()
        known.whole = _call_with_timeout(partial(cloud.price_list, get), cloud.price_wait)
        if known.whole:
            return
        for (size, region), location in missing.items():
            known.single[size, region] = _to_monthly_price(
                _call_with_timeout(partial(cloud.hourly, get, location, size), cloud.price_wait)
            )


def _call_with_timeout(read: Callable[[], T], seconds: float) -> T:
    """Call `read`, and raise TimeoutError after `seconds`.

    A socket's timeout covers neither DNS nor a slowly arriving response.
    """
    result: Future[T] = Future()

    def run() -> None:
        try:
            result.set_result(read())
        except Exception as error:  # raised again in the caller's thread
            result.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return result.result(seconds)


def _to_monthly_price(hourly: float | None) -> float | None:
    return round(hourly * _HOURS_PER_MONTH, 2) if hourly else None


def _reveal(value: Secret | str) -> str:
    return value.reveal() if isinstance(value, Secret) else value


def _fetch_price_page(source: _PriceSource, url: str, variable: str) -> Any:
    if source.cloud.price_api:
        url = url.replace(source.cloud.price_api, source.find_api_url(), 1)
    return _download_json(url, {"Authorization": f"Bearer {source.find_token(variable)}"} if variable else {})


def _download_json(url: str, headers: Mapping[str, str]) -> Any:
    import httpx2

    timeout = httpx2.Timeout(_TIMEOUT, connect=_CONNECT_TIMEOUT)
    answer = httpx2.get(url, headers=headers, timeout=timeout, verify=create_tls_context(), trust_env=not bypasses_proxy(url))
    return answer.raise_for_status().json()


@contextmanager
def _translate_read_errors(cloud: Cloud) -> Iterator[None]:
    import httpx2  # slow to import

    try:
        yield
        return
    except httpx2.HTTPStatusError as error:
        reason = f"HTTP {error.response.status_code}"
    except TimeoutError:
        reason = f"no response in {cloud.price_wait:g} s"
    except (httpx2.HTTPError, httpx2.InvalidURL, ImportError, OSError) as error:  # ImportError: a SOCKS proxy's package
        reason = type(error).__name__  # its text may quote a header
    except (ArithmeticError, AttributeError, LookupError, RecursionError, TypeError, ValueError):
        reason = "unexpected response"
    raise _unreadable_prices_error(cloud, reason)


def _unreadable_prices_error(cloud: Cloud, reason: str) -> MachinesError:
    summary = f"cannot read the price list of {cloud.name}: {reason}"
    return MachinesError("cloud/no-prices", summary, hint=f"sloth providers show {cloud.name}")

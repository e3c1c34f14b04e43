"""Reads a cloud's price list over HTTPS: `sloth init` runs before the engine and the cloud's SDK are installed."""

from __future__ import annotations

from typing import Any

import httpx2

from sloth.contracts.cloud import Cloud
from sloth.errors import MachinesError
from sloth.model.cloud import Catalogue
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec

_TIMEOUT = 10  # seconds


def price_list(cloud: Cloud) -> Catalogue | None:
    """Sizes with prices; None if the cloud has no such list. Raises CredentialsError, MachinesError."""

    def get(url: str, variable: str) -> Any:
        token = cloud.environment(ClusterSpec(name="prices"))[variable] if variable else ""
        headers = {"Authorization": f"Bearer {token.reveal() if isinstance(token, Secret) else token}"} if variable else {}
        return httpx2.get(url, headers=headers, timeout=_TIMEOUT).raise_for_status().json()

    try:
        return cloud.price_list(get)
    except httpx2.HTTPStatusError as error:
        reason = f"HTTP {error.response.status_code}"
    except httpx2.HTTPError as error:
        reason = type(error).__name__  # its text may quote a header
    except (AttributeError, LookupError, TypeError, ValueError):
        reason = "unexpected answer"
    summary = f"cannot read the price list of {cloud.name}: {reason}"
    raise MachinesError("cloud/no-prices", summary, hint=f"sloth providers show {cloud.name}")

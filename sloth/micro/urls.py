"""Parses and formats the URLs in SLOTH_REGISTRY and SLOTH_BROKER, and the URLs of endpoints."""

from __future__ import annotations

from typing import TypeVar
from urllib.parse import SplitResult, parse_qsl, urlsplit

import msgspec

T = TypeVar("T")


def parse_options(url: str, kind: type[T]) -> T:
    """Parse the query string of `url` into the struct `kind`. Raises ValueError that names the invalid option."""
    try:
        return msgspec.convert(dict(parse_qsl(urlsplit(url).query, keep_blank_values=True)), kind, strict=False)
    except msgspec.ValidationError as error:
        raise ValueError(str(error)) from None


def format_url(scheme: str, host: str, port: int) -> str:
    """Format a URL, with brackets around an IPv6 address."""
    return f"{scheme}://[{host}]:{port}" if ":" in host else f"{scheme}://{host}:{port}"


def has_valid_host_and_port(parts: SplitResult) -> bool:
    """Return whether a URL's host and port are valid.

    Python's own error would quote the port, which is really the password if the password has a slash.
    """
    try:
        return bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False


def check_http_url(url: str) -> str:
    """Validate an endpoint's URL, and return it without a trailing slash.

    Raises ValueError, which omits the URL because it may hold a password.
    """
    parts = urlsplit(url)
    if parts.scheme not in ("http", "https") or not has_valid_host_and_port(parts) or any(char in url for char in "@?# "):
        raise ValueError("an endpoint is an http or https URL without password or query")
    return url.rstrip("/")

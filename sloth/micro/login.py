"""Finds the login token in a request, and detects cross-site request forgery.

gateway/envoy/login.lua implements the same logic for the gateway. tests/micro/real/test_gateway_login.py compares the two
implementations.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from msgspec import Struct

SAFE_METHODS = ("GET", "HEAD", "OPTIONS")
CROSS_SITE = "a page of another origin sent this request, and the login does not list it in `origins`"
HEADER_NAME = re.compile(r"[A-Za-z0-9-]{1,100}")
# A page of any site can make a browser send these, or the gateway sets them.
_UNFIT_HEADERS = re.compile(r"cookie|host|origin|referer|range|user-agent|(accept|content-|sec-|x-sloth-|x-forwarded-).*")
_MAX_ORIGINS = 32


class Login(Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """Where callers may send their token, besides `Authorization: Bearer`. Raises ValueError."""

    header: str = ""  # `Authorization`, if only `prefix` is given
    prefix: str = ""  # the word before the token
    cookie: str = ""
    origins: tuple[str, ...] = ()  # pages of other origins that may write with the cookie

    def __post_init__(self) -> None:
        if self.header and (not HEADER_NAME.fullmatch(self.header) or _UNFIT_HEADERS.fullmatch(self.header.lower())):
            raise ValueError(f"the header {self.header[:40]!r} cannot carry a token; choose a name such as x-api-token")
        for name in (self.prefix, self.cookie):
            if not re.fullmatch(r"[A-Za-z0-9_.-]{0,100}", name):
                raise ValueError(f"prefix and cookie are single words such as 'Token' or 'session', not {name[:40]!r}")
        if not isinstance(self.origins, tuple) or len(self.origins) > _MAX_ORIGINS:
            raise ValueError(f'origins is a tuple of at most {_MAX_ORIGINS} origins, such as ("https://app.example",)')
        for origin in self.origins:
            if not re.fullmatch(r"[a-z]+://[a-z0-9.:\[\]-]{1,260}", origin):
                raise ValueError(f"{origin[:80]!r} is not an origin such as https://app.example")
        if self.origins and not self.cookie:
            raise ValueError("origins has no effect without cookie")

    @property
    def own_header(self) -> str:
        """The header's name in lower case; empty if only `Authorization: Bearer` counts."""
        return self.header.lower() or ("authorization" if self.prefix else "")

    def read_header(self, headers: Mapping[str, str]) -> str:
        """Return the token from the headers, or "". `Authorization: Bearer` takes precedence."""
        token = _strip_prefix(headers.get("authorization", ""), "bearer")
        return token or _strip_prefix(headers.get(self.own_header, ""), self.prefix.lower())

    def read_cookie(self, headers: Mapping[str, str]) -> str:
        """Return the cookie's token, or "". Of two cookies with one name, browsers send the one with the longer path first."""
        for pair in headers.get("cookie", "").split(";") if self.cookie else ():
            name, equals, value = pair.strip(" \t").partition("=")
            if equals and name == self.cookie:
                return value
        return ""

    def is_cross_site(self, headers: Mapping[str, str]) -> bool:
        """Return whether a browser sent the request for an untrusted page. No page can set or remove the headers checked."""
        origin, site = headers.get("origin", ""), headers.get("sec-fetch-site", "")
        if origin in self.origins:
            return False
        if site:
            return site not in ("same-origin", "none")
        # Browsers send no Sec-Fetch-Site over plain HTTP, and some none for WebSockets.
        host, secure = headers.get("host", "").lower(), headers.get("x-forwarded-proto") == "https"
        return origin not in ("", f"https://{host}") and (secure or origin != f"http://{host}")


BEARER = Login()


def _strip_prefix(value: str, prefix: str) -> str:
    if not prefix:
        return value
    first, _, rest = value.partition(" ")
    return rest.lstrip(" ") if first.lower() == prefix else ""

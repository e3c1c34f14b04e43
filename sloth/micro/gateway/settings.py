"""Defines the gateway's settings: the table `[tool.sloth.micro.gateway]`, and the JSON in the gateway's ConfigMap."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from string import Template
from typing import Annotated, Any
from urllib.parse import urlsplit

import msgspec
from msgspec import Meta, Struct

from sloth.errors import ConfigError
from sloth.micro.faults import Fault
from sloth.micro.login import HEADER_NAME
from sloth.micro.route_types_and_checks import METHODS, check_path, parse_duration, parse_size
from sloth.micro.urls import has_valid_host_and_port
from sloth.net.no_proxy import is_loopback

DEV_ISSUER = "sloth-dev"  # of the tokens of `sloth micro token`; also their audience and the id of their key
_HOST = re.compile(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?")
_FRAMING_HEADERS = {"host", "connection", "content-length", "transfer-encoding", "upgrade", "te"}


def _require(holds: object, otherwise: str) -> None:
    if not holds:
        raise ValueError(otherwise)


def _check_headers(names: Iterable[str]) -> None:
    for name in names:
        _require(HEADER_NAME.fullmatch(name), f"{name!r} is not a header name")


def _check_url(url: str) -> None:
    parts = urlsplit(url)
    valid = parts.scheme in ("http", "https") and has_valid_host_and_port(parts) and not parts.username
    _require(valid and re.fullmatch(r"[!-~]+", url), "expected an http or https address without a password")


class _Table(Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    pass


class Jwt(_Table, frozen=True):
    """The issuer whose tokens are accepted. `jwks` is the URL of the issuer's public keys, or the keys as JSON."""

    issuer: str
    audience: str
    jwks: str
    roles_claim: str = "roles"  # dots lead into objects: `realm_access.roles`

    def __post_init__(self) -> None:
        _require(self.issuer and self.audience and all(self.roles_claim.split(".")), "issuer, audience or roles_claim is empty")
        if self.is_inline:
            keys = msgspec.convert(json.loads(self.jwks).get("keys", []), list[dict[str, Any]])
            _require(keys, "jwks has no keys")
            _require(not any({"d", "k"} & set(key) for key in keys), "jwks must hold public keys only")
            return
        _check_url(self.jwks)
        host = urlsplit(self.jwks).hostname or ""
        near = is_loopback(host) or host.endswith((".svc", ".svc.cluster.local"))
        _require(
            self.jwks.startswith("https:") or near, "jwks must be an https address, or that of a Service (NAME.NAMESPACE.svc)"
        )

    @property
    def is_inline(self) -> bool:
        """Whether `jwks` holds the keys themselves."""
        return self.jwks.lstrip().startswith("{")

    @property
    def is_for_development(self) -> bool:
        """Whether these settings accept the development tokens of `sloth micro run`."""
        return self.issuer == DEV_ISSUER or f'"{DEV_ISSUER}"' in self.jwks


class Tls(_Table, frozen=True):
    """The TLS settings. A cluster uses Secrets with `tls.crt` and `tls.key`, and with `ca.crt`; `sloth micro run` uses files."""

    secret: str = ""
    client_ca_secret: str = ""
    cert: str = ""
    key: str = ""
    client_ca: str = ""
    require_client_cert: bool = False  # on every route, not only those with `auth="mtls"`

    def __post_init__(self) -> None:
        _require(bool(self.cert) == bool(self.key) and (self.secret or self.cert), "give secret, or cert and key")
        _require(self.client_ca or self.client_ca_secret or not self.require_client_cert, "require_client_cert needs a client CA")


class Cors(_Table, frozen=True):
    """The CORS settings, which allow pages of other origins to call the API."""

    origins: Annotated[tuple[str, ...], Meta(min_length=1)]
    headers: tuple[str, ...] = ("authorization", "content-type")
    expose_headers: tuple[str, ...] = ()
    credentials: bool = False

    def __post_init__(self) -> None:
        _check_headers([*self.headers, *self.expose_headers])
        for origin in self.origins:
            _require(
                re.fullmatch(r"\*|[a-z]+://[\w.:\[\]-]+", origin), f"{origin!r} is not an origin such as https://app.example"
            )
        _require(not (self.credentials and "*" in self.origins), "credentials cannot be allowed for every origin")


class Middleware(_Table, frozen=True):
    """One middleware in a route's chain. Fields of JSON responses are removed or renamed at every depth."""

    request_headers: dict[str, str] = {}
    remove_request_headers: tuple[str, ...] = ()
    response_headers: dict[str, str] = {}
    remove_response_headers: tuple[str, ...] = ()
    max_body: str = ""
    remove_fields: tuple[str, ...] = ()
    rename_fields: dict[str, str] = {}

    def __post_init__(self) -> None:
        names = [*self.request_headers, *self.remove_request_headers, *self.response_headers, *self.remove_response_headers]
        _check_headers(names)
        for name in names:
            _require(name.lower() not in _FRAMING_HEADERS, f"the header {name} cannot be changed")
        for name, value in (*self.request_headers.items(), *self.response_headers.items()):
            _require(re.fullmatch(".{1,4096}", value) and value.isprintable(), f"{name} needs 1 to 4096 printable characters")
        for name in (*self.remove_fields, *self.rename_fields, *self.rename_fields.values()):
            _require(re.fullmatch(r"[ !#-\[\]-~]+", name), f"the field {name!r} must be ASCII without quotes and backslashes")
        if self.max_body:
            parse_size(self.max_body)

    @property
    def needs_body(self) -> bool:
        """Whether the middleware works on bodies, which a WebSocket does not have."""
        return bool(self.remove_fields or self.rename_fields or self.max_body)


class Breaker(_Table, frozen=True):
    """An endpoint that fails `failures` times in a row gets no requests for `pause`."""

    failures: Annotated[int, Meta(ge=1, le=1000)] = 5
    pause: str = "10s"
    max_paused_percent: Annotated[int, Meta(ge=0, le=100)] = 50
    max_requests: Annotated[int, Meta(ge=1, le=10**6)] = 1024  # at once, to one service

    def __post_init__(self) -> None:
        parse_duration(self.pause)


class GatewaySettings(_Table, frozen=True):
    """All settings of the gateway. docs/reference/gateway.md explains each field."""

    jwt: Jwt | None = None
    tls: Tls | None = None
    cors: Cors | None = None
    middleware: dict[str, Middleware] = {}
    prefixes: dict[str, tuple[str, ...]] = {}
    hosts: dict[str, Annotated[tuple[str, ...], Meta(min_length=1)]] = {}  # by namespace
    only_hosts: bool = False
    error_body: str = ""
    allowed_methods: tuple[str, ...] = METHODS
    blocked_methods: tuple[str, ...] = ()
    drop_headers: tuple[str, ...] = ()  # more identity headers
    trusted_proxies: Annotated[int, Meta(ge=0, le=10)] = 0
    keep_addresses: bool = False
    max_body: str = "1MiB"
    max_upload: str = "100MiB"  # the most that a route can ask for
    timeout: str = "15s"
    cache_size: str = "64MiB"
    breaker: Breaker = Breaker()
    docs: bool = True
    public_metrics: bool = False
    access_log: bool = True
    otlp_endpoint: str = ""
    trace_percent: Annotated[float, Meta(ge=0, le=100)] = 100

    def __post_init__(self) -> None:
        parse_size(self.max_body)
        parse_size(self.max_upload)
        parse_size(self.cache_size)
        parse_duration(self.timeout)
        _check_headers(self.drop_headers)
        if self.otlp_endpoint:
            _check_url(self.otlp_endpoint)
        for method in (*self.allowed_methods, *self.blocked_methods):
            _require(method in METHODS, f"{method!r} is not one of the methods {', '.join(METHODS)}")
        for prefix in (prefix for each in self.prefixes.values() for prefix in each):
            _require(not check_path(prefix) and "{" not in prefix, f"{prefix!r} is not a path prefix such as /shop")
        hosts = [host for each in self.hosts.values() for host in each]
        for host in hosts:
            _require(_HOST.fullmatch(host), f"{host!r} is not a host name in lower case and without a port")
            _require(hosts.count(host) == 1, f"hosts names {host} twice")
        try:
            json.loads(self.format_error(Fault(404)))
        except (KeyError, ValueError):
            raise ValueError('error_body must be JSON with $status, $code or $detail, such as {"error": "$detail"}') from None

    @property
    def sites(self) -> list[tuple[str, ...]]:
        """The groups of host names that have their own routes. The empty group stands for all other names."""
        return [(), *self.hosts.values()]

    @property
    def can_see_caller_addresses(self) -> bool:
        """Whether a gateway in a cluster can tell callers apart by address."""
        return self.keep_addresses or self.trusted_proxies > 0

    @property
    def largest_body(self) -> int:
        """The largest body limit, in bytes, that a route can set for itself."""
        return max(parse_size(self.max_upload), parse_size(self.max_body))

    def format_error(self, fault: Fault) -> str:
        """Return the body of an error response that the gateway sends itself."""
        if not self.error_body:
            return fault.encode().decode()
        return Template(self.error_body).substitute(status=fault.status, code=fault.code, detail=json.dumps(fault.detail)[1:-1])

    def allows(self, method: str) -> bool:
        """Whether requests with this method pass."""
        return method in self.allowed_methods and method not in self.blocked_methods


def read_settings(table: Mapping[str, Any], where: str = "[tool.sloth.micro.gateway]") -> GatewaySettings:
    """Parse and validate the gateway's settings. Settings that accept development tokens are refused. Raises ConfigError."""
    try:
        settings = msgspec.convert(table, GatewaySettings)
        if settings.jwt and settings.jwt.is_for_development:
            raise ValueError("jwt names the development issuer or key, which only `sloth micro run` accepts")
    except (msgspec.ValidationError, ValueError) as error:
        raise ConfigError(
            "gateway/bad-settings", f"{where}: {error}", hint="correct it; docs/reference/gateway.md lists the settings"
        ) from error
    return settings

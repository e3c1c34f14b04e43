"""Defines and validates the data that describes a route. Services declare routes, and the gateway serves them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from typing import Any, Literal

import msgspec
from msgspec import Struct

from sloth.micro.login import BEARER, HEADER_NAME, Login
from sloth.model import durations

# Of a Kubernetes Service. gateway/group_pods_by_routes.py says which of them its pods have too.
ROUTES_ANNOTATION = "micro.sloth.dev/routes"  # its routes, as JSON
OPENAPI_ANNOTATION = "micro.sloth.dev/openapi"  # the path of its OpenAPI document
GATEWAY_ANNOTATION = "micro.sloth.dev/gateway"  # the namespace of its gateway; without it, every gateway serves it
PREFIX_ANNOTATION = "micro.sloth.dev/prefix"  # the gateway serves its routes below this path, and strips it
JWT_ANNOTATION = "micro.sloth.dev/jwt"  # whose tokens count on its routes, in place of the gateway's issuer; JSON
OWNS_ANNOTATION = "micro.sloth.dev/owns"  # the prefixes that its app owns, as routes in JSON
MAX_BODY_ANNOTATION = "micro.sloth.dev/max-body"  # bytes by `METHOD PATH`, as JSON
COPIED_ANNOTATION = "micro.sloth.dev/copied"  # names its prefix and issuer where they only repeat those of a pod template
EARLIER_ANNOTATION = "micro.sloth.dev/earlier"  # the annotations for pods of an older sloth, which have none; JSON
SERVICE_LABEL = "micro.sloth.dev/service"
PROJECT_LABEL = "micro.sloth.dev/project"
# In an operation of an OpenAPI document: the fields of `Rules`.
OPENAPI_EXTENSION = "x-sloth"
# In an operation of a Service's document: its size limit. Outside `x-sloth`, where an older gateway would refuse it.
MAX_BYTES_EXTENSION = "x-max-body-bytes"

# Every service answers these itself. The gateway routes none of them.
LIVE_PATH, READY_PATH, METRICS_PATH, OPENAPI_PATH = "/-/live", "/-/ready", "/-/metrics", "/-/openapi.json"
# The gateway puts this before the path of a request for an owned prefix. An older pod, which has no guard, finds no such path.
OWNED_PATH = "/-/owned"
# What the gateway tells an app below its prefix. sloth's gateway drops `x-sloth-*` from outside.
CLIENT_HEADER, ROOT_HEADER, MAX_BODY_HEADER = "x-sloth-client", "x-sloth-root", "x-sloth-max-body"
CLAIMS_HEADER = "x-sloth-claims"  # the verified payload, for apps that verify nothing themselves
# Other proxies pass OWNED_PATH on, so a process takes it only if this variable is 1.
OWNS_VARIABLE = "SLOTH_OWNS_PREFIX"
# They pass those headers on as well. An app knows the gateway by its headless Service, or by a list of names and networks.
GATEWAY_PODS, GATEWAY_NAMESPACE_VARIABLE, PEERS_VARIABLE = "sloth-gateway-pods", "SLOTH_GATEWAY_NAMESPACE", "SLOTH_GATEWAY_PEERS"
PREFIX_VARIABLE = "SLOTH_GATEWAY_PREFIX"  # the deployment's own prefix, which needs no proof

METHODS = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS")
SCOPE_CLAIMS = ("scope", "scp")  # texts with spaces between their names (RFC 8693, 4.2; Entra). Any other text is one role
MAX_PATH, MAX_ROLES, MAX_RETRIES = 512, 32, 10
PARAMETER = re.compile(r"\{([^{}/:]+)(:path)?\}")  # `{name}` is one segment or a part of one, `{name:path}` all the rest

ANY_SIZE = 2**30 + 1  # as a route's `max_body`: whatever the gateway allows for uploads

_DAY = 86400
_BYTES = {"B": 1, "kB": 10**3, "KB": 10**3, "MB": 10**6, "KiB": 2**10, "MiB": 2**20}


class Rules(Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """The rules of one route, such as auth, rate limit and timeout.

    Durations and rates are as users write them: `30s`, `10/s`.
    """

    roles: tuple[str, ...] = ()  # the caller needs one of them
    auth: Literal["", "jwt", "optional", "mtls"] = ""  # roles imply `jwt`
    login: Login | None = None
    limit: str = ""
    limit_by: str = ""  # `caller`, `address` or `header:NAME`; without it, all callers share the limit
    cache: str = ""
    timeout: str = ""
    retries: int | None = None  # None: the default for the method
    middleware: tuple[str, ...] = ()  # names of the gateway's chains
    internal: bool = False  # for other services only

    @property
    def reads_token(self) -> bool:
        """Whether a JWT is verified, be it required or optional."""
        return bool(self.roles) or self.auth in ("jwt", "optional")


class Route(Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """A route of a service. `path` is a template such as `/users/{id}`. `source` is its definition: `shop/users.py:14`."""

    service: str
    method: str
    path: str
    rules: Rules = Rules()
    websocket: bool = False
    source: str = ""
    implied: bool = False  # answered by the app's framework, as a preflight is; served only where no other route is
    max_body: int = 0  # bytes; 0: the gateway's limit
    owns: bool = False  # stands for all requests at and below `path` that no other route has; the method is `*`
    # The gateway sets the rest, whatever a service claims. `path` then starts with `prefix`.
    prefix: str = ""
    hosts: tuple[str, ...] = ()
    in_owned_prefix: bool = False
    versions: tuple[str, ...] = ()  # whose pods get its requests; without any, all pods of the service
    issuer: str = ""  # the name of its service's own issuer in the gateway's table

    @property
    def documented_path(self) -> str:
        """The path in the service's own OpenAPI document."""
        return PARAMETER.sub(r"{\1}", self.path.removeprefix(self.prefix))

    @property
    def needs_token(self) -> bool:
        """Whether the caller must show a JWT."""
        return bool(self.rules.roles) or self.rules.auth == "jwt"

    @property
    def limits_by_address(self) -> bool:
        """Whether the rate limit needs the caller's address, which is also the fallback for a missing token or header."""
        return bool(self.rules.limit_by) and not (self.rules.limit_by == "caller" and self.needs_token)


class Refusal(Struct, frozen=True):
    """A route that is not served, and why."""

    route: Route
    reason: str


def parse_duration(text: str, *, days: int = 1) -> float:
    """Return the seconds of a duration with a unit, such as `500ms` or `1m30s`, up to `days`. Raises ValueError."""
    try:
        seconds = _read_seconds(text) if text[-1:].isalpha() else 0
    except ValueError:
        seconds = 0
    if not 0.001 <= seconds <= days * _DAY:
        raise ValueError(f"{text[:40]!r} is not a duration from 1ms to {days}d, such as '30s'")
    return seconds


def _read_seconds(text: str) -> float:
    """Parse a duration into seconds with sloth's common syntax, and also accept `min` for `m`. Raises ValueError."""
    return durations.parse_duration(text.replace("min", "m"))


def parse_size(text: str) -> int:
    """Parse a size such as `64KiB` or `10MB` into bytes. Raises ValueError."""
    found = re.fullmatch(rf"([1-9][0-9]{{0,9}}) ?({'|'.join(_BYTES)})", text)
    if not found or int(found[1]) * _BYTES[found[2]] > 2**30:
        raise ValueError(f"{text!r} is not a size up to 1024MiB, such as '64KiB' or '10MB'")
    return int(found[1]) * _BYTES[found[2]]


def parse_rate(text: str) -> tuple[int, int]:
    """Parse a rate such as `10/s`, `100/m` or `5/10s` into requests and seconds. Raises ValueError."""
    found = re.fullmatch(r"([1-9][0-9]{0,8})/([1-9][0-9]{0,4})?(s|min|m|h|d)", text)
    seconds = int(found[2] or 1) * int(_read_seconds(f"1{found[3]}")) if found else 0
    if not found or seconds > _DAY:
        raise ValueError(f"{text[:40]!r} is not a rate such as '10/s', '100/m' or '5/10s', for at most one day")
    return int(found[1]), seconds


def check_path(path: str) -> str:
    """Return the reason why `path` is not a valid path template, or an empty string."""
    fixed, parameters = PARAMETER.sub("x", path), list(PARAMETER.finditer(path))
    faults = {
        f"is longer than {MAX_PATH} characters": len(path) > MAX_PATH,
        "must start with /": not path.startswith("/"),
        "has a space or a control character": not path.isprintable() or " " in path,
        "has a malformed parameter: write {name} or {name:path}": "{" in fixed or "}" in fixed,
        "must not have ?, #, % or a backslash": any(sign in fixed for sign in "?#%\\"),
        "must not have an empty, . or .. segment": "//" in fixed or bool({".", ".."} & set(fixed.split("/"))),
        "names a parameter twice": len({found[1] for found in parameters}) < len(parameters),
        "may have {name:path} only as its last segment": any(
            found[2] and not path.endswith(f"/{found[0]}") for found in parameters
        ),
        "starts with /-/, which is reserved for probes and metrics": path.startswith("/-/"),
    }
    return next((f"the path {fault}" for fault, found in faults.items() if found), "")


def check_prefix(prefix: str) -> str:
    """Return the reason why routes cannot be served below `prefix`, or an empty string."""
    valid = len(prefix) <= 100 and re.fullmatch(r"(/[A-Za-z0-9][A-Za-z0-9_.-]*)*", prefix)
    return "" if valid else f"{prefix[:100]!r} is not a prefix such as /staging"


def check_route(route: Route) -> list[str]:
    """Validate a route, and return every reason why no gateway could serve it."""
    reasons = [check_path(route.path), *_check_rules(route), *_check_auth_and_limit_rules(route.rules)]
    if route.max_body < 0:
        reasons.append("max_body: must not be negative")
    if route.owns:
        reasons += _check_owned_prefix(route)
    elif route.method not in METHODS:
        reasons.append(f"{route.method[:40]!r} is not one of the methods {', '.join(METHODS)}")
    return [reason for reason in reasons if reason]


def _check_owned_prefix(route: Route) -> Iterator[str]:
    if not re.fullmatch(r"/|(/[A-Za-z0-9_.~][A-Za-z0-9_.~-]*)+", route.path):
        yield "an owned prefix is / or a path such as /assets, without parameters or a final slash"
    if route.rules.internal:
        yield "an internal app cannot own a prefix"


def _check_rules(route: Route) -> Iterator[str]:
    rules = route.rules
    for name, parse in (("limit", parse_rate), ("cache", parse_duration), ("timeout", parse_duration)):
        try:
            if text := getattr(rules, name):
                parse(text)
        except ValueError as error:
            yield f"{name}: {error}"
    if len(rules.roles) > MAX_ROLES or not all(re.fullmatch(".{1,200}", role) and role.isprintable() for role in rules.roles):
        yield f"roles: at most {MAX_ROLES} names, each of 1 to 200 printable characters"
    if rules.retries is not None and not 0 <= rules.retries <= MAX_RETRIES:
        yield f"retries: must be from 0 to {MAX_RETRIES}"
    if rules.cache and not route.owns and (route.method != "GET" or route.websocket):
        yield "cache: only responses to GET can be cached"
    if route.websocket and route.method != "GET":
        yield "a WebSocket route has the method GET"


def _check_auth_and_limit_rules(rules: Rules) -> Iterator[str]:
    if rules.auth == "optional" and rules.roles:
        yield 'roles need a token, so auth cannot be "optional"'
    if not re.fullmatch(f"|caller|address|header:{HEADER_NAME.pattern}", rules.limit_by):
        yield 'limit_by: expected "caller", "address" or "header:NAME"'
    if rules.limit_by and not rules.limit:
        yield "limit_by: has no effect without limit"
    if rules.limit_by == "caller" and not rules.reads_token:
        yield 'limit_by: "caller" needs auth="jwt", auth="optional" or roles; an open route takes "address"'


def find_routes_missing_login(routes: list[Route]) -> Iterator[str]:
    """Yield a message for each optional-auth route that would treat users logged in to the project's services as anonymous."""
    public = [route for route in routes if not (route.rules.internal or route.implied)]
    with_login = sorted({route.service for route in public if route.rules.login not in (None, BEARER)})
    for route in public if with_login else ():
        if route.rules.auth == "optional" and route.rules.login is None:
            yield (
                f"{route.source}: {route.method} {route.path} would ignore the login that `{with_login[0]}` takes: "
                "give it the same `service_login` or `login`, or an empty Login() for Bearer alone"
            )


def find_misspelled_rules(part: Mapping[Any, Any]) -> Iterator[str]:
    """Yield a message for each key in a part of an OpenAPI document that looks like a rule but would have no effect."""
    for key, value in part.items():
        if key in (OPENAPI_EXTENSION, "x-sloth-stream", "x-sloth-guards"):
            continue
        word = re.sub("[^a-z]", "", str(key).lower())
        has_rules = isinstance(value, Mapping) and not set(value).isdisjoint(Rules.__struct_fields__)
        if "sloth" in word or key in Rules.__struct_fields__ or (has_rules and get_close_matches(word, ["xsloth"], cutoff=0.7)):
            yield f"{str(key)[:40]!r} has no effect: rules stand under {OPENAPI_EXTENSION!r}"


def routes_from_openapi(service: str, document: Any, source: str = "") -> tuple[list[Route], list[Refusal]]:
    """Return an OpenAPI document's routes and its refused operations. Raises ValueError if it is not such a document.

    `x-sloth` may stand at the document, a path or an operation; of each rule the innermost counts.
    """
    paths = document.get("paths", {}) if isinstance(document, Mapping) and "openapi" in document else None
    if not isinstance(paths, Mapping):
        raise ValueError("this is not an OpenAPI 3 document")
    routes, refusals = [], []
    for path, item in paths.items():
        for method in METHODS if isinstance(item, Mapping) else ():
            if not isinstance(operation := item.get(method.lower()), Mapping):
                continue
            route = Route(service=service, method=method, path=str(path), source=source)
            try:
                route = msgspec.structs.replace(route, max_body=msgspec.convert(operation.get(MAX_BYTES_EXTENSION, 0), int))
                route = apply_openapi_extensions(route, [part.get(OPENAPI_EXTENSION, {}) for part in (document, item, operation)])
                reasons = check_route(route) + [
                    why for part in (document, item, operation) for why in find_misspelled_rules(part)
                ]
            except (ValueError, msgspec.ValidationError) as error:
                reasons = [f"{OPENAPI_EXTENSION}: {error}"]
            if reasons:
                refusals.append(Refusal(route, "; ".join(reasons)))
            else:
                routes.append(route)
    return routes, refusals


def apply_openapi_extensions(route: Route, extensions: list[Any]) -> Route:
    """Return `route` with the `x-sloth` values applied, the outermost first. Raises ValueError or ValidationError."""
    fields = {name: value for each in msgspec.convert(extensions, list[dict[str, Any]]) for name, value in each.items()}
    websocket = msgspec.convert(fields.pop("websocket", False), bool)
    size = msgspec.convert(fields.pop("max_body", ""), str)
    max_body = parse_size(size) if size else route.max_body
    return msgspec.structs.replace(route, rules=msgspec.convert(fields, Rules), websocket=websocket, max_body=max_body)

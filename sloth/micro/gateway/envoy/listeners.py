"""Builds Envoy's bootstrap configuration, its listeners, and the filters that every request passes."""

from __future__ import annotations

from collections.abc import Iterable
from importlib.resources import files

from sloth.micro.faults import PROBLEM_TYPE, Fault
from sloth.micro.gateway import pod_arguments_and_mounts
from sloth.micro.gateway.envoy import common
from sloth.micro.gateway.envoy.common import GatewayLayout, Message, named_extension, set_header, socket_address, typed_message
from sloth.micro.gateway.envoy.routes import admin_route
from sloth.micro.gateway.envoy.token_and_role_filters import JWT_TYPE, jwt_filter
from sloth.micro.gateway.envoy.upstream_clusters import socket_cluster
from sloth.micro.gateway.settings import GatewaySettings, Tls
from sloth.micro.login import CROSS_SITE

_MANAGER = "filters.network.http_connection_manager.v3.HttpConnectionManager"
_LIMIT_TYPE = "extensions.filters.http.local_ratelimit.v3.LocalRateLimit"
_ROUTER = named_extension("envoy.filters.http.router", "filters.http.router.v3.Router", suppress_envoy_headers=True)
_MAX_CONNECTIONS = 20_000
_RUNTIME = {
    "re2.max_program_size.error_level": 10**6,  # the expressions are ours, and bounded by the length of a path
    "tracing.opentelemetry.flush_interval_ms": 1000,
}
_BUFFER_BYTES = 2**21  # of an answer whose fields are changed
# Services and frameworks believe these when a proxy sets them.
_IDENTITY_PREFIXES = ("x-sloth-", "x-auth-request-", "x-remote-", "x-user-", "x-original-", "x-envoy-", "x-jwt-")
_IDENTITY_HEADERS = (
    *("x-user", "x-roles", "x-email", "remote-user", "x-forwarded-user", "x-forwarded-email", "x-forwarded-groups"),
    *("x-forwarded-access-token", "x-forwarded-preferred-username", "x-rewrite-url"),
    *("x-http-method", "x-http-method-override", "x-method-override"),
)
_PROXY_PREFIXES = ("x-forwarded-", "forwarded", "x-real-ip")
_ERRORS = {
    400: "the request is malformed, or its path has an encoded slash",
    401: "this route needs a client certificate",
    403: "this route is not a WebSocket",
    404: "no route has this path",
    405: "this path does not take this method",
    408: "timed out while waiting for the request",
    413: "the body is larger than this route allows",
    414: "the path is too long",
    426: "this route needs a WebSocket",
    429: "the rate limit of this route is reached",
    431: "the headers are too large",
    500: "the gateway could not process the answer",
    502: "the service's answer is invalid",
    503: "the service has no endpoint that answers",
    504: "the service timed out",
}
# By a part of Envoy's `response.code_details`; the first that fits counts.
_REASONS = {
    # A 401 would tell clients to throw good tokens away.
    "Jwks_remote_fetch_is_failed": Fault(503, "the keys that verify tokens cannot be read", code="keys-unavailable"),
    "Wrong_requirement_name": Fault(503, "the keys that verify tokens are being replaced", code="keys-unavailable"),
    "Jwt_is_missing": Fault(401, "a token is required"),
    "Jwt_is_expired": Fault(401, "the token has expired, or has no expiry"),
    "Jwt_not_yet_valid": Fault(401, "the token is not valid yet"),
    "Jwt_issuer_is_not_configured": Fault(401, "the token is of another issuer"),
    # Envoy answers 403 to it. It is as invalid as any other (RFC 6750, 3.1).
    "Audiences_in_Jwt_are_not_allowed": Fault(401, "the token is for another audience"),
    "jwt_authn": Fault(401, "the token is malformed, or not signed by a trusted key"),
    "rbac_access_denied": Fault(403, "the caller has none of the roles that this route needs"),
}
_LOG_FIELDS = {
    "time": "%START_TIME%",
    "method": "%REQ(:METHOD)%",
    "path": "%PATH(NQ)%",  # a query may hold a token
    "status": "%RESPONSE_CODE%",
    "ms": "%DURATION%",
    "bytes": "%BYTES_SENT%",
    "route": "%ROUTE_NAME%",
    "service": "%UPSTREAM_CLUSTER%",
    "endpoint": "%UPSTREAM_HOST%",
    "flags": "%RESPONSE_FLAGS%",
    "client": "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%",
    "trace_id": "%TRACE_ID%",
}


def build_bootstrap(layout: GatewayLayout) -> Message:
    """Build the configuration that Envoy reads at start. The bootstrap does not depend on the settings."""
    connections = named_extension(
        "envoy.resource_monitors.global_downstream_max_connections",
        "resource_monitors.downstream_connections.v3.DownstreamConnectionsConfig",
        max_active_downstream_connections=_MAX_CONNECTIONS,
    )
    return {
        "node": {"id": "gateway", "cluster": "gateway"},
        "admin": {"address": {"pipe": {"path": layout.admin_socket, "mode": 0o660}}, "ignore_global_conn_limit": True},
        "dynamic_resources": {"cds_config": layout.watch(common.CLUSTERS), "lds_config": layout.watch(common.LISTENERS)},
        "static_resources": {
            "clusters": [_strip_type(socket_cluster(common.ADMIN_CLUSTER, layout.admin_socket))],
            "listeners": [_status_listener(layout)] if layout.status_port else [],
        },
        "overload_manager": {"resource_monitors": [connections]},
        "layered_runtime": {"layers": [{"name": "sloth", "static_layer": _RUNTIME}]},
    }


def _strip_type(message: Message) -> Message:
    return {name: value for name, value in message.items() if name != "@type"}


def _status_listener(layout: GatewayLayout) -> Message:
    """Build the listener for probes and metrics. The readiness probe's cluster exists only once all routes are loaded."""
    routes = [
        {"match": {"path": pod_arguments_and_mounts.LIVE_PATH}, "direct_response": {"status": 200}},
        admin_route(pod_arguments_and_mounts.READY_PATH, "/ready", common.READY_CLUSTER),
        admin_route(pod_arguments_and_mounts.METRICS_PATH, "/stats/prometheus"),
    ]
    table = {"validate_clusters": False, "virtual_hosts": [{"name": "status", "domains": ["*"], "routes": routes}]}
    manager = named_extension("http", _MANAGER, stat_prefix="status", route_config=table, http_filters=[_ROUTER])
    return {
        "name": "status",
        "address": socket_address(layout.host, layout.status_port),
        "ignore_global_conn_limit": True,
        "filter_chains": [{"filters": [manager]}],
    }


def public_listener(layout: GatewayLayout, settings: GatewaySettings) -> Message:
    """Build the public listener. It depends only on the settings, because a change closes its connections one by one."""
    manager = named_extension(
        "http",
        _MANAGER,
        stat_prefix="gateway",
        rds={"route_config_name": "routes", "config_source": layout.watch(common.ROUTES)},
        http_filters=_build_http_filters(layout, settings),
        normalize_path=True,
        merge_slashes=True,
        path_with_escaped_slashes_action="REJECT_REQUEST",
        use_remote_address=True,
        xff_num_trusted_hops=settings.trusted_proxies,
        early_header_mutation_extensions=[_drop_identity_headers(settings)],
        forward_client_cert_details="SANITIZE_SET",
        set_current_client_cert_details={"subject": True, "uri": True, "dns": True},
        # To many frameworks `x_user` is `x-user`.
        common_http_protocol_options={"headers_with_underscores_action": "DROP_HEADER", "idle_timeout": "300s"},
        # nginx and ab speak HTTP/1.0 by default. Apache's HttpClient offers an upgrade to TLS, which Envoy would answer with 403.
        http_protocol_options={"accept_http_10": True, "ignore_http_11_upgrade": [{"prefix": "TLS/"}]},
        http2_protocol_options={
            "allow_connect": True,
            "max_concurrent_streams": 128,
            "initial_stream_window_size": _BUFFER_BYTES,
        },
        request_headers_timeout="30s",
        upgrade_configs=[{"upgrade_type": "websocket", "enabled": False}],
        server_header_transformation="PASS_THROUGH",
        local_reply_config={"mappers": _error_mappers(settings)},
        tracing=_build_tracing_config(settings),
        access_log=[_access_log()] if settings.access_log else [],
    )
    return typed_message(
        "config.listener.v3.Listener",
        name="public",
        address=socket_address(layout.host, layout.port),
        enable_reuse_port=False,  # or a second gateway would share the port without a word
        per_connection_buffer_limit_bytes=_BUFFER_BYTES,
        filter_chains=[
            {"filters": [manager], **({"transport_socket": _build_tls_socket(layout, settings.tls)} if settings.tls else {})}
        ],
    )


def _build_http_filters(layout: GatewayLayout, settings: GatewaySettings) -> list[Message]:
    """Build the HTTP filter chain, from which each route enables what it needs.

    Guards come before the cache, and before the rate limit, which strangers must not use up.
    """
    optional = [
        _build_lua_filter(common.COOKIES, "cookies.lua"),
        _build_lua_filter(common.LOGIN, "login.lua"),
        jwt_filter(settings.jwt),
        _build_discovered_filter(common.ISSUERS, layout.watch(common.ISSUER_KEYS), f"extensions.{JWT_TYPE}"),
        named_extension(common.RBAC, "filters.http.rbac.v3.RBAC"),
        _build_lua_filter(common.CALLER, "caller.lua"),
        _build_discovered_filter(common.LIMIT, layout.watch(common.LIMITS), _LIMIT_TYPE),
        _build_lua_filter(common.PREFIX, "prefix.lua"),
        named_extension(common.BUFFER, "filters.http.buffer.v3.Buffer", max_request_bytes=1),
        _build_lua_filter(common.CACHE, "cache.lua"),
        _build_lua_filter(common.FIELDS, "fields.lua"),
    ]
    cors = [named_extension(common.CORS, "filters.http.cors.v3.Cors")] if settings.cors else []
    return [*cors, *(each | {"disabled": True} for each in optional), _ROUTER]


def _build_lua_filter(name: str, file: str) -> Message:
    """Build a Lua filter. The scripts are constant; user input reaches them only as route metadata."""
    source = files(__package__).joinpath(file).read_text(encoding="utf-8")
    return named_extension(
        name, "filters.http.lua.v3.Lua", default_source_code={"inline_string": source}, clear_route_cache=False
    )


def _build_discovered_filter(name: str, source: Message, kind: str) -> Message:
    return {"name": name, "config_discovery": {"config_source": source, "type_urls": [typed_message(kind)["@type"]]}}


def rate_limit_filter(rates: Iterable[tuple[int, int]]) -> Message:
    """Build the rate limit filter, with one bucket per route and caller, created on first use.

    Buckets defined in the routes would be refilled by every change.

    Each kind of limit has its own store, so that invented header values push out no bucket of an address.
    """
    descriptors = [
        {
            "entries": [{"key": "rate", "value": f"{requests}/{seconds}{kind}"}, {"key": "route"}, {"key": "caller"}],
            "token_bucket": {"max_tokens": requests, "tokens_per_fill": requests, "fill_interval": f"{seconds}s"},
        }
        for requests, seconds in sorted(rates)
        for kind in ("", "caller", "address", "header")
    ]
    actions = [
        {
            "metadata": {
                "descriptor_key": key,
                "metadata_key": {"key": common.LIMIT, "path": [{"key": key}]},
                "source": "ROUTE_ENTRY",
            }
        }
        for key in ("rate", "route")
    ]
    caller = {"key": common.CALLER, "path": [{"key": "name"}]}
    actions.append({"metadata": {"descriptor_key": "caller", "metadata_key": caller, "default_value": "all"}})
    always = {"default_value": {"numerator": 100}}
    config = typed_message(
        _LIMIT_TYPE,
        stat_prefix="limit",
        token_bucket={"max_tokens": 10**9, "tokens_per_fill": 10**9, "fill_interval": "1s"},
        always_consume_default_token_bucket=False,
        rate_limits=[{"actions": actions}],
        descriptors=descriptors,
        max_dynamic_descriptors=100_000,
        filter_enabled=always,
        filter_enforced=always,
    )
    return typed_message("config.core.v3.TypedExtensionConfig", name=common.LIMIT, typed_config=config)


def identity_headers_regex(settings: GatewaySettings) -> str:
    """A regular expression for the headers that must not come from outside."""
    prefixes = [*_IDENTITY_PREFIXES, *(() if settings.trusted_proxies else _PROXY_PREFIXES)]
    return "|".join([*_IDENTITY_HEADERS, *map(str.lower, settings.drop_headers), *(f"{each}.*" for each in prefixes)])


def _drop_identity_headers(settings: GatewaySettings) -> Message:
    mutations = [{"remove_on_match": {"key_matcher": {"safe_regex": {"regex": identity_headers_regex(settings)}}}}]
    return named_extension("identity", "http.early_header_mutation.header_mutation.v3.HeaderMutation", mutations=mutations)


def _error_mappers(settings: GatewaySettings) -> list[Message]:
    """Build the mappers that give Envoy's own error responses the services' format, or the format of `error_body`."""
    faults = {status: Fault(status, detail) for status, detail in _ERRORS.items()}
    forged = Fault(403, CROSS_SITE, code="cross-site")
    cases = [
        *((_build_cel_filter(f"response.code_details.contains('{part}')"), fault) for part, fault in _REASONS.items()),
        (_build_cel_filter("response.code == 403 && response.code_details == 'lua_response'"), forged),
        *((_build_cel_filter(f"xds.route_name == 'refused {status}'"), faults[status]) for status in (401, 404, 405, 413, 426)),
        *((_build_status_filter(status), fault) for status, fault in faults.items()),
    ]
    headers = {
        401: [set_header("www-authenticate", "Bearer")],
        429: [{"header": {"key": "retry-after", "value": f"%METADATA(ROUTE:{common.LIMIT}:retry_after)%"}}],
    }
    media_type = "application/json" if settings.error_body else PROBLEM_TYPE
    return [
        {
            "filter": condition,
            "status_code": fault.status,
            "headers_to_add": headers.get(fault.status, []),
            "body": {"inline_string": settings.format_error(fault)},
            "body_format_override": {"text_format_source": {"inline_string": "%LOCAL_REPLY_BODY%"}, "content_type": media_type},
        }
        for condition, fault in cases
    ]


def _build_cel_filter(expression: str) -> Message:
    kind = "access_loggers.filters.cel.v3.ExpressionFilter"
    return {"extension_filter": named_extension("envoy.access_loggers.extension_filters.cel", kind, expression=expression)}


def _build_status_filter(status: int) -> Message:
    value = {"default_value": status, "runtime_key": f"sloth.status.{status}"}
    return {"status_code_filter": {"comparison": {"op": "EQ", "value": value}}}


def _build_tracing_config(settings: GatewaySettings) -> Message:
    """Build the tracing configuration. Without a collector, requests still get a trace id for the logs."""
    base = settings.otlp_endpoint.rstrip("/") or "http://nowhere"  # Envoy insists on an exporter; its cluster is then empty
    exporter = {"http_uri": {"uri": f"{base}/v1/traces", "cluster": common.OTLP_CLUSTER, "timeout": "5s"}}
    tracer = typed_message("config.trace.v3.OpenTelemetryConfig", service_name="gateway", http_service=exporter)
    return {
        "provider": {"name": "envoy.tracers.opentelemetry", "typed_config": tracer},
        "random_sampling": {"value": settings.trace_percent if settings.otlp_endpoint else 0},
        "custom_tags": [{"tag": "http.url", "value": "%PATH(NQ)%"}],  # in place of the one with the query
    }


def _access_log() -> Message:
    return named_extension("stdout", "access_loggers.stream.v3.StdoutAccessLog", log_format={"json_format": _LOG_FIELDS})


def _build_tls_socket(layout: GatewayLayout, tls: Tls) -> Message:
    context: Message = {
        "alpn_protocols": ["h2", "http/1.1"],
        "tls_certificate_sds_secret_configs": [{"name": "certificate", "sds_config": layout.watch(common.CERTIFICATE)}],
    }
    if tls.client_ca:
        context["validation_context_sds_secret_config"] = {"name": "client-ca", "sds_config": layout.watch(common.CLIENT_CA)}
    return named_extension(
        "tls",
        "transport_sockets.tls.v3.DownstreamTlsContext",
        common_tls_context=context,
        require_client_certificate=tls.require_client_cert,
        # On a resumed session Envoy does not count the client's certificate as validated.
        disable_stateless_session_resumption=bool(tls.client_ca),
        disable_stateful_session_resumption=bool(tls.client_ca),
    )


def tls_secrets(tls: Tls) -> dict[str, Message]:
    """Map file names to Envoy's TLS secrets.

    Envoy reloads a certificate when a file is renamed in its directory, as the kubelet does for a Secret.
    """
    kind = "extensions.transport_sockets.tls.v3.Secret"
    pair = {"certificate_chain": {"filename": tls.cert}, "private_key": {"filename": tls.key}}
    secrets = {common.CERTIFICATE: typed_message(kind, name="certificate", tls_certificate=pair)}
    if tls.client_ca:
        secrets[common.CLIENT_CA] = typed_message(
            kind, name="client-ca", validation_context={"trusted_ca": {"filename": tls.client_ca}}
        )
    return secrets

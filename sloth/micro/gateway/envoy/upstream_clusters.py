"""Builds Envoy's clusters, which are the upstreams to which Envoy sends requests.

Endpoints are listed inline in the clusters. A file for each service (EDS) would use one inotify instance per service. A user has
128 instances, so the 129th service would stop the gateway.
"""

from __future__ import annotations

from collections.abc import Sequence
from urllib.parse import urlsplit

from sloth.micro.gateway.envoy import common
from sloth.micro.gateway.envoy.common import (
    GatewayLayout,
    Message,
    format_duration,
    named_extension,
    socket_address,
    typed_message,
)
from sloth.micro.gateway.settings import Breaker, GatewaySettings
from sloth.micro.route_types_and_checks import parse_duration

_HTTP_OPTIONS = "extensions.upstreams.http.v3.HttpProtocolOptions"
_IDLE_SECONDS = 4  # uvicorn closes a kept connection after 5 s, and a request sent at that moment would fail


def service_cluster(
    service: str, endpoints: Sequence[tuple[str, int]], breaker: Breaker, versions: tuple[str, ...] = ()
) -> Message:
    """Build a service's cluster with its circuit breaker. A 500 is no failure, as any caller may be able to cause one."""
    most = breaker.max_requests
    options = typed_message(
        _HTTP_OPTIONS,
        common_http_protocol_options={"idle_timeout": format_duration(_IDLE_SECONDS)},
        explicit_http_config={"http_protocol_options": {}},
    )
    return _build_cluster(common.cluster_name(service, versions), [socket_address(*each) for each in endpoints]) | {
        "alt_stat_name": common.cluster_name(service),  # for metrics and the access log
        "lb_policy": "LEAST_REQUEST",
        "common_lb_config": {"healthy_panic_threshold": {"value": 0}},
        "typed_extension_protocol_options": {f"envoy.{_HTTP_OPTIONS}": options},
        "circuit_breakers": {
            "thresholds": [{"max_connections": most, "max_pending_requests": most, "max_requests": most, "max_retries": most}]
        },
        "outlier_detection": {
            "consecutive_gateway_failure": breaker.failures,
            "enforcing_consecutive_gateway_failure": 100,
            "enforcing_consecutive_5xx": 0,
            "enforcing_success_rate": 0,
            "interval": "1s",
            "base_ejection_time": format_duration(parse_duration(breaker.pause)),
            "max_ejection_time": format_duration(parse_duration(breaker.pause)),
            "max_ejection_percent": breaker.max_paused_percent,
        },
    }


def socket_cluster(name: str, path: str) -> Message:
    """Build the cluster of a server on a Unix socket."""
    return _build_cluster(name, [{"pipe": {"path": path}}])


def build_internal_clusters(layout: GatewayLayout, settings: GatewaySettings) -> list[Message]:
    """Build the gateway's own clusters: the cache, the trace collector, and the server of the issuer's keys."""
    otlp, jwt = settings.otlp_endpoint, settings.jwt
    return [
        socket_cluster(common.CACHE_CLUSTER, layout.cache_socket),
        _remote_cluster(common.OTLP_CLUSTER, otlp, layout) if otlp else _build_cluster(common.OTLP_CLUSTER, []),
        *([_remote_cluster(common.JWKS_CLUSTER, jwt.jwks, layout)] if jwt and not jwt.is_inline else []),
    ]


def _remote_cluster(name: str, url: str, layout: GatewayLayout) -> Message:
    """Build the cluster of a server by its DNS name. Envoy verifies a certificate only if it is given CAs and a name."""
    parts = urlsplit(url)
    host, secure = parts.hostname or "", parts.scheme == "https"
    cluster = _build_cluster(name, [socket_address(host, parts.port or (443 if secure else 80))])
    cluster |= {"type": "STRICT_DNS", "dns_lookup_family": "V4_PREFERRED", "wait_for_warm_on_init": False}
    if secure:
        is_address = ":" in host or host.replace(".", "").isdigit()
        names = [{"san_type": "IP_ADDRESS" if is_address else "DNS", "matcher": {"exact": host}}]
        trust = {"trusted_ca": {"filename": str(layout.folder / common.TRUSTED_CAS)}, "match_typed_subject_alt_names": names}
        context = {"validation_context": trust, "tls_params": {"tls_maximum_protocol_version": "TLSv1_3"}}
        cluster["transport_socket"] = named_extension(
            "tls", "transport_sockets.tls.v3.UpstreamTlsContext", sni="" if is_address else host, common_tls_context=context
        )
    return cluster


def _build_cluster(name: str, addresses: list[Message]) -> Message:
    endpoints = [{"lb_endpoints": [{"endpoint": {"address": each}} for each in addresses]}]
    return typed_message(
        "config.cluster.v3.Cluster",
        name=name,
        connect_timeout="1s",
        load_assignment={"cluster_name": name, "endpoints": endpoints},
    )

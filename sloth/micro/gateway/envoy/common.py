"""Names and small messages that several parts of the configuration share."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeAlias

Message: TypeAlias = dict[str, Any]

# Filters, and the metadata of routes that they read.
CORS, JWT, RBAC = "envoy.filters.http.cors", "envoy.filters.http.jwt_authn", "envoy.filters.http.rbac"
LIMIT, BUFFER, CACHE, FIELDS = "sloth.limit", "sloth.buffer", "sloth.cache", "sloth.fields"
LOGIN, ISSUERS, CALLER, PREFIX = "sloth.login", "sloth.issuers", "sloth.caller", "sloth.prefix"
COOKIES = "sloth.cookies"
# The gateway's own clusters. Services cannot have such names.
ADMIN_CLUSTER, READY_CLUSTER, CACHE_CLUSTER, JWKS_CLUSTER, OTLP_CLUSTER = "_admin", "_ready", "_cache", "_jwks", "_otlp"
CLUSTERS, LISTENERS, ROUTES, LIMITS = "clusters.json", "listeners.json", "routes.json", "limits.json"
ISSUER_KEYS = "issuers.json"
CERTIFICATE, CLIENT_CA, TRUSTED_CAS = "certificate.json", "client-ca.json", "trusted-cas.pem"


@dataclass(frozen=True)
class GatewayLayout:
    """A gateway's directory and listening address. Without `status_port`, the gateway has no port for probes."""

    folder: Path
    host: str
    port: int
    status_port: int = 0

    @property
    def admin_socket(self) -> str:
        """The Unix socket of Envoy's admin interface, which has no TCP port."""
        return str(self.folder / "admin.sock")

    @property
    def cache_socket(self) -> str:
        """Where the response cache listens."""
        return str(self.folder / "cache.sock")

    def watch(self, name: str) -> Message:
        """Return a config source for a file, which Envoy reads again when another file is renamed over it."""
        return {"resource_api_version": "V3", "path_config_source": {"path": str(self.folder / name)}}


def typed_message(kind: str, /, **fields: Any) -> Message:
    """Build a message with its `@type`. `kind` is given without the prefix `envoy.`."""
    return {"@type": f"type.googleapis.com/envoy.{kind}", **fields}


def named_extension(name: str, kind: str, /, **fields: Any) -> Message:
    """A named extension, whose type is given without `envoy.extensions.`."""
    return {"name": name, "typed_config": typed_message(f"extensions.{kind}", **fields)}


def socket_address(host: str, port: int) -> Message:
    """Build a TCP socket address. `::` accepts IPv4 too."""
    return {"socket_address": {"address": host, "port_value": port, **({"ipv4_compat": True} if host == "::" else {})}}


def format_duration(seconds: float) -> str:
    """Format seconds as a protobuf duration."""
    return f"{seconds:.3f}s"


def set_header(name: str, text: str) -> Message:
    """Build the option that sets a header. `%` is escaped, because Envoy reads it as the start of a command."""
    return {"header": {"key": name, "value": text.replace("%", "%%")}, "append_action": "OVERWRITE_IF_EXISTS_OR_ADD"}


def cluster_name(service: str, versions: tuple[str, ...] = ()) -> str:
    """Return the name of a service's Envoy cluster. The separator `_` occurs in no name of a namespace or Service."""
    # Clusters are loaded before routes. Under one name, new pods would get requests by the old rules meanwhile.
    return "_".join((service.replace("/", "_"), *versions))

"""Defines the gateway's pod: an init container `pilot --init`, then the containers Envoy and pilot, which share a directory.

Both run as the same user. Envoy's `preStop` sleeps `DRAIN_SECONDS`; the pilot gets its SIGTERM at once, and drains meanwhile.
"""

from __future__ import annotations

from pathlib import Path

from msgspec.structs import replace

from sloth.errors import ConfigError
from sloth.micro.gateway.settings import GatewaySettings

PORT = 8080  # HTTP, or HTTPS with `tls` settings
STATUS_PORT = 8081  # the next three paths; not for the public
LIVE_PATH, READY_PATH, METRICS_PATH = "/live", "/ready", "/metrics"
DRAIN_SECONDS = 15
BOOTSTRAP = "bootstrap.json"
TLS_MOUNT, CLIENT_CA_MOUNT = "/etc/sloth/tls", "/etc/sloth/client-ca"  # of `tls.secret` and `tls.client_ca_secret`, for Envoy
CLUSTER_RULES = (
    {"apiGroups": [""], "resources": ["services", "pods"], "verbs": ["list", "watch"]},
    {"apiGroups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": ["list", "watch"]},
    {"apiGroups": [""], "resources": ["events"], "verbs": ["create"]},
)


def envoy_arguments(folder: str | Path, workers: int = 2) -> list[str]:
    """Return the command-line arguments for `envoy`."""
    return [
        *(
            "--config-path",
            f"{folder}/{BOOTSTRAP}",
            "--concurrency",
            str(workers),
            "--log-level",
            "warn",
            "--disable-hot-restart",
        ),
        *("--drain-time-s", str(DRAIN_SECONDS), "--drain-strategy", "immediate", "--file-flush-interval-msec", "200"),
    ]


def with_mounted_secrets(settings: GatewaySettings) -> GatewaySettings:
    """Return the settings with the paths of the pod's mounted Secrets instead of a laptop's files. Raises ConfigError."""
    if not (tls := settings.tls):
        return settings
    if not tls.secret or (tls.require_client_cert and not tls.client_ca_secret):
        summary = "in a cluster, `tls` needs `secret`, and `client_ca_secret` for client certificates"
        raise ConfigError("gateway/bad-settings", summary, hint="add them to [tool.sloth.micro.gateway.tls]")
    client_ca = f"{CLIENT_CA_MOUNT}/ca.crt" if tls.client_ca_secret else ""
    return replace(settings, tls=replace(tls, cert=f"{TLS_MOUNT}/tls.crt", key=f"{TLS_MOUNT}/tls.key", client_ca=client_ca))

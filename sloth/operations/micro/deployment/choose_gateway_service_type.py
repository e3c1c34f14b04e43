"""Chooses the type of the gateway's Service. A gateway is public only with TLS or the setting `expose`."""

from __future__ import annotations

from sloth.errors import ConfigError
from sloth.operations.micro.deploy_settings import TABLE
from sloth.operations.micro.deployment.common_workload_objects import GATEWAY
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.target_cluster import Target

CHOICES = f'set `domain` in {TABLE} for HTTPS, expose = "ClusterIP" for no public address, or expose = "LoadBalancer"'


def find_configured_service_type(release: Release) -> str:
    """Return the type of the gateway's Service that follows from the project's settings, or ""."""
    return release.settings.service_type or ("LoadBalancer" if release.gateway.tls else "")


def choose_service_type(release: Release, target: Target) -> str:
    """Choose the type of the gateway's Service.

    A load balancer that already serves plain HTTP is kept, because its address would be lost. Raises SlothError.
    """
    if not release.settings.service_type and target.is_local:
        return "NodePort"
    if chosen := find_configured_service_type(release):
        return chosen
    running = (target.find("services", GATEWAY, release.namespace) or {}).get("spec", {})
    if running.get("type") == "LoadBalancer" and running["ports"][0]["name"] == "http":
        release.options.user.warn(f"the gateway's load balancer serves plain HTTP: {CHOICES}")
        return "LoadBalancer"
    return "ClusterIP"


def require_service_type(release: Release) -> None:
    """Refuse an export that would either publish plain HTTP, or remove a running load balancer. Raises ConfigError."""
    if not find_configured_service_type(release):
        raise ConfigError(
            "micro/export-undecided",
            f"the settings of {release.project.name} do not say whether its gateway is public: nothing was exported",
            detail="An export cannot see the cluster, where a load balancer may already serve this project.",
            hint=CHOICES,
        )

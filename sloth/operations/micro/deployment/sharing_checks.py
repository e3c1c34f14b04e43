"""Checks a release against the gateway, broker, database and secrets of other deployments on the cluster."""

from __future__ import annotations

from collections.abc import Iterator

from sloth.errors import ConfigError
from sloth.micro.route_types_and_checks import GATEWAY_PODS, PEERS_VARIABLE, PROJECT_LABEL
from sloth.model.redaction import find_secrets
from sloth.operations.micro.deployment.build_and_find_gateway import InstalledGateway
from sloth.operations.micro.deployment.common_workload_objects import build_container_env
from sloth.operations.micro.deployment.network_policies import trusts_only_gateway_certs
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.target_cluster import Target
from sloth.operations.micro.format_gateway_routes import explain_omissions
from sloth.operations.micro.read_local_env_variables import is_database_address


def select_shared_gateway(release: Release, installed: InstalledGateway | None) -> InstalledGateway | None:
    """Return the gateway if it belongs to another deployment. Raises ConfigError if that gateway is too old.

    The owner's deploy replaces the gateway and is never refused here, so two projects cannot block each other.
    """
    shared = installed if installed and not installed.belongs_to(release.project.name, release.namespace) else None
    if shared and shared.is_outdated:
        raise ConfigError(
            "micro/old-gateway",
            f"the gateway is too old for {release.project.name}: nothing was changed",
            detail=f"Deploy the project {shared.project}, which owns the gateway, to the namespace {shared.namespace} again."
            f"\nRun the next command in the directory of {shared.project}, and then repeat it without --dry-run.",
            hint=f"sloth micro deploy --dry-run --namespace {shared.namespace}",
        )
    return shared


def warn_of_gateway_omissions(release: Release, shared: InstalledGateway | None) -> None:
    """Warn about what the gateway will not forward to the services.

    `shared` is the gateway of another project, if one is used.
    """
    warn, settings = release.options.user.warn, shared.settings if shared else release.gateway
    routes = [route for each in release.services for route in each.routes]
    for text in explain_omissions(release.services, settings):
        warn(text)
    if shared and settings and not settings.can_see_caller_addresses and any(route.owns for route in routes):
        warn(f"apps see a node's address as the caller's until {shared.project} sets the gateway's `keep_addresses`")
    if shared and not shared.settings:
        warn_of_unknown_gateway(release)


def warn_of_unknown_gateway(release: Release) -> None:
    """Warn about each app that relies on the gateway's headers, and may be unable to find the gateway's pods."""
    for app in release.services:
        reads_headers = app.is_guest and any(route.owns or route.rules.reads_token for route in app.routes)
        relies = reads_headers or trusts_only_gateway_certs(release, app)
        if relies and PEERS_VARIABLE not in release.settings.for_service(app.name).env:
            release.options.user.warn(
                f"{app.name} needs the gateway's Service {GATEWAY_PODS}, which sloth did not see. Without it, the app gets"
                " no caller's address or certificate, and claims only with a token that its pod can verify."
                " Deploy the gateway's project with this version of sloth, and check `gateway_namespace`"
            )


def refuse_inherited_broker(release: Release, target: Target) -> None:
    """Prevent a new deployment of the project from sharing a broker with another, since each event goes to only one replica.

    Raises SlothError.
    """
    name, namespace, broker = release.project.name, release.namespace, release.settings.broker
    if not _is_shared_address(broker) or "broker" in release.settings.namespaces.get(namespace, {}):
        return
    if users := _find_conflicting_namespaces(release, target, "SLOTH_BROKER", broker):
        raise ConfigError(
            "micro/shared-broker",
            f"{name} in {namespace} would share the events of {name} in {', '.join(sorted(users))}: nothing was changed",
            detail=f"both have the broker {broker}",
            hint=f'set broker = "nats" in [tool.sloth.micro.deploy.namespaces.{namespace}]',
        )


def refuse_inherited_database(release: Release, target: Target) -> None:
    """Keep a new copy of the project from migrating and writing the database of another. Raises SlothError."""
    namespace = release.namespace
    for path, variable, value in _list_inherited_variables(release):
        if not (is_database_address(variable, value) and _is_shared_address(value)):
            continue
        if users := _find_conflicting_namespaces(release, target, variable, value):
            raise ConfigError(
                "micro/shared-database",
                f"{namespace} would use the database of {', '.join(sorted(users))}: nothing was changed",
                detail=f"both have the same {variable}",
                hint=f"set {path}.{variable} in [tool.sloth.micro.deploy.namespaces.{namespace}]",
            )


def refuse_inherited_secrets(release: Release, target: Target) -> None:
    """Keep a copy of the project from getting a secret that is written in the common `env`. Raises SlothError."""
    namespace = release.namespace
    if namespace == (release.settings.namespace or release.project.name):
        return
    for path, variable, value in _list_inherited_variables(release):
        if not any(find_secrets({variable: value})):
            continue
        users, hint = (
            _find_namespaces_with_value(release, target, variable, value),
            f"[tool.sloth.micro.deploy.namespaces.{namespace}]",
        )
        if namespace not in users and (users or namespace in release.settings.namespaces):
            summary = f"{namespace} does not inherit the secret {variable}: nothing was changed"
            raise ConfigError("micro/no-secret", summary, hint=f"set {path}.{variable} in {hint}")
        if namespace in users and namespace in release.settings.namespaces:
            release.options.user.warn(f"{namespace} keeps the inherited secret {variable}; give it its own in {hint}")


def _list_inherited_variables(release: Release) -> Iterator[tuple[str, str, str]]:
    """Yield the table, name and value of each variable that the namespace's own table does not set."""
    settings = release.settings
    own = settings.namespaces.get(release.namespace, {})
    tables = [(settings, own, "env"), (settings.migration, own.get("migration", {}), "migration.env")]
    for name, service in settings.services.items():
        tables.append((service, own.get("services", {}).get(name, {}), f"services.{name}.env"))
    for workload, table, path in tables:
        yield from ((path, variable, value) for variable, value in workload.env.items() if variable not in table.get("env", {}))


def _is_shared_address(address: str) -> bool:
    """Return whether an address leads to the same server from all namespaces. A name without a dot differs per namespace."""
    return "." in address or "[" in address


def _find_conflicting_namespaces(release: Release, target: Target, variable: str, value: str) -> set[str]:
    """Return the namespaces in which the project has this variable's value, or none if the release's namespace has it."""
    users = _find_namespaces_with_value(release, target, variable, value)
    return set() if release.namespace in users else users


def _find_namespaces_with_value(release: Release, target: Target, variable: str, value: str) -> set[str]:
    return {
        workload["metadata"]["namespace"]
        for kind in ("deployments", "jobs")
        for workload in target.list_all(kind) or ()
        if workload["metadata"].get("labels", {}).get(PROJECT_LABEL) == release.project.name
        and build_container_env({variable: value})[0] in workload["spec"]["template"]["spec"]["containers"][0].get("env", ())
    }

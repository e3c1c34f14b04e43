"""Reads and validates a project for a deploy. The resulting `Release` holds the settings and the command's options."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import msgspec

from sloth.applications.render import MAX_NAME
from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_container_image import Image
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.errors import ConfigError, UsageError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.micro.gateway.pod_arguments_and_mounts import with_mounted_secrets
from sloth.micro.gateway.settings import GatewaySettings, read_settings
from sloth.micro.route_types_and_checks import check_prefix
from sloth.model.common_command_options import Options
from sloth.operations.micro.deploy_settings import LABEL_PATTERN, DeploySettings, read_deploy_settings
from sloth.operations.micro.deployment.common_workload_objects import Home
from sloth.operations.micro.deployment.target_cluster import TargetOptions, complete_command
from sloth.operations.micro.images.base_images import LOCK, BaseImages, Origin
from sloth.operations.micro.images.build import WantedImages, build_images
from sloth.operations.micro.images.deliver_to_nodes import LOCAL_REGISTRY
from sloth.operations.micro.load_project import FILE, Described, Project, describe_project, load_project
from sloth.operations.micro.read_local_env_variables import list_deployed_variables, read_env_file
from sloth.runtime.load_spec_and_state import load_selected_spec


@dataclass(frozen=True, kw_only=True)
class Request:
    """The options of `deploy`."""

    where: TargetOptions
    registry: str = ""
    base: Origin = "auto"
    architecture: str | None = None
    update: bool = False
    prefix: str | None = None
    login_key: Path | None = None


@dataclass(frozen=True, kw_only=True)
class Release:
    """A validated project that is ready to be deployed. `options` and `request` come from the command line."""

    options: Options
    request: Request
    project: Project
    services: tuple[Described, ...]
    settings: DeploySettings
    gateway: GatewaySettings
    namespace: str

    @property
    def registry(self) -> str:
        return self.request.registry or self.settings.registry

    @property
    def prefix(self) -> str:
        return self.settings.prefix if self.request.prefix is None else self.request.prefix

    @property
    def issues_tokens(self) -> bool:
        return any(each.issues_tokens for each in self.services)

    @property
    def has_nats(self) -> bool:
        """Whether the project runs its own NATS broker."""
        return self.settings.broker == "nats" or (not self.settings.broker and any(each.events for each in self.services))

    def complete_command(self, command: str) -> str:
        """Add the flags that select the current cluster and namespace to a suggested command."""
        return complete_command(command, self.options, self.request.where)

    def list_registries(self, own: Options | None = None) -> Registries:
        """Return the registry settings. If `own` names a cluster of sloth, that cluster's mirrors and logins are used."""
        if own is None:
            return Registries(note=self.options.user.notify)
        given = load_selected_spec(own).spec.kubernetes
        return Registries(mirrors=given.registries, logins=given.logins, note=self.options.user.notify)

    def build(self, architecture: str, *, gateway: bool, own: Options | None = None) -> dict[str, Image]:
        """Build the project's images, and return them by role. Raises SlothError."""
        bases = BaseImages(
            store=Store(cache_dir()),
            architecture=self.request.architecture or architecture,
            lock=self.project.folder / LOCK,
            origin=self.request.base,
            chosen={str(name): ref for name, ref in self.settings.images.items()},
            registries=self.list_registries(own),
            say=self.options.user.notify,
            refresh=self.request.update,
        )
        wanted = WantedImages(gateway=gateway, nats=self.has_nats, databases=self.settings.databases)
        return build_images(self.project, bases, wanted, self.options.user.warn)

    def create_home(self, images: Mapping[str, Image], registry: str) -> Home:
        return Home(
            project=self.project.name,
            namespace=self.namespace,
            images={role: image.reference(registry) for role, image in images.items()},
            architecture=images["services"].architecture,
            pull_policy="Never" if registry == LOCAL_REGISTRY else "IfNotPresent",
            pull_secret=self.settings.pull_secret,
            prefix=self.prefix,
            database=self.settings.get_database_name(self.project.name),
            gateway_mark="1" if "envoy" in images else None,
            gateway_namespace=self.namespace if "envoy" in images else self.settings.gateway_namespace or self.namespace,
        )


def choose_namespace(project: Project, where: TargetOptions) -> str:
    """Return the namespace from the command line, else from the settings, else the project's name. Raises SlothError."""
    namespace = where.namespace or read_deploy_settings(project).namespace or project.name
    if not re.match(LABEL_PATTERN, namespace):
        summary = f"{namespace!r} is not a namespace: it has up to 63 small letters, digits and dashes"
        raise UsageError("micro/deploy-options", summary, hint=f"--namespace {project.name}")
    return namespace


def _read_gateway_settings(project: Project, namespace: str) -> GatewaySettings:
    """Return the gateway's settings, plus the settings implied by the project's domains. Raises ConfigError."""
    gateway, settings = read_settings(project.gateway), read_deploy_settings(project, namespace)
    hosts = dict(gateway.hosts)
    for name in (namespace, settings.namespace or project.name, *settings.namespaces):
        # A namespace that only inherits a domain does not get it.
        taken = {host for owner, names in hosts.items() for host in names if name != namespace or owner == name}
        if free := [host for host in read_deploy_settings(project, name).domains if host not in taken]:
            hosts[name] = (*hosts.get(name, ()), *free)
    table = {**project.gateway, "hosts": hosts}
    if settings.domain:
        # Traefik replaces a caller's X-Forwarded-For, but passes Forwarded on.
        table |= {"trusted_proxies": gateway.trusted_proxies or 1, "drop_headers": (*gateway.drop_headers, "forwarded")}
        table["only_hosts"] = True
    return read_settings(table)


def read_release(options: Options, request: Request) -> Release:
    """Load and validate the project in the current directory, and return its release. Raises SlothError."""
    project = load_project(Path())
    namespace = choose_namespace(project, request.where)
    if reason := check_prefix(request.prefix or ""):
        raise UsageError("micro/deploy-options", reason, hint=f"--prefix /{namespace}")
    settings, gateway = read_deploy_settings(project, namespace), _read_gateway_settings(project, namespace)
    with_mounted_secrets(gateway)  # refuses what only a laptop can do
    # `.env` stands in for the Secrets, so that the modules can be imported here.
    services = tuple(describe_project(project, read_env_file(project.folder) | list_deployed_variables(settings)))
    names = [each.name for each in services]
    problems = [f"deploy.services.{name}: the services are {', '.join(names)}" for name in settings.services if name not in names]
    too_long = [name for name in settings.enabled_jobs if len(f"{project.name}-{name}") > MAX_NAME]
    problems += [f"deploy.jobs.{name}: {project.name}-{name} has more than {MAX_NAME} characters" for name in too_long]
    if settings.domain and gateway.tls:
        problems.append("deploy.domain excludes gateway.tls: the Ingress has the certificate")
    if problems:
        summary = f"{project.folder / FILE} is invalid"
        raise ConfigError(
            "micro/invalid-project", summary, detail="\n".join(problems), hint="sloth explain micro/invalid-project"
        )
    if "keep_addresses" not in project.gateway and not gateway.trusted_proxies:
        needed = any(route.limits_by_address or route.owns for each in services for route in each.routes)
        gateway = msgspec.structs.replace(gateway, keep_addresses=needed)
    return Release(
        options=options,
        request=request,
        project=project,
        services=services,
        settings=settings,
        gateway=gateway,
        namespace=namespace,
    )

"""Reads and validates the table `[tool.sloth.micro.deploy]` of pyproject.toml."""

from __future__ import annotations

import re
from typing import Annotated, Any, Literal

from msgspec import Meta, Struct

from sloth.addon_manager.definition import APP, POSTGRES
from sloth.applications.render_site_ingress import TRAEFIK, is_wildcard, list_domains
from sloth.config.schema_assembly import values_schema
from sloth.config.schema_validator import find_schema_errors
from sloth.micro.route_types_and_checks import check_prefix
from sloth.operations.micro.load_project import FILE, Project, convert_table

TABLE = "[tool.sloth.micro.deploy]"
LABEL_PATTERN = r"\A[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\Z"
Label = Annotated[str, Meta(pattern=LABEL_PATTERN)]
Name = Annotated[str, Meta(pattern=r"\A[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?\Z")]
Variable = Annotated[str, Meta(pattern=r"\A[A-Za-z_][A-Za-z0-9_]*\Z")]
Quantity = Annotated[str, Meta(pattern=r"\A[0-9]+(\.[0-9]+)?(m|[kMG]|[KMG]i)?\Z")]
Replicas = Annotated[int, Meta(ge=1, le=1000)]
ServiceType = Literal["LoadBalancer", "NodePort", "ClusterIP"]


class Workload(Struct, frozen=True, forbid_unknown_fields=True):
    """The settings that can apply to all services or to one service. `secrets` names Secrets whose keys become variables."""

    replicas: Replicas | None = None
    cpu: Quantity | None = None
    memory: Quantity | None = None
    memory_limit: Quantity | None = None
    env: dict[Variable, str] = {}
    secrets: tuple[Name, ...] = ()
    allow_from: tuple[Label, ...] = ()


class DeploySettings(Workload, frozen=True, forbid_unknown_fields=True):
    """The deployment settings of a project. docs/reference/deploy.md explains each field."""

    namespace: Label | None = None
    prefix: str = ""
    accept_stripped_prefix: bool = False
    registry: str = ""
    pull_secret: Name | None = None
    images: dict[Literal["python", "envoy", "nats"], Annotated[str, Meta(pattern=r"\A[\w.:/-]+\Z")]] = {}
    broker: str = ""
    jetstream: bool | Literal["move"] | None = None
    jetstream_size: Annotated[str, Meta(pattern=r"\A([1-9][0-9]{2,6}Mi|[1-9][0-9]{0,4}[GT]i)\Z")] | None = None
    jetstream_class: Name | None = None
    gateway: bool = True
    gateway_replicas: Replicas = 2
    expose: ServiceType | None = None
    gateway_namespace: Label | None = None
    network_policy: bool = True
    databases: tuple[str, ...] = ()
    domain: str | list[str] = []
    issuer: Name | None = None
    ingress_class: Name | None = None
    ingress_namespace: Label | None = None
    database: str | dict[str, Any] = ""
    jobs: dict[str, dict[str, Any] | bool] = {}
    services: dict[str, Workload] = {}
    migration: Workload = Workload()
    namespaces: dict[Label, dict[str, Any]] = {}

    def __post_init__(self) -> None:
        if reason := check_prefix(self.prefix):
            raise ValueError(reason)
        if self.migration.replicas or self.migration.allow_from:
            raise ValueError("migration has no `replicas` and no `allow_from`: it runs once, and serves nobody")
        if any(each.keys() & {"namespace", "namespaces"} for each in self.namespaces.values()):
            raise ValueError("a table of `namespaces` cannot name other namespaces")
        if self.broker not in ("", "nats", "none") and not self.broker.startswith(("nats://", "tls://")):
            raise ValueError("broker is `nats`, `none`, or an address that starts with nats:// or tls://")
        if "@" in self.broker:
            raise ValueError("broker has credentials: set it to `none`, and put SLOTH_BROKER into one of the `secrets`")
        _check_template_values({"domain": self.domain, "database": self.database, "jobs": self.enabled_jobs})
        if any(map(is_wildcard, self.domains)):
            raise ValueError("domain cannot be a wildcard: list the names")
        if isinstance(self.database, str) and self.database and not re.match(LABEL_PATTERN, self.database):
            raise ValueError('database is "postgres", a table of its values, or the name of a database in the namespace')
        if self.domain and self.expose not in (None, "ClusterIP"):
            raise ValueError("`domain` excludes `expose`: a caller who goes around the Ingress could claim any address")
        if self.ingress_class not in (None, TRAEFIK) and self.network_policy and not self.ingress_namespace:
            raise ValueError("`ingress_class` needs `ingress_namespace`, so that the gateway's NetworkPolicy allows its pods")

    @property
    def domains(self) -> list[str]:
        return list_domains({"domain": self.domain}) if self.domain else []

    @property
    def service_type(self) -> ServiceType | None:
        """The type of the gateway's Service, unless the cluster decides."""
        return "ClusterIP" if self.domain else self.expose

    @property
    def enabled_jobs(self) -> dict[str, Any]:
        return {name: job for name, job in self.jobs.items() if job is not False}

    @property
    def own_database(self) -> dict[str, Any] | None:
        """The values for the template `postgres`, if the project runs a server."""
        if isinstance(self.database, dict):
            return self.database
        return {} if self.database == POSTGRES else None

    def get_database_name(self, project: str) -> str:
        """Return the name of the database that the project has or uses, or ""."""
        return str(self.database) if self.own_database is None else f"{project[:40].rstrip('-')}-db"

    def for_service(self, name: str) -> Workload:
        return self.merge(self.services.get(name, Workload()))

    def merge(self, own: Workload) -> Workload:
        """Return the settings of one workload: `own` overrides the settings for all services, which override the defaults."""
        return Workload(
            replicas=own.replicas or self.replicas or 2,
            cpu=own.cpu or self.cpu or "50m",
            memory=own.memory or self.memory or "128Mi",
            memory_limit=own.memory_limit or self.memory_limit,
            env=self.env | own.env,
            secrets=tuple(dict.fromkeys((*self.secrets, *own.secrets))),
            allow_from=tuple(dict.fromkeys((*self.allow_from, *own.allow_from))),
        )


def _check_template_values(values: dict[str, Any]) -> None:
    """Raise ValueError for the first value that the template `app` refuses."""
    if not (given := {name: value for name, value in values.items() if value}):
        return
    for value in ("allowFrom", "replicas"):
        if isinstance(given.get("database"), dict) and value in given["database"]:
            raise ValueError(f"database.{value}: only the entries of a cluster's spec have this value")
    for fault in find_schema_errors(values_schema(APP), given):
        why = f"expected {fault.rule}" if fault.rule else fault.message
        raise ValueError(f"{'.'.join(map(str, fault.path))}: {why}")


def read_deploy_settings(project: Project, namespace: str = "") -> DeploySettings:
    """Return the settings for one namespace, after validating the settings of all namespaces. Raises ConfigError."""
    file, title = project.folder / FILE, "tool.sloth.micro.deploy"
    common: DeploySettings = convert_table(project.deploy, DeploySettings, file, title)
    special: dict[str, DeploySettings] = {
        name: convert_table(_merge_tables(project.deploy, table), DeploySettings, file, f"{title}.namespaces.{name}")
        for name, table in common.namespaces.items()
    }
    return special.get(namespace, common)


def _merge_tables(below: Any, above: Any) -> Any:
    if isinstance(below, dict) and isinstance(above, dict):
        return below | {key: _merge_tables(below.get(key), value) for key, value in above.items()}
    return above

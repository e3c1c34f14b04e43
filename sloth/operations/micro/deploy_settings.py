"""The table `[tool.sloth.micro.deploy]`."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta, Struct

from sloth.micro.routes import check_prefix
from sloth.operations.micro.project import FILE, Project, check_table

LABEL_PATTERN = r"\A[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\Z"
Label = Annotated[str, Meta(pattern=LABEL_PATTERN)]
Name = Annotated[str, Meta(pattern=r"\A[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?\Z")]
Variable = Annotated[str, Meta(pattern=r"\A[A-Za-z_][A-Za-z0-9_]*\Z")]
Quantity = Annotated[str, Meta(pattern=r"\A[0-9]+(\.[0-9]+)?(m|[kMG]|[KMG]i)?\Z")]
Replicas = Annotated[int, Meta(ge=1, le=1000)]
ServiceType = Literal["LoadBalancer", "NodePort", "ClusterIP"]


class Workload(Struct, frozen=True, forbid_unknown_fields=True):
    """What can be set for all services and for one. `secrets` name Secrets whose keys become variables."""

    replicas: Replicas | None = None
    cpu: Quantity | None = None
    memory: Quantity | None = None
    memory_limit: Quantity | None = None
    env: dict[Variable, str] = {}
    secrets: tuple[Name, ...] = ()
    allow_from: tuple[Label, ...] = ()


class DeploySettings(Workload, frozen=True, forbid_unknown_fields=True):
    """docs/reference/deploy.md explains each field."""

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

    def for_service(self, name: str) -> Workload:
        return self.merge(self.services.get(name, Workload()))

    def merge(self, own: Workload) -> Workload:
        """Put these settings over those for all, over the defaults."""
        return Workload(
            replicas=own.replicas or self.replicas or 2,
            cpu=own.cpu or self.cpu or "50m",
            memory=own.memory or self.memory or "128Mi",
            memory_limit=own.memory_limit or self.memory_limit,
            env=self.env | own.env,
            secrets=tuple(dict.fromkeys((*self.secrets, *own.secrets))),
            allow_from=tuple(dict.fromkeys((*self.allow_from, *own.allow_from))),
        )


def read_deploy_settings(project: Project, namespace: str = "") -> DeploySettings:
    """Return the settings for one namespace, and check those of all. Raises ConfigError."""
    file, title = project.folder / FILE, "tool.sloth.micro.deploy"
    common: DeploySettings = check_table(project.deploy, DeploySettings, file, title)
    special: dict[str, DeploySettings] = {
        name: check_table(_overlay(project.deploy, table), DeploySettings, file, f"{title}.namespaces.{name}")
        for name, table in common.namespaces.items()
    }
    return special.get(namespace, common)


def _overlay(below: Any, above: Any) -> Any:
    if isinstance(below, dict) and isinstance(above, dict):
        return below | {key: _overlay(below.get(key), value) for key, value in above.items()}
    return above

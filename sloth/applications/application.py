"""Defines `Application`, the typed form of an application's entry in `spec.addons`.

Commands use this type instead of the entry's untyped values.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from sloth.addon_manager.definition import APP, POSTGRES
from sloth.applications.render_site_ingress import get_path, list_domains
from sloth.applications.volume_layout import is_shared_volume
from sloth.model.addon_settings import IgnoreRule
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.model.timeout_factor import stretched

DATABASE_URL = "DATABASE_URL"
_STEP_SECONDS = 600.0


@dataclass(frozen=True, kw_only=True)
class Application:
    """An entry with `use: app`. An entry with `use: postgres` is an application that has only a database."""

    name: str
    namespace: str
    image: str = ""
    domains: tuple[str, ...] = ()
    path: str = "/"
    replicas: int = 1
    workers: tuple[str, ...] = ()
    jobs: tuple[str, ...] = ()
    database: str = ""  # the name of the database that the application has or uses
    migrate: str | tuple[str, ...] = ""
    entrypoint: tuple[str, ...] | None = None
    is_volume_shared: bool = False
    timeout: float = 0.0  # in seconds; 0 if the entry has none
    ignore: tuple[IgnoreRule, ...] = ()

    @classmethod
    def from_entry(cls, entry: AddonSpec) -> Application:
        """Parse a validated entry of `spec.addons`."""
        values = entry.values if entry.use == APP else {}
        migrate, entrypoint = values.get("migrate", ""), values.get("entrypoint")
        return cls(
            name=entry.name,
            namespace=entry.namespace,
            image=values.get("image", ""),
            domains=tuple(list_domains(values)),
            path=get_path(values),
            replicas=values.get("replicas", 1),
            workers=tuple(sorted(list_workers(values))),
            jobs=tuple(sorted(values.get("jobs", ()))),
            database=get_database_name(entry),
            migrate=migrate if isinstance(migrate, str) else tuple(migrate),
            entrypoint=None if entrypoint is None else tuple(entrypoint),
            is_volume_shared=is_shared_volume(values),
            timeout=float(entry.timeout),
            ignore=entry.ignore,
        )

    @property
    def urls(self) -> list[str]:
        """The addresses of the site."""
        return [f"https://{domain}{self.path.rstrip('/')}" for domain in self.domains]

    @property
    def components(self) -> dict[str, str]:
        """The value of the component label for each process, by the name that users give to `--process`."""
        return {"web": "web"} | {key: f"job-{key}" for key in self.jobs} | {key: f"worker-{key}" for key in self.workers}

    def get_deployment_name(self, process: str) -> str:
        """Return the name of the Deployment of a worker, or of the site for "" and `web`."""
        return self.name if process in ("", "web") else f"{self.name}-{process}"

    @property
    def step_seconds(self) -> float:
        """The time limit for each step of a deploy."""
        return stretched(self.timeout or _STEP_SECONDS)


def is_application(entry: AddonSpec) -> bool:
    """Return whether the entry is enabled and uses the template `app`."""
    return entry.use == APP and entry.enabled


def list_applications(spec: ClusterSpec) -> list[Application]:
    """List the enabled applications of a spec, without its standalone databases."""
    return [Application.from_entry(entry) for entry in spec.addons if is_application(entry)]


def has_own_database(entry: AddonSpec) -> bool:
    """Return whether the entry's objects include a database server."""
    database = entry.values.get("database")
    return POSTGRES in (entry.use, database) or isinstance(database, Mapping)


def get_database_values(entry: AddonSpec) -> Mapping[str, Any]:
    """Return the values of the database server that belongs to the entry."""
    values = entry.values if entry.use == POSTGRES else entry.values["database"]
    return values if isinstance(values, Mapping) else {}


def get_database_name(entry: AddonSpec) -> str:
    """Return the name of the database that the entry has or uses, or ""."""
    if entry.use == POSTGRES:
        return entry.name
    return f"{entry.name}-db" if has_own_database(entry) else str(entry.values.get("database", ""))


def list_used_databases(entry: AddonSpec) -> set[str]:
    """Return the names of the entry's database and of the databases from which its variables come."""
    variables = [value for each in (entry.values, *list_workers(entry.values).values()) for value in each.get("env", {}).values()]
    return {get_database_name(entry), *(value.get("from", "") for value in variables if isinstance(value, Mapping))} - {""}


def list_workers(values: Mapping[str, Any]) -> dict[str, Mapping[str, Any]]:
    """Return each worker's settings as a map."""
    return {
        name: given if isinstance(given, Mapping) else {"command": given} for name, given in values.get("workers", {}).items()
    }

"""Collects the environment variables that a project's code gets on this machine, and reads the files for its Secrets."""

from __future__ import annotations

import io
import re
from pathlib import Path

from dotenv.main import DotEnv

from sloth.files.env_file import read_valid_env_text
from sloth.operations.micro.deploy_settings import DeploySettings, read_deploy_settings
from sloth.operations.micro.load_project import Project

ENV_FILE = ".env"
_OF_THE_CLUSTER = ("SLOTH_", "OTEL_")  # its registry, broker, issuer and collector
# Matches NAME=VALUE, by a name such as DB_HOST or by the value's scheme.
_DATABASE = re.compile(
    r"(\w+_)?(database|db|pg|postgres|mysql|mongo|redis)\w*(host|url|uri|dsn)=(?!sqlite)"
    r"|\w+=(postgres|mysql|mariadb|mssql|mongodb|redis)[\w+]*://",
    re.IGNORECASE,
)


def read_local_variables(project: Project) -> dict[str, str]:
    """Return the variables of `deploy.env` without database addresses, overridden by `.env`. Raises ConfigError."""
    deployed = list_deployed_variables(read_deploy_settings(project))
    harmless = {name: value for name, value in deployed.items() if not is_database_address(name, value)}
    return harmless | read_env_file(project.folder)


def is_database_address(name: str, value: str) -> bool:
    """Tell whether a variable looks like the address of a database server."""
    return bool(_DATABASE.match(f"{name}={value}"))


def list_deployed_variables(settings: DeploySettings) -> dict[str, str]:
    """Merge all `env` tables, because the services share one process locally. The common table wins, then the first service's."""
    merged: dict[str, str] = {}
    for workload in (settings, *settings.services.values()):
        merged = workload.env | merged
    return {name: value for name, value in merged.items() if not name.startswith(_OF_THE_CLUSTER)}


def read_env_file(folder: Path) -> dict[str, str]:
    """Return the variables of `.env`, if that file exists. Raises ConfigError, which never quotes the file's content."""
    file = folder / ENV_FILE
    if not file.is_file():  # some call their virtual environment so
        return {}
    values = DotEnv(None, stream=io.StringIO(read_valid_env_text(file)), override=False).dict()  # the shell wins in `${NAME}` too
    return {name: value for name, value in values.items() if value is not None}

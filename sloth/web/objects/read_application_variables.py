"""Reads the environment variables and resources of an application, with the user's own permissions."""

from __future__ import annotations

from typing import Literal

from pydantic import BaseModel, Field

from sloth.applications.variable_resolution import has_reference
from sloth.fleet.plans.app_settings import RESOURCES, Resource, get_app_container, looks_secret, unescape_value
from sloth.fleet.plans.identify_app_workloads import identify_app_workload
from sloth.kube import ApiError, AsyncClient
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.web.objects.describe_application import list_if_permitted


class Variable(BaseModel):
    """A variable of a process."""

    name: str
    source: Literal["text", "hidden", "reference"] = Field(description="`hidden` is text that looks like a secret.")
    value: str = Field(description="Empty if it is hidden. For a reference, the Secret and its key.")


class ProcessSettings(BaseModel):
    """The settings of the site, which all processes share, or those of a worker."""

    worker: str
    variables: list[Variable] = Field(description="For a worker, only the variables that differ from the site's.")
    resources: dict[Resource, str]


class ApplicationSettings(BaseModel):
    """An application's variables and resources. The values of Secrets are omitted."""

    processes: list[ProcessSettings] = Field(description="The site comes first.")
    secret_names: list[str] | None = Field(description="From `envFile` and `secrets`; null if you may not get the Secret.")


async def read_settings(client: AsyncClient, site: Object) -> ApplicationSettings:
    """Read the variables, resources and secret names of the application's site and workers. Raises SlothError."""
    name, namespace = site["metadata"]["name"], site["metadata"]["namespace"]
    processes = [_describe_process("", site, [])]
    for item in await list_if_permitted(client, "deployments.apps", namespace) or ():
        if (found := identify_app_workload(item)) and (found.application, found.role) == (name, "worker"):
            processes.append(_describe_process(found.key, item, list(parts(get_app_container(site), "env"))))
    secret_names: list[str] | None
    try:
        secret_names = sorted(part(await client.get("secrets", f"{name}-env", namespace), "data"))
    except ApiError as error:
        if error.status not in (403, 404):
            raise
        secret_names = None if error.status == 403 else []
    return ApplicationSettings(processes=processes, secret_names=secret_names)


def _describe_process(worker: str, workload: Object, inherited: list[Map]) -> ProcessSettings:
    container = get_app_container(workload)
    variables = [_describe_variable(item) for item in parts(container, "env") if item not in inherited]
    resources = {key: text(part(part(container, "resources"), bound), name) for key, (bound, name) in RESOURCES.items()}
    return ProcessSettings(worker=worker, variables=variables, resources=resources)


def _describe_variable(item: Map) -> Variable:
    name, value = text(item, "name"), unescape_value(text(item, "value"))
    if "valueFrom" in item or has_reference(text(item, "value")):
        key = part(part(item, "valueFrom"), "secretKeyRef")
        return Variable(name=name, source="reference", value=f"{text(key, 'key')} of {text(key, 'name')}" if key else "")
    return (
        Variable(name=name, source="hidden", value="")
        if looks_secret(name, value)
        else Variable(name=name, source="text", value=value)
    )

"""Checks an existing network before anything is created in it."""

from __future__ import annotations

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.errors import ConfigError
from sloth.model.spec import ClusterSpec
from sloth.pulumi.cloud_queries import query_cloud
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.workspace import Engine


def check_existing_network(cloud: Cloud, spec: ClusterSpec, engine: Engine, service: Managed | None = None) -> None:
    """Raise ConfigError if the spec does not fit the existing network that it names."""
    if not cloud.options(spec).get("existing"):
        return
    problems = query_cloud(engine, lambda: cloud.network_problems(spec))
    if service and not problems:
        problems = query_cloud(engine, lambda: service.network_problems(cloud, spec))
    try:
        problems += cloud.read_network_problems(spec, PulumiReader(cloud, engine))
    except LookupError as error:
        problems.append(f"the network cannot be read: {error}")
    if problems:
        raise ConfigError(
            "cloud/existing-network",
            f"{cloud.name}: the cluster does not fit into the existing network; nothing was changed",
            detail="\n".join(problems),
            where=f"spec.providers.{cloud.name}.existing",
            hint="correct the spec, then `sloth plan`",
        )

"""Generates the initial spec of a managed cluster, for `sloth init` and the form of `sloth ui`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth import registry
from sloth.config.starter_specs import MAINTENANCE_LINE, render_starter_spec
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.files.go_safe_yaml_writer import format_yaml_line
from sloth.managed.support_period_and_fee import find_service_support
from sloth.model.spec import ClusterSpec


def list_managed_services() -> dict[str, Managed]:
    return {name: service for name in registry.names("distributions") if (service := registry.managed(name))}


def example_pool_fields(service: Managed) -> dict[str, Any]:
    """Return the `size`, `location` and `count` of the service's example pool."""
    return {"count": 2, **getattr(registry.provider(service.provider), "example", {}), **service.example}


def describe_fee_and_support(service: Managed) -> list[str]:
    """Return two notes for a new cluster: the fee, and the end of support."""
    support = find_service_support(service, ClusterSpec(name=""), next(iter(service.support)))
    return [support.price, support.term]


def render_managed_spec(name: str, service: Managed, fields: Mapping[str, Any] | None = None) -> str:
    """Render an initial spec, in which `fields` override the example pool's. Raises ConfigError for an invalid name."""
    head = render_starter_spec(name).partition("\n")[2].partition("spec:\n")[0]
    pool = {"name": service.inner_pool or "work", "role": "worker", "provider": service.provider}
    pool |= {key: value for key, value in sorted({**example_pool_fields(service), **(fields or {})}.items(), reverse=True)}
    price, term = describe_fee_and_support(service)
    term = term.replace("; ", ";\n    # ")
    lines = "\n      ".join(f"{key}: {format_yaml_line(value)}" for key, value in pool.items())
    window = f"  # {MAINTENANCE_LINE}\n" if service.updates_images else ""
    return f"""# A cluster at {service.title}. Next: sloth plan, then sloth up.
# {price};
# nodes cost extra.
{head}spec:
  isolateApplications: true   # closes applications to other namespaces
  kubernetes:
    distribution: {service.name}
    # {term}
    version: "{next(iter(service.support))}"
  access:
    api: [auto]               # networks that reach the API; auto: this machine
{window}  pools:
    - {lines}
"""

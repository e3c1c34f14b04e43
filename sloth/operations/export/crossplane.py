"""Implements `sloth export crossplane`. Contacts no cloud."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from sloth import registry
from sloth.clouds.resolve_firewall_sources import AUTO
from sloth.errors import ConfigError, UsageError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.managed.saved_pool_layout import build_initial_layout, build_managed_plan, find_service_and_cloud, read_layout
from sloth.model.cluster_id import get_cluster_id
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.pulumi import plugins
from sloth.runtime.load_spec_and_state import load_selected_spec, state_of

_CREATED = "2026-01-01T00:00:00Z"  # any time in the past will do; with a fixed one, the same spec gives the same export


def export_to_crossplane(options: Options, *, composed: bool) -> Outcome:
    """Export a managed cluster as Crossplane resources, or with `composed` as a Composition. Raises SlothError."""
    spec = load_selected_spec(options).spec
    if registry.managed(spec.kubernetes.distribution) is None:
        raise UsageError(
            "export/not-managed",
            f"Crossplane cannot create a cluster of {spec.kubernetes.distribution}, whose nodes sloth sets up over SSH",
            where="spec.kubernetes.distribution",
            hint="sloth export terraform",
        )
    service, cloud = find_service_and_cloud(spec)
    plugins.version(cloud.sdk)  # says which extra is missing, before the SDK is imported
    from sloth.operations.export.crossplane_composition import composition
    from sloth.operations.export.crossplane_resources import build_managed_resources

    record = state_of(options, spec.name).load() or Record(cluster=spec.name)
    layout = read_layout(record)
    exists = bool(layout.version)
    if exists and composed:
        summary = f"sloth runs {spec.name}, and its composite resource would take the cluster over"
        raise ConfigError("export/in-use", summary, where="metadata.name", hint="export a copy of the spec with another name")
    if not exists and AUTO in spec.access.api:
        summary = "a manifest cannot follow this machine's address, which `auto` stands for"
        raise ConfigError("export/incomplete", summary, where="spec.access.api", hint="list networks in spec.access.api")
    plan = build_managed_plan(spec, layout if exists else build_initial_layout(spec, spec.access.api, _CREATED))
    plan = replace(plan, running=layout.version, cluster_id=get_cluster_id(record), observed={"isExport": True})
    export = partial(build_managed_resources, service, cloud, observe=exists)
    objects = composition(export, plan) if composed else list(export(plan).values())
    warnings = [f"sloth runs {spec.name}, so Crossplane only observes it"] if exists else []
    if addons := [each.name for each in spec.addons if each.enabled and not exists]:
        warnings.append(f"addons are not exported: {', '.join(addons)}")
    text = "".join(f"# {line}\n" for line in warnings) + yaml_text(*objects)
    return Outcome("Export", data={"format": "crossplane", "text": text}, text=text, warnings=tuple(warnings))

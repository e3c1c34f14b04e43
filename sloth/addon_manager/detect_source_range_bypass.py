"""Detects, before installation, that an addon's host ports bypass its source ranges. Uses the rule of `sloth scan`."""

from __future__ import annotations

from sloth.addon_manager.definition import load_addon_for_spec
from sloth.addon_manager.patches import apply_addon_patches
from sloth.addon_manager.render_manifest_templates import build_reference_scope, render_addon_manifests
from sloth.addon_manager.select_and_order_addons import build_cluster_facts
from sloth.errors import ConfigError
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.security.check_network_exposure import check_bypassed_ranges


def bypasses_source_ranges(entry: AddonSpec, spec: ClusterSpec) -> bool:
    """Tell whether the patched addon has a Service with source ranges whose DaemonSet also listens on host ports."""
    declared = load_addon_for_spec(entry)
    if declared.is_included_in(spec):
        return False
    images = {image["name"]: image["name"] for image in declared.images}
    scope = build_reference_scope(declared, declared.releases[0], entry.values, images, build_cluster_facts(spec))
    try:
        objects = apply_addon_patches(render_addon_manifests(declared, scope), entry, whole=False)
        templates = [item["spec"]["template"] for item in objects if item["kind"] == "DaemonSet"]
        pods = [{**pod, "metadata": {**pod["metadata"], "namespace": declared.namespace}} for pod in templates]
        return any(check_bypassed_ranges([item for item in objects if item["kind"] == "Service"], pods))
    except (ConfigError, AttributeError, KeyError, TypeError):
        return False  # a malformed patch, which the installation or the API server refuses

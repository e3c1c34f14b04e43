"""Renders the upstream chart of a catalogue addon. The addon's directory has objects that replace the chart's hooks."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Fetcher, Object, Say
from sloth.addon_manager.namespaces import build_namespace_object
from sloth.addon_manager.object_lookup import assign_namespaces
from sloth.addon_manager.run_helm_hooks import format_hook_names, list_hook_events
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client


def render_upstream_chart(
    spec: AddonSpec, *, fetcher: Fetcher, client: Client, customized: bool, say: Say, again: bool = False
) -> list[Object]:
    """Render the chart's objects. With `customized`, the chart may look up passwords and certificates that the values enable.

    `again` is as for `Chart`. Raises SlothError.
    """
    chart = fetcher.fetch(spec).chart
    assert chart  # noqa: S101  the spec has a chart's files
    objects = assign_namespaces(chart.template(client, lookup=customized, again=again), spec.namespace, client)
    names = format_hook_names(filter(list_hook_events, objects))
    if names and not again:
        say(f"charts of the catalogue run no hooks, so these are left out: {names}")
    return [build_namespace_object(spec.namespace), *(each for each in objects if not list_hook_events(each))]

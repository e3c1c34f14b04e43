"""Finds the Services that an addon entry refers to in its values, patches, secrets, files and manifests."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from sloth.addon_manager.definition import get_addon_namespace
from sloth.addon_manager.manifest_source_protocols import ServiceCalls, Source
from sloth.applications.find_cross_namespace_calls import find_manifest_references, find_service_references
from sloth.applications.variable_resolution import list_resolved_values
from sloth.errors import Interrupted, ManyErrors, SlothError
from sloth.manifests.chart_values import ChartValues
from sloth.manifests.plan_with_unreadable_secrets import STAND_IN
from sloth.model.spec import AddonSpec

_NO_CALLS = ("image", "domain", "redirect", "envFile", "files")  # values of an application with public names and file names


def read_entry_calls(
    entry: AddonSpec,
    fetch: Callable[[AddonSpec], Source],
    locate: Callable[[str], Path],
    reveal: Callable[[Mapping[str, Any]], str],
) -> ServiceCalls:
    """Return the Service addresses that the entry refers to.

    An unreadable source is no error here, because applying the entry reports it.
    """
    namespace = get_addon_namespace(entry)
    values = {key: value for key, value in entry.values.items() if not (entry.use and key in _NO_CALLS)}
    calls = find_service_references(namespace, [values, entry.patches])
    content: list[object] = []
    try:
        if entry.use:
            secrets = fetch(entry).app_secrets
            content = [*secrets.variables.values(), *secrets.files.values(), secrets.env_file_error]
            known = {name: value for name, value in secrets.variables.items() if isinstance(value, str)}
            content += list_resolved_values(entry, None if secrets.env_file_error else known)
        elif entry.chart or (entry.external and (entry.values or entry.secrets)):
            chart = ChartValues(entry, locate, reveal)
            calls |= find_service_references(namespace, chart.content())
            content = [*chart.secrets()]
        elif entry.external:
            calls |= find_manifest_references(namespace, fetch(entry).objects)
    except Interrupted:
        raise
    except (SlothError, ManyErrors):
        return calls | find_service_references(namespace, (), is_complete=False)
    is_complete = not any(isinstance(each, SlothError) or each == STAND_IN for each in content)
    return calls | find_service_references(namespace, content, is_complete=is_complete)

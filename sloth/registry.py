"""Lists plugins without importing them, and loads one by name.

A plugin is a folder `providers/NAME` (or distributions) whose `__init__` sets `PLUGIN` to an instance. Other packages register
theirs in the entry-point groups `sloth.providers` and `sloth.distributions`. An addon is a folder `addons/NAME` with data.
Agents of `sloth.fleet` come from the group `sloth.agents`.
"""

from __future__ import annotations

import importlib
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, cast

from sloth.errors import InternalError, UsageError

if TYPE_CHECKING:
    from importlib.metadata import EntryPoints

    from sloth.contracts.distribution import Distribution
    from sloth.contracts.managed_service_plugin_base import Managed
    from sloth.contracts.provider import Provider

Kind = Literal["providers", "distributions", "addons", "agents"]
# Whole codes, so that they can be found by searching for them.
_UNKNOWN: dict[Kind, str] = {
    "providers": "plugin/unknown-provider",
    "distributions": "plugin/unknown-distribution",
    "addons": "plugin/unknown-addon",
    "agents": "plugin/unknown-agent",
}


@cache
def _read_entry_points() -> EntryPoints:
    """Read the metadata of every installed package."""
    from importlib.metadata import entry_points  # slow to import

    return cast("EntryPoints", entry_points())  # Python 3.11 returns another class with the same `select`


def _find_plugin_directory(kind: Kind) -> Path:
    from importlib.resources import files  # slow to import

    return Path(str(files(f"sloth.{kind}")))


@cache
def names(kind: Kind) -> tuple[str, ...]:
    """Sorted names of all plugins of a kind, bundled and installed. Imports none of them."""
    return tuple(sorted(list_bundled(kind) | {point.name for point in _list_entry_points(kind)}))


def _list_entry_points(kind: Kind) -> EntryPoints:
    return _read_entry_points().select(group=f"sloth.{kind}")


def list_bundled(kind: Kind) -> set[str]:
    if kind == "agents":
        return {"kubernetes"}  # in sloth.fleet, which does not load it from here
    sign = "addon.yaml" if kind == "addons" else "__init__.py"
    return {entry.name for entry in _find_plugin_directory(kind).iterdir() if entry.is_dir() and (entry / sign).is_file()}


def _refuse_unknown(kind: Kind, name: str) -> None:
    if kind == "addons" and name not in names(kind):  # too many to list
        from difflib import get_close_matches

        near = [each for each in names(kind) if name and name in each] or get_close_matches(name, names(kind), n=1)
        detail = f"did you mean {' or '.join(near[:3])}?" if near else ""
        raise UsageError(_UNKNOWN[kind], f"unknown addon `{name}`", detail=detail, hint="sloth addons list")
    if name not in names(kind):
        raise UsageError(
            _UNKNOWN[kind],
            f"unknown {kind.rstrip('s')} `{name}`",
            hint=f"use one of: {', '.join(names(kind))}",
        )


@cache
def _load(kind: Kind, name: str) -> Any:
    _refuse_unknown(kind, name)
    points = [point for point in _list_entry_points(kind) if point.name == name]
    if name in list_bundled(kind):
        if points:
            raise InternalError(
                "plugin/duplicate",
                f"duplicate {kind.rstrip('s')} `{name}`: bundled, and in {points[0].value}",
                hint=f"pip uninstall the package that provides {points[0].value}",
            )
        return importlib.import_module(f"sloth.{kind}.{name}").PLUGIN
    return points[0].load()


def provider(name: str) -> Provider:
    """Load a provider plugin. Raises UsageError, listing the known providers, if the name is unknown."""
    return cast("Provider", _load("providers", name))


def distribution(name: str) -> Distribution:
    """Load a distribution plugin. Raises UsageError, listing the known distributions, if the name is unknown."""
    return cast("Distribution", _load("distributions", name))


def managed(name: str) -> Managed | None:
    """Return the distribution if it is a managed service, or None for other distributions and unknown names."""
    from sloth.contracts.managed_service_plugin_base import Managed  # slow to import

    found = distribution(name) if name in names("distributions") else None
    return found if isinstance(found, Managed) else None


def agent(name: str) -> Any:
    """Load the agent class that a package provides. Raises UsageError, listing the known agents, if the name is unknown."""
    return _load("agents", name)


def addons_folder() -> Path:
    """The folder of all bundled addons."""
    return _find_plugin_directory("addons")


def addon(name: str) -> Path:
    """The folder of an addon. Raises UsageError."""
    _refuse_unknown("addons", name)
    return addons_folder() / name

"""Checks that the files of addons exist and fit the spec. Spec validation alone cannot check files."""

from __future__ import annotations

from collections.abc import Callable, Collection
from pathlib import Path

from sloth.addon_manager.manifest_source_protocols import build_missing_version_error
from sloth.config.load import Loaded
from sloth.errors import ConfigError, raise_all
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.model.spec import AddonSpec


def require_addon_paths(loaded: Loaded, installed: Callable[[], Collection[str]] = tuple) -> None:
    """Check that the addons' directories, charts and values files exist next to the spec.

    A chart `A/B` that is not a directory needs a version, unless the addon is in `installed` and so keeps its current version.
    Raises ConfigError or ManyErrors.
    """
    file = Path(loaded.files[0])
    if not file.is_file():  # the spec comes from the record
        return
    folder, problems = file.resolve().parent, []
    for addon in (each for each in loaded.spec.addons if each.enabled):
        if ExternalAddons(folder).lacks_version(addon) and addon.name not in installed():
            problems.append(build_missing_version_error(addon))
        paths = [*addon.values_files, addon.chart if addon.has_local_chart else "", "" if addon.git or addon.oci else addon.path]
        secret_paths = list(filter(None, [addon.env_file, *addon.config_files.values()]))
        if secret_paths and addon.name not in installed():  # else the cluster has their values
            paths += secret_paths
        for path in filter(None, paths):
            full_path = folder / Path(path).expanduser()
            if not full_path.exists() and not set(path) & set("*?[,"):  # patterns and lists, as for `kubectl apply`
                problems.append(
                    ConfigError("addons/no-path", f"{addon.name}: {full_path} not found", hint=f"ls {full_path.parent}")
                )
        if addon.env_file:
            problems += _check_env_file(loaded, addon, folder)
    raise_all("files of addons are missing or invalid", problems)


def _check_env_file(loaded: Loaded, entry: AddonSpec, folder: Path) -> list[ConfigError]:
    """Read an application's `envFile`, and check the references that the spec's rules had to assume to be in that file."""
    # Slow to import, and most clusters have no application.
    from sloth.applications.variable_resolution import list_resolution_errors
    from sloth.manifests.render_template_addon import read_env_file

    try:
        errors = list_resolution_errors(entry, read_env_file(entry, folder))
    except ConfigError as error:
        return [error]
    values = ("spec", "addons", loaded.spec.addons.index(entry), "values")
    for value_path, found in errors.items():
        found.where = str(loaded.origins.get((*values, *value_path), ""))
    return list(errors.values())

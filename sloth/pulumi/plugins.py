"""Determines the version of each cloud's Pulumi plugin that the SDK requires, and installs the plugin.

Plugins come from their release with a published checksum, a mirror, or the cache; the engine never downloads one itself. Search
order of the engine: pulumi/pulumi, sdk/go/common/workspace/plugins.go.
"""

from __future__ import annotations

import importlib.util
import json
import os
import shutil
from pathlib import Path

from sloth.contracts.cloud_plugin_base import Sdk
from sloth.errors import ConfigError, MachinesError
from sloth.files.directory_helpers import private
from sloth.install_hints import suggest_extra_install
from sloth.model.architecture import get_local_platform
from sloth.model.node_binary_and_image_types import Need

_GITHUB = "github://api.github.com/"  # how SDKs write a download server that is a project's releases


def is_sdk_installed(sdk: Sdk) -> bool:
    """Return whether the cloud's SDK is installed, without importing it."""
    return importlib.util.find_spec(sdk.module) is not None


def version(sdk: Sdk) -> str:
    """Return the plugin version that the SDK requires. Raises ConfigError if the SDK is not installed."""
    spec = importlib.util.find_spec(sdk.module)
    if spec is None or not spec.submodule_search_locations:
        raise ConfigError(
            "cloud/no-sdk",
            f"the SDK of {sdk.plugin} is not installed",
            hint=suggest_extra_install(sdk.extra),
        )
    if sdk.version:
        return sdk.version
    about = json.loads((Path(spec.submodule_search_locations[0]) / "pulumi-plugin.json").read_text(encoding="utf-8"))
    return str(about["version"])


def build_plugin_need(sdk: Sdk) -> Need:
    """Describe the plugin as an artifact, with its upstream URL and published checksums.

    Pulumi's own projects publish what plain `shasum` prints, which is SHA-1 (`.github/workflows/publish.yml` of pulumi-hcloud).
    """
    project = sdk.server.removeprefix(_GITHUB) if sdk.server else f"pulumi/pulumi-{sdk.plugin}"
    base = f"https://github.com/{project}/releases/download/{{version}}/"
    system, _ = get_local_platform()
    return Need(
        name=f"pulumi-resource-{sdk.plugin}",
        version=f"v{version(sdk)}",
        kind="binary",
        url=f"{base}pulumi-resource-{sdk.plugin}-{{version}}-{system}-{{arch}}.tar.gz",
        system=system,
        checksum_url=f"{base}pulumi-{sdk.plugin}_{{number}}_checksums.txt",
        sha1=project.startswith("pulumi/"),
        member=f"pulumi-resource-{sdk.plugin}",
    )


def get_plugin_directory(home: Path, sdk: Sdk) -> Path:
    """Return the directory in which Pulumi looks for exactly this plugin version."""
    return home / "plugins" / f"resource-{sdk.plugin}-v{version(sdk)}"


def is_plugin_available(home: Path, sdk: Sdk) -> bool:
    """Return whether Pulumi can find the plugin: attached manually, in PATH, or in Pulumi's plugin directory."""
    attached = [each.partition(":")[0] for each in os.environ.get("PULUMI_DEBUG_PROVIDERS", "").split(",")]
    program = f"pulumi-resource-{sdk.plugin}"
    if sdk.plugin in attached or shutil.which(program) is not None:
        return True
    return (get_plugin_directory(home, sdk) / program).is_file() and not _get_partial_path(
        get_plugin_directory(home, sdk)
    ).exists()


def _get_partial_path(target: Path) -> Path:
    """Return the temporary path of a plugin installation. While that path exists, Pulumi ignores the plugin."""
    return target.with_name(f"{target.name}.partial")


def install_plugin_binary(home: Path, sdk: Sdk, binary: Path) -> Path:
    """Install a plugin's binary atomically in Pulumi's plugin directory."""
    target = get_plugin_directory(home, sdk)
    aside = _get_partial_path(target)
    shutil.rmtree(aside, ignore_errors=True)
    private(aside)
    program = aside / f"pulumi-resource-{sdk.plugin}"
    shutil.copyfile(binary, program)
    program.chmod(0o755)
    shutil.rmtree(target, ignore_errors=True)
    aside.rename(target)
    return target


def require_plugin(home: Path, sdk: Sdk) -> None:
    """Raise MachinesError if the plugin is missing, before Pulumi fails because of it."""
    if not is_plugin_available(home, sdk):
        raise MachinesError(
            "engine/no-plugin",
            f"the Pulumi plugin for {sdk.plugin} (pulumi-resource-{sdk.plugin} v{version(sdk)}) is not installed",
            detail=f"searched PATH and {get_plugin_directory(home, sdk)}",
            hint="sloth doctor --fix",
        )

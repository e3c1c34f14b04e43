"""Puts sloth's proxy between Pulumi and a cloud plugin that cannot manage some kinds of resources.

Pulumi prefers a plugin in PATH to its own plugins (pulumi/pulumi, sdk/go/common/workspace/plugins.go), so sloth puts a script in
PATH that starts the proxy. The proxy is also called the "front". See docs/decisions/0079-vultr-servers.md.
"""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.files.atomic_write import explain_write_errors, write_temp_file
from sloth.files.directory_helpers import private
from sloth.pulumi import plugins

CLOUD, PLUGIN, _PYTHON = "SLOTH_FRONT_CLOUD", "SLOTH_FRONT_PLUGIN", "SLOTH_FRONT_PYTHON"
ATTACHED = "PULUMI_DEBUG_PROVIDERS"
BEHIND = "behind-front"  # in ATTACHED, the name of a plugin that only the front may call
# The same for every installation of sloth, because they share the engine's home.
_SCRIPT = f'#!/bin/sh\nexec "${_PYTHON}" -P -m sloth.pulumi.front_server "$@"\n'.encode()


def prepare_plugin_proxy(cloud: Cloud, home: Path, attached: str | None = None) -> dict[str, str]:
    """Write the proxy's launch script if the cloud needs a proxy, and return Pulumi's variables for it. Raises StateError.

    `attached` replaces the environment's PULUMI_DEBUG_PROVIDERS.
    """
    if not cloud.has_direct_resources():
        return {}
    name = f"pulumi-resource-{cloud.sdk.plugin}"
    script = home.absolute() / "front" / cloud.sdk.plugin / name
    with explain_write_errors(home):
        _write_script(script)
    variables = {
        CLOUD: cloud.name,
        PLUGIN: os.path.abspath(shutil.which(name) or plugins.get_plugin_directory(home, cloud.sdk) / name),
        _PYTHON: sys.executable,
        "PATH": os.pathsep.join([str(script.parent), os.environ.get("PATH", os.defpath)]),
        "PULUMI_IGNORE_AMBIENT_PLUGINS": "false",
    }
    attached = os.environ.get(ATTACHED, "") if attached is None else attached
    if attached:
        entries = [entry.partition(":") for entry in attached.split(",")]
        variables[ATTACHED] = ",".join(
            f"{BEHIND if plugin == cloud.sdk.plugin else plugin}:{port}" for plugin, _, port in entries
        )
    return variables


def _write_script(script: Path) -> None:
    if os.access(script, os.X_OK) and script.read_bytes() == _SCRIPT:
        return
    private(script.parent)
    with write_temp_file(script, _SCRIPT) as aside:
        aside.chmod(0o700)
        aside.replace(script)
    # The engine would pass over it, and take the plugin that cannot do the work.
    if not os.access(script, os.X_OK):
        raise PermissionError(f"{script} cannot be run from this file system")

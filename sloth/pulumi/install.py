"""Installs the Pulumi CLI and plugins, with the same store, mirrors and checksums as other artifacts (`sloth.artifacts`)."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from sloth.artifacts.install_local_programs import MIRROR, fetch_program, ignore_event, install_program
from sloth.artifacts.lock_file import share_pin
from sloth.artifacts.mirror_layout import Variant
from sloth.artifacts.tls_proxy_errors import is_tls_or_proxy_error
from sloth.contracts.cloud_plugin_base import Sdk
from sloth.contracts.provider import Emit
from sloth.errors import MachinesError
from sloth.files.data_and_cache_directories import cache_dir, data_dir
from sloth.files.directory_helpers import private
from sloth.model.architecture import get_local_platform
from sloth.pulumi import cli_binary, plugins

LOCK = "sloth.lock"  # in the data directory: what this machine pins, whichever spec is at hand


def get_pulumi_home() -> Path:
    """Return the PULUMI_HOME that all clusters share, because plugins are large."""
    return cache_dir() / "engine" / "home"


def install_pulumi_cli(emit: Emit = ignore_event, *, authorities: str = "") -> Path:
    """Install the pinned Pulumi CLI from a mirror, its release, or its Go module. Raises MachinesError."""
    try:
        return install_program(
            cli_binary.build_cli_need(),
            cli_binary.get_pinned_cli_path(cache_dir()),
            emit,
            sources=cli_binary.SOURCE,
            authorities=authorities,
        )
    except MachinesError as error:
        if error.code == "artifacts/servers-refuse":  # spec.artifacts says nothing about the engine
            error.hint = f"run the command again later, or fill in `export {MIRROR}=URL`"
        raise


def install_plugin(sdk: Sdk, emit: Emit = ignore_event, *, locks: Sequence[Path] = (), authorities: str = "") -> Path:
    """Install the SDK's plugin as pinned in the lock files `locks`, and pin the plugin in each of these files.

    `locks` defaults to this machine's lock file. Raises MachinesError, ConfigError or StateError.
    """
    need = plugins.build_plugin_need(sdk)
    locks = locks or (data_dir() / LOCK,)
    variant = Variant(need=need, origin="upstream", arch=get_local_platform()[1])
    private(locks[0].parent)
    share_pin(variant, locks)
    try:
        binary = fetch_program(need, emit, sources=cli_binary.SOURCE, lock=locks[0], authorities=authorities)
        share_pin(variant, locks)
        return plugins.install_plugin_binary(get_pulumi_home(), sdk, binary)
    except MachinesError as error:
        if is_tls_or_proxy_error(error):
            raise
        raise MachinesError(
            "engine/plugin-not-had",
            f"cannot download {need.name} {need.version}: {error.summary}",
            detail=error.detail,
            hint=f"fill in `export {MIRROR}=URL`",
        ) from None

"""Installs the Pulumi engine, with the same store, mirrors and checksums as other artifacts (`sloth.artifacts`)."""

from __future__ import annotations

import os
import secrets
import shutil
from collections.abc import Sequence
from pathlib import Path

from sloth.artifacts.ensure import ensure
from sloth.artifacts.layout import Variant
from sloth.artifacts.lock import share
from sloth.contracts.cloud import Sdk
from sloth.contracts.provider import Emit
from sloth.errors import MachinesError
from sloth.files.folders import private
from sloth.files.paths import cache_dir, data_dir
from sloth.model.architecture import this_machine
from sloth.model.artifact import Need
from sloth.model.event import Event
from sloth.pulumi import plugins, tool

MIRROR = "SLOTH_ENGINE_MIRROR"  # a URL or folder in the layout of `sloth mirror`, for machines without a way out

LOCK = "sloth.lock"  # in the data directory: what this machine pins, whichever spec is at hand


def quiet(event: Event) -> None:
    """Ignore events."""


def engine_home() -> Path:
    """PULUMI_HOME of all clusters: plugins are large and can be shared."""
    return cache_dir() / "engine" / "home"


def install_tool(emit: Emit = quiet) -> Path:
    """Install the pinned command line from a mirror, its release, or its Go module. Raises MachinesError."""
    target = tool.pinned(cache_dir())
    if target.is_file():
        return target
    binary = _had(tool.need(), emit)
    private(target.parent)
    aside = target.with_name(f".{target.name}.{secrets.token_hex(4)}")
    try:
        shutil.copyfile(binary, aside)
        aside.chmod(0o755)
        aside.replace(target)
    finally:
        aside.unlink(missing_ok=True)
    return target


def install_plugin(sdk: Sdk, emit: Emit = quiet, *, locks: Sequence[Path] = ()) -> Path:
    """Install the plugin that the SDK requires as pinned in these locks (default: this machine's), then pin it in all of them.

    Raises MachinesError, ConfigError, StateError.
    """
    need = plugins.need(sdk)
    locks = locks or (data_dir() / LOCK,)
    variant = Variant(need=need, origin="upstream", arch=this_machine()[1])
    private(locks[0].parent)
    share(variant, locks)
    try:
        binary = _had(need, emit, locks[0])
        share(variant, locks)
        return plugins.place(engine_home(), sdk, binary)
    except MachinesError as error:
        raise MachinesError(
            "engine/plugin-not-had",
            f"cannot download {need.name} {need.version}: {error.summary}",
            detail=error.detail,
            hint=f"fill in `export {MIRROR}=URL`",
        ) from None


def _had(need: Need, emit: Emit, lock: Path | None = None) -> Path:
    """The verified file in the store. Without a Go module here, it comes from its release or a mirror."""
    mirror = os.environ.get(MIRROR, "")
    artifacts = ensure(
        [need],
        source="auto" if need.source or mirror else "upstream",
        mirror=mirror,
        cache=cache_dir(),
        source_dirs=tool.SOURCE,
        emit=emit,
        directory=cache_dir() / "engine" / "mirror",
        lock_path=lock,
        arch=this_machine()[1],
    )
    return cache_dir() / "engine" / "mirror" / artifacts[0].file

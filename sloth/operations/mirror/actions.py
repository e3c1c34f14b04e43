"""The work of `sloth mirror`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from sloth.artifacts.local_program import fetch_program
from sloth.artifacts.lock import read_lock
from sloth.catalogue.choice import chosen, uses_helm
from sloth.config.load import Loaded
from sloth.contracts.provider import Emit
from sloth.engine.bus import Bus
from sloth.errors import MachinesError, UsageError
from sloth.manifests.helm import helm_need
from sloth.model.architecture import AMD64, ARCHITECTURES
from sloth.model.event import Event
from sloth.model.options import Options, Outcome
from sloth.operations.mirror.serve import serve
from sloth.runtime.architectures import expected_architectures
from sloth.runtime.artifacts import fetch, lock_path, mirror_dir, resolve_version, version_of, with_addons
from sloth.runtime.spec import DEFAULT_SPEC, load, mirror_spec


def make_mirror(
    options: Options,
    *,
    from_source: bool,
    directory: Path | None,
    version: str = "",
    architectures: Sequence[str] = (),
    update: Sequence[str] = (),
) -> Outcome:
    """Create the mirror. Without a spec, it is for the output of `sloth init` and nothing is pinned. Raises SlothError."""
    loaded = load(options) if options.files or DEFAULT_SPEC.is_file() else mirror_spec()
    loaded = with_addons(loaded, None)
    wanted = resolve_version(loaded.spec, version) if version else ""
    kinds = _architectures(loaded, architectures)
    where = directory or mirror_dir()
    with Bus(options.user.make_listeners()) as bus:
        artifacts = fetch(
            loaded,
            bus.emit,
            version=wanted,
            from_source=from_source,
            directory=directory,
            beside=[version_of(loaded.spec)],
            older=True,
            architectures=kinds,
            update=update,
        )
        _add_helm(loaded, where, bus.emit)
    size = sum(artifact.size for artifact in artifacts)
    data = {
        "directory": str(where),
        "bytes": size,
        "artifacts": [
            {"name": a.name, "version": a.version, "sha256": a.sha256, "origin": a.origin, "architecture": a.architecture}
            for a in artifacts
        ],
    }
    return Outcome("Mirror", data=data, text=f"{where}: {len(artifacts)} artifacts, {size / 1000000.0:.0f} MB, all verified")


def _add_helm(loaded: Loaded, directory: Path, emit: Emit) -> None:
    """For this machine, if an addon may be a chart. The mirror is of use without it: Helm can be in PATH."""
    addons = chosen(loaded.spec, version_of(loaded.spec))
    if uses_helm(addons) or any(each.spec.external for each in addons):
        try:
            fetch_program(helm_need(), emit, mirror=loaded.spec.artifacts.mirror, directory=directory)
        except MachinesError as error:
            emit(Event(kind="warning", title=f"the mirror lacks Helm, so charts need it in PATH: {error.summary}"))


def _architectures(loaded: Loaded, asked: Sequence[str]) -> list[str]:
    if unknown := [each for each in asked if each not in ARCHITECTURES]:
        raise UsageError(
            "usage/unknown-architecture",
            f"unknown architecture: {', '.join(unknown)}",
            detail=f"known: {', '.join(ARCHITECTURES)}",
            hint="sloth mirror create --arch amd64 --arch arm64",
        )
    return list(
        dict.fromkeys(asked or [*read_lock(lock_path(loaded)).architectures(), *expected_architectures(loaded.spec)] or [AMD64])
    )


def serve_mirror(options: Options, *, bind: str, port: int, directory: Path | None) -> Outcome:
    """Serve until Ctrl-C. Raises SlothError."""
    server = serve(directory or mirror_dir(), bind, port)
    try:
        options.user.notify(f"serving {directory or mirror_dir()} at {server.url}; press Ctrl-C to stop")
        server.wait()
    except KeyboardInterrupt:
        server.close()
    return Outcome("MirrorServed", data={"url": server.url})

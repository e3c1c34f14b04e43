"""`sloth mirror`: create and serve a mirror of all artifacts."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from sloth.errors import UsageError
from sloth.model.architecture import AMD64, ARCHITECTURES
from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb

if TYPE_CHECKING:
    from sloth.config.load import Loaded

FromSource = Annotated[bool, typer.Option("--from-source", help="Build from Go modules instead of downloading.")]
Directory = Annotated[
    Path | None,
    typer.Option("--directory", help="The mirror's folder. Default: in the user's cache directory.", show_default=False),
]
Version = Annotated[
    str,
    typer.Option("--version", help="Kubernetes version, minor or exact. Default: the spec's.", show_default=False),
]
Arch = Annotated[
    list[str] | None,
    typer.Option("--arch", help="amd64 or arm64; can be repeated. Default: those of spec and sloth.lock.", show_default=False),
]
Update = Annotated[
    list[str] | None,
    typer.Option("--update", metavar="NAME", help="Replace this artifact's pin, or `all`; can be repeated.", show_default=False),
]


def register(group: typer.Typer) -> None:
    """Add the verbs of the group."""

    @verb(group, "create")
    def create(
        options: Options,
        *,
        from_source: FromSource = False,
        directory: Directory = None,
        version: Version = "",
        arch: Arch = None,
        update: Update = None,
    ) -> Outcome:
        """Download or build the artifacts for the spec's nodes, verify them, and pin them in sloth.lock."""
        return make_mirror(
            options, from_source=from_source, directory=directory, version=version, architectures=arch or (), update=update or ()
        )

    @verb(group, "serve")
    def serve(
        options: Options,
        bind: Annotated[str, typer.Option("--bind", help="Address to listen on; must be a single one.")] = "127.0.0.1",
        port: Annotated[int, typer.Option("--port", min=0, max=65535, help="Port; 0 picks a free one.")] = 8099,
        directory: Directory = None,
    ) -> Outcome:
        """Serve the mirror to nodes over HTTP, read-only, until Ctrl-C. Nodes verify digests."""
        return serve_mirror(options, bind=bind, port=port, directory=directory)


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
    from sloth.engine.bus import Bus
    from sloth.runtime.artifacts import fetch, mirror_dir, resolve_version, version_of, with_addons
    from sloth.runtime.spec import DEFAULT_SPEC, load, mirror_spec

    loaded = load(options) if options.files or DEFAULT_SPEC.is_file() else mirror_spec()
    loaded = with_addons(loaded, None)
    wanted = resolve_version(loaded.spec, version) if version else ""
    kinds = _architectures(loaded, architectures)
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
    where = directory or mirror_dir()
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


def _architectures(loaded: Loaded, asked: Sequence[str]) -> list[str]:
    from sloth.artifacts.lock import read_lock
    from sloth.runtime.architectures import expected_architectures
    from sloth.runtime.artifacts import lock_path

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
    from sloth.operations.mirror.serve import serve
    from sloth.runtime.artifacts import mirror_dir

    server = serve(directory or mirror_dir(), bind, port)
    options.user.notify(f"serving {directory or mirror_dir()} at {server.url}; press Ctrl-C to stop")
    try:
        server.wait()
    except KeyboardInterrupt:
        server.close()
    return Outcome("MirrorServed", data={"url": server.url})

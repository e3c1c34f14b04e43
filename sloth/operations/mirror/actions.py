"""Implements `sloth mirror create` and `sloth mirror serve`."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from sloth.addon_manager.select_and_order_addons import chosen, uses_helm
from sloth.artifacts.install_local_programs import fetch_program
from sloth.artifacts.lock_file import read_lock
from sloth.artifacts.write_oci_archive import open_replacement
from sloth.config.load import Loaded
from sloth.contracts.provider import Emit
from sloth.engine.event_bus import EventBus
from sloth.errors import MachinesError, UsageError
from sloth.manifests.run_helm import describe_helm_artifact
from sloth.model.architecture import AMD64, ARCHITECTURES
from sloth.model.common_command_options import Options, Outcome
from sloth.model.kubernetes_version_rules import matches_requested_version, parse_version_numbers
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.operations.mirror.list_etcd_versions_for_upgrade import list_extra_etcd_versions
from sloth.operations.mirror.serve import serve
from sloth.runtime.choose_component_versions import choose_components
from sloth.runtime.detect_cpu_architectures import expected_architectures
from sloth.runtime.fetch_node_artifacts import fetch_artifacts, mirror_dir, with_default_addons
from sloth.runtime.find_newest_kubernetes_patch import choose_version, find_newest_version
from sloth.runtime.find_spec_files import find_spec_files
from sloth.runtime.find_version_lock_file import lock_path
from sloth.runtime.kubernetes_version import choose_cluster_version, untested_warnings
from sloth.runtime.load_spec_and_state import load, make_default_spec, peek_record
from sloth.versions.load_release_data import FILE, find_data_file, version_data
from sloth.versions.parse_versions_toml import parse_data


def create_mirror(
    options: Options,
    *,
    from_source: bool,
    directory: Path | None,
    version: str = "",
    architectures: Sequence[str] = (),
    update: Sequence[str] = (),
) -> Outcome:
    """Create the mirror. Raises SlothError.

    Without a spec, the mirror is built for the default spec of `sloth init`, and no version is pinned.
    """
    given = bool(find_spec_files(options))
    loaded = with_default_addons(load(options) if given else make_default_spec(), None)
    record = peek_record(options, loaded.spec.name) if given else None
    if from_source:
        loaded = replace(loaded, spec=replace(loaded.spec, artifacts=replace(loaded.spec.artifacts, source="build")))
    kinds = _choose_architectures(loaded, architectures)
    where = directory or mirror_dir()
    with EventBus(options.user.make_listeners()) as bus:
        own = _resolve_spec_version(loaded, record, update, bus.emit)
        wanted = find_newest_version(loaded, version, bus.emit) if version else own
        for text in untested_warnings(loaded.spec, wanted):
            bus.emit(Event(kind="warning", title=text))
        get = partial(
            fetch_artifacts,
            loaded,
            bus.emit,
            version=wanted,
            from_source=from_source,
            directory=directory,
            older=True,
            architectures=kinds,
            record=record,
        )
        running = record.kubernetes_version if record and record.founded else own
        is_upgrade = parse_version_numbers(running) < parse_version_numbers(wanted)
        beside = [running, own] if is_upgrade else [own]
        artifacts = get(beside=beside, update=update)
        for etcd in list_extra_etcd_versions(loaded, record, running, artifacts) if is_upgrade else ():
            further = get(beside=beside, components=choose_components(loaded, wanted, record, etcd=etcd))
            artifacts = tuple(dict.fromkeys([*artifacts, *further]))
        _add_helm(loaded, where, bus.emit)
    _add_version_data(where)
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


def _resolve_spec_version(loaded: Loaded, record: Record | None, update: Sequence[str], emit: Emit) -> str:
    """Return the spec's exact Kubernetes version. `--update` renews the pin, unless a cluster runs that version."""
    kubernetes = loaded.spec.kubernetes
    if record and matches_requested_version(kubernetes.version, record.kubernetes_version):  # else the spec asks for an upgrade
        return record.kubernetes_version
    if {"all", kubernetes.distribution} & set(update):
        return find_newest_version(loaded, kubernetes.version, emit)
    return choose_version(loaded, None, emit)


def _add_version_data(directory: Path) -> None:
    """Copy the version data into the mirror, unless the mirror already has a newer file."""
    target = directory / FILE
    with suppress(OSError, ValueError):
        if parse_data(target.read_bytes()).updated > version_data().updated:
            return
    with open_replacement(target) as stream:
        stream.write(find_data_file().read_bytes())


def _add_helm(loaded: Loaded, directory: Path, emit: Emit) -> None:
    """Add Helm for this machine to the mirror, if an addon may be a chart. A failure only warns, since Helm can be in PATH."""
    addons = chosen(loaded.spec, choose_cluster_version(loaded.spec))
    if uses_helm(addons) or any(each.spec.external and not each.spec.use for each in addons):
        try:
            authorities = loaded.spec.network.authorities_pem()
            fetch_program(
                describe_helm_artifact(), emit, mirror=loaded.spec.artifacts.mirror, directory=directory, authorities=authorities
            )
        except MachinesError as error:
            emit(Event(kind="warning", title=f"the mirror lacks Helm, so charts need it in PATH: {error.summary}"))


def _choose_architectures(loaded: Loaded, asked: Sequence[str]) -> list[str]:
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

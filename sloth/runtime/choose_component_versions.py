"""Chooses the component versions for a Kubernetes version: the cluster's, the pinned or the current versions."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from sloth import registry
from sloth.artifacts.artifact_list_json_format import Entry
from sloth.artifacts.blob_store import Store
from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.artifacts.lock_file import read_lock
from sloth.contracts.component_versions_protocol import PinsComponents
from sloth.contracts.provider import Emit
from sloth.errors import MachinesError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.architecture import get_local_platform
from sloth.model.kubernetes_version_rules import RUNTIMES, Components, format_minor_version, parse_version_numbers
from sloth.model.node_binary_and_image_types import Need
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.model.timeout_factor import stretched
from sloth.node_setup.cni_plugin_artifacts import choose_cni_component, with_cni_version
from sloth.runtime.find_version_lock_file import lock_path, peek_lock
from sloth.runtime.kubernetes_version import get_spec_runtime_versions, is_untested, list_distribution_versions
from sloth.runtime.read_mirror_versions import read_mirror_index, uses_mirror
from sloth.versions.load_release_data import version_data

if TYPE_CHECKING:
    from sloth.config.load import Loaded

_TIMEOUT = 60.0  # seconds


class _CannotRunHere(Exception):
    """A program for nodes does not run on this machine."""


def choose_components(
    loaded: Loaded, version: str, record: Record | None, emit: Emit | None = None, *, etcd: str = "", renew: bool = False
) -> Components:
    """Return the component versions for a Kubernetes version.

    If the distribution pins no components, the result has at most the CNI plugins. Raises SlothError.

    With `emit`, the program of an untested version is downloaded and asked. `etcd` overrides that component. `renew` ignores
    sloth.lock, but never the record.
    """
    spec = loaded.spec
    plugin = registry.distribution(spec.kubernetes.distribution)
    found = _get_recorded_components(version, record)
    running = _get_recorded_components(record.kubernetes_version, record) if record and record.founded else {}
    if not isinstance(plugin, PinsComponents):
        is_listed = spec.kubernetes.distribution in version_data().releases
        return choose_cni_component(found, running) if is_listed else {}
    if not found and not renew:
        lock = peek_lock(loaded.files[0])
        found = lock.components(version) or _detect_legacy_components(spec, plugin, version, lock.entries)
    if not found and emit and is_untested(spec, version):
        found = _query_release_components(loaded, plugin, version, emit)
    if not found:
        found = _detect_legacy_components(spec, plugin, version, read_mirror_index(spec))
    default = plugin.default_components(version)
    components = {**_with_newest_runtimes({**default, **found}, default, running), **get_spec_runtime_versions(spec)}
    return plugin.with_etcd(components, etcd) if etcd else components


def choose_restore_components(loaded: Loaded, version: str, record: Record, etcd: str, emit: Emit) -> Components:
    """Return the components for new machines, preferring those with the backup's `etcd`. Raises SlothError."""
    current = choose_components(loaded, version, None, emit)
    if not current:
        return {}
    recorded = record.components.get(version, current)
    for components in (recorded, current, _get_legacy_components(loaded.spec, version)):
        needs = [
            need for need in list_distribution_needs(loaded.spec, version, {**current, **components}) if need.name == "etcdutl"
        ]
        if any(
            parse_version_numbers(etcd) in (parse_version_numbers(need.version), parse_version_numbers(need.source_version))
            for need in needs
        ):
            return _with_newest_runtimes({**current, **components}, recorded)
    return recorded


def list_distribution_needs(spec: ClusterSpec, version: str, components: Components) -> Sequence[Need]:
    plugin = registry.distribution(spec.kubernetes.distribution)
    if components and isinstance(plugin, PinsComponents):
        return with_cni_version(plugin.needs_with(version, components), components)
    needs = plugin.needs(version)
    return with_cni_version(needs, components) if components else needs


def pin_components(loaded: Loaded, version: str, components: Components) -> None:
    """Write the components to sloth.lock. A lock file from an earlier sloth stays unchanged. Raises StateError."""
    earlier = _get_legacy_components(loaded.spec, version)
    implied = bool(earlier) and earlier.items() <= components.items()
    read_lock(lock_path(loaded)).pin_components(version, {} if implied else components)


def _with_newest_runtimes(components: Components, *others: Components) -> Components:
    """Upgrade the runtimes and CNI plugins to the newest versions in `components` and `others`.

    The result is saved, so that older data never lowers the versions.
    """
    raised = {**components, **choose_cni_component(components, *others)}
    for name in raised.keys() & RUNTIMES:
        raised[name] = max((row.get(name, "") for row in (components, *others)), key=parse_version_numbers)
    return raised


def _get_recorded_components(version: str, record: Record | None) -> Components:
    if not record or version not in (record.kubernetes_version, record.upgrade.get("to")):
        return {}
    return record.components.get(version, {})


def _get_legacy_components(spec: ClusterSpec, version: str) -> Components:
    return version_data().unrecorded.get(spec.kubernetes.distribution, {}).get(format_minor_version(version), {})


def _detect_legacy_components(spec: ClusterSpec, plugin: PinsComponents, version: str, entries: Sequence[Entry]) -> Components:
    """Return the components of an earlier sloth release if the lock file or mirror has only those, and otherwise nothing."""
    earlier = _get_legacy_components(spec, version)
    if not earlier or version not in list_distribution_versions(entries, spec.kubernetes.distribution):
        return {}
    listed = {(entry.name, entry.version) for entry in entries}

    def has_images(components: Components) -> bool:
        images = [need for need in plugin.needs_with(version, components) if need.kind == "image"]
        return all(listed & {(need.name, need.version), (need.name, need.source_version)} for need in images)

    return earlier if has_images(earlier) and not has_images(plugin.default_components(version)) else {}


def _query_release_components(loaded: Loaded, plugin: PinsComponents, version: str, emit: Emit) -> Components:
    program = f"{loaded.spec.kubernetes.distribution} {version}"
    try:
        return plugin.named_components(version, partial(_download_and_run, loaded, emit))
    except _CannotRunHere as error:
        text = f"{program} cannot name its components here ({error}): using those of the newest known release"
        emit(Event(kind="warning", title=text))
        return {}
    except (ValueError, subprocess.TimeoutExpired) as error:
        raise MachinesError(
            "artifacts/components-unknown",
            f"{program} did not name its components",
            detail=str(error),
            hint="set SLOTH_VERSIONS to a versions.toml that lists this release",
        ) from None


def _download_and_run(loaded: Loaded, emit: Emit, need: Need, arguments: Sequence[str]) -> str:
    """Download and verify a program, run it on this machine, and return its output."""
    spec = loaded.spec
    system, arch = get_local_platform()
    if system != need.system:
        raise _CannotRunHere(f"it runs only on {need.system}")
    if spec.artifacts.source == "build":
        raise _CannotRunHere("spec.artifacts.source is build")
    store = Store(cache_dir())
    # A mirror of its own: the local one must not list a version of which it has a single file.
    with store.scratch() as folder:
        try:
            (artifact,) = ensure_artifacts(
                [need],
                source="mirror" if uses_mirror(spec) else "upstream",
                mirror=spec.artifacts.mirror,
                cache=cache_dir(),
                directory=folder,
                source_dirs=folder,
                emit=emit,
                arch=arch,
                authorities=spec.network.authorities_pem(),
            )
        except MachinesError as error:
            if error.code == "artifacts/not-in-mirror":  # it may be for nodes of another architecture
                raise _CannotRunHere(f"the mirror lacks it for {arch}") from None
            raise
        read_lock(lock_path(loaded)).check(artifact)
        program = folder / "program"
        shutil.copyfile(folder / artifact.file, program)
        program.chmod(0o700)
        try:
            done = subprocess.run(
                [program, *arguments],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                env={},  # the user's has credentials
                timeout=stretched(_TIMEOUT),
                check=False,
            )
        except OSError as error:
            raise _CannotRunHere(error.strerror) from None
    if done.returncode:
        raise ValueError(f"exit code {done.returncode}: {done.stderr.decode(errors='replace')[-500:].strip()}")
    return done.stdout.decode(errors="replace")

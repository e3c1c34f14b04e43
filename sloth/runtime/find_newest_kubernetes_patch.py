"""Finds the newest patch of a Kubernetes minor at the source of the cluster's artifacts."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sloth import registry
from sloth.artifacts.find_newest_patch_release import fetch_newest_release, is_version_check_enabled
from sloth.artifacts.local_mirror_directory import Mirror
from sloth.contracts.distribution import Distribution
from sloth.contracts.provider import Emit
from sloth.errors import ConfigError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.kubernetes_version_rules import (
    is_minor_version,
    matches_requested_version,
    minor,
    parse_version,
    sort_newest_first,
)
from sloth.model.progress_event_types import Activity, Event
from sloth.model.saved_cluster_state import Record
from sloth.runtime.find_version_lock_file import peek_lock
from sloth.runtime.kubernetes_version import (
    is_untested,
    list_distribution_versions,
    pinned_version,
    recorded_version,
    resolve_version,
)
from sloth.runtime.read_mirror_versions import adopt_mirror_data, read_mirror_index, uses_mirror
from sloth.versions.load_release_data import version_data

if TYPE_CHECKING:
    from sloth.config.load import Loaded


def choose_version(loaded: Loaded, record: Record | None, emit: Emit) -> str:
    """Return the version of the record, else that of sloth.lock, else the newest one. Raises ConfigError."""
    kept = recorded_version(loaded.spec, record) or pinned_version(loaded)
    return kept or find_newest_version(loaded, loaded.spec.kubernetes.version, emit)


def find_newest_version(loaded: Loaded, asked: str, emit: Emit) -> str:
    """Resolve `asked`, a minor or an exact version, to the newest available version, ignoring any pin. Raises ConfigError."""
    spec = loaded.spec
    adopt_mirror_data(spec, emit)
    known = resolve_version(spec, asked)
    if not is_minor_version(asked) or registry.managed(spec.kubernetes.distribution):
        return known
    found = _find_newest_patch(loaded, asked.removeprefix("v"), emit)
    if not found and is_untested(spec, asked):
        raise ConfigError(
            "config/unknown-version",
            f"no release of {spec.kubernetes.distribution} {asked} was found",
            detail="this sloth lists none, and neither upstream nor a mirror has named one",
            where="spec.kubernetes.version",
            hint=f"set spec.kubernetes.version to an exact version, such as {known.removeprefix('v')}",
        )
    return found or known


def choose_restore_version(loaded: Loaded, record: Record, backup: str, emit: Emit) -> str:
    """Return the Kubernetes version with which to restore a backup whose version is `backup`. Raises ConfigError.

    A running cluster keeps its version, unless its state was exported before an upgrade. New machines get the backup's version.
    """
    if record.founded and minor(backup) <= minor(record.kubernetes_version):
        return record.kubernetes_version
    kubernetes = loaded.spec.kubernetes
    distribution = registry.distribution(kubernetes.distribution)
    installable = backup in (*distribution.versions(), distribution.release(backup))
    if installable and (loaded.omits_version or matches_requested_version(kubernetes.version, backup)):
        return backup
    return choose_version(loaded, None if record.founded else record, emit)


def available_versions(loaded: Loaded, record: Record, *asked: str) -> list[str]:
    """Return the targets for an upgrade, newest first. An untested minor is among them only if it is `asked` for."""
    spec = loaded.spec
    distribution = registry.distribution(spec.kubernetes.distribution)
    adopt_mirror_data(spec, lambda event: None)
    major, running = minor(record.kubernetes_version)
    minors = [f"{major}.{running}"]
    following = f"{major}.{running + 1}"
    if not is_untested(spec, following) or following in (text.removeprefix("v") for text in asked):
        minors.append(following)
    versions = list(distribution.versions())
    for name in minors:
        if newest := _find_newest_patch(loaded, name, lambda event: None):
            # A mirror or a build may lack the newest listed patch.
            later = [
                version
                for version in versions
                if matches_requested_version(name, version) and parse_version(version) > parse_version(newest)
            ]
            versions = [newest, *(version for version in versions if version not in later)]
    exact = [resolve_version(spec, text) for text in asked if distribution.release(text)]
    return sort_newest_first([*versions, *exact])


def explain_unknown_patches(loaded: Loaded, minor_name: str) -> str:
    """Return why sloth cannot detect new patches of `minor_name`. Return "" if it can, or if the user forbids the lookup."""
    spec = loaded.spec
    distribution = registry.distribution(spec.kubernetes.distribution)
    if uses_mirror(spec):
        return "" if read_mirror_index(spec) else "spec.artifacts.mirror cannot be read from here"
    url = version_data().newest.get(distribution.name, "").format(minor=minor_name)
    if not url or not is_version_check_enabled():
        return ""
    if builds_artifacts(loaded):
        return "only a newer sloth can build a newer patch"
    answer = distribution.release(fetch_newest_release(url, minor_name, spec.network.authorities_pem()))
    return "" if matches_requested_version(minor_name, answer) else f"{url} did not name a release"


def _find_newest_patch(loaded: Loaded, minor_name: str, emit: Emit) -> str:
    """Return the newest available patch of `minor_name`, or "" if nothing is known beyond the version data."""
    spec = loaded.spec
    distribution = registry.distribution(spec.kubernetes.distribution)
    if uses_mirror(spec):
        return _newest_in_minor(minor_name, list_distribution_versions(read_mirror_index(spec), distribution.name))
    if builds_artifacts(loaded):
        return _newest_in_minor(minor_name, _list_buildable_versions(distribution))
    url = version_data().newest.get(distribution.name, "").format(minor=minor_name)
    if not url or not is_version_check_enabled():
        return ""
    answer = distribution.release(fetch_newest_release(url, minor_name, spec.network.authorities_pem()))
    if matches_requested_version(minor_name, answer):
        newest = _newest_in_minor(minor_name, [answer, *distribution.versions()])  # a channel can lag behind the releases
        emit(Event(kind="note", title=Activity(f"the newest patch of {minor_name} is {newest}")))
        return newest
    cached = list_distribution_versions(Mirror(cache_dir() / "mirror").entries(), distribution.name)
    buildable = _list_buildable_versions(distribution) if spec.artifacts.source == "auto" else []
    fallback = _newest_in_minor(minor_name, [*cached, *(buildable or distribution.versions())])
    if fallback:
        emit(Event(kind="note", title=f"cannot get the newest patch of {minor_name} from {url}: using {fallback}"))
    return fallback


def _newest_in_minor(minor_name: str, versions: list[str]) -> str:
    return next((version for version in sort_newest_first(versions) if matches_requested_version(minor_name, version)), "")


def builds_artifacts(loaded: Loaded) -> bool:
    """Return whether artifacts are built from source, because the spec says so or because those in sloth.lock were built."""
    spec = loaded.spec
    if spec.artifacts.source != "auto":
        return spec.artifacts.source == "build"
    pins = peek_lock(loaded.files[0]).entries
    return any(pin.name == spec.kubernetes.distribution and pin.origin == "source" for pin in pins)


def _list_buildable_versions(distribution: Distribution) -> list[str]:
    known = distribution.versions()
    return [version for version in known if all(need.source or need.optional for need in distribution.needs(version))]

"""Determines a cluster's Kubernetes version, also for a spec that names none. Makes no network requests."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from sloth import registry
from sloth.errors import ConfigError
from sloth.model.kubernetes_version_rules import (
    RUNTIMES,
    format_minor_version,
    is_minor_version,
    matches_requested_version,
    parse_version_numbers,
    sort_newest_first,
)
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.find_version_lock_file import peek_lock
from sloth.versions.load_release_data import version_data

if TYPE_CHECKING:
    from sloth.artifacts.artifact_list_json_format import Entry
    from sloth.config.load import Loaded


def recorded_version(spec: ClusterSpec, record: Record | None) -> str:
    """Return the version in the record, or "" for a new cluster. Until the cluster has a member, the spec can override it."""
    kept = record.kubernetes_version if record else ""
    return kept if record and kept and (record.founded or matches_requested_version(spec.kubernetes.version, kept)) else ""


def choose_cluster_version(spec: ClusterSpec, record: Record | None = None, chosen: str = "") -> str:
    """Return the cluster's version. A new cluster gets `chosen`, or else the newest known version. Raises ConfigError."""
    return recorded_version(spec, record) or chosen or resolve_version(spec, spec.kubernetes.version)


def resolve_version(spec: ClusterSpec, asked: str) -> str:
    """Resolve a minor or exact version to the newest known match. An unlisted newer minor gives `.0`. Raises ConfigError."""
    distribution = registry.distribution(spec.kubernetes.distribution)
    known = distribution.versions()
    first = distribution.release(f"{asked}.0") if is_minor_version(asked) else ""
    matching = [version for version in (*known, distribution.release(asked), first) if matches_requested_version(asked, version)]
    if not matching:
        raise ConfigError(
            "config/unknown-version",
            f"unknown version: {spec.kubernetes.distribution} {asked}",
            detail=f"known: {', '.join(known)}",
            hint=f"set spec.kubernetes.version to {format_minor_version(known[0])}",
        )
    return matching[0]


def list_distribution_versions(entries: Iterable[Entry], distribution: str) -> list[str]:
    """Return the versions of the distribution's own program in a lock or a mirror's index, newest first."""
    plugin = registry.distribution(distribution)
    versions = {entry.version for entry in entries if entry.name == distribution and entry.version}
    return sort_newest_first(version for version in versions if version in (*plugin.versions(), plugin.release(version)))


def find_current_minor(record: Record | None, spec_file: Path | str, distribution: str) -> str:
    """Return the minor for a spec that names none: the cluster's, else that of sloth.lock; "" for the default."""
    if record and record.kubernetes_version:
        return format_minor_version(record.kubernetes_version)
    pinned = list_distribution_versions(peek_lock(spec_file).entries, distribution)
    return format_minor_version(pinned[-1]) if pinned else ""  # a newer one is there for an upgrade


def with_current_minor(loaded: Loaded, record: Record | None) -> Loaded:
    """If the spec names no version, replace the default with the minor of the cluster or of sloth.lock."""
    if not loaded.omits_version:
        return loaded
    minor = find_current_minor(record, loaded.files[0], loaded.spec.kubernetes.distribution)
    return loaded.with_version(minor) if minor else loaded


def pinned_version(loaded: Loaded) -> str:
    """Return the oldest version in sloth.lock that the spec allows, or "". Later versions are there for upgrades."""
    kubernetes = loaded.spec.kubernetes
    pinned = list_distribution_versions(peek_lock(loaded.files[0]).entries, kubernetes.distribution)
    return next((version for version in reversed(pinned) if matches_requested_version(kubernetes.version, version)), "")


def is_untested(spec: ClusterSpec, version: str) -> bool:
    """Whether a minor or exact version is of a newer minor than any that the distribution lists."""
    newest = registry.distribution(spec.kubernetes.distribution).versions()[0]
    return parse_version_numbers(version)[:2] > parse_version_numbers(newest)[:2]


def get_spec_runtime_versions(spec: ClusterSpec) -> dict[str, str]:
    """Return the versions of containerd and runc that the spec names."""
    options = spec.kubernetes.options
    return {name: f"v{options[name].removeprefix('v')}" for name in RUNTIMES if name in options}


def untested_warnings(spec: ClusterSpec, version: str) -> list[str]:
    """Return the warnings about an untested version, and about patches of runtimes that only the spec names."""
    name = spec.kubernetes.distribution
    listed = {(each, row.get(each)) for row in version_data().releases.get(name, {}).values() for each in RUNTIMES}
    written = get_spec_runtime_versions(spec).items()
    patches = [f"{' '.join(each)} is untested: this sloth does not list that patch" for each in written if each not in listed]
    if not is_untested(spec, version):
        return patches
    newest = format_minor_version(registry.distribution(name).versions()[0])
    shown = "{}.{}".format(*parse_version_numbers(version))
    return [f"{name} {shown} is untested: this sloth knows Kubernetes up to {newest}", *patches]

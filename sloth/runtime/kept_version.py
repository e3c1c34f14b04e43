"""Determines a cluster's Kubernetes version, also for a spec that names none. Makes no network requests."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from sloth import registry
from sloth.errors import ConfigError
from sloth.model.record import Record
from sloth.model.spec import ClusterSpec
from sloth.model.versions import RUNTIMES, allows, is_minor, minor_text, newest_first, numbers
from sloth.runtime.lock_file import peek_lock
from sloth.versions.data import version_data

if TYPE_CHECKING:
    from sloth.artifacts.entries import Entry
    from sloth.config.load import Loaded


def recorded_version(spec: ClusterSpec, record: Record | None) -> str:
    """Return the version in the record, or "" for a new cluster. Until the cluster has a member, the spec can override it."""
    kept = record.kubernetes_version if record else ""
    return kept if record and kept and (record.founded or allows(spec.kubernetes.version, kept)) else ""


def version_of(spec: ClusterSpec, record: Record | None = None, chosen: str = "") -> str:
    """Return the cluster's version. A new cluster gets `chosen`, or else the newest known version. Raises ConfigError."""
    return recorded_version(spec, record) or chosen or resolve_version(spec, spec.kubernetes.version)


def resolve_version(spec: ClusterSpec, asked: str) -> str:
    """Resolve a minor or exact version to the newest known match. An unlisted newer minor gives `.0`. Raises ConfigError."""
    distribution = registry.distribution(spec.kubernetes.distribution)
    known = distribution.versions()
    first = distribution.release(f"{asked}.0") if is_minor(asked) else ""
    matching = [version for version in (*known, distribution.release(asked), first) if allows(asked, version)]
    if not matching:
        raise ConfigError(
            "config/unknown-version",
            f"unknown version: {spec.kubernetes.distribution} {asked}",
            detail=f"known: {', '.join(known)}",
            hint=f"set spec.kubernetes.version to {minor_text(known[0])}",
        )
    return matching[0]


def listed_versions(entries: Iterable[Entry], distribution: str) -> list[str]:
    """Return the versions of the distribution's own program in a lock or a mirror's index, newest first."""
    plugin = registry.distribution(distribution)
    versions = {entry.version for entry in entries if entry.name == distribution and entry.version}
    return newest_first(version for version in versions if version in (*plugin.versions(), plugin.release(version)))


def kept_minor(record: Record | None, spec_file: Path | str, distribution: str) -> str:
    """Return the minor for a spec that names none: the cluster's, else that of sloth.lock; "" for the default."""
    if record and record.kubernetes_version:
        return minor_text(record.kubernetes_version)
    pinned = listed_versions(peek_lock(spec_file).entries, distribution)
    return minor_text(pinned[-1]) if pinned else ""  # a newer one is there for an upgrade


def with_kept_minor(loaded: Loaded, record: Record | None) -> Loaded:
    """If the spec names no version, replace the default with the minor of the cluster or of sloth.lock."""
    if not loaded.omits_version:
        return loaded
    minor = kept_minor(record, loaded.files[0], loaded.spec.kubernetes.distribution)
    return loaded.with_version(minor) if minor else loaded


def pinned_version(loaded: Loaded) -> str:
    """Return the oldest version in sloth.lock that the spec allows, or "". Later versions are there for upgrades."""
    kubernetes = loaded.spec.kubernetes
    pinned = listed_versions(peek_lock(loaded.files[0]).entries, kubernetes.distribution)
    return next((version for version in reversed(pinned) if allows(kubernetes.version, version)), "")


def is_untested(spec: ClusterSpec, version: str) -> bool:
    """Whether a minor or exact version is of a newer minor than any that the distribution lists."""
    newest = registry.distribution(spec.kubernetes.distribution).versions()[0]
    return numbers(version)[:2] > numbers(newest)[:2]


def written_runtimes(spec: ClusterSpec) -> dict[str, str]:
    """Return the versions of containerd and runc that the spec names."""
    options = spec.kubernetes.options
    return {name: f"v{options[name].removeprefix('v')}" for name in RUNTIMES if name in options}


def untested_warnings(spec: ClusterSpec, version: str) -> list[str]:
    """Return the warnings about an untested version, and about patches of runtimes that only the spec names."""
    name = spec.kubernetes.distribution
    listed = {(each, row.get(each)) for row in version_data().releases.get(name, {}).values() for each in RUNTIMES}
    written = written_runtimes(spec).items()
    patches = [f"{' '.join(each)} is untested: this sloth does not list that patch" for each in written if each not in listed]
    if not is_untested(spec, version):
        return patches
    newest = minor_text(registry.distribution(name).versions()[0])
    shown = "{}.{}".format(*numbers(version))
    return [f"{name} {shown} is untested: this sloth knows Kubernetes up to {newest}", *patches]

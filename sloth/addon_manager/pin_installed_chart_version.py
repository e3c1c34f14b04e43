"""Pins a repository chart without a `version` to its installed version, so that `helm repo update` causes no upgrade."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.desired_installation_types import ExternalInstallation
from sloth.addon_manager.helm_revision_store import Release, Releases
from sloth.addon_manager.manifest_source_protocols import Object, Say, build_missing_version_error
from sloth.addon_manager.rendering_diff import get_field
from sloth.kube.applying.plan_types import ApplySet
from sloth.kube.applying.rollback_history import read_public_objects
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal

_CHART_LABELS = ("helm.sh/chart", "chart")  # `NAME-VERSION`, with `_` for `+` (helm.sh/docs/chart_best_practices/labels)


@dataclass(frozen=True)
class VersionedEntry:
    """An entry of the spec, with the version to fetch."""

    spec: AddonSpec
    required_inputs: str = ""  # set if no signature covers the version: it may only repeat the revision with these inputs

    def check(self, release: Release) -> None:
        """Raise ConfigError if the version is not certain enough to deploy this revision."""
        if self.required_inputs and release.state and release.state.inputs != self.required_inputs:
            raise build_missing_version_error(self.spec)


def keep_chart_version(wanted: ExternalInstallation, client: Client, warn: Say) -> VersionedEntry:
    """Return the spec entry, with the installed version if the entry has none. Raises ConfigError if that version is unknown."""
    spec = wanted.spec
    if not wanted.fetcher.lacks_version(spec):
        return VersionedEntry(spec)
    signed = [release for release in Releases(spec.name, wanted.key, client).read() if release.state]
    succeeded = [release for release in signed if release.succeeded]
    entry = (
        _read_version_from_revision(spec, (succeeded or signed)[-1])
        if signed
        else _read_version_from_history(spec, client, wanted.fetcher.seal)
    )
    warn(f"the spec has no `version`, so it stays at {entry.spec.version}")
    return entry


def _read_version_from_revision(spec: AddonSpec, release: Release) -> VersionedEntry:
    assert release.state  # noqa: S101  it is signed
    if release.origin.chart_version:
        return VersionedEntry(replace(spec, version=release.origin.chart_version))
    is_confirmed = release.chart_version in _list_labelled_versions(spec, release.objects)
    return VersionedEntry(replace(spec, version=release.chart_version), "" if is_confirmed else release.state.inputs)


def _read_version_from_history(spec: AddonSpec, client: Client, seal: Seal | None) -> VersionedEntry:
    chosen = ApplySet(get_apply_set_name(spec.name), SET_NAMESPACE)
    history = client.manifests.history(chosen.name, SET_NAMESPACE)
    versions = _list_labelled_versions(spec, read_public_objects(history[0], chosen, seal) if history else ())
    if len(versions) != 1:
        raise build_missing_version_error(spec)
    return VersionedEntry(replace(spec, version=versions.pop()))


def _list_labelled_versions(spec: AddonSpec, objects: Sequence[Object]) -> set[str]:
    pattern = re.compile(re.escape(spec.chart.rpartition("/")[2]) + r"-(v?\d+\.\d+\.\d+.*)")
    labels = [str(get_field(item, ("metadata", "labels", key))) for item in objects for key in _CHART_LABELS]
    return {match[1].replace("_", "+") for match in map(pattern.fullmatch, labels) if match}

"""Releases with their components, and the artifacts that nodes need.

URLs and checksums: k3s-io/k3s install.sh, rancher/rke2 install.sh (`sha256sum-amd64.txt` next to each release's files); archives
of images: docs.k3s.io and docs.rke2.io, "Air-Gap Install". The `+` of a version is not escaped in a URL.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import overload

from sloth.k3s_family.variant import K3sVariant
from sloth.model.kubernetes_version_rules import format_minor_version, nearest_release, parse_version, parse_version_numbers
from sloth.model.node_binary_and_image_types import Need
from sloth.node_setup.cni_plugin_artifacts import cni_needs
from sloth.versions.load_release_data import version_data

_PINS = {(1, 35): 7, (1, 36): 3}  # minor -> the first patch
_SERVERS = ("control-plane",)
# etcdctl and etcdutl for sloth's questions and snapshots; the server only to try a backup out (`sloth backup verify`).
_ETCD = {"etcdctl": "/usr/local/bin/etcdctl", "etcdutl": "/usr/local/bin/etcdutl", "etcd": "/usr/local/lib/sloth/etcd"}
_ETCD_URL = "https://github.com/etcd-io/etcd/releases/download/{version}/"


@dataclass(frozen=True, kw_only=True)
class Release:
    """One exact version, with components as in the release notes, in the order of the table in the docs."""

    version: str  # `v1.36.2+k3s1`
    etcd: str  # upstream's version, whose etcdctl goes onto servers
    parts: Mapping[str, str] = field(default_factory=dict)

    @property
    def kubernetes(self) -> str:
        """Its Kubernetes version: `v1.36.2`."""
        return self.version.partition("+")[0]

    @property
    def minor(self) -> str:
        """Its minor version: `1.36`."""
        return ".".join(self.kubernetes.removeprefix("v").split(".")[:2])


class ListedReleases(Sequence[Release]):
    """A distribution's releases in the version data, newest first. Read at each use, because a mirror can add some."""

    def __init__(self, distribution: str) -> None:
        self._distribution = distribution

    def __iter__(self) -> Iterator[Release]:
        for version, components in version_data().releases[self._distribution].items():
            parts = {name: text for name, text in components.items() if name != "etcd"}
            yield Release(version=version, etcd=components["etcd"], parts=parts)

    def __len__(self) -> int:
        return len(version_data().releases[self._distribution])

    @overload
    def __getitem__(self, index: int) -> Release: ...
    @overload
    def __getitem__(self, index: slice) -> Sequence[Release]: ...
    def __getitem__(self, index: int | slice) -> Release | Sequence[Release]:
        return tuple(self)[index]


@dataclass(frozen=True, kw_only=True)
class Downloads:
    """URLs of a variant's files. Placeholders are those of `Need`."""

    base: str  # of one release
    binary: str  # file name
    member: str = ""  # where the binary is in it, if it is an archive
    images: str  # file name of the archive with all images
    sums: str = "sha256sum-{arch}.txt"
    # minor -> component that only clusters of before have -> file name of the archive with its images
    apart: Mapping[str, Mapping[str, str]] = field(default_factory=dict)


def resolve_unlisted_version(asked: str, releases: Sequence[Release]) -> str:
    """Resolve an unlisted version to an exact one: any patch and build of a known or newer minor. Returns "" for other text.

    URLs and checksums follow from the version, so releases newer than this sloth work too.
    """
    newest = releases[0].version.partition("+")[2].rstrip("0123456789")  # `k3s` of `k3s1`, `rke2r` of `rke2r1`
    found = re.fullmatch(rf"v?(1\.[1-9]\d?\d?)\.(0|[1-9]\d{{0,5}})(?:\+{newest}([1-9]\d?\d?))?", asked, re.ASCII)
    if not found or parse_version_numbers(found[1]) < parse_version_numbers(releases[-1].minor):
        return ""
    return f"v{found[1]}.{found[2]}+{newest}{found[3] or 1}"


def find_release(version: str, releases: Sequence[Release]) -> Release:
    """Return the release of `version`. An unlisted one gets the etcd of the nearest minor's newest release. Raises KeyError."""
    for release in releases:
        if release.version == version:
            return release
    if resolve_unlisted_version(version, releases) != version:
        raise KeyError(version)
    minor = format_minor_version(nearest_release(version, [release.version for release in releases]))
    return Release(version=version, etcd=next(release.etcd for release in releases if release.minor == minor))


def keeps_images_pinned(version: str) -> bool:
    """Whether this version protects unchanged images from garbage collection after a restart.

    Sources: k3s-io/k3s "Backports for 2026-07", and RKE2's go.mod from the same month on.
    """
    major, minor, patch, _ = parse_version(version)
    return patch >= _PINS.get((major, minor), 0)


def list_artifacts(release: Release, variant: K3sVariant, downloads: Downloads) -> tuple[Need, ...]:
    """List the artifacts that nodes need: the supervisor, its images, the CNI plugins, and etcd's tools on servers."""
    return (
        Need(
            name=variant.name,
            version=release.version,
            kind="binary",
            path=variant.binary,
            url=downloads.base + downloads.binary,
            checksum_url=downloads.base + downloads.sums,
            member=downloads.member,
        ),
        _build_images_artifact(f"{variant.name}-images", downloads.images, release, variant, downloads),
        *cni_needs(),
        *(_build_etcd_artifact(name, path, release) for name, path in _ETCD.items()),
    )


def list_legacy_artifacts(release: Release, variant: K3sVariant, downloads: Downloads) -> tuple[Need, ...]:
    """Image archives for components that only clusters of an older minor version have."""
    apart = downloads.apart.get(release.minor, {})
    return tuple(
        _build_images_artifact(f"{variant.name}-images-{name}", file, release, variant, downloads) for name, file in apart.items()
    )


def _build_images_artifact(name: str, file: str, release: Release, variant: K3sVariant, downloads: Downloads) -> Need:
    return Need(
        name=name,
        version=release.version,
        kind="binary",  # one file for the supervisor's import folder, not one image with a name
        path=f"{variant.data}/agent/images/{file}",
        url=downloads.base + file,
        checksum_url=downloads.base + downloads.sums,
    )


def _build_etcd_artifact(name: str, path: str, release: Release) -> Need:
    return Need(
        name=name,
        version=release.etcd,
        kind="binary",
        path=path,
        url=f"{_ETCD_URL}etcd-{{version}}-linux-{{arch}}.tar.gz",
        checksum_url=f"{_ETCD_URL}SHA256SUMS",
        member=f"etcd-{{version}}-linux-{{arch}}/{name}",
        roles=_SERVERS,
    )

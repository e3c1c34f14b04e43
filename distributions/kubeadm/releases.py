"""Chooses the component versions for a Kubernetes version. The keys are the keys of the version data, plus `etcd-source`."""

from __future__ import annotations

import re

from sloth.api import Components, is_component_version, nearest_release, version_data, version_numbers

_IMAGES = ("etcd", "coredns", "pause")
RUNTIME_OPTIONS = {
    name: {
        "type": "string",
        "title": f"Version of {name}",
        "description": f"An exact version of {name}: any patch of a minor that sloth lists (kubeadm only). "
        "Default: the listed one, until `sloth upgrade` finds a later patch.",
        "pattern": r"^v?(0|[1-9][0-9]{0,3})(\.(0|[1-9][0-9]{0,3})){2}$",
        "x-rule": f"an exact version such as `{example}`",
        "examples": [example],
    }
    for name, example in (("containerd", "v2.4.4"), ("runc", "v1.5.1"))
}


def versions() -> tuple[str, ...]:
    return tuple(version_data().releases["kubeadm"])


def release(asked: str) -> str:
    """Return the exact version for any patch of a known or newer minor; "" for anything else."""
    if not re.fullmatch(r"v?1\.[1-9]\d{0,3}\.(0|[1-9]\d{0,5})", asked, re.ASCII):
        return ""
    oldest = version_numbers(versions()[-1])[:2]
    return "v" + asked.removeprefix("v") if version_numbers(asked) >= oldest else ""


def listed_components(version: str) -> Components:
    """Return the component versions that the version data lists for the release nearest to `version`."""
    rows = version_data().releases["kubeadm"]
    return rows[nearest_release(version, rows)]


def default_components(version: str) -> Components:
    row = listed_components(version)
    return _add_etcd_source_version({name: row[name] for name in (*_IMAGES, "containerd", "runc")})


def parse_components(version: str, images: str) -> Components:
    """Read the output of `kubeadm config images list`. Raises ValueError."""
    listed = dict(re.findall(r"/([\w-]+):(\S+)", images))
    missing = [name for name in _IMAGES if not is_component_version(listed.get(name))]
    if missing:
        raise ValueError(f"it names no image of {', '.join(missing)}")
    tags = {name: listed[name] for name in _IMAGES}
    # The previous minor may have a newer etcd than this kubeadm names, and an upgrade must not take it back.
    tags["etcd"] = max(tags["etcd"], listed_components(version)["etcd"], key=version_numbers)
    return _add_etcd_source_version(tags)


def etcd_release(tag: str) -> str:
    """Return the release of an image's tag. registry.k8s.io has both `3.7.0-0` and `v3.7.0`, and kubeadm may name either."""
    return "v" + tag.removeprefix("v").partition("-")[0]


def with_etcd(components: Components, etcd: str) -> Components:
    """Return the components with the etcd version `etcd` for both the image and source builds.

    A tag keeps its revision, the number after the hyphen.
    """
    tag = components["etcd"] if etcd_release(components["etcd"]) == f"v{etcd}" else f"{etcd}-0"
    return {**components, "etcd": tag, "etcd-source": f"v{etcd}"}


def _add_etcd_source_version(tags: Components) -> Components:
    """Add the etcd version for source builds. It has the same minor version as the tag, so that builds behave like releases."""
    major, minor = version_numbers(tags["etcd"])[:2]
    built = version_data().find_newest_buildable("etcd", f"v{major}.{minor}.")
    return {**tags, "etcd-source": built or etcd_release(tags["etcd"])}

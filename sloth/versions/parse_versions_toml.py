"""Reads and checks the text of a `versions.toml`."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from typing import Any

from sloth.files.encoding import decode_file
from sloth.model.kubernetes_version_rules import (
    Components,
    format_minor_version,
    is_component_version,
    parse_version_numbers,
    sort_newest_first,
)

SCHEMA = 1
_NUMBER = r"v1\.[1-9]\d{0,3}\.(0|[1-9]\d{0,3})"
# Distribution -> the suffix of its versions, and the components that each release must name.
_RELEASES = {
    "kubeadm": ("", ("etcd", "coredns", "pause", "containerd", "runc")),
    "k3s": (r"\+k3s[1-9]\d?", ("etcd",)),
    "rke2": (r"\+rke2r[1-9]\d?", ("etcd",)),
}
_SERVICES = ("eks", "gke", "aks")
_DESCRIPTION = re.compile(r"[\w .+-]{1,80}", re.ASCII)


@dataclass(frozen=True, kw_only=True)
class VersionData:
    """The content of `versions.toml`. Releases and end-of-support dates are ordered newest first."""

    updated: date
    default_minor: str
    shared: Components
    releases: Mapping[str, Mapping[str, Components]]  # distribution -> exact version -> components
    support: Mapping[str, Mapping[str, str]]  # product -> release -> last day; "" = unknown
    newest: Mapping[str, str]  # distribution or runtime -> URL that announces patches
    source: Mapping[str, Mapping[str, str]]  # program -> version -> folder of Go module files
    unrecorded: Mapping[str, Mapping[str, Components]]  # distribution or `shared` -> minor or `all` -> components

    def find_newest_buildable(self, program: str, prefix: str = "") -> str:
        """Return the newest version with that prefix that can be built; "" if there is none."""
        return max(
            (version for version in self.source[program] if version.startswith(prefix)), key=parse_version_numbers, default=""
        )


def parse_data(content: bytes) -> VersionData:
    """Parse `versions.toml`, ignoring anything that a newer sloth has added. Raises ValueError with a readable message."""
    try:
        document = tomllib.loads(decode_file(content))
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
    if document.get("schema") != SCHEMA:
        raise ValueError(f"this sloth reads only files with `schema = {SCHEMA}`")
    releases = {name: _parse_releases(document, name) for name in _RELEASES}
    products = dict.fromkeys([*_get_table(document, "support"), *_SERVICES])
    return VersionData(
        updated=_parse_date(document.get("updated"), "updated"),
        default_minor=format_minor_version(next(iter(releases["kubeadm"]))),
        shared=_parse_components(document, ("shared",), ("cni-plugins",)),
        releases=releases,
        support={product: _parse_support_dates(document, product) for product in products},
        newest=document.get("newest", {}),
        source=document.get("source", {}),
        unrecorded=document.get("unrecorded", {}),
    )


def _get_table(document: Mapping[str, Any], *path: str) -> Mapping[str, Any]:
    table = document
    for key in path:
        inner = table.get(key)
        if not isinstance(inner, dict) or not inner:
            raise ValueError(f"the table `{'.'.join(path)}` is missing or empty")
        table = inner
    return table


def _parse_releases(document: Mapping[str, Any], name: str) -> dict[str, Components]:
    suffix, required = _RELEASES[name]
    versions = _get_table(document, "releases", name)
    for version in versions:
        if not re.fullmatch(_NUMBER + suffix, version, re.ASCII):
            raise ValueError(f"releases.{name}: {version!r} is not an exact version of {name}, with `v` and in quotes")
    return {
        version: _parse_components(document, ("releases", name, version), required) for version in sort_newest_first(versions)
    }


def _parse_components(document: Mapping[str, Any], path: Sequence[str], required: Sequence[str]) -> Components:
    components = _get_table(document, *path)
    for name in required:
        if not is_component_version(components.get(name)):
            raise ValueError(f"{'.'.join(path)}: `{name}` is missing or not a version")
    return {name: text for name, text in components.items() if isinstance(text, str) and _DESCRIPTION.fullmatch(text)}


def _parse_support_dates(document: Mapping[str, Any], product: str) -> dict[str, str]:
    pattern = r"1\.[1-9]\d" if product in _SERVICES else r"\d{1,4}(\.\d{1,4})?"
    days = {}
    for release, day in _get_table(document, "support", product).items():
        if isinstance(day, dict) or not re.fullmatch(pattern, release, re.ASCII):
            raise ValueError(f'support.{product}: {release!r} is not a release in quotes, such as "1.36"')
        days[release] = "" if day == "unknown" else _parse_date(day, f"support.{product}.{release}").isoformat()
    return {release: days[release] for release in sorted(days, key=parse_version_numbers, reverse=True)}


def _parse_date(value: object, field_path: str) -> date:
    try:
        return date.fromisoformat(str(value))
    except ValueError:
        raise ValueError(f"`{field_path}` is not a day, such as 2027-06-28") from None

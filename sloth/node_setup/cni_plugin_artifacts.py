"""Artifacts of the standard CNI plugins for the pod network."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.model.kubernetes_version_rules import Components, parse_version_numbers
from sloth.model.node_binary_and_image_types import Need
from sloth.versions.load_release_data import version_data

_COMPONENT = "cni-plugins"
_URL = "https://github.com/containernetworking/plugins/releases/download/{version}/cni-plugins-linux-{arch}-{version}.tgz"
# Kind, which is upstream's folder, and name.
_PLUGINS = (("main", "bridge"), ("ipam", "host-local"), ("meta", "portmap"), ("main", "loopback"), ("meta", "firewall"))


def cni_needs(source: str = "") -> tuple[Need, ...]:
    """Return one Need for each CNI plugin. `source` is their Go modules' directory in the distribution's `source/`, or ""."""
    return with_cni_version([_create_plugin_need(kind, name, source) for kind, name in _PLUGINS], {})


def choose_cni_component(*known: Components) -> Components:
    """Return the newest CNI plugin version in `known` and sloth's version data, as a component.

    The result is empty for the version that a record without the component implies.
    """
    version = _find_newest_cni_version(*known)
    return {} if version == _get_default_cni_version() else {_COMPONENT: version}


def with_cni_version(needs: Sequence[Need], components: Components) -> tuple[Need, ...]:
    """Return `needs` with the CNI plugins set to the newest version in `components` and in sloth's version data."""
    version = _find_newest_cni_version(components)
    built = version_data().find_newest_buildable(_COMPONENT)

    def with_version(need: Need) -> Need:
        source_version = built if need.source and built != version else ""
        return replace(need, version=version, source_version=source_version)

    return tuple(with_version(need) if need.url == _URL else need for need in needs)


def _get_default_cni_version() -> str:
    return version_data().unrecorded["shared"]["all"][_COMPONENT]


def _find_newest_cni_version(*known: Components) -> str:
    versions = [row.get(_COMPONENT, "") for row in (version_data().shared, *known)]
    return max([_get_default_cni_version(), *versions], key=parse_version_numbers)


def _create_plugin_need(kind: str, name: str, source: str) -> Need:
    return Need(
        name=f"cni-{name}",
        version=_get_default_cni_version(),
        kind="binary",
        path=f"/opt/cni/bin/{name}",
        url=_URL,
        checksum_url=f"{_URL}.sha256",
        member=name,
        source=source,
        package=f"github.com/containernetworking/plugins/plugins/{kind}/{name}" if source else "",
    )

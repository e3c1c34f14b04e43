"""Lists every component that has a pinned version, with the source that publishes its releases."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from importlib import metadata

from sloth import registry
from sloth.addon_manager.definition import Addon, Release, catalogue
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.artifacts.mirror_layout import Variant
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.install_hints import PACKAGE
from sloth.model.kubernetes_version_rules import Components
from sloth.model.node_binary_and_image_types import Need
from sloth.model.spec import ClusterSpec
from sloth.pulumi import cli_binary, plugins
from sloth.runtime.choose_component_versions import list_distribution_needs

_GITHUB = re.compile(r"https://github\.com/([^/]+/[^/]+)/releases/")


@dataclass(frozen=True)
class Pin:
    """One pinned version."""

    kind: str  # `tool`, `image`, `addon`, `database`, `engine` or `python`
    name: str
    version: str
    protocol: str  # `github`, `kubernetes`, `registry` or `pypi`; "" = releases are not listed anywhere known
    project: str  # its name there


def list_pins(spec: ClusterSpec, version: str, *, everything: bool, components: Components | None = None) -> list[Pin]:
    """List the pins of a cluster with this Kubernetes version.

    With `everything`, cover all distributions, addons and installed clouds.
    """
    versions = {spec.kubernetes.distribution: version}
    needs = list(list_distribution_needs(spec, version, components or {}))
    addons = [(each.addon, each.release) for each in chosen(spec, version)]
    providers = [pool.provider for pool in spec.pools]
    if everything:
        versions = {name: registry.distribution(name).versions()[0] for name in registry.names("distributions")}
        addons = [(each, each.releases[0]) for each in catalogue()]
        providers = list(registry.names("providers"))
        needs = [need for name, each in versions.items() for need in registry.distribution(name).needs(each)]
    # Images with Kubernetes' own version are part of its release.
    own = [need for need in needs if need.kind != "image" or need.version not in versions.values()]
    sdks = [
        each.sdk for each in map(registry.provider, providers) if isinstance(each, Cloud) and plugins.is_sdk_installed(each.sdk)
    ]
    found = [
        *(_build_pin("image" if need.kind == "image" else "tool", need) for need in own),
        *(pin for addon, release in addons for pin in _list_addon_pins(addon, release)),
        *(
            _build_pin("engine", need)
            for need in ([cli_binary.build_cli_need(), *map(plugins.build_plugin_need, sdks)] if sdks else ())
        ),
        *_list_python_pins(),
    ]
    return list(dict.fromkeys(found))


def _build_pin(kind: str, need: Need, name: str = "") -> Pin:
    if need.kind == "image":
        repository, _, tag = Variant(need=need, origin="upstream").ref.rpartition(":")
        return Pin(kind, name or need.name, tag, "registry", repository)
    if project := _GITHUB.match(need.url):
        return Pin(kind, project[1], need.version, "github", project[1])
    if need.url.startswith("https://dl.k8s.io/"):
        return Pin(kind, "kubernetes", need.version, "kubernetes", need.version)
    return Pin(kind, need.name, need.version, "", need.url)


def _list_addon_pins(addon: Addon, release: Release) -> list[Pin]:
    """Return the pins of an addon.

    The first image with the addon's version stands for the addon, and each image with another version gets its own pin.
    """
    images = [need for need in addon.needs(release) if need.kind == "image"]
    own = [_build_pin("addon", need, addon.name) for need in images if need.version == release.version]
    return [*own[:1], *(_build_pin("image", need) for need in images if need.version != release.version)]


def _list_python_pins() -> Iterator[Pin]:
    """Yield a pin for each installed requirement or extra of sloth.

    sloth itself is omitted, because a PyPI release under that name would belong to an unrelated project.
    """
    names = []
    with suppress(metadata.PackageNotFoundError):
        names = sorted({re.split(r"[^\w.-]", line)[0] for line in metadata.requires(PACKAGE) or ()})
    for name in names:
        with suppress(metadata.PackageNotFoundError):
            yield Pin("python", name, metadata.version(name), "pypi", name)

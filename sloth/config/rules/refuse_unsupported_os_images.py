"""Refuses a cloud image whose name indicates an unsupported operating system, before anything is billed."""

from __future__ import annotations

import re
from collections.abc import Iterator

from sloth import registry
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.host_requirements import OLDEST_SYSTEMS, SUPPORTED_SYSTEMS

# The patterns read names in lower case, with `-` between words. A system counts only alone or before a version or an edition,
# because users name their own images freely: `rocky-road` may be a Debian.
_OTHER_SYSTEM = re.compile(
    r"\b(rocky|alma|centos|rhel|redhat|fedora|coreos|oracle|amazon|amzn|al(?=202\d\b)|azure-?linux|mariner|opensuse|suse|sles"
    r"|microos|alpine|^arch|gentoo|slackware|kali|nixos|flatcar|talos|bottlerocket|^cos|cirros|freebsd|openbsd|windows)"
    r"($|-?(v?\d|linux|stream|server|cloud|coreos|container|leap|tumbleweed|stable|aws))"
)
_VERSIONS = {
    "debian": re.compile(r"debian-?(?:gnu-)?(?:linux-)?([89]|1\d)\b"),
    "ubuntu": re.compile(r"ubuntu-?(?:(?:server|minimal|pro)-)?([12]\d)-?(04|10)\b"),
}
_CODE_NAMES = {
    "debian": {"stretch": 9.0, "buster": 10.0, "bullseye": 11.0},
    "ubuntu": {"xenial": 16.04, "bionic": 18.04, "focal": 20.04},
}


def is_unsupported_image(image: str) -> bool:
    """Return whether the image's name indicates an operating system that nodes cannot run. An opaque ID gives False."""
    name = re.sub(r"[^a-z0-9]+", "-", image.rpartition("/")[2].lower())
    for system, oldest in OLDEST_SYSTEMS.items():
        if system in name:
            versions = [float(".".join(match.groups())) for match in _VERSIONS[system].finditer(name)]
            versions += [version for word, version in _CODE_NAMES[system].items() if word in name.split("-")]
            return bool(versions) and max(versions) < oldest
    return bool(_OTHER_SYSTEM.search(name))


def check_supported_images(context: RuleContext) -> Iterator[Finding]:
    """Report each field that gives a pool the image of an unsupported system."""
    reported: set[Path] = set()
    for index, pool in enumerate(context.spec.pools):
        cloud = registry.provider(pool.provider) if pool.provider in registry.names("providers") else None
        if not isinstance(cloud, Cloud):
            continue
        image = cloud.image(context.spec, pool)
        path = context.pool_path(index, "image") if pool.options.get("image") else ("spec", "providers", pool.provider, "image")
        if path in reported or not is_unsupported_image(image):
            continue
        reported.add(path)
        yield context.find(
            "config/unsupported-image",
            path,
            f"a machine with the image `{image}` cannot become a node",
            f"use `image: {cloud.default_image}`",
            rule=f"nodes run {SUPPORTED_SYSTEMS}; if the image's name misleads, give its id",
            value=image,
        )


RULES: tuple[Rule, ...] = (check_supported_images,)

"""A program with which the kubelet logs in to a cloud's registry: an image credential provider (KEP-2133)."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.model.node_binary_and_image_types import Need

CREDENTIAL_PROVIDERS = "/usr/local/lib/sloth/credential-providers"  # the folder in which the kubelet looks for it


@dataclass(frozen=True, kw_only=True)
class CredentialProvider:
    """The credential provider's binary, and the registries for which the kubelet calls it."""

    need: Need  # without roles, since only the nodes of its cloud get it; its path is its name in CREDENTIAL_PROVIDERS
    registries: tuple[str, ...]  # `*` stands for one part of a host name

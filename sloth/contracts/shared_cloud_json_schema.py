"""Defines the JSON Schema for the fields that all clouds share. docs/reference/spec.md is generated from this schema."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from sloth.contracts.build_existing_host_login import BASTION_FIELDS
from sloth.model.disk_sizes import DISK, SystemDisk

_WORD = {"type": "string", "minLength": 1, "maxLength": 200, "pattern": "^[A-Za-z0-9][A-Za-z0-9_.:/@-]*$"}


def _build_choice_field(title: str, description: str, example: str) -> dict[str, Any]:
    return {
        "title": title,
        "description": description,
        "anyOf": [_WORD, {"type": "array", "items": _WORD, "minItems": 1, "maxItems": 20, "uniqueItems": True}],
        "examples": [example],
        "x-rule": "a name, or a list of names in order of preference",
    }


def _build_common_fields(example: Mapping[str, str]) -> dict[str, Any]:
    return {
        "size": _build_choice_field(
            "Machine type", "Machine type, or a list in order of preference: the first one available is used.", example["size"]
        ),
        "location": _build_choice_field(
            "Location",
            "Region or zone, or a list to spread nodes over. If one has no capacity, the next is used.",
            example["location"],
        ),
        "image": {
            **_WORD,
            "title": "Image",
            "description": "Operating system image; its id is pinned.",
            "examples": ["debian-13"],
            "x-rule": "the name of an image at the cloud",
        },
    }


def provider_fields(example: Mapping[str, str], images: Sequence[str]) -> dict[str, Any]:
    """Return the schema fields of `spec.providers.NAME`, which set the pool defaults and the private network."""
    fields = _build_common_fields(example)
    # A schema `default` would be filled in and treated as the user's explicit choice, which disables the fallback images.
    fields["image"]["description"] += f" Default: the first on offer of {', '.join(f'`{name}`' for name in images)}."
    network = {
        "type": "string",
        "title": "Private network",
        "description": "CIDR of the private network that sloth creates for the cluster, or of the existing one.",
        "pattern": r"^[0-9]{1,3}(\.[0-9]{1,3}){3}/[0-9]{1,2}$",
        "examples": ["10.110.0.0/16"],
        "x-rule": "an IPv4 network such as 10.110.0.0/16",
    }
    return {**fields, "network": network}


def pool_fields(example: Mapping[str, str]) -> dict[str, Any]:
    """Return the schema fields that every cloud pool supports."""
    return {
        **_build_common_fields(example),
        "public": {
            "type": "boolean",
            "title": "Public address",
            "description": "`false`: private address only. SSH uses a bastion or a public node, outgoing traffic a NAT.",
            "default": True,
            "examples": [False],
        },
        "keepAddresses": {
            "type": "boolean",
            "title": "Keep public addresses",
            "description": "Keeps each node's public IPv4 address across replacements. Only at Hetzner, AWS and Google Cloud. "
            "Default: on for nodes that serve sites without a load balancer.",
            "examples": [True],
        },
        "spot": {
            "type": "boolean",
            "title": "Spot machines",
            "description": "Cheaper machines that the cloud can reclaim at any time. Workers only.",
            "default": False,
            "examples": [True],
        },
        "volumes": {
            "type": "array",
            "title": "Volumes",
            "description": "Additional disks of each node, deleted with the node.",
            "default": [],
            "maxItems": 8,
            "items": _VOLUME,
            "examples": [[{"name": "data", "size": "100Gi", "mount": "/var/lib/data"}]],
        },
    }


def disk_field(disk: SystemDisk | None) -> dict[str, Any]:
    """Return the schema of a pool's `disk` field if the cloud lets users choose the size of the system disk."""
    if disk is None:
        return {}
    field = {
        "type": "integer",
        "title": "System disk",
        "description": f"Size of the system disks in GiB. It can only grow. Default: the provider's `{disk.option}`.",
        "minimum": disk.minimum,
        "maximum": disk.maximum,
        "examples": [100],
        "x-rule": f"{disk.minimum} to {disk.maximum}",
    }
    return {DISK: field}


BASTION: dict[str, Any] = {
    "type": "object",
    "title": "Bastion",
    "description": "A jump host that reaches the existing network. SSH to nodes without a public address goes through it.",
    "additionalProperties": False,
    "required": ["address", "user"],
    "properties": {
        **BASTION_FIELDS,
        "user": {**BASTION_FIELDS["user"], "description": "Login name on the jump host."},
        "key": {"$ref": "#/$defs/secret", "description": "Private key for the jump host. Default: the SSH agent."},
    },
    "examples": [{"address": "198.51.100.7", "user": "jump"}],
}
_VOLUME: dict[str, Any] = {
    "type": "object",
    "title": "Volume",
    "description": "One disk.",
    "additionalProperties": False,
    "required": ["name", "size"],
    "examples": [{"name": "data", "size": "100Gi"}],
    "properties": {
        "name": {
            "type": "string",
            "title": "Name",
            "description": "Name of the disk. The node's name is added in front.",
            "pattern": "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$",
            "maxLength": 20,
            "examples": ["data"],
            "x-rule": "lower-case letters, digits and `-`",
        },
        "size": {
            "type": "string",
            "title": "Size",
            "description": "Size in GiB. It can only grow.",
            "pattern": "^[1-9][0-9]{0,4}Gi$",
            "examples": ["100Gi"],
            "x-rule": "a number of gibibytes, such as 100Gi",
        },
        "mount": {
            "type": "string",
            "title": "Mount point",
            "description": "Mount point. An empty disk is formatted with ext4.",
            "pattern": "^/[A-Za-z0-9/_.-]+$",
            "examples": ["/var/lib/data"],
            "x-rule": "an absolute path",
        },
    },
}

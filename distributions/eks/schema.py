"""The fields of EKS in `spec.kubernetes`, as JSON Schema."""

from __future__ import annotations

from typing import Any

from sloth.api import SUPPORT_FIELD

_ADMINS = {
    "type": "array",
    "title": "Administrators",
    "description": "ARNs of the IAM roles and users that administer the cluster, besides its creator (EKS only).",
    "items": {
        "type": "string",
        "pattern": r"^arn:aws[a-z-]*:iam::[0-9]{12}:(role|user)/[A-Za-z0-9_+=,.@/-]+$",
        "x-rule": "the ARN of an IAM role or user, not of a session",
        "examples": ["arn:aws:iam::123456789012:role/ops"],
    },
    "uniqueItems": True,
    "default": [],
    "examples": [["arn:aws:iam::123456789012:role/ops"]],
}
_POLICY = "arn:aws:iam::123456789012:policy/read-invoices"
_IDENTITY = {
    "namespace": {
        "type": "string",
        "description": "Namespace of the ServiceAccount.",
        "pattern": "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$",
        "x-rule": "the name of a namespace",
        "examples": ["shop"],
    },
    "serviceAccount": {
        "type": "string",
        "description": "The ServiceAccount whose pods get the role. sloth does not create it.",
        "pattern": "^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$",
        "x-rule": "the name of a ServiceAccount",
        "examples": ["billing"],
    },
    "policies": {
        "type": "array",
        "description": "ARNs of the IAM policies of a role that sloth creates.",
        "items": {
            "type": "string",
            "pattern": "^arn:aws[a-z-]*:iam::([0-9]{12}|aws):policy/[A-Za-z0-9_+=,.@/-]+$",
            "x-rule": "the ARN of an IAM policy",
            "examples": [_POLICY],
        },
        "minItems": 1,
        "maxItems": 20,
        "uniqueItems": True,
        "examples": [[_POLICY]],
    },
    "role": {
        "type": "string",
        "description": "ARN of an existing role, in place of `policies`. It must trust `pods.eks.amazonaws.com`.",
        "pattern": "^arn:aws[a-z-]*:iam::[0-9]{12}:role/[A-Za-z0-9_+=,.@/-]+$",
        "x-rule": "the ARN of an IAM role",
        "examples": ["arn:aws:iam::123456789012:role/billing"],
    },
}
_EXAMPLE = {"namespace": "shop", "serviceAccount": "billing", "policies": [_POLICY]}
_IDENTITIES = {
    "type": "array",
    "title": "Roles for pods",
    "description": "IAM roles of ServiceAccounts, through Pod Identity (EKS only).",
    "items": {
        "type": "object",
        "description": "One ServiceAccount and its role.",
        "additionalProperties": False,
        "required": ["namespace", "serviceAccount"],
        "properties": _IDENTITY,
        "examples": [_EXAMPLE],
    },
    "examples": [[_EXAMPLE]],
}
LOG_TYPES = ("api", "audit", "authenticator", "controllerManager", "scheduler")
_KEY = "arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab"


def _build_nested_field(title: str, description: str, name: str, field: dict[str, Any]) -> dict[str, Any]:
    """Build the schema of an object with a single field, nested as in eksctl."""
    about = {"title": title, "description": description, "examples": [{name: field["examples"][0]}]}
    return {"type": "object", **about, "additionalProperties": False, "properties": {name: {"title": title, **field}}}


_TYPES = {
    "type": "array",
    "description": "The control plane's logs that are on; the others are off. `*` and `all` mean every one (EKS only).",
    "items": {"type": "string", "enum": [*LOG_TYPES, "*", "all"], "examples": ["audit"]},
    "uniqueItems": True,
    "examples": [["audit", "authenticator"]],
}
_PUBLIC = {
    "type": "boolean",
    "description": "With `false`, only the private networks in `spec.access.api` reach the API (EKS only).",
    "examples": [True],
}
_KEY_ARN = {
    "type": "string",
    "description": "Your key for secrets, in the cluster's region. It can be added, but never changed or removed (EKS only).",
    "pattern": "^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[A-Za-z0-9-]+$",
    "x-rule": "the ARN of a KMS key, not of an alias",
    "examples": [_KEY],
}
_ADDON = {
    "name": {
        "type": "string",
        "description": "One of the addons of EKS that sloth installs.",
        "enum": ["vpc-cni", "kube-proxy", "eks-pod-identity-agent", "coredns", "snapshot-controller", "aws-ebs-csi-driver"],
        "examples": ["vpc-cni"],
    },
    "version": {
        "type": "string",
        "description": "An exact version, or `latest` for the newest that fits the cluster. Without it: EKS's default.",
        "pattern": r"^(latest|v[0-9]+\.[0-9]+\.[0-9]+-eksbuild\.[0-9]+)$",
        "x-rule": "`latest`, or a version such as v1.20.4-eksbuild.1",
        "examples": ["v1.20.4-eksbuild.1"],
    },
    "configurationValues": {
        "type": "object",
        "description": "The addon's configuration, laid over sloth's own. EKS checks it.",
        "examples": [{"env": {"ENABLE_PREFIX_DELEGATION": "true"}}],
    },
    "resolveConflicts": {
        "type": "string",
        "description": "What an update of the addon does with edits of its objects, such as CoreDNS's Corefile.",
        "enum": ["preserve", "overwrite"],
        "default": "preserve",
        "examples": ["overwrite"],
    },
}
_ADDON_EXAMPLE = {"name": "vpc-cni", "configurationValues": {"env": {"ENABLE_PREFIX_DELEGATION": "true"}}}
_ADDONS = {
    "type": "array",
    "title": "Addons of EKS",
    "description": "Versions and values of the addons that EKS runs (EKS only).",
    "items": {
        "type": "object",
        "description": "One addon of EKS.",
        "additionalProperties": False,
        "required": ["name"],
        "properties": _ADDON,
        "examples": [_ADDON_EXAMPLE],
    },
    "examples": [[_ADDON_EXAMPLE]],
}
SCHEMA = {
    "type": "object",
    "properties": {
        "admins": _ADMINS,
        "identities": _IDENTITIES,
        "support": SUPPORT_FIELD,
        "clusterLogging": _build_nested_field(
            "Logs", "Logs of the control plane in CloudWatch (EKS only).", "enableTypes", _TYPES
        ),
        "clusterEndpoints": _build_nested_field(
            "Endpoints", "Whether the API has a public endpoint (EKS only).", "publicAccess", _PUBLIC
        ),
        "secretsEncryption": _build_nested_field(
            "KMS key", "Your own key for the cluster's secrets (EKS only).", "keyARN", _KEY_ARN
        ),
        "addons": _ADDONS,
    },
}

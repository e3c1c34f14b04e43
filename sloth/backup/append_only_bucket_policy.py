"""Builds the policy for the access key with which nodes upload. The key can add backups, and nothing else."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sloth.backup.names import ARCHIVE, MANIFEST

if TYPE_CHECKING:
    from sloth.object_store.parse_state_url import StateUrl

_PARTITIONS = {"cn-": "aws-cn", "us-gov-": "aws-us-gov"}


def build_policy(address: StateUrl, cluster: str) -> dict[str, Any]:
    """Build a policy in the language of AWS IAM, for the user who owns the key."""
    region = address.params.get("region", "")
    is_aws = "endpoint" not in address.params
    partition = next((name for start, name in _PARTITIONS.items() if is_aws and region.startswith(start)), "aws")
    backup = f"arn:{partition}:s3:::{address.at(cluster).removeprefix('s3://')}-????????T??????Z"
    files = [backup + MANIFEST, backup + ARCHIVE, f"{backup}.volume-*{ARCHIVE}"]
    add = {"Sid": "AddBackups", "Effect": "Allow", "Action": ["s3:PutObject", "s3:AbortMultipartUpload"], "Resource": files}
    # S3 User Guide, "Enforce conditional writes". The requests for parts cannot have the header, and create no object.
    condition = {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}}
    keep = {"Sid": "NeverOverwrite", "Effect": "Deny", "Action": ["s3:PutObject"], "Resource": files, "Condition": condition}
    # MinIO refuses a policy with condition keys that it does not know.
    return {"Version": "2012-10-17", "Statement": [add, keep] if is_aws else [add]}

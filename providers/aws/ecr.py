"""Pulls from ECR with the node's role: the kubelet's credential provider, and the policy that it needs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from sloth.api import CREDENTIAL_PROVIDERS, ClusterSpec, CredentialProvider, Need, SlothError, not_possible

_NAME = "ecr-credential-provider"
# One version serves all kubelets, whose protocol is stable. Not every tag has binaries: kubernetes/k8s.io lists them in
# artifacts/manifests/k8s-staging-provider-aws.
_VERSION = "v1.37.1"
_URL = f"https://artifacts.k8s.io/binaries/cloud-provider-aws/{{version}}/linux/{{arch}}/{_NAME}-linux-{{arch}}"
_PARTITIONS = {"cn-": "aws-cn", "us-gov-": "aws-us-gov", "eusc-": "aws-eusc"}

PROVIDER = CredentialProvider(
    need=Need(
        name=_NAME,
        version=_VERSION,
        kind="binary",
        roles=(),
        path=f"{CREDENTIAL_PROVIDERS}/{_NAME}",
        url=_URL,
        checksum_url=f"{_URL}.sha256",
        source=str(Path(__file__).parent / "source" / _NAME),
        package=f"k8s.io/cloud-provider-aws/cmd/{_NAME}",
        ldflags=f"-s -w -X main.gitVersion={_VERSION}",
    ),
    # Private registries only: public.ecr.aws needs no login, and the policy gives no right to ask for one.
    registries=(
        "*.dkr.ecr.*.amazonaws.com",
        "*.dkr.ecr.*.amazonaws.com.cn",
        "*.dkr.ecr.*.amazonaws.eu",
        "*.dkr.ecr-fips.*.amazonaws.com",
        "*.dkr-ecr.*.on.aws",
        "*.dkr-ecr-fips.*.on.aws",
    ),
)


def get_pull_policy_arn(region: str) -> str:
    """Return the ARN of AWS's policy that allows pulls, but neither pushes nor listings."""
    partition = next((name for start, name in _PARTITIONS.items() if region.startswith(start)), "aws")
    return f"arn:{partition}:iam::aws:policy/AmazonEC2ContainerRegistryPullOnly"


def check_ecr(spec: ClusterSpec, options: Mapping[str, Any]) -> Iterator[SlothError]:
    """Refuse `ecr` where it would have no effect, or would displace the spec's own credential providers."""
    where = "spec.providers.aws.ecr"
    if "ecr" in options and spec.kubernetes.distribution == "eks":
        yield not_possible(where, "nodes of EKS always pull from ECR", "remove `ecr`")
    keys = [key for key in spec.kubernetes.options.get("config", {}) if key.startswith("image-credential-provider-")]
    if options.get("ecr") and keys:
        text = "a kubelet has one file of credential providers, and `ecr` would replace that of spec.kubernetes.config"
        yield not_possible(where, text, f"remove either `ecr` or {' and '.join(keys)}")

"""The `aws` provider, which creates EC2 instances in a single AWS region. A location is an availability zone."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from shlex import quote
from typing import Any

from sloth.api import (
    Abilities,
    Cloud,
    ClusterSpec,
    Credential,
    CredentialProvider,
    Limits,
    PoolSpec,
    Sdk,
    Secret,
    Sizing,
    SlothError,
    SystemDisk,
    replace_aws_profile,
)

from . import ecr

# Pulumi's AWS plugin prefers these variables to AWS_PROFILE (aws-sdk-go-v2, config/resolve_credentials.go).
_OVERRIDES_PROFILE = ("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_WEB_IDENTITY_TOKEN_FILE")


class Aws(Cloud):
    """Amazon EC2."""

    name = "aws"
    reads_id = True
    sdk = Sdk(module="pulumi_aws", plugin="aws", extra="aws")
    abilities = Abilities(
        balancer=True, dns=True, volumes=True, private=True, spot=True, several_locations=True, existing=True, addresses=True
    )
    sizing = Sizing(
        server="instanceType",
        volume="size",
        system_disk=SystemDisk(option="disk", default=40, minimum=8, maximum=16384, path="rootBlockDevice.volumeSize"),
    )
    fixed_existing = ("vpc",)
    role_field = "policies"
    default_image = "debian-13"
    fallback_images = ("debian-12", "ubuntu-24.04")
    finds_image_ids = True
    limits = Limits(max_volume=65536)  # gp3 (EC2 API reference, CreateVolume)
    default_network = "10.120.0.0/16"
    prefixes = (16, 23)  # a VPC allows /16 to /28, and sloth splits it into 32 subnets
    arm_sizes = r"a1\.|[a-z]+\d+g[a-z]*[.-]"  # Graviton types have a `g` after the generation number
    first_zone = "a"
    example = {"size": "m7i.large", "location": "eu-central-1a"}
    control_plane_size = "t3.medium"
    similar_sizes = (
        ("t3.{}", "t3a.{}"),
        *([f"{kind}{series}.{{}}" for series in ("5", "5a", "6a", "6i", "7a", "7i", "8a", "8i")] for kind in "cmr"),
        *([f"{kind}{series}.{{}}" for series in ("6g", "7g", "8g")] for kind in "cmr"),
    )
    unfit_addon_secrets = {"accessKeyId": ("ASIA", "a temporary key", "refer to the key of an IAM user")}
    # The Pulumi plugin also retries when a size is sold out, and doubles the delay each time, so its default of 25 attempts takes
    # almost an hour. 10 attempts take up to a minute, or over eight minutes when AWS throttles requests (terraform-provider-aws,
    # v1CompatibleBackoff).
    config = {"aws:maxRetries": "10"}
    write_only = {"aws:ec2/keyPair:KeyPair": "publicKey"}
    sealed = {"aws:ec2/instance:Instance": ("userData",)}
    ssh_keys = {"aws:ec2/keyPair:KeyPair": "publicKey"}
    credentials = (
        Credential("AWS_PROFILE", "profile", "Profile of ~/.aws", secret=False, ways=("profile",),
                   also=("AWS_DEFAULT_PROFILE",), rivals=_OVERRIDES_PROFILE),
        Credential("AWS_ACCESS_KEY_ID", "accessKeyId", "Access key id", ways=("key",), identity=True, rivals=("AWS_ACCESS_KEY",)),
        Credential("AWS_SECRET_ACCESS_KEY", "secretAccessKey", "Secret access key", ways=("key",), rivals=("AWS_SECRET_KEY",)),
        Credential("AWS_SESSION_TOKEN", "sessionToken", "Session token of a temporary key", needed=False, ways=("key",)),
    )  # fmt: skip
    credentials_hint = "export AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=…"
    finds_login = True
    power_on = "aws ec2 start-instances --region {region} --instance-ids {id}"
    faults = (
        (r"SSO (token|session|credentials|login)|sso/cache|GetRoleCredentials", "credentials", "aws sso login"),
        (r"failed to get shared config profile", "no-credentials", "aws configure list-profiles"),
        (r"no EC2 IMDS role found", "no-credentials", f"{credentials_hint}, or set spec.providers.aws.profile"),
        (
            r"AuthFailure|InvalidClientTokenId|SignatureDoesNotMatch|ExpiredToken|UnrecognizedClient|no valid credential"
            r"|failed to refresh cached credentials|invalid credentials configured|unable to validate AWS credentials",
            "credentials",
            "aws sts get-caller-identity",
        ),
        (r"not authorized to perform: iam:", "credentials", "give the key the policy of docs/reference/aws-iam.md"),
        (r"UnauthorizedOperation|AccessDenied", "credentials", "give the key the policy of docs/clouds/aws.md"),
        (
            r"instance type is not eligible for Free Tier",
            "quota",
            "the account's free plan takes `size: c7i-flex.large` or `m7i-flex.large`: set one in each pool, then `sloth up`",
        ),
        (r"(?<!Request)LimitExceeded|MaxSpotInstanceCountExceeded", "quota", "request a higher limit in Service Quotas"),
        (r"InsufficientInstanceCapacity|UnfulfillableCapacity|Unsupported: .*Availability Zone", "capacity", ""),
        (r"DeleteConflict", "in-use", ""),
        (r"AlreadyExists|\.Duplicate", "conflict", "another resource in the account has this name: check the console"),
        (r"NotFound|InvalidAMIID|Invalid value '.*' for InstanceType", "not-found", "sloth providers show aws"),
    )

    def environment(self, spec: ClusterSpec) -> Mapping[str, Secret | str]:
        """Return the region and the credentials that the spec or the environment selects.

        Raises CredentialsError if an access key is incomplete or a role cannot be assumed.
        """
        region = self.home(spec)
        return {"AWS_REGION": region, **replace_aws_profile(super().environment(spec), region)}

    def list_faults(self, spec: ClusterSpec) -> Sequence[tuple[str, str, str]]:
        """Add the spec's profile to the AWS CLI commands in hints, which would otherwise use the environment's credentials."""
        profile = self.options(spec).get("profile")
        flag = f" --profile {quote(profile)}" if profile else ""
        return [
            (text, kind, hint + flag if hint.startswith(("aws sso", "aws sts")) else hint) for text, kind, hint in self.faults
        ]

    def home(self, spec: ClusterSpec) -> str:
        """Return the `region` option, or else derive the region by removing the final letter of the first zone."""
        zone = next(iter(self.places(spec)), self.example["location"])
        return str(self.options(spec).get("region") or re.sub(r"[a-z]$", "", zone))

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Run the common checks, and validate the `ecr` option."""
        return [*super().check(spec), *ecr.check_ecr(spec, self.options(spec))]

    def node_rights(self, spec: ClusterSpec, pool: PoolSpec) -> list[str] | None:
        """List the pool's IAM policies, plus the policy for pulling from ECR if that is enabled."""
        pulls = [ecr.get_pull_policy_arn(self.home(spec))] if self.credential_provider(spec) else []
        return list(dict.fromkeys([*(self.node_role(pool) or ()), *pulls])) or None

    def credential_provider(self, spec: ClusterSpec) -> CredentialProvider | None:
        """Return the ECR credential provider if the spec enables it."""
        return ecr.PROVIDER if self.options(spec).get("ecr") else None

    def addon_facts(self, spec: ClusterSpec, values: Mapping[str, Any]) -> Mapping[str, str]:
        """Return the settings that control whether aws-ccm attaches a security group to new Network Load Balancers."""
        if not values.get("securityGroups"):
            return {"groupMode": "", "groupLine": ""}  # even an empty setting would restart the controllers of older clusters
        return {"groupMode": "Managed", "groupLine": '\nNLBSecurityGroupMode = "Managed"'}

    def node_groups(self, spec: ClusterSpec, pool: PoolSpec) -> list[str]:
        """List the provider's additional security groups, followed by the pool's."""
        return list(dict.fromkeys([*self.options(spec).get("securityGroups", ()), *pool.options.get("securityGroups", ())]))

    def image_region(self, spec: ClusterSpec) -> str:
        """Return the cluster's region, because an AMI exists in only one region."""
        return self.home(spec)

    def region(self, location: str) -> str:
        """Return the region of a zone, such as `eu-central-1` for `eu-central-1a`. A VPC covers a single region."""
        return location[:-1]


PLUGIN = Aws()

"""Creates login tokens for EKS without AWS's tools.

A token is a presigned GetCallerIdentity request (aws-iam-authenticator, pkg/token/token.go).
"""

from __future__ import annotations

import base64
import math
import os
import time
from shlex import quote
from typing import Any

from sloth.api import Cloud, ClusterSpec, CredentialsError, Secret, Token, missing_extra, open_aws_session, revealed

_TOKEN_LIFETIME = 14 * 60  # seconds; EKS accepts a signature for 15 minutes


def token(cloud: Cloud, spec: ClusterSpec) -> Token:
    """Create a token for the cluster's API. Signing sends no request, but the login may. Raises CredentialsError."""
    try:
        from botocore.auth import SigV4QueryAuth
        from botocore.awsrequest import AWSRequest
    except ImportError:
        raise missing_extra("botocore", "eks") from None
    region, now = cloud.home(spec), time.time()
    host = f"sts.{region}.amazonaws.com{'.cn' if region.startswith('cn-') else ''}"
    url = f"https://{host}/?Action=GetCallerIdentity&Version=2011-06-15"
    request = AWSRequest(method="GET", url=url, headers={"x-k8s-aws-id": spec.name})
    _, credentials, end = log_in(cloud, spec)
    SigV4QueryAuth(credentials, "sts", region, expires=60).add_auth(request)
    encoded = base64.urlsafe_b64encode(request.url.encode()).decode().rstrip("=")
    return Token(value=Secret(f"k8s-aws-v1.{encoded}"), expires=min(now + _TOKEN_LIFETIME, end))


def log_in(cloud: Cloud, spec: ClusterSpec) -> tuple[Any, Any, float]:
    """Log in to AWS as Pulumi does. Return the session, the credentials and their expiry time. Raises CredentialsError."""
    from botocore.exceptions import BotoCoreError, ClientError

    environment = {**os.environ, **revealed(cloud.environment(spec))}
    try:
        session = open_aws_session(environment.get, cloud.home(spec))
        if found := session.get_credentials():
            frozen = found.get_frozen_credentials()
            end = getattr(found, "_expiry_time", None)  # botocore has no public name for it
            return session, frozen, end.timestamp() if end else math.inf
        reason = "no credentials were found"
    except (BotoCoreError, ClientError, OSError, RuntimeError, ValueError) as error:  # the last: files, programs, expired keys
        reason = str(error)
    hint = "aws sso login" if "SSO" in reason else "aws sts get-caller-identity"
    if profile := cloud.options(spec).get("profile"):
        hint += f" --profile {quote(profile)}"
    raise CredentialsError("cloud/credentials", "aws: cannot log in for EKS", detail=reason, hint=hint)

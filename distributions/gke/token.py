"""Gets tokens for GKE without gcloud. A token is an OAuth access token for the credentials that Pulumi uses."""

from __future__ import annotations

import json
import os
import time
import warnings
from collections.abc import Mapping
from datetime import UTC
from pathlib import Path
from typing import Any

from sloth.api import Cloud, ClusterSpec, CredentialsError, MachinesError, Secret, Token, missing_extra, revealed

# Without the second, the API server knows the user by a number (kubernetes/kubernetes#58141).
_SCOPES = ["https://www.googleapis.com/auth/cloud-platform", "https://www.googleapis.com/auth/userinfo.email"]
_TIMEOUT = 30  # seconds
_DEFAULT_LIFETIME = 600  # seconds
# In the plugin's order (terraform-provider-google, provider_reference). Each has JSON or a path.
_KEYS = ("GOOGLE_CREDENTIALS", "GOOGLE_CLOUD_KEYFILE_JSON", "GCLOUD_KEYFILE_JSON", "GOOGLE_APPLICATION_CREDENTIALS")


def token(cloud: Cloud, spec: ClusterSpec) -> Token:
    """Log in to Google Cloud as Pulumi does, and return an access token. Raises CredentialsError."""
    request = _create_transport()
    from google.auth import impersonated_credentials
    from google.auth.exceptions import GoogleAuthError

    environment = {**os.environ, **revealed(cloud.environment(spec))}
    try:
        with warnings.catch_warnings(action="ignore"):  # about credentials that strangers supply, and quota projects
            credentials = _load_credentials(environment)
        if account := environment.get("GOOGLE_IMPERSONATE_SERVICE_ACCOUNT"):
            credentials = impersonated_credentials.Credentials(credentials, account, _SCOPES)  # type: ignore[no-untyped-call]
        if not credentials.valid:
            credentials.refresh(request)
    except (GoogleAuthError, ValueError) as error:
        raise _credentials_error(str(error)) from None
    expires = credentials.expiry.replace(tzinfo=UTC).timestamp() if credentials.expiry else time.time() + _DEFAULT_LIFETIME
    return Token(value=Secret(credentials.token), expires=expires)


def _load_credentials(environment: Mapping[str, str]) -> Any:
    """Load the first available credentials: an access token, a key, gcloud's default login or the machine's account."""
    import google.auth
    from google.oauth2.credentials import Credentials

    if access_token := environment.get("GOOGLE_OAUTH_ACCESS_TOKEN"):
        return Credentials(access_token)  # type: ignore[no-untyped-call]
    given = next(filter(None, map(environment.get, _KEYS)), "")
    if not given:
        return google.auth.default(scopes=_SCOPES)[0]
    try:
        info = json.loads(given if given.lstrip().startswith("{") else Path(given).expanduser().read_text(encoding="utf-8"))
    except (OSError, ValueError):  # their texts could quote the key
        raise _credentials_error("the credentials are neither JSON nor a readable file of JSON") from None
    return google.auth.load_credentials_from_dict(info, scopes=_SCOPES)[0]  # type: ignore[no-untyped-call]


def send_get_request(url: str, headers: Mapping[str, str]) -> Any:
    """Send a GET request to Google, with the same transport as for tokens. Raises MachinesError."""
    request = _create_transport()
    from google.auth.exceptions import TransportError

    try:
        return request(url, headers=headers, timeout=_TIMEOUT)
    except TransportError as error:
        raise MachinesError("cloud/failed", "gcp: no response", detail=str(error), hint="run the command again") from None


def _create_transport() -> Any:
    try:
        from google.auth.transport.requests import Request
    except ImportError:
        raise missing_extra("google-auth", "gke") from None
    return Request()


def _credentials_error(reason: str) -> CredentialsError:
    hint = "renew the key, or run `gcloud auth application-default login`: docs/clouds/gcp.md"
    return CredentialsError("cloud/credentials", "gcp: cannot get a token for GKE", detail=reason, hint=hint)

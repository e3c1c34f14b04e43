"""Keyless Google credentials for records on Cloud Storage, which the object store library does not support.

Workload identity federation in GitHub and GitLab writes a file of type `external_account`; the library reads only
`service_account` and `authorized_user` (apache/arrow-rs-object-store, src/gcp/credential.rs).
"""

from __future__ import annotations

import json
import os
import warnings
from pathlib import Path
from textwrap import shorten
from typing import Any

from sloth.errors import StateError
from sloth.install_hints import suggest_extra_install

_CREDENTIALS_VARIABLE = "GOOGLE_APPLICATION_CREDENTIALS"
_DEFAULT_CREDENTIALS_PATH = "~/.config/gcloud/application_default_credentials.json"
_OVERRIDING_VARIABLES = (
    "GOOGLE_SERVICE_ACCOUNT",
    "GOOGLE_SERVICE_ACCOUNT_PATH",
    "GOOGLE_SERVICE_ACCOUNT_KEY",
    "GOOGLE_BEARER_TOKEN",
)
_SUPPORTED_TYPES = ("", "service_account", "authorized_user")
_SCOPE = "https://www.googleapis.com/auth/devstorage.read_write"


def load_google_credentials(where: str) -> dict[str, Any]:
    """Return obstore's settings for Google credentials; empty if obstore finds the credentials itself. Raises StateError."""
    path = Path(os.environ.get(_CREDENTIALS_VARIABLE) or _DEFAULT_CREDENTIALS_PATH).expanduser()
    kind = "" if any(os.environ.get(name) for name in _OVERRIDING_VARIABLES) else _read_credentials_type(path)
    if kind in _SUPPORTED_TYPES:
        return {}
    try:
        import google.auth
        from obstore.auth.google import GoogleCredentialProvider
    except ImportError as error:
        raise StateError(
            "state/no-google-auth",
            f"credentials of type {kind} need google-auth",
            detail=f"file: {path}",
            where=where,
            hint=suggest_extra_install("gcs"),
        ) from error
    load: Any = google.auth.load_credentials_from_file  # it has no types
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # it warns of files of strangers; this one the user named
            credentials, _ = load(str(path), scopes=[_SCOPE])
    except (google.auth.exceptions.GoogleAuthError, ValueError, KeyError) as error:
        raise StateError(
            "state/denied",
            f"cannot use the credentials in {path}",
            detail=shorten(str(error), 600, placeholder=" …"),
            where=where,
            hint=f"fill in `export {_CREDENTIALS_VARIABLE}=FILE`",
        ) from error
    return {"credential_provider": GoogleCredentialProvider(credentials)}


def _read_credentials_type(path: Path) -> str:
    """Return the type of a credentials file, or "" if the file has none, so that obstore reports the error."""
    try:
        return str(json.loads(path.read_bytes()).get("type", ""))
    except (OSError, ValueError, AttributeError):
        return ""

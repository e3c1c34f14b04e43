"""Creates obstore's clients for object stores, with their credentials, time limits and retries."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from datetime import timedelta
from importlib.util import find_spec
from pathlib import Path
from textwrap import shorten
from typing import TYPE_CHECKING, Any

from sloth.contracts.assume_aws_roles import find_mfa_key
from sloth.errors import SlothError, StateError
from sloth.install_hints import suggest_extra_install
from sloth.model.timeout_factor import stretched
from sloth.object_store.google_workload_identity import load_google_credentials
from sloth.object_store.parse_state_url import StateUrl, get_storage_account
from sloth.object_store.transfers import RETRY_PAUSES

if TYPE_CHECKING:
    from obstore.store import ObjectStore as Bucket


SMALLEST_PART = 8 << 20  # bytes
_RETRIES = 3
_READ_TIMEOUT_SECONDS = 15  # seconds without a byte, after which a request fails
_MIN_UPLOAD_RATE = 32 << 10  # bytes a second that a line must carry upwards
_S3_KEYS = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
# The sets of variables that obstore takes before it asks the metadata service.
_S3_LOGINS = (
    _S3_KEYS,
    ("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"),
    ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",),
    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
)


def summarize_store_error(error: Exception) -> str:
    """The first lines of a store's message, which name the request and the reason."""
    return shorten(str(error).partition("\n\nDebug source")[0], 2000, placeholder=" …", break_on_hyphens=False)


def open_client(address: StateUrl, credentials: Mapping[str, str] | None = None) -> tuple[Bucket, Callable[[int], Bucket]]:
    """Return a client, and a function that creates a client for uploads of a given size. Raises StateError or UsageError."""
    try:
        from obstore.store import AzureStore, GCSStore, S3Store
    except ImportError as error:
        raise StateError(
            "state/no-obstore",
            "the library for state in an object store is not installed",
            where=f"--state {address.at('')}",
            hint=suggest_extra_install("state"),
        ) from error
    kind: Callable[..., Bucket]
    try:
        if address.scheme == "gs":
            kind, login = GCSStore, load_google_credentials(address.at(""))
        elif address.scheme == "azblob":
            kind, login = AzureStore, {"config": {"account_name": get_storage_account(address)}}
        else:
            kind, login = S3Store, _get_s3_login(address, credentials)

        def open_bucket(size: int) -> Bucket:
            return kind(address.bucket, **login, **_configure_client(address, size))

        return open_bucket(0), open_bucket
    except SlothError:
        raise
    except Exception as error:
        raise StateError(
            "state/denied",
            "cannot use the object store with these settings",
            detail=summarize_store_error(error),
            where=address.at(""),
            hint="check --state and the credentials in the environment: docs/reference/state.md",
        ) from error


def _configure_client(address: StateUrl, size: int) -> dict[str, Any]:
    """Return the settings of a client that sends `size` bytes at a time."""
    silence = timedelta(seconds=round(stretched(_READ_TIMEOUT_SECONDS + size / _MIN_UPLOAD_RATE)))
    retries: dict[str, Any] = {"max_retries": _RETRIES, "retry_timeout": silence + timedelta(seconds=5)}
    if size >= SMALLEST_PART:
        retries |= {"max_retries": 2 * len(RETRY_PAUSES), "backoff": {"init_backoff": timedelta(seconds=1), "base": 3}}
    client = {
        "timeout": "1year",  # it covers the whole body, and cannot be turned off
        "read_timeout": silence,
        "connect_timeout": timedelta(seconds=round(stretched(5))),
        "allow_http": _is_plain_http_allowed(address),
    }
    return {"prefix": address.prefix or None, "client_options": client, "retry_config": retries}


def _get_s3_login(address: StateUrl, credentials: Mapping[str, str] | None) -> dict[str, Any]:
    if not find_spec("boto3"):  # now, and not in the middle of a backup
        raise StateError(
            "state/no-boto3", "S3 needs boto3, which is not installed", where=address.at(""), hint=suggest_extra_install("state")
        )
    config: dict[str, Any] = {name: address.params[name] for name in ("region", "endpoint") if name in address.params}
    if "endpoint" in config:
        config["virtual_hosted_style_request"] = False  # whatever the environment says: the address decides
    if credentials:
        return {"config": {**config, **credentials}}
    session = _create_boto3_session(address)
    if session is None or session.get_credentials() is None:
        _refuse_metadata_login(address)
        return {"config": config}
    from obstore.auth.boto3 import Boto3CredentialProvider

    if session.region_name and not os.environ.get("AWS_REGION"):
        config.setdefault("region", session.region_name)
    return {"config": config, "credential_provider": Boto3CredentialProvider(session)}


def _refuse_metadata_login(address: StateUrl) -> None:
    """Raise StateError if obstore would ask the EC2 metadata service although that is disabled: it ignores the variable."""
    if os.environ.get("AWS_EC2_METADATA_DISABLED", "").lower() != "true":
        return
    if _is_anonymous() or any(all(map(os.environ.get, names)) for names in _S3_LOGINS):
        return
    missing = [name for name in _S3_KEYS if not os.environ.get(name)]
    raise StateError(
        "state/denied",
        f"no credentials for the bucket; missing: {', '.join(missing)}",
        detail="AWS_EC2_METADATA_DISABLED is true, so this machine's role was not asked for",
        where=address.at(""),
        hint=f"read -rs {missing[0]} && export {missing[0]}",
    )


def _is_anonymous() -> bool:
    return os.environ.get("AWS_SKIP_SIGNATURE", "").lower() in ("1", "true", "on", "yes", "y")


def _create_boto3_session(address: StateUrl) -> Any:
    """Return a boto3 session that reads the user's AWS files, which obstore does not read, or None if none is needed."""
    profile = address.params.get("profile") or os.environ.get("AWS_PROFILE")
    named = (("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"), ("AWS_CONFIG_FILE", "~/.aws/config"))
    files = [os.environ.get(name) or usual for name, usual in named]
    files += filter(None, [os.environ.get("AWS_WEB_IDENTITY_TOKEN_FILE")])  # so that a CI job logs in as it does for KMS
    if not profile and (os.environ.get("AWS_ACCESS_KEY_ID") or not any(Path(name).expanduser().exists() for name in files)):
        return None  # keys in the environment, or a role of the machine: the library finds both
    import boto3
    from botocore.exceptions import BotoCoreError
    from botocore.session import Session

    try:
        core = Session()
        session = boto3.Session(
            botocore_session=core, profile_name=profile, **find_mfa_key(profile, address.params.get("region"))
        )
        if _is_anonymous() or os.environ.get("AWS_METADATA_ENDPOINT"):
            # boto3 knows neither setting of obstore, and would ask the usual metadata service.
            core.get_component("credential_provider").remove("iam-role")
        return session
    except BotoCoreError as error:
        raise StateError(
            "state/denied",
            f"cannot use the AWS profile {profile}",
            detail=summarize_store_error(error),
            where=address.at(""),
            hint="aws configure list-profiles",
        ) from error


def _is_plain_http_allowed(address: StateUrl) -> bool:
    """Allow plain HTTP only if the user wrote it, for a store in a private network."""
    names = ("AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AZURE_STORAGE_ENDPOINT")
    given = [address.params.get("endpoint", ""), *(os.environ.get(name, "") for name in names)]
    return any(text.startswith("http://") for text in given)

"""Parses the URLs of shared state: `s3://BUCKET/PREFIX?region=…`, `gs://…`, `azblob://…`, `file:///…`.

The parameters are the same as in Pulumi's CLI, so that the same URL also works for Pulumi's state (gocloud.dev: s3blob,
azureblob).
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from configparser import ConfigParser, Error
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType
from urllib.parse import parse_qsl, urlencode, urlsplit

from sloth.errors import UsageError
from sloth.files.detect_network_file_system import is_on_network_file_system
from sloth.model.secret import learn

_PATH_STYLE = ("use_path_style", "s3ForcePathStyle")
_KNOWN_PARAMETERS: Mapping[str, tuple[str, ...]] = MappingProxyType(
    {
        "s3": ("region", "endpoint", "profile", *_PATH_STYLE),
        "gs": (),
        "azblob": ("storage_account",),
        "file": (),
    }
)
_ENDPOINT_VARIABLES = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT")
_PULUMI_PREFIX = "engine"  # the engine's state lies below this


@dataclass(frozen=True)
class StateUrl:
    """A parsed URL. Created by `parse_url`."""

    scheme: str
    bucket: str
    prefix: str  # without slashes around it; of `file`: the absolute path
    params: Mapping[str, str]

    @property
    def folder(self) -> Path:
        """The directory of a `file` URL."""
        return Path(self.prefix)

    @property
    def endpoint(self) -> str:
        """The server of an `s3` URL, from the URL or the environment; empty for AWS's usual one."""
        return self.params.get("endpoint") or next(filter(None, map(os.environ.get, _ENDPOINT_VARIABLES)), "")

    def build_bucket_url(self, region: str) -> str:
        """Return the URL of an `s3` bucket, for this machine and for nodes."""
        # The bucket is in the path, as obstore has it: AWS's certificate covers no host name of a bucket with dots.
        return f"{self.endpoint.rstrip('/') or f'https://s3.{region}.amazonaws.com'}/{self.bucket}"

    def is_s3_outside_aws(self) -> bool:
        """Return whether the store is another vendor's S3, which may lack some of AWS's features."""
        return self.scheme == "s3" and bool(self.endpoint) and ".amazonaws.com" not in self.endpoint

    def is_elsewhere(self) -> bool:
        """Return whether the files are known to be stored on another machine."""
        if self.scheme == "file":
            return is_on_network_file_system(self.folder)
        host = urlsplit(self.params.get("endpoint", "")).hostname or ""
        return host not in ("localhost", "::1") and not host.startswith("127.")

    def at(self, path: str) -> str:
        """Return the URL of `path` below the prefix, for messages."""
        return f"{self.scheme}://" + "/".join(part for part in (self.bucket, self.prefix, path) if part)


def parse_url(url: str) -> StateUrl:
    """Parse and check the URL. Raises UsageError."""
    try:
        parts = urlsplit(url)
        query = parse_qsl(parts.query, strict_parsing=True) if parts.query else []
        secret = parts.password or parts.username
    except ValueError as error:
        raise _invalid_url_error("not a valid URL", str(error)) from error
    if secret:
        learn(secret)
        raise _invalid_url_error("it must not contain credentials", "other processes can read it; use the environment")
    if parts.scheme not in _KNOWN_PARAMETERS:
        raise _invalid_url_error(f"`{parts.scheme or url}` is not supported for state", "known: s3://, gs://, azblob://, file://")
    unknown = [name for name, _ in query if name not in _KNOWN_PARAMETERS[parts.scheme]]
    if unknown or parts.fragment:
        known = ", ".join(_KNOWN_PARAMETERS[parts.scheme]) or "none"
        raise _invalid_url_error(f"unknown parameters for {parts.scheme}://: {', '.join(unknown) or '#'}", f"known: {known}")
    if parts.scheme == "file":
        return StateUrl("file", "", str(_parse_absolute_path(parts.netloc + parts.path)), {})
    prefix = parts.path.strip("/")
    if not parts.netloc or any(part in ("", ".", "..") for part in prefix.split("/") if prefix):
        raise _invalid_url_error("the bucket is missing, or the path has empty parts", f"given: {parts.netloc or '(no bucket)'}")
    return StateUrl(parts.scheme, parts.netloc, prefix, _add_endpoint_defaults(dict(query)))


def _add_endpoint_defaults(params: dict[str, str]) -> dict[str, str]:
    """Add path-style addressing and a region to the parameters of a URL with a custom endpoint, for both sloth and Pulumi."""
    if "endpoint" not in params:
        return params
    if any(params.get(name, "true").lower() not in ("true", "1") for name in _PATH_STYLE):
        raise _invalid_url_error("with an endpoint, the bucket must be in the path", "remove use_path_style")
    style = {} if any(name in params for name in _PATH_STYLE) else {"use_path_style": "true"}
    return {**params, **style, "region": params.get("region") or _resolve_aws_region(params.get("profile", ""))}


def _resolve_aws_region(profile: str) -> str:
    """Return the region as AWS's tools determine it. The region is signed, so sloth and Pulumi must use the same one."""
    if found := os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION"):
        return found
    profile = profile or os.environ.get("AWS_PROFILE", "")
    config = ConfigParser(interpolation=None)
    with suppress(Error, OSError, UnicodeDecodeError):
        config.read(Path(os.environ.get("AWS_CONFIG_FILE") or "~/.aws/config").expanduser())
    return config.get(f"profile {profile}" if profile not in ("", "default") else "default", "region", fallback="us-east-1")


def build_pulumi_backend(url: str) -> tuple[str, Mapping[str, str]]:
    """Return Pulumi's backend URL, which is next to sloth's state, and the environment variables that Pulumi needs.

    The variables omit the credentials that Pulumi finds by itself (AWS_*, GOOGLE_APPLICATION_CREDENTIALS, AZURE_*). Raises
    UsageError.
    """
    address = parse_url(url)
    query = f"?{urlencode(address.params)}" if address.params else ""
    return f"{address.at(_PULUMI_PREFIX)}{query}", _build_azure_environment(address)


def _build_azure_environment(address: StateUrl) -> dict[str, str]:
    if address.scheme != "azblob":
        return {}
    found = {"AZURE_STORAGE_ACCOUNT": get_storage_account(address)}
    # The engine knows the first name only, the object store library both.
    if key := os.environ.get("AZURE_STORAGE_KEY") or os.environ.get("AZURE_STORAGE_ACCOUNT_KEY"):
        learn(key)
        found["AZURE_STORAGE_KEY"] = key
    return found


def get_storage_account(address: StateUrl) -> str:
    """Return the storage account from an azblob URL or the environment. Raises UsageError if neither names an account."""
    names = ("AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_ACCOUNT_NAME")
    account = address.params.get("storage_account") or next((os.environ[name] for name in names if os.environ.get(name)), "")
    if not account:
        raise _invalid_url_error(
            "the storage account is missing", "azblob://CONTAINER?storage_account=NAME, or AZURE_STORAGE_ACCOUNT"
        )
    return account


def _parse_absolute_path(path: str) -> Path:
    found = Path(os.path.expanduser(path))  # pathlib raises for an unknown user
    if not found.is_absolute():
        raise _invalid_url_error("the path must be absolute", f"given: {path or '(nothing)'}")
    return found


def _invalid_url_error(why: str, detail: str) -> UsageError:
    return UsageError(
        "usage/state-url",
        f"invalid state address: {why}",
        detail=detail,
        where="--state, SLOTH_STATE, spec.state",
        hint="--state 's3://BUCKET/PREFIX?region=REGION' or --state file:///PATH",
    )

"""Uses boto3 for the S3 requests that obstore does not support. boto3 is imported at the first such request.

boto3 builds and signs the requests, and parses the responses. boto3 gets obstore's access key, so boto3 never searches for
credentials. `sloth.net` sends the requests, because boto3's own connections neither use the system's trust store nor report how
much of a body has been sent.
"""

from __future__ import annotations

import base64
import hashlib
import os
import threading
from collections.abc import Callable, Mapping
from functools import cached_property
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from sloth.model.timeout_factor import stretched
from sloth.net.http_client import Rules, open_url
from sloth.object_store.parse_state_url import StateUrl

if TYPE_CHECKING:
    from obstore.store import S3Store

_KEY_VARIABLES = {
    "access_key_id": "AWS_ACCESS_KEY_ID",
    "secret_access_key": "AWS_SECRET_ACCESS_KEY",
    "token": "AWS_SESSION_TOKEN",
}
# boto3 rejects host names and regions that stores really have, such as those with an underscore. Each request gets the real ones.
_PLACEHOLDER = "http://s3.invalid"
_CONFIG = {
    "signature_version": "s3v4",
    "s3": {"addressing_style": "path", "payload_signing_enabled": True, "us_east_1_regional_endpoint": "regional"},
    "retries": {"total_max_attempts": 1, "mode": "standard"},  # the callers repeat requests
    "request_checksum_calculation": "when_required",  # many other stores reject the newer checksums
    "response_checksum_validation": "when_required",
    "defaults_mode": "legacy",  # `auto` would ask the metadata service for the region
    "use_fips_endpoint": False,
    "use_dualstack_endpoint": False,
}


class S3Error(OSError):
    """The store responded with an error."""

    def __init__(self, status: int, code: str) -> None:
        super().__init__(f"the object store responded with HTTP {status} {code if code != str(status) else ''}".strip())
        self.status = status
        self.may_pass = status >= 500 or status in (408, 429) or code in ("RequestTimeout", "IncompleteBody", "BadDigest")


class S3Denied(S3Error, PermissionError):
    """The store rejected the key."""


class NoAccessKey(PermissionError):
    """There is no key to sign a request with."""


class S3Client:
    """Calls operations on one bucket. After the first call, threads may share the client."""

    def __init__(self, bucket: S3Store, address: StateUrl) -> None:
        self._bucket, self._name, self._calls = bucket, address.bucket, threading.local()
        self._region = bucket.config.get("region") or os.getenv("AWS_REGION") or os.getenv("AWS_DEFAULT_REGION") or "us-east-1"
        self.url = address.build_bucket_url(self._region)

    def call(self, operation: str, silence: float, count: Callable[[int], None] | None = None, **fields: Any) -> Any:
        """Call a method of boto3's client once, with `silence` as the timeout. `count` receives the number of bytes sent so far.

        Raises OSError.
        """
        from botocore.exceptions import BotoCoreError, ClientError
        from botocore.parsers import ResponseParserError

        # An endpoint is plain only if the user wrote it so.
        self._calls.rules = Rules(timeout=stretched(silence), plain_http=True, accept_errors=True, count_sent=count)
        try:
            return getattr(self._client, operation)(Bucket=self._name, **fields)
        except ClientError as error:
            status, code = error.response["ResponseMetadata"]["HTTPStatusCode"], error.response.get("Error", {}).get("Code")
            raise (S3Denied if status in (401, 403) else S3Error)(status, code or "") from None
        except (BotoCoreError, ResponseParserError, ValueError) as error:  # their texts may quote a header
            raise OSError(f"the endpoint, the key or the response is malformed: {type(error).__name__}") from None

    @cached_property
    def _client(self) -> Any:
        from botocore.config import Config
        from botocore.handlers import validate_bucket_name
        from botocore.session import Session

        # The login is already chosen, so AWS's profiles and files must not change anything.
        unset = {"profile": None, "ca_bundle": None, "config_file": os.devnull, "credentials_file": os.devnull}
        session = Session(session_vars={name: (None, None, value, None) for name, value in unset.items()})
        session.set_credentials("unused", "unused")  # prevents a search; each request gets its own key
        session.unregister("before-parameter-build.s3", validate_bucket_name)  # Ceph has names such as TENANT:BUCKET
        session.get_component("response_parser_factory").set_parser_defaults(timestamp_parser=str)  # no time is used
        session.register("before-sign.s3", self._prepare_signature)
        session.register("before-send.s3", self._send)
        client = session.create_client("s3", "us-east-1", endpoint_url=_PLACEHOLDER, config=Config(**_CONFIG))
        client.meta.events.register_first("needs-retry.s3", _forbid_redirect)
        return client

    def _prepare_signature(self, request: Any, **_: Any) -> None:
        """Set the request's endpoint, the current key (logins expire), and MD5, the only checksum that all stores support."""
        from botocore.credentials import Credentials

        key = self._find_key()
        credentials = Credentials(key["access_key_id"], key["secret_access_key"], key.get("token") or None)
        request.context.setdefault("signing", {}).update(request_credentials=credentials, region=self._region)
        request.url = self.url.rpartition("/")[0] + request.url.removeprefix(_PLACEHOLDER)
        for name in ("x-amz-checksum-crc32", "x-amz-sdk-checksum-algorithm", "Content-MD5", "Content-Type"):
            del request.headers[name]
        if request.data:
            request.headers["Content-MD5"] = base64.b64encode(hashlib.md5(request.data, usedforsecurity=False).digest()).decode()
            request.headers["Content-Type"] = "application/xml"

    def _find_key(self) -> Mapping[str, Any]:
        provider: Any = self._bucket.credential_provider
        try:
            key: Mapping[str, Any] = provider() if provider else self._bucket.config
        except Exception as error:  # of any of botocore's logins
            raise NoAccessKey(f"the login failed with {type(error).__name__}") from error
        if not key.get("secret_access_key"):
            key = {name: os.environ.get(variable, "") for name, variable in _KEY_VARIABLES.items()}
        if not key["secret_access_key"]:
            raise NoAccessKey("that needs an access key or a profile")
        return key

    def _send(self, request: Any, **_: Any) -> Any:
        from botocore.awsrequest import AWSResponse

        headers = {name: value.decode() if isinstance(value, bytes) else value for name, value in request.headers.items()}
        with open_url(request.url, self._calls.rules, headers, request.body or None, request.method) as response:
            chunks = [b"".join(response.iter_raw()).lstrip()]  # some stores send blanks while they join the parts of an upload
        return AWSResponse(request.url, response.status_code, response.headers, SimpleNamespace(stream=lambda: chunks))


def _forbid_redirect(request_dict: dict[str, Any], **_: Any) -> None:
    """Keep boto3 from trying another region, which would hide a wrong region that obstore and the nodes then fail on."""
    request_dict["context"].setdefault("s3_redirect", {})["redirected"] = True

"""Envelope encryption with AWS KMS: `awskms://KEY?region=REGION`, KEY = an id, `alias/NAME` or `/ARN`, as in Pulumi.

The service creates a data key for each new record and unwraps it once per run. The encryption context is the cluster's name: a
data key for one cluster is refused for another, and the service logs every use.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from sloth.contracts.assume_aws_roles import find_mfa_key
from sloth.errors import CredentialsError
from sloth.install_hints import suggest_extra_install
from sloth.model.secret import Secret
from sloth.state.aes_gcm_file_format import WrongPassphrase

_PARAMS = ("region", "profile")
_NOT_OURS = ("InvalidCiphertextException", "IncorrectKeyException")  # AWS KMS API reference, Decrypt


class AwsKms:
    """Implements `sloth.state.aes_gcm_file_format.Envelope` with AWS KMS. Raises CredentialsError for an invalid address."""

    def __init__(self, address: str, cluster: str, before: Callable[[], Secret]) -> None:
        self.name = address
        self._key, self._params = _parse_kms_address(address)
        self._context = {"sloth:cluster": cluster}
        self._before = before
        self._known: dict[bytes, bytes] = {}  # wrapped -> data key, so that the service is asked once

    def fresh(self) -> tuple[bytes, bytes]:
        """Return a new data key, plain and wrapped. Raises CredentialsError."""
        answer = self._ask("generate_data_key", KeyId=self._key, KeySpec="AES_256", EncryptionContext=self._context)
        data, wrapped = bytes(answer["Plaintext"]), bytes(answer["CiphertextBlob"])
        self._known[wrapped] = data
        return data, wrapped

    def unwrapped(self, wrapped: bytes) -> bytes:
        """Unwrap a data key. Raises WrongPassphrase, CredentialsError."""
        if wrapped not in self._known:
            answer = self._ask("decrypt", KeyId=self._key, CiphertextBlob=wrapped, EncryptionContext=self._context)
            self._known[wrapped] = bytes(answer["Plaintext"])
        return self._known[wrapped]

    def before(self) -> Secret:
        """The passphrase from before the service was used."""
        return self._before()

    def _ask(self, what: str, **values: Any) -> dict[str, Any]:
        try:
            import boto3
            from botocore.exceptions import BotoCoreError, ClientError
        except ImportError as error:
            raise CredentialsError(
                "credentials/no-boto3", "the library for AWS KMS is not installed", hint=suggest_extra_install("awskms")
            ) from error
        try:
            profile, region = self._params.get("profile"), self._params.get("region")
            session = boto3.Session(profile_name=profile, region_name=region, **find_mfa_key(profile, region))
            answer: dict[str, Any] = getattr(session.client("kms"), what)(**values)
        except ClientError as error:
            if what == "decrypt" and error.response.get("Error", {}).get("Code") in _NOT_OURS:
                raise WrongPassphrase("it was encrypted with another AWS KMS key, or for another cluster") from error
            raise self._refusal_error(error) from error
        except (BotoCoreError, ValueError) as error:
            raise self._refusal_error(error) from error
        return answer

    def _refusal_error(self, error: Exception) -> CredentialsError:
        return CredentialsError(
            "credentials/kms",
            f"AWS KMS refused the request for {self.name}",
            detail=str(error)[:600],
            where="$SLOTH_SECRETS_PROVIDER",
            hint="allow this user kms:GenerateDataKey and kms:Decrypt on that key",
        )


def _parse_kms_address(address: str) -> tuple[str, dict[str, str]]:
    parts = urlsplit(address)
    key = (parts.netloc + parts.path).lstrip("/")
    try:
        params = dict(parse_qsl(parts.query, strict_parsing=True)) if parts.query else {}
    except ValueError:
        params = {"": ""}
    if not key or parts.fragment or set(params) - set(_PARAMS):
        raise CredentialsError(
            "credentials/secrets-provider",
            f"{address} is not the address of an AWS KMS key",
            detail=f"parameters: {', '.join(_PARAMS)}",
            where="$SLOTH_SECRETS_PROVIDER",
            hint="fill in `export SLOTH_SECRETS_PROVIDER='awskms://alias/NAME?region=REGION'`",
        )
    return key, params

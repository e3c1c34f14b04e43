"""Reads and enables the versioning of an S3 bucket, which obstore cannot do."""

from __future__ import annotations

import ssl
import time
from typing import Any

from sloth.errors import StateError
from sloth.object_store.boto3_fallback_client import NoAccessKey, S3Client, S3Error
from sloth.object_store.object_version import Version
from sloth.object_store.parse_state_url import StateUrl

_IDLE_TIMEOUT = 8  # seconds without a byte
_PAUSES = (0.2, 1.0)  # seconds before further attempts


class StoreOutage(StateError):
    """The store failed or did not respond. The failure may be temporary."""


class NoVersioning(StateError):
    """The store does not support versioning requests."""


class Versioning:
    """A client for the object versions in a bucket, which uses the store's login. All methods raise StateError."""

    def __init__(self, client: S3Client, address: StateUrl) -> None:
        self._client = client
        self._address = address

    def is_enabled(self) -> bool:
        return bool(self._ask("get_bucket_versioning").get("Status") == "Enabled")

    def enable(self) -> None:
        """Enable versioning for the whole bucket. If versioning is already enabled, change nothing."""
        if self.is_enabled():
            return
        self._ask("put_bucket_versioning", VersioningConfiguration={"Status": "Enabled"})
        if not self.is_enabled():
            raise self._explain("the object store accepted the request, but does not report versioning as on")

    def list_versions(self, start: str) -> dict[str, list[Version]]:
        """Map the objects whose names begin with `start`, and are in no subfolder, to their versions, oldest first."""
        folder = f"{self._address.prefix}/".lstrip("/")
        markers: dict[str, str] = {}
        found: dict[str, list[Version]] = {}
        while True:
            page = self._ask("list_object_versions", Prefix=folder + start, Delimiter="/", **markers)
            for entry in page.get("Versions", ()):
                version = Version(entry.get("VersionId", ""), entry.get("ETag", ""), entry.get("Size", 0))
                found.setdefault(entry["Key"].removeprefix(folder), []).append(version)
            if not page.get("IsTruncated"):
                return {name: versions[::-1] for name, versions in found.items()}
            previous, markers = markers, {name: page.get(f"Next{name}", "") for name in ("KeyMarker", "VersionIdMarker")}
            if markers == previous:
                raise self._explain("the object store repeats a page of its list")

    def _ask(self, operation: str, **fields: Any) -> Any:
        pauses = list(_PAUSES)
        while True:
            try:
                return self._client.call(operation, _IDLE_TIMEOUT, **fields)
            except OSError as error:
                kind = _classify_error(error)
                if kind is not StoreOutage or not pauses:
                    raise self._explain(str(error), kind) from error
            time.sleep(pauses.pop(0))

    def _explain(self, reason: str, kind: type[StateError] = StateError) -> StateError:
        summary = f"cannot use the versioning of bucket {self._address.bucket}: {reason}"
        return kind("backup/versioning", summary, where=self._address.at(""), hint="sloth explain backup/versioning")


def _classify_error(error: OSError) -> type[StateError]:
    if isinstance(error, S3Error):
        return NoVersioning if error.status in (405, 501) else StoreOutage if error.may_pass else StateError
    # obstore has settings of its own for TLS, so it may read a bucket that is never trusted here.
    return StateError if isinstance(error, NoAccessKey | ssl.SSLCertVerificationError) else StoreOutage

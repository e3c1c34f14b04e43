"""Uploads to S3 in parts (S3 API reference, "CreateMultipartUpload").

obstore does not report how much of a part has been sent, so obstore can neither show progress nor distinguish a slow connection
from a stalled connection. boto3's `upload_fileobj` reads the source in threads that delay Ctrl-C while a store or a node does not
respond.
"""

from __future__ import annotations

import logging
import os
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from functools import partial
from typing import Any
from urllib.parse import unquote

from sloth.model.secret import Secret
from sloth.model.timeout_factor import stretched
from sloth.net.stream_chunks import split_into_parts
from sloth.object_store import transfers
from sloth.object_store.boto3_fallback_client import NoAccessKey, S3Client, S3Error

_IDLE_TIMEOUT = 60.0  # seconds without a byte
_JOIN_TIMEOUT = 900.0  # while the store joins the parts
_SHORT_TIMEOUT = 15.0  # of requests without a body
_IN_FLIGHT = 32 << 20  # bytes; small parts need more connections to fill a line
_LIBRARY_SETTINGS = ("AWS_SERVER_SIDE_ENCRYPTION", "AWS_SSE_", "AWS_PROXY_", "AWS_CHECKSUM_ALGORITHM")
_log = logging.getLogger(__name__)


class S3Upload:
    """A multipart upload. `signed`, a URL presigned by obstore, shows where obstore expects the object."""

    def __init__(self, client: S3Client, signed: Secret) -> None:
        self._client = client
        self._url = unquote(signed.reveal().partition("?")[0])
        self._id = ""
        self._tags: dict[int, str] = {}
        self._sent: dict[int, int] = {}  # bytes of each part
        self._cancelled = threading.Event()

    def begin(self) -> bool:
        """Start the upload. Return False if obstore must upload instead, as with a machine's role or obstore's own settings."""
        if any(name.startswith(_LIBRARY_SETTINGS) for name in os.environ) or not self._url.startswith(f"{self._client.url}/"):
            return False
        try:
            self._id = self._call_s3("create_multipart_upload").get("UploadId", "")
        except OSError as error:
            _log.debug("obstore uploads %s: %s", self._url, error)
        return bool(self._id)

    def send(self, pieces: Iterable[bytes], part_size: int, count: Callable[[int], None]) -> None:
        """Send the parts and join them, or abort the upload. Raises OSError, and what `pieces` raises."""
        running: set[Future[None]] = set()

        def wait_for_room(most: int) -> None:
            while len(running) > most:
                for ended in wait(running, 0.5, FIRST_COMPLETED).done:
                    running.remove(ended)
                    ended.result()
                count(sum(self._sent.values()))

        try:
            count(0)
            for part in split_into_parts(pieces, part_size):
                number = len(self._sent) + 1
                self._sent[number] = 0
                running.add(transfers.start_thread(partial(self._retry_request, partial(self._send_part, number, part))))
                del part  # its thread frees it
                wait_for_room(max(transfers.PARTS_AT_ONCE, _IN_FLIGHT // part_size) - 1)
            wait_for_room(0)
            self._retry_request(self._join_parts)
        except BaseException:
            self._cancelled.set()
            wait(running, 2)  # a part that arrives after the abort may stay
            self._abort()
            raise

    def _send_part(self, number: int, part: bytearray) -> None:
        def count(sent: int) -> None:
            if self._cancelled.is_set():
                raise InterruptedError
            self._sent[number] = max(sent, self._sent[number])

        response = self._call_s3("upload_part", _IDLE_TIMEOUT, count=count, UploadId=self._id, PartNumber=number, Body=part)
        self._tags[number] = response.get("ETag", "")

    def _join_parts(self) -> None:
        parts = {"Parts": [{"PartNumber": number, "ETag": tag} for number, tag in sorted(self._tags.items())]}
        if "ETag" not in self._call_s3("complete_multipart_upload", _JOIN_TIMEOUT, UploadId=self._id, MultipartUpload=parts):
            raise OSError("the object store did not join the parts")

    def _abort(self) -> None:
        try:
            self._call_s3("abort_multipart_upload", UploadId=self._id)
        except OSError as error:
            _log.warning("the parts of %s stay until a rule of the bucket removes them: %s", self._url, error)

    def _retry_request(self, request: Callable[[], None]) -> None:
        for pause in transfers.RETRY_PAUSES:
            try:
                return request()
            except OSError as error:
                is_final = isinstance(error, NoAccessKey) or (isinstance(error, S3Error) and not error.may_pass)
                if is_final or self._cancelled.wait(stretched(pause)):
                    raise
        return request()

    def _call_s3(self, operation: str, silence: float = _SHORT_TIMEOUT, **fields: Any) -> Any:
        return self._client.call(operation, silence, Key=self._url.removeprefix(f"{self._client.url}/"), **fields)

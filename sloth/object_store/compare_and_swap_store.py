"""Reads and writes objects with compare-and-swap in an S3, GCS or Azure bucket, through obstore.

A write may succeed although its response is lost, and the library's retry may then be rejected. Therefore the object is read
after every rejected write. Each content is unique (it has a nonce or an owner), so a writer can recognize its own write.
"""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import cached_property
from itertools import chain
from shlex import join, quote
from typing import TYPE_CHECKING, Any

from sloth.errors import StateError
from sloth.model.secret import Secret
from sloth.object_store.boto3_fallback_client import S3Client
from sloth.object_store.create_obstore_client import SMALLEST_PART, open_client, summarize_store_error
from sloth.object_store.parse_state_url import StateUrl
from sloth.object_store.s3_upload import S3Upload
from sloth.object_store.transfers import PARTS_AT_ONCE, SourceFailed, download, mark_source_errors, run_interruptibly, upload
from sloth.object_store.versioning import Versioning

if TYPE_CHECKING:
    from obstore import GetResult
    from obstore.store import ObjectStore as Bucket

_SMALL = 64 << 10  # bytes that need no time of their own
_MOST_PARTS = 10_000  # of an upload, at S3
_LARGEST_STREAM = 520 << 30  # 500 GiB, and room for what packing adds. Parts cannot grow on the way: R2 wants them equal.
_LONGEST_SIGNATURE = 7 * 86400  # seconds, at S3 and GCS
_ARCHIVED = "InvalidObjectState"  # S3: Glacier and its like
_NO_BUCKET_TEXTS = ("NoSuchBucket", "bucket does not exist", "ContainerNotFound")  # what S3, GCS and Azure say


@dataclass(frozen=True)
class Found:
    """An object as it was read or written."""

    data: bytes
    version: Mapping[str, str]  # e_tag and, where the store has it, version
    written: float  # Unix seconds by the store's clock; 0 = not asked


class Conflict(Exception):
    """The object differs from the expected version. `now` is the current object."""

    def __init__(self, now: Found | None) -> None:
        super().__init__("the object was changed")
        self.now = now


class _ConditionRefused(Exception):
    """The store has refused a write whose condition was met."""


class ObjectStore:
    """Objects below one prefix. All methods raise StateError if the store refuses or does not answer."""

    def __init__(self, bucket: Bucket, address: StateUrl, reopen: Callable[[int], Bucket] | None = None) -> None:
        self._reopen = reopen
        self._bucket = bucket
        self._address = address
        self._bare = False  # whether conditions are given without the quotes of an ETag: see `put`

    @property
    def url(self) -> StateUrl:
        return self._address

    def at(self, path: str) -> str:
        """URL of the object, for messages."""
        return self._address.at(path)

    def find_versioning(self) -> Versioning | None:
        """Return a client for the bucket's object versions, or None unless the store is S3."""
        return Versioning(self._s3, self._address) if self._s3 else None

    @cached_property
    def _s3(self) -> S3Client | None:
        from obstore.store import S3Store

        return S3Client(self._bucket, self._address) if isinstance(self._bucket, S3Store) else None

    def get(self, path: str) -> Found | None:
        import obstore

        with self._translate_errors(path):
            try:
                answer, data = run_interruptibly(lambda: _read_response(obstore.get(self._bucket, path)))
            except FileNotFoundError as error:
                if any(text in str(error) for text in _NO_BUCKET_TEXTS):
                    raise
                return None
            meta: Mapping[str, Any] = answer.meta
            return Found(data, _extract_version(meta), meta["last_modified"].timestamp())

    def put(self, path: str, data: bytes, expected: Found | None) -> Found:
        """Write `data` if the object is still `expected` (None = it does not exist). Raises Conflict otherwise."""
        try:
            return self._compare_and_swap(path, data, expected)
        except _ConditionRefused as refusal:
            self.probe_conditions(path)
            if self._address.is_s3_outside_aws():
                raise StateError(
                    "state/no-conditions",
                    f"the object store refuses to write {path}, although it is unchanged",
                    detail=f"Ceph does that to some objects in a bucket that once had versioning\n{refusal}",
                    where=self.at(path),
                    hint="sloth explain state/no-conditions",
                ) from refusal
            with self._translate_errors(path):
                raise OSError(str(refusal)) from refusal

    def probe_conditions(self, beside: str) -> bool:
        """Try conditional writes on a scratch object; false if the store ignores them. Raises StateError if it refuses them."""
        if not self._address.is_s3_outside_aws():
            return True
        path = f"{beside}.probe-{os.urandom(8).hex()}"
        try:
            first = self._compare_and_swap(path, b"created", None)
            self._compare_and_swap(path, b"replaced", first)
            for stale in (None, first):
                with suppress(Conflict):
                    self._compare_and_swap(path, b"stale", stale)
                    return False
            return True
        except (_ConditionRefused, Conflict) as refusal:
            raise self._explain_refused_conditions(refusal) from refusal
        finally:
            with suppress(StateError):
                self.delete(path)

    def _explain_refused_conditions(self, refusal: Exception) -> StateError:
        address, versioning = self._address, self.find_versioning()
        summary = f"bucket {address.bucket} refuses the conditional writes that the state needs"
        lines = [summarize_store_error(refusal)]
        with suppress(StateError):  # the key need not be allowed to ask
            if versioning and versioning.is_enabled():
                summary += ", as Ceph does while versioning is on"
                target = join(["--endpoint-url", address.endpoint, "--bucket", address.bucket])
                lines[:0] = [
                    "suspend the bucket's versioning; it then keeps no further versions, also of backups:",
                    f"aws s3api put-bucket-versioning {target} --versioning-configuration Status=Suspended",
                ]
        hint = "sloth explain state/no-conditions"
        return StateError("state/no-conditions", summary, detail="\n".join(lines), where=self.at(""), hint=hint)

    def _compare_and_swap(self, path: str, data: bytes, expected: Found | None) -> Found:
        """Write conditionally. Raises Conflict, _ConditionRefused.

        Ceph's gateway compares a condition with the bare ETag, S3 with the quoted one. If a store refuses although the object is
        the expected one, the write is repeated without quotes.
        """
        from obstore.exceptions import AlreadyExistsError, PreconditionError

        for bare in dict.fromkeys((self._bare, True)):
            try:
                found: Found | None = self._put(path, data, expected, bare=bare)
            except Exception as error:  # whatever it says, the object tells what happened
                found, refusal = self._check_failed_write(path, data, expected, error), error
            if found:
                self._bare |= bare
                return found
            if expected is None or not isinstance(refusal, PreconditionError):
                break
        if isinstance(refusal, PreconditionError | AlreadyExistsError) or "501 Not Implemented" in str(refusal):
            raise _ConditionRefused(summarize_store_error(refusal)) from refusal
        with self._translate_errors(path):
            raise refusal

    def _put(self, path: str, data: bytes, expected: Found | None, *, bare: bool) -> Found:
        import obstore

        mode: Any = "create" if expected is None else dict(expected.version)
        if bare and "e_tag" in mode:
            mode["e_tag"] = mode["e_tag"].strip('"')
        bucket = self._open_for_size(len(data))
        answer: Mapping[str, Any] = run_interruptibly(lambda: obstore.put(bucket, path, data, mode=mode, use_multipart=False))
        return Found(data, _extract_version(answer), 0)

    def overwrite(self, path: str, data: bytes) -> None:
        """Write unconditionally."""
        import obstore

        with self._translate_errors(path):
            run_interruptibly(lambda: obstore.put(self._open_for_size(len(data)), path, data, use_multipart=False))

    def delete(self, path: str) -> None:
        """Delete the object if it exists."""
        import obstore

        with self._translate_errors(path), suppress(FileNotFoundError):
            run_interruptibly(lambda: obstore.delete(self._bucket, path))

    def measure(self, path: str) -> int | None:
        """Bytes of the object; None if it does not exist."""
        import obstore

        with self._translate_errors(path), suppress(FileNotFoundError):
            return int(run_interruptibly(lambda: obstore.head(self._bucket, path))["size"])
        return None

    def read(self, path: str) -> bytes:
        """Content of the object; b"" if it does not exist."""
        found = self.get(path)
        return found.data if found else b""

    def upload(self, path: str, pieces: Iterable[bytes], size: int, report: Callable[[int, int], None] | None) -> None:
        """Upload unconditionally; a `size` of 0 is unknown. A failure leaves no object. Errors of `pieces` pass unchanged."""
        part_size = max(SMALLEST_PART, math.ceil((size or _LARGEST_STREAM) / _MOST_PARTS))
        try:
            with self._translate_errors(path):
                self._upload(path, mark_source_errors(pieces), part_size, lambda done: report(done, size) if report else None)
            return
        except SourceFailed as failure:
            error = failure.error
        raise error

    def _upload(self, path: str, pieces: Iterator[bytes], part_size: int, count: Callable[[int], None]) -> None:
        start = b""
        for piece in pieces:
            start += piece
            if len(start) > _SMALL:
                break
        else:
            self.overwrite(path, start)
            count(len(start))
            return
        pieces = chain([start], pieces)
        signed = self.presign(path, 1) if self._s3 else None
        own = S3Upload(self._s3, signed) if self._s3 and signed else None
        has_begun = own.begin() if own else False
        if own and has_begun:
            own.send(pieces, part_size, count)
        else:
            self._list(path)  # a store that is away fails here, and not after the long patience with a part
            upload(self._open_for_size(PARTS_AT_ONCE * part_size), path, pieces, part_size, count)

    def _open_for_size(self, size: int) -> Bucket:
        """Return a client whose timeout allows sending `size` bytes over a slow connection."""
        # The library counts the time in which it sends as silence, and tells nothing about its progress.
        return self._reopen(size) if self._reopen and size > _SMALL else self._bucket

    def presign(self, path: str, seconds: int) -> Secret | None:
        """Sign a URL to GET the object, or return None if the login cannot sign. The URL expires with a temporary login."""
        import obstore

        bucket: Any = self._bucket
        lifetime = timedelta(seconds=min(seconds, _LONGEST_SIGNATURE))
        try:
            return Secret(run_interruptibly(lambda: obstore.sign(bucket, "GET", path, lifetime)))
        except Exception:  # also those of a login's own library
            return None

    def read_start(self, path: str, count: int) -> bytes:
        """Read the first bytes of an object. Raises an error if it does not exist."""
        import obstore

        with self._translate_errors(path):
            return bytes(run_interruptibly(lambda: obstore.get_range(self._bucket, path, start=0, end=count)))

    def pieces(self, path: str, version: str = "") -> Iterator[bytes]:
        """Yield the content of the object, or of that version, in chunks. Raises an error if it does not exist."""
        with self._translate_errors(path):
            yield from download(self._bucket, path, version)

    def names(self, folder: str) -> list[str]:
        """Names of the objects directly below a folder."""
        return sorted(self.sizes(folder))

    def sizes(self, folder: str) -> dict[str, int]:
        """Names and sizes in bytes of the objects directly below a folder."""
        return {name: size for name, (size, _) in self.survey(folder)[0].items()}

    def list_sizes_after(self, folder: str, after: str) -> dict[str, int]:
        """Return the names and sizes of the objects that sort after `after`. The directory must have no subdirectories."""
        import obstore

        offset = f"{folder}/{after}" if after else None
        with self._translate_errors(folder):
            listed = run_interruptibly(lambda: obstore.list(self._bucket, folder, offset=offset).collect())
        return {found["path"].rpartition("/")[2]: found["size"] for found in listed}

    def survey(self, folder: str) -> tuple[dict[str, tuple[int, str]], list[str]]:
        """List what is directly below a folder: the objects, with their size and ETag, and the folders."""
        listed = self._list(folder)
        objects = {found["path"].rpartition("/")[2]: (found["size"], found.get("e_tag") or "") for found in listed["objects"]}
        return objects, sorted(path.rstrip("/").rpartition("/")[2] for path in listed["common_prefixes"])

    def folders(self, folder: str) -> list[str]:
        """Names of the folders directly below a folder."""
        return self.survey(folder)[1]

    def clock(self, path: str) -> float:
        """The store's time in Unix seconds, from an object written now. Clocks of hosts are never compared."""
        self.overwrite(path, os.urandom(8))
        found = self.get(path)
        return found.written if found else 0.0

    def age(self, path: str) -> float:
        """Seconds since the object was written, by the store's clock; 0 if it does not exist."""
        found = self.get(path)
        now = self.clock("clock") if found else 0.0
        self.delete("clock")
        return now - found.written if found else 0.0

    def _list(self, folder: str) -> Mapping[str, Any]:
        import obstore

        with self._translate_errors(folder):
            found: Mapping[str, Any] = run_interruptibly(lambda: obstore.list_with_delimiter(self._bucket, folder))
            return found

    def _check_failed_write(self, path: str, data: bytes, expected: Found | None, error: Exception) -> Found | None:
        """Read the object after a failed write.

        Return the object if the write succeeded after all, or None if the object is unchanged. Raises Conflict if another run
        wrote the object.
        """
        try:
            now = self.get(path)
        except StateError:
            with self._translate_errors(path):
                raise error from None
        if now and now.data == data:
            return now
        if (now.version if now else None) != (expected.version if expected else None):
            raise Conflict(now) from error
        return None

    def _archived_error(self, path: str, error: Exception) -> StateError:
        bucket, _, key = self.at(path).partition("://")[2].partition("/")
        return StateError(
            "state/archived",
            f"{path} was moved to an archive tier and must be restored first",
            detail=summarize_store_error(error),
            where=self.at(path),
            hint=f"aws s3api restore-object --bucket {bucket} --key {quote(key)} --restore-request Days=3",
        )

    @contextmanager
    def _translate_errors(self, path: str) -> Iterator[None]:
        from obstore.exceptions import BaseError, PermissionDeniedError, UnauthenticatedError

        try:
            yield
        except (PermissionDeniedError, UnauthenticatedError, PermissionError) as error:
            if _ARCHIVED in str(error):
                raise self._archived_error(path, error) from error
            raise StateError(
                "state/denied",
                "the object store rejected the credentials",
                detail=summarize_store_error(error),
                where=self.at(path),
                hint="check the credentials of the object store: docs/reference/state.md lists the required permissions",
            ) from error
        except (BaseError, OSError, ValueError, TypeError) as error:
            if any(text in str(error) for text in _NO_BUCKET_TEXTS):
                raise StateError(
                    "state/no-bucket",
                    f"bucket {self._address.bucket} not found",
                    detail=summarize_store_error(error),
                    where=self.at(path),
                    hint="create it as a private bucket, or correct --state",
                ) from error
            if "/latest/api/token" in str(error):  # without keys, obstore asks for the role of an EC2 machine
                hint = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
                summary = "no credentials were found for the object store"
                raise StateError("state/unreachable", summary, where=self.at(path), hint=hint) from error
            raise StateError(
                "state/unreachable",
                "the object store timed out" if _is_timeout(error) else "the request to the object store failed",
                detail=summarize_store_error(error),
                where=self.at(path),
                hint="run the same command again; it first checks what was saved",
            ) from error


def _is_timeout(error: Exception) -> bool:
    return any(text in str(error) for text in ("timed out", "TimedOut"))


def _extract_version(meta: Mapping[str, Any]) -> dict[str, str]:
    return {name: meta[name] for name in ("e_tag", "version") if meta.get(name) is not None}


def _read_response(answer: GetResult) -> tuple[GetResult, bytes]:
    return answer, bytes(answer.bytes())


def connect(address: StateUrl, credentials: Mapping[str, str] | None = None) -> ObjectStore:
    """Open the bucket at an address with these credentials, or those in the environment. Raises StateError, UsageError."""
    bucket, reopen = open_client(address, credentials)
    return ObjectStore(bucket, address, reopen)

"""Downloads artifacts from the projects' release servers, and verifies them against their published checksums."""

from __future__ import annotations

import hashlib
import re
import tarfile
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import replace
from http import HTTPStatus
from pathlib import PurePosixPath
from typing import IO
from urllib.parse import urlsplit

from sloth.artifacts.artifact_list_json_format import is_pinned_by_manifest
from sloth.artifacts.blob_store import Store, Stored, image_key
from sloth.artifacts.detect_release_server_outage import detect_outage
from sloth.artifacts.download_addon_manifests import describe_file_recipe, fetch_file
from sloth.artifacts.http_download import LIMIT, Http, Refused
from sloth.artifacts.lock_file import Lock
from sloth.artifacts.mirror_layout import ARCH, Variant
from sloth.artifacts.registry_mirrors_and_auth import Registries, build_origin_endpoint
from sloth.artifacts.registry_pull import parse_image_reference, pull_image_archive, resolve_image
from sloth.contracts.provider import Emit
from sloth.errors import MachinesError
from sloth.model.node_binary_and_image_types import Artifact, Kind, Need
from sloth.model.progress_event_types import Event

_AT_ONCE = 4  # files
_STEP = 4 << 20  # bytes between two progress events
_SHA256 = re.compile(r"\b[0-9a-f]{64}\b")
_SHA1 = re.compile(r"\b[0-9a-f]{40}\b")
_CHUNK = 1 << 20  # bytes


class Upstream:
    """Downloads artifacts from their upstream servers into a store."""

    def __init__(
        self,
        store: Store,
        emit: Emit,
        *,
        http: Http | None = None,
        arch: str = ARCH,
        registries: Registries | None = None,
        lock: Lock | None = None,
        update: Collection[str] = (),
    ) -> None:
        """Create a downloader. Images are pulled by their digests in `lock`, but tags are resolved again for `update`."""
        self._store = store
        self._emit = emit
        self._http = http or Http()
        self._arch = arch
        self._registries = registries or Registries()
        self._lock = lock or Lock(None)
        self._update = update
        self._archives: dict[str, Stored] = {}  # by URL

    def fetch(self, needs: Sequence[Need]) -> list[tuple[Artifact, Stored]]:
        """Download the artifacts in parallel, and return them in order. Raises MachinesError for the first failure."""
        with ThreadPoolExecutor(_AT_ONCE, thread_name_prefix="fetch") as pool:
            return list(pool.map(self._fetch_artifact, needs))

    def pin(self, needs: Sequence[Need]) -> list[tuple[Artifact, Stored | None]]:
        """Work like `fetch`, but download only the artifacts that cannot be pinned by a published digest."""
        with ThreadPoolExecutor(_AT_ONCE, thread_name_prefix="fetch") as pool:
            return list(pool.map(self._pin_one, needs))

    def fetch_pinned(self, artifact: Artifact) -> Stored:
        """Return the file of a pinned program or image; downloads it unless the store has it. Raises MachinesError."""
        by_manifest = is_pinned_by_manifest(artifact)
        known = self._store.recall(image_key(artifact.ref, artifact.digest)) if by_manifest else self._store.get(artifact.sha256)
        if known:
            return known
        kind: Kind = "image" if artifact.ref else "binary"
        need = Need(name=artifact.name, version=artifact.version, kind=kind, ref=artifact.ref, url=artifact.url)
        with self._explain_refusal(self._variant(need)):
            if artifact.ref:
                return self._pull(artifact.ref, artifact.digest)
            if not artifact.member:
                return self._download(artifact.url, artifact.sha256)
            member = _extract_member(self._download_archive(artifact.url), artifact.member, artifact.url)
            return self._store.put(member, expect=artifact.sha256, what=f"{artifact.member} in {artifact.url}")

    def _download_archive(self, url: str) -> Stored:
        """Download an archive only once for all the files that are extracted from the archive. Each file has its own pin."""
        with self._store.alone(_lock_name(url)):
            if url not in self._archives:
                self._archives[url] = self._download(url, "")
            return self._archives[url]

    def _pin_one(self, need: Need) -> tuple[Artifact, Stored | None]:
        variant = self._variant(need)
        with self._explain_refusal(variant):
            artifact = self._pin_image_by_manifest(variant) if need.kind == "image" else self._pin_binary_by_checksum(variant)
        return (artifact, None) if artifact else self._fetch_artifact(need)

    def _pin_image_by_manifest(self, variant: Variant) -> Artifact | None:
        """Describe the image by the digest of its manifest, so that the image can be pinned without a download.

        Return None if the image has a pin without a digest, or if this machine has the image.
        """
        if self._lock.pin(variant) or self._store.recall(self._tag_key(variant)):
            return None
        # Registries count manifests against their limits: a run that failed at the last image must not ask for all again.
        key = f"{self._tag_key(variant)}.manifest"
        if not self._store.note(key):
            digest, size = resolve_image(variant.ref, http=self._http, arch=self._arch, registries=self._registries)
            self._store.note(key, f"{digest} {size}")
        digest, size_text = self._store.note(key).split()
        return replace(variant.artifact(sha256=digest.removeprefix("sha256:"), size=int(size_text)), digest=digest)

    def _pin_binary_by_checksum(self, variant: Variant) -> Artifact | None:
        """Return the program as pinned by its published checksum; None if only a download tells its digest or size."""
        need = variant.need
        if need.kind != "binary" or need.member or need.sha1:
            return None
        url = variant.fill(need.url)
        sha256 = parse_published_checksum(self._http.read(variant.fill(need.checksum_url)).decode(errors="replace"), url)
        # After a failure the download follows, which retries and explains.
        with suppress(Refused, OSError, ValueError), self._http.open(url, {}, method="HEAD") as answer:
            size = int(answer.headers.get("Content-Length") or 0)
            return variant.artifact(sha256=sha256, size=size) if size > 0 else None
        return None

    def outage(self, needs: Sequence[Need]) -> list[str]:
        """List the problem of each server of these programs and images, if all servers are unreachable.

        Raises MachinesError if no server works although something responds.
        """
        return detect_outage(
            [_get_probe_url(self._variant(need), self._http) for need in needs if need.kind != "file"], self._http
        )

    def _variant(self, need: Need) -> Variant:
        return Variant(need=need, origin="upstream", arch=self._arch)

    def _fetch_artifact(self, need: Need) -> tuple[Artifact, Stored]:
        variant = self._variant(need)
        with self._explain_refusal(variant):
            blob = self._file(variant)
        return variant.artifact(sha256=blob.sha256, size=blob.size, recipe=describe_file_recipe(need)), blob

    @contextmanager
    def _explain_refusal(self, variant: Variant) -> Iterator[None]:
        need = variant.need
        try:
            yield
        except Refused as error:
            address = variant.ref or variant.fill(need.url)
            raise MachinesError(
                "artifacts/not-upstream",
                f"cannot download {need.name} {variant.version} from {address}: {error}",
                detail=f"the response came from {error.host}" if error.host else "",
                hint=self._build_refusal_hint(variant, error),
            ) from error
        except MachinesError as error:
            if error.code == "artifacts/rate-limited" and variant.ref:
                error.hint = _registry_hint(variant.ref)
            raise

    def _build_refusal_hint(self, variant: Variant, error: Refused) -> str:
        if variant.ref and error.status != HTTPStatus.NOT_FOUND:
            return _registry_hint(variant.ref)
        if (pin := self._lock.pin(variant)) and pin.digest:
            return f"the pinned image is gone; to pin the tag's current one, run `sloth mirror create --update {pin.name}`"
        return f"set spec.artifacts.{'source to build, or spec.artifacts.' if variant.need.source else ''}mirror"

    def _file(self, variant: Variant) -> Stored:
        if variant.need.kind == "file":
            return fetch_file(variant, self._store, self._http, self._registries)
        return self._fetch_image(variant) if variant.need.kind == "image" else self._fetch_binary(variant)

    def _fetch_image(self, variant: Variant) -> Stored:
        pin = self._lock.pin(variant)
        # No lock is written until all is there: without this, a run that fails at the last image pulls all others again.
        key = self._tag_key(variant)
        if not pin and variant.need.name not in self._update and (known := self._store.recall(key)):
            return known
        digest = pin.digest if pin else ""
        blob = self._pull(variant.ref, digest)
        if not digest:
            self._store.remember(key, blob)
        return blob

    def _tag_key(self, variant: Variant) -> str:
        return hashlib.sha256(f"pulled {variant.ref} {self._arch}".encode()).hexdigest()

    def _pull(self, ref: str, digest: str) -> Stored:
        with self._store.scratch() as folder:
            archive, progress = folder / "image.tar", self._progress_reporter(ref)
            pull_image_archive(
                ref, archive, http=self._http, arch=self._arch, progress=progress, digest=digest, registries=self._registries
            )
            blob = self._store.adopt(archive)
        if digest:
            self._store.remember(image_key(ref, digest), blob)
        return blob

    def _fetch_binary(self, variant: Variant) -> Stored:
        need = variant.need
        url, sums = variant.fill(need.url), variant.fill(need.checksum_url)
        with self._store.alone(_lock_name(url)):
            expect = parse_published_checksum(self._http.read(sums).decode(errors="replace"), url, sha1=need.sha1)
            whole = self._store.get(expect) or self._download(url, expect)
        if not need.member:
            return whole
        return self._store.put(_extract_member(whole, variant.fill(need.member), url))

    def _download(self, url: str, expect: str) -> Stored:
        chunks = self._http.chunks(url, progress=self._progress_reporter(url))
        if _SHA1.fullmatch(expect):
            return self._store.put(_verify_sha1(chunks, expect, url))
        return self._store.put(chunks, expect=expect, what=url)

    def _progress_reporter(self, title: str) -> Callable[[int, int], None]:
        last = [-_STEP]

        def report_progress(done: int, total: int) -> None:
            if done - last[0] >= _STEP or done == total:
                last[0] = done
                self._emit(Event(kind="progress", title=f"download {title}", done=done, total=total))

        return report_progress


def _lock_name(url: str) -> str:
    return f"fetch-{PurePosixPath(urlsplit(url).path).name}"


def is_not_found(error: MachinesError) -> bool:
    """Whether the download failed because the server has no such file or image."""
    return isinstance(error.__cause__, Refused) and error.__cause__.status == HTTPStatus.NOT_FOUND


def parse_published_checksum(text: str, url: str, *, sha1: bool = False) -> str:
    """Return the SHA-256 that the checksum file `text` lists for the file at `url`. Raises MachinesError.

    With `sha1`, a SHA-1 is accepted if there is no SHA-256.
    """
    name = PurePosixPath(urlsplit(url).path).name
    found = _find_checksum(text, name, _SHA256) or (_find_checksum(text, name, _SHA1) if sha1 else "")
    if found:
        return found
    raise MachinesError(
        "artifacts/no-checksum",
        f"no {'checksum' if sha1 else 'SHA-256'} is published for {url}",
        detail=text[:500],
        hint="set spec.artifacts.source to build, or spec.artifacts.mirror",
    )


def _find_checksum(text: str, name: str, kind: re.Pattern[str]) -> str:
    """The digest in a checksum file for that file name; "" if there is none."""
    lines = [line.split() for line in text.splitlines() if kind.match(line)]
    for words in lines:
        if len(words) > 1 and PurePosixPath(words[-1].lstrip("*")).name == name:
            return words[0]
    return lines[0][0] if len(lines) == 1 and len(lines[0]) == 1 else ""


def _verify_sha1(chunks: Iterable[bytes], expect: str, url: str) -> Iterator[bytes]:
    """Yield the chunks unchanged. Raises MachinesError at the end if their SHA-1 differs from `expect`."""
    digest = hashlib.sha1(usedforsecurity=False)
    for chunk in chunks:
        digest.update(chunk)
        yield chunk
    if digest.hexdigest() != expect:
        raise MachinesError(
            "artifacts/wrong-content",
            f"{url} does not match its checksum",
            detail=f"promised: sha1 {expect}\ngot:      sha1 {digest.hexdigest()}",
            hint="run the command again; if the error persists, do not trust the source",
        )


def _extract_member(archive: Stored, member: str, url: str) -> Iterator[bytes]:
    """Yield one regular file of a tar.gz."""
    wanted = PurePosixPath(member)
    try:
        with tarfile.open(archive.path, "r:gz") as tar:
            for entry in tar:
                if PurePosixPath(entry.name) == wanted and entry.isfile() and entry.size <= LIMIT:
                    stream: IO[bytes] | None = tar.extractfile(entry)
                    while stream and (chunk := stream.read(_CHUNK)):
                        yield chunk
                    return
    except (tarfile.TarError, EOFError, OSError) as error:
        raise _build_extraction_error(url, member, str(error)) from None
    raise _build_extraction_error(url, member, "the archive does not contain this file")


def _build_extraction_error(url: str, member: str, why: str) -> MachinesError:
    return MachinesError(
        "artifacts/not-in-archive",
        f"cannot extract {member} from {url}: {why}",
        hint="set spec.artifacts.source to build, or spec.artifacts.mirror",
    )


def _registry_hint(ref: str) -> str:
    host = parse_image_reference(ref).host
    return f"run `docker login {host}`, or give {host} a mirror in spec.kubernetes.registries.mirrors"


def _get_probe_url(variant: Variant, http: Http) -> str:
    """Return a URL that always exists on the artifact's server."""
    if variant.need.kind == "image":
        return f"{build_origin_endpoint(parse_image_reference(variant.ref).host, http).root}/"
    return variant.fill(variant.need.checksum_url)

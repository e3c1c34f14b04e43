"""Fetches artifacts from an external mirror, which is a directory or a URL, and compares its index with `sloth.lock`."""

from __future__ import annotations

from collections.abc import Generator, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from io import BytesIO
from pathlib import Path
from urllib.parse import urlsplit

from sloth.artifacts.artifact_list_json_format import Entry, is_pinned_by_manifest, parse_index
from sloth.artifacts.blob_store import Store, Stored, image_key, mirror_listing_key
from sloth.artifacts.http_download import LIMIT, Http, Refused
from sloth.artifacts.local_mirror_directory import INDEX
from sloth.artifacts.lock_file import Lock
from sloth.artifacts.mirror_layout import ARCH, Origin, Variant
from sloth.artifacts.write_oci_archive import is_archive_of_manifest, read_manifest_digest
from sloth.contracts.provider import Emit
from sloth.errors import ConfigError, MachinesError
from sloth.model.node_binary_and_image_types import Artifact, Need
from sloth.model.progress_event_types import Event

_CHUNK = 1 << 20  # bytes
_HEAD = 8 << 10  # bytes at the start of an image's archive that hold its index
# Plain http is accepted: a mirror in a machine room seldom has a certificate, and every file is compared with its digest.
MIRROR_HTTP = Http(schemes=frozenset({"https", "http"}))


class ExternalMirror:
    """Read-only access to one external mirror."""

    def __init__(self, address: str, store: Store, emit: Emit, *, http: Http = MIRROR_HTTP, arch: str = ARCH) -> None:
        """Open the mirror at `address`, which is a URL or a directory. Raises ConfigError for any other address."""
        self._address = address.rstrip("/") or "/"
        self._remote = "://" in address
        self._store = store
        self._emit = emit
        self._http = http
        self._arch = arch
        if self._remote and (urlsplit(address).scheme not in http.schemes or "@" in urlsplit(address).netloc):
            raise ConfigError(
                "artifacts/mirror-address",
                "spec.artifacts.mirror must be a directory or an http(s) URL without a password",
                detail=f"scheme {urlsplit(address).scheme}, host {urlsplit(address).hostname}",
                hint="use https://mirror.example.com/sloth or /srv/mirror",
            )

    def fetch(self, needs: Sequence[Need], lock: Lock) -> list[tuple[Artifact, Stored]]:
        """Fetch the needed artifacts in order, and compare them with the lock file. Raises MachinesError or StateError."""
        return [(artifact, self._fetch_artifact(artifact)) for artifact in self._select_artifacts(needs, self.index(), lock)]

    def pin(self, needs: Sequence[Need], lock: Lock) -> list[tuple[Artifact, Stored | None]]:
        """Work like `fetch`, but do not download programs and images. The nodes download and verify these files."""
        index = self.index()
        entries = {each.file: each for each in (*index, *lock.entries)}  # the lock wins
        return [
            self._pin_without_download(artifact, entries[artifact.file])
            for artifact in self._select_artifacts(needs, index, lock)
        ]

    def _pin_without_download(self, artifact: Artifact, entry: Entry) -> tuple[Artifact, Stored | None]:
        if artifact.kind == "file" or self._store.get(artifact.sha256):
            return artifact, self._fetch_artifact(artifact)
        digest = entry.digest
        if artifact.kind == "image" and artifact.origin == "source":  # no list has its digest, and the nodes' steps name it
            digest = self._peek_digest(artifact)
        if artifact.kind == "image" and not digest:
            return artifact, self._fetch_artifact(artifact)
        self._store.note(mirror_listing_key(artifact.sha256), digest or artifact.kind)
        return replace(artifact, size=entry.size, digest=digest), None

    def _peek_digest(self, image: Artifact) -> str:
        """Read the digest of an image's manifest from the start of the image archive. Return "" if no digest is found."""
        head = b""
        with closing(self._read_chunks(image.file, image.size, {"Range": f"bytes=0-{_HEAD - 1}"})) as chunks:
            for chunk in chunks:
                head += chunk
                if len(head) >= _HEAD:  # the server may ignore the range
                    break
        return read_manifest_digest(BytesIO(head))

    def _select_artifacts(self, needs: Sequence[Need], index: Sequence[Entry], lock: Lock) -> list[Artifact]:
        """Find the needed artifacts in the index, and compare the artifacts with the lock file.

        An optional artifact without a pin is selected only if the mirror holds upstream releases and has that artifact.
        """
        required = [need for need in needs if not need.optional or lock.pin(self._make_upstream_variant(need))]
        files = {each.file for each in index}
        released = all(self._find_in_index(need, index, lock).origin == "upstream" for need in required)
        offered = [need for need in needs if need in required or (released and self._make_upstream_variant(need).file in files)]
        found = [self._find_in_index(need, index, lock) for need in offered]
        manifests = {pin.file: pin.digest for pin in lock.entries if is_pinned_by_manifest(pin)}
        for artifact in found:
            lock.check(self._with_verified_digest(artifact, manifests[artifact.file]) if artifact.file in manifests else artifact)
        return found

    def _with_verified_digest(self, image: Artifact, digest: str) -> Artifact:
        """Fetch the image's archive, and set `digest` on the image only if the archive matches it.

        The index could claim any digest.
        """
        blob = self._fetch_artifact(image)
        with self._store.scratch() as folder:
            if not is_archive_of_manifest(blob.path, image.ref, digest, folder):
                return image
        self._store.remember(image_key(image.ref, digest), blob)
        return replace(image, digest=digest)

    def _make_upstream_variant(self, need: Need) -> Variant:
        return Variant(need=need, origin="upstream", arch=self._arch)

    def _find_in_index(self, need: Need, index: Sequence[Entry], lock: Lock) -> Artifact:
        origins: tuple[Origin, ...] = ("source", "upstream")
        variants = [Variant(need=need, origin=origin, arch=self._arch) for origin in origins]
        listed = {(each.name, each.kind, each.file, each.origin): each for each in index}
        pinned = {pin.origin for variant in variants if (pin := lock.pin(variant))}
        for variant in sorted(variants, key=lambda each: each.origin not in pinned):
            each = listed.get((need.name, need.kind, variant.file, variant.origin))
            if each:
                return variant.artifact(sha256=each.sha256, size=each.size, recipe=each.recipe)
        option = "" if self._arch == ARCH else f" --arch {self._arch}"
        raise MachinesError(
            "artifacts/not-in-mirror",
            f"{need.name} {need.version} not found in the mirror {self._address}",
            detail=f"searched its {INDEX} for {' and '.join(sorted({variant.file for variant in variants}))}",
            hint=f"complete the mirror where it is maintained, with `sloth mirror create{option}`",
        )

    def _fetch_artifact(self, artifact: Artifact) -> Stored:
        known = self._store.get(artifact.sha256)
        if known:
            return known
        self._emit(Event(kind="machine", title=f"download {artifact.file}", detail=self._address))
        what = f"{self._address}/{artifact.file}"
        return self._store.put(self._read_chunks(artifact.file, artifact.size), expect=artifact.sha256, what=what)

    def read(self, name: str, limit: int) -> bytes:
        """Return a small file. Raises MachinesError."""
        return b"".join(self._read_chunks(name, limit))

    def index(self) -> list[Entry]:
        """Return the entries of the mirror's index. Raises MachinesError."""
        try:
            return parse_index(self.read(INDEX, 1 << 24).decode())
        except ValueError as error:
            raise MachinesError(
                "artifacts/not-a-mirror",
                f"{self._address}/{INDEX} is not the index of a mirror: {error}",
                hint="sloth explain artifacts/not-a-mirror",
            ) from None

    def _read_chunks(self, name: str, limit: int, headers: Mapping[str, str] | None = None) -> Generator[bytes, None, None]:
        """Yield the content of a file in the mirror, at most `limit` bytes. Raises MachinesError."""
        try:
            if self._remote:
                yield from self._http.chunks(f"{self._address}/{name}", headers=headers, limit=min(limit, LIMIT))
                return
            with (Path(self._address).expanduser() / name).open("rb") as stream:
                while chunk := stream.read(_CHUNK):
                    yield chunk
        except (Refused, OSError) as error:
            raise MachinesError(
                "artifacts/missing-in-mirror",
                f"cannot read {name} from the mirror {self._address}: {error}",
                hint="complete the mirror where it is maintained, with `sloth mirror create`",
            ) from None

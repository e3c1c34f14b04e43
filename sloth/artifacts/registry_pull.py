"""Pulls images with the OCI distribution protocol (github.com/opencontainers/distribution-spec)."""

from __future__ import annotations

import hashlib
import json
import re
import shutil
import tarfile
import tempfile
import zlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Any, TypeVar
from urllib.parse import urljoin

from sloth.artifacts import write_oci_archive
from sloth.artifacts.http_download import Http, OnProgress, Refused
from sloth.artifacts.registry_mirrors_and_auth import Endpoint, Registries, build_origin_endpoint
from sloth.errors import MachinesError
from sloth.files.extract_tar_safely import extract

T = TypeVar("T")
_INDEXES = (write_oci_archive.INDEX, "application/vnd.docker.distribution.manifest.list.v2+json")
_MANIFESTS = (write_oci_archive.MANIFEST, "application/vnd.docker.distribution.manifest.v2+json")
_NEXT = re.compile(r'<([^>]+)>\s*;\s*rel="?next')
_TITLE = "org.opencontainers.image.title"  # `oras push` makes each file a layer, and notes its name so
_NO_FILES = ("application/vnd.oci.empty.v1+json", "application/vnd.cncf.helm.chart.provenance.v1.prov")
_PAGES = 500  # of tags; some registries send 100 on each


@dataclass(frozen=True, kw_only=True)
class Name:
    """The parts of an image reference."""

    host: str
    repository: str
    tag: str  # or the digest, if the reference has one


def parse_image_reference(ref: str) -> Name:
    """Parse a reference such as `registry.k8s.io/coredns/coredns:v1`, also with `@DIGEST`. Raises ValueError."""
    name, _, digest = ref.partition("@")
    host, slash, rest = name.partition("/")
    repository, _, tag = rest.partition(":")
    if not slash or not (tag or digest) or not repository or not ("." in host or ":" in host or host == "localhost"):
        raise ValueError(f"{ref!r} must be HOST/NAME:TAG")
    return Name(host=host, repository=repository, tag=digest or tag)


def pull_image_archive(
    ref: str,
    target: Path,
    *,
    http: Http,
    arch: str,
    progress: OnProgress | None = None,
    digest: str = "",
    registries: Registries | None = None,
) -> None:
    """Pull the image into the archive `target`, and verify every digest. Raises Refused or MachinesError.

    If the manifest's `digest` is given, the digest selects the image and the tag only names the image. The registry's mirrors are
    tried first. `progress` counts the bytes of the whole image.
    """
    _try_mirrors_then_registry(
        ref, http, registries, lambda source: replace(source, progress=progress).write(target, arch, digest)
    )


def resolve_image(ref: str, *, http: Http, arch: str, registries: Registries | None = None) -> tuple[str, int]:
    """Return the digest of the tag's manifest for that architecture, and the bytes of its blobs. Downloads no layer.

    Raises Refused or MachinesError.
    """
    return _try_mirrors_then_registry(ref, http, registries, lambda source: source.resolve(arch))


def _try_mirrors_then_registry(ref: str, http: Http, registries: Registries | None, work: Callable[[_Pull], T]) -> T:
    """Call `work` with each of the registry's mirrors until a call succeeds, and otherwise with the registry itself."""
    registries, host = registries or Registries(), parse_image_reference(ref).host
    for mirror in registries.list_mirrors(host, http):
        try:
            return work(_Pull(ref, mirror, registries))
        except (Refused, MachinesError) as error:
            registries.report_failure(mirror, ref, error)
    return work(_Pull(ref, build_origin_endpoint(host, http), registries))


def pull_to_directory(ref: str, target: Path, *, http: Http, registries: Registries | None = None) -> None:
    """Unpack an artifact of files or archives, as Flux and `oras` push them. Raises Refused or MachinesError."""
    _try_mirrors_then_registry(ref, http, registries, lambda source: source.unpack(target))


def unpack_archive(archive: Path, target: Path, ref: str) -> None:
    """Extract a tar archive into `target`, without devices or paths outside that directory. Raises MachinesError."""
    try:
        with tarfile.open(archive) as files:
            extract(files, target)
    except (tarfile.TarError, EOFError, zlib.error) as error:
        raise _build_damage_error(ref, archive.name, f"not an archive of files: {error}") from None


def pull_layer(ref: str, media_type: str, target: Path, *, http: Http, registries: Registries | None = None) -> None:
    """Write an artifact's layer of that media type to `target`, and verify its digest. Raises Refused or MachinesError."""
    _try_mirrors_then_registry(ref, http, registries, lambda source: source.write_layer(media_type, target))


def list_tags(repository: str, *, http: Http) -> list[str]:
    """Return all tags of `HOST/NAME`. Raises Refused or MachinesError.

    Raises ValueError if the list's pages do not end, or lead to another registry.
    """
    return _create_direct_pull(f"{repository}:latest", http).tags()


def fetch_digest(ref: str, *, http: Http) -> str:
    """The digest of the index or manifest that a tag names. Raises Refused or MachinesError."""
    return _create_direct_pull(ref, http).digest()


def _create_direct_pull(ref: str, http: Http) -> _Pull:
    return _Pull(ref, build_origin_endpoint(parse_image_reference(ref).host, http), Registries())


@dataclass
class _Pull:
    ref: str
    endpoint: Endpoint
    registries: Registries
    progress: OnProgress | None = None
    token: dict[str, str] = field(default_factory=dict, repr=False)
    finished_bytes: int = 0  # of the blobs that are complete
    image_bytes: int = 0

    def resolve(self, arch: str) -> tuple[str, int]:
        manifest = self._fetch_platform_manifest(arch, "")
        return f"sha256:{hashlib.sha256(manifest['raw']).hexdigest()}", _count_bytes(manifest)

    def _fetch_platform_manifest(self, arch: str, digest: str) -> dict[str, Any]:
        manifest = self._fetch_manifest(digest or parse_image_reference(self.ref).tag)
        if manifest["mediaType"] in _INDEXES:
            return self._fetch_manifest(_choose_platform_digest(self.ref, manifest, arch))
        if not digest:  # without an index, only the configuration names the architecture
            with tempfile.TemporaryDirectory() as folder:
                replace(self, progress=None)._fetch_verified_blob(manifest["config"], Path(folder) / "config")
                if _read_architecture(Path(folder) / "config") not in ("", arch):
                    raise _build_platform_error(self.ref, arch)
        return manifest

    def write(self, target: Path, arch: str, digest: str) -> None:
        manifest = self._fetch_platform_manifest(arch, digest)
        raw = write_oci_archive.bytes_blob(manifest["mediaType"], manifest["raw"])
        self.image_bytes = _count_bytes(manifest)
        with tempfile.TemporaryDirectory(dir=target.parent, prefix=".pull-") as folder:
            config = self._fetch_verified_blob(manifest["config"], Path(folder) / "config")
            layers = [
                self._fetch_verified_blob(layer, Path(folder) / str(number)) for number, layer in enumerate(manifest["layers"])
            ]
            write_oci_archive.write_archive(target, self.ref, config=config, layers=layers, manifest=raw)

    def unpack(self, target: Path) -> None:
        shutil.rmtree(target, ignore_errors=True)  # what a mirror has delivered before it failed
        target.mkdir()
        manifest = self._fetch_manifest(parse_image_reference(self.ref).tag)
        if "layers" not in manifest:
            raise self._build_damage_error(parse_image_reference(self.ref).tag, "this is an index of images")
        for number, layer in enumerate(manifest["layers"]):
            if layer.get("mediaType") in _NO_FILES:
                continue
            path = target.with_name(f"{target.name}-{number}")
            self._fetch_verified_blob(layer, path)
            title = PurePosixPath((layer.get("annotations") or {}).get(_TITLE, ""))
            if not title.name or tarfile.is_tarfile(path):
                unpack_archive(path, target, self.ref)
            elif title.is_absolute() or not (target / title).resolve().is_relative_to(target.resolve()):
                raise self._build_damage_error(str(layer["digest"]), f"the file {title} is outside of the artifact")
            else:
                (target / title).parent.mkdir(parents=True, exist_ok=True)
                path.replace(target / title)

    def write_layer(self, media_type: str, target: Path) -> None:
        tag = parse_image_reference(self.ref).tag
        layer = next((each for each in self._fetch_manifest(tag).get("layers", ()) if each.get("mediaType") == media_type), None)
        if layer is None:
            raise self._build_damage_error(tag, f"it has no layer of the type {media_type}")
        self._fetch_verified_blob(layer, target)

    def digest(self) -> str:
        return f"sha256:{hashlib.sha256(self._fetch_manifest(parse_image_reference(self.ref).tag)['raw']).hexdigest()}"

    def tags(self) -> list[str]:
        found: list[str] = []
        url = self._url("tags", "list?n=1000")
        for _ in range(_PAGES):
            body, link = self._request_with_auth(partial(self.endpoint.http.page, url))
            found += json.loads(body)["tags"] or ()
            if not (following := _NEXT.search(link)):
                return found
            url = urljoin(url, following[1])
            if not url.startswith(f"{self.endpoint.root}/"):  # the token is for this registry only
                break
        raise ValueError("the list of tags does not end")

    def _fetch_manifest(self, reference: str) -> dict[str, Any]:
        """Manifest or index of a tag or digest; `raw` contains its original bytes."""
        headers = {"Accept": ", ".join((*_INDEXES, *_MANIFESTS))}
        raw = self._request_with_auth(
            lambda extra: self.endpoint.http.read(self._url("manifests", reference), headers={**headers, **extra})
        )
        if write_oci_archive.DIGEST.match(reference) and f"sha256:{hashlib.sha256(raw).hexdigest()}" != reference:
            raise self._build_damage_error(reference)
        try:
            document = json.loads(raw)
            kind = document.get("mediaType") or (
                write_oci_archive.INDEX if "manifests" in document else write_oci_archive.MANIFEST
            )
            needed = ("manifests",) if kind in _INDEXES else ("config", "layers")
            if kind not in (*_INDEXES, *_MANIFESTS) or any(key not in document for key in needed):
                raise ValueError(f"media type {kind!r}")
        except (ValueError, AttributeError) as error:
            raise self._build_damage_error(f"manifest {reference}", str(error)) from None
        return {**document, "mediaType": kind, "raw": raw}

    def _fetch_verified_blob(self, descriptor: Mapping[str, Any], path: Path) -> write_oci_archive.Blob:
        digest, size = str(descriptor.get("digest")), int(descriptor.get("size", -1))
        if not write_oci_archive.DIGEST.match(digest) or size < 0:
            raise self._build_damage_error(digest)
        seen = self._request_with_auth(lambda extra: self._download_blob(digest, size, path, extra))
        if f"sha256:{seen}" != digest or path.stat().st_size != size:
            raise self._build_damage_error(digest)
        self.finished_bytes += size
        return write_oci_archive.Blob(media_type=str(descriptor["mediaType"]), sha256=seen, size=size, path=path)

    def _download_blob(self, digest: str, size: int, path: Path, extra: Mapping[str, str]) -> str:
        seen = hashlib.sha256()
        with path.open("wb") as stream:
            for chunk in self.endpoint.http.chunks(self._url("blobs", digest), headers=extra, limit=size):
                seen.update(chunk)
                stream.write(chunk)
                if self.progress:
                    self.progress(self.finished_bytes + stream.tell(), self.image_bytes)
        return seen.hexdigest()

    def _url(self, kind: str, reference: str) -> str:
        query = f"?ns={self.endpoint.namespace}" if self.endpoint.namespace else ""
        return f"{self.endpoint.root}/{parse_image_reference(self.ref).repository}/{kind}/{reference}{query}"

    def _request_with_auth(self, request: Callable[[Mapping[str, str]], Any]) -> Any:
        """Send a request. If the registry responds with 401, authenticate and retry once."""
        try:
            return request(self.token)
        except Refused as error:
            if error.status != 401:
                raise
            self.token = self.registries.authorize(self.endpoint, error)
            return request(self.token)

    def _build_damage_error(self, what: str, why: str = "wrong digest") -> MachinesError:
        return _build_damage_error(self.ref, what, why)


def _build_damage_error(ref: str, what: str, why: str) -> MachinesError:
    return MachinesError(
        "artifacts/image-damaged",
        f"the registry sent damaged data for {ref}: {what}",
        detail=why,
        hint="run the command again; if the error persists, do not trust that registry",
    )


def _choose_platform_digest(ref: str, index: Mapping[str, Any], arch: str) -> str:
    """Digest of the manifest for linux on that architecture."""
    for each in index["manifests"]:
        platform = each.get("platform", {})
        if (
            platform.get("os") == "linux"
            and platform.get("architecture") == arch
            and write_oci_archive.DIGEST.match(str(each.get("digest")))
        ):
            return str(each["digest"])
    raise _build_platform_error(ref, arch)


def _count_bytes(manifest: Mapping[str, Any]) -> int:
    return sum(int(blob.get("size", 0)) for blob in (manifest["config"], *manifest["layers"]))


def _read_architecture(config: Path) -> str:
    try:
        return str(json.loads(config.read_bytes()).get("architecture", ""))
    except (ValueError, AttributeError):
        return ""


def _build_platform_error(ref: str, arch: str) -> MachinesError:
    return MachinesError(
        "artifacts/no-platform", f"{ref} has no image for linux/{arch}", hint="set spec.artifacts.source to build"
    )

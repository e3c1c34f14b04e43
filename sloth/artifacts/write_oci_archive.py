"""Writes reproducible image archives: the same inputs always produce the same bytes.

The archive is an OCI image layout (github.com/opencontainers/image-spec, image-layout.md) with a Docker `manifest.json`
beside it, so that both `ctr images import` and `docker load` take it. Layers are not compressed: nodes import them faster,
and mirrors are on a local network.
"""

from __future__ import annotations

import filecmp
import hashlib
import io
import json
import os
import re
import shutil
import tarfile
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path, PurePosixPath
from typing import IO, Any

MANIFEST = "application/vnd.oci.image.manifest.v1+json"
CONFIG = "application/vnd.oci.image.config.v1+json"
LAYER = "application/vnd.oci.image.layer.v1.tar"
INDEX = "application/vnd.oci.image.index.v1+json"
DIGEST = re.compile(r"sha256:[0-9a-f]{64}\Z")
EPOCH = "1970-01-01T00:00:00Z"
PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_CHUNK = 1 << 20  # bytes


@dataclass(frozen=True, kw_only=True)
class Blob:
    """One blob of an archive: in memory (`data`) or in a file (`path`)."""

    media_type: str
    sha256: str
    size: int  # bytes
    data: bytes = b""
    path: Path | None = None

    @property
    def descriptor(self) -> dict[str, Any]:
        """Descriptor for manifests."""
        return {"mediaType": self.media_type, "digest": f"sha256:{self.sha256}", "size": self.size}

    @property
    def name(self) -> str:
        """Path in the archive."""
        return f"blobs/sha256/{self.sha256}"


def bytes_blob(media_type: str, data: bytes) -> Blob:
    return Blob(media_type=media_type, sha256=hashlib.sha256(data).hexdigest(), size=len(data), data=data)


def file_blob(media_type: str, path: Path) -> Blob:
    """Describe a file as a blob; reads it once for its digest."""
    with path.open("rb") as stream:
        digest = hashlib.file_digest(stream, "sha256").hexdigest()
    return Blob(media_type=media_type, sha256=digest, size=path.stat().st_size, path=path)


def write_image(
    target: Path,
    ref: str,
    files: Mapping[str, Path],
    *,
    entrypoint: Sequence[str],
    base: Sequence[Path] = (),
    arch: str = "amd64",
    links: Mapping[str, str] | None = None,
) -> None:
    """Write an image archive of `files` (path in the image -> local file, made executable) over uncompressed `base` layers.

    The archive appears under `target` atomically.
    """
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".image-") as folder:
        own = Path(folder) / "layer.tar"
        write_layer(own, files, links)
        layers = [file_blob(LAYER, path) for path in (*base, own)]
        config = bytes_blob(CONFIG, encode_canonical_json(_build_image_config(layers, entrypoint, arch)))
        write_archive(target, ref, config=config, layers=layers)


def _build_image_config(layers: Sequence[Blob], entrypoint: Sequence[str], arch: str) -> dict[str, Any]:
    return {
        "created": EPOCH,
        "architecture": arch,
        "os": "linux",
        "config": {"Entrypoint": list(entrypoint), "Env": [PATH], "WorkingDir": "/"},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer.sha256}" for layer in layers]},
        "history": [{"created": EPOCH, "created_by": "sloth"} for _ in layers],
    }


def write_layer(target: Path, files: Mapping[str, Path], links: Mapping[str, str] | None = None) -> None:
    """Write a layer of executables and symbolic links, with their parent folders and a world-writable /tmp."""
    with tarfile.open(target, "w", format=tarfile.PAX_FORMAT) as tar:
        wanted = {name.strip("/"): path for name, path in files.items()}
        linked = {name.strip("/"): path for name, path in (links or {}).items()}
        folders = {str(parent) for name in (*wanted, *linked) for parent in PurePosixPath(name).parents} - {"."} | {"tmp"}
        for folder in sorted(folders):
            entry = tarfile.TarInfo(folder)
            entry.type, entry.mode = tarfile.DIRTYPE, 0o1777 if folder == "tmp" else 0o755
            tar.addfile(entry)
        for name, path in sorted(wanted.items()):
            entry = tarfile.TarInfo(name)
            entry.mode, entry.size = 0o755, path.stat().st_size
            with path.open("rb") as stream:
                tar.addfile(entry, stream)
        for name, destination in sorted(linked.items()):
            entry = tarfile.TarInfo(name)
            entry.type, entry.linkname = tarfile.SYMTYPE, destination
            tar.addfile(entry)


def write_archive(
    target: Path, ref: str, *, config: Blob, layers: Sequence[Blob], manifest: Blob | None = None, present: int = 0
) -> None:
    """Write an image archive of these blobs under the name `ref`, atomically.

    Without `manifest`, one is created. A pulled manifest keeps its bytes, and so the image's digest.
    The first `present` layers are left out: containerd imports such an archive if it has them from another image.
    """
    manifest = manifest or create_manifest(config, layers)
    texts = {
        "oci-layout": {"imageLayoutVersion": "1.0.0"},
        "index.json": _build_index(ref, manifest),
        "manifest.json": [{"Config": config.name, "RepoTags": [ref], "Layers": [layer.name for layer in layers]}],
    }
    blobs = {blob.name: blob for blob in (config, *layers[present:], manifest)}
    with open_replacement(target) as stream, tarfile.open(fileobj=stream, mode="w", format=tarfile.PAX_FORMAT) as tar:
        for name, text in sorted(texts.items()):
            _add_blob(tar, name, bytes_blob("", encode_canonical_json(text)))
        for name, blob in sorted(blobs.items()):
            _add_blob(tar, name, blob)


def read_archive_digest(archive: Path) -> str:
    """Return the digest by which registries and containerd know the archive's image, or "" if the file is no image archive."""
    with archive.open("rb") as stream:
        return read_manifest_digest(stream)


def read_manifest_digest(archive: IO[bytes]) -> str:
    """Return the manifest digest from an archive's stream, or "" if it has none.

    For an archive from `write_archive`, the first kilobytes are enough.
    """
    try:
        with tarfile.open(fileobj=archive, mode="r:") as tar:
            stream = next((tar.extractfile(entry) for entry in tar if entry.name == "index.json"), None)
            digest = json.load(stream)["manifests"][0]["digest"] if stream else ""
        return digest if DIGEST.match(digest) else ""
    except (tarfile.TarError, ValueError, LookupError, TypeError):
        return ""


def is_archive_of_manifest(archive: Path, ref: str, digest: str, scratch: Path) -> bool:
    """Return whether the archive equals, byte for byte, the output of `write_archive` for `ref` and the manifest.

    Writes temporary files to `scratch`. A check of only the blobs and the index is not enough, because `manifest.json` can make
    containerd and RKE2 read another image.
    """
    try:
        with tarfile.open(archive, "r:") as tar:
            manifest = _extract_blob(tar, digest, scratch)
            document = json.loads((scratch / manifest.sha256).read_bytes())
            config, *layers = (_extract_blob(tar, each["digest"], scratch) for each in (document["config"], *document["layers"]))
    except (tarfile.TarError, ValueError, LookupError, TypeError):
        return False
    manifest = replace(manifest, media_type=document.get("mediaType") or MANIFEST)
    write_archive(scratch / "expected.tar", ref, config=config, layers=layers, manifest=manifest)
    return filecmp.cmp(archive, scratch / "expected.tar", shallow=False)


def _extract_blob(tar: tarfile.TarFile, digest: str, folder: Path) -> Blob:
    """Copy a blob into the directory, with the blob's SHA-256 as the file name.

    Raises KeyError if the blob is missing, and ValueError if the content does not match the digest.
    """
    sha256 = digest.removeprefix("sha256:")
    entry = tar.getmember(f"blobs/sha256/{sha256}")
    stream = tar.extractfile(entry) if DIGEST.match(digest) and entry.type == tarfile.REGTYPE else None
    if stream is None:
        raise ValueError(f"{digest} is no blob")
    with (folder / sha256).open("wb") as copy:
        shutil.copyfileobj(stream, copy, _CHUNK)
    blob = file_blob("", folder / sha256)
    if blob.sha256 != sha256:
        raise ValueError(f"{digest} has other content")
    return blob


def create_manifest(config: Blob, layers: Sequence[Blob]) -> Blob:
    document = {
        "schemaVersion": 2,
        "mediaType": MANIFEST,
        "config": config.descriptor,
        "layers": [layer.descriptor for layer in layers],
    }
    return bytes_blob(MANIFEST, encode_canonical_json(document))


def _build_index(ref: str, manifest: Blob) -> dict[str, Any]:
    # containerd reads the name under which it imports from the first of these, other tools from the second.
    names = {"io.containerd.image.name": ref, "org.opencontainers.image.ref.name": ref.rpartition(":")[2]}
    return {"schemaVersion": 2, "mediaType": INDEX, "manifests": [{**manifest.descriptor, "annotations": names}]}


def _add_blob(tar: tarfile.TarFile, name: str, blob: Blob) -> None:
    entry = tarfile.TarInfo(name)
    entry.mode, entry.size = 0o644, blob.size
    if blob.path is None:
        tar.addfile(entry, io.BytesIO(blob.data))
        return
    with blob.path.open("rb") as stream:
        tar.addfile(entry, stream)


def encode_canonical_json(value: Any) -> bytes:
    """Encode a value as JSON without spaces and with sorted keys, so that the same value gives the same bytes."""
    return json.dumps(value, separators=(",", ":"), sort_keys=True).encode()


@contextmanager
def open_replacement(target: Path) -> Iterator[IO[bytes]]:
    """Yield a stream whose content replaces `target` if the block succeeds."""
    handle, name = tempfile.mkstemp(dir=target.parent, prefix=".part-")
    try:
        with os.fdopen(handle, "wb") as stream:
            yield stream
            stream.flush()
            os.fsync(stream.fileno())
        os.chmod(name, 0o644)
        os.replace(name, target)
    except BaseException:
        os.unlink(name)
        raise

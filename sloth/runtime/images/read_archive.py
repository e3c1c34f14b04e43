"""Opens the image archives that `docker save` and similar tools write on this machine, and reads the names of their images."""

from __future__ import annotations

import hashlib
import json
import lzma
import posixpath
import shutil
import subprocess
import tarfile
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from sloth.errors import UsageError
from sloth.model.loaded_image import KeptImage
from sloth.runtime.images.repack import replace_index, to_tar

_ENGINES = ("docker", "podman", "nerdctl")
_NAME = "io.containerd.image.name"  # annotation of an OCI archive
_OCI_NAME = "org.opencontainers.image.ref.name"  # a whole name (podman, buildah, skopeo), or only a tag


@dataclass(frozen=True, kw_only=True)
class Archive:
    """An archive that nodes can import."""

    path: Path
    given: str = ""  # the image or file as the user named it
    names: tuple[str, ...]  # as nodes call the images: `docker.io/library/shop:dev`

    @cached_property
    def architectures(self) -> frozenset[str]:
        """The architectures of the archive's images, or an empty set if the archive does not state them.

        The image configurations are its only small JSON files with `rootfs`.
        """
        found = set()
        with tarfile.open(self.path) as tar:
            for member in [each for each in tar if each.isfile() and each.size < 1 << 20]:
                with suppress(ValueError):
                    config = _read_json_member(tar, member.name)
                    if isinstance(config, dict) and "rootfs" in config:
                        found.add(str(config.get("architecture") or "unknown"))
        return frozenset(found - {"unknown"})  # attestations of BuildKit

    @cached_property
    def sha256(self) -> str:
        with self.path.open("rb") as stream:
            return hashlib.file_digest(stream, "sha256").hexdigest()

    def to_keep(self, nodes: Sequence[str]) -> list[KeptImage]:
        """Describe the archive's images as images to keep for these `nodes`, or for all nodes if `nodes` is empty."""
        return [
            KeptImage(
                name=name,
                sha256=self.sha256,
                path=str(self.path),
                archive_names=self.names,
                architectures=tuple(sorted(self.architectures)),
                nodes=tuple(nodes),
            )
            for name in self.names
        ]


@contextmanager
def open_image_archive(image: str) -> Iterator[Archive]:
    """Yield the archive or OCI layout at the path `image`, or that image from the local container engine. Raises UsageError."""
    with TemporaryDirectory(prefix="sloth-image-") as folder:
        source, work = Path(image), Path(folder)
        if source.is_file() or (source / "oci-layout").is_file():
            path, names = _make_importable(source, work)
            if not names:
                raise _build_not_an_archive_error(source, "it contains no image with a name")
        else:
            _save_local_image(image, work / "saved.tar")
            path, names = _make_importable(work / "saved.tar", work)
            if not names:
                summary = f"{image} has no tag, by which pods could name it"
                raise UsageError("images/not-an-archive", summary, hint=f"fill in `docker tag {image} NAME:TAG`")
        yield Archive(path=path, given=image, names=names)


def _save_local_image(image: str, path: Path) -> None:
    engine = next((name for name in _ENGINES if shutil.which(name)), "")
    if not engine:
        raise UsageError(
            "images/no-engine",
            f"{image} is not a file, and this machine has no container engine",
            detail=f"searched PATH for {', '.join(_ENGINES)}",
            hint="fill in `sloth images load FILE`",
        )
    # Without a tag, `docker save` takes all tags of that name.
    tagged = image if ":" in image.rpartition("/")[2] else f"{image}:latest"
    done = subprocess.run([engine, "save", "--output", str(path), tagged], capture_output=True, text=True, check=False)
    if done.returncode:
        raise UsageError(
            "images/not-found",
            f"{engine} cannot save {image}",
            detail=done.stderr.strip()[-1000:],
            hint=f"{engine} images",
        )


def _make_importable(source: Path, work: Path) -> tuple[Path, tuple[str, ...]]:
    """Return an archive that nodes can import, and the names that its images get there. Raises UsageError."""
    try:
        path = to_tar(source, work / "plain.tar")
        with tarfile.open(path) as tar:
            members = {posixpath.normpath(name): name for name in tar.getnames()}
            manifest, index = (
                _read_json_member(tar, members[name]) if name in members else {} for name in ("manifest.json", "index.json")
            )
        tags = [full_name(tag) for each in manifest for tag in each.get("RepoTags") or ()]
        annotations = [each.get("annotations") or {} for each in index.get("manifests", ())]
        named = [(notes, name) for notes in annotations if (name := _get_annotated_name(notes))]
        # containerd imports a name as it stands, while the kubelet asks for the full one (core/transfer/image/imagestore.go).
        if any((notes.get(_NAME) or notes[_OCI_NAME]) != name for notes, name in named):
            for notes, name in named:
                notes[_NAME] = name
            path = replace_index(path, index, work / "named.tar")
    except (tarfile.TarError, ValueError, AttributeError, TypeError, OSError, EOFError, zlib.error, lzma.LZMAError) as error:
        raise _build_not_an_archive_error(source, str(error)) from None
    return path, tuple(dict.fromkeys([*tags, *(name for _, name in named)]))


def _get_annotated_name(annotations: dict[str, str]) -> str:
    """Return the full image name from an OCI index entry's annotations, or "" if they have no name or only a tag."""
    name = annotations.get(_NAME) or annotations.get(_OCI_NAME, "")
    return full_name(name) if annotations.get(_NAME) or set(name) & set("/:@") else ""


def _read_json_member(tar: tarfile.TarFile, name: str) -> Any:
    stream = tar.extractfile(name)
    return json.loads(stream.read()) if stream else {}


def _build_not_an_archive_error(path: Path, why: str) -> UsageError:
    return UsageError(
        "images/not-an-archive", f"{path} is not an image archive: {why}", hint="fill in `docker save --output FILE NAME:TAG`"
    )


def full_name(name: str) -> str:
    """Return the name that nodes use for an image, completed with its registry and tag as Docker completes short names."""
    registry, _, path = name.partition("/")
    if not path or not ("." in registry or ":" in registry or registry == "localhost"):
        registry, path = "docker.io", name
    if registry in ("docker.io", "index.docker.io"):
        registry, path = "docker.io", path if "/" in path else f"library/{path}"
    name = f"{registry}/{path}"
    return name if ":" in name.rpartition("/")[2] or "@" in name else f"{name}:latest"

"""Image archives on this machine: written by `docker save` and others, and the names of the images in them."""

from __future__ import annotations

import hashlib
import json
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
from sloth.model.kept_image import KeptImage

_ENGINES = ("docker", "podman", "nerdctl")
_NAME = "io.containerd.image.name"  # annotation of an OCI archive


@dataclass(frozen=True, kw_only=True)
class Archive:
    """An archive that nodes can import."""

    path: Path
    given: str = ""  # the image or file as the user named it
    names: tuple[str, ...]  # as nodes call the images: `docker.io/library/shop:dev`

    @cached_property
    def architectures(self) -> frozenset[str]:
        """Those of its images; empty if it does not tell. Configurations are its only small JSON files with `rootfs`."""
        found = set()
        with tarfile.open(self.path) as tar:
            for member in [each for each in tar if each.isfile() and each.size < 1 << 20]:
                with suppress(ValueError):
                    config = _json(tar, member.name)
                    if isinstance(config, dict) and "rootfs" in config:
                        found.add(str(config.get("architecture") or "unknown"))
        return frozenset(found - {"unknown"})  # attestations of BuildKit

    @cached_property
    def sha256(self) -> str:
        with self.path.open("rb") as stream:
            return hashlib.file_digest(stream, "sha256").hexdigest()

    def to_keep(self, nodes: Sequence[str]) -> list[KeptImage]:
        """Its images, for these nodes; without any, for all."""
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
def archive(image: str) -> Iterator[Archive]:
    """The archive at that path, or of that image in this machine's container engine. Raises UsageError."""
    if Path(image).is_file():
        yield Archive(path=Path(image), given=image, names=_names(Path(image)))
        return
    with TemporaryDirectory(prefix="sloth-image-") as folder:
        path = Path(folder) / "image.tar"
        _save(image, path)
        yield Archive(path=path, given=image, names=_names(path, image))


def _save(image: str, path: Path) -> None:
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


def _names(path: Path, image: str = "") -> tuple[str, ...]:
    """Names in the archive. Raises UsageError if there are none."""
    try:
        with tarfile.open(path) as tar:
            documents = {name: _json(tar, name) for name in ("manifest.json", "index.json") if name in tar.getnames()}
        tags = [tag for each in documents.get("manifest.json", ()) for tag in each.get("RepoTags") or ()]
        notes = [each.get("annotations", {}).get(_NAME) for each in documents.get("index.json", {}).get("manifests", ())]
    except (tarfile.TarError, ValueError, AttributeError, OSError, EOFError, zlib.error) as error:
        raise _useless(path, str(error)) from None
    found = dict.fromkeys(full_name(name) for name in (*tags, *notes) if name)
    if not found and image:
        raise UsageError(
            "images/not-an-archive",
            f"{image} has no tag, by which pods could name it",
            hint=f"fill in `docker tag {image} NAME:TAG`",
        )
    if not found:
        raise _useless(path, "it contains no image with a name")
    return tuple(found)


def _json(tar: tarfile.TarFile, name: str) -> Any:
    stream = tar.extractfile(name)
    return json.loads(stream.read()) if stream else {}


def _useless(path: Path, why: str) -> UsageError:
    return UsageError(
        "images/not-an-archive", f"{path} is not an image archive: {why}", hint="fill in `docker save --output FILE NAME:TAG`"
    )


def full_name(name: str) -> str:
    """The name on nodes: with its registry and tag, as Docker completes short names."""
    first, _, rest = name.partition("/")
    if not rest:
        name = f"docker.io/library/{name}"
    elif not ("." in first or ":" in first or first == "localhost"):
        name = f"docker.io/{name}"
    return name if ":" in name.rpartition("/")[2] or "@" in name else f"{name}:latest"

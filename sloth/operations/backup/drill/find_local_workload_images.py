"""Finds the images of a drill cluster's workloads on this machine, because the drill cluster cannot reach any registry."""

from __future__ import annotations

import hashlib
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from sloth.artifacts.local_mirror_directory import Mirror
from sloth.errors import UsageError
from sloth.model.loaded_image import KeptImage
from sloth.model.timeout_factor import stretched
from sloth.runtime.images.read_archive import full_name, open_image_archive

_DOCKER_TIMEOUT = 1800.0
_PLACEHOLDER = "sloth.invalid/drill"  # `docker save` writes no name for an image that is named by its digest


class NoImage(Exception):
    """An image is not available. The message completes the sentence `image NAME …`."""


@dataclass(frozen=True)
class ImageFile:
    """A container image archive, and the image's name inside the archive."""

    path: str
    sha256: str
    name: str


def normalize_image_name(image: str) -> str:
    """Return the name for which the kubelet asks: complete, and without a tag beside a digest."""
    name, _, digest = full_name(image).partition("@")
    if not digest:
        return name
    folder, _, last = name.rpartition("/")
    return f"{folder}/{last.partition(':')[0]}@{digest}"


@dataclass(frozen=True)
class ImageSources:
    """The sources of images, in order: `sloth images load`, the mirror, and Docker, which with `pull` downloads missing ones."""

    kept: Sequence[KeptImage]
    mirror: Path
    pull: bool = False

    @contextmanager
    def open(self, image: str, architecture: str) -> Iterator[list[ImageFile]]:
        """Yield the archives to import, in order; the image is in the last. Raises NoImage."""
        name = normalize_image_name(image)
        with ExitStack() as stack:
            files = self._find_in_loaded_images(name, architecture) or self._find_in_mirror(stack, name, architecture)
            yield files or self._export_from_docker(stack, name, architecture)

    def _find_in_loaded_images(self, name: str, architecture: str) -> list[ImageFile]:
        named = [each for each in self.kept if each.name == name]
        fitting = [each for each in named if not each.architectures or architecture in each.architectures]
        if named and not fitting:
            raise _wrong_architecture_error(named[-1].architectures, architecture)
        if not fitting:
            return []
        image = fitting[-1]
        parents = self._find_in_loaded_images(image.parent, architecture) if image.parent not in ("", name) else []
        return [*parents, ImageFile(image.path, image.sha256, name)]

    def _find_in_mirror(self, stack: ExitStack, name: str, architecture: str) -> list[ImageFile]:
        for entry in Mirror(self.mirror).entries():
            path = self.mirror / entry.file
            if entry.kind != "image" or f"/linux-{architecture}/" not in entry.file or not path.is_file():
                continue
            has_digest = bool(entry.digest) and name.endswith(f"@{entry.digest}")
            if has_digest or entry.version.removeprefix("v") in name.rpartition(":")[2]:
                with suppress(UsageError):  # not an archive any more
                    found = stack.enter_context(open_image_archive(str(path)))
                    if has_digest or name in found.names:
                        return [ImageFile(str(found.path), found.sha256, found.names[0] if has_digest else name)]
        return []

    def _export_from_docker(self, stack: ExitStack, name: str, architecture: str) -> list[ImageFile]:
        if _run_docker("image", "inspect", "--format", "{{.Id}}", "--", name).returncode:
            if not self.pull:
                raise NoImage("is not on this machine")
            pulled = _run_docker("pull", "--quiet", "--platform", f"linux/{architecture}", "--", name)
            if pulled.returncode:
                raise NoImage(f"could not be pulled: {pulled.stderr.strip()[-300:]}")
        tag = name
        if "@" in name:
            tag = f"{_PLACEHOLDER}:{hashlib.sha256(name.encode()).hexdigest()[:16]}"
            _run_docker("tag", "--", name, tag)
            stack.callback(_run_docker, "image", "rm", "--no-prune", tag)
        try:
            found = stack.enter_context(open_image_archive(tag))
        except UsageError as error:
            raise NoImage(f"could not be saved: {error.detail or error.summary}") from error
        if found.architectures and architecture not in found.architectures:
            raise _wrong_architecture_error(sorted(found.architectures), architecture)
        return [ImageFile(str(found.path), found.sha256, tag)]


def _wrong_architecture_error(has: Sequence[str], architecture: str) -> NoImage:
    return NoImage(f"is for {', '.join(has)}, and this machine is {architecture}")


def _run_docker(*words: str) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(
            ["docker", *words],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=None
            if words[0] == "pull"
            else stretched(_DOCKER_TIMEOUT),  # an image has any size, and Docker hides its bytes
        )
    except subprocess.TimeoutExpired as error:
        raise NoImage(f"timed out in `docker {words[0]}`") from error

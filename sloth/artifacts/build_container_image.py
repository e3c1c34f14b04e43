"""Builds a container image as a stack of layers. The same files always produce the same bytes."""

from __future__ import annotations

import hashlib
import io
import os
import subprocess
import sys
import tarfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import Any

from sloth.artifacts import write_oci_archive
from sloth.artifacts.blob_store import Store, Stored

OWN_PYTHON = f"3.{sys.version_info.minor}"
Files = Mapping[str, Path | bytes]  # path in the image -> content


@dataclass(frozen=True, kw_only=True)
class Image:
    """A container image. `settings` is the `config` object of the image's configuration.

    `diff_ids` are the digests of the uncompressed layers.
    """

    name: str
    architecture: str
    settings: Mapping[str, Any]
    layers: tuple[write_oci_archive.Blob, ...]
    diff_ids: tuple[str, ...]
    parent: Image | None = None

    def extend(self, name: str, *layers: Stored, **settings: Any) -> Image:
        """Return a child image with additional layers and settings. `Env` is merged with this image's variables."""
        variables = {line.partition("=")[0]: line for line in (*self.settings.get("Env", ()), *settings.get("Env", ()))}
        return replace(
            self,
            name=name,
            settings={**self.settings, **settings, "Env": list(variables.values())},
            layers=(*self.layers, *map(make_layer_blob, layers)),
            diff_ids=(*self.diff_ids, *(f"sha256:{layer.sha256}" for layer in layers)),
            parent=self,
        )

    @cached_property
    def config(self) -> write_oci_archive.Blob:
        rootfs = {"type": "layers", "diff_ids": self.diff_ids}
        document = {"created": write_oci_archive.EPOCH, "architecture": self.architecture, "os": "linux", "config": self.settings}
        return write_oci_archive.bytes_blob(
            write_oci_archive.CONFIG, write_oci_archive.encode_canonical_json({**document, "rootfs": rootfs})
        )

    @cached_property
    def manifest(self) -> write_oci_archive.Blob:
        return write_oci_archive.create_manifest(self.config, self.layers)

    @property
    def tag(self) -> str:
        """A tag that is derived from the content and begins with the parent's tag, so it shows which images are needed."""
        return f"{self.parent.tag}-{self.manifest.sha256[:10]}" if self.parent else self.manifest.sha256[:10]

    @property
    def lineage(self) -> list[Image]:
        """The image's ancestors and the image itself, oldest first."""
        return [*self.parent.lineage, self] if self.parent else [self]

    def reference(self, registry: str) -> str:
        return f"{registry}/{self.name}:{self.tag}"

    def write_archive(self, target: Path, registry: str, *, thin: bool = False) -> None:
        """Write the image as an archive to `target`. A `thin` archive omits the parent's layers."""
        present = len(self.parent.layers) if thin and self.parent else 0
        write_oci_archive.write_archive(target, self.reference(registry), config=self.config, layers=self.layers, present=present)


def make_layer_blob(layer: Stored, media_type: str = write_oci_archive.LAYER) -> write_oci_archive.Blob:
    return write_oci_archive.Blob(media_type=media_type, sha256=layer.sha256, size=layer.size, path=layer.path)


def cache_key(*inputs: object) -> str:
    return hashlib.sha256(write_oci_archive.encode_canonical_json(["micro", *inputs])).hexdigest()


def ensure_cached_layer(store: Store, key: str, write: Callable[[Path], None], *, refresh: bool = False) -> Stored:
    """Return the cached layer for `key`, or call `write` to create the layer.

    `write` may also use the directory of the path that it receives.
    """
    with store.alone(key):
        if not refresh and (known := store.recall(key)):
            return known
        with store.scratch() as folder:
            write(folder / "layer.tar")
            layer = store.adopt(folder / "layer.tar")
        store.remember(key, layer)
        return layer


def write_layer(target: Path, files: Files) -> None:
    """Write the files as a layer, owned by root and readable by all. Only the executable bit is kept, and no timestamps."""
    with tarfile.open(target, "w", format=tarfile.PAX_FORMAT) as tar:
        for folder in sorted({str(parent) for name in files for parent in PurePosixPath(name).parents} - {"."}):
            entry = tarfile.TarInfo(folder)
            entry.type, entry.mode = tarfile.DIRTYPE, 0o755
            tar.addfile(entry)
        for name, content in sorted(files.items()):
            entry = tarfile.TarInfo(name)
            with io.BytesIO(content) if isinstance(content, bytes) else content.open("rb") as stream:
                entry.size = stream.seek(0, os.SEEK_END)
                entry.mode = 0o755 if isinstance(content, Path) and content.stat().st_mode & 0o100 else 0o644
                stream.seek(0)
                tar.addfile(entry, stream)


def map_files_to_image_paths(folder: Path, image_dir: str, pattern: str = "*") -> dict[str, Path]:
    """Map paths below the given directory of an image to the local files in `folder`."""
    return {f"{image_dir}/{path.relative_to(folder).as_posix()}": path for path in folder.rglob(pattern) if path.is_file()}


def compile_python_bytecode(folder: Path, image_dir: str, python: str, interpreter: str = "") -> None:
    """Compile the Python modules in `folder`, because pods cannot write bytecode and would compile at each start.

    Only the same Python version can compile for the pods (PEP 552).
    """
    program = sys.executable if python == OWN_PYTHON else interpreter
    if program:
        env = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")} | {"PYTHONHASHSEED": "0"}
        command = [program, "-S", "-m", "compileall", "-qq", "--invalidation-mode", "unchecked-hash"]
        # It fails for modules that are no valid Python, such as templates, and compiles the others.
        subprocess.run([*command, "-s", str(folder), "-p", f"/{image_dir}", "--", str(folder)], env=env, check=False)

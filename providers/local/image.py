"""Builds and caches the Docker image for nodes. Clusters that need the same content share one image."""

from __future__ import annotations

import hashlib
import json
import os
from contextlib import AbstractContextManager
from dataclasses import dataclass
from functools import cache
from importlib.resources import files
from pathlib import Path
from typing import Any

from sloth.api import Artifact, Delivery, Emit, Event, MachinesError, hold_flock, private

from .bake import bake, tree
from .docker import Docker
from .labels import MODE
from .packages import RELEASE, build, text
from .profile import CAPABILITIES


@dataclass(frozen=True)
class NodeImage:
    """The node image for one set of artifacts."""

    docker: Docker
    emit: Emit
    delivery: Delivery

    @property
    def key(self) -> str:
        """Digest of everything that is in the image."""
        goods = sorted([a.kind, a.name, a.sha256, a.path, a.ref] for a in self.delivery.artifacts if a.roles)
        return _hash_json([packages_key(), template_digest(), goods])

    @property
    def ref(self) -> str:
        return f"sloth-node:{self.key}"

    def ensure(self) -> str:
        """Build the image if necessary; return how to run its containers (`privileged` or `capabilities`). Raises
        MachinesError.
        """
        mode = self._read_privilege_mode()
        if mode:
            return mode
        with self._alone():
            mode = self._read_privilege_mode()  # another run may have made it while this one waited
            if not mode:
                self._build_node_image()
                mode = self._read_privilege_mode() or CAPABILITIES
        return mode

    def base(self) -> None:
        """Build the image with the packages, for later node images. Raises MachinesError."""
        with self._alone():
            self._ensure_packages_image()

    def _alone(self) -> AbstractContextManager[None]:
        return hold_flock(cache_folder() / "bake.lock", lambda: self._report("wait for another run that builds an image", 0, 1))

    def _build_node_image(self) -> None:
        wanted = [each for each in self.delivery.artifacts if each.roles]  # the mesh installs the others
        goods = []
        for number, artifact in enumerate(wanted):
            self._report(f"check {artifact.name}", number, len(wanted))
            goods.append((artifact, self._get_verified_path(artifact)))
        bake(self.docker, self._ensure_packages_image(), self.ref, goods, key=self.key, report=self._report)

    def _ensure_packages_image(self) -> str:
        base = f"sloth-packages:{packages_key()}"
        if not self._read_image_labels(base):
            build(self.docker, base, cache_folder(), self._report)
        return base

    def _get_verified_path(self, artifact: Artifact) -> Path:
        """Return the artifact's path in the local mirror, after verifying its digest."""
        path = Path(self.delivery.local_path(artifact))
        if not self.delivery.store or not path.is_file():
            raise MachinesError(
                "local/artifact-missing",
                f"`{artifact.name}` {artifact.version} not found in the local mirror",
                detail=str(path),
                hint="sloth mirror create",
            )
        with path.open("rb") as stream:
            found = hashlib.file_digest(stream, "sha256").hexdigest()
        if found != artifact.sha256:
            raise MachinesError(
                "local/artifact-digest",
                f"`{artifact.name}` {artifact.version} in the local mirror differs from the pin in sloth.lock",
                detail=f"{path}\nexpected sha256 {artifact.sha256}\nfound    sha256 {found}",
                hint=f"download it again: rm {path}",
            )
        return path

    def _read_privilege_mode(self) -> str:
        labels = self._read_image_labels(self.ref)
        return str(labels.get(MODE, CAPABILITIES)) if labels else ""

    def _read_image_labels(self, ref: str) -> dict[str, Any] | None:
        """Return an image's labels, or None if the image does not exist. The mapping is never empty."""
        done = self.docker.attempt("image", "inspect", "--format", "{{json .Config.Labels}}", ref)
        return {"": "", **(json.loads(done.stdout) or {})} if done.returncode == 0 else None

    def _report(self, what: str, done: float, total: float) -> None:
        self.emit(Event(kind="progress", title="node image", detail=what, done=done, total=total))


@cache
def packages_key() -> str:
    """Digest of the inputs of the packages image."""
    return _hash_json([RELEASE, text("packages.txt"), text("Dockerfile")])


@cache
def template_digest() -> str:
    """Return the digest of the files in templates/node."""
    root = files("sloth.templates") / "node"
    return _hash_json(sorted([path, entry.read_text(encoding="utf-8")] for path, entry in tree(root)))


def cache_folder() -> Path:
    """Folder for locks and temporary files of image builds; created if missing."""
    home = os.environ.get("SLOTH_CACHE_DIR")
    root = Path(home) if home else Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "sloth"
    return private(root / "local")


def _hash_json(value: object) -> str:
    return hashlib.sha256(json.dumps(value).encode()).hexdigest()[:16]

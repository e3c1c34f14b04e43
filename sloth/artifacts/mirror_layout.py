"""Derives an artifact's version, path in a mirror and description from the `Need` that requests the artifact."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Literal

from sloth.model.architecture import AMD64
from sloth.model.node_binary_and_image_types import Artifact, Need

ARCH = AMD64
Origin = Literal["upstream", "source"]


@dataclass(frozen=True, kw_only=True)
class Variant:
    """A needed artifact for one origin (upstream or source) and architecture, with its placeholders filled in."""

    need: Need
    origin: Origin
    arch: str = ARCH

    @property
    def version(self) -> str:
        """Version at this origin."""
        return self.need.source_version or self.need.version if self.origin == "source" else self.need.version

    @property
    def file(self) -> str:
        """Path below a mirror's root."""
        need = self.need
        named = {"image": f"{need.name}.tar", "file": f"{need.name}.json"}
        name = named.get(need.kind) or PurePosixPath(self.fill(need.path) or need.name).name
        return f"{need.name}/{self.version}/{need.system}-{self.arch}/{name}"

    @property
    def ref(self) -> str:
        return self.fill(self.need.ref)

    def fill(self, text: str) -> str:
        """`text` with its placeholders replaced."""
        values = {"version": self.version, "number": self.version.removeprefix("v"), "arch": self.arch}
        values["-arch"] = "" if self.arch == AMD64 else f"-{self.arch}"
        for key, value in values.items():
            text = text.replace(f"{{{key}}}", value)
        return text

    def artifact(self, *, sha256: str, size: int, recipe: str = "") -> Artifact:
        """Return the Artifact for content with a known digest. `size` is in bytes."""
        need = self.need
        is_released_binary = need.kind == "binary" and self.origin == "upstream"
        return Artifact(
            name=need.name,
            version=self.version,
            kind=need.kind,
            sha256=sha256,
            size=size,
            file=self.file,
            path=self.fill(need.path) if need.kind == "binary" else "",
            ref=self.ref,
            origin=self.origin,
            recipe=recipe,
            roles=need.roles,
            architecture=self.arch,
            url=self.fill(need.url) if is_released_binary else "",
            member=self.fill(need.member) if is_released_binary else "",
        )

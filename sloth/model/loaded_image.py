"""An image that `sloth images load` keeps on this machine, for nodes that join later."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class KeptImage:
    """One image name in an archive that is kept on this machine."""

    name: str  # as nodes call it: `docker.io/library/shop:dev`
    sha256: str  # of the archive
    path: str = ""  # of the archive
    archive_names: tuple[str, ...] = ()  # all in the archive: an import brings them all
    architectures: tuple[str, ...] = ()  # empty = unknown
    nodes: tuple[str, ...] = ()  # empty = all
    parent: str = ""  # the image that has the layers which this archive lacks

    def is_for_node(self, node: str, architecture: str) -> bool:
        return (not self.nodes or node in self.nodes) and (not self.architectures or architecture in self.architectures)

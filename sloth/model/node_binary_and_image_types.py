"""Describes the files and images for nodes: the ones that a distribution and addons need, and the ones that the lock pins."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Literal

from sloth.model.architecture import AMD64

Kind = Literal["binary", "image", "file"]


@dataclass(frozen=True, kw_only=True)
class Need:
    """One file or image that is needed on nodes, with every way to get it.

    Placeholders in `url`, `checksum_url`, `member`, `path`, `link` and `ref`: `{version}`, `{number}` (the version without `v`),
    `{arch}`, and `{-arch}`, which is `-arm64`, or nothing for amd64.

    With `member` set, the file is extracted from that path in the tar.gz. `source` names a folder of Go module files,
    below the distribution's `source/` unless it is absolute, `package` the main package in it. A build from source can have
    another version than the release (`source_version`), which is part of its name.

    Files are for this machine, not for nodes: manifests or a chart of an addon. They come from `url` for every origin.
    """

    name: str  # `kubelet`, `kube-apiserver`
    version: str  # as upstream writes it: `v1.36.3`
    kind: Kind
    path: str = ""  # binary: where it goes on a node; image: where its binary is in the image
    link: str = ""  # image from source: a symbolic link to its binary
    ref: str = ""  # image: `registry.k8s.io/kube-apiserver:v1.36.3`, the name under which it is imported
    url: str = ""  # binary, file: upstream address
    checksum_url: str = ""  # the digests that upstream publishes of what `url` gives: SHA-256
    sha1: bool = False  # whether SHA-1 will do where upstream has nothing better; then a pin has to say the rest
    sha256: str = ""  # file: digest of what `url` gives, or of all `members` in a row; "" = pinned at first use
    members: tuple[str, ...] = ()  # file: names below `url`, if it is a folder
    revision: int = 0  # file: raised when the same version gets other content
    member: str = ""
    source: str = ""
    package: str = ""
    module: str = ""  # file: the Go module that an outdated addon.yaml names in place of `url`
    source_version: str = ""  # version that `source` gives; "" = `version`
    tags: str = ""  # Go build tags, comma-separated
    ldflags: str = "-s -w"  # Go linker flags
    packages: tuple[str, ...] = ()  # image from source: Debian packages whose programs it needs beside its own
    conda: tuple[
        str, ...
    ] = ()  # image from source: the amd64 package of conda-forge that has its program, and the program's SHA-256
    roles: tuple[str, ...] = ("control-plane", "worker")  # which nodes want it
    architectures: tuple[str, ...] = ()  # those that it exists for; empty = all
    earlier: tuple[str, ...] = ()  # versions that former releases of sloth had here: a lock that pins one keeps it
    system: str = "linux"  # `darwin` only for programs that run on this machine
    optional: bool = False  # only upstream has it; builds from source, and locks and mirrors that lack it, do without


@dataclass(frozen=True, kw_only=True)
class Artifact:
    """A file or image pinned to a checksum: one entry of `sloth.lock`."""

    name: str
    version: str
    kind: Kind
    sha256: str  # of the file; of an image whose archive nobody has needed, that of its manifest
    size: int  # bytes
    file: str  # path below a mirror's root, e.g. `kubelet/v1.36.3/linux-amd64/kubelet`
    path: str = ""
    ref: str = ""
    origin: str = ""  # `upstream` or `source`: how it first came to be, whichever mirrors it went through
    recipe: str = ""  # of what was built from source: digest of its module files and flags; of a file: its revision
    roles: tuple[str, ...] = ("control-plane", "worker")
    architecture: str = AMD64
    digest: str = ""  # image: of its manifest, `sha256:…`
    url: str = ""  # binary from upstream: its address there
    member: str = ""  # its path in the tar.gz at `url`, if that is an archive

    @property
    def is_placeholder(self) -> bool:
        """Whether the artifact only stands in for a file that was not fetched. No real run installs a placeholder."""
        return not self.sha256


@dataclass(frozen=True, kw_only=True)
class Delivery:
    """How nodes get artifacts: `baked` into the image, from the mirror at `base`, from release servers, or by upload."""

    artifacts: tuple[Artifact, ...] = ()  # of one architecture: that of the node at hand (`Cluster.at`)
    files: tuple[Artifact, ...] = ()  # for this machine: objects of addons, in `store`
    base: str = ""  # URL of a mirror that nodes can reach; "" = upload from store
    store: str = ""  # directory with the mirror layout on this machine
    blobs: str = ""  # directory with the same files by digest: `AB/ABCD…`
    nodes_download: bool = False  # nodes try the release servers before an upload; `store` may then lack their files
    untainted_images: frozenset[str] = frozenset()  # names of those whose pods tolerate no taint
    components: Mapping[str, str] = field(default_factory=dict, hash=False)  # for `Record.components`
    # None = `artifacts` is all there is to get. Images have the same names and tags for every architecture.
    by_architecture: Mapping[str, tuple[Artifact, ...]] | None = field(default=None, hash=False)

    @property
    def has_placeholders(self) -> bool:
        """Whether any artifact, for any architecture, is a placeholder that was not fetched."""
        groups = (self.artifacts, self.files, *(self.by_architecture or {}).values())
        return any(artifact.is_placeholder for group in groups for artifact in group)

    def local_path(self, artifact: Artifact) -> str:
        """Return the artifact's file on this machine."""
        # Any other run may put another build of the same version at the mirror's path.
        if self.blobs and artifact.sha256:
            return f"{self.blobs}/{artifact.sha256[:2]}/{artifact.sha256}"
        return f"{self.store}/{artifact.file}"

    def on(self, architecture: str) -> Delivery:
        """Return the delivery for nodes of `architecture`, or this delivery if it has no artifacts for that architecture."""
        artifacts = (self.by_architecture or {}).get(architecture, self.artifacts)
        return self if artifacts is self.artifacts else replace(self, artifacts=artifacts)

"""Fetches etcd and kube-apiserver for a machine that lacks them: this computer, or a K3s or RKE2 server."""

from __future__ import annotations

import json
import tarfile
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import IO

from sloth import registry
from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.backup.manifest import Manifest
from sloth.errors import KubernetesError
from sloth.etcd.upgrade_path_rules import etcd_version, find_snapshot_problem, get_required_etcd_version
from sloth.model.kubernetes_version_rules import minor, nearest_release
from sloth.model.node_binary_and_image_types import Need
from sloth.runtime.fetch_node_artifacts import mirror_dir, source_dirs
from sloth.runtime.run_context import RunContext

SERVER = "kube-apiserver"
ETCD = ("etcd", "etcdctl", "etcdutl")
_UPSTREAM = "kubeadm"  # the distribution whose artifacts are the unchanged programs
_BLOCK = 1 << 20  # bytes


@dataclass(frozen=True)
class Program:
    """A program in the local mirror: either a standalone file, or the file `member` inside a container image."""

    name: str
    file: Path
    member: str = ""

    def read(self) -> Iterator[bytes]:
        """Yield the program's bytes. Raises KubernetesError if the image lacks the program."""
        if not self.member:
            with self.file.open("rb") as stream:
                yield from _read_blocks(stream)
            return
        with tarfile.open(self.file) as image:
            layers = json.loads(b"".join(_read_blocks(image.extractfile("manifest.json"))))[0]["Layers"]
            for layer in reversed(layers):
                with tarfile.open(fileobj=image.extractfile(layer), mode="r|*") as files:
                    for entry in files:
                        if entry.isfile() and entry.name.lstrip("./") == self.member:
                            yield from _read_blocks(files.extractfile(entry))
                            return
        raise KubernetesError("backup/not-readable", f"{self.file} does not contain {self.member}", hint="sloth mirror create")


def fetch_programs(context: RunContext, manifest: Manifest, names: Collection[str], architecture: str) -> list[Program]:
    """Fetch the programs `names` from the spec's artifact source, in a release that can read the backup. Raises SlothError."""
    spec = context.loaded.spec
    needs = [need for need in _choose_release(manifest) if need.name in names]
    artifacts = ensure_artifacts(
        needs,
        source=spec.artifacts.source,
        mirror=spec.artifacts.mirror,
        cache=mirror_dir().parent,
        source_dirs=source_dirs(registry.distribution(_UPSTREAM)),
        emit=context.adapters.emit,
        arch=architecture,
        registries=Registries(mirrors=spec.kubernetes.registries, logins=spec.kubernetes.logins),
        authorities=spec.network.authorities_pem(),
    )
    members = {need.name: need.path.lstrip("/") for need in needs if need.kind == "image"}
    return [Program(each.name, mirror_dir() / each.file, members.get(each.name, "")) for each in artifacts]


def _choose_release(manifest: Manifest) -> tuple[Need, ...]:
    """Return the artifacts of the backup's release, or of the next release whose etcd is new enough."""
    upstream = registry.distribution(_UPSTREAM)
    listed = upstream.versions()
    for version in (nearest_release(manifest.kubernetes.partition("+")[0], listed), *reversed(listed)):
        needs = tuple(upstream.needs(version))
        if minor(version) >= minor(manifest.kubernetes) and not find_snapshot_problem(
            etcd_version(manifest.etcd), get_required_etcd_version(needs)
        ):
            return needs
    summary = f"this sloth knows no release that reads {manifest.name}, of {manifest.kubernetes} with etcd {manifest.etcd}"
    raise KubernetesError("backup/not-readable", summary, hint="sloth outdated")


def _read_blocks(stream: IO[bytes] | None) -> Iterator[bytes]:
    return iter(partial(stream.read, _BLOCK), b"") if stream else iter(())

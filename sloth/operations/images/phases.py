"""Phases: import images into the nodes' container runtime, list them, and delete them."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from shlex import quote
from typing import cast

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasContainerd
from sloth.errors import UsageError
from sloth.model.cluster import Cluster
from sloth.model.node import Node
from sloth.model.phase import Each, PhaseRun
from sloth.model.step import Ask, Do, Result, Script, Upload, once
from sloth.phases.server import running

_LABEL = "sloth.dev/loaded"
_FOLDER = "/var/lib/sloth/images"


@dataclass(frozen=True, kw_only=True)
class Load:
    """Copy an archive to the nodes and import it. Nodes that have exactly this one are skipped."""

    distribution: Distribution
    path: str
    sha256: str
    images: Sequence[str]
    nodes: Collection[str] = ()  # empty = all
    given: str = ""  # the image or file as the user named it
    architectures: Collection[str] = ()  # empty = unknown
    title: str = "Load images"

    def run(self, cluster: Cluster) -> PhaseRun:
        nodes = _chosen(cluster, self.nodes)
        self._refuse_others({node.name: cluster.architecture(node.name) for node in nodes})
        yield Each(title=self.title, scripts={node.name: self._script() for node in nodes})
        return cluster

    def _refuse_others(self, nodes: Mapping[str, str]) -> None:
        odd = {name: kind for name, kind in nodes.items() if self.architectures and kind not in self.architectures}
        if odd:
            able = "".join(f" --node {name}" for name in nodes if name not in odd)
            build = f"docker build --platform linux/{min(odd.values())} --tag {quote(self.images[0])} ."
            raise UsageError(
                "images/architecture",
                f"{', '.join(self.images)} is for {', '.join(sorted(self.architectures))} only: nothing was loaded",
                detail="\n".join(f"{name} is {kind}" for name, kind in odd.items()),
                hint=f"sloth images load {quote(self.given)}{able}" if able else build,
            )

    def _script(self) -> Script[None]:
        ctr, target = ctr_of(self.distribution), f"{_FOLDER}/{self.sha256[:16]}.tar"
        mark = f"{_LABEL}={self.sha256[:16]}"
        there = " && ".join(f"{ctr} images ls name=={quote(name)} | grep -qF {mark}" for name in self.images)
        known = cast(Result, (yield Ask(title="look for the images", run=there, check=False)))
        if known.ok:
            return
        yield Upload(path=target, source=self.path, sha256=self.sha256, mode=0o600)
        # Pinned: the kubelet must not collect an image that no registry gives back.
        labels = f"--label io.cri-containerd.pinned=pinned --label {mark}"
        yield Do(title=f"import {', '.join(self.images)}", run=f"{ctr} images import {labels} {target} >/dev/null && rm {target}")


@dataclass(frozen=True, kw_only=True)
class List:
    """Find out which nodes have which loaded images."""

    distribution: Distribution
    found: dict[str, list[str]] = field(default_factory=dict)  # image -> nodes
    title: str = "List images"

    def run(self, cluster: Cluster) -> PhaseRun:
        """One question per node."""
        answers = yield Each(title=self.title, scripts={node.name: self._script() for node in cluster.nodes})
        for node, names in answers.items():
            for name in names:
                self.found.setdefault(name, []).append(node)
        return cluster

    def _script(self) -> Script[list[str]]:
        command = f"{ctr_of(self.distribution)} images ls | grep -F {_LABEL}= || true"
        answer = cast(Result, (yield Ask(title="list images", run=command)))
        return [line.split()[0] for line in answer.out.splitlines()]


@dataclass(frozen=True, kw_only=True)
class Remove:
    """Delete an image from the nodes that have it. Running containers keep theirs."""

    distribution: Distribution
    image: str
    nodes: Collection[str] = ()  # empty = all
    title: str = "Remove images"

    def run(self, cluster: Cluster) -> PhaseRun:
        ctr, name = ctr_of(self.distribution), quote(self.image)
        absent = f"! {ctr} images ls -q name=={name} | grep -q ."
        step = Do(title=f"remove {self.image}", run=f"{ctr} images rm {name}", unless=absent)
        yield Each(title=self.title, scripts={node.name: once(step) for node in _chosen(cluster, self.nodes)})
        return cluster


def _chosen(cluster: Cluster, names: Collection[str]) -> Sequence[Node]:
    """Running nodes, or those with these names. Raises UsageError."""
    return running(cluster, names) if names else cluster.nodes


def ctr_of(distribution: Distribution) -> str:
    """The nodes' containerd client. Raises UsageError if the distribution does not support it."""
    if not isinstance(distribution, HasContainerd):
        raise UsageError(
            "usage/not-able",
            f"distribution {distribution.name} does not support images of your own",
            hint="push the image to a registry that the nodes can reach",
        )
    return distribution.ctr()

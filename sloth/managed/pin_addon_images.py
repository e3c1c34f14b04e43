"""Defines the phase that pins addon images by digest. The nodes of a managed cluster pull these images themselves."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from sloth.addon_manager.select_and_order_addons import chosen
from sloth.artifacts.mirror_layout import Variant
from sloth.errors import MachinesError
from sloth.managed.saved_pool_layout import read_layout
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_binary_and_image_types import Artifact
from sloth.model.phase_and_request_types import PhaseRun, Say, UpdateRecord
from sloth.model.spec import ClusterSpec


def find_digest(ref: str, spec: ClusterSpec) -> str:
    """Return the digest of the image's index, which is valid for every architecture. Raises MachinesError."""
    from sloth.artifacts.http_download import Http, Refused, tls_context
    from sloth.artifacts.registry_pull import fetch_digest

    try:
        return fetch_digest(ref, http=Http(attempts=2, timeout=20.0, context=tls_context(spec.network.authorities_pem())))
    except Refused as error:
        raise MachinesError("artifacts/unreachable", f"{ref}: {error}", hint="sloth up") from None


@dataclass(frozen=True)
class PinImages:
    """A phase that resolves each tag once and saves its digest in the record. Without `resolve`, no registry is queried."""

    resolve: Callable[[str, ClusterSpec], str] | None = None
    title: str = "Images of addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Pin the images. If a registry does not respond, the image keeps its tag, since the nodes may still reach it."""
        needs = [need for each in chosen(cluster.spec, cluster.version) for need in each.needs() if need.kind == "image"]
        refs = {need: Variant(need=need, origin="upstream").ref for need in needs}
        layout = read_layout(cluster.record)
        pins = dict(layout.images)
        for ref in dict.fromkeys(refs.values()):
            if self.resolve and ref not in pins and "@" not in ref:
                try:
                    pins[ref] = self.resolve(ref, cluster.spec)
                except MachinesError as error:
                    yield Say(text=f"{ref} is not pinned by its digest yet: {error.summary}", warning=True)
        if pins != layout.images:
            yield UpdateRecord(change=replace(layout, images=pins).into)
        images = tuple(
            Artifact(
                name=x.name, version=x.version, kind="image", sha256="", size=0, file="", ref=_append_digest(ref, pins.get(ref))
            )
            for x, ref in refs.items()
        )
        return replace(cluster, delivery=replace(cluster.delivery, artifacts=images, by_architecture=None))


def _append_digest(ref: str, digest: str | None) -> str:
    return f"{ref}@{digest}" if digest else ref

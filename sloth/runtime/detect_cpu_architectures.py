"""Determines the CPU architectures for which a cluster needs artifacts, as far as known without querying a cloud or a node."""

from __future__ import annotations

from collections.abc import Sequence

from sloth import registry
from sloth.errors import ConfigError
from sloth.model.node_binary_and_image_types import Artifact
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec


def expected_architectures(spec: ClusterSpec, record: Record | None = None) -> tuple[str, ...]:
    """Return the architectures of the joined nodes, followed by those that providers expect for new pools.

    The result is empty if only the hosts can tell.
    """
    record = record or Record(cluster=spec.name)
    members = [lease for lease in record.leases if record.node(lease.name).joined]
    new = [pool for pool in spec.pools if (pool.count or pool.hosts) and pool.name not in {lease.pool for lease in members}]
    found = [record.node(lease.name).architecture for lease in members]
    found += [registry.provider(pool.provider).architecture(spec, pool) for pool in new]
    return tuple(dict.fromkeys(filter(None, found)))


def refuse_mixed_image_tags(artifacts: Sequence[Artifact]) -> None:
    """Raise ConfigError if an image's tag depends on the architecture: pods name one image for all nodes."""
    images = [each for each in artifacts if each.kind == "image"]
    odd = [each for each in images if any(_has_conflicting_tag(each, other) for other in images)]
    if odd:
        raise ConfigError(
            "artifacts/mixed-origins",
            "images were downloaded for one architecture and built from source for the other, so their tags differ",
            detail="\n".join(sorted(f"{each.file}: {each.ref}, from {each.origin}" for each in odd)),
            hint="recreate the mirror where it is maintained, with `sloth mirror create --arch amd64 --arch arm64`",
        )


def _has_conflicting_tag(one: Artifact, other: Artifact) -> bool:
    return one.name == other.name and one.origin != other.origin and one.ref != other.ref

"""Finds the usage history of a PVC, and proposes how to expand the PVC."""

from __future__ import annotations

import math
from collections.abc import Sequence

from sloth.analytics.parse_usage_history import History, Series, choose_longer_series
from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import part, text
from sloth.model.change import Mend, PatchObject

_GROWTH, _GIB = 1.5, 1 << 30


def find_claim_usage(claim: Object, history: History) -> Series:
    """Return the usage history of a PVC. Samples from all nodes are joined, since a volume moves with its pod.

    Without history, the series has no points.
    """
    key = f"volume:{text(part(claim, 'spec'), 'volumeName')}"
    pieces = [node.series[key] for node in history.nodes.values() if key in node.series]
    latest = max(pieces, key=lambda piece: piece.points[-1][0], default=Series())
    noted = Series(sorted(point for piece in pieces for point in piece.points), latest.total)
    # Prometheus knows only the name, which an earlier claim may have had.
    created = when(claim["metadata"].get("creationTimestamp"))
    scraped = history.claims.get(format_object_key(claim), Series())
    points = [point for point in scraped.points if not created or point[0] >= created.timestamp()]
    return choose_longer_series(noted, Series(points, scraped.total))


def build_expansion_fix(claim: Object, classes: Sequence[Object]) -> tuple[Mend | None, str]:
    """Return a fix that expands the PVC and a note on the consequences, or None and the reason why there is no fix."""
    spec, meta = part(claim, "spec"), claim["metadata"]
    requested = parse_quantity(part(part(spec, "resources"), "requests").get("storage"))
    size = parse_quantity(part(part(claim, "status"), "capacity").get("storage")) or requested
    if requested > size:
        return None, "a larger size is requested already, and the volume has not grown yet"
    expanding = {item["metadata"]["name"] for item in classes if item.get("allowVolumeExpansion")}
    if spec.get("storageClassName") not in expanding:
        return None, "its storage class is not known to expand volumes: delete data, or move it to a larger PVC"
    wanted = f"{math.ceil(float(size) * _GROWTH / _GIB)}Gi"
    patch = {"spec": {"resources": {"requests": {"storage": wanted}}}}
    change = PatchObject(kind="persistentvolumeclaims", name=meta["name"], namespace=meta["namespace"], patch=patch)
    return Mend(
        title=f"Expand {format_object_key(claim)} to {wanted}", changes=(change,)
    ), "an expanded volume costs more, and cannot shrink"

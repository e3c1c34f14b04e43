"""A schema that refuses kubelet values that have the right type but would prevent the kubelet from starting.

Sources: k8s.io/kubernetes, pkg/kubelet/apis/config/validation/validation.go; eviction/helpers.go and eviction/api/types.go;
cm/cpumanager, cm/memorymanager; cmd/kubelet/app/server.go, parseResourceList; apimachinery, pkg/api/resource/quantity.go.
"""

from __future__ import annotations

from typing import Any

_NUMBER = r"[+]?([0-9]+(\.[0-9]*)?|\.[0-9]+)"
_SIZE = {"pattern": rf"^{_NUMBER}([numkMGTPE]|[KMGTPE]i|[eE][+-]?[0-9]+)?$", "x-rule": "a quantity such as `500Mi`"}
_LEAST = {
    "pattern": rf"^{_NUMBER}([numkMGTPE]|[KMGTPE]i|[eE][+-]?[0-9]+|%)?$",
    "x-rule": "a quantity such as `500Mi`, or a part such as `10%`",
}
_SIGNALS = (
    "allocatableMemory.available", "containerfs.available", "containerfs.inodesFree", "imagefs.available", "imagefs.inodesFree",
    "memory.available", "nodefs.available", "nodefs.inodesFree", "pid.available",
)  # fmt: skip


def _build_closed_schema(names: tuple[str, ...], each: dict[str, Any]) -> dict[str, Any]:
    return {"additionalProperties": False, "properties": dict.fromkeys(names, each)}


_PERCENT = {"minimum": 0, "maximum": 100}
_RESERVED = _build_closed_schema(("cpu", "ephemeral-storage", "memory", "pid"), _SIZE)
VALUES: dict[str, Any] = {
    "properties": {
        "containerLogMaxSize": _SIZE,
        "cpuManagerPolicy": {"enum": ["none", "static"]},
        "evictionHard": _build_closed_schema(_SIGNALS, _LEAST),
        "evictionMinimumReclaim": _build_closed_schema(_SIGNALS, _LEAST),
        "evictionSoft": _build_closed_schema(_SIGNALS, _LEAST),
        "evictionSoftGracePeriod": _build_closed_schema(_SIGNALS, {}),
        "imageGCHighThresholdPercent": _PERCENT,
        "imageGCLowThresholdPercent": _PERCENT,
        "kubeReserved": _RESERVED,
        "memoryManagerPolicy": {"enum": ["None", "Static"]},
        "memorySwap": {"properties": {"swapBehavior": {"enum": ["", "LimitedSwap", "NoSwap"]}}},
        "oomScoreAdj": {"minimum": -1000, "maximum": 1000},
        "systemReserved": _RESERVED,
        "topologyManagerPolicy": {"enum": ["none", "best-effort", "restricted", "single-numa-node"]},
        "topologyManagerScope": {"enum": ["container", "pod"]},
    }
}

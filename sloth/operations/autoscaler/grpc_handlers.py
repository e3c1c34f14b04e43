"""Handles the gRPC calls of cluster-autoscaler from data in memory."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from sloth.model.cloud_plugin_types import Catalogue
from sloth.model.spec import PoolSpec
from sloth.operations.autoscaler.grpc_messages import get_message_class
from sloth.operations.autoscaler.node_template import build_node_template
from sloth.operations.autoscaler.track_nodes_and_requests import Instance, Ledger

Handler = Callable[[Any], Mapping[str, Any] | None]
GPU_LABEL = "sloth.dev/gpu"  # a node with it counts as starting until it offers a GPU
_OUT_OF_RESOURCES, _OTHER = 1, 99  # cloudprovider.InstanceErrorClass


def build_handlers(ledger: Ledger, catalogues: Mapping[str, Catalogue]) -> dict[str, Handler]:
    """Map each gRPC method to a handler that returns the response's fields. Handlers raise UsageError, NotImplementedError."""

    def group_of(request: Any) -> dict[str, Any]:
        found = ledger.registered(request.node.name, request.node.providerID)
        return {"nodeGroup": _describe_node_group(ledger.pool(found.pool)) if found else {}}

    def template_of(request: Any) -> dict[str, Any]:
        pool = ledger.pool(request.id)
        node = build_node_template(ledger.spec, pool, catalogues.get(pool.provider), reserves=ledger.record.reserves_memory)
        if node is None:  # cluster-autoscaler then skips this pool, without an error in each loop
            raise NotImplementedError(f"the size of the nodes of pool {pool.name} is unknown")
        return {"nodeBytes": get_message_class("Node")(**node).SerializeToString()}

    return {
        "Refresh": lambda _: None,
        "Cleanup": lambda _: None,
        "GPULabel": lambda _: {"label": GPU_LABEL},
        "GetAvailableGPUTypes": lambda _: None,
        "NodeGroups": lambda _: {"nodeGroups": [_describe_node_group(pool) for pool in ledger.pools.values()]},
        "NodeGroupForNode": group_of,
        "NodeGroupTargetSize": lambda request: {"targetSize": ledger.target(request.id)},
        "NodeGroupIncreaseSize": lambda request: ledger.increase_size(request.id, request.delta),
        "NodeGroupDecreaseTargetSize": lambda request: ledger.decrease_size(request.id, request.delta),
        "NodeGroupDeleteNodes": lambda request: ledger.delete(request.id, [(x.name, x.providerID) for x in request.nodes]),
        "NodeGroupNodes": lambda request: {"instances": [_describe_instance(one) for one in ledger.of(request.id)]},
        "NodeGroupTemplateNodeInfo": template_of,
    }


def _describe_node_group(pool: PoolSpec) -> dict[str, Any]:
    return {"id": pool.name, "minSize": pool.count, "maxSize": pool.most, "debug": f"{pool.name} at {pool.provider}"}


def _describe_instance(one: Instance) -> dict[str, Any]:
    status: dict[str, Any] = {"instanceState": one.state}
    if one.error:
        kind = _OUT_OF_RESOURCES if one.error.code in ("cloud/capacity", "cloud/quota", "cloud/not-available") else _OTHER
        status["errorInfo"] = {"errorCode": one.error.code, "errorMessage": one.error.summary, "instanceErrorClass": kind}
    return {"id": one.id, "status": status}

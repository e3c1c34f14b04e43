"""The messages of cluster-autoscaler's external gRPC provider, with the fields that sloth uses.

Numbers and types: kubernetes/autoscaler, cluster-autoscaler/cloudprovider/externalgrpc/protos/externalgrpc.proto (1.35, 1.36);
for a node k8s.io/api, core/v1/generated.proto. Messages with the same fields share a name here: names are not on the wire.
"""

from __future__ import annotations

from functools import cache
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

SERVICE = "clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider"
# Method -> request, response. The optional ones, for prices and for options of a single pool, are answered `Unimplemented`.
METHODS = {
    "Refresh": ("Empty", "Empty"),
    "Cleanup": ("Empty", "Empty"),
    "GPULabel": ("Empty", "Label"),
    "GetAvailableGPUTypes": ("Empty", "Empty"),
    "NodeGroups": ("Empty", "Groups"),
    "NodeGroupForNode": ("OfNode", "OneGroup"),
    "NodeGroupTargetSize": ("OfGroup", "Size"),
    "NodeGroupIncreaseSize": ("Resize", "Empty"),
    "NodeGroupDecreaseTargetSize": ("Resize", "Empty"),
    "NodeGroupDeleteNodes": ("Delete", "Empty"),
    "NodeGroupNodes": ("OfGroup", "Instances"),
    "NodeGroupTemplateNodeInfo": ("OfGroup", "Template"),
}
# Message -> number -> name and type; `[]` = repeated. A map is a list of entries.
_FIELDS: dict[str, dict[int, str]] = {
    "Empty": {},
    "Label": {1: "label string"},
    "Group": {1: "id string", 2: "minSize int32", 3: "maxSize int32", 4: "debug string"},
    "Groups": {1: "nodeGroups []Group"},
    "OneGroup": {1: "nodeGroup Group"},
    "NodeName": {1: "providerID string", 2: "name string"},
    "OfNode": {1: "node NodeName"},
    "OfGroup": {1: "id string"},
    "Size": {1: "targetSize int32"},
    "Resize": {1: "delta int32", 2: "id string"},
    "Delete": {1: "nodes []NodeName", 2: "id string"},
    "Error": {1: "errorCode string", 2: "errorMessage string", 3: "instanceErrorClass int32"},
    "Status": {1: "instanceState int32", 2: "errorInfo Error"},
    "Instance": {1: "id string", 2: "status Status"},
    "Instances": {1: "instances []Instance"},
    "Template": {2: "nodeBytes bytes"},
    "Node": {1: "metadata Metadata", 2: "spec NodeSpec", 3: "status NodeStatus"},
    "Metadata": {1: "name string", 11: "labels []Entry"},
    "Entry": {1: "key string", 2: "value string"},
    "NodeSpec": {5: "taints []Taint"},
    "Taint": {1: "key string", 2: "value string", 3: "effect string"},
    "NodeStatus": {1: "capacity []Resource", 2: "allocatable []Resource", 4: "conditions []Condition"},
    "Resource": {1: "key string", 2: "value Quantity"},
    "Quantity": {1: "string string"},
    "Condition": {1: "type string", 2: "status string"},
}


@cache
def _build_descriptor_pool() -> Any:
    file: Any = descriptor_pb2.FileDescriptorProto(name="autoscaler.proto", syntax="proto3")
    for name, fields in _FIELDS.items():
        declared = file.message_type.add(name=name)
        for number, text in fields.items():
            field, written = text.split()
            kind = written.removeprefix("[]")
            typed = {"type": "TYPE_MESSAGE", "type_name": f".{kind}"} if kind in _FIELDS else {"type": f"TYPE_{kind.upper()}"}
            declared.field.add(
                name=field, number=number, label="LABEL_OPTIONAL" if kind == written else "LABEL_REPEATED", **typed
            )
    pool: Any = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return pool


def get_message_class(name: str) -> Any:
    """Return the protobuf class of the message `name`."""
    return message_factory.GetMessageClass(_build_descriptor_pool().FindMessageTypeByName(name))

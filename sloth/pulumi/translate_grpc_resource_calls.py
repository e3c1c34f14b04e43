"""Translates Pulumi's gRPC calls for one resource into calls of a `DirectResource`.

The cloud plugin behind sloth's proxy decides whether secrets arrive wrapped. Inputs are returned unchanged, so secret inputs stay
secret. The calls are defined in pulumi/pulumi, proto/pulumi/provider.proto.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from google.protobuf import empty_pb2, json_format, struct_pb2
from pulumi.runtime.proto import provider_pb2 as pb

from sloth.model.direct_cloud_api_protocol import DirectResource, Properties
from sloth.pulumi.translate_progress_events import SECRET_KEY, UNKNOWN


def _handle_check(kind: DirectResource, request: pb.CheckRequest) -> pb.CheckResponse:
    return pb.CheckResponse(inputs=request.news)


def _handle_diff(kind: DirectResource, request: pb.DiffRequest) -> pb.DiffResponse:
    changed = sorted(_find_changes(kind, request))
    return pb.DiffResponse(
        changes=pb.DiffResponse.DIFF_SOME if changed else pb.DiffResponse.DIFF_NONE,
        diffs=changed,
        replaces=[key for key in changed if key in kind.immutable],
    )


def _handle_create(kind: DirectResource, request: pb.CreateRequest) -> pb.CreateResponse:
    if request.preview:
        return pb.CreateResponse(properties=request.properties)
    live = kind.create(_decode_properties(request.properties))
    return pb.CreateResponse(id=live["id"], properties=_encode_properties(live))


def _handle_read(kind: DirectResource, request: pb.ReadRequest) -> pb.ReadResponse:
    live = kind.read(request.id)
    if live is None:
        return pb.ReadResponse()
    inputs = struct_pb2.Struct()
    inputs.CopyFrom(request.inputs)  # also those that the cloud does not return
    inputs.update({key: live[key] for key in kind.inputs})
    return pb.ReadResponse(id=live["id"], properties=_encode_properties(live), inputs=inputs)


def _handle_update(kind: DirectResource, request: pb.UpdateRequest) -> pb.UpdateResponse:
    if request.preview:
        return pb.UpdateResponse(properties=request.news)
    return pb.UpdateResponse(properties=_encode_properties(kind.update(request.id, _find_changes(kind, request))))


def _handle_delete(kind: DirectResource, request: pb.DeleteRequest) -> empty_pb2.Empty:
    kind.delete(request.id)
    return empty_pb2.Empty()


def _find_changes(kind: DirectResource, request: pb.DiffRequest | pb.UpdateRequest) -> Properties:
    """Map each property that differs from the state and is not ignored to its declared value, or to None if undeclared."""
    if "*" in request.ignoreChanges:
        return {}
    known = _decode_properties(request.old_inputs) | _decode_properties(request.olds)
    wanted = {key: value for key, value in _decode_properties(request.news).items() if value is not None}
    return {key: wanted.get(key) for key in kind.compare(known, wanted) if key not in request.ignoreChanges}


def _decode_properties(message: struct_pb2.Struct) -> dict[str, Any]:
    return {key: _unwrap(value) for key, value in json_format.MessageToDict(message).items()}


def _unwrap(value: Any) -> Any:
    """Unwrap Pulumi's secret and output values, and convert whole floats to integers."""
    if isinstance(value, Mapping):
        if SECRET_KEY in value:
            return _unwrap(value.get("value", UNKNOWN))
        return {key: _unwrap(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_unwrap(item) for item in value]
    return int(value) if isinstance(value, float) and value.is_integer() else value


def _encode_properties(values: Properties) -> struct_pb2.Struct:
    return json_format.ParseDict(dict(values), struct_pb2.Struct())


# Method -> its request, and what answers it.
CALLS: Mapping[str, tuple[Any, Callable[[DirectResource, Any], Any]]] = {
    "Check": (pb.CheckRequest, _handle_check),
    "Diff": (pb.DiffRequest, _handle_diff),
    "Create": (pb.CreateRequest, _handle_create),
    "Read": (pb.ReadRequest, _handle_read),
    "Update": (pb.UpdateRequest, _handle_update),
    "Delete": (pb.DeleteRequest, _handle_delete),
}

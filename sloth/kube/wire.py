"""Defines the responses of an API server and the JSON encoding of requests and responses, independent of the transport."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeAlias

import msgspec

from sloth.errors import KubernetesError
from sloth.kube.faults import ApiError, build_error_from_status, parse_status_object
from sloth.kube.request import APPLY_PATCH as APPLY_PATCH  # noqa: PLC0414
from sloth.kube.request import Request as Request  # noqa: PLC0414  its documented import path
from sloth.model.mask_guessable_secrets import note_object_names

JSON = "application/json"
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"
METADATA = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"
MERGE_PATCH = "application/merge-patch+json"
JSON_PATCH = "application/json-patch+json"
STRATEGIC_PATCH = "application/strategic-merge-patch+json"
SILENCE = 330.0  # seconds without a byte after which a stream counts as dead: longer than the server would let a watch live

Object: TypeAlias = dict[str, Any]
"""A Kubernetes object as the server sent it: a plain dict, so that no field is ever lost on the way back."""
_OBJECT = msgspec.json.Decoder(dict[str, Any])


class Answer(msgspec.Struct, frozen=True):
    """One HTTP response. Names of headers are in lower case."""

    status: int
    body: bytes = b""
    headers: Mapping[str, str] = msgspec.field(default_factory=dict)


class Broken(msgspec.Struct, frozen=True):
    """The reason why a request got no response. `sent` is false if the server cannot have seen the request."""

    why: str
    sent: bool = True
    certificate: bool = False


class Pause(msgspec.Struct, frozen=True):
    """Wait this many seconds."""

    seconds: float


def fault(answer: Answer, request: Request) -> ApiError:
    """Build the ApiError for a response with status 400 or above."""
    return build_error_from_status(parse_status_object(answer.body), answer.status, request.describe(), answer.body)


def ok(answer: Answer, request: Request) -> Answer:
    """Return the response if its status reports success. Raises ApiError otherwise."""
    if answer.status >= 400:
        raise fault(answer, request)
    return answer


def document(answer: Answer, request: Request) -> Object:
    """Return the object in a successful response. Raises ApiError, KubernetesError."""
    found: Object = loads(ok(answer, request).body)
    return found


def loads(body: bytes | msgspec.Raw, decoder: msgspec.json.Decoder[Any] = _OBJECT) -> Any:
    """Decode one JSON object, or the type of the given `decoder`. Raises KubernetesError for anything else."""
    if isinstance(body, bytes):  # a Raw is part of a body that was here before
        note_object_names(body)
    try:
        return decoder.decode(body)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise KubernetesError(
            "kube/not-an-api",
            "the response is not an object of the Kubernetes API",
            detail=str(error),
            hint="check the address (`server`) in the kubeconfig",
        ) from error


def dumps(value: object) -> bytes:
    """Encode a value as JSON for the server."""
    return msgspec.json.encode(value)

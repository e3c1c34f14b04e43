"""Asks the server for protobuf, and hands its answers on as JSON, so that the rest of the client knows one encoding.

A newer server may send fields that are not described here. Protobuf has no names for them, so that kind is read as JSON from
then on. Custom resources always come as JSON.
"""

from __future__ import annotations

import msgspec

from sloth.kube.protobuf.decoding import NotUnderstoodError, decode, decode_event
from sloth.kube.request import parse_request_subject
from sloth.kube.wire import JSON, Answer, Request, dumps

PROTOBUF = "application/vnd.kubernetes.protobuf"
_LENGTH = 4  # bytes before each frame of a watch, big-endian (apimachinery, pkg/util/framer)


class Negotiation:
    """Tracks which kinds one client reads as protobuf."""

    def __init__(self) -> None:
        self._json_only: set[str] = set()

    def prefer(self, request: Request) -> Request:
        """Make a request that reads objects ask for protobuf first. Other requests are returned unchanged."""
        if request.method != "GET" or request.headers.get("Accept") != JSON:
            return request
        kind = parse_request_subject(request).kind
        return request if not kind or kind in self._json_only else request.with_headers({"Accept": f"{PROTOBUF}, {JSON}"})

    def as_json(self, request: Request, answer: Answer) -> Answer | None:
        """The answer with a JSON body; None if the request has to be sent again."""
        if not answer.headers.get("content-type", "").startswith(PROTOBUF):
            return answer
        try:
            body = dumps(decode(answer.body))
        except NotUnderstoodError:
            self.give_up(request)
            return None
        return msgspec.structs.replace(answer, body=body, headers={**answer.headers, "content-type": JSON})

    def give_up(self, request: Request) -> None:
        self._json_only.add(parse_request_subject(request).kind)


class WatchFrameDecoder:
    """Turns the stream of one watch into lines of JSON."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._is_json: bool | None = None
        self.understood = True
        """False after a frame that could not be read: the watch must go on from there as JSON."""

    def feed(self, data: bytes) -> bytes:
        """Consume `data`, and return the events that are now complete as lines of JSON."""
        if self._is_json is None and data:
            self._is_json = data.startswith(b"{")  # as a length that would be 2 GB
        if self._is_json:
            return data
        self._buffer += data
        lines = []
        while self.understood and len(self._buffer) >= (end := _LENGTH + int.from_bytes(self._buffer[:_LENGTH])):
            try:
                lines.append(dumps(decode_event(bytes(self._buffer[_LENGTH:end]))) + b"\n")
            except NotUnderstoodError:
                self.understood = False
            del self._buffer[:end]
        return b"".join(lines)

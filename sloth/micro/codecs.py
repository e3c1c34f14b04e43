"""Defines the codecs that encode values as bytes, and selects the codec for a request."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Protocol

import msgspec

from sloth.micro.faults import Fault
from sloth.micro.pydantic_models import read_model

_QUALITY = re.compile(r";\s*q=([01](?:\.\d{0,3})?)\s*(?:;|$)")
_ALIASES = {"application/x-msgpack": "application/msgpack", "application/vnd.msgpack": "application/msgpack"}


class Codec(Protocol):
    """`decode` raises `msgspec.ValidationError` for a value of the wrong type, and ValueError for broken data."""

    media_type: str
    binary: bool  # which kind of WebSocket frame carries it

    def encode(self, value: Any, /) -> bytes: ...

    def decode(self, data: bytes, kind: Any, /) -> Any: ...


class _MsgspecCodec:
    def __init__(self, media_type: str, module: Any, *, binary: bool) -> None:
        self.media_type, self.binary = media_type, binary
        self.encode = module.Encoder().encode
        self._module = module
        self._decoders: dict[int, tuple[Any, Any]] = {}

    def decode(self, data: bytes, kind: Any, /) -> Any:
        # By identity, because a type with `Annotated` parts may have no hash. The entry keeps the type alive.
        if (entry := self._decoders.get(id(kind))) is None:
            if len(self._decoders) > 10_000:
                self._decoders.clear()
            entry = self._decoders[id(kind)] = kind, self._module.Decoder(kind, dec_hook=read_model)
        return entry[1].decode(data if self.binary else data.removeprefix(b"\xef\xbb\xbf"))  # editors on Windows write a BOM


JSON: Codec = _MsgspecCodec("application/json", msgspec.json, binary=False)
MSGPACK: Codec = _MsgspecCodec("application/msgpack", msgspec.msgpack, binary=True)
CODECS = (JSON, MSGPACK)


def _normalize_media_type(text: str) -> str:
    name = text.partition(";")[0].strip().lower()
    return _ALIASES.get(name, name)


def find_body_codec(content_type: str, codecs: Sequence[Codec] = CODECS) -> Codec:
    """Return the codec for a body's content type, or the first codec if the type is empty. Raises Fault (415)."""
    name = _normalize_media_type(content_type)
    if not name:
        return codecs[0]
    if name.startswith("application/") and name.endswith("+json"):
        name = JSON.media_type
    for codec in codecs:
        if codec.media_type == name:
            return codec
    raise Fault(415, f"content-type must be one of {_format_media_types(codecs)}", field="content-type")


def negotiate_codec(accept: str, codecs: Sequence[Codec] = CODECS) -> Codec:
    """Return the codec that an Accept header prefers (RFC 9110, 12.5.1). Raises Fault (406)."""
    if not accept:
        return codecs[0]
    best = _find_best_offer(accept[:1000], tuple([codec.media_type for codec in codecs]))
    if best is None:
        raise Fault(406, f"accept must allow one of {_format_media_types(codecs)}", field="accept")
    return codecs[best]


@lru_cache(256)
def _find_best_offer(accept: str, offers: tuple[str, ...]) -> int | None:
    qualities = {}
    for item in accept.lower().split(","):
        quality = _QUALITY.search(item)
        qualities[_normalize_media_type(item)] = float(quality[1]) if quality else 1.0

    def rank(index: int) -> tuple[float, int]:
        ranges = (offers[index], offers[index].partition("/")[0] + "/*", "*/*")
        return next(((qualities[name], -vague) for vague, name in enumerate(ranges) if name in qualities), (0.0, 0))

    best = max(range(len(offers)), key=rank)
    return best if rank(best)[0] else None


def _format_media_types(codecs: Sequence[Codec]) -> str:
    return ", ".join(codec.media_type for codec in codecs)

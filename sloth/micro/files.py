"""Defines `File`, whose bytes bypass the codecs: a raw body, a file in a form, or a download."""

from __future__ import annotations

import re
from collections.abc import Mapping
from email.message import Message
from urllib.parse import quote

from sloth.micro.type_inspection import Mismatch

BINARY = "application/octet-stream"
_MEDIA_TYPE = re.compile(r"[\w.+-]+/[\w.+-]+( *;([ -~]*[!-~])?)?", re.ASCII)


class File:
    """Content with its media type. In a request, `media_type` and `name` are what the caller claims.

    Browsers run no script of a returned file, unless the file is `trusted`, such as a page that belongs to the project.
    """

    # Not a dataclass, which msgspec would write into JSON.
    __slots__ = ("content", "media_type", "name", "trusted")

    def __init__(self, content: bytes, media_type: str = BINARY, name: str = "", *, trusted: bool = False) -> None:
        self.content = content
        self.media_type = media_type
        self.name = name
        self.trusted = trusted

    def __eq__(self, other: object) -> bool:
        return isinstance(other, File) and all(getattr(self, name) == getattr(other, name) for name in File.__slots__)

    def __hash__(self) -> int:
        return hash((self.content, self.media_type, self.name))

    def __repr__(self) -> str:
        return f"File({len(self.content)} bytes, {self.media_type!r}, {self.name!r})"


def sanitize_received_file(content: bytes, media_type: str, name: str) -> File:
    """Build a File from untrusted input.

    Directories, drives and control characters are removed from the name, so that it cannot escape a directory.
    """
    name = re.sub(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff]", "", name)
    name = re.sub(r"\A(.*[/\\])?([A-Za-z]:)*", "", name)
    return File(content, media_type if _MEDIA_TYPE.fullmatch(media_type) else BINARY, "" if name in (".", "..") else name)


def parse_file_body(content: bytes, headers: Mapping[str, str]) -> File:
    """Build the File that is the whole body of a request or a response."""
    message = Message()
    message["content-disposition"] = headers.get("content-disposition", "")[:4096]
    try:
        name = message.get_filename("")
    except (ValueError, TypeError):  # a malformed `filename*`
        name = ""
    return sanitize_received_file(content, headers.get("content-type", ""), name)


def build_file_headers(file: object) -> dict[str, str]:
    """Return the headers that describe `file` as a body (RFC 6266). Raises Mismatch."""
    if not isinstance(file, File) or not isinstance(file.content, bytes):
        raise Mismatch("expected a File of bytes")
    if not _MEDIA_TYPE.fullmatch(file.media_type):
        raise Mismatch("expected a media type such as text/csv")
    headers = {"content-type": file.media_type}
    if file.name:
        name = quote(file.name, safe="", errors="replace")
        headers["content-disposition"] = "attachment; " + (
            f'filename="{name}"' if name == file.name else f"filename*=UTF-8''{name}"
        )
    return headers

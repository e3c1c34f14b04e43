"""Converts between the bytes of a user's file and its text.

PyYAML chooses the encoding, which is UTF-16 if the file starts with that byte order mark, and UTF-8 otherwise.
"""

from __future__ import annotations

_MARK = "\ufeff"


def _get_encoding(content: bytes) -> str:
    from yaml.reader import Reader  # `--help` imports this module, but decodes nothing

    class EncodingReader(Reader):
        """PyYAML's reader, stopped after it has chosen the encoding, so that JSON and TOML need not be valid YAML."""

        def update(self, length: int) -> None:
            """Read nothing."""

    return str(EncodingReader(content).encoding)


def decode_file(content: bytes, errors: str = "strict") -> str:
    """Decode a file's content, and remove any byte order mark. Raises UnicodeDecodeError."""
    return content.decode(_get_encoding(content), errors).removeprefix(_MARK)


def encode_file(text: str, *, like: bytes) -> bytes:
    """Encode a text with the encoding and the byte order mark of the content that the text replaces."""
    encoding = _get_encoding(like)
    mark = _MARK.encode(encoding)
    return (mark if like.startswith(mark) else b"") + text.encode(encoding)

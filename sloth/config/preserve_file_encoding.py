"""Converts between a spec file's bytes and plain text, so that an editor can ignore encodings and line endings."""

from __future__ import annotations

import re
from collections import Counter
from difflib import SequenceMatcher

from sloth.files.encoding import decode_file, encode_file

_BREAK = re.compile(r"\r\n|\r|\n")


def decode_text(content: bytes) -> str:
    """Return the text of a valid file."""
    return normalize_text(decode_file(content))


def normalize_text(text: str) -> str:
    """Return a text with line feeds, and without a byte order mark."""
    return _BREAK.sub("\n", text).lstrip("\ufeff")


def encode_like_original(text: str, before: bytes) -> bytes:
    """Encode `text` in the same encoding as `before`, the file's old content. Unchanged lines keep their line endings."""
    old_endings = _BREAK.findall(decode_file(before))
    counts = Counter(old_endings or ["\n"])
    *lines, rest = text.split("\n")
    endings = [counts.most_common(1)[0][0]] * len(lines)
    if len(counts) > 1:
        old_lines = decode_text(before).split("\n")[:-1]
        for old, new, size in SequenceMatcher(None, old_lines, lines).get_matching_blocks():
            endings[new : new + size] = old_endings[old : old + size]
    ended = "".join(line + ending for line, ending in zip(lines, endings, strict=True))
    return encode_file(ended + rest, like=before)

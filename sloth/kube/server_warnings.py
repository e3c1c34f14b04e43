"""The `Warning` headers of the API server: deprecated APIs, Pod Security, dropped fields (RFC 7234, 5.5; KEP-1693)."""

from __future__ import annotations

import re

from sloth.model.text_formatting import make_printable

_WARNING = re.compile(r'(?:^|,)\s*299 \S+ "((?:[^"\\]|\\.)*)"')


def parse_warnings(header: str) -> list[str]:
    """Return the warning texts in a `Warning` header, whose values are joined by commas."""
    if not header:
        return []
    from sloth.model.redaction import redact  # slow to import

    texts = (re.sub(r"\\(.)", r"\1", text) for text in _WARNING.findall(header))
    return [make_printable(redact(_as_utf8(text))) for text in texts if text]


def _as_utf8(text: str) -> str:
    """Decode a header value again as UTF-8. The server sends UTF-8, but http.client decodes headers as Latin-1."""
    try:
        return text.encode("latin-1").decode()
    except UnicodeError:
        return text

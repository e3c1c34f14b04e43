"""Defines the pointer that replaces a record after a move: a header with the new address, and no content."""

from __future__ import annotations

import json

from sloth.state.aes_gcm_file_format import MAGIC, Unsealable, parse_sealed

# Releases without pointers take this for a record of a newer sloth: they stop, and never overwrite it.
_SCHEMA = 1000


def build_pointer(cluster: str, revision: int, address: str) -> bytes:
    """Return the content of a pointer file. Its `verb` names the new address, which `sloth state list` of every release shows."""
    header = {"magic": MAGIC, "schema": _SCHEMA, "cluster": cluster, "revision": revision}
    return json.dumps({**header, "verb": f"moved to {address}", "movedTo": address}).encode() + b"\n"


def read_pointer(blob: bytes | None) -> str:
    """Return the address in a pointer file, or "" if `blob` is not a pointer."""
    try:
        return str(parse_sealed(blob).header.get("movedTo", "")) if blob and b'"movedTo"' in blob else ""
    except Unsealable:
        return ""

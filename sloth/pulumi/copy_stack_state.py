"""Copies one cluster's Pulumi state between stores, without running Pulumi.

A stack is one file below `.pulumi/stacks/PROJECT/` (pulumi/pulumi, pkg/backend/diy/store.go). Its secrets stay encrypted with
the record's `engine_key`, and the salt for that is in the file. `pulumi stack export` gives the same content, but needs the CLI,
which a new machine does not have yet.
"""

from __future__ import annotations

import gzip
import json
import operator
import zlib
from collections.abc import Mapping
from datetime import datetime

from sloth.pulumi.remove_stale_locks import StateStorage

_ENDINGS = (".json", ".json.gz", ".json.zst")  # the user's PULUMI_DIY_BACKEND_GZIP and _ZSTD choose (pkg/backend/diy/store.go)
_META = ".pulumi/meta.yaml"
_LAYOUT = b"version: 1\n"  # stacks are in a folder for each project (pkg/backend/diy/meta.go)


def read_stacks(shelf: StateStorage, project: str, below: str = "") -> dict[str, bytes]:
    """Return the content of each stack, by file name."""
    folder = f"{below}.pulumi/stacks/{project}"
    return {name: shelf.read(f"{folder}/{name}") for name in shelf.names(folder) if name.endswith(_ENDINGS)}


def has_had_stack(shelf: StateStorage, project: str, stack: str, below: str = "") -> bool:
    """Return whether the store has this stack, or the backup file that deleting the stack leaves."""
    return any(name.startswith(f"{stack}.json") for name in shelf.names(f"{below}.pulumi/stacks/{project}"))


def write_stacks(
    shelf: StateStorage, project: str, stacks: Mapping[str, bytes], below: str = "", *, overwrites: bool = False
) -> list[str]:
    """Write the stacks that the store lacks or has in an older version, and return their names.

    With `overwrites`, any differing version is replaced.
    """
    folder = f"{below}.pulumi/stacks/{project}"
    present = read_stacks(shelf, project, below)
    rivals = {name: [other for other in present if other.partition(".")[0] == name.partition(".")[0]] for name in stacks}
    wins = operator.ne if overwrites else _is_newer
    written = [name for name, data in stacks.items() if all(wins(data, present[other]) for other in rivals[name])]
    if written and not shelf.read(f"{below}{_META}"):
        shelf.overwrite(f"{below}{_META}", _LAYOUT)
    for name in written:
        for other in rivals[name]:
            shelf.overwrite(f"{folder}/{other}.bak", present[other])  # as the engine does before it writes
        shelf.overwrite(f"{folder}/{name}", stacks[name])
        for other in set(rivals[name]) - {name}:
            shelf.delete(f"{folder}/{other}")
    return written


def _is_newer(stack: bytes, other: bytes) -> bool:
    """Return whether `stack` was saved later than `other`, or False if that cannot be determined, as with zstd."""
    try:
        return _read_checkpoint_time(stack) > _read_checkpoint_time(other)
    except (ValueError, KeyError, TypeError, OSError, EOFError, zlib.error):
        return False


def _read_checkpoint_time(stack: bytes) -> datetime:
    plain = gzip.decompress(stack) if stack.startswith(b"\x1f\x8b") else stack
    return datetime.fromisoformat(json.loads(plain)["checkpoint"]["latest"]["manifest"]["time"])

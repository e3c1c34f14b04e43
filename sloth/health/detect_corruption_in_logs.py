"""Detects damaged data of etcd or containerd from the last log lines. Both store it with bbolt.

Only errors that no restart can fix count, not a full disk, a used port or unreachable peers. Sources: bbolt, errors/errors.go
(invalid database, checksum); etcd 3.6, server/storage/wal/wal.go and server/etcdserver/api/snap/snapshotter.go (CRC, missing
files), server/etcdserver/corrupt.go (differs from its peers), server/storage/backend/backend.go; raft, log.go (a missing index:
the data was deleted); the Go runtime, for a file truncated while it was mapped; etcd's tracker, issues 15834, 10254 and 11949,
for their form in a log.
"""

from __future__ import annotations

import re

_SIGNS = re.compile(
    r"invalid database"
    r"|database isn't correctly mapped"
    r"|checksum error"
    r"|file size too small"
    r"|(?:wal|walpb|snap): (?:crc mismatch|slice bounds out of range|empty snapshot|file not found)"
    r"|failed to find database snapshot file"
    r"|failed to get all reachable pages"
    r"|invalid (?:page|freelist) (?:type|page)[^\"]*"
    r"|assertion failed: Page expected to be"
    r"|found data inconsistency with peers"
    r"|tocommit\(\d+\) is out of range"
    r"|unexpected fault address"
    r"|SIGBUS: bus error"
    # A record of the log that is none: while it starts, etcd parses nothing but its own files.
    r"|(?<=bootstrap failed\",\"error\":\")(?:proto: [^\"]*|unexpected EOF)"
    r"|(?<=discovery failed\",\"error\":\")(?:proto: [^\"]*|unexpected EOF)",
)
# K3s has one log for all its parts, in which the kubelet quotes what applications have printed.
_KUBERNETES = re.compile(r"\b[IWE]\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ \w+\.go:\d+\]")


def find_corruption_message(words: str) -> str:
    """Return the newest message in the log text `words` that shows damaged data, as the program wrote it; "" if there is none."""
    # Some builds of Go's protobuf write a no-break space after "proto:" (protobuf-go, internal/errors/errors.go).
    lines = words.replace("\N{NO-BREAK SPACE}", " ").splitlines()
    found = [match[0] for line in lines if not _KUBERNETES.search(line) and (match := _SIGNS.search(line))]
    return found[-1] if found else ""

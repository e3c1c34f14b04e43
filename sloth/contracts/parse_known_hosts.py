"""Reads OpenSSH's known_hosts format (sshd(8), SSH_KNOWN_HOSTS FILE FORMAT)."""

from __future__ import annotations

import base64
import hashlib
import hmac
from collections.abc import Iterable, Iterator
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import lru_cache
from ipaddress import ip_address
from typing import NamedTuple


class KnownKeys(NamedTuple):
    """The known_hosts entries for a host, as public keys (`type base64`). A revoked key appears only in `revoked`."""

    keys: tuple[str, ...] = ()
    authorities: tuple[str, ...] = ()
    revoked: tuple[str, ...] = ()


def keys_of(text: str, address: str, port: int) -> tuple[str, ...]:
    """Return the host's public keys (`type base64`) from `text`, excluding revoked keys."""
    return look_up([text], address, port).keys


def look_up(texts: Iterable[str], address: str, port: int) -> KnownKeys:
    """Look up a host's keys in the contents of several known_hosts files."""
    spellings = {address.lower()}
    with suppress(ValueError):
        spellings.add(str(ip_address(address)))  # the normalized form that ssh writes
    names = [each if port == 22 else f"[{each}]:{port}" for each in spellings]
    found = [entry for text in texts for name in names for entry in _find_entries(text, name)]
    revoked = {key: None for marker, key in found if marker == "@revoked"}

    def select(wanted: str) -> tuple[str, ...]:
        return tuple(dict.fromkeys(key for marker, key in found if marker == wanted and key not in revoked))

    return KnownKeys(select(""), select("@cert-authority"), tuple(revoked))


@lru_cache(maxsize=8192)  # cached because every hashed line costs one HMAC per name
def _find_entries(text: str, name: str) -> list[tuple[str, str]]:
    """List the marker and key of each entry that matches the host name."""
    return [(marker, key) for marker, hosts, key in _parse_entries_cached(text) if _matches_hosts_field(hosts, name)]


@lru_cache(maxsize=8)
def _parse_entries_cached(text: str) -> list[tuple[str, str, str]]:
    return list(_parse_entries(text))


def _parse_entries(text: str) -> Iterator[tuple[str, str, str]]:
    for line in text.splitlines():
        words = line.split()
        marker = words.pop(0) if words and words[0].startswith("@") else ""
        if len(words) >= 3 and not words[0].startswith("#"):
            yield marker, words[0], f"{words[1]} {words[2]}"


def _matches_hosts_field(hosts: str, name: str) -> bool:
    if hosts.startswith("|1|"):
        return _is_hash_of(hosts, name)
    hit = False
    for pattern in hosts.lower().split(","):
        if pattern.startswith("!") and _matches_pattern(pattern[1:], name):
            return False
        hit = hit or _matches_pattern(pattern, name)
    return hit


def _matches_pattern(pattern: str, name: str) -> bool:
    if "*" not in pattern and "?" not in pattern:
        return pattern == name
    # Only * and ? are wildcards in known_hosts, so escape the `[` in [host]:port.
    return fnmatchcase(name, pattern.replace("[", "[[]"))


def _is_hash_of(field: str, name: str) -> bool:
    try:
        _, _, salt, digest = field.split("|")
        wanted = base64.b64decode(digest, validate=True)
        # The HashKnownHosts format requires HMAC-SHA1. No secret depends on this hash.
        made = hmac.new(base64.b64decode(salt, validate=True), name.encode(), hashlib.sha1).digest()
    except ValueError:
        return False
    return hmac.compare_digest(made, wanted)

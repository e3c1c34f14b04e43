"""Keys for Kubernetes Secrets at rest, and their rotation without unreadable data at any time.

The order is that of kubernetes.io, "Encrypting Confidential Data at Rest", section "Rotate a decryption key": the new key is
added after the current one on every API server; then it becomes the first; then all Secrets are rewritten; then the old one is
removed. Turning encryption on or off is the same rotation from, or to, the provider `identity`, which stores plain text.
"""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.model.secret import Secret

IDENTITY = "identity"
_NO_KEYS: Mapping[str, Secret] = {}


@dataclass(frozen=True, kw_only=True)
class Encryption:
    """The current encryption configuration of all API servers. The first provider encrypts; all providers can decrypt."""

    providers: tuple[str, ...] = (IDENTITY,)  # names of keys, or IDENTITY
    keys: Mapping[str, Secret] = field(default_factory=lambda: _NO_KEYS)  # name -> 32 bytes in base64
    target: str = ""  # who shall write when the rotation under way is over; "" = none is under way
    rewritten: bool = False  # everything has been written by the target
    serial: int = 0  # of the newest key: names are not used twice

    @property
    def settled(self) -> bool:
        """Whether no rotation is in progress."""
        return not self.target

    @property
    def on(self) -> bool:
        """Whether Secrets are encrypted, or will be after the current rotation."""
        return (self.target or self.providers[0]) != IDENTITY

    @property
    def must_rewrite(self) -> bool:
        """Whether the target key already encrypts new data, but older data still has to be rewritten."""
        return bool(self.target) and self.providers[0] == self.target and not self.rewritten

    def dump(self) -> Secret:
        """Serialize the configuration to one secret JSON text for the record."""
        document = {
            "providers": list(self.providers),
            "keys": {name: key.reveal() for name, key in self.keys.items()},
            "target": self.target,
            "rewritten": self.rewritten,
            "serial": self.serial,
        }
        return Secret(json.dumps(document, sort_keys=True))


def parse(text: Secret | None) -> Encryption | None:
    """Parse the output of `dump`; None for None. Raises ValueError, KeyError for other input."""
    if text is None:
        return None
    document: dict[str, Any] = json.loads(text.reveal())
    keys = {name: Secret(key) for name, key in document["keys"].items()}
    return Encryption(**{**document, "providers": tuple(document["providers"]), "keys": keys})


def create_initial_encryption(seed: Secret) -> Encryption:
    """Return the encryption configuration for a new cluster without data. `seed` is 64 hexadecimal digits."""
    return Encryption(providers=("key1", IDENTITY), keys={"key1": _encode_key(seed)}, serial=1)


def start_key_rotation(now: Encryption, seed: Secret) -> Encryption:
    """Start a rotation to a new key. If a rotation is already in progress, `now` is returned unchanged."""
    if not now.settled:
        return now
    serial = now.serial + 1
    name = f"key{serial}"
    return replace(
        now,
        providers=(now.providers[0], name, *now.providers[1:]),
        keys={**now.keys, name: _encode_key(seed)},
        target=name,
        rewritten=False,
        serial=serial,
    )


def start_rotation_to_plaintext(now: Encryption) -> Encryption:
    """Start a rotation back to plain text."""
    if not now.settled or now.providers[0] == IDENTITY:
        return now
    return replace(now, target=IDENTITY, rewritten=False)


def advance_rotation(now: Encryption) -> Encryption:
    """Return the rotation's next stage, once every API server uses `now` and, if it `must_rewrite`, all data is rewritten."""
    if now.settled:
        return now
    if now.providers[0] != now.target:
        others = tuple(name for name in now.providers if name != now.target)
        return replace(now, providers=(now.target, *others))
    if not now.rewritten:
        return replace(now, rewritten=True)
    kept = (now.target,) if now.target == IDENTITY else (now.target, IDENTITY)
    return replace(
        now, providers=kept, keys={name: key for name, key in now.keys.items() if name in kept}, target="", rewritten=False
    )


def merge_after_restore(data: Encryption | None, now: Encryption | None) -> Encryption | None:
    """Return the API servers' encryption configuration after restoring a backup that was encrypted with `data`.

    The servers read with the keys of `data` and write with the key of `now`. If the keys differ, a rotation rewrites all Secrets
    and then removes the keys of `data`. Each stored value names its key, so the keys of `data` keep their names, and a key of
    `now` with the same name is renamed.
    """
    if now is None or data == now:
        return data
    data = data or Encryption()
    writer, serial = now.target or now.providers[0], max(now.serial, data.serial)
    key = now.keys.get(writer)
    if key and data.keys.get(writer, key) != key:
        serial += 1
        writer = f"key{serial}"
    readers = tuple(name for name in (*data.providers, IDENTITY) if name != writer)
    keys = {**data.keys, **({writer: key} if key else {})}
    done = data.providers[0] == writer and set(readers) <= {IDENTITY}
    return Encryption(
        providers=(writer, *dict.fromkeys(readers)), keys=keys, target="" if done else writer, rewritten=False, serial=serial
    )


def list_unknown_keys(listed: str, recorded: Encryption | None) -> list[str]:
    """Return an API server's keys that the record neither holds nor has retired.

    `listed` is `NAME:DIGEST` words, writer first.
    """
    recorded = recorded or Encryption()
    known = {hashlib.sha256(key.reveal().encode()).hexdigest()[:16] for key in recorded.keys.values()}
    # The last stage of a rotation is recorded before the servers drop the former key, with which they only read by then.
    retired = {f"key{serial}" for serial in range(1, recorded.serial + 1)} - recorded.keys.keys()
    unknown = []
    for position, word in enumerate(listed.split()):
        name, _, digest = word.rpartition(":")
        is_retired = position > 0 and name in retired
        if digest and digest not in known and not is_retired:
            unknown.append(name)
    return unknown


def merge_server_keys(server: Encryption, recorded: Encryption) -> Encryption:
    """Add an API server's keys to `recorded`, and start a rotation that rewrites their data.

    If names clash, the server's key wins.
    """
    return Encryption(
        providers=tuple(dict.fromkeys([*recorded.providers, *server.providers])),
        keys={**recorded.keys, **server.keys},
        target=recorded.target or recorded.providers[0],
        serial=max(recorded.serial, server.serial),
    )


def _encode_key(seed: Secret) -> Secret:
    return Secret(base64.b64encode(bytes.fromhex(seed.reveal())).decode())

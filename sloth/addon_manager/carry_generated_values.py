"""Carries the values that a chart has generated into its next rendering. docs/decisions/0029-charts.md has the reasons."""

from __future__ import annotations

import hashlib
import json
from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from string import hexdigits
from typing import Any
from urllib.parse import quote_plus

import bcrypt
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from sloth.addon_manager.find_chart_generated_secrets import SecretKey
from sloth.addon_manager.locate_random_values_in_text import (
    BCRYPT,
    RandomPart,
    decode_embedded_base64,
    encode_embedded_base64,
    find_random_parts,
    has_lost_old_value,
    score_old_value_candidates,
    strip_shared_encoding,
    substitute_values,
)
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import get_object_identity, name_of
from sloth.addon_manager.render_manifest_templates import CONFIG, list_config_references
from sloth.addon_manager.rendering_diff import format_field_path
from sloth.addon_manager.run_helm_hooks import list_hook_events
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.resource import format_object_title

_Path = tuple[str, ...]


@dataclass(frozen=True)
class _RandomField:
    """A field that differs between two renderings. `old` is "" if the field is new. The texts are expanded."""

    item: Object
    path: _Path
    text: str
    old: str
    holes: Sequence[RandomPart]

    @property
    def key(self) -> SecretKey:
        return format_object_title(self.item), self.path[-1] if is_secret(self.item) else format_field_path(self.path)

    @property
    def is_checksum(self) -> bool:
        return "annotations" in self.path and not self.text.strip(hexdigits)

    @property
    def restarts_pods(self) -> bool:
        """Whether the field is a pod annotation, which a chart makes random so that each upgrade restarts the pods."""
        return self.path[-4:-1] == ("template", "metadata", "annotations")


class KeptValues:
    """Copies the values that a chart generated earlier, found in the `previous` objects, into the new rendering `first`.

    Later objects in `previous` take precedence. `second` is another rendering of the same inputs, and reveals which fields are
    random.

    `intact` holds the random fields that keep all their generated values, even if the text around the values changes. `lost`
    holds the fields whose old value could not be carried over.
    """

    def __init__(self, first: Sequence[Object], second: Sequence[Object], previous: Sequence[Object]) -> None:
        self._values: dict[str, str] = {}  # new text -> old text
        self._constants = {text for item in second for _, text in _walk_strings(item)}
        fields = list(_list_random_fields(first, second, previous))
        generated = [field for field in fields if not (field.is_checksum or field.restarts_pods)]
        missed = self._find_old_values(generated)
        renewed = _list_outdated_certificates([hole.value for field in generated for hole in field.holes], self._values)
        self._values = {new: old for new, old in self._values.items() if not any(text in new for text in renewed)}
        self._add_derived_values(generated)
        self.objects: list[Object] = self.substitute_old_values(list(first))
        if _has_same_configuration(self.objects, fields, previous):
            self._values = {field.text: field.old for field in fields if field.is_checksum and field.old} | self._values
            self.objects = self.substitute_old_values(list(first))
        missed = [(field, hole) for field, hole in missed if hole.is_whole or not self._has_old_value(hole)]
        failed = [
            field
            for field, hole in missed
            if hole.is_whole or has_lost_old_value(substitute_values(field.text, self._values), field.old, hole)
        ]
        self.lost = {field.key for field in failed if not list_hook_events(field.item)}
        self.intact = {
            field.key for field in generated if field not in failed and not any(hole.value in renewed for hole in field.holes)
        }

    def substitute_old_values(self, value: Any) -> Any:
        """Return `value`, a part of the rendering, with the newly generated values replaced by the old values."""
        if isinstance(value, dict):
            return {key: self.substitute_old_values(inner) for key, inner in value.items()}
        if isinstance(value, list):
            return [self.substitute_old_values(inner) for inner in value]
        if not (self._values and isinstance(value, str)) or value in self._constants:
            return value
        return encode_embedded_base64(substitute_values(decode_embedded_base64(value), self._values))

    def _find_old_values(self, fields: Sequence[_RandomField]) -> list[tuple[_RandomField, RandomPart]]:
        """Store the old value of each random part (Hole), and return the parts for which no old value is found."""
        failed = []
        holes = [(field, hole) for field in fields if field.old for hole in field.holes if not BCRYPT.fullmatch(hole.value)]
        # The surest sources come first. A stored hook may have a value that was never used, because the hook did not run.
        holes.sort(key=lambda pair: (bool(list_hook_events(pair[0].item)), not is_secret(pair[0].item)))
        for field, hole in holes:
            new, old = strip_shared_encoding(hole, field.old)
            if hole.is_whole and self._values.setdefault(new, old) != old:
                failed.append((field, hole))
        holes = [(field, hole) for field, hole in holes if not (hole.is_whole or self._has_old_value(hole))]
        candidates = [(rate, old, hole) for field, hole in holes for rate, old in score_old_value_candidates(hole, field.old)]
        for _, old, hole in sorted(candidates, key=lambda candidate: -candidate[0]):
            if old not in self._values.values():
                self._values.setdefault(hole.value, old)
        return failed + [(field, hole) for field, hole in holes if not self._has_old_value(hole)]

    def _has_old_value(self, hole: RandomPart) -> bool:
        return any(hole.value in new for new in self._values)

    def _add_derived_values(self, fields: Sequence[_RandomField]) -> None:
        """Add the encodings and hashes of the values, which a new field may have."""
        plain = {encode_embedded_base64(new).encode(): encode_embedded_base64(old).encode() for new, old in self._values.items()}
        plain |= {b64encode(new): b64encode(old) for new, old in plain.items()}  # the password may be the encoded text
        for new, old in plain.items():
            if quote_plus(new) != new.decode():
                self._values[decode_embedded_base64(quote_plus(new))] = quote_plus(old)
            else:
                self._values.setdefault(new.decode(), old.decode())
            for algorithm in ("sha1", "sha256", "sha512"):
                self._values[hashlib.new(algorithm, new).hexdigest()] = hashlib.new(algorithm, old).hexdigest()
        # A new value without special characters does not show that its field escapes them. The old field shows that.
        for text, hole in ((field.old, hole) for field in fields for hole in field.holes if not hole.is_whole):
            value = self._values.get(hole.value, "")
            for escaped in (quote_plus(value), json.dumps(value)[1:-1]):
                if escaped in text and value not in text:
                    self._values[hole.wrap_in_context(hole.value)] = hole.wrap_in_context(escaped)
        passwords = {new: old for new, old in plain.items() if max(len(new), len(old)) <= 72}  # bcrypt's limit
        for field in fields:
            for salted in BCRYPT.findall(field.text):
                for old in (old for new, old in passwords.items() if bcrypt.checkpw(new, salted.encode())):
                    present = (text for text in BCRYPT.findall(field.old) if bcrypt.checkpw(old, text.encode()))
                    self._values[salted] = next(present, "") or bcrypt.hashpw(old, salted.encode()).decode()


def _walk_strings(value: Any, path: _Path = ()) -> Iterator[tuple[_Path, str]]:
    """Yield each text with its path. Positions in lists are left out, because an edit may shift them."""
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, dict):
        for key, inner in value.items():
            yield from _walk_strings(inner, (*path, str(key)))
    elif isinstance(value, list):
        for inner in value:
            yield from _walk_strings(
                inner, (*path, f"[{inner['name']}]") if isinstance(inner, dict) and "name" in inner else path
            )


def _read_fields(item: Object | None) -> dict[_Path, str]:
    found: dict[_Path, list[str]] = {}
    for path, text in _walk_strings(fold_string_data(item) if item else None):
        found.setdefault(path, []).append(text)
    return {path: "\n".join(texts) for path, texts in found.items()}


def _find_counterparts(objects: Sequence[Object], others: Sequence[Object]) -> Iterator[Object | None]:
    """Yield each object's counterpart in `others`. For a renamed object, this is the most similar object that is removed."""
    names = set(map(get_object_identity, objects))
    leaving = [other for other in others if get_object_identity(other) not in names]
    for item in objects:
        same = [other for other in others if get_object_identity(other) == get_object_identity(item)]
        same = [other for other in same if list_hook_events(other) == list_hook_events(item)] or same  # hooks may share a name
        renamed = [] if same else [other for other in reversed(leaving) if other["kind"] == item["kind"]]
        if renamed:
            fields = _read_fields(item).items()
            same = [max(renamed, key=lambda other: len(fields & _read_fields(other).items()))]
            leaving.remove(same[0])
        yield item if item in same else next(reversed(same), None)


def _list_random_fields(first: Sequence[Object], second: Sequence[Object], previous: Sequence[Object]) -> Iterator[_RandomField]:
    names = " ".join(map(name_of, first))  # a random name stays random, so that a Job runs again
    for item, twin, former in zip(first, _find_counterparts(first, second), _find_counterparts(first, previous), strict=True):
        if item == twin:
            continue
        others, old = _read_fields(twin), _read_fields(former)
        for path, text in _read_fields(item).items():
            if others.get(path, text) != text:
                holes = [
                    hole
                    for hole in find_random_parts(decode_embedded_base64(text), decode_embedded_base64(others[path]))
                    if hole.value.lower() not in names
                ]
                yield _RandomField(item, path, decode_embedded_base64(text), decode_embedded_base64(old.get(path, "")), holes)


def _has_same_configuration(objects: Sequence[Object], fields: Sequence[_RandomField], previous: Sequence[Object]) -> bool:
    """Return whether the ConfigMaps and Secrets that a random checksum may cover have their previous content."""
    covered = {(field.item["kind"], name_of(field.item)) for field in fields if field.item["kind"] in ("ConfigMap", "Secret")}
    covered.update(*(list_config_references(field.item) for field in fields if field.path[-1] == CONFIG))
    return all(
        (fold_string_data(item).get("data") or {}).items() <= (fold_string_data(former or item).get("data") or {}).items()
        for item, former in zip(objects, _find_counterparts(objects, previous), strict=True)
        if (item["kind"], name_of(item)) in covered
    )


def _list_outdated_certificates(texts: Sequence[str], values: Mapping[str, str]) -> set[str]:
    """Return the newly rendered certificates and keys that must replace the previous certificates and keys.

    If a certificate has no predecessor, has different names, or has passed half of its lifetime, all certificates of the same CA
    are replaced.
    """
    certificates = {text: found for text in texts if (found := _load_certificate(text))}
    issuers = set()
    for text, new in certificates.items():
        old = _load_certificate(values.get(text, ""))
        now = datetime.now(UTC)
        if (
            not old
            or _list_certificate_names(old) != _list_certificate_names(new)
            or old.not_valid_after_utc - now < now - old.not_valid_before_utc
        ):
            issuers.add(new.issuer)
    outdated = {text: found.public_key() for text, found in certificates.items() if found.issuer in issuers}
    renewed = set(outdated)
    for text in texts if outdated else ():
        with suppress(ValueError):
            if load_pem_private_key(encode_embedded_base64(text).encode(), None).public_key() in outdated.values():
                renewed.add(text)
    return renewed


def _load_certificate(text: str) -> x509.Certificate | None:
    with suppress(ValueError):
        return x509.load_pem_x509_certificate(encode_embedded_base64(text).encode())
    return None


def _list_certificate_names(certificate: x509.Certificate) -> list[object]:
    alternatives = [each.value for each in certificate.extensions if isinstance(each.value, x509.SubjectAlternativeName)]
    return [certificate.subject, certificate.issuer, *alternatives]

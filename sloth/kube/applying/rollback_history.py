"""Stores the last five applies of an apply set beside its inventory, so that the set can be rolled back.

Each apply is stored in a ConfigMap `SET.apply-N`, which holds the compressed objects as they were sent. Further ConfigMaps are
used if the objects do not fit. The values of Secrets are extracted and encrypted with sloth's key, so nobody can read the values
from the ConfigMap or from a backup of etcd. A rollback that restores a Secret needs the key.

An apply that may contain a secret anywhere else is also encrypted as a whole, which gives a document of the same form.
"""

from __future__ import annotations

import base64
import gzip
import json
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, fields, replace
from typing import Any, TypeAlias

from sloth.errors import CredentialsError, KubernetesError, UsageError
from sloth.kube.applying.apply_set_members import compute_apply_set_id
from sloth.kube.applying.extract_and_encrypt_secrets import (
    Seal,
    decrypt_json,
    encrypt_json,
    extract_secret_values,
    mask_secret_values,
    restore_secret_values,
)
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.applying.parse_manifests import Manifest
from sloth.kube.applying.plan_types import ApplySet, Plan
from sloth.kube.wire import Object, dumps
from sloth.model.redaction import find_secrets

MAX_STORED_APPLIES = 5
_OF, _NUMBER, _PART, _NOTE = "sloth.dev/history-of", "sloth.dev/apply", "sloth.dev/part", "sloth.dev/note"
FIRST_PARTS = f"{_OF},{_PART}=0"  # selects the ConfigMaps that have a note
_WHOLE = "sloth.dev/sealed"  # labels the parts of an apply that is sealed as a whole
NOT_SEALED = f"{_OF},!{_WHOLE}"  # selects the other parts
_MAX_PART_BYTES = 700_000  # of one ConfigMap; the server takes 1 MiB
SelectPublic: TypeAlias = Callable[[Sequence[Object]], list[Object]]  # returns what stays readable of a sealed apply


@dataclass(frozen=True, slots=True)
class Note:
    """The summary of one apply. `when` is UTC in ISO 8601. `done` is false if the apply did not finish."""

    when: str = ""
    by: str = ""
    digest: str = ""
    why: str = ""
    created: int = 0
    changed: int = 0
    deleted: int = 0
    objects: int = 0
    done: bool = False
    author: str = ""  # the person or pipeline; `by` is the Kubernetes user, which a whole team may share


@dataclass(frozen=True, slots=True)
class Kept:
    """One apply of the history."""

    number: int
    note: Note
    parts: tuple[Object, ...] = ()


def add_change_counts(note: Note, plan: Plan) -> Note:
    """Return `note` with the numbers of objects that the plan creates, changes and deletes."""
    count = Counter(each.action for each in plan.changes)
    objects = sum(each.object is not None for each in plan.changes)
    changed = count["change"] + count["recreate"]
    return replace(note, created=count["create"], changed=changed, deleted=count["delete"], objects=objects)


def _build_seal_context(chosen: ApplySet, number: int) -> str:
    return f"apply {number} of {compute_apply_set_id(chosen.name, chosen.namespace)}"


def pieces(chosen: ApplySet, number: int, plan: Plan, seal: Seal, note: Note, *, public: SelectPublic | None) -> list[Object]:
    """Build the ConfigMaps of one apply. Without `public`, all is sealed only if a credential is found outside a Secret."""
    pairs = [(each.object, each.where) for each in plan.changes if each.object is not None]
    taken = extract_secret_values([item for item, _ in pairs])
    sealed = base64.b64encode(encrypt_json(taken, seal, _build_seal_context(chosen, number))).decode() if taken else ""
    content = {
        "objects": [mask_secret_values(item) for item, _ in pairs],
        "where": [where for _, where in pairs],
        "sealed": sealed,
    }
    packed = gzip.compress(dumps(content), mtime=0)
    if public is None and not any(any(find_secrets(item, certain=True)) for item, _ in pairs if not is_secret(item)):
        return _split_into_config_maps(chosen, number, packed, note, is_sealed=False)
    readable = public([mask_secret_values(item) for item, _ in pairs]) if public else []
    return _split_into_config_maps(
        chosen, number, _seal_whole(packed, readable, seal, _build_seal_context(chosen, number)), note, is_sealed=True
    )


def seal_stored_apply(kept: Kept, chosen: ApplySet, seal: Seal, public: SelectPublic) -> tuple[list[Object], list[Object]]:
    """Return the ConfigMaps to write, in order, and then those to delete, so that a stored apply is sealed as a whole.

    The first part is written last, and decides which other parts are read. So an interruption damages nothing.
    """
    outdated = [part for part in kept.parts if not _is_sealed(part)]
    if _is_sealed(kept.parts[0]):
        return [], outdated
    packed, readable = b"", None
    with suppress(KubernetesError, KeyError, ValueError):  # a damaged apply stays damaged
        packed = _join_parts(kept)
        readable = public(read_public_objects(kept, chosen))
    sealed = _seal_whole(packed, readable, seal, _build_seal_context(chosen, kept.number))
    # An interrupted attempt may have left more parts, because the compressed size of a ciphertext varies. Those are emptied.
    count = max((int(part["metadata"]["labels"][_PART]) + 1 for part in kept.parts if _is_sealed(part)), default=0)
    parts = _split_into_config_maps(chosen, kept.number, sealed, kept.note, is_sealed=True, at_least=count)
    return parts[::-1], [part for part in outdated if part["metadata"]["name"] != parts[0]["metadata"]["name"]]


def _seal_whole(packed: bytes, readable: list[Object] | None, seal: Seal, about: str) -> bytes:
    content = {"objects": readable, "where": [], "sealed": base64.b64encode(seal.close(packed, about)).decode()}
    return gzip.compress(dumps(content), mtime=0)


def _is_sealed(part: Object) -> bool:
    return _WHOLE in part["metadata"]["labels"]


def _split_into_config_maps(
    chosen: ApplySet, number: int, packed: bytes, note: Note, *, is_sealed: bool, at_least: int = 0
) -> list[Object]:
    parts = []
    for at, start in enumerate(range(0, max(len(packed), at_least * _MAX_PART_BYTES), _MAX_PART_BYTES)):
        labels = {_OF: compute_apply_set_id(chosen.name, chosen.namespace), _NUMBER: str(number), _PART: str(at)}
        labels |= {_WHOLE: "true"} if is_sealed else {}
        name = f"{chosen.name}.apply-{number}" + (f".{'sealed-' if is_sealed else ''}{at}" if at else "")
        metadata = {"name": name, "namespace": chosen.namespace, "labels": labels}
        data = {"objects": base64.b64encode(packed[start : start + _MAX_PART_BYTES]).decode()}
        parts.append({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "binaryData": data})
    return [annotate_with_summary(parts[0], note), *parts[1:]]


def annotate_with_summary(part: Object, note: Note) -> Object:
    """Return the first ConfigMap of an apply with the apply's summary as an annotation."""
    return {**part, "metadata": {**part["metadata"], "annotations": {_NOTE: json.dumps(asdict(note))}}}


def selector(chosen: ApplySet) -> str:
    """Return the label selector for the ConfigMaps that store the history of a set."""
    return f"{_OF}={compute_apply_set_id(chosen.name, chosen.namespace)}"


def parse_stored_applies(items: Iterable[Object]) -> list[Kept]:
    """Return the applies stored in the given ConfigMaps, newest first."""
    found: dict[int, list[Object]] = {}
    for item in items:
        number = (item["metadata"].get("labels") or {}).get(_NUMBER, "")
        if number.isdigit():
            found.setdefault(int(number), []).append(item)
    return [_parse_stored_apply(number, parts) for number, parts in sorted(found.items(), reverse=True)]


def _parse_stored_apply(number: int, parts: list[Object]) -> Kept:
    ordered = sorted(parts, key=lambda part: int(part["metadata"]["labels"].get(_PART) or 0))
    try:
        stored = json.loads((ordered[0]["metadata"].get("annotations") or {})[_NOTE])
        # A newer sloth may write more fields.
        note = Note(**{each.name: stored[each.name] for each in fields(Note) if each.name in stored})
    except (KeyError, TypeError, ValueError):
        note = Note()
    return Kept(number, note, tuple(ordered))


def select_stored_apply(known: Sequence[Kept], chosen: ApplySet, number: int = 0) -> Kept:
    """Return the apply with `number`, or for 0 the last complete apply before the latest. Raises UsageError."""
    for each in known if number else known[1:]:
        if each.number == number or (not number and each.note.done):
            return each
    had = ", ".join(str(each.number) for each in known) or "none"
    what = f"no apply {number}" if number else "no complete apply before the latest"
    raise UsageError(
        "kube/no-history",
        f"{chosen.name} in {chosen.namespace} has {what}",
        detail=f"applies: {had}",
        hint=f"sloth kube history {chosen.name} --namespace {chosen.namespace}",
    )


def objects(kept: Kept, chosen: ApplySet, seal: Seal) -> list[Manifest]:
    """Return the manifests of a stored apply. Raises KubernetesError: damaged (`kube/history-damaged`) or another seal key."""
    bare_ones, where, sealed = _unpack_stored_apply(kept, chosen, seal)
    taken = decrypt_json(base64.b64decode(sealed), seal, _build_seal_context(chosen, kept.number)) if sealed else {}
    return [
        Manifest(item, f"apply {kept.number}, {at}")
        for item, at in zip(restore_secret_values(bare_ones, taken), where, strict=True)
    ]


def read_public_objects(kept: Kept, chosen: ApplySet, seal: Seal | None = None) -> list[Object]:
    """Return the objects of a stored apply without the values of Secrets. Raises KubernetesError (`kube/history-damaged`).

    Of an apply that is sealed as a whole, this is only the readable selection, unless `seal` opens the apply.
    """
    with suppress(KubernetesError, CredentialsError):
        return _unpack_stored_apply(kept, chosen, seal)[0]
    return _unpack_stored_apply(kept, chosen, None)[0]


def _join_parts(kept: Kept) -> bytes:
    parts = [part for part in kept.parts if _is_sealed(part) == _is_sealed(kept.parts[0])]
    return b"".join(base64.b64decode(part["binaryData"]["objects"]) for part in parts)


def _unpack_stored_apply(kept: Kept, chosen: ApplySet, seal: Seal | None) -> tuple[list[Object], list[str], str]:
    try:
        content: dict[str, Any] = json.loads(gzip.decompress(_join_parts(kept)))
        if seal and content["sealed"] and not content["where"]:
            content = json.loads(
                gzip.decompress(seal.open(base64.b64decode(content["sealed"]), _build_seal_context(chosen, kept.number)))
            )
        return list(content["objects"]), content["where"], content["sealed"]
    except (OSError, EOFError, KeyError, TypeError, ValueError) as error:
        raise KubernetesError(
            "kube/history-damaged",
            f"cannot read apply {kept.number} of {chosen.name}",
            detail=str(error),
            hint=f"sloth kube history {chosen.name}",
        ) from error

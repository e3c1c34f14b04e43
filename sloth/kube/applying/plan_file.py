"""Defines the plan file that `diff --out` saves and that `apply FILE` compares with the cluster before it changes anything.

The file is not replayed: sloth plans again from the file's objects, and continues only if the result is the same. The file's
digest detects damage and edits, but does not protect against an attacker. The values of Secrets are encrypted in the file.
"""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from typing import Any

import msgspec

from sloth.errors import ConfigError, KubernetesError
from sloth.files.msgspec_thread_safety import prepare
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.extract_and_encrypt_secrets import (
    Seal,
    decrypt_json,
    encrypt_json,
    extract_secret_values,
    mask_secret_values,
    restore_secret_values,
)
from sloth.kube.applying.field_diff import Field, is_secret
from sloth.kube.applying.parse_manifests import Manifest
from sloth.kube.applying.plan_types import ApplySet, Change, Plan
from sloth.kube.losses import Loss
from sloth.model.redaction import find_secrets

KIND, FORMATS = "sloth kube plan", (1, 2)
_RECOMPUTED = ("handover", "stays", "holders", "result", "live", "losses")  # by the comparison before it is applied
_REPLAN_HINT = "make a new plan with `sloth kube diff --out`"


@dataclass(frozen=True, slots=True)
class SavedPlan:
    """A saved plan: its changes, its options and the id of its cluster. `digest` identifies the plan."""

    cluster: str
    changes: tuple[Change, ...]
    chosen: ApplySet | None = None
    force: bool = False
    recreate: bool = False
    manager: str = ""
    take_over: tuple[str, ...] = ()
    strict: bool = True
    digest: str = ""

    def manifests(self) -> list[Manifest]:
        """The objects, as they would be sent."""
        return [Manifest(each.object, each.where) for each in self.changes if each.object is not None]

    def list_unsealed(self) -> list[str]:
        """List the manifests that seem to have a credential outside a Secret.

        These manifests are not encrypted, because encryption would tie the plan to a key.
        """
        others = [change for change in self.changes if change.object and not is_secret(change.object)]
        return [change.where for change in others if any(find_secrets(change.object, certain=True))]


def serialize_plan(saved: SavedPlan, seal: Seal) -> tuple[bytes, str]:
    """Return the text of the plan file and the plan's digest. Raises CredentialsError if a Secret needs a missing key."""
    items = [each.object for each in saved.changes if each.object is not None]
    hidden = {
        "values": extract_secret_values(items),
        "marks": {
            str(at): each.mark for at, each in enumerate(saved.changes) if is_secret(each.object or _build_type_meta(each.entry))
        },
    }
    changes = []
    for at, each in enumerate(saved.changes):
        stored = {key: value for key, value in asdict(each).items() if key not in _RECOMPUTED}
        stored["object"] = mask_secret_values(each.object) if each.object is not None else None
        stored["fields"] = [asdict(field.redact()) for field in each.fields]  # the mark notices a change of what is hidden
        stored["mark"] = "" if str(at) in hidden["marks"] else each.mark
        if each.losses:
            stored["losses"] = [loss.as_data() for loss in each.losses]
        changes.append(stored)
    sealed = (
        base64.b64encode(encrypt_json(hidden, seal, _build_seal_context(saved.cluster))).decode() if any(hidden.values()) else ""
    )
    content = {
        "kind": KIND, "format": FORMATS[-1], "cluster": saved.cluster,
        "set": asdict(saved.chosen) if saved.chosen else None, "force": saved.force, "recreate": saved.recreate,
        "changes": changes, "sealed": sealed,
        "manager": saved.manager, "takeOver": list(saved.take_over), "strict": saved.strict,
    }  # fmt: skip
    digest = _compute_digest(content)
    return json.dumps({"digest": digest, **content}, indent=1, ensure_ascii=False).encode() + b"\n", digest


def _build_type_meta(entry: Entry) -> dict[str, str]:
    return {"kind": entry.kind, "apiVersion": entry.version if not entry.group else f"{entry.group}/{entry.version}"}


def _build_seal_context(cluster: str) -> str:
    return f"plan for {cluster}"


def _compute_digest(content: dict[str, Any]) -> str:
    return hashlib.sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()


def load_saved_plan(text: bytes, seal: Seal, name: str, cluster: str) -> SavedPlan:
    """Parse a plan file. Raises ConfigError (invalid or edited file), KubernetesError (another cluster or another key)."""
    content = _parse_plan_file(text, name)
    if content.get("cluster") != cluster:
        raise KubernetesError(
            "kube/plan-cluster",
            f"{name} was made for another cluster: nothing was applied",
            hint="name its cluster with --context or --cluster",
        )
    digest = _compute_digest(content)
    try:
        hidden = (
            decrypt_json(base64.b64decode(content["sealed"]), seal, _build_seal_context(cluster)) if content["sealed"] else {}
        )
        marks = hidden.get("marks", {})
        changes = [_parse_change(each, marks.get(str(at), each["mark"])) for at, each in enumerate(content["changes"])]
        items = iter(
            restore_secret_values([each.object for each in changes if each.object is not None], hidden.get("values", {}))
        )
        filled = tuple(_replace_object(each, next(items)) if each.object is not None else each for each in changes)
        chosen = ApplySet(**content["set"]) if content["set"] else None
        owner, others = str(content.get("manager", "")), tuple(map(str, content.get("takeOver", ())))
        return SavedPlan(
            cluster,
            filled,
            chosen,
            bool(content["force"]),
            bool(content["recreate"]),
            owner,
            others,
            bool(content.get("strict", True)),
            digest,
        )
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise _build_edited_error(name, f"it lacks something: {error}") from error


def _parse_plan_file(text: bytes, name: str) -> dict[str, Any]:
    try:
        content = json.loads(text)
    except (ValueError, RecursionError):
        content = None
    if not isinstance(content, dict) or content.get("kind") != KIND:
        raise ConfigError(
            "kube/no-plan",
            f"{name} is not a plan of `sloth kube diff --out`",
            where=name,
            hint=f"sloth kube apply --filename {name}",
        )
    if content.get("format") not in FORMATS:
        raise ConfigError("kube/no-plan", f"{name} was made by another version of sloth", where=name, hint=_REPLAN_HINT)
    if content.pop("digest", "") != _compute_digest(content):
        raise _build_edited_error(name, "its digest does not fit its content")
    return content


def _build_edited_error(name: str, why: str) -> ConfigError:
    return ConfigError(
        "kube/plan-edited",
        f"{name} was changed after it was saved: nothing was applied",
        detail=why,
        where=name,
        hint=f"change the manifests, not the plan; {_REPLAN_HINT}",
    )


def _parse_change(stored: dict[str, Any], mark: str) -> Change:
    entry, fields = Entry(**stored["entry"]), tuple(Field(**each) for each in stored["fields"])
    rest = {key: stored[key] for key in ("where", "predicted", "object", "settled")}
    losses = msgspec.convert(stored.get("losses", ()), prepare(tuple[Loss, ...]))
    return Change(stored["action"], entry, fields, why=tuple(stored["why"]), mark=mark, losses=losses, **rest)


def _replace_object(change: Change, item: dict[str, Any]) -> Change:
    from dataclasses import replace

    return replace(change, object=item)


def check_plan_is_current(saved: SavedPlan, plan: Plan, name: str) -> None:
    """Raise KubernetesError (`kube/plan-stale`) if the cluster has changed since the plan was saved."""
    moved = list(_describe_plan_drift(saved, plan))
    if moved:
        raise KubernetesError(
            "kube/plan-stale",
            f"the cluster has changed since {name} was made: nothing was applied",
            detail="\n".join(moved),
            where=name,
            hint=_REPLAN_HINT,
        )


def _describe_plan_drift(saved: SavedPlan, plan: Plan) -> Iterator[str]:
    """Yield one line for each difference between the saved plan and the current plan."""
    old, new = ({each.entry.key: each for each in changes} for changes in (saved.changes, plan.changes))
    for key in dict.fromkeys((*old, *new)):
        _, kind, namespace, name = key
        named = f"{kind} {namespace}/{name}" if namespace else f"{kind} {name}"
        was, now = old.get(key), new.get(key)
        if was is None or now is None:
            yield f"{named}: {'not planned' if was is None else was.action}, now {now.action if now else 'nothing to do'}"
        elif was.action != now.action:
            yield f"{named}: planned to {was.action}, now {now.action}{_describe_field_drift(was, now)}"
        elif was.mark != now.mark:
            gone = was.entry.uid != now.entry.uid and "it is another object of that name now"
            drift = gone or _describe_field_drift(was, now).lstrip(": ") or "a value that is not shown is another one now"
            yield f"{named}: {drift}"
        else:
            yield from (f"{named}: the plan does not say that {loss.text}" for loss in _list_new_losses(was, now))


def _list_new_losses(was: Change, now: Change) -> list[Loss]:
    """List the data losses that the saved plan did not show."""
    announced = {loss.text for loss in was.losses}
    return [loss for loss in now.losses if loss.needs_consent and loss.text not in announced]


def _describe_field_drift(was: Change, now: Change) -> str:
    """Describe the fields whose values changed since the plan was saved, that differ only now, or that no longer differ."""
    before, after = ({each.path: each.redact() for each in fields} for fields in (was.fields, now.fields))
    words = []
    for path in dict.fromkeys((*before, *after)):
        one, other = before.get(path), after.get(path)
        if one == other:
            continue
        if one is None or other is None:
            words.append(f"{path} {'differs now' if one is None else 'is as planned already'}")
        else:
            words.append(f"{path} was {one.before or '-'}, is {other.before or '-'}")
    return f": {', '.join(words)}" if words else ""

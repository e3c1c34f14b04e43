"""Holds the result of comparing an addon with the cluster, and describes the changes without revealing secrets."""

from __future__ import annotations

import base64
import hmac
import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import CRD_KIND
from sloth.kube.applying.field_diff import Field, is_secret
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import Change
from sloth.kube.object_readiness import health
from sloth.model.addon_plan import AddonPlan, ObjectChange
from sloth.model.mask_guessable_secrets import has_guessable_secret
from sloth.model.redaction import redact_field
from sloth.model.secret import MASK, mask

_NON_SECRET_FIELDS = (".image", "spec.replicas")  # fields whose values are shown even beside secrets
_MIN_SECRET_LENGTH = 6  # characters of a Secret's value that is searched for in other objects


@dataclass(frozen=True, kw_only=True)
class Comparison:
    """The result of comparing an addon with the cluster: `proposal` is for applying, and `plan` is for display."""

    proposal: Proposal
    plan: AddonPlan

    @property
    def settled(self) -> bool:
        """Whether the cluster matches the addon, including the ownership of fields."""
        return not self.plan.changes and all(map(_is_up_to_date, self.proposal.changes))

    @property
    def ready(self) -> bool:
        """Whether the addon's existing objects were ready at the time of the comparison."""
        return all(health(change.live).word == "Current" for change in self.proposal.changes if change.object and change.live)

    def list_changed_crds(self) -> list[Object]:
        """Return the CustomResourceDefinitions that the proposal creates or changes."""
        changes = self.proposal.changes
        return [each.object for each in changes if each.object and each.entry.kind == CRD_KIND and each.action != "same"]


def _is_up_to_date(change: Change) -> bool:
    # The keys of a Secret that an earlier sloth sent as `stringData` get their owner with its next change.
    can_wait = change.action == "same" and change.handover and change.entry.resource == "v1/Secret"
    return change.settled or change.action == "keep" or can_wait


def keyed_digest(key: str, value: object) -> str:
    """Return an HMAC of `value`, which reveals nothing about secrets in `value` to anyone without the cluster's state."""
    return hmac.digest(key.encode(), json.dumps(value, sort_keys=True).encode(), "sha256").hex()


def describe_changes(changes: Sequence[Change], *, confidential: bool = False, open_values: object = None) -> list[ObjectChange]:
    """Describe the changes for display, without secrets. `confidential` means that the addon has or had secret references.

    A template can put a secret anywhere, in any encoding, and the previous secret is no longer known. So if the addon has secret
    references or a Secret changes, only the paths of the fields are shown.

    `open_values` holds a chart's values from a spec without secrets. A new value is shown if it only repeats a value in
    `open_values`.
    """
    if not any(each.fields for each in changes):
        return [_to_object_change(each, ()) for each in changes]
    secrets = [each for each in changes if each.entry.resource == "v1/Secret" and each.action != "keep"]
    changes_secret = any(each.action != "same" for each in secrets)
    hide_all = confidential or changes_secret
    written = set() if changes_secret else set(_list_settings(open_values))
    values = {value for each in secrets if each.object for value in _list_secret_values(each.object)}
    return [
        _to_object_change(each, tuple(_redact_field_change(field, values, written, hide_all=hide_all) for field in each.fields))
        for each in changes
    ]


def _to_object_change(change: Change, fields: tuple[tuple[str, str, str], ...]) -> ObjectChange:
    entry = change.entry
    return ObjectChange(action=change.action, kind=entry.kind, namespace=entry.namespace, name=entry.name, fields=fields)


def _redact_field_change(
    field: Field, secrets: Collection[str], written: Collection[tuple[str, str]], *, hide_all: bool
) -> tuple[str, str, str]:
    texts = (field.before, field.after)
    hide = any(mask(text) != text or any(value in text for value in secrets) for text in texts)
    hide = hide or any(redact_field(field.path, text) != text for text in texts)
    hide = hide or has_guessable_secret()  # a value may be that secret, or a member's guess at it
    is_doubtful = hide_all and not field.path.endswith(_NON_SECRET_FIELDS)
    before, after = (MASK if (hide or is_doubtful) and text else text for text in texts)
    if is_doubtful and not hide and _is_value_from_spec(field, written):
        after = field.after
    return mask(field.path), before, after


def _list_settings(values: object) -> Iterator[tuple[str, str]]:
    """Yield the keys and values at every depth of `values`, formatted as in a Field."""
    if isinstance(values, list):
        for item in values:
            yield from _list_settings(item)
    elif isinstance(values, Mapping):
        for key, value in values.items():
            yield str(key), str(value)
            yield from _list_settings(value)


def _is_value_from_spec(field: Field, written: Collection[tuple[str, str]]) -> bool:
    """Return whether the spec sets the field's new value under the same key.

    Matching the value alone is not enough, because a value such as `admin` may also be a password.
    """
    if field.after.startswith("{"):
        with suppress(ValueError):
            return all((key, str(value)) in written for key, value in json.loads(field.after, object_pairs_hook=list))
    return any(value == field.after and field.path.endswith(f".{key}") for key, value in written)


def _list_secret_values(item: Object) -> Iterator[str]:
    """Yield the values of a Secret, both as plain text and in Base64."""
    plain = [str(value) for value in (item.get("stringData") or {}).values()] if is_secret(item) else []
    for value in (item.get("data") or {}).values():
        with suppress(ValueError, TypeError):
            plain.append(base64.b64decode(value).decode())
    for value in plain:
        if len(value) >= _MIN_SECRET_LENGTH:
            yield from (value, json.dumps(value, ensure_ascii=False)[1:-1], base64.b64encode(value.encode()).decode())

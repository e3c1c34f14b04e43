"""Explains why the API server rejects an object of an external addon, and what the user can do."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import name_of
from sloth.errors import SlothError, UsageError
from sloth.kube.faults import ImmutableFields
from sloth.model.withhold_program_output import quote_output

_ACCOUNT = re.compile(r'serviceaccount "([^"]*)" not found')
_MISSING = re.compile(r"not found|was found|failed calling webhook")  # a namespace, a PriorityClass, the pods of a webhook
# Server-side apply answers these faults of the object with status 500 (apimachinery, pkg/util/managedfields/internal).
_MALFORMED = "failed to create typed patch object"


def build_unknown_kinds_error(addon: str, objects: Sequence[Object]) -> UsageError:
    kinds = ", ".join(dict.fromkeys(f"{each['apiVersion']}/{each['kind']}" for each in objects))
    return UsageError(
        "kube/unknown-kind",
        f"{addon} uses kinds that the cluster does not have: {kinds}",
        hint=f"put the addon that defines them before `{addon}` in spec.addons",
    )


def can_succeed_later(error: SlothError, accounts: Collection[str], *, addons: bool, hooks: bool) -> bool:
    """Return whether the error may go away after earlier `addons` or `hooks`, or with the addon's own service `accounts`.

    Charts have hooks that delete an object whose immutable fields change.
    """
    text = f"{error.summary} {error.detail}"
    if (account := _ACCOUNT.search(text)) and account[1] in accounts:
        return True
    return hooks if error.code == "kube/immutable" else (addons or hooks) and bool(_MISSING.search(text))


def reword_api_rejection(addon: str, error: SlothError, item: Object, *, confidential: bool) -> SlothError:
    """Reword the error in place: the advice of `sloth kube apply` names files and options that an addon does not have."""
    meta, subject = item["metadata"], f"{item['kind']} {name_of(item)}"
    if isinstance(error, ImmutableFields):
        if confidential:
            error.detail = error.detail_without_values
        namespace_flag = f" --namespace {meta['namespace']}" if "namespace" in meta else ""
        recreate = f", or delete it first: sloth kube delete {item['kind'].lower()} {name_of(item)}{namespace_flag}"
        error.hint = f"keep the old value{recreate if error.can_recreate else ''}"
    elif _MALFORMED in error.detail or "unknown field" in error.detail or error.code == "kube/invalid":
        error.code, error.summary = "kube/invalid", f"{subject} of {addon} is invalid"
        error.args = (error.summary,)
        error.hint = f"correct {subject} in the source or values of `{addon}`, or with `patches`"
    error.detail = quote_output(error.detail)
    return error

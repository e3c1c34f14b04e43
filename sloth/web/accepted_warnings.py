"""Stores the warnings that users have accepted in the web UI.

The acceptances are kept in a ConfigMap, which is read and written as the caller. RBAC therefore controls access, all servers see
the same acceptances, and the acceptances are deleted with the cluster. `spec.scan.exceptions` is not used, because it needs a
spec and a run, which team members and clusters that sloth did not create lack.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta

from pydantic import BaseModel, Field, ValidationError

from sloth.errors import SlothError
from sloth.files.data_and_cache_directories import data_dir
from sloth.fleet.list_permitted_objects import API_TIMEOUT
from sloth.fleet.request_scope import Scope
from sloth.kube import ApiError, AsyncClient
from sloth.kube.audit.auditor import person
from sloth.kube.audit.non_api_changes import describe_change, log_change
from sloth.web.failures import Refusal

NAMESPACE, NAME = "kube-system", "sloth-accepted-warnings"
_ACCEPTANCE_LIFETIME = timedelta(days=90)
_TOLERANCE = 0.1  # of a figure; a disk's use is never the same twice
_FIGURE = re.compile(r"(?<![\w./-])\d{1,15}(?:\.\d+)?")


class Acceptance(BaseModel):
    """The acceptance of a warning, with the author and the reason."""

    reason: str
    by: str
    until: date = Field(description="The last day of the acceptance, in UTC.")
    figures: list[float] = Field(description="The figures in the warning when it was accepted.")


@dataclass(frozen=True)
class AcceptableWarning:
    """A warning that a user can accept. The `id` changes with the warning's severity, subjects and wording."""

    id: str
    title: str
    figures: list[float]

    def find_acceptance(self, acceptances: dict[str, Acceptance]) -> Acceptance | None:
        """Return the warning's acceptance, unless a number in the warning has changed by more than the tolerance."""
        acceptance = acceptances.get(self.id)
        if acceptance is None or len(acceptance.figures) != len(self.figures):
            return None
        pairs = zip(acceptance.figures, self.figures, strict=True)
        return acceptance if all(abs(new - old) <= _TOLERANCE * old for old, new in pairs) else None


def identify_warning(code: str, severity: str, subjects: Sequence[str], text: str, *, measured: bool) -> AcceptableWarning:
    """Compute the identity of a warning. `measured` means that the numbers in the text are amounts, not ports or versions."""
    wording = _FIGURE.sub("#", text) if measured else text
    digest = hashlib.sha256(json.dumps([code, severity, sorted(subjects), wording]).encode()).hexdigest()[:24]
    figures = [float(figure) for figure in _FIGURE.findall(text)] if measured else []
    return AcceptableWarning(digest, f"{code} {subjects[0]}".strip(), figures)


async def read_acceptances(client: AsyncClient) -> dict[str, Acceptance]:
    """Return the unexpired acceptances by ID. An acceptance that cannot be read does not count."""
    try:
        stored = await client.with_timeout(API_TIMEOUT).get("configmaps", NAME, NAMESPACE)
    except SlothError:
        return {}
    return _parse_unexpired(stored.get("data") or {})


async def require_accept_permission(scope: Scope) -> None:
    """Refuse a caller who may not change the ConfigMap. Raises SlothError."""
    if not await scope.client.may("patch", "configmaps", NAMESPACE, name=NAME):
        hint = f"ask an administrator for the right to change the ConfigMap {NAMESPACE}/{NAME}"
        raise Refusal(403, "web/forbidden", "you may not accept warnings of this cluster", hint=hint)


async def accept_warning(scope: Scope, warning: AcceptableWarning, reason: str) -> None:
    """Store an acceptance of the warning, and delete the expired acceptances. Raises SlothError."""
    until = datetime.now(UTC).date() + _ACCEPTANCE_LIFETIME
    acceptance = Acceptance(reason=reason, by=scope.actor.name or person(), until=until, figures=warning.figures)
    entry = {warning.id: acceptance.model_dump_json()}
    with _audit_change(scope, "accept", f"{warning.id} {warning.title}"):
        try:
            stored = (await scope.client.get("configmaps", NAME, NAMESPACE)).get("data") or {}
        except ApiError as error:
            if error.status != 404:
                raise
            meta = {"name": NAME, "namespace": NAMESPACE}
            await scope.client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": entry})
        else:
            ended = dict.fromkeys(stored.keys() - _parse_unexpired(stored).keys())
            await scope.client.patch("configmaps", NAME, {"data": ended | entry}, NAMESPACE, how="merge")


async def withdraw(scope: Scope, warning_id: str) -> None:
    """Delete an acceptance, if there is one. Raises SlothError."""
    with _audit_change(scope, "withdraw", warning_id):
        try:
            await scope.client.patch("configmaps", NAME, {"data": {warning_id: None}}, NAMESPACE, how="merge")
        except ApiError as error:
            if error.status != 404:
                raise


def _parse_unexpired(data: dict[str, str]) -> dict[str, Acceptance]:
    parsed = {}
    for warning_id, text in data.items():
        with suppress(ValidationError):
            parsed[warning_id] = Acceptance.model_validate_json(text)
    today = datetime.now(UTC).date()
    return {warning_id: acceptance for warning_id, acceptance in parsed.items() if acceptance.until >= today}


def _audit_change(scope: Scope, verb: str, name: str) -> AbstractContextManager[object]:
    """Name the warning in the audit log. The client's own entry names only the ConfigMap."""
    change = describe_change(verb, "warnings", name, scope.actor.name, who="sloth ui", cluster=scope.cluster.name)
    return log_change(data_dir(scope.options.state_dir) / "audit", change)

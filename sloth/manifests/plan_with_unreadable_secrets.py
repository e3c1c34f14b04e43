"""Lets a pull request's CI job create a plan without secret values, and lets the job after the merge apply that plan."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from sloth.errors import CredentialsError
from sloth.model.plan import UnreadSecret
from sloth.model.spec import AddonSpec

# It is valid Base64 and has 32 characters, because charts may decode a key or check its length.
STAND_IN = "unknownSecretValueOfThisPlan0000"


class SecretRequired(CredentialsError):
    """A secret cannot be read, and the value that the cluster has is no substitute."""


@dataclass(frozen=True, kw_only=True)
class PlanSecrets:
    """Handles addon secrets that cannot be read during planning, or could not be read when the plan was saved.

    A `new` secret gets a placeholder in the dry run, and its real value in the run that applies the plan. A `kept` secret of an
    application or an environment keeps its value in the cluster in both runs.
    """

    unread: dict[str, UnreadSecret] = field(default_factory=dict)  # by `ADDON/KEY`
    is_dry_run: bool = False
    # Only while a new plan is made: whether the reference under this key of this addon has not been applied yet.
    is_new: Callable[[str, str], bool] | None = None
    # Only in `up`: whether that reference has replaced another one. The cluster then has the value of the former reference.
    is_replaced: Callable[[str, str], bool] = lambda _addon, _key: False
    warn: Callable[[str], None] = lambda _: None

    def get_value(self, entry: AddonSpec, reference: Mapping[str, Any], read: Callable[[], str], *, can_keep: bool) -> str:
        """Return the value that this run uses for one of the entry's references. Raises CredentialsError."""
        keys = sorted(key for key, value in (*entry.secrets.items(), *entry.values.items()) if value == reference)
        if not keys:  # such as the login of a registry, without which nothing can be planned
            return read()
        name = f"{entry.name}/{keys[0]}"
        if self.is_new is None:
            return self._read_as_planned(name, read, lambda: any(self.is_replaced(entry.name, key) for key in keys))
        try:
            return STAND_IN if self.unread.get(name) == "new" else read()
        except CredentialsError as error:
            if not any(self.is_new(entry.name, key) for key in keys):
                if can_keep:
                    self.unread[name] = "kept"
                error.is_for_lack_of_access = False  # the cluster may well be accessible
                raise
            self.unread[name] = "new"
            self.warn(f"the new secret {name} is planned without its value, which `sloth up` needs: {error.summary}")
            return STAND_IN

    def _read_as_planned(self, name: str, read: Callable[[], str], is_replaced: Callable[[], bool]) -> str:
        if self.unread.get(name) == "kept":
            summary = f"the plan was made without the value of {name}"
            raise CredentialsError("credentials/not-planned", summary, hint="sloth plan")
        try:
            value = read()  # also in the dry run, so that a missing value stops `up` before its first change
        except CredentialsError as error:
            if name in self.unread or is_replaced():
                raise SecretRequired(error.code, f"{name}: {error.summary}", detail=error.detail, hint=error.hint) from error
            raise
        return STAND_IN if self.is_dry_run and name in self.unread else value

    def list_kept_secrets(self) -> list[str]:
        """List the secrets that keep their values in the cluster."""
        return sorted(name for name, state in self.unread.items() if state == "kept")

    def has_stand_in(self, addon: str) -> bool:
        """Return whether the dry run has rendered this addon with a stand-in."""
        return any(name.startswith(f"{addon}/") and state == "new" for name, state in self.unread.items())

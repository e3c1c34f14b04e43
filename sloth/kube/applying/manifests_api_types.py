"""Defines the inputs that `client.manifests` accepts, and the plan that it returns."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, TypeAlias

from sloth.errors import UsageError
from sloth.kube.applying.parse_manifests import Manifest, parse_manifests, prepare_for_apply
from sloth.kube.applying.plan_types import ApplySet, Change, Plan
from sloth.kube.wire import Object, dumps

if TYPE_CHECKING:
    from sloth.kube.applying.rollback_history import SelectPublic
    from sloth.kube.losses import Loss

Given: TypeAlias = str | Path | Object | tuple[str, bytes] | Manifest
"""YAML or JSON text, a file or its name, an object, a named text, or what `manifests.parse_manifests` made of one."""


@dataclass(frozen=True, slots=True)
class Proposal:
    """A plan, with the options for applying the plan. `digest` identifies the plan in the audit log."""

    plan: Plan
    chosen: ApplySet | None = None
    force: bool = False
    why: str = ""
    saved_digest: str = ""
    public: SelectPublic | None = None  # if set, the history is encrypted except for what this function selects

    @property
    def changes(self) -> tuple[Change, ...]:
        """What becomes of each object: `create`, `change`, `recreate`, `same`, `delete`, `keep`."""
        return self.plan.changes

    @property
    def losses(self) -> tuple[Loss, ...]:
        """What the changes destroy."""
        return self.plan.losses

    @property
    def digest(self) -> str:
        """SHA-256 of what would be sent and deleted, or of the saved plan that this one repeats."""
        return self.saved_digest or self.plan.digest


def read_given_manifests(given: Iterable[Given]) -> list[Manifest]:
    """Parse all inputs; already parsed manifests come last. Raises UsageError for invalid YAML, non-objects and duplicates."""
    texts: list[tuple[str, bytes]] = []
    made: list[Manifest] = []
    for number, argument in enumerate(given, 1):
        each = Path(argument) if isinstance(argument, str) and _is_file_name(argument) else argument
        if isinstance(each, Manifest):
            made.append(each)
        elif isinstance(each, Path):
            texts.append((str(each), _read_manifest_file(each)))
        elif isinstance(each, tuple):
            texts.append(each)
        else:
            texts.append((f"argument {number}", each.encode() if isinstance(each, str) else dumps(each)))
    return [*map(prepare_for_apply, parse_manifests(texts)), *made]


def _is_file_name(text: str) -> bool:
    """Return whether the text is a file name rather than a manifest, which would contain `kind: ` or `{`."""
    return bool(text) and not any(mark in text for mark in ("\n", ": ", "{"))


def _read_manifest_file(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        why = f"cannot read {path}: {error.strerror or error}"
        raise UsageError(
            "kube/no-file", why, where=str(path), hint="name files; of a directory: *folder.rglob('*.yaml')"
        ) from error

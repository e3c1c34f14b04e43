"""The command-line flags that select and control the volumes of a backup."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.backup.volume_selection import ABSENT, matches_any_pattern
from sloth.errors import UsageError
from sloth.model.spec import BackupHook, BackupVolumesSpec
from sloth.operations.backup.manual.prepare_and_start_job_phases import Selection


@dataclass(frozen=True, kw_only=True)
class VolumeFlags:
    """The volume flags of `sloth backup create`. `before` and `after` are shell commands."""

    claims: tuple[str, ...] = ()
    exclude: tuple[str, ...] = ()
    stop: bool = False
    before: str = ""
    after: str = ""
    container: str = ""

    def apply(self, wanted: BackupVolumesSpec) -> BackupVolumesSpec:
        """Let the flags override the spec. Raises UsageError."""
        has_command = bool(self.before or self.after)
        if self.stop and self.after:
            raise _flag_conflict_error("--after cannot be combined with --stop, which ends the pods")
        if self.container and not has_command:
            raise _flag_conflict_error("--container needs --before or --after")
        if (self.stop or has_command) and not self.claims:
            raise _flag_conflict_error("--stop, --before and --after need --claim; for all PVCs, use --claim '*'")
        if self.claims:
            wanted = replace(wanted, include=self.claims, exclude=())
        if self.stop or has_command:
            before, after = _wrap_in_shell(self.before), _wrap_in_shell(self.after)
            hook = BackupHook(claims=self.claims, stop=self.stop, before=before, after=after, container=self.container)
            wanted = replace(wanted, hooks=(replace(hook, databases=self.claims),))
        return replace(wanted, exclude=wanted.exclude + self.exclude)

    @property
    def has_own_selection(self) -> bool:
        """Whether the flags select other PVCs than the spec does."""
        return bool(self.claims or self.exclude)

    def require_claims(self, selection: Selection) -> None:
        """Raise SlothError if a chosen PVC matches no volume that can be backed up, or an excluded PVC lacks its namespace."""
        if self.has_own_selection and selection.error:
            raise selection.error
        bare = [pattern for pattern in self.exclude if "/" not in pattern]
        for pattern in [*self.claims, *bare]:
            if not any(matches_any_pattern(name, [pattern]) for name in selection.copyable):
                reason = next((why for name, why in selection.skipped.items() if matches_any_pattern(name, [pattern])), ABSENT)
                raise UsageError(
                    "backup/unknown-claim",
                    f"PVC {pattern}: {reason}",
                    detail=f"PVCs that can be copied: {', '.join(selection.copyable) or 'none'}",
                    hint="sloth volumes list",
                )


def _wrap_in_shell(text: str) -> tuple[str, ...]:
    return ("sh", "-c", text) if text else ()


def _flag_conflict_error(summary: str) -> UsageError:
    return UsageError("usage/not-together", summary, hint="sloth backup create --help")

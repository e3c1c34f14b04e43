"""Reports what adopting a Helm release changes, and which confirmation the adoption needs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from sloth.addon_manager.helm_release_ownership import ReleaseIdentity
from sloth.addon_manager.helm_revision_store import RELEASE
from sloth.addon_manager.plan_helm_release_adoption import Adoption
from sloth.addon_manager.render_manifest_templates import KEEP, LABEL, WORKLOADS
from sloth.kube.applying.apply_set_members import PART_OF
from sloth.kube.applying.plan_types import Change
from sloth.model.addon_plan import AddonLoss

_MARKS = (f"metadata.labels.{LABEL}", f"metadata.labels.{PART_OF}", f"metadata.annotations.{KEEP}")


@dataclass(frozen=True)
class AdoptionReport:
    """The effects of an adoption. `changes` come from the server's dry run, so the report promises nothing unconfirmed."""

    release: ReleaseIdentity
    adoption: Adoption
    changes: Sequence[Change]

    def list_notes(self) -> list[str]:
        notes = list(self.adoption.notes)
        if not self.adoption.revision:
            notes.append("Helm's release Secrets were not found, so only the objects that the spec renders are compared")
        if not self._describe_change():
            notes.append(f"{RELEASE} {self.release.title} is adopted as it is: no pod restarts, and no password changes")
        return notes

    def add_required_consent(self, losses: Sequence[AddonLoss], *, has_volumes: bool) -> list[AddonLoss]:
        """Add a confirmation to `losses` if the adoption changes anything: the spec may lack values that Helm was given.

        For that reason `--yes` replaces no value of a Secret that a volume may need, or that no revision has a copy of.
        """
        if has_volumes or not self.adoption.revision:
            losses = [replace(loss, needs="lose-volumes") if loss.kind == "Secret" and loss.needs else loss for loss in losses]
        if self.adoption.hashes:
            hashes = ", ".join(self.adoption.hashes)
            losses = [*losses, self._ask(f"these salted hashes stay, even if the spec has another password: {hashes}")]
        change = self._describe_change()
        if not change:
            return list(losses)
        text = f"{RELEASE} {self.release.title} is adopted and {change}"
        restarting = _format_object_names([change for change in self.changes if _restarts_pods(change)])
        if restarting:
            text += f"; the pods of {restarting} restart"
        return [self._ask(text), *losses]

    def _ask(self, text: str) -> AddonLoss:
        return AddonLoss(kind=RELEASE, namespace=self.release.namespace, name=self.release.name, text=text, needs="yes")

    def _describe_change(self) -> str:
        if self.adoption.differences:
            return f"upgraded: {'; '.join(self.adoption.differences)}"
        changed = _format_object_names([change for change in self.changes if _changes_content(change)])
        return f"changed: the spec differs from {changed}" if changed else ""


def _changes_content(change: Change) -> bool:
    if change.action == "change" and not change.predicted:
        return any(field.path not in _MARKS for field in change.fields)
    return change.action not in ("same", "keep")


def _restarts_pods(change: Change) -> bool:
    is_running = change.live is not None and change.entry.kind in WORKLOADS
    return is_running and any(field.path.startswith("spec.template.") for field in change.fields)


def _format_object_names(changes: Sequence[Change]) -> str:
    return ", ".join(f"{change.entry.kind} {change.entry.name}" for change in changes)

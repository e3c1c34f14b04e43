"""Writes the objects of one stage of a deploy."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.manifest_source_protocols import Object, with_changes
from sloth.addon_manager.object_lookup import get_object_identity, name_of
from sloth.addon_manager.preserve_ignored_fields import preserve_ignored_fields
from sloth.applications.application import Application
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.parse_manifests import Manifest
from sloth.kube.applying.plan_types import ApplySet, Change
from sloth.kube.applying.planned_object import build_object_to_apply
from sloth.kube.threads import together

if TYPE_CHECKING:
    from sloth.kube import Client


def apply_known_objects(app: Application, client: Client, objects: Sequence[Object]) -> None:
    """Apply objects that already belong to the application's ApplySet, in parallel and without a plan. Raises ApiError."""
    members = ApplySet(get_apply_set_name(app.name), SET_NAMESPACE)
    kept = preserve_ignored_fields(objects, app.ignore, client)
    items = [build_object_to_apply(Manifest(item, name_of(item)), app.namespace, True, members) for item in kept]
    together([partial(client.apply, item, force=True) for item in items])


class Stages:
    """Applies the objects of one application version stage by stage. Deletes no object and stores no revision."""

    def __init__(self, app: Application, client: Client, propose: Callable[[], Proposal]) -> None:
        self._app, self._client, self._propose = app, client, propose
        self._tried: set[tuple[str, str, str]] = set()  # plain updates that have passed a dry run

    def apply(self, objects: Sequence[Object]) -> None:
        """Apply the objects of one stage. The first stage plans the whole version, so that a refusal comes before any change.

        Raises SlothError, ManyErrors.
        """
        staged = set(map(get_object_identity, objects))
        if staged <= self._tried:
            apply_known_objects(self._app, self._client, objects)
            return
        proposal = self._propose()
        self._tried = {
            get_object_identity(each.object) for each in proposal.changes if each.object and _is_plain_update(each, proposal)
        }
        changes = [each for each in proposal.changes if each.object and get_object_identity(each.object) in staged]
        self._client.manifests.apply(with_changes(proposal, changes))


def _is_plain_update(change: Change, proposal: Proposal) -> bool:
    is_member = any(each.key == change.entry.key for each in proposal.plan.before)
    # A change of the strategy may need an object that differs from the rendered one (`plan_apply_set`).
    keeps_strategy = (change.result or {}).get("spec", {}).get("strategy") == (change.live or {}).get("spec", {}).get("strategy")
    return (change.action, change.entry.kind) == ("change", "Deployment") and is_member and keeps_strategy and not change.handover

"""Lists the revisions of an addon, and chooses the revision to roll back to.

A chart's revisions are the revisions of its Helm release, with Helm's numbers. For other addons, each apply in the addon's
history is a revision.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.definition import is_in_catalogue
from sloth.addon_manager.helm_revision_store import DEPLOYED, SUPERSEDED, Release, Releases
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.preserve_ignored_fields import without_ignored
from sloth.addon_manager.rendering_diff import get_field
from sloth.errors import UsageError
from sloth.kube.applying.plan_types import ApplySet
from sloth.kube.applying.rollback_history import Kept, objects
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal


@dataclass(frozen=True, kw_only=True)
class Target:
    """The revision to which a rollback returns. `version` is stored in the state."""

    number: int
    version: str
    when: str = ""
    is_release: bool = False
    image: str = ""  # of an application, without the digest that a deploy has added
    build: Mapping[str, str] = field(default_factory=dict)  # of an application, as its marker describes the build
    note: str = ""  # says what a rollback of an application changes besides the image


def read_releases(name: str, key: str, client: Client) -> list[Release]:
    """Return the revisions of a chart, oldest first; none for other addons."""
    return [] if is_in_catalogue(name) else Releases(name, key, client).read()


def list_revisions(name: str, key: str, client: Client, _say: Say) -> list[Object]:
    """Return the rows of `sloth addons history`, oldest first. Raises ApiError."""
    releases, history = read_releases(name, key, client), client.manifests.history(get_apply_set_name(name), SET_NAMESPACE)
    authors = {state.number: state.note.author for state in history}
    rows = []
    for release in releases:
        origin = ("sloth", authors.get(release.state.first_apply, "")) if release.state else ("helm", "")
        rows.append((release.revision, _get_deploy_time(release), release.status, release.chart_version, *origin))
    for state in [] if releases else reversed(history):
        note, status = state.note, DEPLOYED if state is history[0] else SUPERSEDED
        rows.append((state.number, note.when, status if note.done else "failed", note.why, "sloth", note.author))
    return [dict(zip(("revision", "when", "status", "version", "by", "author"), row, strict=True)) for row in rows]


def find_target(spec: AddonSpec, installed: str, number: int, client: Client, _say: Say, *, seal: Seal, key: str) -> Target:
    """Return revision `number`, or for 0 the last complete revision that differs from the latest. Raises UsageError, ApiError."""
    name = spec.name
    history = client.manifests.history(get_apply_set_name(name), SET_NAMESPACE)
    stored = read_releases(name, key, client)
    release = choose_release(name, number, stored) if stored and number else _find_previous_release(stored)
    if release:
        version = _get_addon_version(release, history)
        return Target(number=release.revision, version=version, when=_get_deploy_time(release), is_release=True)
    # Of a chart, only the applies from before its first revision are left.
    first_applies = [release.state.first_apply for release in stored if release.state]
    complete = [state for state in history if state.note.done and all(state.number < first for first in first_applies)]
    for state in complete:
        if state.number == number or (not number and _differs_from_latest(spec, state, history[0], installed, seal)):
            return Target(number=state.number, version=state.note.why or installed, when=state.note.when)
    raise build_no_revision_error(name, f"has no complete revision {number}" if number else "has no earlier state", stored)


def choose_release(name: str, number: int, stored: Sequence[Release]) -> Release:
    """Return the revision of that number. Raises UsageError unless sloth has deployed it."""
    for release in stored:
        if release.revision == number and release.state and release.succeeded:
            return release
    raise build_no_revision_error(name, f"has no revision {number} that sloth has deployed", stored)


def _find_previous_release(stored: Sequence[Release]) -> Release | None:
    for release in reversed(stored):
        latest = stored[-1]
        is_repeated = (
            release.state and latest.state and (release.state.inputs, release.objects) == (latest.state.inputs, latest.objects)
        )
        if release.state and release.succeeded and not (is_repeated and latest.succeeded):
            return release
    return None


def _differs_from_latest(spec: AddonSpec, state: Kept, latest: Kept, installed: str, seal: Seal) -> bool:
    """Return whether `state` differs from `latest`.

    An apply that only reverted others' changes is in the history too, but does not count as different.
    """
    if state.note.why not in ("", installed):  # the latest too, if an upgrade has applied nothing
        return True
    chosen = ApplySet(get_apply_set_name(spec.name), SET_NAMESPACE)
    one, other = ([fold_string_data(manifest.object) for manifest in objects(kept, chosen, seal)] for kept in (state, latest))
    return without_ignored(one, spec.ignore) != without_ignored(other, spec.ignore)


def _get_addon_version(release: Release, history: Sequence[Kept]) -> str:
    if release.origin.version:
        return release.origin.version
    noted = (state.note.why for state in history if release.state and state.number == release.state.first_apply)
    return next(noted, "") or release.chart_version


def _get_deploy_time(release: Release) -> str:
    return str(get_field(release.stored, ("info", "last_deployed")) or "")


def build_no_revision_error(name: str, problem: str, stored: Sequence[Release] = ()) -> UsageError:
    """Return the error for a rollback without a target."""
    unsigned = ", ".join(str(release.revision) for release in stored if not release.state)
    detail = f"sloth does not apply revisions that Helm wrote ({unsigned}): `helm rollback` does" if unsigned else ""
    return UsageError("addons/no-previous", f"{name} {problem}", detail=detail, hint=f"sloth addons history {name}")

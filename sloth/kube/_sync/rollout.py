# Written by `make sync` from sloth/kube/_async/rollout.py: change that file.
"""`client.rollout`: updates of Deployments, StatefulSets and DaemonSets. Each change is one patch, as kubectl would send it."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from sloth.errors import UsageError
from sloth.kube._sync.wait import unready
from sloth.kube.resource import Resource
from sloth.kube.threads import sleep
from sloth.kube.wire import Object
from sloth.kube.workloads import revisions
from sloth.kube.workloads.revisions import Revision
from sloth.kube.workloads.rollout_status import Progress, progress, unfinished_rollout_error
from sloth.model.progress_event_types import Activity

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core

# The annotation that kubectl sets too, so that either tool sees what the other did.
RESTARTED = "kubectl.kubernetes.io/restartedAt"


class Rollout:
    """Updates of workloads. All methods take a kind (`deploy`, `sts`, `ds`) and a name."""

    def __init__(self, client: Core) -> None:
        self._client = client

    def status(
        self,
        kind: str | Resource,
        name: str,
        namespace: str | None = None,
        *,
        seconds: float = 0,
        say: Callable[[str], None] = lambda text: None,
        every: float = 1.0,
    ) -> Progress:
        """The progress of an update. With `seconds`, wait for its end at most that long; `say` gets each new state.

        `every`: seconds between checks. Raises KubernetesError (`kube/rollout-failed`, `kube/rollout-slow`) with the pods that
        are not ready, UsageError, ApiError.

        >>> client.rollout.status("deploy", "web").text
        'rolled out'
        """
        resource, item = self.workload(kind, name, namespace)
        left, last = seconds, ""
        while True:
            state = progress(item)
            if state.done or not (seconds or state.failed):
                return state
            if state.failed or left <= 0:
                raise unfinished_rollout_error(item, state, seconds, unready(self._client, item))
            if state.text != last:
                say(Activity(f"{resource.singular or resource.plural}/{name}: {state.text}"))
                last = state.text
            sleep(every)
            left -= every
            item = self._client.get(resource, name, namespace)

    def history(self, kind: str | Resource, name: str, namespace: str | None = None) -> list[Revision]:
        """The stored revisions, oldest first, each with its pod template. Raises UsageError, ApiError.

        >>> [(each.number, each.cause, each.current) for each in client.rollout.history("deploy", "web")]
        [(1, 'first', False), (2, 'faster', True)]
        """
        _, item = self.workload(kind, name, namespace)
        return history(self._client, item)

    def undo(
        self, kind: str | Resource, name: str, namespace: str | None = None, *, to: int = 0, dry_run: bool = False
    ) -> tuple[Revision, bool]:
        """Roll back to revision `to` (0: the previous one). Returns the revision, and whether anything changed.

        Raises UsageError (no such revision, paused), ApiError.

        >>> revision, changed = client.rollout.undo("deploy", "web")
        >>> revision.number, changed
        (1, True)
        """
        resource, item = self.workload(kind, name, namespace)
        word = _word(resource, name)
        if _paused(item):
            raise _is_paused(word, "cannot go back to another revision")
        wanted = revisions.select_revision(history(self._client, item), to, word)
        if revisions.is_same_template(wanted.template, item["spec"]["template"]):
            return wanted, False
        how, patch = revisions.build_rollback_patch(wanted, item)
        self._client.patch(resource, name, patch, namespace, how=how, dry_run=dry_run)
        return wanted, True

    def restart(
        self, kind: str | Resource, name: str, namespace: str | None = None, *, at: datetime | None = None, dry_run: bool = False
    ) -> Object:
        """Replace all pods by the workload's update strategy. Raises UsageError (paused), ApiError.

        >>> found = client.rollout.restart("deploy", "web")
        >>> sorted(found["spec"]["template"]["metadata"]["annotations"])
        ['kubectl.kubernetes.io/restartedAt']
        """
        resource, item = self.workload(kind, name, namespace)
        if _paused(item):
            raise _is_paused(_word(resource, name), "cannot restart")
        before = ((item["spec"]["template"].get("metadata") or {}).get("annotations") or {}).get(RESTARTED)
        if at is None and before == _timestamp(datetime.now(UTC)):
            sleep(1)  # the same second again would change nothing
        note = {RESTARTED: _timestamp(at or datetime.now(UTC))}
        patch = {"spec": {"template": {"metadata": {"annotations": note}}}}
        return self._client.patch(resource, name, patch, namespace, dry_run=dry_run)

    def pause(self, kind: str | Resource, name: str, namespace: str | None = None, *, dry_run: bool = False) -> bool:
        """Pause a Deployment's updates. Returns whether it was not paused before. Raises UsageError, ApiError.

        >>> client.rollout.pause("deploy", "web")
        True
        """
        return self._set_paused(kind, name, namespace, True, dry_run)

    def resume(self, kind: str | Resource, name: str, namespace: str | None = None, *, dry_run: bool = False) -> bool:
        """Resume a Deployment's updates. Returns whether it was paused before. Raises UsageError, ApiError.

        >>> client.rollout.resume("deploy", "web")
        False
        """
        return self._set_paused(kind, name, namespace, False, dry_run)

    def _set_paused(self, kind: str | Resource, name: str, namespace: str | None, paused: bool, dry_run: bool) -> bool:
        resource, item = self.workload(kind, name, namespace)
        if resource.kind != "Deployment":
            raise UsageError(
                "kube/no-pause",
                f"a {resource.kind} cannot be paused",
                detail="only a Deployment has `spec.paused`",
                hint="fill in `sloth kube rollout pause deploy/NAME`",
            )
        if _paused(item) == paused:
            return False
        change: Any = {"spec": {"paused": True if paused else None}}
        self._client.patch(resource, name, change, namespace, dry_run=dry_run)
        return True

    def workload(self, kind: str | Resource, name: str, namespace: str | None = None) -> tuple[Resource, Object]:
        """Read a workload, and return its kind and the object. Raises UsageError if the kind has no rollouts, or ApiError.

        >>> resource, item = client.rollout.workload("deploy", "web")
        >>> resource.kind, item["metadata"]["name"]
        ('Deployment', 'web')
        """
        resource = revisions.require_rollout_kind(self._client.resource(kind))
        return resource, self._client.get(resource, name, namespace)


def history(client: Core, item: Object) -> list[Revision]:
    """The revisions of a Deployment, StatefulSet or DaemonSet that the cluster still keeps, oldest first. Raises ApiError."""
    kind, selector = revisions.locate_revisions(item)
    return revisions.list_revisions(item, client.list(kind, item["metadata"]["namespace"], labels=selector))


def _timestamp(time: datetime) -> str:
    return time.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _paused(item: Object) -> bool:
    return bool(item["kind"] == "Deployment" and item["spec"].get("paused"))


def _word(resource: Resource, name: str) -> str:
    return f"{resource.singular or resource.plural}/{name}"


def _is_paused(word: str, what: str) -> UsageError:
    return UsageError("kube/paused", f"{word} is paused: it {what}", hint=f"sloth kube rollout resume {word}")

"""Plans and applies the rollback of a Helm release. The Helm binary performs both the dry run and the real rollback."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Literal

from sloth.addon_manager.decode_helm_release_secrets import format_revision_secret_name
from sloth.addon_manager.render_manifest_templates import RELEASE_NAME, RELEASE_NAMESPACE
from sloth.errors import KubernetesError, SlothError
from sloth.fleet.changes.draft import Draft, Outcome, Step, add_losses_to_all
from sloth.fleet.changes.list_changed_fields import FieldChange
from sloth.fleet.changes.parse_manifests import read_manifests
from sloth.fleet.helm.dry_run import MANAGER, Rehearsal
from sloth.fleet.helm.read_releases import UNREADABLE, StoredRevision, read_history, read_revision, redact_values_in_message
from sloth.fleet.helm.rollback_guard import Guard
from sloth.fleet.helm.run_as_user import Writer, run_helm_as_user
from sloth.kube import AsyncClient
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.wire import ok
from sloth.kube.workloads.typed_view_base import part
from sloth.model.redaction import redact_document

_HOOK_EVENTS = ("pre-rollback", "post-rollback")
_HOOK_TIMEOUT = "2m"  # so that Helm gives up, and records that, before `run_program` ends it
_FLUX = "helm.toolkit.fluxcd.io/name"


@dataclass(frozen=True)
class Rollback:
    """A request to roll a Helm release back to `revision`."""

    namespace: str
    name: str
    revision: int
    verb: Literal["rollback"] = "rollback"

    @property
    def content(self) -> Sequence[bytes]:
        return [repr(self).encode()]

    async def compare(self, client: AsyncClient) -> Draft:
        current = (await read_history(client, self.namespace, self.name))[0]
        work = _RollbackJob(current, await read_revision(client, self.namespace, self.name, self.revision))
        if addon := current.summary.addon or work.target.summary.addon:
            raise work.refuse(f"it is the addon {addon}, which follows the spec", hint=f"sloth addons history {addon}")
        if current.summary.status == UNREADABLE:
            raise work.refuse("its newest revision cannot be read")
        steps = await work.rehearse(client)
        strangers = [step.label for step in steps if work.is_stranger(step)]
        steps += await _list_hook_steps(client, work.target)
        as_helm = client.part_of(client.plan)
        as_helm.manager = MANAGER
        steps = await add_losses_to_all(as_helm, steps)
        doubts = "; ".join(work.list_doubts(steps, strangers))
        return Draft([work.describe(), *map(_hide_secrets, steps)], partial(work.carry_out, steps), doubts)


@dataclass
class _RollbackJob:
    current: StoredRevision
    target: StoredRevision
    overrules: bool = False

    async def rehearse(self, client: AsyncClient) -> list[Step]:
        recorder = Rehearsal(client, format_revision_secret_name(self.current.summary.name, self.current.summary.revision + 1))
        try:
            await self._run(client, recorder.write, "the dry run failed; nothing was changed", "--no-hooks")
        except KubernetesError as error:
            recorder.failures.append(error)
        if recorder.moves_owners:
            raise self.refuse("Helm would switch to server-side apply, which no dry run can predict")
        if recorder.has_conflicts and not self.overrules:
            self.overrules = True
            return await self.rehearse(client)
        for request, answer in recorder.refused:
            try:
                ok(answer, request)
            except SlothError as error:
                error.detail = self._redact_values(error.detail)
                raise
        if recorder.failures:
            raise recorder.failures[0]
        return sorted(recorder.steps, key=lambda step: step.label)

    async def carry_out(self, steps: Sequence[Step], client: AsyncClient, done: list[Outcome]) -> None:
        """Run the real rollback. Nothing is added to `done`, because undoing the objects would leave Helm's history wrong."""
        guard = Guard(client, self.current, self.target, steps)
        failure = "the rollback failed, and may be done in part"
        try:
            await self._run(client, guard.write, failure)
        except KubernetesError:
            if not guard.failures:
                raise
        if guard.failures:
            detail = "\n".join(f"{error.code}: {error.summary}; {error.detail}" for error in guard.failures)
            raise self.refuse(failure if guard.has_begun else "nothing was changed", detail=self._redact_values(detail))

    def is_stranger(self, step: Step) -> bool:
        """Return whether the step's object lacks this release's annotations.

        Helm checks this in upgrades, but not in rollbacks.
        """
        if step.live is None:
            return False
        marks, release = part(step.live["metadata"], "annotations"), self.current.summary
        return (marks.get(RELEASE_NAMESPACE), marks.get(RELEASE_NAME)) != (release.namespace, release.name)

    def describe(self) -> Step:
        """Return the step for the release itself. This step makes the plan stale if either of the two revisions is rewritten."""
        now, then = self.current.summary, self.target.summary
        change = partial(FieldChange, owners=[], changed_since=False)
        fields = [change(path="revision", before=str(now.revision), after=f"{now.revision + 1}, a copy of {then.revision}")]
        if now.chart != then.chart:
            fields.append(change(path="chart", before=now.chart, after=then.chart))
        entry = Entry("helm.sh", "v1", "Release", now.namespace, now.name, f"{self.current.version} {self.target.version}")
        return Step("change", entry, fields=fields)

    def list_doubts(self, steps: Sequence[Step], strangers: Sequence[str]) -> list[str]:
        status = self.current.summary.status
        doubts = {
            "data may be lost": any(loss.needs_consent for step in steps for loss in step.losses),
            f"it takes over or deletes what is not this release's: {', '.join(strangers)}": bool(strangers),
            "other managers own fields that this changes": self.overrules,
            f"the release is {status}, so Helm may still be at work": status.startswith(("pending", "uninstalling")),
            "Flux manages the release, and may undo this": any(
                _FLUX in part(step.live["metadata"], "labels") for step in steps if step.live
            ),
        }
        return [doubt for doubt, holds in doubts.items() if holds]

    def refuse(self, why: str, *, detail: str = "", hint: str = "") -> KubernetesError:
        name, namespace = self.current.summary.name, self.current.summary.namespace
        hint = hint or "read the release's history"
        return KubernetesError("fleet/helm-rollback", f"Helm release {namespace}/{name}: {why}", detail=detail, hint=hint)

    async def _run(self, client: AsyncClient, write: Writer, failure: str, *options: str) -> None:
        release = self.target.summary
        # By default Helm would also delete all but the last ten revisions.
        words = ["rollback", f"--namespace={release.namespace}", "--history-max=0", f"--timeout={_HOOK_TIMEOUT}", *options]
        if self.overrules:
            words.append("--force-conflicts")
        try:
            await run_helm_as_user(client, [*words, "--", release.name, str(release.revision)], write)
        except KubernetesError as error:
            if error.code != "kube/render":
                raise
            raise self.refuse(failure, detail=self._redact_values(error.detail)) from None

    def _redact_values(self, message: str) -> str:
        return redact_values_in_message(message, self.current.document, self.target.document)


async def _list_hook_steps(client: AsyncClient, target: StoredRevision) -> list[Step]:
    """List the steps for the rollback hooks, which get no dry run because Helm waits for them.

    An existing object with a hook's name counts as deleted.
    """
    steps = []
    for hook in target.document.hooks or ():
        events = " and ".join(event for event in _HOOK_EVENTS if event in (hook.events or ()))
        if not events:
            continue
        for manifest in await read_manifests([("hook", hook.manifest.encode(errors="replace"))], need_names=False):
            item = manifest.object
            resource = await client.resource(f"{item['apiVersion']}/{item['kind']}")
            namespace = client.place(resource, manifest.namespace or target.summary.namespace)
            if manifest.name:
                (live,) = await client.look_up([(resource, namespace, manifest.name)])
                if live:
                    steps.append(Step("delete", build_inventory_entry(live, live), live, note=f"A {events} hook replaces it."))
            name = manifest.name or item["metadata"].get("generateName", "")
            entry = build_inventory_entry({**item, "metadata": {"name": name, "namespace": namespace}})
            steps.append(Step("create", entry, None, item, note=f"A {events} hook. It was not tried; what it does is unknown."))
    return steps


def _hide_secrets(step: Step) -> Step:
    """Redact the object that a step creates or deletes.

    A plan shows such objects in full, and charts also put passwords into objects other than Secrets.
    """
    if step.action == "create":
        return replace(step, result=redact_document(step.result))
    return replace(step, live=redact_document(step.live)) if step.action == "delete" else step

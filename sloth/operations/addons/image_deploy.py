"""The part of an administrator's `sloth app deploy` that changes only the image, and so needs no lock on the cluster."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.applications.application import Application
from sloth.applications.build import Build
from sloth.applications.going_back import with_present_secrets
from sloth.applications.images import ImageChange, Switched, change_image
from sloth.applications.implied import with_needed_names
from sloth.applications.marker import read_deployed
from sloth.applications.revisions import Revisions
from sloth.applications.switch import Version, name_version
from sloth.catalogue.apply_set import ONLY_IMAGE, UNDONE_EDITS
from sloth.catalogue.choice import chosen
from sloth.catalogue.consent import Consent
from sloth.catalogue.folder import name_image_version
from sloth.catalogue.live import compare
from sloth.catalogue.placement import identify
from sloth.catalogue.source import Object, Say
from sloth.cluster.consent import ask_once
from sloth.cluster.volume_loss import Loss
from sloth.config.load import Loaded
from sloth.errors import CaughtUp, Interrupted, ManyErrors, SlothError
from sloth.model.addon_plan import AddonLoss, AddonPlan
from sloth.model.cluster import Cluster
from sloth.model.options import Options
from sloth.model.phase import PhaseRun
from sloth.model.record import DeployedImage
from sloth.model.spec import AddonSpec
from sloth.operations.addons.actions import DEPLOY, are_applied
from sloth.operations.addons.target import with_consent, with_entry
from sloth.phases.addons import digest_key
from sloth.phases.looks import api_phases
from sloth.phases.server import api_order
from sloth.phases.unfinished import pass_gate
from sloth.runtime.applied_spec import index_addons
from sloth.runtime.context import RunContext, run_context
from sloth.runtime.destructive import end_dry_run
from sloth.runtime.second_spec import refuse_second_spec
from sloth.runtime.sync.older_spec import describe_edit, find_undone, select_addons

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.redact_secrets import Seal


@dataclass
class _Request:
    """A phase that runs one function with the Kubernetes API, and keeps its result."""

    title: str
    work: Callable[[Client, Say], Any]
    changes: bool = False
    result: Any = field(default=None, init=False)

    def run(self, cluster: Cluster) -> PhaseRun:
        order = api_order(self.title.lower(), None, cluster, self.work, changes=self.changes, awaits=self.changes)
        self.result = yield order
        return cluster


def deploy_only_image(
    options: Options, loaded: Loaded, entry: AddonSpec, image: str, *, yes: bool, lose_volumes: bool
) -> tuple[str, dict[str, Any] | None]:
    """Deploy the image unless the checkout has a newer edit of the entry. Raises SlothError, ManyErrors.

    Returns the image, which defaults to the one that runs, and the command's data. The data is None if nothing was deployed,
    so that the caller must apply the whole entry.
    """
    app, name = Application.from_entry(entry), entry.name
    with run_context(options, with_entry(loaded, entry), DEPLOY, lock=False) as context:
        if options.dry_run is None:
            refuse_second_spec(options, loaded, context.record)
        context.guard.ask_cluster()
        undone = find_undone(options, loaded, context.record, select_addons([name]), reverts=True)
        if undone:
            warning = f"{ONLY_IMAGE}, because this spec lacks {'; '.join(map(describe_edit, undone))}"
            context.warn(warning)
            if options.dry_run is not None:
                options.dry_run.add(warning)
        else:
            plan, notes = _compare(context, name)
            if plan and options.dry_run is not None:
                options.dry_run.add("\n".join(_describe_deploy(app, plan.image, image or plan.image, notes)))
            if plan is None or plan.changes or options.dry_run is not None or _is_edited(context, loaded, name):
                return image or (plan.image if plan else app.image), None
            for note in notes:
                context.warn(note)
        pass_gate(context.loaded.spec, context.record, DEPLOY.gate)
        switched = _deploy(context, app, image, yes=yes, lose_volumes=lose_volumes)
    if switched.changed:
        _note_in_state(options, loaded, name, switched.image, switched.written_image)
    return switched.image, switched.describe(loaded.spec.name, name, context.elapsed)


def _compare(context: RunContext, name: str) -> tuple[AddonPlan | None, list[str]]:
    """Return what the checkout changes besides the image. The plan is None if that is unknown, which the full run explains."""
    cluster = context.cluster()
    notes: list[str] = []
    wanted = [each for each in chosen(cluster.spec, cluster.version) if each.name == name]
    made = [each.at(cluster).installation(cluster.delivery, digest_key(cluster.record), context.fetcher) for each in wanted]
    request = _Request("Compare the entry", lambda client, _: compare(made, client, notes.append)[name].plan)
    try:
        context.attempt([*api_phases(context.tools, checked=True), request], cluster)
    except (Interrupted, CaughtUp):
        raise
    except (SlothError, ManyErrors):
        return None, []
    return request.result, notes


def _describe_deploy(app: Application, running: str, image: str, notes: Sequence[str]) -> list[str]:
    """Return the lines of a dry run that the list of objects does not show: the versions, the migration and undone edits."""
    before, after = name_image_version(running), name_image_version(image)
    if running == image:
        lines = [f"{app.name}: version {after}, in its newest build"]
    else:
        lines = [f"{app.name}: version {before} → {after}" if before != after else f"{app.name}: version {running} → {image}"]
    if app.migrate:
        command = app.migrate if isinstance(app.migrate, str) else shlex.join(app.migrate)
        lines.append(f"{app.name}: the migration `{' '.join(command.split())}` runs first")
    for note in (note for note in notes if UNDONE_EDITS in note):
        # Each further line names an object, a field and the field's manager.
        details = [
            " ".join(line.split()).removeprefix(f"{app.name}: ").partition(": owned by")[0] for line in note.splitlines()[1:]
        ]
        lines.append(f"{app.name}: the deploy undoes the edits of {', '.join(details)}")
    return lines


def _is_edited(context: RunContext, loaded: Loaded, name: str) -> bool:
    serving = set(with_needed_names([name], loaded.spec)) - {name}
    is_same = index_addons(context.record.document).get(name) == index_addons(loaded.raw).get(name)
    return not (is_same and are_applied(context.options, loaded, serving))


def _deploy(context: RunContext, app: Application, image: str, *, yes: bool, lose_volumes: bool) -> Switched:
    seal = context.tools.seal
    assert seal  # noqa: S101  every run has one
    listing = _Request("Find losses", partial(_list_losses, app, image, seal))
    context.run([*api_phases(context.tools, checked=True), listing], context.cluster())
    shown = ask_once(context, Loss(addons={app.name: listing.result}), yes=yes, allowed=lose_volumes)
    end_dry_run(context.options, *_describe_deploy(app, app.image, image or app.image, ()))
    cluster = with_consent(replace(context.cluster(), shown_losses=shown), context.options, yes=yes, lose_volumes=lose_volumes)
    request = _Request(f"Deploy {app.name}", partial(_switch, app, image, seal, consent=Consent.of(cluster)), changes=True)
    context.run([*api_phases(context.tools, checked=True), request], cluster)
    switched: Switched = request.result
    return switched


def _list_losses(app: Application, image: str, seal: Seal, client: Client, say: Say) -> list[AddonLoss]:
    change = ImageChange(app, client, say)
    revisions = Revisions(change.app, client, seal)
    deployed = (image, Build()) if image else read_deployed(change.switch.deployed)
    objects = with_present_secrets(app, revisions.read(revisions.complete[0], deployed), client)
    return revisions.list_losses(objects, is_new_build=True)


def _switch(app: Application, image: str, seal: Seal, client: Client, say: Say, *, consent: Consent) -> Switched:
    with change_image(app, client, say) as change:
        revisions = Revisions(change.app, client, seal)
        stored = with_present_secrets(app, revisions.read(revisions.complete[0]), client)

        def make_version(workloads: Sequence[Object], is_new: bool) -> Version:
            new = {identify(item): item for item in workloads}
            objects = [new.get(identify(item), item) for item in stored]
            return revisions.make_version(objects, name_version(app.name, objects), consent, say, stores=is_new)

        return change.deploy(image, make_version)


def _note_in_state(options: Options, loaded: Loaded, name: str, image: str, written: str) -> None:
    """Save the image for a rebuilt cluster. If the cluster is locked, the next `sloth up` saves it."""
    with suppress(SlothError), run_context(options, loaded, DEPLOY, quiet=True) as context:
        record = context.record.with_deploy(name, DeployedImage(image=image, written=written))
        context.save(replace(record, addons={**record.addons, name: name_image_version(image)}))

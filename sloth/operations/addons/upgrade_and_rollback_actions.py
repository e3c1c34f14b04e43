"""Implements `sloth addons outdated|upgrade|history|rollback`."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from sloth.addon_manager.definition import APP, Addon, Release, is_in_catalogue, load_addon
from sloth.cluster.data_loss_consent import build_addon_loss_phase, confirm_data_loss
from sloth.cluster.predict_volume_loss import Loss
from sloth.cluster.up_and_plan_requirements import COMPARE
from sloth.config.load import Loaded
from sloth.errors import ManyErrors, SlothError, UsageError, flat
from sloth.model.common_command_options import Options, Outcome
from sloth.model.spec import AddonSpec
from sloth.operations.addons.actions import APPLY_ADDONS, DEPLOY
from sloth.operations.addons.flow import apply_phases, history_phases, rollback_phases, rollback_target_phases
from sloth.operations.addons.load_cluster_spec_and_state import list_changes, load_spec_and_record, load_with_addons, with_consent
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.lock_retry import run_step_with_retry
from sloth.runtime.run_context import run_context
from sloth.runtime.skipped_nodes import with_unreachable_nodes
from sloth.runtime.state_sync.refuse_outdated_secrets import refuse_older_revision, with_secret_digests
from sloth.runtime.state_sync.refuse_outdated_spec import make_addon_scope, make_prefix_scope, refuse_outdated_spec


def list_outdated(options: Options) -> Outcome:
    """List installed addons with a newer version. Raises SlothError."""
    from sloth.operations.addons import print_command_output

    loaded, record = load_spec_and_record(options)
    rows = []
    for name, version in (record.addons if record else {}).items():
        newest = load_addon(name).newest(loaded.spec.kubernetes.version, version) if is_in_catalogue(name) else None
        if newest and newest.version != version:
            rows.append({"name": name, "installed": version, "newest": newest.version})
    data = {"cluster": loaded.spec.name, "addons": rows}
    return Outcome("AddonsOutdated", data=data, show=lambda chosen: print_command_output.print_outdated(data, chosen))


def upgrade_addon(options: Options, name: str, *, to: str, back: bool, yes: bool = False, lose_volumes: bool = False) -> Outcome:
    """Upgrade one addon. Raises SlothError."""
    loaded = load_with_addons(options, [name])
    if _find_addon_spec(loaded, name).external:
        raise UsageError(
            "addons/version-in-spec",
            f"the spec says which version of {name} is installed",
            hint=f"change it in spec.addons, then run `sloth addons apply {name}`",
        )
    each = load_addon(name)
    installed = _get_installed_version(options, name)
    release = _choose_target_release(each, to, installed, loaded)
    _refuse_other_version(_find_addon_spec(loaded, name), release.version)
    wanted = _with_addon_version(loaded, name, release.version)
    try:
        with run_context(options, wanted, APPLY_ADDONS) as context:
            cluster = with_consent(context.cluster(), options, yes=yes, lose_volumes=lose_volumes)
            refuse_outdated_spec(context, make_prefix_scope(f"spec.addons[{name}]"))
            asking = build_addon_loss_phase(context, [name], yes=yes, allowed=lose_volumes)
            cluster = context.run(apply_phases(context.tools, [name], asking), cluster)
            end_dry_run(options, *list_changes(cluster))
            context.save(with_secret_digests(context, context.record, make_addon_scope([name])))
    except (SlothError, ManyErrors) as error:
        first = flat([error])[0]
        # The new version is saved before the first change, at which the run may still meet a lock or a newer state.
        if first.code not in ("state/locked", "state/caught-up") and _get_installed_version(options, name) != installed:
            _handle_failed_upgrade(options, name, installed, first, back=back)
        raise
    seconds = round(context.elapsed, 1)
    data = {"cluster": loaded.spec.name, "addon": name, "from": installed, "to": release.version, "seconds": seconds}
    return with_unreachable_nodes(
        Outcome("AddonUpgraded", data=data, text=f"{loaded.spec.name}: {name} {release.version}"), cluster
    )


def _handle_failed_upgrade(options: Options, name: str, installed: str, error: SlothError, *, back: bool) -> None:
    """Roll back if `back` is set, or else suggest a rollback. This is not the default: the new version may have migrated data."""
    if back:
        run_step_with_retry(options, lambda: roll_back(options, name, yes=True))
        error.detail = f"{error.detail}\n{name} is back at {installed}".strip()
    else:
        error.hint = f"sloth addons rollback {name}"


def _get_installed_version(options: Options, name: str) -> str:
    _, record = load_spec_and_record(options)
    version = record.addons.get(name, "") if record else ""
    if not version:
        raise UsageError("addons/not-installed", f"{name} is not installed", hint=f"sloth addons apply {name}")
    return version


def _choose_target_release(each: Addon, to: str, installed: str, loaded: Loaded) -> Release:
    """The release to upgrade to. Raises UsageError."""
    kubernetes = loaded.spec.kubernetes.version
    release = each.exactly(to) if to else each.newest(kubernetes, installed)
    if release is None or release.refusal(kubernetes):
        known = ", ".join(usable.version for usable in each.usable_releases(kubernetes)) or "none"
        raise UsageError(
            "addons/unknown-version",
            f"{each.name} {to} is not in the catalogue, or does not support Kubernetes {kubernetes}",
            detail=f"versions for Kubernetes {kubernetes}: {known}",
            hint=f"sloth addons show {each.name}",
        )
    each.check_upgrade_path(release, installed)
    return release


def _has_other_version(addon_spec: AddonSpec, version: str) -> bool:
    return bool(addon_spec.version) and addon_spec.version.lstrip("v") != version.lstrip("v")


def _refuse_other_version(addon_spec: AddonSpec, version: str) -> None:
    name = addon_spec.name
    if _has_other_version(addon_spec, version):
        raise UsageError(
            "addons/version-in-spec",
            f"the spec asks for {name} {addon_spec.version}",
            hint=f"set `version: {version}` for {name} in spec.addons, then run `sloth addons apply {name}`",
        )


def _with_addon_version(loaded: Loaded, name: str, version: str) -> Loaded:
    """Return the spec with the addon set to `version`."""
    addon_spec = _find_addon_spec(loaded, name)
    others = [each for each in loaded.spec.addons if each.name != name]
    return replace(loaded, spec=replace(loaded.spec, addons=(*others, replace(addon_spec, version=version))))


def _find_addon_spec(loaded: Loaded, name: str) -> AddonSpec:
    """Return the addon's entry in the spec, or a default entry: the spec omits addons that are enabled by default."""
    return next((addon_spec for addon_spec in loaded.spec.addons if addon_spec.name == name), AddonSpec(name=name))


def show_history(options: Options, name: str) -> Outcome:
    """List an addon's revisions. Raises SlothError."""
    from sloth.operations.addons import print_command_output

    loaded = load_with_addons(options, [])
    _get_installed_version(options, name)
    rows: list[dict[str, Any]] = []
    with run_context(options, loaded, COMPARE, lock=False) as context:
        context.run(history_phases(context.tools, name, rows.extend), context.cluster())
    data = {"cluster": loaded.spec.name, "addon": name, "revisions": rows}
    return Outcome("AddonHistory", data=data, show=lambda chosen: print_command_output.print_history(data, chosen))


def roll_back(
    options: Options,
    name: str,
    *,
    yes: bool,
    lose_volumes: bool = False,
    to: int = 0,
    keeps_image: bool = False,
    secrets: bool = False,
) -> Outcome:
    """Roll an addon back to revision `to`, or to the previous revision. Raises SlothError.

    With `keeps_image`, an application keeps the image of that revision. An application whose image comes from `sloth app` always
    does so. With `secrets`, the application's secret variables return to the values of that revision.
    """
    loaded = load_with_addons(options, [name])
    addon_spec = _find_addon_spec(loaded, name)
    if addon_spec.use == APP and (keeps_image or _find_addon_spec(load_spec_and_record(options)[0], name).written_image):
        addon_spec = addon_spec.with_image(addon_spec.values["image"])
    found: dict[str, Any] = {}
    with run_context(options, loaded, replace(COMPARE, artifacts="none") if addon_spec.use else COMPARE, lock=False) as context:
        context.run(rollback_target_phases(context.tools, addon_spec, to, found.update, secrets=secrets), context.cluster())
        target, losses = found["target"], found["losses"]
        refuse_older_revision(context, name, target.when)
        question = f"Go back to {name} {target.version}, as it was on {target.when} (revision {target.number})?"
        question = "\n".join(filter(None, [*(loss.text for loss in losses if not loss.needs), target.note, question]))
        shown = confirm_data_loss(context, Loss(addons={name: losses}), question, yes=yes, allowed=lose_volumes)
    command = replace(DEPLOY, name="app-rollback") if addon_spec.use else APPLY_ADDONS
    with run_context(replace(options, shown_losses=shown), _with_addon_version(loaded, name, target.version), command) as context:
        cluster = with_consent(context.cluster(), options, yes=True, lose_volumes=lose_volumes)
        cluster = context.run(rollback_phases(context.tools, addon_spec, target, secrets=secrets), cluster)
    data = {"cluster": loaded.spec.name, "addon": name, "to": target.version, "revision": target.number}
    warnings = [target.note] if target.note else []
    if addon_spec.written_image:
        data["image"] = target.image
        warnings.append(f"`sloth up` keeps {target.image}, and applies the spec's other values again")
    elif addon_spec.external:
        warnings.append(f"`sloth up` undoes this unless you also put back the source and values of {name}")
    if _has_other_version(addon_spec, target.version):
        warnings.append(f"the spec asks for {name} {addon_spec.version}, which `sloth up` installs again")
    if addon_spec.use == APP and not secrets:
        warnings.append("secret variables keep their present values; `sloth app rollback --secrets` also restores those")
    text = "\n".join([f"{loaded.spec.name}: {name} is as it was on {target.when}", *warnings])
    again = f"sloth addons rollback {name} --to {target.number}"  # `up` would undo it
    return with_unreachable_nodes(Outcome("AddonRolledBack", data=data, text=text, warnings=tuple(warnings)), cluster, then=again)

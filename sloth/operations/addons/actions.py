"""Implements `sloth addons list|show|plan|add|apply|remove`."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from sloth import registry
from sloth.addon_manager.definition import (
    TEMPLATES,
    UNVERSIONED,
    Addon,
    catalogue,
    is_in_catalogue,
    load_addon_for_spec,
    read_template,
    with_template_defaults,
)
from sloth.addon_manager.patches import apply_addon_patches
from sloth.addon_manager.reference_docs import describe_file_origin
from sloth.addon_manager.removal import RemovalPreview
from sloth.addon_manager.select_and_order_addons import SelectedAddon, build_cluster_facts
from sloth.applications.add_required_addons_and_images import with_required_addons
from sloth.applications.build_network_policies import is_isolation_policy, with_callers
from sloth.applications.complete_network_policies import read_service_references
from sloth.applications.render import render_entry
from sloth.artifacts.mirror_layout import Variant
from sloth.cluster.data_loss_consent import build_addon_loss_phase, confirm_data_loss
from sloth.cluster.predict_volume_loss import Loss
from sloth.cluster.up_and_plan_requirements import COMPARE
from sloth.config.default_addons import with_defaults
from sloth.config.edit_spec_file import Edit
from sloth.config.load import Loaded, load_recorded_spec
from sloth.config.rules.managed_cluster_checks import why_not
from sloth.errors import SlothError, UsageError, is_lack_of_access
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.manifests.render_template_addon import read_env_file
from sloth.model.addon_plan import AddonLosses, AddonPlan, format_result_lines
from sloth.model.autoscaler_server_placement import AUTOSCALER, is_autoscaler_served_on_nodes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import Command, Gate, UnfinishedWork
from sloth.model.common_command_options import Options, Outcome
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.plan import Plan
from sloth.model.redaction import hide_secrets
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import MASK
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.operations.addons.flow import apply_phases, compare_phases, deploy_phases, removal_phases, removal_preview_phases
from sloth.operations.addons.load_cluster_spec_and_state import (
    list_changes,
    load_cluster_if_named,
    load_spec_and_record,
    load_with_addons,
    with_consent,
)
from sloth.operations.addons.spec_edit import (
    describe_edit,
    editing_spec,
    is_addon_enabled,
    plan_addition,
    plan_removal,
    write_spec_only,
)
from sloth.runtime.applied_spec import with_applied_addons
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.runtime.load_spec_and_state import load_for_display, load_selected_spec, state_of
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.skipped_nodes import with_unreachable_nodes
from sloth.runtime.state_sync.refuse_outdated_spec import make_addon_scope, refuse_outdated_spec, warn_about_outdated_spec

APPLY_ADDONS = Command("addons", Gate(UnfinishedWork.RESTORE), artifacts="fetched", applies_addons=True)
DEPLOY = Command("app-deploy", Gate(UnfinishedWork.RESTORE))  # nodes pull an application's image themselves
_REMOVE = Command("addons-remove", Gate(UnfinishedWork.RESTORE))


def list_addons(options: Options) -> Outcome:
    """List all addons with their state in the cluster. Raises SlothError."""
    from sloth.operations.addons.print_command_output import print_addon_list

    loaded, record = load_cluster_if_named(options)
    external = [load_addon_for_spec(addon_spec) for addon_spec in (loaded.spec.addons if loaded else ()) if addon_spec.external]
    templates = [read_template(name) for name in TEMPLATES if all(each.name != name for each in external)]
    rows = [_build_addon_row(each, loaded, record) for each in (*catalogue(), *templates, *external)]
    data = {"cluster": loaded.spec.name if loaded else "", "addons": rows}
    return Outcome("Addons", data=data, show=lambda chosen: print_addon_list(data, chosen))


def _build_addon_row(each: Addon, loaded: Loaded | None, record: Record | None) -> dict[str, Any]:
    installed = record.addons.get(each.name, "") if record else ""
    wanted = loaded is not None and any(addon_spec.name == each.name and addon_spec.enabled for addon_spec in loaded.spec.addons)
    distribution = loaded.spec.kubernetes.distribution if loaded else ""
    if loaded and each.is_included_in(loaded.spec):
        state = f"included in {distribution}"
    elif installed:
        state = f"installed {installed}" if wanted else f"installed {installed}, not in the spec"
    elif (
        loaded
        and (service := registry.managed(distribution))
        and is_in_catalogue(each.name)
        and why_not(AddonSpec(name=each.name), service)
    ):
        state = f"not for {distribution}"
    else:
        state = "in the spec, not installed" if wanted else "not installed"
    spec = loaded.spec if loaded else ClusterSpec(name="demo")
    release = each.release(spec.kubernetes.version) or each.releases[0]
    return {
        "name": each.name,
        "version": release.version,
        "tested": each.tested,
        "installed": installed,
        "state": state,
        "summary": each.summary,
    }


def show_addon(options: Options, name: str, *, manifests: bool) -> Outcome:
    """Describe one addon, or render its objects. Raises SlothError."""
    from sloth.operations.addons import print_command_output

    try:
        loaded, record = load_cluster_if_named(options)
    except SlothError as error:
        if options.cluster or not is_lack_of_access(error):
            raise
        loaded, record = load_for_display(options), None
    spec = loaded.spec if loaded else ClusterSpec(name="demo")
    addon_spec = next((addon_spec for addon_spec in spec.addons if addon_spec.name == name), AddonSpec(name=name))
    addon_spec = with_template_defaults(addon_spec)
    each = load_addon_for_spec(addon_spec)
    release = each.choose_release_for_spec(addon_spec, spec.kubernetes.version) or each.releases[0]
    needs = [need for need in each.needs(release) if need.kind == "image"]
    images = tuple(Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in needs)
    files = [describe_file_origin(need) for need in each.needs(release) if need.kind == "file"]
    if manifests:
        hidden = replace(addon_spec, values=hide_secrets(addon_spec.values), patches=tuple(hide_secrets(addon_spec.patches)))
        chosen = SelectedAddon(addon=each, release=release, spec=hidden, cluster=build_cluster_facts(spec), oidc=spec.access.oidc)
        chosen = chosen.at(Cluster(spec=spec, record=record or Record(cluster=spec.name), plan=Plan(leases=())))
        objects = [] if addon_spec.external else chosen.objects(Delivery(artifacts=images))
        if addon_spec.use:
            env_file = read_env_file(hidden, spec_folder(loaded) if loaded else None)
            objects = apply_addon_patches(render_entry(hidden, dict.fromkeys(hidden.secrets, MASK), env_file=env_file), hidden)
            calls = read_service_references(chosen.entries, ExternalAddons(spec_folder(loaded) if loaded else None, cluster=spec))
            objects = [with_callers(item, calls.list_callers(item)) if is_isolation_policy(item) else item for item in objects]
        lines = [f"# and the objects of {file}" for file in files]
        lines += (
            [f"# {name} is rendered for its cluster: sloth addons plan {name}"] if addon_spec.external and not objects else []
        )
        text = "\n".join([*lines, *([yaml_text(*objects).rstrip()] if objects else [])])
        return Outcome("AddonManifests", data={"name": name, "objects": objects, "files": files}, text=text)
    data = {
        **_build_addon_row(each, loaded, record),
        "provides": list(each.provides),
        "requires": list(each.requires),
        "versions": [f"{x.version} (Kubernetes {' to '.join(x.kubernetes)})" for x in each.releases if not addon_spec.external],
        "images": [image.ref for image in images],
        "files": files,
        "patches": _list_redacted_patches([addon_spec]),
        "values": [_describe_value(key, value) for key, value in each.values.get("properties", {}).items()],
    }
    return Outcome("Addon", data=data, show=lambda chosen: print_command_output.print_addon(data, chosen))


def _list_redacted_patches(addon_specs: Sequence[AddonSpec]) -> list[dict[str, Any]]:
    """The user's patches, without their secrets."""
    found = [{"addon": addon_spec.name, **hide_secrets(patch)} for addon_spec in addon_specs for patch in addon_spec.patches]
    return [{**each, "patch": MASK} if each["kind"] == "Secret" else each for each in found]


def _describe_value(name: str, schema: Mapping[str, Any]) -> dict[str, str]:
    default = "a secret" if schema.get("secret") else json.dumps(schema["default"])
    return {"name": name, "default": default, "description": schema["description"]}


def plan_addons(options: Options, names: Sequence[str]) -> Outcome:
    """Compare addons with the cluster. Raises SlothError."""
    from sloth.operations.addons import print_command_output

    plans: list[AddonPlan] = []
    loaded = load_with_addons(options, names)
    names = with_required_addons(names, loaded.spec)
    with run_context(options, loaded, COMPARE, lock=False) as context:
        context.run(compare_phases(context.tools, names, plans.append), context.cluster())
        warn_about_outdated_spec(context, make_addon_scope(names))
    addon_specs = [
        addon_spec for addon_spec in loaded.spec.addons if addon_spec.enabled and (not names or addon_spec.name in names)
    ]
    data: dict[str, Any] = {
        "cluster": loaded.spec.name,
        "changes": [row for plan in plans for row in _build_change_rows(plan)],
        "patches": _list_redacted_patches(addon_specs),
        "tested": {addon_spec.name: load_addon_for_spec(addon_spec).tested for addon_spec in addon_specs},
        "losses": [{"addon": plan.name, **loss.as_dict()} for plan in plans for loss in plan.losses],
    }
    data["not_compared"] = [each.name for each in plans if each.predicted]
    return Outcome("AddonsPlan", data=data, show=lambda chosen: print_command_output.print_plan(data, chosen))


def _build_change_rows(plan: AddonPlan) -> list[dict[str, Any]]:
    return [
        {"addon": plan.name, **each.as_dict(), "fields": [{"path": x, "before": a, "after": b} for x, a, b in each.fields]}
        for each in plan.objects
    ]


def add_addons(
    options: Options,
    names: Sequence[str],
    settings: Sequence[str],
    *,
    removals: Sequence[str] = (),
    yes: bool,
    lose_volumes: bool,
) -> Outcome:
    """Write addons into the spec, and install them if the cluster exists. Raises SlothError."""
    names = list(dict.fromkeys(names))
    edit = plan_addition(options, names, settings, removals)
    _, record = load_spec_and_record(options, edit.loaded)
    if record is None or not record.founded:
        ending = "next: sloth up" if edit.texts else f"the spec already has {', '.join(names)}\nnext: sloth up"
        return write_spec_only(options, edit, "AddonsApplied", {"addons": {}, "changes": [], "seconds": 0.0}, ending=ending)
    done = apply_addons(options, names, yes=yes, lose_volumes=lose_volumes, edit=edit)
    return replace(done, data={**done.data, "spec": list(edit.notes)})


def apply_addons(
    options: Options, names: Sequence[str], *, yes: bool = False, lose_volumes: bool = False, edit: Edit | None = None
) -> Outcome:
    """Install or update the named addons from the spec, including the changes in `edit`. Raises SlothError."""
    loaded = load_with_addons(options, names, edit.loaded if edit else None)
    return apply_spec_addons(options, loaded, names, yes=yes, lose_volumes=lose_volumes, edit=edit)


def apply_spec_addons(
    options: Options,
    loaded: Loaded,
    names: Sequence[str],
    *,
    yes: bool,
    lose_volumes: bool,
    edit: Edit | None = None,
    is_deploy: bool = False,
) -> Outcome:
    """Apply the addons `names` of a loaded spec. A deploy needs only the API, unless the addons that serve its site change."""
    needed = with_required_addons(names, loaded.spec)
    only_api = is_deploy and are_addons_applied(options, loaded, set(needed) - set(names))
    names = names if only_api else needed
    with run_context(options, loaded, DEPLOY if only_api else APPLY_ADDONS) as context, editing_spec(context, edit) as write_spec:
        refuse_outdated_spec(context, make_addon_scope(names))
        cluster = with_consent(context.cluster(), options, yes=yes, lose_volumes=lose_volumes)
        asking = build_addon_loss_phase(context, names, yes=yes, allowed=lose_volumes)

        def agree(losses: AddonLosses) -> frozenset[str] | None:
            shown = asking.agree(losses) if asking.agree else None
            write_spec()
            return shown

        listing = replace(asking, agree=agree, with_removals=False)
        cluster = context.run((deploy_phases if only_api else apply_phases)(context.tools, names, listing), cluster)
        end_dry_run(options, *list_changes(cluster))
        context.save_applied(with_applied_addons(context.record, loaded, names), make_addon_scope(names))
    installed = {name: version for name, version in cluster.record.addons.items() if not names or name in names}
    results = [each.as_result() for each in cluster.addon_plans.values() if each.changes]
    data = {"cluster": cluster.spec.name, "addons": installed, "changes": results, "seconds": round(context.elapsed, 1)}
    text = ", ".join(_format_name_and_version(name, version) for name, version in installed.items()) or "the spec has no addons"
    lines = [*(line for each in results for line in format_result_lines(each)), f"{cluster.spec.name}: {text}"]
    return with_unreachable_nodes(Outcome("AddonsApplied", data=data, text="\n".join(lines)), cluster)


def are_addons_applied(options: Options, loaded: Loaded, names: Collection[str]) -> bool:
    """Return whether the cluster has these addons as the spec wants them."""
    record = state_of(options, loaded.spec.name).load()
    if record is None or not record.document:
        return False
    wanted, applied = (
        {entry.name: entry for entry in with_defaults(spec, record).addons if entry.name in names and entry.enabled}
        for spec in (loaded.spec, load_recorded_spec(record.document, spec_folder(loaded)).spec)
    )
    return wanted == applied and all(
        name in record.addons or load_addon_for_spec(wanted[name]).is_included_in(loaded.spec) for name in wanted
    )


def _format_name_and_version(name: str, version: str) -> str:
    return name if version == UNVERSIONED else f"{name} {version}"


def remove_addon(
    options: Options, name: str, *, kinds: Sequence[str] = (), hooks: bool = True, yes: bool, lose_volumes: bool = False
) -> Outcome:
    """Take an addon out of the spec, and delete it from the cluster. Raises SlothError."""
    loaded = load_selected_spec(options)
    _, record = load_spec_and_record(options, loaded)
    edit = plan_removal(options, loaded, record, name)
    if edit and (record is None or not record.founded):
        return write_spec_only(options, edit, "AddonRemoved", {"addon": name}, ending=f"{name} was not installed")
    loaded = edit.loaded if edit else loaded
    with run_context(options, loaded, _REMOVE) as context, editing_spec(context, edit) as write_spec:
        if is_addon_enabled(context.loaded.spec, name):
            raise UsageError(
                "addons/in-spec",
                f"the spec asks for {name}, so `sloth up` would install it again",
                hint=f"write `{{name: {name}, enabled: false}}` in spec.addons, then run the same command again",
            )
        if name not in context.record.addons and not kinds:
            return _remove_entry(context, name, edit or Edit(texts={}, before={}, loaded=loaded, notes=()))
        found: list[RemovalPreview] = []
        context.run(
            removal_preview_phases(context.tools, name, kinds, found.append, hooks=hooks), context.cluster(as_recorded=True)
        )
        more = f", and all {', '.join(kinds)} of all users" if kinds else ""
        edits = describe_edit(edit) if edit and options.dry_run is None else []  # a dry run hears it from `write_spec`
        question = "\n".join(
            [*found[0].hooks, *found[0].notes, *edits, f"Delete {name} and its objects from {loaded.spec.name}{more}?"]
        )
        if options.dry_run is not None:
            options.dry_run.add("\n  ".join(["These objects are deleted:", *(each.title for each in found[0].objects)]))
        confirm_data_loss(context, Loss(addons={name: found[0].losses}), question, yes=yes, allowed=lose_volumes)
        cluster = with_consent(context.cluster(as_recorded=True), options, yes=True, lose_volumes=lose_volumes)
        keeps_servers = name == AUTOSCALER and _has_autoscaler_on_nodes(context.record)
        write_spec()
        context.run(removal_phases(context.tools, name, kinds, hooks=hooks), cluster)
        if options.dry_run is None:  # or a command that works from the applied spec would install it again
            context.save_applied(with_applied_addons(context.record, loaded, [name]), make_addon_scope([name]))
    data = {"cluster": loaded.spec.name, "addon": name, "spec": list(edit.notes) if edit else []}
    left = "\nthe control plane still has the autoscaler's server and the clouds' keys\nnext: sloth up" if keeps_servers else ""
    return Outcome("AddonRemoved", data=data, text=f"{loaded.spec.name}: {name} removed{left}")


def _remove_entry(context: RunContext, name: str, edit: Edit) -> Outcome:
    """Take an addon that is not installed out of the spec file and the applied spec. Raises SlothError."""
    record = context.record
    is_applied = bool(record.document) and is_addon_enabled(with_defaults(load_recorded_spec(record.document).spec, record), name)
    if not (edit.texts or is_applied):
        have = ", ".join(record.addons) or "none"
        raise UsageError(
            "addons/not-installed", f"{name} is not installed", detail=f"installed: {have}", hint="sloth addons list"
        )
    outcome = write_spec_only(context.options, edit, "AddonRemoved", {"addon": name}, ending=f"{name} was not installed")
    if is_applied:
        context.save_applied(with_applied_addons(record, edit.loaded, [name]), make_addon_scope([name]))
    return outcome


def _has_autoscaler_on_nodes(record: Record) -> bool:
    return bool(record.document) and is_autoscaler_served_on_nodes(load_recorded_spec(record.document).spec)

"""Plans spec edits and node operations, by a dry run or by running their command until it asks for confirmation."""

from __future__ import annotations

import asyncio
import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from msgspec.structs import replace as replace_fields

from sloth.addon_manager.apply_set import ONLY_IMAGE
from sloth.cluster.plan_file import mask_secrets, spec_digests
from sloth.config.edit_spec_file import Edit
from sloth.config.load import Loaded, load
from sloth.config.set_spec_values_by_path import edit_values
from sloth.engine.build_and_serialize_plan import parse_plan
from sloth.errors import ConfigError, SlothError
from sloth.files.atomic_write import replace_file
from sloth.files.env_file import read_secret_file
from sloth.fleet.changes.draft import Outcome
from sloth.fleet.plans.allowed_operations import LOSS_CODES, Request, read_request
from sloth.fleet.plans.app_restore import check_restore, describe_restore
from sloth.fleet.plans.app_settings import describe_settings, list_new_values
from sloth.fleet.plans.describe_price_change import describe_price_change
from sloth.fleet.plans.operation_spec_edits import (
    compute_pool_count,
    find_app_namespace,
    list_machine_keys,
    open_spec_source,
    plan_spec_edit,
    require_known_nodes,
)
from sloth.fleet.plans.plan_node_maintenance import describe_maintenance
from sloth.fleet.plans.planned_change import Command, Part, refuse_change
from sloth.fleet.plans.previewed_data_losses import list_shown_losses
from sloth.fleet.plans.run_sloth_subprocess import run_sloth_command
from sloth.fleet.plans.secret_guessing_guard import check_planned_values, refuse_text_beside_secrets
from sloth.fleet.plans.spec_permissions import check_edit_permissions, is_resize
from sloth.fleet.plans.widen_fix_to_application import require_operation_permission, require_workload_permission
from sloth.fleet.request_scope import Scope
from sloth.fleet.spec_source import Change, Need, Source, list_unapplied_edits, render_overlay, write_spec_edit
from sloth.fleet.unified_plan_view import CHANGES, LOST, OUTAGE, RISKS, build_plan_view
from sloth.kube import AsyncClient
from sloth.model.change import EditSpec, RunOperation
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS, allows_data_loss
from sloth.model.spec import AddonSpec
from sloth.model.user_interaction import digest_losses, digest_question
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.runtime.rerun_after_state_update import restart_after_catch_up

_BOOKKEEPING = re.compile(r": (change ConfigMap \S+-deployed|run Job \S+-(pull|migration))$")


async def build_pool_count_edit(scope: Scope, operation: RunOperation) -> EditSpec:
    """Return the spec edit for `nodes-add`, `nodes-reduce` or `nodes-resize`. Raises SlothError."""
    request = read_request(operation)
    loaded = (await _open_spec_source(scope, request.operation.spec)).spec
    pool, count = compute_pool_count(loaded, request)
    return EditSpec(values={f"pools.{pool}.count": count})


async def dry_run_operation(scope: Scope, change: EditSpec | RunOperation, scratch: Path) -> Part:
    """Dry-run a spec edit or operation. `scratch` is a private directory kept until the part is applied. Raises SlothError."""
    if isinstance(change, EditSpec):
        # `up` applies all edits of the file, which takes more than the right to add nodes.
        source = await _open_spec_source(scope, "needed" if scope.actor.is_owner or not is_resize(change) else "applied")
        if not scope.actor.is_owner:
            await asyncio.to_thread(check_planned_values, source.spec, change)
        edit = await asyncio.to_thread(edit_values, source.spec, change.values)
        check_edit_permissions(source.spec.raw, edit.loaded.raw, by_owner=False)
        return await _dry_run_up(scope, source, scratch, edit, _build_overlay(edit.loaded, change.values))
    return await _dry_run_request(scope, read_request(change), scratch)


async def _dry_run_request(scope: Scope, request: Request, scratch: Path) -> Part:
    source = await _open_spec_source(scope, request.operation.spec)
    require_known_nodes(source, request)
    if not request.operation.on_application:
        await require_operation_permission(scope, request)
    spec_change = await asyncio.to_thread(plan_spec_edit, source, request)
    if request.verb == "up":
        return await _dry_run_up(scope, source, scratch, None, {})
    if request.verb == "upgrade" or request.operation.on_application:
        try_it = _dry_run_application if request.operation.on_application else _dry_run_upgrade
        return await try_it(scope, source, request)
    if request.operation.plan_command:
        return await _dry_run_addon(scope, source, scratch, request, spec_change)
    if request.operation.asks:
        return await _run_until_confirmation(scope, source, request)
    command = _build_command(source, request.build_command())
    if request.values.nodes:
        return replace(await describe_maintenance(scope.client, request.verb, request.values), command=command)
    return Part(lines=[f"{request.title}, as `sloth {request.operation.command}` does"], marks=[request.verb], command=command)


async def find_resume_command(scope: Scope, command: Command) -> Command | None:
    """Return the command that resumes an interrupted command.

    Returns None if the interrupted command changed nothing, or if the spec differs from the approved spec.
    """
    source = await _open_spec_source(scope, "needed" if command.spec_after else "optional")
    if command.spec_after and (source.basis == command.basis or _digest_spec(source.loaded) != command.spec_after):
        return None
    if old := [name for name, keys in command.machines.items() if list_machine_keys(source, name) == list(keys)]:
        return replace_fields(command, words=["nodes", "replace", *command.again[1:], "--", *old])
    return replace_fields(command, words=command.again) if command.again else None


async def _open_spec_source(scope: Scope, need: Need) -> Source:
    return await asyncio.to_thread(open_spec_source, scope.options, scope.cluster.name_in_source, need)


def _digest_spec(loaded: Loaded | None) -> str:
    return hashlib.sha256(json.dumps(spec_digests(loaded.raw), sort_keys=True).encode()).hexdigest() if loaded else ""


def _build_command(source: Source, words: Sequence[str], **fields: Any) -> Command:
    spec_paths = {"files": list(source.place.files), "folder": source.place.folder} if source.place else {}
    return Command(words=words, basis=source.basis, **{"again": words, **spec_paths, **fields})


def _build_overlay(after: Loaded, values: Mapping[str, Any]) -> dict[str, Any]:
    return {key: after.raw["spec"][key] for key in {path.partition(".")[0] for path in values} if key in after.raw["spec"]}


async def _run_plan_command(
    scope: Scope, source: Source, words: Sequence[str], overlay: Mapping[str, Any], file: Path
) -> dict[str, Any]:
    command = _build_command(source, words)
    if overlay:
        await asyncio.to_thread(replace_file, file, render_overlay(source.record.cluster, overlay))
        command = replace_fields(command, files=[*command.files, str(file)])
    return await run_sloth_command(scope.options, command)


async def _dry_run_up(scope: Scope, source: Source, scratch: Path, edit: Edit | None, overlay: Mapping[str, Any]) -> Part:
    if edit and not edit.notes:
        return Part(lines=[], marks=[])
    loaded, saved, file = source.spec, str(scratch / "plan.json"), scratch / "overlay.yaml"
    request = read_request(RunOperation(verb="up"))
    envelope = await _run_plan_command(scope, source, request.build_plan_command(saved), overlay, file)
    after = edit.loaded if edit else loaded
    if overlay and _digest_spec(await asyncio.to_thread(load, [*loaded.files, file], kept=loaded)) != _digest_spec(after):
        summary, hint = "this edit removes fields, and cannot be checked in a dry run", "edit the spec by hand, then `sloth plan`"
        raise ConfigError("config/not-editable", summary, where=loaded.files[0], hint=hint)
    plan = parse_plan(envelope["data"])
    words = request.build_command(saved, lose_volumes=plan.loses_data)
    command = _build_command(source, words, again=_build_resume_arguments(words), spec_after=_digest_spec(after))
    earlier = [
        f"{path} was edited in the spec's file, and is applied too" for path in list_unapplied_edits(loaded, source.record)
    ]
    price = describe_price_change(plan)
    return replace(_describe_dry_run(scope, envelope, command, edit, earlier), price=price)


def _build_resume_arguments(words: Sequence[str]) -> list[str]:
    return ["up", "--yes", ALLOW_DATA_LOSS] if allows_data_loss(words) else ["up", "--yes"]


async def _dry_run_addon(scope: Scope, source: Source, scratch: Path, request: Request, change: Change) -> Part:
    envelope = await _run_plan_command(scope, source, request.build_plan_command(), change.overlay, scratch / "overlay.yaml")
    view = build_plan_view(envelope)
    words = request.build_command(lose_volumes=bool(view and view.loses_volumes))
    after = _digest_spec(change.edited or source.loaded)
    command = _build_command(source, words, spec_after=after)
    return _describe_dry_run(scope, envelope, command, None, change.notes)


async def _dry_run_application(scope: Scope, source: Source, request: Request) -> Part:
    namespace = find_app_namespace(source, request.values.name)
    if not namespace:
        raise refuse_change(f"application {request.values.name} not found in the spec")
    await require_workload_permission(scope, namespace)
    entry = next(each for each in source.spec.spec.addons if each.name == request.values.name)
    if request.verb == "app-configure":
        return await _dry_run_app_settings(scope, source, entry, request)
    if request.verb == "app-restore":
        risks = check_restore(source.spec.spec, entry, request)
        envelope = await run_sloth_command(scope.options, _build_command(source, request.build_plan_command()))
        return describe_restore(request, envelope["data"], _build_command(source, request.build_command(), again=[]), risks)
    try:
        if not request.operation.asks:
            return await _run_app_dry_run(scope, source, request)
        part = await _run_until_confirmation(scope, source, request)
    except SlothError as error:  # the user has named a workload, and not this command
        error.detail = f"{error.detail}\nin the dry run of `{request.command_line}`".strip()
        raise
    *losses, question = part.lines
    lines = [question, "Its site, workers and jobs go back together. Its data stays as it is: no migration is undone."]
    return replace(part, lines=lines, risks=[*losses, *part.risks])


async def _dry_run_app_settings(scope: Scope, source: Source, entry: AddonSpec, request: Request) -> Part:
    if not scope.actor.is_owner and any(variable and value is not None for _, variable, _, value in list_new_values(request)):
        await asyncio.to_thread(refuse_text_beside_secrets, source.spec)
    settings = describe_settings(entry, request, await _list_secret_names(scope, source, entry))
    part = await _run_app_dry_run(scope, source, request)
    lines = [*settings, *part.lines] if part.lines else []
    return replace(part, lines=lines, marks=lines)


async def _list_secret_names(scope: Scope, source: Source, entry: AddonSpec) -> set[str]:
    """List the secret variables of an application. Its `envFile` may be newer than its Secret, or on another computer."""
    names = set(entry.secrets)
    if entry.env_file:
        (secret,) = await scope.client.look_up([(await scope.client.resource("secrets"), entry.namespace, f"{entry.name}-env")])
        names.update((secret or {}).get("data") or ())
        names.update(await asyncio.to_thread(_read_variable_names, source.spec, entry.env_file))
    return names


def _read_variable_names(loaded: Loaded, env_file: str) -> list[str]:
    try:
        return list(read_secret_file((spec_folder(loaded) or Path()) / Path(env_file).expanduser(), strict=True))
    except (SlothError, OSError):  # the dry run reports a file that it cannot do without
        return []


async def _run_app_dry_run(scope: Scope, source: Source, request: Request) -> Part:
    envelope = await run_sloth_command(scope.options, _build_command(source, request.build_plan_command()))
    view = build_plan_view(envelope)
    if not (view and view.sections):
        return Part(lines=[], marks=[])
    edits = [
        path
        for path in list_unapplied_edits(source.spec, source.record)
        if path.startswith(f"spec.addons[{request.values.name}]")
    ]
    if any(row.what.startswith(ONLY_IMAGE) for row in view.sections.get(RISKS, ())):
        edits = []
    lines = [f"{path} was edited in the spec's file, and is applied too" for path in edits]
    changes = [row.what for row in view.sections.get(CHANGES, ())]
    if request.verb == "app-deploy":  # the lines about the version and the migration stand for these objects
        changes = [line for line in changes if not _BOOKKEEPING.search(line)]
    lines += changes or [request.title]
    risks = [row.what for title in (LOST, RISKS) for row in view.sections.get(title, ())]
    if (name := request.values.name) in source.record.rolled_back_addons:  # a rollback does not edit the spec
        risks.append(f"{name} was rolled back: any variables and other settings that the rollback has undone come back")
    if request.verb in ("app-scale", "app-configure") and source.is_managed_by_git:
        risks.append("Git rules this spec: commit the edit, or `sloth reconcile` undoes it")
    words = request.build_command(lose_volumes=view.loses_volumes)
    # Without `again`, an interrupted one is rehearsed again, and so applies no later edit of the spec unseen.
    command = _build_command(source, words, again=[], shown_losses=list_shown_losses(envelope))
    return Part(lines=lines, risks=risks, marks=lines, command=command, loses_data=view.loses_volumes)


async def _dry_run_upgrade(scope: Scope, source: Source, request: Request) -> Part:
    envelope = await run_sloth_command(scope.options, _build_command(source, request.build_plan_command()))
    view = build_plan_view(envelope)
    if view is None or not view.sections:
        return Part(lines=[], marks=[])
    if not view.can_apply:
        blockers = [row.what for rows in view.sections.values() for row in rows if row.action == "blocks"]
        raise refuse_change(f"cannot upgrade {view.summary}", "\n".join(blockers))
    exact = request.with_values(to=envelope["data"]["to"])
    return _describe_dry_run(scope, envelope, _build_command(source, exact.build_command()), None, [view.summary])


async def _write_edit(scope: Scope, edit: Edit | None, client: AsyncClient, done: Sequence[Outcome]) -> None:
    if edit:
        await asyncio.to_thread(write_spec_edit, scope.options, scope.cluster.name_in_source, edit, "approve")


async def dry_run_reconcile(scope: Scope) -> Part:
    """Plan what `sloth reconcile` holds back, bound to the branch's newest commit and outcome. Raises SlothError, ManyErrors."""
    return await asyncio.to_thread(_describe_held_reconcile, scope)


def _describe_held_reconcile(scope: Scope) -> Part:
    from sloth.operations.reconcile.preview import find_pending_approval  # the phases are slow to import

    waiting = restart_after_catch_up(lambda: find_pending_approval(scope.options))
    if waiting is None:
        return Part(lines=[], marks=[])
    command = Command(words=["reconcile", f"--approved={waiting.digest}"])
    # For a member, only this thread masks the short secrets that the rehearsal has read.
    lines, risks = mask_secrets(waiting.lines), mask_secrets(waiting.risks)
    return Part(lines=lines, risks=risks, marks=[waiting.digest], command=command, loses_data=waiting.loses_data)


def _describe_dry_run(
    scope: Scope, envelope: dict[str, Any], command: Command, edit: Edit | None, earlier: Sequence[str] = ()
) -> Part:
    view = build_plan_view(envelope)
    command = replace_fields(command, shown_losses=list_shown_losses(envelope))
    lines, risks = [*(edit.notes if edit else ()), *earlier], []
    lines += [f"{row['node']} does not respond, and is left as it is" for row in envelope["data"].get("silent", ())]
    sections = dict(view.sections) if view else {}
    outage = [row.what for row in sections.pop(OUTAGE, ())]
    for title, rows in sections.items():
        for row in rows:
            text = "".join((row.what, f" ({row.on})" if row.on else "", f": {row.detail}" if row.detail else ""))
            lines.append(f"{title}: {text.removeprefix(f'{title}: ')}" if row.action else f"  {text}")
            risks += [text] if row.action in ("delete", "replace", "recreate") and title != "Mesh" else []
    marks = [*lines, command.spec_after]
    return Part(
        lines=lines,
        risks=[*risks, *outage],
        marks=marks,
        carry_out=partial(_write_edit, scope, edit),
        command=command,
        loses_data=allows_data_loss(command.words),
    )


async def _run_until_confirmation(scope: Scope, source: Source, request: Request, *, lose_volumes: bool = False) -> Part:
    """Run a command until it asks for confirmation. Up to that point it checks quorum and volumes, and changes nothing."""
    words = request.build_command(lose_volumes=lose_volumes)
    try:
        await run_sloth_command(scope.options, _build_command(source, words))
    except SlothError as error:
        if error.code in LOSS_CODES and not lose_volumes:
            part = await _run_until_confirmation(scope, source, request, lose_volumes=True)
            return replace(part, risks=[*part.risks, f"data is lost: {'; '.join(error.detail.splitlines())}"])
        if error.code != "usage/no-terminal":
            raise
        question = error.detail
    else:
        return Part(lines=[], marks=[])  # `recover` has found nothing
    lines = [line.strip() for line in question.removesuffix(" Continue?").splitlines() if line.strip()]
    command = _build_command(source, words, confirmed=[digest_question(question)], shown_losses=digest_losses([question]))
    if request.operation.continued_by_up:
        command = await asyncio.to_thread(_add_resume_command, source, request, command)
    elif request.verb != "certs-rotate":  # what is left after an interruption is another question
        command = replace_fields(command, again=[])
    return Part(
        lines=lines,
        risks=[f"the machine of {name} is deleted with its disk" for name in (*request.values.nodes, *request.values.replace)],
        marks=[question, command.spec_after],
        command=command,
        loses_data=lose_volumes,
    )


def _add_resume_command(source: Source, request: Request, command: Command) -> Command:
    """Add the `up` command that resumes an interrupted removal or replacement of nodes."""
    from sloth.operations.nodes.action_add_remove import build_removal_request  # the phases are slow to import

    nodes = request.values.nodes
    after = source.spec
    if request.verb == "nodes-remove" and (edit := build_removal_request(after, source.record, nodes).edit):
        after = edit.loaded
    machines = {name: list_machine_keys(source, name) for name in nodes if request.verb == "nodes-replace"}
    return replace_fields(
        command, again=_build_resume_arguments(command.words), machines=machines, spec_after=_digest_spec(after)
    )

"""Plans the removal of a colleague, asks once, and runs the steps. The state records the remaining steps."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from sloth.add_options_to_hints import build_resume_command
from sloth.backup.state_entries import get_keyring, has_backups
from sloth.backup.track_offboarding_progress import (
    BACKUP_STEP,
    MERGE_STEP,
    Offboarding,
    find_offboarding,
    locate_progress_file,
    read_offboarding,
    with_offboarding,
)
from sloth.certificates.renew_pod_tokens_on_node import require_token_key_rotation
from sloth.cli.kubeconfig import export_admin_kubeconfig
from sloth.cli.offboard.remove_ssh_keys import (
    FIELD,
    RequireKeysGone,
    describe_key,
    list_keys,
    refuse_own_key,
    remove_from_spec,
    select_keys,
)
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.errors import ManyErrors, SlothError, UsageError
from sloth.files.atomic_write import explain_write_errors
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.managed.unsupported_commands import NO_CERTIFICATES
from sloth.model.command_preconditions import Command, Gate, UnfinishedWork
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import make_printable
from sloth.operations.backup.action_create import create_backup
from sloth.operations.certificates.actions import ROTATION_TEXTS, announce_restarts, rotate_keys
from sloth.operations.certificates.report_key_rotation_lockouts import describe_locked_out, list_locked_out
from sloth.phases.discovery import connect_phases
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.kubeconfig_remove import list_merged_files
from sloth.runtime.load_spec_and_state import data_root, load
from sloth.runtime.lock_retry import run_step_with_retry
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.state_sync.refuse_outdated_spec import list_unapplied_paths

_OFFBOARD = Command("offboard", Gate(UnfinishedWork.NODES_MISSING), on_managed=NO_CERTIFICATES, artifacts="cached")
_UP, _ROTATE = "up", "certs rotate --"
_EFFECTS = {
    _UP: "The keys are deleted from the spec and from all nodes.",
    MERGE_STEP: "Your kubeconfig gets the new certificate, and its context becomes the current context.",
    BACKUP_STEP: "The restore of an older backup would have to repeat the rotations.",
    **{_ROTATE + name: words.asked for name, words in ROTATION_TEXTS.items()},
}
_KEY_PATH = re.compile(rf"spec(\.pools\[[^]]+\])?\.host(\.{FIELD}(\[#\w+\])?)?")
_SHARED_STATE = "First revoke the colleague's access to the shared state, which will contain the new keys."
_STILL_VALID = (
    "tokens of clouds, DNS providers, registries and your Git server",
    "passwords and tokens in Secrets, including those of applications and databases",
    "keys of the buckets for backups and state, and the state's passphrase (sloth certs rotate --passphrase)",
    "the colleague's entries in spec.access and spec.mesh.clients, and the nodes' mesh keys (sloth certs rotate --mesh-keys)",
    "the autoscaler's certificates, if the cluster has that addon (raise its value `generation`)",
    "the colleague's accounts at your identity provider and in the web UI",
)


def offboard(options: Options, *, name: str | None, yes: bool) -> Outcome:
    """End the access of the colleague whose key has this name. Raises SlothError, ManyErrors."""
    loaded = load(options)
    cluster = loaded.spec.name
    with run_context(options, loaded, _OFFBOARD, rehearse=True, quiet=True) as context:  # a rehearsal fetches the newest state
        progress = _plan_offboarding(context, read_offboarding(data_root(options), context.record), name)
        steps = _add_merge_step(context, progress.steps)
        leaving = [each for each in progress.keys.items() if _UP in steps or each[0] in list_keys(loaded.raw)]
        lines = [f"remove the SSH key {describe_key(*each)}" for each in leaving]
        lines += [f"sloth {step}\n  {_EFFECTS[step]}" for step in steps]
        lines += ["Logins with certificates and the credentials from `sloth app grant` stop working for everybody."]
        lines += [_SHARED_STATE] if _has_shared_state(context) else []
    outage = announce_restarts(options, asks=True)[0] if f"{_ROTATE}ca" in progress.steps else ""
    shut_out = describe_locked_out(list_locked_out(options, loaded.spec, "ssh-key"))
    plan = make_printable("".join([*(f"{line}\n" for line in lines), shut_out, outage]), lines=True)
    if yes:
        options.user.notify(plan.rstrip())
    else:
        confirm(options.user, f"{plan}Continue?")
    end_dry_run(options)
    if unfinished := _run_steps(options, progress, steps):
        return unfinished
    return _build_summary(cluster, replace(progress, steps=steps), list_keys(load(options).raw))


def _has_shared_state(context: RunContext) -> bool:
    return bool(context.loaded.spec.state or context.options.state)


def _plan_offboarding(context: RunContext, earlier: Offboarding | None, name: str | None) -> Offboarding:
    """Return the keys to remove and the steps that remain. Raises UsageError."""
    record, spec = context.record, context.loaded.spec
    if not record.founded:
        raise UsageError("usage/unknown-cluster", f"{spec.name} has not been created", hint="sloth list")
    require_token_key_rotation(context.tools.distribution)
    applied, written = list_keys(record.document), list_keys(context.loaded.raw)
    is_resumed = earlier is not None and earlier.name == (name or "")
    keys = select_keys(applied | written, name or "")
    # Another computer's checkout may still list a key that the nodes no longer have.
    if earlier and is_resumed and _UP not in earlier.steps and keys.keys() <= earlier.keys.keys() - applied.keys():
        return earlier
    if name is not None and not keys and not (earlier and is_resumed and earlier.keys):
        detail = "\n".join(describe_key(*each) for each in written.items())
        raise UsageError(
            "offboard/unknown-key", f"no key in {FIELD} is named `{name}`", detail=detail, hint="sloth offboard --help"
        )
    keys |= earlier.keys if earlier else {}  # a second removal repeats all steps, and so finishes the first removal too
    # Nobody confirms the questions of the first step, so that step must apply nothing but the removal.
    others = [path for path in list_unapplied_paths(context.loaded, record) if not _KEY_PATH.fullmatch(path)]
    others += [describe_key(key, (applied | written)[key]) for key in (applied.keys() ^ written.keys()) - keys.keys()]
    if others or (record.goal and not (earlier and _UP in earlier.steps)):
        summary = "the spec has other changes that are not applied: nothing was changed"
        raise UsageError("offboard/other-changes", summary, detail="\n".join(others), hint="sloth plan")
    refuse_own_key(context, keys)
    wanted = {
        _UP: bool(keys),
        f"{_ROTATE}ssh-key": True,
        f"{_ROTATE}backup-key": bool(get_keyring(record)),  # before the other keys, which later backups contain
        f"{_ROTATE}ca": True,  # before the keys that the old kubeconfig could read
        f"{_ROTATE}service-account-key": True,
        f"{_ROTATE}join-tokens": True,
        f"{_ROTATE}encryption-key": spec.kubernetes.encryption,
        BACKUP_STEP: has_backups(record),
    }
    return Offboarding(name=name or "", keys=keys, steps=[step for step, is_wanted in wanted.items() if is_wanted])


def _add_merge_step(context: RunContext, steps: Sequence[str]) -> list[str]:
    """Renew this computer's kubeconfig as soon as the CAs are new. The step is not stored, because it concerns one computer."""
    if not list_merged_files(cluster_dir(data_root(context.options), context.record.cluster)):
        return list(steps)
    at = steps.index(f"{_ROTATE}ca") + 1 if f"{_ROTATE}ca" in steps else 0
    return [*steps[:at], MERGE_STEP, *steps[at:]]


def _run_steps(options: Options, progress: Offboarding, steps: Sequence[str]) -> Outcome | None:
    """Run the remaining steps. Return the outcome of a step that has skipped a node. Raises SlothError, ManyErrors."""
    actions: dict[str, Callable[[], Outcome]] = {
        _UP: partial(_remove_keys, options, progress.keys),
        MERGE_STEP: partial(export_admin_kubeconfig, options, merge=True),
        BACKUP_STEP: partial(create_backup, options),
        **{_ROTATE + name: partial(rotate_keys, options, [name], yes=True) for name in ROTATION_TEXTS},
    }
    run_step_with_retry(options, partial(_save_progress, options, progress))
    advice = f"the removal is not finished: correct the problem, then run `{build_resume_command(options) or progress.command}`"
    try:
        if _UP not in steps:
            remove_from_spec(load(options), progress.keys)
        for at, step in enumerate(steps):
            options.user.notify(f"step {at + 1} of {len(steps)}: sloth {step}")
            outcome = run_step_with_retry(options, actions[step])
            if outcome.exit:
                options.user.warn(advice)
                return outcome
            if step in progress.steps:
                rest = replace(progress, steps=progress.steps[1:])
                run_step_with_retry(options, partial(_save_progress, options, rest, replaces=progress))
                progress = rest
    except (SlothError, ManyErrors):
        options.user.warn(advice)
        raise
    return None


def _save_progress(options: Options, progress: Offboarding, *, replaces: Offboarding | None = None) -> None:
    """Save the remaining steps in the state and its replicas. Raises SlothError."""
    with run_context(options, load(options), _OFFBOARD, quiet=True) as context:
        stored = find_offboarding(context.record)
        if replaces in (None, stored):  # otherwise a later removal has taken over, and its steps must stay
            context.save(with_offboarding(context.record, progress))
    if stored is None:
        path = locate_progress_file(data_root(options), context.record.cluster)
        with explain_write_errors(path):
            path.unlink(missing_ok=True)


def _remove_keys(options: Options, keys: Mapping[str, str]) -> Outcome:
    remove_from_spec(load(options), keys)
    outcome = bring_up(options, yes=True)
    if not outcome.exit:
        with run_context(options, load(options), _OFFBOARD, lock=False) as context:
            context.run([*connect_phases(context.tools), RequireKeysGone(keys)], context.cluster(as_recorded=True))
    return outcome


def _build_summary(cluster: str, progress: Offboarding, kept: dict[str, str]) -> Outcome:
    # A colleague's second key may have another comment, or none.
    valid = [*_STILL_VALID, *(f"the SSH key {describe_key(*each)}" for each in kept.items())]
    todo = [
        "commit and push the spec and sloth.lock",
        "tell the other colleagues to run `git pull`, `sloth status` and `sloth kubeconfig --merge`",
        "issue new logins, and new credentials with `sloth app grant`",
        "if you keep exports of the state, write a new one with `sloth state export FILE`: older exports open no new backup",
    ]
    removed = "the colleague's SSH key is removed, and " if progress.keys else ""
    lines = [f"{cluster}: {removed}the cluster's keys are replaced", "still valid, until you replace or remove them:"]
    lines += [*(f"  {text}" for text in valid), "to do:", *(f"  {text}" for text in todo)]
    keys = [describe_key(*each) for each in progress.keys.items()]
    data = {"cluster": cluster, "removed_keys": keys, "steps": progress.steps, "still_valid": valid, "to_do": todo}
    return Outcome("Offboarded", data=data, text="\n".join(lines))

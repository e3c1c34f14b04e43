"""Implements `sloth backup restore --namespace`."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from typing import Any, TypeVar

from sloth.cluster.volume_restore.backup_choice import Copies, read_volume_backups
from sloth.cluster.volume_restore.finish_database_restores import finish_database_restores
from sloth.errors import KubernetesError, UsageError
from sloth.kube import Client
from sloth.kube.wire import Object
from sloth.kube.workloads.deleting import Target
from sloth.managed.unsupported_commands import NO_BACKUP, refuse_managed
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import RECOVERING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.overridable_refusal import Waiver
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.progress_event_types import Activity
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.text_formatting import make_printable, pluralize
from sloth.model.timeout_factor import stretched
from sloth.operations.backup.metrics_reporting import log_as_one_run
from sloth.operations.backup.namespace import write_objects
from sloth.operations.backup.namespace.build_restore_manifests import CLAIM, UNFINISHED, kind_of, may_start_pods
from sloth.operations.backup.namespace.check_load_balancer_ip_ranges import flag_ignored_source_ranges
from sloth.operations.backup.namespace.older_backup_hints import describe_older_backups
from sloth.operations.backup.namespace.plan_restore import Plan, make_plan
from sloth.operations.backup.namespace.read_from_backup import SavedNamespace, find_namespace
from sloth.operations.backup.namespace.restore_custom_resource_status import remove_temporary_versions, temporary_crd_version
from sloth.operations.backup.namespace.restore_pvcs import Claims
from sloth.operations.backup.namespace.restore_report import describe_plan, format_result_counts, list_failures, list_notes
from sloth.phases.discovery import connect_phases
from sloth.phases.find_control_plane_node import build_api_request
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.open_backup_location import open_location
from sloth.runtime.prompt_for_override_flags import ask_waiver
from sloth.runtime.refuse_wrong_spec import enforce_protection
from sloth.runtime.run_context import RunContext, run_context

T = TypeVar("T")
TERMINATION_TIMEOUT = 120.0  # seconds to wait for a namespace that is being deleted
# They hold join tokens, the nodes' passwords and leases, whose old versions would let in or shut out the wrong nodes.
_SYSTEM_NAMESPACES = ("kube-system", "kube-public", "kube-node-lease")
_CREDENTIALS = ("ServiceAccount", "Secret")


@dataclass(frozen=True, kw_only=True)
class Request:
    """The user's arguments for the restore of a namespace."""

    namespace: str
    backup: str = ""
    overwrite: bool = False
    allow_data_loss: bool = False

    def format_command(self, backup: str, *more: str) -> str:
        """Return the command line that repeats this request with `backup`."""
        flags = [*(["--overwrite"] * self.overwrite), *([ALLOW_DATA_LOSS] * self.allow_data_loss), *more]
        return shlex.join(["sloth", "backup", "restore", backup, "--namespace", self.namespace, *flags])


def restore_namespace(options: Options, request: Request) -> Outcome:
    """Restore what the namespace lacks. Raises SlothError, before any change unless the API stops responding."""
    loaded = load_selected_spec(options)
    refuse_managed(loaded.spec, NO_BACKUP)
    _refuse_system_namespace(request.namespace)
    if request.overwrite:
        enforce_protection(options, loaded, "its objects cannot be overwritten")
    location = open_location(options, loaded)
    with run_context(options, loaded, Command("restore-namespace", RECOVERING)) as context, log_as_one_run(context) as failures:
        begun = _run_with_api(
            context, "Inspect the namespace", lambda client: _await_namespace(client, context, request.namespace)
        )
        if begun and not request.backup:
            options.user.notify(f"continuing the unfinished restore of {begun}")
        saved = find_namespace(context, location, request.namespace, request.backup or begun, allowed=request.allow_data_loss)
        claims = Claims(saved)
        addons = context.record.addons
        plan = _run_with_api(
            context, "Compare with the backup", lambda client: _compare_with_backup(client, claims, request, addons)
        )
        if _ask_to_overwrite(context, plan):
            enforce_protection(options, loaded, "its objects cannot be overwritten")
            request, claims = replace(request, overwrite=True), Claims(saved)
            plan = _run_with_api(
                context, "Compare with the backup", lambda client: _compare_with_backup(client, claims, request, addons)
            )
        copies = replace(read_volume_backups(context, until=saved.manifest.name), follows_logs=not request.backup)
        claims.find_volume_backups(context, copies)
        _hold_workloads(plan)
        plan = replace(plan, earlier=describe_older_backups(saved, plan, copies))
        _confirm_plan(options, request, claims, plan)
        end_dry_run(options)
        if begun or plan.has_work:
            _apply_plan(context, plan, claims, copies)
        outcome = _build_outcome(context, request, claims, plan)
        errors = finish_database_restores(context, claims.results)
        if errors and not outcome.failure:
            outcome = replace(outcome, failure=errors[0], exit=errors[0].exit, reports_failure=True)
        if outcome.failure:
            failures.append(outcome.failure)
    return outcome


def _refuse_system_namespace(namespace: str) -> None:
    if namespace in _SYSTEM_NAMESPACES:
        raise UsageError(
            "backup/system-namespace",
            f"{namespace} belongs to Kubernetes, and cannot be restored alone",
            detail="`sloth up` puts its addons back; objects of your own can be printed and applied",
            hint=f"sloth backup show --objects --namespace {namespace}",
        )


def _await_namespace(client: Client, context: RunContext, name: str) -> str:
    """Wait for the end of a deletion. Returns the backup whose restore was interrupted, or "". Raises KubernetesError."""
    resource = client.resource("namespaces")
    live = client.look_up([(resource, "", name)])[0]
    if live is None:
        return ""
    if not live["metadata"].get("deletionTimestamp"):
        return str(live["metadata"].get("annotations", {}).get(UNFINISHED, ""))
    context.options.user.notify(Activity(f"waiting until the deletion of namespace {name} has ended"))
    try:
        client.wait_deleted([Target(resource, "", name, live["metadata"]["uid"])], stretched(TERMINATION_TIMEOUT))
    except KubernetesError as error:
        raise _terminating_error(client.look_up([(resource, "", name)])[0] or live) from error
    return ""


def _terminating_error(namespace: Object) -> KubernetesError:
    name = namespace["metadata"]["name"]
    causes = [each["message"] for each in namespace.get("status", {}).get("conditions", ()) if each["status"] == "True"]
    summary = f"namespace {name} is still being deleted: nothing was changed"
    hint = f"sloth kube describe namespace {name}"
    return KubernetesError("backup/namespace-terminating", summary, detail="\n".join(causes), hint=hint)


def _compare_with_backup(client: Client, claims: Claims, request: Request, addons: Collection[str]) -> Plan:
    plan = make_plan(client, claims.saved, overwrite=request.overwrite)
    if plan.entries[0].action == "fail":
        raise _terminating_error(plan.entries[0].live or claims.saved.namespace)
    claims.find_retained_volumes(client, plan.entries)
    flag_ignored_source_ranges(client, plan.entries, addons)
    return plan


def _ask_to_overwrite(context: RunContext, plan: Plan) -> bool:
    """Ask the user whether to overwrite the objects that differ. The prompt about the whole plan follows later."""
    names = [entry.name for entry in plan.entries if entry.action == "keep" and entry.differs and kind_of(entry.saved) != CLAIM]
    if not names or context.loaded.spec.protect:
        return False
    listed = "\n  ".join(["These exist, and differ from the backup:", *names])
    return ask_waiver(context.options, Waiver("--overwrite", f"{listed}\nOverwrite them too?"))


def _hold_workloads(plan: Plan) -> None:
    """Hold back all workloads while a PVC or Secret is missing: an operator would create an empty volume, or a new password."""
    missing = [entry.name for entry in plan.entries if kind_of(entry.saved) in (CLAIM, "Secret") and entry.action == "fail"]
    missing += [f"Secret {name}, which you must create" for name in plan.lost_secrets]
    for entry in plan.entries if missing else ():
        if may_start_pods(entry.saved) and entry.action in ("create", "overwrite"):
            entry.fail(f"it waits for {missing[0]}")


def _list_bootstrap_risks(plan: Plan) -> list[str]:
    """Return a warning for each object whose running operator may bootstrap again over the restored data."""
    text = "gets its status only after its creation, because another server converts or serves its kind"
    return [f"{entry.name} {text}: its operator may bootstrap again" for entry in plan.entries if entry.gets_status_late]


def _confirm_plan(options: Options, request: Request, claims: Claims, plan: Plan) -> None:
    """Show the plan, and continue only with the user's consent. Raises UsageError."""
    text = make_printable("\n".join(describe_plan(claims.saved, plan)), lines=True)
    losses = [*(f"{entry.name} {entry.note}" for entry in claims.empty), *plan.losses, *_list_bootstrap_risks(plan)]
    openings = [f"{entry.name} {entry.note}" for entry in plan.entries if entry.ignores_ranges]
    if (losses or openings) and not request.allow_data_loss:
        harms = ["lack data, or may lose some"] * bool(losses) + ["be open to clients that it excludes"] * bool(openings)
        listed = "\n  ".join([f"namespace {request.namespace} will {', and '.join(harms)}:", *losses, *openings])
        (options.dry_run.add if options.dry_run is not None else options.user.notify)(text)
        if ask_waiver(options, Waiver(ALLOW_DATA_LOSS, listed, claims.saved.manifest.cluster)):
            return
        raise UsageError(
            "backup/data-loss",
            f"namespace {request.namespace} would {', and '.join(harms)}: nothing was changed",
            detail="\n".join([*losses, *openings]),
            hint=request.format_command(claims.saved.manifest.name, ALLOW_DATA_LOSS),
        )
    if plan.has_work or options.dry_run is not None:
        confirm(options.user, f"{text}\nContinue?")
    else:
        options.user.notify(text)


def _apply_plan(context: RunContext, plan: Plan, claims: Claims, copies: Copies) -> None:
    """Restore the namespace. The PVCs come first, while nothing in the namespace can start a pod or refuse a PVC."""
    namespace, *entries = plan.entries
    own_claims = [entry for entry in entries if kind_of(entry.saved) == CLAIM and entry not in claims.copied]

    def begin(client: Client) -> bool:
        write_objects.begin_restore(client, namespace, claims.saved.manifest.name)
        remove_temporary_versions(client)
        claims.release_volumes(client)
        write_objects.write_all(client, own_claims)
        return True

    def write_planned_objects(client: Client) -> bool:
        write_objects.write_all(client, [entry for entry in entries if kind_of(entry.saved) in _CREDENTIALS])
        _hold_workloads(plan)
        with temporary_crd_version(client, entries):
            write_objects.write_all(client, [entry for entry in entries if kind_of(entry.saved) not in (CLAIM, *_CREDENTIALS)])
        write_objects.finish_restore(client, plan.entries)
        return True

    _run_with_api(context, "Restore the namespace", begin, changes=True)
    claims.restore_volume_backups(context, copies)
    _run_with_api(context, "Restore its objects", write_planned_objects, changes=True)


def _build_outcome(context: RunContext, request: Request, claims: Claims, plan: Plan) -> Outcome:
    saved: SavedNamespace = claims.saved
    cluster, backup = context.loaded.spec.name, saved.manifest.name
    notes, problems = list_notes(saved, plan), list_failures(saved, plan)
    data = {
        "cluster": cluster,
        "from": backup,
        "namespace": saved.name,
        "passed_over": list(saved.passed_over),
        "objects": [entry.as_dict() for entry in plan.entries],
        "volumes": [result.as_dict() for result in claims.results],
        "unreadable": [{"object": str(key), "reason": reason} for key, reason in saved.unreadable.items()],
        "missing": [{"kind": item["kind"], "name": item["metadata"]["name"]} for item in plan.missing],
        "seconds": round(context.elapsed, 1),
    }
    lines = [*notes, f"{cluster}: namespace {saved.name} from {backup}: {format_result_counts(plan)} ({data['seconds']} s)"]
    if not problems:
        step = "sloth addons apply" if claims.saved.has_addon else f"sloth kube get pods --namespace {saved.name}"
        return Outcome("NamespaceRestore", data=data, text="\n".join([*lines, f"next: {step}"]), warnings=tuple(notes))
    summary = f"{pluralize(len(problems), 'object')} of namespace {saved.name} could not be restored"
    failure = KubernetesError("backup/incomplete", summary, detail="\n".join(problems), hint=request.format_command(backup))
    return Outcome(
        "NamespaceRestore",
        data=data,
        text="\n".join(lines),
        warnings=tuple(notes),
        exit=failure.exit,
        failure=failure,
        reports_failure=True,
    )


def _run_with_api(context: RunContext, title: str, work: Callable[[Client], T], *, changes: bool = False) -> T:
    phase = _UseApi(title, work, changes)
    context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    answer: T = phase.answer
    return answer


@dataclass
class _UseApi:
    title: str
    work: Callable[[Client], Any]
    changes: bool
    answer: Any = None

    def run(self, cluster: Cluster) -> PhaseRun:
        order = build_api_request(self.title.lower(), None, cluster, lambda client, _say: self.work(client), changes=self.changes)
        self.answer = yield order
        return cluster

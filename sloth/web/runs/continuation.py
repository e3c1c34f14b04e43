"""Decides whether a run has unfinished work, and what the *Continue* button shows before that work is resumed."""

from __future__ import annotations

from asyncio import to_thread
from contextlib import suppress
from dataclasses import dataclass

from sloth.errors import SlothError
from sloth.fleet.plans.allowed_operations import Request
from sloth.fleet.plans.operation_spec_edits import list_machine_keys, open_spec_source
from sloth.fleet.plans.plan_node_maintenance import describe_maintenance
from sloth.fleet.plans.propose import sanitize_line
from sloth.fleet.plans.store import PlanStore, StoredPlan
from sloth.fleet.request_scope import open_scope
from sloth.fleet.spec_source import Source, list_addons
from sloth.model.common_command_options import Options
from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.model.saved_cluster_state import Record
from sloth.runtime.load_spec_and_state import data_root, peek_record
from sloth.web.caller_and_session_types import Caller
from sloth.web.failures import Refusal
from sloth.web.runs.request_body_models import parse_request
from sloth.web.runs.run_files import Start
from sloth.web.runs.store import Run, RunStore
from sloth.web.shared_server_state import Server


@dataclass(frozen=True)
class FollowUp:
    """What has happened to the work of a run that did not succeed."""

    next: str = ""  # the run that has finished the work, or else the newest run that has continued the work
    is_finished: bool = False


def find_follow_up(server: Server, run: Run, start: Start) -> FollowUp:
    """Find out whether a later run of this server, or a command in a terminal, has continued or finished the run. Blocks."""
    if run.state not in ("failed", "stopped", "killed"):
        return FollowUp(run.next)
    later = RunStore(server.folder).find_successor(run.id, start)
    if later and later.state == "succeeded":
        return FollowUp(later.id, is_finished=True)
    is_finished = False
    if not (server.demo or start.new_spec or start.edited_spec):
        with suppress(SlothError):  # the new plan reports why the state cannot be read
            is_finished = _is_finished_elsewhere(server.clusters.options, run, start)
    return FollowUp(later.id if later else "", is_finished)


def _is_finished_elsewhere(options: Options, run: Run, start: Start) -> bool:
    request = parse_request(start.request)
    if request.verb == "approve":  # a plan is deleted when it is finished, stale or rejected
        return not _find_approved_plan(options, request)
    source = open_spec_source(options, start.cluster, "optional")
    # Without a later command, the state shows only how far this run itself has got.
    has_later_command = run.ended is not None and source.record.history.at >= int(run.ended.timestamp())
    return has_later_command and _is_result_in_state(source, request, start)


def _is_result_in_state(source: Source, request: Request, start: Start) -> bool:
    """Return whether the state proves the result of the request. The state knows nothing about a drain or a reboot."""
    record, values = source.record, request.values
    if not record.document or _is_changing_nodes(record, request):
        return False
    nodes = {lease.name: lease.pool for lease in record.leases}
    is_applied = any(each["name"] == values.name and each.get("enabled", True) for each in list_addons(record.document))
    results = {
        "up": not record.goal and (source.loaded is not None or record.history.command == "sloth up"),
        "nodes-add": 0 < start.pool_size <= list(nodes.values()).count(values.pool),
        "nodes-remove": nodes.keys().isdisjoint(values.nodes),
        "nodes-replace": bool(start.machines) and all(list_machine_keys(source, x) != keys for x, keys in start.machines.items()),
        "addons-install": bool(start.notes) and is_applied,  # without a note, the run updates an addon that the spec has
        "addons-remove": values.name not in record.addons and not is_applied,
    }
    if request.verb == "upgrade" and values.to:
        return not record.upgrade and parse_version_numbers(record.kubernetes_version) >= parse_version_numbers(str(values.to))
    if request.verb in ("backup", "backup-volumes"):
        last = record.backup.get("last", {})
        return last.get("taken", 0) > start.at.timestamp() and not last.get("partial")
    return results.get(request.verb, False)


def _is_changing_nodes(record: Record, request: Request) -> bool:
    commands = record.goal.commands if record.goal and request.operation.continued_by_up else ()
    return any(each.startswith(request.operation.command) for each in commands)


def _find_approved_plan(options: Options, request: Request) -> StoredPlan | None:
    return next(iter(PlanStore(data_root(options), request.given["member"]).list(request.given["digest"])), None)


def choose_continuation(server: Server, run: Run, start: Start) -> Request:
    """Return the request that continues a run. Blocks. Raises Refusal."""
    if run.state in ("running", "succeeded") or start.new_spec or start.edited_spec:
        raise Refusal(409, "web/run-state", "this run cannot be continued", hint="start a new run")
    sequel = find_follow_up(server, run, start)
    if sequel.next:
        raise Refusal(409, "web/run-state", "this run was continued already", hint=f"open the run {sequel.next}")
    if sequel.is_finished:
        raise Refusal(409, "web/run-state", "nothing is left of this run's work", hint="start a new run")
    request = parse_request(start.request)
    if request.operation.needs_typed_name:  # the confirmation of a run asks for no name
        hint = "choose the same backup or time in the application's tab Data"
        raise Refusal(409, "web/run-state", "a restore is repeated only with a new plan", hint=hint)
    is_resumable = request.operation.continued_by_up and run.state != "asking"
    record = peek_record(server.clusters.options, start.cluster) if is_resumable else None
    # The page starts no command for nodes while the spec has an edit that is not applied, and `up` shows what is left.
    return parse_request({"verb": "up"}) if record and _is_changing_nodes(record, request) else request


async def describe_repetition(server: Server, caller: Caller, cluster: str, request: Request) -> dict[str, list[str]]:
    """Return the `lines` and `risks` of a request whose command has no preview. Raises SlothError."""
    lines, risks = list[str](), list[str]()
    if request.verb == "approve" and request.given["member"] == caller.actor.name:  # a plan is private
        if kept := await to_thread(_find_approved_plan, server.clusters.options, request):
            lines, risks = list(kept.plan.lines), list(kept.plan.risks)
    elif request.values.nodes:
        try:
            async with open_scope(server.clusters, cluster, caller.actor) as scope:
                part = await describe_maintenance(scope.client, request.verb, request.values)
            lines, risks = list(part.lines), list(part.risks)
        except SlothError as error:  # the command works over SSH, and may succeed anyway
            risks = [f"the effect on pods is unknown: {error.summary}"]
    return {"lines": [sanitize_line(line) for line in lines or [request.title]], "risks": [sanitize_line(risk) for risk in risks]}

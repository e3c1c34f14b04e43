"""Implements `sloth audit show --api`."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import UTC

from sloth.contracts.lifecycle import Hardens
from sloth.errors import ConnectError, KubernetesError, SlothError, UsageError
from sloth.kube.plain_table import align_columns
from sloth.managed.unsupported_commands import NO_AUDIT_LOG
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.node_step_types import Ask, Result, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.severity import Severity
from sloth.model.text_formatting import make_printable
from sloth.operations.audit.filters import AuditFilter
from sloth.operations.audit.query_api_server_log import MAX_EVENTS, Event, NodeLog, build_log_query, merge_logs, parse_log
from sloth.phases.discovery import connect_phases
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import run_context

_MAX_CELL_WIDTH = 120  # characters of a cell; JSON has the whole text
_STAGES = {"RequestReceived": " (received)", "ResponseStarted": " (started)"}
_AUDIT = Command("audit", READING, on_managed=NO_AUDIT_LOG)


@dataclass(frozen=True)
class _ReadLogs:
    question: Ask
    logs: list[NodeLog] = field(default_factory=list)
    title: str = "Read the API servers' logs"

    def run(self, cluster: Cluster) -> PhaseRun:
        scripts = {node.name: run_step(self.question) for node in cluster.control_plane}
        answers = yield Each(title=self.title, scripts=scripts, gather=True)
        names = [lease.name for lease in cluster.record.leases if lease.role == "control-plane"]
        self.logs.extend(_parse_node_result(name, answers.get(name)) for name in names)
        return cluster


def _parse_node_result(node: str, answer: Result | Exception | None) -> NodeLog:
    if isinstance(answer, Result):
        return parse_log(node, answer.out)
    if isinstance(answer, Exception) and not isinstance(answer, SlothError):
        raise answer
    return NodeLog(node, problem=answer.summary if answer else "its machine is not running")


def show_api_log(options: Options, wanted: AuditFilter) -> Outcome:
    """List the newest requests that pass the filters, from all control-plane nodes. Raises SlothError."""
    _check_filters(wanted)
    with run_context(options, load_selected_spec(options), _AUDIT, lock=False, quiet=True) as context:
        cluster, distribution = context.cluster(as_recorded=True), context.tools.distribution
        name = cluster.spec.name
        if not cluster.record.founded:
            raise UsageError("audit/no-api-log", f"{name} has no API server yet", hint="sloth up")
        path = distribution.audit_log(cluster) if isinstance(distribution, Hardens) else ""
        if not path:
            is_own = "audit-log-path" in cluster.spec.kubernetes.args.get("apiServer", {})
            change = "remove audit-log-path from the API server's args" if is_own else "remove any `safeDefaults: false`"
            hint = f"{change}, then run sloth up"
            raise UsageError("audit/no-api-log", f"the API servers of {name} write no audit log on their nodes", hint=hint)
        phase = _ReadLogs(build_log_query(path, wanted))
        context.run([*connect_phases(context.tools), phase], cluster)
    return _build_outcome(options, name, phase.logs, wanted)


def _check_filters(wanted: AuditFilter) -> None:
    own = {"--of": wanted.cluster, "--plan": wanted.plan, "--no-dry-runs": wanted.wet}
    if given := [name for name, value in own.items() if value]:
        hint = "name the cluster with --cluster" if wanted.cluster else f"leave {given[0]} out"
        raise UsageError("usage/not-together", f"{given[0]} is for sloth's own log, not for --api", hint=hint)
    if wanted.last > MAX_EVENTS:
        summary = f"--api shows at most {MAX_EVENTS} requests at once"
        raise UsageError("usage/not-together", summary, hint=f"use --last {MAX_EVENTS}, and --until for the ones before")


def _build_outcome(options: Options, cluster: str, logs: list[NodeLog], wanted: AuditFilter) -> Outcome:
    events, more = merge_logs(logs, wanted.last)
    nodes = [{"name": log.name, "oldest": log.oldest, "problem": log.problem} for log in logs]
    data = {"cluster": cluster, "events": events, "more": more, "nodes": nodes}
    warnings = [f"{log.name}: lines of its log are damaged, and were skipped" for log in logs if log.damaged]
    if wanted.since and not more:
        since = wanted.since.astimezone(UTC).isoformat()
        warnings += [f"{log.name}: its log begins only at {log.oldest[:19]}Z" for log in logs if log.oldest > since]
    failure = _unread_logs_error([log for log in logs if log.problem], len(logs))
    for text in [*warnings, *([f"{failure.summary}\n{failure.detail}"] if failure else [])]:
        options.user.warn(text)
    if more and events:
        options.user.notify(f"older requests pass the filters, too: add --until {events[0]['at']}")
    rows = [["TIME", "NODE", "USER", "FROM", "VERB", "OBJECT", "RESULT", "BY"], *map(_format_event_row, events)]
    text = align_columns(rows) if events else "no request passes the filters"
    return Outcome(
        "ApiAudit", data=data, text=text, warnings=tuple(warnings), failure=failure, exit=failure.exit if failure else 0
    )


def _unread_logs_error(unread: list[NodeLog], total: int) -> SlothError | None:
    """Return an error that names the unreadable logs, if any. Raises ConnectError if no node's log could be read."""
    if not unread:
        return None
    detail = "\n".join(f"{log.name}: {log.problem}" for log in unread)
    if len(unread) == total and not any(log.events for log in unread):
        raise ConnectError("audit/unread", "no audit log could be read", detail=detail, hint="sloth health")
    summary = f"requests to {', '.join(log.name for log in unread)} may be missing"
    error = KubernetesError("audit/unread", summary, detail=detail, hint="sloth health")
    error.exit = Severity.UNKNOWN.exit
    return error


def _format_event_row(event: Event) -> list[str]:
    object_name = "/".join(str(event[part]) for part in ("namespace", "name") if event[part])
    subresource = f" ({event['subresource']})" if event["subresource"] else ""
    cells = [
        event["at"][:19].replace("T", " "),
        event["node"],
        f"{event['user'] or '-'}{' as ' + str(event['as']['user']) if event['as'] else ''}",
        # The last one is the connection's own; a client can put others before it with X-Forwarded-For.
        event["sources"][-1] if event["sources"] else "-",
        f"{event['verb']}{' (dry run)' if _is_dry_run(event) else ''}",
        f"{event['kind']} {object_name}{subresource}".strip() or event["uri"],
        f"{event['code'] or '-'}{_STAGES.get(str(event['stage']), '')}",
        event["author"] or "-",
    ]
    return [_shorten(make_printable(str(cell))) for cell in cells]


def _is_dry_run(event: Event) -> bool:
    """Return whether the URI proves that the server stored nothing."""
    # A deletion can take its options from the body, and `exec` and `proxy` ignore the parameter.
    is_honoured = event["verb"] in ("create", "update", "patch") and event["subresource"] in ("", "scale", "status")
    return is_honoured and "dryRun=All" in str(event["uri"]).partition("?")[2].split("&")


def _shorten(text: str) -> str:
    return text if len(text) <= _MAX_CELL_WIDTH else f"{text[: _MAX_CELL_WIDTH - 1]}…"

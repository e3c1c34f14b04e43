"""Defines the tools that a language model can call.

Keep each tool's docstring short. The docstring is the model's only description of the tool, and is sent with every request.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Literal

from msgspec import Meta

from sloth.assistant import cluster_queries, insights
from sloth.assistant.answer_drift_question import find_drift
from sloth.assistant.answer_type import Answer
from sloth.assistant.describe_applications import describe_applications, list_applications
from sloth.assistant.diagnosis.run_diagnosis import diagnose_target
from sloth.assistant.english.match_sentence_to_rules import Request
from sloth.assistant.intents.cluster_questions import list_permitted_subjects, show_resource_usage
from sloth.assistant.intents.history_and_forecast_questions import show_changes
from sloth.assistant.intents.question_context import WITH_LOGS, Question
from sloth.assistant.log_search import LogSearch, parse_seconds_ago, search_logs
from sloth.assistant.object_lookup import Target, find_target
from sloth.assistant.run_security_scan import build_scan_answer
from sloth.assistant.tools.account_permissions import check_account_permission
from sloth.assistant.tools.parse_proposed_patch import read_patch
from sloth.assistant.tools.probing import probe
from sloth.assistant.tools.wrap_function_as_tool import Tool, ToolContext
from sloth.errors import UsageError
from sloth.fleet.plans.allowed_operations import OPERATIONS
from sloth.fleet.plans.propose import propose
from sloth.kube import EVERYWHERE
from sloth.model.change import ApplyManifests, Change, DeleteObject, EditSpec, Mend, PatchObject, RunOperation

Name = Annotated[str, Meta(min_length=1)]
Word = Annotated[str, Meta(pattern="^[a-z0-9-]+$")]
Pattern = Annotated[str, Meta(max_length=200)]
Count = Annotated[int, Meta(ge=0)]
if TYPE_CHECKING:
    Operation = str
else:
    # Pools have a tool of their own, and `sloth reconcile` makes its plans itself.
    # A patch or rollback of a workload becomes the operation on its application.
    _NOT_OFFERED = {"nodes-add", "nodes-reduce", "nodes-resize", "reconcile"}
    _NOT_OFFERED |= {verb for verb, operation in OPERATIONS.items() if operation.on_application}
    Operation = Literal[tuple(sorted(OPERATIONS.keys() - _NOT_OFFERED))]
TOOLS: dict[str, Tool] = {}


def _register_tool(function: Callable[..., Awaitable[Answer]]) -> None:
    TOOLS[function.__name__] = Tool(function)


@_register_tool
async def look(access: ToolContext, kind: Name, namespace: str = "", labels: str = "") -> Answer:
    """List objects of a kind, such as pods, with labels and nodes. Without a namespace: in all."""
    return await cluster_queries.list_as_table(access.scope, kind, namespace, labels=labels, wide=True)


@_register_tool
async def describe(access: ToolContext, kind: Name, name: Name, namespace: str = "") -> Answer:
    """One object as YAML, with its events."""
    return await cluster_queries.describe_object(access.scope, kind, name, namespace, env=access.env, output=access.logs)


@_register_tool
async def logs(
    access: ToolContext,
    name: Name,
    *,
    namespace: str = "",
    kind: str = "",
    container: str = "",
    previous: bool = False,
    since: str = "",
    until: str = "",
    pattern: Pattern = "",
    lines: Count = 50,
) -> Answer:
    """Last log lines of a pod or workload. previous: before its last crash. since, until: 10m or RFC 3339. pattern: text|text."""
    if not access.logs:
        hint = "the user can read them with `sloth kube logs`, or allow it in spec.assistant.share"
        raise UsageError("assistant/not-shared", "this cluster does not share logs with this model", hint=hint)
    search = LogSearch(
        container=container,
        previous=previous,
        since=parse_seconds_ago(since),
        until=parse_seconds_ago(until),
        pattern=pattern,
        tail=lines,
    )
    if kind:
        return await search_logs(access.scope, f"{kind}/{name}", namespace, search, access.hide)
    target = await Question(access.scope, Request("logs", name, namespace)).find(WITH_LOGS)
    answer = await search_logs(access.scope, f"{target.kind}/{target.name}", target.namespace, search, access.hide)
    return replace(answer, text=f"{target.note}\n{answer.text}".lstrip())


@_register_tool
async def events(access: ToolContext, namespace: str = "", *, warnings: bool = False) -> Answer:
    """Recent events; optionally only warnings."""
    return await cluster_queries.list_events(access.scope, namespace, warnings=warnings)


@_register_tool
async def who_can(access: ToolContext, verb: Word, kind: Name, namespace: str = "", account: str = "") -> Answer:
    """Who may do this, as in: list pods. account: ask only about this ServiceAccount, NAMESPACE/NAME."""
    scope = access.scope
    if account:
        return await check_account_permission(scope, account, verb, kind, namespace)
    plural, _, subresource = kind.partition("/")
    resource = await scope.client.resource(plural)
    return await list_permitted_subjects(scope.client, verb, resource, subresource, namespace or scope.namespace or EVERYWHERE)


@_register_tool
async def top(
    access: ToolContext, of: Literal["pods", "nodes"] = "pods", by: Literal["cpu", "memory"] = "cpu", namespace: str = ""
) -> Answer:
    """Present use of CPU and memory."""
    return await show_resource_usage(Question(access.scope, Request("top", "", namespace, {"what": of, "resource": by})))


@_register_tool
async def changes(access: ToolContext, namespace: str = "", name: str = "", since: str = "") -> Answer:
    """What changed, when and by whom."""
    values = {"span": str(parse_seconds_ago(since)), "unit": "s"} if since else {}
    question = Question(access.scope, Request("changed", name, namespace, values))
    answer = await show_changes(question)
    return replace(answer, text="\n".join([*question.notes, answer.text]))


@_register_tool
async def health(access: ToolContext) -> Answer:
    """State of nodes, etcd, mesh, disks and certificates."""
    answer = await cluster_queries.check_health(access.scope)
    verdict, *rows = answer.text.splitlines()  # the end of a long result is cut off
    return replace(answer, text="\n".join([verdict, "Not checked: workloads and custom objects. The tool why does that.", *rows]))


@_register_tool
async def applications(access: ToolContext, name: str = "") -> Answer:
    """The user's applications: health, domains, version, deploys, workers, jobs, database, backups. name: or a domain."""
    known = await list_applications(access.scope)
    chosen = [app for app in known if name in ("", app.name, *app.domains)]
    if not chosen:
        names = ", ".join(app.name for app in known) or "none"
        return Answer(kind="applications", text=f"No such application. The applications are: {names}", data=[])
    return await describe_applications(access.scope, chosen, "details" if name else "summary")


@_register_tool
async def why(access: ToolContext, target: str = "", symptom: str = "") -> Answer:
    """Diagnose NAMESPACE/NAME, a node, or the whole cluster: cause, evidence and fix. Use it first for any fault."""
    withheld = [source for source, shared in (("log", access.logs), ("env", access.env)) if not shared]
    answer = await diagnose_target(access.scope, target or None, withhold=withheld, complaint=symptom[:2000])
    return answer.with_evidence()


_register_tool(probe)


@_register_tool
async def drift(access: ToolContext) -> Answer:
    """How the cluster differs from its spec and from Git."""
    return await find_drift(access.scope)


@_register_tool
async def scan(access: ToolContext) -> Answer:
    """Security findings, each with its fix."""
    return await build_scan_answer(access.scope)


@_register_tool
async def report(access: ToolContext, topic: Literal["forecast", "anomalies", "suggestions"]) -> Answer:
    """forecast: what runs full, and when. suggestions: requests, autoscalers, cheaper machines."""
    reports = {"forecast": insights.forecast, "anomalies": insights.anomalies, "suggestions": insights.suggest}
    return await reports[topic](access.scope)


@_register_tool
async def cost(access: ToolContext, by: Literal["namespace", "workload", "pool"] = "namespace") -> Answer:
    """Monthly cost."""
    return await insights.cost(access.scope, by)


@_register_tool
async def simulate_failure(access: ToolContext, node: str = "", zone: str = "") -> Answer:
    """What would happen if a node or zone failed."""
    return await insights.simulate_failure(access.scope, [node] if node else (), zone)


@_register_tool
async def count_fitting(access: ToolContext, workload: Name) -> Answer:
    """How many more pods of NAMESPACE/NAME fit."""
    return await insights.count_fitting_pods(access.scope, await find_target(access.scope, workload))


@_register_tool
async def propose_patch(access: ToolContext, kind: Name, name: Name, patch: Name, namespace: str = "") -> Answer:
    """Plan a change of one object. patch: as for kubectl patch, such as {"spec":{"replicas":3}}, or a JSON patch."""
    resource = await access.scope.client.resource(kind)
    change = await read_patch(access.scope, Target(resource.full_name, namespace, name), patch)
    return await _propose_change(access, f"Change {resource.kind} {name}", change)


@_register_tool
async def propose_manifests(access: ToolContext, yaml: Name, namespace: str = "") -> Answer:
    """Plan to apply whole manifests. A Secret keeps its other keys."""
    return await _propose_change(access, "Apply manifests", ApplyManifests(text=yaml, namespace=namespace))


@_register_tool
async def propose_delete(access: ToolContext, kind: Name, name: Name, namespace: str = "") -> Answer:
    """Plan to delete one object."""
    resource = await access.scope.client.resource(kind)
    change = DeleteObject(kind=resource.full_name, name=name, namespace=namespace)
    return await _propose_change(access, f"Delete {resource.kind} {name}", change)


# No tool edits the spec freely: a field may name a command that reads a secret, and the rehearsal would run it.
@_register_tool
async def propose_pool(access: ToolContext, pool: Word, count: Count = 0, size: str = "") -> Answer:
    """Plan another count of nodes, or another machine size, for a pool."""
    values = {f"pools.{pool}.{field}": value for field, value in (("count", count), ("size", size)) if value}
    if not values:
        raise UsageError("assistant/bad-call", "propose_pool: neither count nor size is given", hint="give one of them")
    return await _propose_change(access, f"Change pool {pool}", EditSpec(values=values))


@_register_tool
async def propose_operation(
    access: ToolContext,
    verb: Operation,
    *,
    node: str = "",
    kind: str = "",
    name: str = "",
    namespace: str = "",
    version: str = "",
) -> Answer:
    """Plan an operation. nodes-*: give node. rollout-*: give kind, name, namespace. addons-*: give name."""
    values = {"nodes": [node] if node else [], "kind": kind, "name": name, "namespace": namespace, "to": version}
    return await _propose_change(access, f"Run {verb} {node or name}".strip(), RunOperation(verb=verb, values=values))


async def _propose_change(access: ToolContext, title: str, change: Change) -> Answer:
    """Create a plan for `change`. sloth writes the title, because a title from the model could hide what the plan does."""
    has_values = isinstance(change, (PatchObject, ApplyManifests))
    plan = await propose(access.scope, Mend(title=title, changes=(change,)), by_model=has_values)
    return Answer(kind="plan", text="", plans=(plan,))

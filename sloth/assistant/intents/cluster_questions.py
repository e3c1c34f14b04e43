"""Intents that ask about the cluster: usage, permissions, versions, certificates, backups and drift. All raise SlothError."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any

from sloth.assistant.answer_type import Answer
from sloth.assistant.intents.object_questions import build_table_answer, find_kind
from sloth.assistant.intents.question_context import NotUnderstoodError, Question
from sloth.errors import UsageError
from sloth.fleet.run_in_daemon_thread import run_in_daemon_thread
from sloth.kube import EVERYWHERE, ApiError, AsyncClient, Resource
from sloth.kube.wire import Object
from sloth.kube.workloads import cpu_memory_usage_tables
from sloth.kube.workloads.explain_missing_metrics import explain_missing_metrics
from sloth.kube.workloads.times import format_duration
from sloth.model.common_command_options import Options, Outcome
from sloth.model.user_interaction import User
from sloth.runtime.rerun_after_state_update import restart_after_catch_up

_MAX_TOP_PODS = 15  # pods
_VERBS = {"read": "get", "see": "get", "view": "get", "access": "get", "remove": "delete", "exec": "create"}
_VERBS |= dict.fromkeys(("edit", "change", "modify", "write"), "update")


async def show_resource_usage(question: Question) -> Answer:
    client, by = question.scope.client, question.get("resource", "cpu").lower()
    target = await question.find() if question.names_object else None
    of_nodes = target.kind == "nodes" if target else question.get("what").lower().startswith("node")
    namespace = question.request.namespace or question.scope.namespace or EVERYWHERE
    if target and not of_nodes:
        namespace = target.namespace or target.name
    try:
        measured = await client.list(
            f"metrics.k8s.io/v1beta1/{'Node' if of_nodes else 'Pod'}Metrics", None if of_nodes else namespace
        )
    except (UsageError, ApiError) as error:
        if isinstance(error, ApiError) and error.status not in (404, 503):
            raise
        raise await client.run(explain_missing_metrics(error.summary, 'sloth ask "install metrics-server"')) from None
    found = (
        cpu_memory_usage_tables.node_usage(measured, await client.list("nodes"))
        if of_nodes
        else cpu_memory_usage_tables.pod_usage(measured, containers=False)
    )
    if target and target.kind != "namespaces":
        found = [each for each in found if f"{each.name}-".startswith(f"{target.name}-")]
    found = cpu_memory_usage_tables.sort_usage(found, "cpu" if by == "cpu" else "memory")
    heads, *rows = (
        cpu_memory_usage_tables.node_rows(found)
        if of_nodes
        else cpu_memory_usage_tables.pod_rows(found[:_MAX_TOP_PODS], namespaces=True, containers=False, total=False)
    )
    return build_table_answer("usage", heads, rows, "Nothing has been measured yet.")


async def _parse_access_question(question: Question) -> tuple[str, Resource, str, str]:
    """Return the verb, kind, subresource and namespace of a question about permissions."""
    verb, words = question.get("verb").lower(), question.request.words
    subresource = "exec" if verb == "exec" else "log" if words in ("logs", "pod logs") else ""
    if not (kind := await find_kind(question, "pods" if subresource else words)):
        raise NotUnderstoodError
    namespace = question.request.namespace or question.scope.namespace or EVERYWHERE
    return _VERBS.get(verb, verb), kind, subresource, namespace if kind.namespaced else EVERYWHERE


async def check_access(question: Question) -> Answer:
    verb, kind, subresource, namespace = await _parse_access_question(question)
    allowed = await question.scope.client.can_i(verb, kind, namespace, subresource=subresource)
    where = "in the whole cluster" if namespace == EVERYWHERE else f"in {namespace}"
    what = "/".join(filter(None, (kind.plural, subresource)))
    return Answer(
        kind="access",
        text=f"{'Yes, you may' if allowed else 'No, you may not'} {verb} {what} {where}.",
        data={"allowed": allowed},
    )


async def answer_who_can(question: Question) -> Answer:
    return await list_permitted_subjects(question.scope.client, *await _parse_access_question(question))


async def list_permitted_subjects(client: AsyncClient, verb: str, kind: Resource, subresource: str, namespace: str) -> Answer:
    """List the subjects that RBAC allows to use `verb` on `kind` (see kubernetes.io, "Using RBAC Authorization")."""
    what = "/".join(filter(None, (kind.plural, subresource)))
    reads = [client.list(each, namespace) for each in ("roles", "rolebindings")] if kind.namespaced else []
    found = await asyncio.gather(client.list("clusterroles"), client.list("clusterrolebindings"), *reads)

    def allows(rule: Object) -> bool:
        wanted = {"verbs": {verb}, "apiGroups": {kind.group}, "resources": {what, f"*/{subresource}"}}
        return all({"*", *values}.intersection(rule.get(field) or ()) for field, values in wanted.items())

    granting = {
        (role["metadata"].get("namespace", ""), role["metadata"]["name"]): rules
        for roles in found[::2]
        for role in roles
        if (rules := list(filter(allows, role.get("rules") or ())))
    }
    rows = []
    for binding in (each for bindings in found[1::2] for each in bindings):
        binding_namespace, role = binding["metadata"].get("namespace", ""), binding["roleRef"]
        if rules := granting.get((binding_namespace if role["kind"] == "Role" else "", role["name"]), []):
            names = (
                sorted({name for each in rules for name in each["resourceNames"]})
                if all(x.get("resourceNames") for x in rules)
                else []
            )
            for who in binding.get("subjects") or ():
                name = "/".join(filter(None, (who.get("namespace"), who["name"])))
                rows.append([who["kind"], name, binding_namespace or "all", f"{role['kind']} {role['name']}", ",".join(names)])
    table = build_table_answer("subjects", ["KIND", "NAME", "NAMESPACE", "BY", "ONLY"], sorted(rows), "Nobody.")
    return replace(table, text=f"RBAC lets these {verb} {what}:\n{table.text}")


async def show_versions(question: Question) -> Answer:
    client = question.scope.client
    rows = [["API server", (await client.version())["gitVersion"], ""]]
    try:
        for node in await client.list("nodes"):
            system = node["status"].get("nodeInfo") or {}
            rows.append([node["metadata"]["name"], system.get("kubeletVersion", ""), system.get("containerRuntimeVersion", "")])
    except ApiError as error:
        if error.status != 403:
            raise
    question.notes += ("`sloth upgrade plan` shows the next upgrade.",) if question.scope.reaches_nodes else ()
    return build_table_answer("versions", ["NAME", "VERSION", "RUNTIME"], rows, "")


async def _call_action(question: Question, action: Callable[[Options], Outcome]) -> Any:
    scope = question.scope
    if not scope.reaches_nodes:
        summary = f"this needs the state of {scope.cluster.name}: sloth did not create it, or you cannot read the state"
        raise UsageError("assistant/no-record", summary, hint="use the tool that created it, or ask its administrator")
    work = partial(action, replace(scope.options, user=User(), log_file=False))
    return (await run_in_daemon_thread(lambda: restart_after_catch_up(work))).data


async def show_certificates(question: Question) -> Answer:
    from sloth.operations.certificates.actions import check_certificates  # loads the SSH library

    found = sorted((await _call_action(question, check_certificates))["certificates"], key=lambda each: each["expires"])
    rows = [[each[key] for key in ("node", "name", "left", "expires")] for each in found]
    return build_table_answer("certificates", ["NODE", "CERTIFICATE", "DAYS", "EXPIRES"], rows, "No certificates found.")


async def show_backups(question: Question) -> Answer:
    from sloth.operations.backup.action_list import list_backups

    found = sorted((await _call_action(question, list_backups))["backups"], key=lambda each: each["age"])
    rows = [
        [each["name"], each["taken"], format_duration(each["age"]), each["verified"] or "no", each["state"]] for each in found
    ]
    return build_table_answer(
        "backups", ["NAME", "TAKEN", "AGE", "VERIFIED", "STATE"], rows, "There is no backup. To get one: back up the cluster"
    )


async def show_drift(question: Question) -> Answer:
    from sloth.assistant.answer_drift_question import find_drift

    return await find_drift(question.scope)


async def show_security_scan(question: Question) -> Answer:
    from sloth.assistant.run_security_scan import build_scan_answer

    return await build_scan_answer(question.scope)

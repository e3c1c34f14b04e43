"""Intents about the past and the future: changes, forecasts, cost, capacity. All raise SlothError."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime

from sloth.assistant.answer_type import Answer
from sloth.assistant.intents.object_questions import build_table_answer, find_kind, parse_time_span
from sloth.assistant.intents.propose_workload_changes import parse_resource_amount
from sloth.assistant.intents.question_context import WORKLOADS, NotUnderstoodError, Question
from sloth.errors import UsageError
from sloth.fleet.request_scope import Scope
from sloth.kube import EVERYWHERE
from sloth.kube.workloads.times import format_duration

_MOST_CHANGES = 30


async def _narrow_scope(question: Question) -> Scope:
    """Return the scope narrowed to the namespace that the question names, or to the namespace of the named object."""
    namespace = question.request.namespace or question.scope.namespace
    if question.names_object and not await find_kind(question, question.request.words):
        try:
            target = await question.find()
        except UsageError as error:
            if error.code != "assistant/unknown-name":
                raise
            raise NotUnderstoodError from None
        namespace = target.name if target.kind == "namespaces" else target.namespace
    return replace(question.scope, namespace="" if namespace == EVERYWHERE else namespace)


async def show_changes(question: Question) -> Answer:
    from sloth.fleet.change_timeline import read_changes

    target = await question.find() if question.names_object else None
    target_namespace = (
        (target.name if target.kind == "namespaces" else target.namespace) if target else question.request.namespace
    )
    found = await read_changes(replace(question.scope, namespace=target_namespace or question.scope.namespace))
    now, seconds = datetime.now(UTC), parse_time_span(question) or float("inf")
    if target and target.kind != "namespaces":
        found = [each for each in found if each.about and f"{each.about.name}-".startswith(f"{target.name}-")]
    ages = [((now - each.at).total_seconds(), each) for each in found if each.source != "event" or each.tone == "neutral"]
    rows = [[format_duration(max(age, 0)), each.subject, each.summary, each.by] for age, each in ages if age <= seconds]
    question.notes += (f"The newest {_MOST_CHANGES} of {len(rows)}:",) if len(rows) > _MOST_CHANGES else ()
    return build_table_answer("changes", ["AGO", "WHAT", "CHANGE", "BY"], rows[:_MOST_CHANGES], "No change is known.")


async def show_report(question: Question) -> Answer:
    from sloth.assistant import insights  # its rules are slow to import

    find = {"forecast": insights.forecast, "anomalies": insights.anomalies, "suggest": insights.suggest}[question.request.intent]
    return await find(await _narrow_scope(question))


async def show_cost(question: Question) -> Answer:
    from sloth.assistant import insights

    scope, by = await _narrow_scope(question), question.get("by").lower()
    if by in ("pool", "node"):
        return await insights.cost(scope, "pool")
    return await insights.cost(scope, "namespace" if by == "namespace" or not (by or scope.namespace) else "workload")


async def simulate_failure(question: Question) -> Answer:
    from sloth.assistant import insights

    names = []
    for word in question.request.words.split():
        if word not in ("node", "nodes", "worker", "machine", "zone"):
            try:
                names.append((await question.find(["nodes"], word)).name)
            except UsageError:
                if question.request.unsure:
                    raise NotUnderstoodError from None
                names.append(word)  # perhaps a zone
    return await insights.simulate_failure(replace(question.scope, namespace=""), names, question.get("zone"))


async def count_fitting_pods(question: Question) -> Answer:
    from sloth.assistant import insights

    requests = {"cpu": question.get("cpu")} if question.get("cpu") else {}
    if question.get("memory"):
        requests["memory"] = parse_resource_amount("memory", question.get("memory"), question.get("unit"))
    what = requests or await question.find((*WORKLOADS, "pods"))
    return await insights.count_fitting_pods(replace(question.scope, namespace=""), what)

"""Intents that show objects, or ask for the cause of a fault. All raise SlothError."""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress
from dataclasses import replace
from functools import partial

from sloth.assistant import cluster_queries
from sloth.assistant.answer_type import Answer
from sloth.assistant.diagnosis import run_diagnosis as explaining
from sloth.assistant.english.all_rules_and_examples import EXAMPLES
from sloth.assistant.english.normalization import normalize_sentence
from sloth.assistant.intents.propose_workload_changes import find_workload, list_containers
from sloth.assistant.intents.question_context import WITH_LOGS, NotUnderstoodError, Question
from sloth.assistant.log_search import MOST_LINES, LogSearch, search_logs
from sloth.errors import SlothError, UsageError
from sloth.fleet.plans.store import PlanStore
from sloth.fleet.request_scope import Scope
from sloth.kube import EVERYWHERE, Resource
from sloth.kube.plain_table import align_columns, format_cell
from sloth.kube.resource import format_object_key
from sloth.kube.selectors_patches_and_pages import Select, format_label_selector
from sloth.kube.workloads.object_health import summarize_state

_SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 7 * 86400, "t": 86400, "y": 2 * 86400}  # also today, yesterday
_OBJECT = re.compile(r"[A-Z]\w+ \S+/\S+|Node \S+")
_PLAIN_CALLEE = re.compile(r"(?!.*dns)((?:the )?[\w-]+(?: service)?)(:\d+| (?:on|at) .+)?")  # with its port
_PARTS_OF_CLUSTER = ("api server", "control plane", "controller manager", "name resolution")
_KIND_WORDS = {"workloads": "deployments", "apps": "deployments", "workers": "nodes", "machines": "nodes", "volumes": "pvc"}
_KIND_WORDS |= {"autoscalers": "hpa", "budgets": "pdb", "claims": "pvc"}


def build_help_answer() -> Answer:
    parts = ["\n  ".join([f"{title}:", *examples]) for title, examples in EXAMPLES.items()]
    ending = "Other wordings work, too. A plan changes nothing until you approve it: sloth approve DIGEST"
    return Answer(kind="help", text="\n\n".join([*parts, ending]), data={"examples": EXAMPLES})


async def show_help(question: Question) -> Answer:
    return build_help_answer()


async def list_plans(question: Question) -> Answer:
    """List the waiting plans. This also answers `yes`, because a sentence never approves a plan."""
    kept = await asyncio.to_thread(PlanStore.of(question.scope).list)
    plans = tuple(each.plan for each in reversed(kept) if each.origin.matches_cluster(question.scope.cluster))
    text = ""
    if question.request.intent == "approve":
        text, plans = "A plan is approved by its digest only. This is the latest:", plans[-1:]
    return Answer(kind="plans", text=text if plans else "No plan is waiting.", plans=plans)


def parse_time_span(question: Question) -> float | None:
    unit = question.get("unit")[:1].lower()
    return float(question.get("span", "1")) * _SECONDS[unit] if unit else None


async def find_kind(question: Question, words: str) -> Resource | None:
    """Return the resource kind that `words` name, such as `pods` or `config maps`.

    Return None unless the words consist only of the name of a kind.
    """
    word = words.replace(" ", "")
    if word and word != "it" and "/" not in word:
        with suppress(UsageError):
            return await question.scope.client.resource(_KIND_WORDS.get(word, word))
    return None


async def show_objects(question: Question) -> Answer:
    """Show the table of a kind, or the row of one object."""
    if only := question.get("only"):
        question.request = replace(question.request, words=only.lower(), unsure=True)
    if kind := await find_kind(question, question.request.words):
        return await _fetch_table(question.scope, kind.full_name, question.request.namespace, Select(question.get("labels")))
    target = await question.find()
    return await _fetch_table(question.scope, target.kind, target.namespace, Select(fields=f"metadata.name={target.name}"))


async def _fetch_table(scope: Scope, kind: str, namespace: str, select: Select) -> Answer:
    """Return the API server's table. If the table shows no status, as for many custom kinds, sloth's verdict is added."""
    table = await cluster_queries.list_as_table(scope, kind, namespace, labels=str(select.labels), fields=str(select.fields))
    heads, rows = table.data["columns"], table.data["rows"]
    if not rows or heads[-2:] not in (["NAME", "CREATED AT"], ["NAME", "AGE"]) or not table.data["complete"]:
        return table
    list_namespace = EVERYWHERE if heads[0] == "NAMESPACE" else namespace or scope.namespace or None
    items = (await scope.client.page(kind, list_namespace, select=select, limit=len(rows))).items
    states = {
        format_object_key(each) if list_namespace == EVERYWHERE else each["metadata"]["name"]: summarize_state(each)[1]
        for each in items
    }
    if not any(states.values()):
        return table
    rows = [[*row[:-1], states.get("/".join(row[:-1]), ""), row[-1]] for row in rows]
    return build_table_answer(kind, [*heads[:-1], "STATUS", heads[-1]], rows, "")


async def show_pods(question: Question) -> Answer:
    target, scope = await question.find(), question.scope
    if target.kind == "namespaces":
        return await cluster_queries.list_as_table(scope, "pods", target.name)
    if target.kind == "nodes":
        return await cluster_queries.list_as_table(
            scope, "pods", question.request.namespace or EVERYWHERE, fields=f"spec.nodeName={target.name}"
        )
    item = await question.read(target)
    selector = (item.get("spec") or {}).get("selector")
    if target.kind == "pods":
        pods = [item]
    elif selector:
        labels = format_label_selector({"matchLabels": selector} if target.kind == "services" else selector)
        pods = (await scope.client.page("pods", target.namespace, select=Select(labels), limit=cluster_queries.MOST_ROWS)).items
    else:
        return Answer(kind="table", text=format_cell(f"{target} selects no pods."))
    rows = [
        [pod["metadata"]["name"], format_cell(summarize_state(pod)[1]), pod["spec"].get("nodeName", "<none>")] for pod in pods
    ]
    return build_table_answer("pods", ["NAME", "STATUS", "NODE"], rows, f"{target} has no pods.")


async def show_all_pods(question: Question) -> Answer:
    return await cluster_queries.list_as_table(question.scope, "pods", question.request.namespace)


def build_table_answer(kind: str, heads: list[str], rows: list[list[str]], if_empty: str) -> Answer:
    rows = [[format_cell(each) for each in row] for row in rows]
    data = {"kind": kind, "columns": heads, "rows": rows, "complete": True}
    return Answer(kind="table", text=align_columns([heads, *rows]) if rows else format_cell(if_empty), data=data)


async def show_images(question: Question) -> Answer:
    target, item = await find_workload(question)
    rows = [[each["name"], each.get("image", "")] for each in list_containers(target, item)]
    return build_table_answer("containers", ["CONTAINER", "IMAGE"], rows, "")


async def describe_object(question: Question) -> Answer:
    target = await question.find()
    return await cluster_queries.describe_object(question.scope, target.kind, target.name, target.namespace)


async def show_logs(question: Question) -> Answer:
    target, since = await question.find(WITH_LOGS), parse_time_span(question)
    search = LogSearch(
        container=question.get("container"),
        previous=bool(question.get("previous")),
        since=since,
        errors=bool(question.get("errors")),
        tail=int(question.get("tail", str(MOST_LINES) if since else "50")),
    )
    return await search_logs(question.scope, f"{target.kind}/{target.name}", target.namespace, search)


async def show_events(question: Question) -> Answer:
    read = partial(
        cluster_queries.list_events, question.scope, warnings=bool(question.get("warnings")), since=parse_time_span(question)
    )
    if not question.names_object:
        return await read(question.request.namespace)
    target = await question.find()
    if target.kind == "namespaces":
        return await read(target.name)
    return await read(target.namespace or EVERYWHERE, kind=target.kind, name=target.name)


async def show_health(question: Question) -> Answer:
    """Report the health of both nodes and workloads. A cluster with healthy nodes but a crashing workload is not healthy."""
    if question.names_object or question.request.namespace:
        return await explain_problem(question)
    health, found = await asyncio.gather(
        cluster_queries.check_health(question.scope), explaining.diagnose_target(question.scope, None)
    )
    text = found.text
    if not health.data["healthy"]:
        below = "\n".join(line for line in health.text.splitlines() if not line.startswith("healthy  "))
        text = below if found.data["verdict"] == "healthy" else f"{found.text}\nBelow the workloads: {below}"
    healthy = health.data["healthy"] and found.data["verdict"] == "healthy"
    details = f"{found.data['details']}\n\nBelow the workloads: {health.text}"
    return replace(
        health, text=text, data={**health.data, **found.data, "healthy": healthy, "details": details}, plans=found.plans
    )


async def explain_problem(question: Question) -> Answer:
    """Diagnose the subject of the question.

    The words are passed on unresolved, because the diagnosis also works while the API server is down.
    """
    request, scope = question.request, question.scope
    if request.unsure and request.words not in _PARTS_OF_CLUSTER:
        try:
            target = await question.find()
        except SlothError:  # the API server may be down, which the diagnosis of a complaint finds out
            raise NotUnderstoodError from None
        question.notes = ()  # the diagnosis shows the guess
        return await explaining.diagnose_target(scope, target, complaint=question.text)
    is_follow_up = not request.words and not request.namespace and (request.intent == "fix" or question.get("bare"))
    if question.names_object or (is_follow_up and question.subject):
        words = question.build_target_query()
    else:
        namespace = request.namespace or scope.namespace
        words = f"namespaces/{namespace}" if namespace not in ("", EVERYWHERE) else ""
    answer = await explaining.diagnose_target(scope, words or None, complaint=question.text)
    subjects = {each["subject"] for each in answer.data["causes"]}
    if (not words or words.startswith("namespaces/")) and len(subjects) == 1 and _OBJECT.fullmatch(only := subjects.pop()):
        words = only
    question.subject = words
    return answer


async def explain_connectivity(question: Question) -> Answer:
    source, destination = (question.get(each).lower() for each in ("source", "destination"))
    namespace, callee = question.request.namespace, _PLAIN_CALLEE.fullmatch(destination)
    if callee and namespace in normalize_sentence(question.text).lower().split()[-2:]:  # at the end, it is that of both
        destination = f"{callee[1]} in {namespace}{callee[2] or ''}"
    return await explaining.diagnose_connection(
        question.scope, question.build_target_query(source), destination, complaint=question.text
    )


async def explain_blocked_drain(question: Question) -> Answer:
    if not question.request.words and not question.subject:
        return await explaining.diagnose_target(question.scope, None)
    return await explaining.diagnose_drain(question.scope, (await question.find(["nodes"])).name)

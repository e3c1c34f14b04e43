"""Detects and answers questions about an application.

The answer comes from the application's health verdict, or from the intent for one of the application's parts.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from sloth.assistant.answer_type import Answer
from sloth.assistant.describe_applications import describe_applications, list_applications, select_processes
from sloth.assistant.diagnosis.merge_application_verdicts import part_to_target
from sloth.assistant.english.match_sentence_to_rules import MAX_SENTENCE_LENGTH, Request
from sloth.assistant.english.normalization import split_clauses
from sloth.assistant.english.parse_application_question import ApplicationQuestion, parse_application_question
from sloth.assistant.intents.diagnose_unparsed_sentence import describes_fault, starts_with_change_verb
from sloth.assistant.intents.find_mentioned_objects import find_mentions
from sloth.assistant.intents.handler_table import INTENTS
from sloth.assistant.intents.question_context import Question
from sloth.assistant.object_lookup import Target
from sloth.errors import SlothError, UsageError
from sloth.health.app_observation_types import Process
from sloth.health.applications.verdict import Verdict

_WORKLOAD_INTENTS = (
    "logs",
    "describe",
    "top",
    "why",
    "pods",
    "events",
    "changed",
    "cost",
    "fit",
    "forecast",
    "suggest",
    "images",
)
_CLUSTER_INTENTS = ("versions", "backups", "certificates", "changed", "show", "health", "why")
_CLUSTER_KINDS = ("workers", "jobs", "cronjobs")
_DEFINITION = re.compile("what (?:is|are) an? ", re.IGNORECASE)
_ASKS = re.compile(r"(?:how|what|where|when|why|which|if|is|are|does|did|will|would|should|(?:do|can) (?:i|we))\b", re.IGNORECASE)
_SPAN = re.compile(r"\b(?:last|past) (?:(?P<span>\d+) )?(?P<unit>minute|hour|day)s?\b", re.IGNORECASE)
_ERRORS = re.compile(r"\b(?:errors?|exceptions?|tracebacks?|5\d\ds?)\b", re.IGNORECASE)
_ANY_APPLICATION = Verdict(name="NAME", namespace="NAMESPACE", severity="unknown", words="")
_TITLES = {"changed": "changes", "describe": "settings", "top": "CPU and memory", "why": "diagnosis", "processes": "parts"}


async def answer_about_applications(question: Question, *, may_guess: bool) -> Answer | None:
    """Answer a question about applications, or return None if the question is about something else.

    Unless `may_guess` is true, all words must be known. Raises SlothError.
    """
    request, text = question.request, question.text
    is_order = bool(request.changes or starts_with_change_verb(text))
    if len(text) > MAX_SENTENCE_LENGTH or not (may_guess or (not is_order and _may_concern_application(request, text))):
        return None
    try:
        known = [app for app in await list_applications(question.scope) if request.namespace in ("", "*", app.namespace)]
        found = parse_application_question(text, known)
        if not may_guess and _has_reliable_intent(request):
            found = replace(found, task=None)
        if (
            not known
            or (is_order and not found.task)
            or not await _is_about_application(question, found, known, may_guess=may_guess)
        ):
            return None
    except SlothError:  # the other intents work without the API server, or report its failure
        return None
    is_plural = any(word.endswith("s") for word in found.role_words)
    apps = found.applications or (() if is_plural else _recall_application(question, known)) or known
    if found.task and (advice := found.task.explain(apps[0] if len(apps) == 1 else _ANY_APPLICATION)):
        if is_order and not any(map(_ASKS.match, split_clauses(text))):  # a script must not take advice for a change
            raise UsageError("assistant/not-understood", "nothing was planned", detail=advice, hint="sloth ask help")
        question.notes += (advice,)
    return await _answer_topic(question, found, apps, may_guess=may_guess)


async def _answer_topic(question: Question, found: ApplicationQuestion, apps: Sequence[Verdict], *, may_guess: bool) -> Answer:
    request = question.request
    parts = found.processes or [role for role in found.roles if role != "web"]
    processes = [each for app in apps for each in select_processes(app, parts or ["web"])]
    is_complaint = may_guess and found.topic != "logs" and describes_fault(question.text)
    topic = "why" if is_complaint else _choose_topic(request, found)
    if found.task:
        topic = "health" if found.task.topic in _WORKLOAD_INTENTS and len(processes) != 1 else found.task.topic
    if topic in ("", "summary") or not _is_topic_useful(topic, processes):
        topic = "processes" if parts else "summary"
    if may_guess and not (found.task and found.task.text):
        title = (
            " and ".join(dict.fromkeys(each.role for each in processes) or parts)
            if topic == "processes" and parts
            else _TITLES.get(topic, topic)
        )
        lead = "sloth has no closer answer than" if topic == "summary" else "This is taken as:"
        question.notes += (f"{lead} the {title} of {', '.join(app.name for app in apps)}.",)
    workloads = [part_to_target(each.about) for each in processes]
    if topic in _WORKLOAD_INTENTS:
        return await _ask_about_workload(question, topic, workloads)
    answer = await describe_applications(question.scope, apps, topic, parts, with_commands=not found.task)
    may_mean_cluster = request.words in _CLUSTER_KINDS or not (request.words or found.applications)
    if may_mean_cluster and request.intent in _CLUSTER_INTENTS and not may_guess:
        with suppress(UsageError):  # `which version` may also mean Kubernetes, so both are answered
            whole = await INTENTS[request.intent](replace(question, notes=()))
            return replace(whole, text=f"{answer.text}\n\nIn the whole cluster:\n{whole.text}")
    question.subject = ""
    if len(workloads) == 1:
        question.remember(workloads[0])
    return answer


def _recall_application(question: Question, known: Sequence[Verdict]) -> list[Verdict]:
    """Return the application whose site the conversation is about, if any."""
    return [app for app in known if question.subject == f"deployments.apps/{app.name} in {app.namespace}"]


def _may_concern_application(request: Request, text: str) -> bool:
    """Return whether the sentence may be about an application.

    This avoids API requests for a sentence that a rule matches and that has no word for an application or its topics.
    """
    if request.intent not in ("", *_WORKLOAD_INTENTS, *_CLUSTER_INTENTS) or _DEFINITION.match(text):
        return False
    found = parse_application_question(text, ())
    return request.intent in ("", "show") or bool(found.roles) or found.topic not in ("", "why", "summary", "top", "describe")


async def _is_about_application(
    question: Question, found: ApplicationQuestion, known: Sequence[Verdict], *, may_guess: bool
) -> bool:
    request = question.request
    unexplained = [word for word in found.unknown if not request.intent or word in request.words.split()]
    is_named = bool(found.applications)
    if (unexplained and not may_guess) or (found.is_about_cluster and not is_named):
        return False
    if not (is_named or found.roles):
        has_other_name = unexplained and request.intent and not request.unsure
        means_subject = found.topic in _WORKLOAD_INTENTS or re.search(r"\bits?\b", question.text)
        has_other_subject = means_subject and question.subject and not _recall_application(question, known)
        has_topic = found.topic not in ("", "why", "summary", "top") or (may_guess and found.task)
        if not has_topic or (has_other_name and not found.task) or has_other_subject:
            return False
    if is_named and not unexplained:
        return True
    is_own_worker = found.task and any(select_processes(app, set(found.roles) & {"worker"}) for app in known)  # not a node
    mentions = await find_mentions(
        question.scope, " ".join([*unexplained, *(() if is_named or is_own_worker else found.role_words)])
    )
    own = {(each.about.namespace, each.about.name) for app in known for each in app.processes}
    others = [each for meanings in mentions.objects for each in meanings if (each.namespace, each.name) not in own]
    return not others and not set(mentions.namespaces).intersection(unexplained)


def _choose_topic(request: Request, found: ApplicationQuestion) -> str:
    if found.topic in ("versions", "backups", "certificate", "address"):
        return found.topic
    return request.intent if _has_reliable_intent(request) else found.topic


def _has_reliable_intent(request: Request) -> bool:
    """Return whether the parsed intent can be trusted.

    The rules mistake `uses` for a question about load, and `sent` for a typo of `spent`.
    """
    return request.intent in _WORKLOAD_INTENTS and request.intent not in ("why", "top") and not request.is_corrected


def _is_topic_useful(topic: str, processes: Sequence[Process]) -> bool:
    """Return whether an answer about `topic` is more useful than the states of the application's parts.

    The states are more useful for a diagnosis of several parts, and for the log of a job that has not run.
    """
    if topic == "why":
        return len(processes) == 1 and processes[0].role != "job"
    return topic not in _WORKLOAD_INTENTS or any(each.role != "job" or each.last_run or topic != "logs" for each in processes)


async def _ask_about_workload(question: Question, intent: str, workloads: Sequence[Target]) -> Answer:
    """Hand the question to the intent for one workload. Raises SlothError."""
    if len(workloads) > 1:
        summary, hint = f"the question may mean {len(workloads)} workloads", f"name one, such as {workloads[0].name}"
        raise UsageError("assistant/ambiguous-name", summary, detail="\n".join(map(str, workloads)), hint=hint)
    question.remember(workloads[0])
    values = dict(question.request.values) if question.request.intent == intent else {}
    if intent == "logs" and not values:
        span = _SPAN.search(question.text)
        values = (span.groupdict("1") if span else {}) | ({"errors": "yes"} if _ERRORS.search(question.text) else {})
    question.request = Request(intent, "it", values=values)
    return await INTENTS[intent](question)

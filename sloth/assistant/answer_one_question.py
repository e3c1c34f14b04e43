"""Answers one question of a conversation: with a built-in intent if one matches, and otherwise with the model, if any."""

from __future__ import annotations

import re
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Literal

from sloth.assistant.answer_type import Answer
from sloth.assistant.english.all_rules_and_examples import RULES
from sloth.assistant.english.match_sentence_to_rules import Request, parse_sentence
from sloth.assistant.intents.answer_application_questions import answer_about_applications
from sloth.assistant.intents.diagnose_unparsed_sentence import answer_complaint, is_misparsed_change_request
from sloth.assistant.intents.did_you_mean import UnparsedSentenceError, list_interpretations
from sloth.assistant.intents.find_mentioned_objects import Mentions, find_mentions
from sloth.assistant.intents.handler_table import CLUSTER_WIDE_INTENTS, INTENTS
from sloth.assistant.intents.question_context import NotUnderstoodError, Question
from sloth.errors import SlothError, UsageError
from sloth.fleet.plans.plan import SHORT_DIGEST_LENGTH
from sloth.fleet.request_scope import Scope
from sloth.model.text_formatting import make_printable

if TYPE_CHECKING:
    from sloth.assistant.model.tool_calling_loop import ToolUse

Use = Literal["both", "intents", "model"]
MAX_QUESTION_LENGTH = 8000  # characters of a question
_SHORT_SENTENCE = 8  # words; in a longer one, a word that the rules leave over is seldom a name
_KEPT_MESSAGES = 200
_NO_REQUEST = Request("")
_AS_PULL_REQUEST = re.compile(r"\b(?:as|in|via|by|with) (?:an? )?(?:(?:pull|merge)[ -]request|pr|mr)[.!?]?$", re.IGNORECASE)


@dataclass
class Memory:
    """The context of a conversation: the current subject, the last question that the rules answered, and the model's messages."""

    subject: str = ""
    question: str = ""
    messages: list[dict[str, Any]] = field(default_factory=list)


async def answer_question(
    scope: Scope, text: str, memory: Memory, use: Use = "both"
) -> AsyncGenerator[str | ToolUse | Answer, None]:
    """Yield the model's text and tool calls as they arrive, and finally the answer. Changes only `memory`. Raises SlothError."""
    if len(text) > MAX_QUESTION_LENGTH:
        raise UsageError(
            "assistant/not-understood", f"a question has at most {MAX_QUESTION_LENGTH} characters", hint="sloth ask help"
        )
    failure = None
    words, for_git = _AS_PULL_REQUEST.subn("", text.strip())
    request = _parse_request(words, memory) or _NO_REQUEST
    if use != "model":
        try:
            answer = await _answer_with_intents(scope, words, request, memory)
        except NotUnderstoodError:
            pass
        except UsageError as error:
            if error.code != "assistant/unknown-name" or request.changes:
                raise
            failure = error  # the word may have been no name: `what is a mesh`
        else:
            yield _offer_pull_requests(answer) if for_git else answer
            return
    from sloth.assistant.model.choose_llm_and_shared_data import find_model  # intents need no HTTP client

    has_similar_names = failure and failure.detail
    if not (model := await find_model(scope) if use != "intents" and not has_similar_names else None):
        if use == "model":
            hint = "set SLOTH_MODEL_URL and SLOTH_MODEL, or spec.assistant.model"
            raise UsageError("assistant/not-understood", "no model is set up", hint=hint)
        yield await _guess_application_answer(scope, text, request, memory) or await _answer_without_rule(
            scope, text, memory, failure
        )
        return
    from sloth.assistant.model.tool_calling_loop import ModelChat

    async with aclosing(ModelChat(scope, model, memory.messages).ask(text)) as pieces:
        async for piece in pieces:
            yield piece
    memory.subject = memory.question = ""  # `it` is now what the model spoke of


async def _guess_application_answer(scope: Scope, text: str, request: Request, memory: Memory) -> Answer | None:
    """Answer a sentence about an application, although some of its words are unknown. Raises SlothError."""
    question = Question(scope, request, memory.subject, text=text)
    answer = await answer_about_applications(question, may_guess=True)
    return answer and _finish_answer(question, answer, memory)


async def _answer_without_rule(scope: Scope, text: str, memory: Memory, failure: UsageError | None) -> Answer:
    """Diagnose a complaint that no rule matches. Reject any other sentence, and list its possible interpretations.

    `failure` is the error about a word that was mistaken for a name.
    """
    if failure and failure.detail:
        raise failure
    try:
        mentions = await find_mentions(scope, text)
    except UsageError:
        memory.subject = ""
        raise
    except SlothError:  # the diagnosis works also while the API server is down
        mentions = Mentions()
    if failure and not mentions.objects and (len(text.split()) <= _SHORT_SENTENCE or not mentions.namespaces):
        raise failure
    question = Question(scope, Request("why"), memory.subject, text=text)
    answer = await answer_complaint(question, mentions)
    if not answer:
        if mentions.objects:
            memory.subject = ""  # `it` must not mean the object before these
        raise UnparsedSentenceError(text, list_interpretations(text, mentions))
    memory.subject, memory.question = question.subject, "what is wrong"
    return answer


def _offer_pull_requests(answer: Answer) -> Answer:
    """Append the command that opens a pull request for each plan. A push is an action too, so it is left to the user."""
    lines = [f"To open the pull request: sloth propose {plan.digest[:SHORT_DIGEST_LENGTH]} --pr" for plan in answer.plans]
    return replace(answer, text="\n".join(filter(None, (answer.text, *lines))))


def _parse_request(text: str, memory: Memory) -> Request | None:
    request = parse_sentence(text, RULES)
    if request and is_misparsed_change_request(text, request):
        return None
    if request and request.intent == "again":
        last = parse_sentence(memory.question, RULES)
        last = last if last and not last.changes and last.intent != "again" else Request("show")
        return replace(last, words=request.words, namespace=request.namespace, unsure=request.unsure)
    if request and request.words == "it" and memory.messages and not memory.question:
        return None  # the model has answered last
    return request


async def _answer_with_intents(scope: Scope, text: str, request: Request, memory: Memory) -> Answer:
    question = Question(scope, request, memory.subject, text=text)
    is_for_model = not request.intent and memory.messages and not memory.question  # the model has answered last
    try:
        answer = None if is_for_model else await answer_about_applications(question, may_guess=False)
        if not answer:
            if not request.intent or (request.intent in CLUSTER_WIDE_INTENTS and request.namespace not in ("", "*")):
                raise NotUnderstoodError
            answer = await INTENTS[request.intent](question)
    except UsageError as error:
        # After a name that was not found, `it` must not mean the object before.
        memory.subject = "" if error.code.endswith("-name") else question.subject
        if (
            request.changes
            and error.code.endswith("-name")
            and (guess := await _guess_application_answer(scope, text, request, memory))
        ):
            return guess
        raise
    if parse_sentence(text, RULES) == request:
        memory.question = text
    return _finish_answer(question, answer, memory)


def _finish_answer(question: Question, answer: Answer, memory: Memory) -> Answer:
    """Remember the subject, and put the notes before the answer."""
    memory.subject, memory.question = question.subject, memory.question or question.text
    # Never the answer itself: it may have logs and values that the model may not see.
    said = f"(answered by sloth itself{f', about {question.subject}' if question.subject else ''})"
    intent = question.request.intent or answer.kind
    if len(memory.messages) < _KEPT_MESSAGES:
        memory.messages += [{"role": "user", "content": f"({intent})"}, {"role": "assistant", "content": said}]
    return replace(answer, text=make_printable("\n".join(filter(None, (*question.notes, answer.text))), lines=True))

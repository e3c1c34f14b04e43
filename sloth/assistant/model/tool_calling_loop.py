"""Runs the conversation loop between a language model and the assistant's tools."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass, field
from typing import Any

from sloth.assistant.answer_type import Answer
from sloth.assistant.model.assemble_streamed_reply import Call, Message, Reply
from sloth.assistant.model.chat_completions_client import ModelClient
from sloth.assistant.model.choose_llm_and_shared_data import Model
from sloth.assistant.model.classify_llm_server_errors import ContextOverflow
from sloth.assistant.model.token_budget import Budget, measure_json_bytes, truncate_middle
from sloth.assistant.tools.definitions import TOOLS
from sloth.assistant.tools.run_tool_calls import INSTRUCTIONS, Result, Toolbox
from sloth.errors import UsageError
from sloth.fleet.plans.plan import Plan
from sloth.fleet.request_scope import Scope
from sloth.model.text_formatting import make_printable

MOST_TURNS, MOST_CALLS = 12, 8  # requests for a question, and calls in a request
_MOST_REPEATS = _MOST_MISTAKES = _MOST_OVERFLOWS = 3
# A call in the model's own notation, which a server without the right template or parser passes on as text.
_UNPARSED_CALL = re.compile(
    r'(?:^|</think>|<tool_call>|\[TOOL_CALLS\])\s*(?:```\w*\s*)?\[?\{\s*"name":\s*"(\w+)",\s*"(?:arguments|parameters)"'
)


@dataclass(frozen=True)
class ToolUse:
    """A tool call that the model makes. `arguments` is safe to print."""

    name: str
    arguments: str


@dataclass
class _QuestionState:
    messages: list[Message]
    texts: list[str] = field(default_factory=list)
    plans: dict[str, Plan] = field(default_factory=dict)
    calls: Counter[tuple[str, str]] = field(default_factory=Counter)
    mistakes: int = 0  # turns in a row without one well-formed call


class ModelChat:
    """A conversation with a model. `messages` is the history as JSON; a question that fails leaves the history unchanged."""

    def __init__(self, scope: Scope, model: Model, messages: list[Message]) -> None:
        self.messages = messages
        self._client, self._toolbox = ModelClient(model), Toolbox(scope, model.share)
        where = f"The cluster is {scope.cluster.name}." + (f" The namespace is {scope.namespace}." if scope.namespace else "")
        self._system = {"role": "system", "content": f"{INSTRUCTIONS} {where}"}
        self._tools = [
            {"type": "function", "function": {"name": each.name, "description": each.description, "parameters": each.schema}}
            for each in TOOLS.values()
        ]
        self._budget = Budget(model.context, measure_json_bytes([self._system, self._tools]))

    async def ask(self, text: str) -> AsyncGenerator[str | ToolUse | Answer, None]:
        """Yield the streamed text and each tool call, and finally the whole answer with its plans. Raises SlothError."""
        asked = {"role": "user", "content": await self._toolbox.hide_secrets(text)}
        question = _QuestionState([*(dict(each) for each in self.messages), asked])
        for _ in range(MOST_TURNS):
            reply = Reply()
            async with aclosing(self._stream_completion(question.messages, reply)) as pieces:
                async for piece in pieces:
                    yield _append_answer_text(question, piece)
            question.messages.append(reply.as_message())
            if not reply.calls:
                if note := _check_final_reply(reply, question):
                    yield _append_answer_text(question, note)
                self.messages[:] = question.messages
                yield Answer(kind="model", text="".join(question.texts).strip(), plans=tuple(question.plans.values()))
                return
            if reply.text.strip():
                yield _append_answer_text(question, "\n")
            async with aclosing(self._call_tools(question, reply)) as uses:
                async for use in uses:
                    yield use
        raise _build_stuck_error(f"the model has no answer after {MOST_TURNS} steps", question)

    async def _stream_completion(self, messages: list[Message], reply: Reply) -> AsyncGenerator[str, None]:
        budget = self._budget
        for _ in range(_MOST_OVERFLOWS + 1):
            if not budget.fit(messages):
                break
            try:
                async with aclosing(
                    self._client.complete([self._system, *messages], self._tools, budget.answer_tokens, reply)
                ) as pieces:
                    async for piece in pieces:
                        yield piece
            except ContextOverflow as overflow:
                if reply.text or reply.calls:  # it came within the stream: the context was full while the model wrote
                    reply.finish = "length"
                    return
                budget.shrink(overflow.context, messages)
                continue
            if budget.was_prompt_truncated(messages, reply.prompt_tokens):
                budget.context = min(budget.context, max(4096, reply.prompt_tokens))
            return
        summary = f"the question does not fit the model's context of {budget.context} tokens"
        raise UsageError("assistant/model-context", summary, hint="ask a shorter one, or give the model a larger context")

    async def _call_tools(self, question: _QuestionState, reply: Reply) -> AsyncGenerator[ToolUse, None]:
        results = []
        for number, call in enumerate(reply.calls):
            arguments = call.read_arguments()
            if reply.finish == "length":
                result = Result.refuse("your answer reached its limit, so no call was run: make it shorter")
            elif number >= MOST_CALLS:
                result = Result.refuse(f"at most {MOST_CALLS} calls at once")
            elif arguments is None:
                result = Result.refuse("the arguments are not a JSON object")
            else:
                yield _record_tool_use(question, call, arguments)
                result = await self._toolbox.call(call.name, arguments)
            question.plans |= {each.digest: each for each in result.plans}
            content = truncate_middle(result.text, self._budget.max_result_size)
            question.messages.append({"role": "tool", "tool_call_id": call.id, "content": content})
            results.append(result)
        question.mistakes = question.mistakes + 1 if all(each.malformed for each in results) else 0
        if question.mistakes == _MOST_MISTAKES:
            raise _build_stuck_error(f"the model made invalid calls {_MOST_MISTAKES} times in a row", question, results[-1].text)


def _append_answer_text(question: _QuestionState, text: str) -> str:
    question.texts.append(make_printable(text.replace("\r", ""), lines=True))
    return question.texts[-1]


def _record_tool_use(question: _QuestionState, call: Call, arguments: dict[str, Any]) -> ToolUse:
    use = ToolUse(make_printable(call.name)[:60], make_printable(json.dumps(arguments, ensure_ascii=False, sort_keys=True)))
    question.calls[use.name, use.arguments] += 1
    if question.calls[use.name, use.arguments] > _MOST_REPEATS:
        raise _build_stuck_error(f"the model repeats the same call of {use.name}", question)
    return ToolUse(use.name, use.arguments if len(use.arguments) <= 200 else f"{use.arguments[:199]}…")


def _check_final_reply(reply: Reply, question: _QuestionState) -> str:
    if (found := _UNPARSED_CALL.search(reply.text)) and found[1] in TOOLS and not question.plans:
        summary = f"the model wrote its call of {found[1]} as text, so it was not run"
        hint = "choose a model that can call tools, or the server's template and tool parser for this one"
        raise UsageError("assistant/model-no-tools", summary, hint=hint)
    if not "".join(question.texts).strip() and not question.plans:
        reason = {"length": "it used up its tokens", "content_filter": "its provider's filter stopped it"}.get(reply.finish, "")
        raise _build_stuck_error("the model gave no answer", question, reason)
    return "\n(The answer was cut at the model's limit.)" if reply.finish == "length" else ""


def _build_stuck_error(summary: str, question: _QuestionState, detail: str = "") -> UsageError:
    waiting = [f"it proposed plan {each.digest[:8]}: {each.title}" for each in question.plans.values()]
    detail = make_printable("\n".join(filter(None, [detail[:500], *waiting])), lines=True)
    return UsageError("assistant/model-stuck", summary, detail=detail, hint="ask a narrower question, or use a larger model")

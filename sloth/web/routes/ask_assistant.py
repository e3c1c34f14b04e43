"""Questions to the assistant. The caller keeps the conversation: the server stores no chat."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import aclosing
from dataclasses import replace
from typing import Annotated, Any

import msgspec
from fastapi import APIRouter, Depends, Request
from pydantic import BaseModel, Field

from sloth.assistant.answer_one_question import MAX_QUESTION_LENGTH, Memory, Use, answer_question
from sloth.assistant.answer_type import Answer
from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.report import Report
from sloth.assistant.diagnosis.report_format import MOST_SHOWN, format_headline
from sloth.assistant.diagnosis.root_causes import investigate
from sloth.assistant.diagnosis.starting_points import start_at_target, start_survey
from sloth.assistant.object_lookup import Target
from sloth.fleet.change_timeline import Reference
from sloth.fleet.changes.parse_manifests import check_path_segments
from sloth.fleet.plans.plan import Plan
from sloth.fleet.plans.propose import propose
from sloth.fleet.request_scope import Scope
from sloth.health.applications.verdict import Verdict
from sloth.terminal.json_view import get_error_data
from sloth.web.convert_causes_to_findings import ShownFinding, convert_cause, link_finding_objects, locate_subject
from sloth.web.failures import serialize_error
from sloth.web.overview.data_sources import SourcesDep
from sloth.web.route_dependencies import CallerDep, ScopeDep, limit_rate
from sloth.web.routes.watch_objects_sse import EventStream, encode_event

router = APIRouter(prefix="/clusters/{cluster}/ask", tags=["assistant"])
_RATE = "60/minute"  # for each user: a question may cost a model's tokens, or a process


class Asking(BaseModel):
    """A question in plain words."""

    text: str = Field(min_length=1, max_length=MAX_QUESTION_LENGTH)
    use: Use = Field(default="both", description="With `both`, the model gets only questions that the rules do not understand.")
    memory: Memory = Field(
        default_factory=Memory, description="The `memory` of the previous answer, to continue the conversation."
    )


class Answered(BaseModel):
    """The assistant's answer. Never render `text` as HTML. `data` is the structured answer, whose shape depends on `kind`."""

    kind: str
    text: str
    data: Any
    plans: list[Plan]
    memory: Memory
    summary: str = Field(default="", description="The first words of a diagnosis; empty for other answers.")
    about: Reference | None = Field(default=None, description="The object of a diagnosis.")
    findings: list[ShownFinding] = Field(default=[], description="The first `causes` of a diagnosis, with their objects.")


class WantedFix(BaseModel):
    """A finding of the overview or of an object's summary."""

    code: str = Field(max_length=100)
    subject: str = Field(max_length=1000)
    summary: str = Field(
        default="", max_length=MAX_QUESTION_LENGTH, description="Distinguishes findings with the same code and subject."
    )
    seen_at: Reference | None = Field(default=None, description="The object whose summary contains the finding.")


class PlannedFix(BaseModel):
    """The current finding, or null if the problem is gone. Only a proved fix has a plan."""

    finding: ShownFinding | None = None
    plan: Plan | None = None


async def _add_verdicts_to_scope(scope: ScopeDep, sources: SourcesDep) -> Scope:
    """Give the assistant the verdicts that the caller sees on the pages."""

    async def read() -> list[Verdict] | None:
        is_offered = sources.has_machines and await sources.may_probe()
        return list((await sources.await_probe()).applications) if is_offered else None

    return replace(scope, read_shared_verdicts=read)


AskingScopeDep = Annotated[Scope, Depends(_add_verdicts_to_scope)]


def _build_answer_response(answer: Answer, memory: Memory) -> Answered:
    data = msgspec.to_builtins(answer.data)
    answered = Answered(kind=answer.kind, text=answer.text, data=data, plans=list(answer.plans), memory=memory)
    if answer.kind in ("diagnosis", "health") and "causes" in data:
        # Before the headline stand the names that were guessed. If only the machines are sick, the text has none.
        guesses, headline, _ = answer.text.partition(format_headline(data))
        answered.summary = guesses + headline if headline else ""
        answered.about = locate_subject(data["subject"])
        answered.findings = [link_finding_objects(row) for row in data["causes"][:MOST_SHOWN]]
    return answered


@router.post("")
async def ask_question(request: Request, caller: CallerDep, scope: AskingScopeDep, asking: Asking) -> Answered:
    """Answer a question, using your permissions. Changes nothing: any proposed change waits for your approval."""
    limit_rate(request, _RATE, "ask", caller.name)
    answers = [
        piece async for piece in answer_question(scope, asking.text, asking.memory, asking.use) if isinstance(piece, Answer)
    ]
    return _build_answer_response(answers[-1], asking.memory)


@router.post("/fix")
async def plan_fix(request: Request, caller: CallerDep, scope: AskingScopeDep, wanted: WantedFix) -> PlannedFix:
    """Diagnose a finding again, with probes, and propose a fix. The plan waits for your approval."""
    limit_rate(request, _RATE, "ask", caller.name)
    # A cause in a quota or a policy is found only from the workload that suffers.
    for origin in dict.fromkeys([locate_subject(wanted.subject) or wanted.seen_at, wanted.seen_at]):
        report = await _diagnose_origin(scope, origin)
        matching = [cause for cause in report.causes if (cause.code, cause.subject) == (wanted.code, wanted.subject)]
        if matching:
            cause = max(matching, key=lambda cause: cause.summary == wanted.summary)
            if cause.fix:
                return PlannedFix(finding=convert_cause(cause, report.ages), plan=await propose(scope, cause.fix))
            return PlannedFix(finding=convert_cause(_add_next_step(cause, report), report.ages))
    return PlannedFix()


def _add_next_step(cause: Cause, report: Report) -> Cause:
    """Add advice to a cause: which missing checks kept the cause from being proved, and what to do without a plan."""
    sentences = [*(f"Not checked: {gap}." for gap in report.gaps), cause.advice]
    if cause.guess:
        sentences.append("If the guess is right, make that change yourself: edit the object's YAML, or the file that defines it.")
    elif not cause.advice:
        sentences.append(f"Compare the evidence with the YAML of {cause.subject}, and correct it there.")
    return replace(cause, advice=" ".join(filter(None, sentences)))


async def _diagnose_origin(scope: Scope, origin: Reference | None) -> Report:
    if origin is None:
        return await investigate(scope, start_survey)
    check_path_segments(origin.name, origin.namespace)
    return await investigate(scope, lambda reader: start_at_target(reader, Target(origin.kind, origin.namespace, origin.name)))


@router.post("/stream", response_class=EventStream)
async def stream_answer(request: Request, caller: CallerDep, scope: AskingScopeDep, asking: Asking) -> EventStream:
    """Answer a question like `ask`, and stream the answer as server-sent events.

    A `TEXT` event contains a piece of the model's `text`. A `TOOL` event contains the `name` and `arguments` of a tool call. The
    last event is `ANSWER` or `ERROR`.
    """
    limit_rate(request, _RATE, "ask", caller.name)
    return EventStream(_stream_answer_events(scope, asking))


async def _stream_answer_events(scope: Scope, asking: Asking) -> AsyncIterator[bytes]:
    try:
        async with aclosing(answer_question(scope, asking.text, asking.memory, asking.use)) as pieces:
            async for piece in pieces:
                if isinstance(piece, Answer):
                    yield encode_event("ANSWER", _build_answer_response(piece, asking.memory).model_dump(mode="json"))
                elif isinstance(piece, str):
                    yield encode_event("TEXT", {"text": piece})
                else:
                    yield encode_event("TOOL", {"name": piece.name, "arguments": piece.arguments})
    except Exception as error:
        yield encode_event("ERROR", serialize_error(error) | (get_error_data(error) or {}))

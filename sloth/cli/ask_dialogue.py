"""Runs the conversation of `sloth ask`, in a terminal or through pipes. Only the line `approve DIGEST` approves a plan."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from contextlib import aclosing, nullcontext, suppress
from dataclasses import asdict, dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path

from sloth.assistant.answer_one_question import Memory, Use, answer_question
from sloth.assistant.answer_type import Answer
from sloth.assistant.intents.did_you_mean import UnparsedSentenceError
from sloth.assistant.intents.object_questions import build_help_answer
from sloth.assistant.step_progress_and_timeouts import show_progress
from sloth.cli.approve_assistant_plan import approve_or_reject_plan
from sloth.cli.select_assistant_cluster import choose_cluster, format_answer, run_in_cluster
from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.fleet.cluster_sources import Source
from sloth.fleet.request_scope import Scope
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import make_printable
from sloth.runtime.execute_and_print_outcome import execute
from sloth.runtime.terminal_prompts_and_progress import say
from sloth.terminal.json_view import get_error_data

_DECISION = re.compile(r"(?:sloth )?(approve|reject) ([0-9a-f]{4,64})", re.IGNORECASE)
_EXIT_WORDS = ("exit", "quit", "bye", "q")


@dataclass
class Dialogue:
    """A conversation with the assistant about one cluster. The methods raise SlothError."""

    options: Options
    context: str
    kubeconfig: Path | None
    namespace: str
    use: Use
    evidence: bool = False
    memory: Memory = field(default_factory=Memory)
    readings: dict[str, str] = field(default_factory=dict)  # of the last line, by their numbers

    @cached_property
    def _cluster(self) -> tuple[Options, Source, str]:
        return choose_cluster(self.options, self.context, self.kubeconfig)

    def answer(self, text: str) -> Outcome:
        """Answer one question. Each question has its own connection, so a conversation survives an outage and a Ctrl-C."""
        text = text.encode(errors="replace").decode()  # arguments may have bytes that are no UTF-8
        if text.strip().lower() in ("help", "?", ""):  # needs no cluster
            answer, streamed = build_help_answer(), False
        else:
            answer, streamed = run_in_cluster(*self._cluster, self.namespace, partial(self._ask, text))
        if self.evidence:
            answer = answer.with_evidence()
        shown = format_answer(replace(answer, text="") if streamed else answer, self.options)
        # As a function, since the line `next: …` of a log is no hint of ours.
        return Outcome("Answer", data=asdict(answer), show=lambda _: _write_stdout(f"{shown}\n" if shown else ""))

    async def _ask(self, text: str, scope: Scope) -> tuple[Answer, bool]:
        with show_progress(self.options.user.notify) if sys.stderr.isatty() else nullcontext():
            return await self._stream_answer(text, scope)

    async def _stream_answer(self, text: str, scope: Scope) -> tuple[Answer, bool]:
        last = ""
        try:
            async with aclosing(answer_question(scope, text, self.memory, self.use)) as pieces:
                async for piece in pieces:
                    if isinstance(piece, Answer):
                        return piece, bool(last)
                    if not isinstance(piece, str):
                        self.options.user.notify(f"  {piece.name} {piece.arguments}")
                    elif self.options.output == "text":
                        _write_stdout(piece)
                        last = piece or last
        finally:
            if last and not last.endswith("\n"):
                _write_stdout("\n")
        raise AssertionError  # the last piece is the answer

    def run_conversation(self) -> Outcome:
        """Answer each input line. In a terminal, an error does not end the conversation.

        From a pipe, all lines are answered, and the first error sets the exit code.
        """
        name, is_typed = self._cluster[2], self.options.user.can_answer
        if is_typed:
            say(f"Ask about {name}. `help` lists examples, `approve DIGEST` carries out a plan, Ctrl-D ends.")
        turns: list[dict[str, object]] = []
        errors: list[SlothError] = []
        code = 0
        for line in _read_lines(f"{make_printable(name)}> " if is_typed else ""):
            if self.options.output == "text":
                ended = execute(self.options, partial(self._handle_line, line))
                if ended == Interrupted.exit and not is_typed:
                    return Outcome("", exit=ended)
                code = code or (0 if is_typed else ended)
                continue
            try:
                outcome = self._handle_line(line)
            except (SlothError, ManyErrors) as error:
                outcome = Outcome("Error", data=get_error_data(error), failure=error)
            errors += flat([outcome.failure])
            turns.append({"question": line, "kind": outcome.kind, "data": outcome.data})
        if errors:
            return Outcome(
                "Conversation", data={"turns": turns}, exit=errors[0].exit, failure=ManyErrors("questions failed", errors)
            )
        return Outcome("Conversation", data={"turns": turns}, exit=code)

    def _handle_line(self, line: str) -> Outcome:
        offered, self.readings = self.readings, {}
        if found := _DECISION.fullmatch(line):
            return approve_or_reject_plan(
                replace(self.options, cluster=self._cluster[2]), found[2], reject=found[1].lower() == "reject"
            )
        try:
            return self.answer(offered.get(line.rstrip("."), line))
        except UnparsedSentenceError as error:
            self.readings = {str(number): reading for number, reading in enumerate(error.readings, 1)}
            if self.readings:
                error.hint = "type its number, or another question"
            raise


def _write_stdout(text: str) -> None:
    sys.stdout.write(make_printable(text, lines=True))
    sys.stdout.flush()


def _read_lines(prompt: str) -> Iterator[str]:
    """Yield the non-empty input lines until the conversation ends. At a prompt, Ctrl-C discards the current line."""
    if prompt:
        with suppress(ImportError):
            import readline  # noqa: F401  gives `input` editing and a history
    while sys.stdin:
        try:
            if prompt and sys.stdout.isatty():
                line = input(prompt)
            else:
                sys.stderr.write(prompt)
                sys.stderr.flush()
                if not (line := sys.stdin.buffer.readline().decode("utf-8-sig", "replace")):
                    return
        except EOFError:
            say("")
            return
        except KeyboardInterrupt:
            if not prompt:
                raise
            say("\nCtrl-D ends the conversation.")
            continue
        if (line := line.strip()).lower() in _EXIT_WORDS:
            return
        if line:
            yield line
